//! The style, which is part of every page, and the files that a page loads: served under names that change with their
//! content.

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    sync::LazyLock,
};

use data_encoding::BASE64;
use http::{HeaderValue, header::CACHE_CONTROL};
use quorate_gateway_http::{answer::Answer, web::File};
use sha2::{Digest as _, Sha256};

/// In the page itself: on a slow line, each further request delays the list by half a second.
const STYLE: &str = concat!(
    include_str!("../../../../web/shared/look.css"),
    include_str!("../../../../web/public/page.css")
);

/// Allows [`STYLE`], and no other style in a page.
pub(super) static STYLE_SOURCE: LazyLock<String> =
    LazyLock::new(|| format!("'sha256-{}'", BASE64.encode(&Sha256::digest(STYLE))));

/// A file of `gateway/web` at its path.
macro_rules! file {
    ($($names:literal),+) => {
        quorate_gateway_http::web_file!("../../web", $($names),+)
    };
}

const ALL: [File; 5] = [
    file!("/page.js", "public/page.js"),
    file!("/map.js", "public/map.js"),
    file!("/icon.svg", "shared/icon.svg"),
    file!("/leaflet.js", "vendor/leaflet.js"),
    file!("/leaflet.css", "vendor/leaflet.css"),
];

/// Part of every link to a file. The scripts pass it on to the files that they load.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    ALL.iter().for_each(|file| file.text.hash(&mut hasher));
    format!("v={:016x}", hasher.finish())
});

/// The style and links to files, for templates.
pub(super) struct Assets {
    pub(super) style: &'static str,
    pub(super) script: String,
    pub(super) icon: String,
}

pub(super) static ASSETS: LazyLock<Assets> = LazyLock::new(|| {
    let link = |path: &str| format!("{path}?{}", *VERSION);
    Assets {
        style: STYLE,
        script: link("/page.js"),
        icon: link("/icon.svg"),
    }
});

/// The file at a path; `None`: there is none.
pub(super) fn answer(path: &str, query: Option<&str>) -> Option<Answer> {
    let file = ALL.iter().find(|file| file.path == path)?;
    let answer = file.answer();
    // During an upgrade, a page of another version may ask for it. That copy must not be kept under the other's name.
    if query != Some(&VERSION) {
        return Some(answer.briefly_cached());
    }
    let forever = HeaderValue::from_static("public, max-age=31536000, immutable");
    Some(answer.with(CACHE_CONTROL, forever))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn a_file_is_kept_only_under_the_name_of_its_version() {
        let kept = |query: &str| {
            let answer = answer("/page.js", Some(query)).unwrap();
            answer.headers["cache-control"]
                .to_str()
                .unwrap()
                .contains("immutable")
        };
        assert!(kept(&VERSION));
        assert!(!kept("v=0") && !kept(""));
        assert!(answer("/nothing.js", None).is_none());
    }

    #[test]
    fn our_scripts_load_nothing_from_other_hosts_and_parse_no_markup() {
        let ours = ALL.iter().filter(|file| !file.path.starts_with("/leaflet"));
        let ours = ours.filter(|file| !file.path.ends_with(".svg"));
        for text in ours.map(|file| file.text).chain([STYLE]) {
            for word in [
                "http://",
                "src=\"//",
                "@import",
                "url(",
                "innerHTML",
                "eval(",
            ] {
                assert!(!text.contains(word), "{word} in {text}");
            }
        }
    }
}
