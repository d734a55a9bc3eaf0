//! Removes national IDs and secrets from text. Our processes log neither, but other programs may write to the same log.

use quorate_gateway::without_ids;

const HIDDEN: &str = "[hidden]";

/// A key has 64 hexadecimal digits, a line of a PEM file 64 characters of base64, and a session token more.
const SECRET_LENGTH_MIN: usize = 64;

pub(super) fn text(text: &str) -> String {
    // A crash leaves zeros in a log, and UTF-16 has one between any two digits.
    let text = text.replace('\0', "");
    let mut is_key = false;
    let line = |line: &str| {
        is_key |= line.contains("-----BEGIN") && line.contains("PRIVATE KEY");
        if is_key {
            is_key = !line.contains("-----END");
            return format!("{HIDDEN}\n");
        }
        let words = line.split_inclusive(|it: char| it.is_whitespace() || it == '"');
        without_ids(&without_keys(
            &words.map(without_credentials).collect::<String>(),
        ))
    };
    text.split_inclusive('\n').map(line).collect()
}

fn without_keys(line: &str) -> String {
    let is_part = |it: char| it.is_ascii_alphanumeric() || "+-_".contains(it);
    let run = |run: &str| {
        let end = run.trim_start_matches(is_part);
        if run.len() - end.len() >= SECRET_LENGTH_MIN {
            format!("{HIDDEN}{end}")
        } else {
            run.to_owned()
        }
    };
    line.split_inclusive(|it| !is_part(it)).map(run).collect()
}

/// A URL without its user, password and query, where services expect their keys. `word` ends with its separator.
fn without_credentials(word: &str) -> String {
    let url = word.trim_end_matches(|it: char| it.is_whitespace() || it == '"');
    let Some((scheme, rest)) = url.split_once("://") else {
        return word.to_owned();
    };
    let (rest, query) = match rest.split_once('?') {
        Some((rest, _)) => (rest, format!("?{HIDDEN}")),
        None => (rest, String::new()),
    };
    let place = rest.rsplit('@').next().unwrap_or(rest);
    format!("{scheme}://{place}{query}{}", &word[url.len()..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_keys_and_passwords_are_removed() {
        let key = "5e".repeat(32);
        for (before, after) in [
            ("sold to 000101-9000001 today", "sold to [ID] today"),
            (&"0001019000001".replace("0", "0\0"), "[ID]"),
            (&format!("pepper={key}, then"), "pepper=[hidden], then"),
            (
                "a\n-----BEGIN PRIVATE KEY-----\nMIGH\n-----END PRIVATE KEY-----\nb\n",
                "a\n[hidden]\n[hidden]\n[hidden]\nb\n",
            ),
            (
                "tiles = \"https://me:word@tiles.example.org/{z}?key=abc\"\n",
                "tiles = \"https://tiles.example.org/{z}?[hidden]\"\n",
            ),
        ] {
            assert_eq!(text(before), after);
        }
    }

    #[test]
    fn an_ordinary_line_stays_as_it_is() {
        let line = "2026-03-09T10:00:01.123456Z  WARN quorate_node::links: node=2 address=\"192.0.2.1:7501\" quorate://a/node/1\n";
        assert_eq!(text(line), line);
    }
}
