//! `[traces]` of `gateway.toml` and `node.toml`: where spans are sent, and which calls a gateway samples.

use std::{
    fs,
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use http::Uri;
use quorate_common::config_file::ConfigError;
use quorate_link::{Env, TlsClient, trace::Sampling};
use serde::{Deserialize, Serialize};

use super::Loaded;

/// The traces of a gateway.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct GatewayTracesFile {
    /// The receiver of OTLP over gRPC, such as `http://127.0.0.1:4317`.
    endpoint: String,
    /// A PEM file with the authorities of the receiver's certificate. Required with `https`.
    ca: Option<PathBuf>,
    /// One in so many calls of terminals is traced, chosen at random. With 0, none is.
    #[serde(default = "one_in_a_thousand")]
    sample_one_in: u32,
    /// At most so many further calls in a second are traced because their `traceparent` asks for it. With 0, none is.
    #[serde(default = "ten_a_second")]
    requested_per_second: u32,
}

/// The traces of a node.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct NodeTracesFile {
    /// The receiver of OTLP over gRPC, such as `http://127.0.0.1:4317`.
    endpoint: String,
    /// A PEM file with the authorities of the receiver's certificate. Required with `https`.
    ca: Option<PathBuf>,
}

const fn one_in_a_thousand() -> u32 {
    1000
}

const fn ten_a_second() -> u32 {
    10
}

/// The checked settings of either section.
#[derive(Debug)]
pub struct TracesConfig {
    /// The address of the collector.
    pub endpoint: Uri,
    /// `None`: without TLS.
    pub ca_pem: Option<Vec<u8>>,
    /// Which calls are traced.
    pub sampling: Sampling,
}

impl GatewayTracesFile {
    /// Checks this section of `file`.
    pub(super) fn checked<T>(&self, file: &Loaded<T>) -> Result<TracesConfig, ConfigError> {
        let sampling = Sampling {
            one_in: NonZeroU32::new(self.sample_one_in),
            requested_per_second: self.requested_per_second,
        };
        file.traces_to(&self.endpoint, self.ca.as_deref(), sampling)
    }
}

impl NodeTracesFile {
    /// Checks this section of `file`. A node samples nothing itself.
    pub(super) fn checked<T>(&self, file: &Loaded<T>) -> Result<TracesConfig, ConfigError> {
        file.traces_to(&self.endpoint, self.ca.as_deref(), Sampling::default())
    }
}

impl<T> Loaded<T> {
    fn traces_to(
        &self,
        endpoint: &str,
        ca: Option<&Path>,
        sampling: Sampling,
    ) -> Result<TracesConfig, ConfigError> {
        let endpoint = receiver_address(endpoint).ok_or_else(|| {
            self.invalid(
                "traces.endpoint must be http://HOST:PORT or https://HOST:PORT, without a path: spans are sent as OTLP over gRPC, \
                 usually to port 4317",
            )
        })?;
        let ca_pem = match (endpoint.scheme_str() == Some("https"), ca) {
            (true, Some(ca)) => Some(self.receiver_authorities(&self.resolve(ca))?),
            (false, None) => None,
            (true, None) => {
                return Err(self.invalid(
                    "traces.ca is missing: name the authorities of the receiver, such as /etc/ssl/certs/ca-certificates.crt",
                ));
            }
            (false, Some(_)) => {
                return Err(self.invalid("traces.ca is set, but traces.endpoint is not https"));
            }
        };
        Ok(TracesConfig {
            endpoint,
            ca_pem,
            sampling,
        })
    }

    fn receiver_authorities(&self, path: &Path) -> Result<Vec<u8>, ConfigError> {
        let unusable = |why: String| self.invalid(format!("traces.ca: {}: {why}", path.display()));
        let pem = fs::read(path).map_err(|error| unusable(error.to_string()))?;
        TlsClient::anonymous(&pem, &Env::system()).map_err(|error| unusable(error.to_string()))?;
        Ok(pem)
    }
}

/// A password is refused, because the address is logged.
fn receiver_address(text: &str) -> Option<Uri> {
    let address: Uri = text.trim().parse().ok()?;
    let is_valid = matches!(address.scheme_str(), Some("http" | "https"))
        && address.host().is_some_and(|host| !host.is_empty())
        && address.port().is_some()
        && address.path_and_query().is_none_or(|path| path == "/")
        && !text.contains('@');
    is_valid.then_some(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistakes_in_the_receiver_are_named() {
        let file = Loaded {
            value: (),
            path: concat!(env!("CARGO_MANIFEST_DIR"), "/node.toml").into(),
        };
        let read = |endpoint, ca: Option<&str>| {
            let config = file.traces_to(endpoint, ca.map(Path::new), Sampling::default());
            config.map(drop).map_err(|error| error.to_string())
        };
        assert_eq!(read("http://127.0.0.1:4317", None), Ok(()));
        assert_eq!(read("http://[::1]:4317/", None), Ok(()));
        for (endpoint, ca, named) in [
            ("", None, "must be http://"),
            ("localhost:4317", None, "must be http://"),
            ("http://localhost", None, "must be http://"),
            ("http://localhost:4318/v1/traces", None, "without a path"),
            ("http://me:secret@localhost:4317", None, "must be http://"),
            ("https://localhost:4317", None, "traces.ca is missing"),
            ("http://localhost:4317", Some("ca.pem"), "is not https"),
            ("https://localhost:4317", Some("gone.pem"), "gone.pem"),
            ("https://localhost:4317", Some("Cargo.toml"), "no usable"),
        ] {
            let error = read(endpoint, ca).expect_err(endpoint);
            assert!(
                error.contains(named) && !error.contains("secret"),
                "{error}"
            );
        }
    }
}
