//! The addresses at which machines are reached, and at which they listen.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Longest host name (RFC 1035).
const HOST_BYTES_MAX: usize = 253;

/// A host name in lower case, or an IP address without brackets; `None` if nobody could dial it.
pub(crate) fn parse_host(text: &str) -> Option<String> {
    if let Some(ip) = ip_of(text) {
        return (!ip.is_unspecified()).then(|| ip.to_string());
    }
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        !label.is_empty() && !label.starts_with('-') && label.bytes().all(is_allowed)
    };
    let name = text.strip_suffix('.').unwrap_or(text);
    let is_mistyped_ip = name
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'.');
    let is_name = name.len() <= HOST_BYTES_MAX && name.split('.').all(is_label) && !is_mistyped_ip;
    is_name.then(|| text.to_ascii_lowercase())
}

/// Whether the text is `host:port`.
pub(crate) fn is_host_and_port(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        let has_brackets_if_needed = !host.contains(':') || host.starts_with('[');
        parse_host(host).is_some()
            && has_brackets_if_needed
            && port.parse().is_ok_and(|port: u16| port > 0)
    })
}

/// `host:port`, for a result of [`parse_host`].
pub(crate) fn with_port(host: &str, port: u16) -> String {
    if host.contains(':') {
        return format!("[{host}]:{port}");
    }
    format!("{host}:{port}")
}

/// Every interface, unless the host is one of loopback.
pub fn bind_address(host: &str) -> IpAddr {
    match ip_of(host) {
        Some(ip) if ip.is_loopback() => ip,
        Some(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
        _ if host == "localhost" => Ipv4Addr::LOCALHOST.into(),
        _ => Ipv4Addr::UNSPECIFIED.into(),
    }
}

fn ip_of(host: &str) -> Option<IpAddr> {
    let bare = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    bare.unwrap_or(host).parse().ok()
}
