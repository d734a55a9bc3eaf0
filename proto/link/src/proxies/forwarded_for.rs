//! Reads `X-Forwarded-For`: the list to which each proxy appends the address of its peer.

use std::net::{IpAddr, SocketAddr};

use tonic::codegen::http::{HeaderMap, HeaderName};

pub(crate) static NAME: HeaderName = HeaderName::from_static("x-forwarded-for");

/// The rightmost address that is no trusted proxy. Everything before it was written by the client, and is not read. If the list
/// begins with a trusted proxy, or one of them has appended something else than an address, that proxy is the client.
pub(crate) fn client(headers: &HeaderMap, is_trusted: impl Fn(IpAddr) -> bool) -> Option<IpAddr> {
    let lines = headers.get_all(&NAME).into_iter().rev();
    let entries = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
    let mut client = None;
    for address in entries.map_while(address) {
        client = Some(address);
        if !is_trusted(address) {
            break;
        }
    }
    client
}

/// Some proxies add a port, or put an IPv6 address in brackets.
fn address(entry: &[u8]) -> Option<IpAddr> {
    let entry = str::from_utf8(entry).ok()?.trim();
    let with_port = entry.parse::<SocketAddr>().map(|address| address.ip());
    let address = with_port.or_else(|_| entry.trim_matches(['[', ']']).parse());
    address.ok()
}
