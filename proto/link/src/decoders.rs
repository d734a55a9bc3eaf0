//! The decoders of untrusted bytes in this crate, for fuzzing. Not part of the public API.
//!
//! None of them may panic or allocate memory out of proportion to its input.

use futures_util::FutureExt as _;
use quorate_proto::ids::RequestId;
use tonic::codegen::http::{HeaderMap, HeaderValue};

use crate::{
    identity::role_of,
    proxies::{forwarded_for, header},
    sealing::{SealingSecret, unpack},
    trace::TraceParent,
};

/// A decoder's name, and a function that runs it and drops the result.
pub type Decoder = (&'static str, fn(&[u8]));

/// Every decoder.
pub const ALL: &[Decoder] = &[
    ("link-certificate", |der| {
        has_role(der);
    }),
    ("link-sealed-id", |bytes| {
        opens(bytes);
    }),
    ("link-packed-id", |text| {
        is_packed(text);
    }),
    ("link-proxy-header", |mut bytes| {
        header::read(&mut bytes).now_or_never();
    }),
    ("link-forwarded-for", |line| {
        let line = HeaderValue::from_bytes(line).ok();
        let headers = HeaderMap::from_iter(line.map(|line| (forwarded_for::NAME.clone(), line)));
        forwarded_for::client(&headers, |address| address.is_loopback());
    }),
    ("link-traceparent", |text| {
        if let Ok(parent) = String::from_utf8_lossy(text).parse::<TraceParent>() {
            assert_eq!(parent.to_string().parse(), Ok(parent));
        }
    }),
];

/// The cluster id that certificates are checked against.
pub const CLUSTER_ID: &str = "fuzzed";
/// The key that opens sealed IDs.
pub const SECRET: [u8; 32] = [7; 32];
/// The request id that IDs are sealed for.
pub const REQUEST: [u8; 16] = [3; 16];

/// Whether this certificate (DER) names a role in the cluster.
pub fn has_role(der: &[u8]) -> bool {
    role_of(der, CLUSTER_ID).is_ok()
}

/// Whether a sealed ID can be opened.
pub fn opens(bytes: &[u8]) -> bool {
    let secret = SealingSecret::from_bytes(&SECRET);
    RequestId::from_bytes(REQUEST).is_ok_and(|request| secret.open(bytes, request).is_ok())
}

/// Whether a decrypted text contains an ID.
pub fn is_packed(text: &[u8]) -> bool {
    unpack(text).is_some()
}
