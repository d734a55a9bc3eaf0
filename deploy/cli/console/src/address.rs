//! The addresses of the console and of its provider. Both need HTTPS, except on loopback.

use std::net::IpAddr;

use openidconnect::url::Url;

/// The origin of the console's address, as browsers write it.
///
/// # Errors
/// What is wrong with the address.
pub fn origin(text: &str) -> Result<String, String> {
    let url = parse(text)?;
    if url.path() != "/" {
        return Err("it has no path, such as https://console.example.org".to_owned());
    }
    Ok(url.origin().ascii_serialization())
}

/// An address from a configuration.
pub(crate) fn parse(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).map_err(|error| format!("{text:?} is no address: {error}"))?;
    if !is_protected(&url) {
        return Err("it begins with https://; only localhost may have http://".to_owned());
    }
    let has_user = !url.username().is_empty() || url.password().is_some();
    if has_user || url.query().is_some() || url.fragment().is_some() {
        return Err("it has no user, no `?` and no `#`".to_owned());
    }
    Ok(url)
}

/// Whether no network can read or change what is sent to this address.
pub(crate) fn is_protected(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host == "localhost" || host.parse().is_ok_and(|it: IpAddr| it.is_loopback());
    url.scheme() == "https" || (url.scheme() == "http" && is_loopback)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_is_written_as_browsers_do_and_has_tls_unless_it_is_local() {
        for (text, expected) in [
            (
                "HTTPS://Console.Example.org:443/",
                Some("https://console.example.org"),
            ),
            ("http://localhost:7460", Some("http://localhost:7460")),
            ("http://[::1]:7460", Some("http://[::1]:7460")),
            ("http://console.example.org", None),
            ("http://localhost.example.org", None),
            ("https://example.org/console", None),
            ("https://user@example.org", None),
            ("console.example.org", None),
        ] {
            assert_eq!(origin(text).ok().as_deref(), expected, "{text}");
        }
    }
}
