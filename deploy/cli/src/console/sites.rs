//! Finds sites, by code or by name.
//!
//! Invariant: a text that may be an ID is not put into an address, and is never offered as a site.

use std::collections::{BTreeMap, BTreeSet};

use http::StatusCode;
use quorate_client::{
    AdminClient,
    public::{PublicError, PublicReader},
};
use quorate_common::exit::{Exit, Failure};
use quorate_proto::admin::{ListSitesRequest, ListedSite, Site};
use serde_json::{Value, json};

use super::{Desk, limits::SITES_SHOWN_MAX};

impl Desk {
    /// `request`: the text of the search field. A site that was closed is found by its code only, and has no name.
    pub(super) async fn sites(&self, request: &Value) -> Result<Value, Failure> {
        let text = request.as_str().unwrap_or_default().trim();
        let all = self.all_sites().await?;
        let sites = || all.iter().filter_map(|it| Some((it.site.as_ref()?, it)));
        if let Some(found) = sites().find(|(site, _)| site.code == text) {
            let published = self.public_site(text).await;
            return Ok(json!([published.unwrap_or_else(|| shown(found))]));
        }
        if !text.contains(char::is_numeric) && !self.context.file.value.public.is_empty() {
            return self.public_search(text).await;
        }
        let has_text = |(site, listed): &(&Site, &ListedSite)| {
            !listed.closed && (site.name.contains(text) || site.address.contains(text))
        };
        let found = sites().filter(has_text).take(SITES_SHOWN_MAX);
        let found: Vec<_> = found.map(shown).collect();
        if found.is_empty() {
            return Err(Failure::usage("there is no such site")
                .next("a holder's ID is looked up at the help desk"));
        }
        Ok(found.into())
    }

    /// A site with its stock. `None`: it is closed, or the public listener does not answer.
    async fn public_site(&self, code: &str) -> Option<Value> {
        let mut public = PublicReader::new(
            self.context.public_address().ok()?,
            self.context.env.clone(),
        );
        let path = format!("/v1/sites/{code}");
        let answer = public.get(&path, self.context.time_limit).await.ok();
        read(&answer.filter(|it| it.status == StatusCode::OK)?.body).ok()
    }

    /// As the public searches, which knows the names of places.
    async fn public_search(&self, text: &str) -> Result<Value, Failure> {
        let mut public =
            PublicReader::new(self.context.public_address()?, self.context.env.clone());
        let query = form_urlencoded::Serializer::new(String::new())
            .append_pair("q", text)
            .append_pair("per_page", &SITES_SHOWN_MAX.to_string())
            .finish();
        let path = format!("/v1/sites?{query}");
        let answer = public.get(&path, self.context.time_limit).await;
        let answer = answer.map_err(unreachable)?;
        let found = read(&answer.body)?;
        if answer.status == StatusCode::OK {
            return Ok(found["sites"].clone());
        }
        let detail = found["detail"].as_str().unwrap_or("there is no such site");
        Err(Failure::usage(detail))
    }

    /// For the plan of closing a site. `request`: its code.
    pub(super) async fn stranding_programs(&self, request: &Value) -> Result<Value, Failure> {
        let code = request.as_str().unwrap_or_default();
        let programs = crate::admin::sites::stranding_programs(code, &self.operator, &self.context);
        Ok(programs.await?.into())
    }

    /// The names of these sites, by code. All names are read again when one is missing.
    pub(super) async fn site_names(
        &self,
        mut codes: BTreeSet<String>,
    ) -> Result<BTreeMap<String, String>, Failure> {
        codes.remove("");
        let mut names = self.site_names.lock().await;
        if !codes.iter().all(|code| names.contains_key(code)) {
            let sites = self.all_sites().await?.into_iter().filter_map(|it| it.site);
            *names = sites.map(|site| (site.code, site.name)).collect();
        }
        let named = |code: String| Some((code.clone(), names.get(&code)?.clone()));
        Ok(codes.into_iter().filter_map(named).collect())
    }

    async fn all_sites(&self) -> Result<Vec<ListedSite>, Failure> {
        let (method, time_limit) = (AdminClient::list_sites, self.context.time_limit);
        let pages = self
            .operator
            .pages(ListSitesRequest::default(), method, time_limit);
        let (mut pages, mut sites) = (pages.await?, Vec::new());
        while let Some(page) = pages.next().await? {
            sites.extend(page.sites);
        }
        Ok(sites)
    }
}

fn shown((site, listed): (&Site, &ListedSite)) -> Value {
    if listed.closed {
        return json!({ "code": site.code });
    }
    json!({ "code": site.code, "name": site.name, "address": site.address, "suspended": listed.suspended })
}

fn read(body: &[u8]) -> Result<Value, Failure> {
    serde_json::from_slice(body)
        .map_err(|error| Failure::unexpected(format!("the list of sites cannot be read: {error}")))
}

fn unreachable(error: PublicError) -> Failure {
    Failure::new(Exit::Unavailable, format!("the public stock: {error}"))
        .next("is the listener in `public` of the context running?")
}
