//! Calls as HTTP requests and answers, in gRPC-web or in JSON. Messages enter and leave as binary protobuf. Pure.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::{Buf as _, Bytes};
use http::{HeaderName, Request, Response, header};
use prost::Message as _;
use prost_reflect::{DynamicMessage, MethodDescriptor};
use quorate_link::certs::GATEWAY_SERVER_NAME;
use quorate_proto::status::{self, ErrorReason};
use tonic::{Code, Status};

/// Marks the frame of gRPC-web that has the trailers.
const TRAILERS_FLAG: u8 = 0x80;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    GrpcWeb,
    Json,
}

/// The messages of an answer, or its error.
pub(super) type Answer = Result<Vec<Bytes>, Refusal>;

pub(super) struct Refusal {
    /// `None`: the error is not the ledger's, so the call may have been carried out.
    pub(super) reason: Option<ErrorReason>,
    /// JSON clients do not read it.
    pub(super) retry_after: Option<Duration>,
}

impl Encoding {
    pub(super) fn request(
        self,
        method: &MethodDescriptor,
        message: &[u8],
        token: Option<&str>,
        timeout: Duration,
    ) -> anyhow::Result<Request<Bytes>> {
        let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
        let mut request = Request::post(path).header(header::HOST, GATEWAY_SERVER_NAME);
        if let Some(token) = token {
            request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
        }
        let request = match self {
            Self::GrpcWeb => request
                .header(header::CONTENT_TYPE, "application/grpc-web+proto")
                .header("x-grpc-web", "1")
                .header("grpc-timeout", format!("{}m", timeout.as_millis().max(1)))
                .body([&[0][..], &(message.len() as u32).to_be_bytes(), message].concat()),
            // A plain client sends no deadline.
            Self::Json => request
                .header(header::CONTENT_TYPE, "application/json")
                .body(serde_json::to_vec(&DynamicMessage::decode(
                    method.input(),
                    message,
                )?)?),
        };
        Ok(request?.map(Bytes::from))
    }

    /// Fails if the answer is malformed.
    pub(super) fn answer(
        self,
        method: &MethodDescriptor,
        response: Response<Bytes>,
    ) -> anyhow::Result<Answer> {
        if !response.status().is_success() {
            let reason = response.headers().get("quorate-reason");
            let reason = reason.and_then(|it| ErrorReason::from_name(it.to_str().ok()?));
            return Ok(Err(Refusal {
                reason,
                retry_after: None,
            }));
        }
        if self == Self::GrpcWeb {
            return read_frames(response);
        }
        let mut json = serde_json::Deserializer::from_slice(response.body());
        let message = DynamicMessage::deserialize(method.output(), &mut json)?;
        Ok(Ok(vec![message.encode_to_vec().into()]))
    }
}

fn read_frames(response: Response<Bytes>) -> anyhow::Result<Answer> {
    let ((mut head, mut body), mut messages) = (response.into_parts(), Vec::new());
    while !body.is_empty() {
        let (flags, length) = (body.try_get_u8()?, body.try_get_u32()? as usize);
        ensure!(length <= body.len(), "a frame of gRPC-web is cut off");
        let frame = body.split_to(length);
        if flags & TRAILERS_FLAG == 0 {
            messages.push(frame);
            continue;
        }
        for (name, value) in str::from_utf8(&frame)?
            .lines()
            .filter_map(|it| it.split_once(':'))
        {
            head.headers
                .insert(name.parse::<HeaderName>()?, value.trim().parse()?);
        }
    }
    let status = Status::from_header_map(&head.headers).context("an answer has no status")?;
    // The messages of a stream are valid even if an error follows them.
    if status.code() == Code::Ok || !messages.is_empty() {
        return Ok(Ok(messages));
    }
    Ok(Err(Refusal {
        reason: status::reason_of(&status),
        retry_after: status::retry_after_of(&status),
    }))
}
