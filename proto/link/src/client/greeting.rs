//! Tries a server without calling any of its methods.

use std::future::poll_fn;

use tonic::{
    body::Body,
    codegen::http::{Request, header},
};
use tower::Service as _;

use super::{ChannelOptions, ConnectError, TlsClient};

impl TlsClient {
    /// Connects as [`TlsClient::connect`] does, and returns the server's time as an HTTP date, if it says one.
    ///
    /// # Errors
    /// As for [`TlsClient::connect`], or the server does not answer a request.
    pub async fn greet(
        &self,
        address: &str,
        server_name: &str,
    ) -> Result<Option<String>, ConnectError> {
        let options = ChannelOptions::default();
        let mut channel = self.connect(address, server_name, options).await?;
        let answer = async {
            poll_fn(|context| channel.poll_ready(context)).await?;
            channel.call(Request::new(Body::empty())).await
        };
        let answer = answer.await.map_err(|source| ConnectError::Connect {
            address: address.to_owned(),
            source,
        })?;
        let date = answer.headers().get(header::DATE);
        Ok(date.and_then(|date| date.to_str().ok()).map(str::to_owned))
    }
}
