//! Writes enrolment codes to a table for a mail merge, and as letters for a browser to print.
//!
//! A letter has only the till's own texts, so it exists in every language of the till. Its QR code is the till's address with the code
//! as the fragment, which a browser sends to no server.

use std::{fmt, path::Path, str::FromStr};

use askama::Template;
use jiff::{Timestamp, tz::TimeZone};
use quorate_common::{
    config_file::read_text,
    exit::Failure,
    ui::{time, workbook::Kind},
};
use quorate_gateway::{Language, Languages};
use quorate_proto::{
    admin::{IssueEnrollmentCodeResponse, SiteEnrollmentCodes},
    time::unix_ms,
};

use crate::{
    config::languages::Source,
    print_files::{PrintFiles, qr_code},
};

/// Longest address of the tills, bytes: its QR code stays easy to scan.
const URL_BYTES_MAX: usize = 200;

/// Where browsers open the till: a scheme and a host, without a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TillUrl(String);

impl FromStr for TillUrl {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong =
            || "the address of the tills has no path, such as https://tills.example.org".to_owned();
        let uri: http::Uri = text.parse().map_err(|_| wrong())?;
        let (scheme, authority) = uri.scheme_str().zip(uri.authority()).ok_or_else(wrong)?;
        if uri.path() != "/" || text.contains(['?', '#', '@']) || text.len() > URL_BYTES_MAX {
            return Err(wrong());
        }
        let is_local = ["localhost", "127.0.0.1", "[::1]"].contains(&authority.host());
        if scheme != "https" && !(scheme == "http" && is_local) {
            return Err(
                "a browser runs the till only at an https:// address, or at localhost".to_owned(),
            );
        }
        Ok(Self(format!("{scheme}://{authority}")))
    }
}

impl fmt::Display for TillUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A shipped language by its tag, or that of a language file.
pub fn language(named: &str) -> Result<Language, Failure> {
    let find = |languages: &Languages, tag: &str| {
        let mut all = languages.all().iter();
        all.find(|it| it.tag().eq_ignore_ascii_case(tag)).cloned()
    };
    let (shipped, path) = (Languages::default(), Path::new(named));
    let mut found = find(&shipped, named);
    if found.is_none() && path.is_file() {
        let file = Source::parse(path, read_text(path)?)?.file;
        let tag = file.tag().to_owned();
        let all = Languages::with(vec![file]);
        found = find(
            &all.map_err(|error| Failure::usage(format!("{named}: {error}")))?,
            &tag,
        );
    }
    found.ok_or_else(|| {
        let tags: Vec<_> = shipped.all().iter().map(Language::tag).collect();
        Failure::usage(format!(
            "{named:?} is neither a language file nor one of {}",
            tags.join(", ")
        ))
    })
}

/// The files of one run. Unless it is finished, it leaves none.
pub struct CodeFiles {
    files: PrintFiles,
    url: Option<TillUrl>,
    language: Language,
    subject: Option<String>,
    zone: TimeZone,
}

impl CodeFiles {
    /// Refuses to replace a file. Letters need the `url`. Times are written in `zone`.
    pub fn new(
        table: Option<&Path>,
        letters: Option<&Path>,
        url: Option<TillUrl>,
        language: Language,
        zone: TimeZone,
    ) -> Result<Self, Failure> {
        PrintFiles::refuse_existing(table, letters)?;
        let columns = [
            ("site_code", Kind::Text),
            ("site_name", Kind::Text),
            ("address", Kind::Text),
            ("till", Kind::Text),
            ("enrolment_code", Kind::Text),
            ("expires_at", Kind::Time),
            ("link", Kind::Text),
        ];
        let mut files = PrintFiles::create(table, &columns, letters)?;
        files.markup(|| {
            Ok(Start {
                language: &language,
            }
            .to_string())
        })?;
        Ok(Self {
            files,
            url,
            language,
            subject: None,
            zone,
        })
    }

    /// Gives the letters another heading than that of the till's page.
    #[must_use]
    pub fn with_subject(self, subject: Option<String>) -> Self {
        Self { subject, ..self }
    }

    /// Adds a row for each code of a site, and one letter with all of them.
    pub fn add(&mut self, site: &SiteEnrollmentCodes) -> Result<(), Failure> {
        if site.codes.is_empty() {
            return Ok(());
        }
        let link = |it: &IssueEnrollmentCodeResponse| {
            let url = self.url.as_ref();
            url.map_or_else(String::new, |url| format!("{url}/#{}", it.code))
        };
        for code in &site.codes {
            let expires = time::rfc3339(code.expires_at, &self.zone);
            let (till, text) = (&code.device_id, &code.code);
            self.files.record(&[
                &site.site_code,
                &site.name,
                &site.address,
                till,
                text,
                &expires,
                &link(code),
            ])?;
        }
        self.files.markup(|| {
            let tills = site.codes.iter().map(|code| {
                let expires = code.expires_at.as_ref().and_then(unix_ms);
                let expires = expires.and_then(|it| Timestamp::from_millisecond(it).ok());
                let expires = expires
                    .unwrap_or_default()
                    .to_zoned_datetime(self.zone.clone());
                Ok(Till {
                    code,
                    qr_code: qr_code(&link(code))?,
                    expires: expires.strftime("%Y-%m-%d %H:%M").to_string(),
                })
            });
            let letter = Letter {
                language: &self.language,
                site,
                subject: self
                    .subject
                    .as_deref()
                    .unwrap_or_else(|| self.language.till_text("enrolTitle")),
                url: self.url.as_ref().map_or("", |url| &url.0),
                tills: tills.collect::<Result<_, Failure>>()?,
            };
            Ok(letter.to_string())
        })
    }

    /// Completes the files.
    pub fn finish(self) -> Result<(), Failure> {
        self.files.finish()
    }
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<!doctype html>
<html lang="{{ language.tag() }}" dir="{% if language.is_right_to_left() %}rtl{% else %}ltr{% endif %}">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{{ language.till_text("enrolTitle") }}</title>
<style>
@page { margin: 15mm 20mm; }
body { margin: 0; font: 11pt/1.35 system-ui, sans-serif; color: #000; background: #fff; }
article { max-width: 170mm; overflow-wrap: anywhere; }
article + article { break-before: page; }
address { min-height: 30mm; width: 85mm; padding-top: 30mm; font-style: normal; }
h1 { margin: 8mm 0 2mm; font-size: 15pt; }
h2, p { margin: 0 0 2mm; font-size: inherit; }
section { display: flex; align-items: center; gap: 5mm; border-top: 0.1mm dashed #888; break-inside: avoid; }
svg { flex: none; width: 36mm; height: 36mm; }
code { font: bold 13pt ui-monospace, monospace; }
@media screen { article { margin: 8mm auto; padding: 0 8mm; border: 0.1mm solid #888; } }
</style>
</head>
<body>
"#
)]
struct Start<'a> {
    language: &'a Language,
}

/// The codes are below the upper third, which the window of an envelope shows.
#[derive(Template)]
#[template(
    ext = "html",
    source = r#"
<article>
<address><b dir="auto">{{ site.name }}</b> (<bdi>{{ site.site_code }}</bdi>)<br><bdi>{{ site.address }}</bdi></address>
<h1 dir="auto">{{ subject }}</h1>
<p>{{ language.till_text("enrolLetter") }}</p>
<p><code dir="ltr">{{ url }}</code></p>
<p>{{ language.till_text("installFirst") }}</p>
{% for till in tills %}<section>
{{ till.qr_code|safe }}
<div>
<h2>{{ till.code.device_id }}</h2>
<p>{{ language.till_text("enrolCode") }}: <code dir="ltr">{{ till.code.code }}</code></p>
<p>⌛ <time dir="ltr">{{ till.expires }}</time></p>
</div>
</section>
{% endfor %}</article>
"#
)]
struct Letter<'a> {
    language: &'a Language,
    site: &'a SiteEnrollmentCodes,
    subject: &'a str,
    url: &'a str,
    tills: Vec<Till<'a>>,
}

struct Till<'a> {
    code: &'a IssueEnrollmentCodeResponse,
    qr_code: String,
    expires: String,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::fs;

    use quorate_proto::time::timestamp;

    use super::*;

    #[test]
    fn only_an_address_at_which_a_till_works_is_accepted() {
        for (typed, read) in [
            ("https://tills.example.org/", "https://tills.example.org"),
            ("http://localhost:7470", "http://localhost:7470"),
        ] {
            assert_eq!(typed.parse::<TillUrl>().unwrap().to_string(), read);
        }
        for wrong in [
            "",
            "tills.example.org",
            "http://example.org",
            "https://example.org/till",
            "https://example.org/#x",
            "https://a@example.org",
        ] {
            assert!(wrong.parse::<TillUrl>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_letter_has_the_link_as_a_qr_code_and_keeps_texts_as_texts() {
        let directory = tempfile::tempdir().unwrap();
        let [table, letters] = ["c.csv", "c.html"].map(|name| directory.path().join(name));
        let (url, arabic) = ("https://example.org".parse().ok(), language("ar").unwrap());
        let hint = arabic.till_text("enrolLetter").to_owned();
        let mut files = CodeFiles::new(Some(&table), Some(&letters), url, arabic, TimeZone::UTC)
            .unwrap()
            .with_subject(Some("Fuel <i>".to_owned()));
        let site = SiteEnrollmentCodes {
            site_code: "P-1".to_owned(),
            name: "=<i>".to_owned(),
            codes: vec![IssueEnrollmentCodeResponse {
                code: "P-1-AAAA-BBBB-CCCC".to_owned(),
                device_id: "till-1".to_owned(),
                expires_at: Some(timestamp(1_584_057_600_000)),
            }],
            ..SiteEnrollmentCodes::default()
        };
        files.add(&site).unwrap();
        files.finish().unwrap();
        let link = "https://example.org/#P-1-AAAA-BBBB-CCCC";
        let table = fs::read_to_string(table).unwrap();
        assert!(
            table.contains("\nP-1,'=<i>,,till-1,P-1-AAAA-BBBB-CCCC,2020-03-13T00:00:00"),
            "{table}"
        );
        assert!(table.ends_with(&format!(",{link}\n")), "{table}");
        let page = fs::read_to_string(letters).unwrap();
        for part in [
            &*qr_code(link).unwrap(),
            "dir=\"rtl\"",
            &hint,
            ">Fuel &",
            "2020-03-13 00:00",
        ] {
            assert!(!part.is_empty() && page.contains(part), "{part}");
        }
        assert!(!page.contains("<i>") && language("xx").is_err());
    }
}
