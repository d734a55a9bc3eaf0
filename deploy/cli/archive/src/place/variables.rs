//! The variables that configure an object store: those of the process, and those of a file as systemd's `EnvironmentFile` has them.

use std::{fs, io, path::Path};

use quorate_common::{exit::Failure, files, process};
use reqwest::{NoProxy, Proxy};

/// Variables that make one setting together. If the process has one of a group, the file's are all ignored: otherwise, one key could
/// be sent with the token of another, or to another store.
const GROUPS: [&[&str]; 2] = [
    &[
        "AWS_ACCESS_KEY_ID",
        "AWS_SECRET_ACCESS_KEY",
        "AWS_SESSION_TOKEN",
        "AWS_WEB_IDENTITY_TOKEN_FILE",
        "AWS_ROLE_ARN",
        "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
        "AWS_CONTAINER_CREDENTIALS_FULL_URI",
        "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    ],
    &["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"],
];

/// Names and values. Of two with the same name, the later one counts.
pub struct Variables(pub(super) Vec<(String, String)>);

impl Variables {
    /// Those of the process.
    pub fn of_process() -> Self {
        Self(process::variables().collect())
    }

    /// Those of the process, and those of this file that the process lacks. The file need not exist.
    pub fn with_file(path: &Path) -> Result<Self, Failure> {
        let text = match fs::read_to_string(path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            Err(error) => return Err(files::cannot_read(path, &error)),
        };
        // The message does not show the line, which may have a secret.
        let of_file = parse(&text).map_err(|line| {
            Failure::usage(format!("{}: line {line} is not NAME=VALUE", path.display()))
                .next("write one variable in each line, without `export`")
        })?;
        Ok(Self::of_process().before(of_file))
    }

    /// The proxies for requests, the more specific ones first.
    pub(super) fn proxies(&self) -> Vec<Proxy> {
        let get = |name: &str| self.get(name).or(self.get(&name.to_ascii_lowercase()));
        let proxies = [
            get("HTTPS_PROXY").map(Proxy::https),
            get("HTTP_PROXY").map(Proxy::http),
            get("ALL_PROXY").map(Proxy::all),
        ];
        let exempt = get("NO_PROXY").and_then(NoProxy::from_string);
        let usable = proxies.into_iter().filter_map(|proxy| proxy?.ok());
        usable.map(|it| it.no_proxy(exempt.clone())).collect()
    }

    /// Adds those of `others` that these leave unset.
    fn before(mut self, mut others: Vec<(String, String)>) -> Self {
        let is_set = |name: &&str| self.get(name).is_some();
        others.retain(|(name, _)| {
            let name = name.as_str();
            let group = GROUPS.iter().find(|group| group.contains(&name));
            !group.map_or(is_set(&name), |group| group.iter().any(is_set))
        });
        self.0.extend(others);
        self
    }

    /// `None` also if it is empty.
    fn get(&self, name: &str) -> Option<&str> {
        let (_, value) = self.0.iter().rfind(|(it, _)| it == name)?;
        Some(value.as_str()).filter(|value| !value.is_empty())
    }
}

/// Fails with the number of the first line that is neither a comment nor an assignment.
fn parse(text: &str) -> Result<Vec<(String, String)>, usize> {
    let assignment = |line: &str| {
        let (name, value) = line.split_once('=')?;
        let name = name.trim_end();
        let is_name = name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || it == '_');
        let value = unquoted(value.trim_start()).filter(|_| is_name && !name.is_empty())?;
        Some((name.to_owned(), value))
    };
    let lines = (1_usize..).zip(text.lines().map(str::trim));
    lines
        .filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', ';']))
        .map(|(number, line)| assignment(line).ok_or(number))
        .collect()
}

/// A value without its quotes and escapes. `None`: it continues in the next line.
fn unquoted(value: &str) -> Option<String> {
    if let Some(rest) = value.strip_prefix('\'') {
        return rest.strip_suffix('\'').map(str::to_owned);
    }
    let (value, is_quoted) = match value.strip_prefix('"') {
        Some(rest) => (rest.strip_suffix('"')?, true),
        None => (value, false),
    };
    let (mut plain, mut characters) = (String::new(), value.chars());
    while let Some(mut character) = characters.next() {
        if character == '\\' {
            character = characters.next()?;
            if is_quoted && !"\"\\`$".contains(character) {
                plain.push('\\');
            }
        }
        plain.push(character);
    }
    Some(plain)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn a_file_has_comments_quotes_and_escapes() {
        let text = "# one\n; two\n\n A = a=b# \r\nB='x \\y'\nC=\"\\\"\\n\"\nD=\\\\\nE=";
        let values = parse(text).unwrap().into_iter();
        let values: Vec<_> = values.map(|(name, it)| format!("{name}:{it}")).collect();
        assert_eq!(values, ["A:a=b#", "B:x \\y", "C:\"\\n", "D:\\", "E:"]);
        for line in ["export A=1", "A", "=1", "A=\"open", "A=1\\"] {
            assert_eq!(parse(&format!("# one\n{line}")), Err(2), "{line}");
        }
    }

    #[test]
    fn the_process_goes_first_and_credentials_are_not_mixed() {
        let file = "AWS_ACCESS_KEY_ID=file\nAWS_SESSION_TOKEN=file\nAWS_REGION=file\n\
                    AWS_ENDPOINT_URL_S3=file\nHTTPS_PROXY=http://proxy.example";
        let merged = |own: &str| Variables(parse(own).unwrap()).before(parse(file).unwrap());
        let variables = merged("AWS_REGION=own\nAWS_SESSION_TOKEN=");
        assert_eq!(variables.get("AWS_REGION"), Some("own"));
        assert_eq!(variables.get("AWS_SESSION_TOKEN"), Some("file"));
        assert_eq!(variables.proxies().len(), 1);
        let variables = merged("AWS_ACCESS_KEY_ID=own\nAWS_ENDPOINT_URL=own");
        assert_eq!(variables.get("AWS_ACCESS_KEY_ID"), Some("own"));
        assert_eq!(variables.get("AWS_SESSION_TOKEN"), None);
        assert_eq!(variables.get("AWS_ENDPOINT_URL_S3"), None);
    }
}
