//! gRPC calls whose messages stay encoded, so that one function passes on any method.

use futures_util::{Stream, stream};
use http::uri::PathAndQuery;
use prost::bytes::{Buf as _, BufMut as _, Bytes};
use tonic::{
    Extensions, Request, Status, Streaming,
    client::Grpc,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    metadata::MetadataMap,
    transport::Channel,
};

/// A codec that copies bytes.
#[derive(Clone, Copy)]
pub(super) struct Raw;

/// The real gateway, called with the metadata of the terminal's call: its session and its deadline.
#[derive(Clone)]
pub(super) struct Upstream {
    pub(super) channel: Channel,
    pub(super) metadata: MetadataMap,
}

impl Upstream {
    pub(super) async fn stream(
        &self,
        path: PathAndQuery,
        messages: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<Streaming<Bytes>, Status> {
        let mut client = Grpc::new(self.channel.clone());
        let ready = client.ready().await;
        ready.map_err(|error| Status::unavailable(error.to_string()))?;
        let request = Request::from_parts(self.metadata.clone(), Extensions::new(), messages);
        Ok(client.streaming(request, path, Raw).await?.into_inner())
    }

    /// Sends one message, and returns the first answer.
    pub(super) async fn unary(&self, path: PathAndQuery, message: Bytes) -> Result<Bytes, Status> {
        first(&mut self.stream(path, stream::iter([message])).await?).await
    }
}

/// The message of a call or an answer that has only one.
pub(super) async fn first(messages: &mut Streaming<Bytes>) -> Result<Bytes, Status> {
    let message = messages.message().await?;
    message.ok_or_else(|| Status::internal("the message is missing"))
}

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(message);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
