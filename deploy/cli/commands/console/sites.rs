//! Finds sites, by code or by name, as the public sees them.

use http::StatusCode;
use quorate_client::public::{PublicError, PublicReader};
use quorate_proto::ids::SiteCode;
use serde_json::{Value, json};

use super::Desk;
use crate::exit::{Exit, Failure};

/// Sites that are listed.
const SITES_SHOWN: usize = 20;

impl Desk {
    /// `request`: the text of the search field. A site that was closed is found by its code only, and has no name.
    pub(super) async fn sites(&self, request: &Value) -> Result<Value, Failure> {
        let text = request.as_str().unwrap_or_default().trim();
        let mut public =
            PublicReader::new(self.context.public_address()?, self.context.env.clone());
        let code = SiteCode::parse(text).ok();
        if let Some(code) = &code {
            let path = format!("/v1/sites/{code}");
            let answer = public.get(&path, self.context.time_limit).await;
            let answer = answer.map_err(unreachable)?;
            if answer.status == StatusCode::OK {
                return Ok(json!([read(&answer.body)?]));
            }
        }
        let query = form_urlencoded::Serializer::new(String::new())
            .append_pair("q", text)
            .append_pair("per_page", &SITES_SHOWN.to_string())
            .finish();
        let path = format!("/v1/sites?{query}");
        let answer = public.get(&path, self.context.time_limit).await;
        let answer = answer.map_err(unreachable)?;
        let found = read(&answer.body)?;
        match (answer.status, code) {
            (StatusCode::OK, _) => Ok(found["sites"].clone()),
            (_, Some(code)) => Ok(json!([{ "code": code.as_str() }])),
            (_, None) => {
                let detail = found["detail"].as_str().unwrap_or("there is no such site");
                Err(Failure::usage(detail))
            }
        }
    }
}

fn read(body: &[u8]) -> Result<Value, Failure> {
    serde_json::from_slice(body)
        .map_err(|error| Failure::unexpected(format!("the list of sites cannot be read: {error}")))
}

fn unreachable(error: PublicError) -> Failure {
    Failure::new(Exit::Unavailable, format!("the public stock: {error}"))
        .next("is the listener in `public` of the context running?")
}
