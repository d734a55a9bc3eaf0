//! Checks the variables that configure an object store, and derives the endpoints that may be called.
//!
//! Invariant: the library gets one complete source of credentials. Without one, it would ask the instance metadata service.

use std::{collections::HashMap, path::PathBuf, time::Duration};

use object_store::{
    BackoffConfig, ClientConfigKey, RetryConfig,
    aws::{AmazonS3Builder, AmazonS3ConfigKey as Key},
};
use quorate_common::exit::Failure;
use reqwest::Url;

/// How long a request is repeated while the store is overloaded or away. Its signature is valid for longer.
const RETRY_TIME_MAX: Duration = Duration::from_secs(120);
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(100);
/// Short, because the archive falls further behind during a pause.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(5);

/// The sources of credentials, in the order in which the library prefers them. Each needs all of its variables.
const CREDENTIALS: [&[Key]; 4] = [
    &[Key::AccessKeyId, Key::SecretAccessKey],
    &[Key::WebIdentityTokenFile, Key::RoleArn],
    &[Key::ContainerCredentialsRelativeUri],
    &[
        Key::ContainerCredentialsFullUri,
        Key::ContainerAuthorizationTokenFile,
    ],
];

/// What `AWS_CONTAINER_CREDENTIALS_RELATIVE_URI` is relative to, by Amazon's definition.
const CONTAINER_AGENT: &str = "http://169.254.170.2";

/// The checked variables.
pub(super) struct Settings {
    /// Lacks only the connector.
    pub(super) builder: AmazonS3Builder,
    pub(super) endpoints: Endpoints,
    /// A file with authorities to trust, beside those of the system.
    pub(super) authorities: Option<PathBuf>,
}

/// The endpoints that the operator has configured.
#[derive(Debug, Default)]
pub(super) struct Endpoints {
    named: Vec<Url>,
    /// The bucket is Amazon's, so all of Amazon's services count.
    includes_amazon: bool,
}

/// The variables that the library knows, with their values.
struct Variables(HashMap<Key, String>);

impl Settings {
    /// Reads the standard `AWS_*` variables from `variables`.
    pub(super) fn read(
        bucket: &str,
        variables: impl IntoIterator<Item = (String, String)>,
    ) -> Result<Self, Failure> {
        let (mut known, mut authorities) = (Variables(HashMap::new()), None);
        for (name, value) in variables {
            let name = name.to_ascii_lowercase();
            if name == "aws_ca_bundle" && !value.is_empty() {
                authorities = Some(value.into());
            } else if name.starts_with("aws_")
                && let Ok(key) = name.parse()
            {
                known.add(key, value)?;
            }
        }
        let source = known.choose_credentials()?;
        let endpoints = known.endpoints(source)?;
        let checksum = known.0.entry(Key::Checksum);
        if checksum.or_insert_with(|| "sha256".to_owned()) == "none" {
            known.0.remove(&Key::Checksum);
        }
        let builder = AmazonS3Builder::new().with_retry(retries());
        let values = known.0.into_iter();
        let builder = values.fold(builder, |it, (key, value)| it.with_config(key, value));
        Ok(Self {
            builder: builder.with_bucket_name(bucket),
            endpoints,
            authorities,
        })
    }
}

impl Endpoints {
    pub(super) fn contain(&self, url: &Url) -> bool {
        let is_named = self.named.iter().any(|it| it.origin() == url.origin());
        is_named || (self.includes_amazon && is_amazon(url))
    }
}

impl Variables {
    fn add(&mut self, key: Key, value: String) -> Result<(), Failure> {
        // The library panics on what it cannot put into a header or an address.
        let is_usable = match key {
            Key::AccessKeyId | Key::Token => value.chars().all(|it| it.is_ascii_graphic()),
            Key::Region | Key::DefaultRegion => value.chars().all(is_name_character),
            _ => !value.contains(char::is_control),
        };
        if !is_usable {
            let what = format!("{} has a character that it cannot have", name(key));
            return Err(Failure::usage(what).next("look for spaces and line breaks in its value"));
        }
        match key {
            Key::Client(option) if option != ClientConfigKey::AllowHttp => {
                tracing::warn!("{} is ignored", name(key));
            }
            // An endpoint that was left empty by mistake must not lead to Amazon.
            _ if value.is_empty() && !matches!(key, Key::Endpoint | Key::S3Endpoint) => {}
            _ => drop(self.0.insert(key, value)),
        }
        Ok(())
    }

    /// Removes all sources of credentials but the first that is begun, and returns its first variable.
    fn choose_credentials(&mut self) -> Result<Key, Failure> {
        let mut sources = CREDENTIALS.into_iter();
        let Some(source) = sources.find(|keys| self.0.contains_key(&keys[0])) else {
            return Err(Failure::usage("there are no credentials")
                .next("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"));
        };
        if let Some(missing) = source.iter().find(|key| !self.0.contains_key(key)) {
            let what = format!("{} is not enough as credentials", name(source[0]));
            return Err(Failure::usage(what).next(format!("also set {}", name(*missing))));
        }
        let is_of_any = |key: &Key| CREDENTIALS.iter().any(|keys| keys.contains(key));
        self.0
            .retain(|key, _| source.contains(key) || !is_of_any(key));
        Ok(source[0])
    }

    /// `source`: the first variable of the credentials.
    fn endpoints(&self, source: Key) -> Result<Endpoints, Failure> {
        let store = match self.address(Key::S3Endpoint)? {
            Some(specific) => Some(specific),
            None => self.address(Key::Endpoint)?,
        };
        let includes_amazon = store.as_ref().is_none_or(is_amazon);
        let credentials = match source {
            Key::WebIdentityTokenFile => {
                let service = self.address(Key::StsEndpoint)?;
                if service.is_none() && !includes_amazon {
                    let what = "the web identity would be sent to Amazon, but the store is another";
                    return Err(Failure::usage(what).next("set AWS_ENDPOINT_URL_STS"));
                }
                service
            }
            Key::ContainerCredentialsRelativeUri => {
                let path = &self.0[&source];
                if !path.starts_with('/') || path.parse::<http::Uri>().is_err() {
                    return Err(Failure::usage(format!("{} is no path", name(source))));
                }
                Url::parse(CONTAINER_AGENT).ok()
            }
            Key::ContainerCredentialsFullUri => Some(parse_url(source, &self.0[&source])?),
            _ => None,
        };
        Ok(Endpoints {
            named: store.into_iter().chain(credentials).collect(),
            includes_amazon,
        })
    }

    /// The address of a service, if it is set.
    fn address(&self, key: Key) -> Result<Option<Url>, Failure> {
        let Some(value) = self.0.get(&key) else {
            return Ok(None);
        };
        let url = parse_url(key, value)?;
        let allows_http = self.0.get(&Key::Client(ClientConfigKey::AllowHttp));
        let allows_http = allows_http.is_none_or(|it| {
            matches!(&*it.to_ascii_lowercase(), "1" | "true" | "on" | "yes" | "y")
        });
        if url.scheme() == "http" && !allows_http {
            let what = format!("{} has no TLS, and AWS_ALLOW_HTTP forbids that", name(key));
            return Err(Failure::usage(what).next("use an address with https://"));
        }
        Ok(Some(url))
    }
}

/// Whether the name of a bucket or a region may have this character.
pub(super) fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "-._:".contains(character)
}

/// The message does not show the value, which may contain a password.
fn parse_url(key: Key, value: &str) -> Result<Url, Failure> {
    let url = Url::parse(value).ok().filter(|url| {
        let is_plain = url.username().is_empty() && url.password().is_none();
        let is_http = matches!(url.scheme(), "http" | "https");
        let has_host = value
            .parse::<http::Uri>()
            .is_ok_and(|it| it.host().is_some());
        is_plain && is_http && has_host
    });
    url.ok_or_else(|| {
        Failure::usage(format!("{} is not the address of a service", name(key)))
            .next("write it as https://HOST or https://HOST:PORT")
    })
}

fn is_amazon(url: &Url) -> bool {
    let domain = url.domain().unwrap_or_default();
    url.scheme() == "https" && domain.ends_with(".amazonaws.com")
}

/// The usual name of a variable.
fn name(key: Key) -> String {
    let name = match key {
        Key::Endpoint => "endpoint_url",
        Key::StsEndpoint => "endpoint_url_sts",
        _ => key.as_ref().trim_start_matches("aws_"),
    };
    format!("AWS_{}", name.to_ascii_uppercase())
}

/// The time ends the attempts, and never their number: pauses are random, and may all be short.
fn retries() -> RetryConfig {
    RetryConfig {
        backoff: BackoffConfig {
            init_backoff: RETRY_PAUSE_MIN,
            max_backoff: RETRY_PAUSE_MAX,
            ..BackoffConfig::default()
        },
        max_retries: usize::MAX,
        retry_timeout: RETRY_TIME_MAX,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const KEYS: &str = "ACCESS_KEY_ID=key,SECRET_ACCESS_KEY=secret";
    const IDENTITY: &str = "WEB_IDENTITY_TOKEN_FILE=token,ROLE_ARN=role";

    /// Only checks the variables, which lack their `AWS_` here: nothing can be sent with the result.
    fn read(variables: &str) -> Result<Settings, String> {
        let pairs = variables.split(',').filter_map(|it| it.split_once('='));
        let pairs = pairs.map(|(name, value)| (format!("AWS_{name}"), value.to_owned()));
        Settings::read("backups", pairs).map_err(|failure| failure.to_string())
    }

    #[test]
    fn the_library_gets_one_complete_source_of_credentials_or_none() {
        let keys = CREDENTIALS.concat();
        let mut accepted = 0;
        for chosen in 0..1_u32 << keys.len() {
            let set = keys
                .iter()
                .zip(0..)
                .filter(|(_, bit)| chosen >> bit & 1 == 1);
            let set = set.map(|(key, _)| {
                let value = match key {
                    Key::ContainerCredentialsFullUri => "https://agent.example",
                    _ => "/value",
                };
                (name(*key), value.to_owned())
            });
            let Ok(settings) = Settings::read("backups", set) else {
                continue;
            };
            let mut given = keys.clone();
            given.retain(|key| settings.builder.get_config_value(key).is_some());
            assert!(CREDENTIALS.contains(&&given[..]), "{given:?}");
            accepted += 1;
        }
        assert!(accepted > 0);
    }

    #[test]
    fn a_bad_variable_is_named() {
        let with_keys = |more: &str| format!("{KEYS},{more}");
        let cases = [
            (String::new(), "set AWS_ACCESS_KEY_ID"),
            (with_keys("ACCESS_KEY_ID=k\r"), "AWS_ACCESS_KEY_ID has"),
            ("ACCESS_KEY_ID=,SECRET_ACCESS_KEY=".into(), "no credentials"),
            ("ACCESS_KEY_ID=k".into(), "set AWS_SECRET_ACCESS_KEY"),
            ("WEB_IDENTITY_TOKEN_FILE=t".into(), "set AWS_ROLE_ARN"),
            (
                "CONTAINER_CREDENTIALS_FULL_URI=https://agent.example".into(),
                "set AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
            ),
            (
                "CONTAINER_CREDENTIALS_RELATIVE_URI=.example".into(),
                "no path",
            ),
            (
                format!("{IDENTITY},ENDPOINT_URL=https://store.example"),
                "set AWS_ENDPOINT_URL_STS",
            ),
            (with_keys("REGION=a/b"), "AWS_REGION has"),
            (with_keys("ENDPOINT_URL="), "AWS_ENDPOINT_URL is not"),
            (with_keys("ENDPOINT_URL=127.0.0.1:9000"), "https://HOST"),
            (with_keys("ENDPOINT_URL=store.example:9000"), "https://HOST"),
            (
                with_keys("ENDPOINT_URL=https://a:b@store.example"),
                "https://HOST",
            ),
            (
                with_keys("ENDPOINT_URL_S3=https://store.example "),
                "_S3 is not",
            ),
            (
                with_keys("ENDPOINT_URL=http://store.example,ALLOW_HTTP=false"),
                "has no TLS",
            ),
        ];
        for (variables, expected) in cases {
            let refused = read(&variables).err().unwrap_or_default();
            assert!(refused.contains(expected), "{variables}: {refused}");
        }
    }

    #[test]
    fn only_configured_endpoints_may_be_called() {
        let urls = [
            "https://store.example/backups",
            "https://sts.example",
            "https://s3.ap-northeast-2.amazonaws.com/backups",
            "http://store.example/backups",
            "https://store.example:8443",
            "http://metadata.example",
            "https://amazonaws.com.example",
        ];
        let store = "ENDPOINT_URL=https://store.example";
        let cases: [(String, &[&str]); 3] = [
            (
                format!("{KEYS},{store},METADATA_ENDPOINT={}", urls[5]),
                &urls[..1],
            ),
            (
                format!("{IDENTITY},{store},ENDPOINT_URL_STS={}", urls[1]),
                &urls[..2],
            ),
            (KEYS.to_owned(), &urls[2..3]),
        ];
        for (variables, expected) in cases {
            let endpoints = read(&variables).unwrap().endpoints;
            let mut allowed = urls.to_vec();
            allowed.retain(|url| endpoints.contain(&Url::parse(url).unwrap()));
            assert_eq!(allowed, expected, "{variables}");
        }
    }

    #[test]
    fn uploads_have_a_checksum_unless_it_is_switched_off() {
        let has_checksum = |variables: &str| {
            let builder = read(variables).unwrap().builder;
            builder.get_config_value(&Key::Checksum).is_some()
        };
        assert!(has_checksum(KEYS));
        assert!(!has_checksum(&format!("{KEYS},CHECKSUM_ALGORITHM=none")));
    }

    #[test]
    fn retries_outlast_a_minute_even_with_the_shortest_pauses() {
        let retries = retries();
        let count = u32::try_from(retries.max_retries).unwrap_or(u32::MAX);
        let shortest = retries.backoff.init_backoff.saturating_mul(count);
        assert!(shortest.min(retries.retry_timeout) > Duration::from_secs(90));
    }
}
