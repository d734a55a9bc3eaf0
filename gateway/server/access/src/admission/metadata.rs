//! Rejects calls whose metadata the gateway cannot serve, with an error of the error table. The errors of HTTP/2 and of the decoder
//! have no reason, so a terminal would take them for a lost answer and repeat the call.

use http::{HeaderMap, Request};
use quorate_link::PeerInfo;
use quorate_proto::status::{ErrorReason, to_status};
use tonic::{Status, metadata::MetadataValue};

use crate::{errors, limits};

const ENCODING: &str = "grpc-encoding";
const UNCOMPRESSED: &str = "identity";

/// What HTTP/2 adds to the size of each header.
const OVERHEAD_BYTES: usize = 32;

/// An extension of a request in which a layer before the guard has found this error. The guard returns it, so that the request is
/// counted like any other that is not served.
#[derive(Clone)]
pub struct Malformed(pub Status);

pub(super) fn check<B>(request: &Request<B>) -> Result<(), Status> {
    if let Some(Malformed(status)) = request.extensions().get() {
        return Err(status.clone());
    }
    let headers = request.headers();
    if headers.get(ENCODING).is_some_and(|it| it != UNCOMPRESSED) {
        let message =
            "compressed messages are not accepted: turn compression off; nothing was done";
        let mut status = errors::invalid(ENCODING, message);
        let accepted = MetadataValue::from_static(UNCOMPRESSED);
        status
            .metadata_mut()
            .insert("grpc-accept-encoding", accepted);
        return Err(status);
    }
    // A till cannot choose its browser's headers, and its listener has a limit of its own.
    let is_till = request.extensions().get::<PeerInfo>().is_none();
    let (bytes, bytes_max) = (size(headers), limits::HEADER_BYTES_MAX as usize);
    if bytes > bytes_max && !is_till {
        let message = format!(
            "the metadata of this call have {bytes} bytes, and at most {bytes_max} are accepted; nothing was done"
        );
        return Err(to_status(ErrorReason::MessageTooLarge, message, &[], None));
    }
    Ok(())
}

fn size(headers: &HeaderMap) -> usize {
    let each = headers.iter();
    each.map(|(name, value)| name.as_str().len() + value.len() + OVERHEAD_BYTES)
        .sum()
}
