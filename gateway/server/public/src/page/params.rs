//! The parameters of the page. Unlike those of `/v1`, they come from people and old links: one that makes no sense is
//! ignored.

use quorate_proto::{
    ids::{ProductId, ProgramId},
    site::Coordinates,
    text::composed,
};

use crate::{limits, offers::Wanted};

/// The query parameters of the page.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Params {
    /// What the visitor has typed.
    pub(super) query: String,
    pub(super) near: Option<Near>,
    pub(super) wanted: Wanted,
    /// Whether sites without stock are listed, too.
    pub(super) all: bool,
    /// A BCP 47 tag; `None`: the browser's preference, or the default.
    pub(super) lang: Option<String>,
    /// Whether only the answer is sent, to a page that has the rest already.
    pub(super) only_answer: bool,
}

/// Where the visitor is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Near {
    /// The browser does not say.
    Unknown,
    Place(Coordinates),
}

impl Params {
    pub(super) fn read(query: Option<&str>) -> Params {
        let mut params = Params::default();
        for (name, value) in form_urlencoded::parse(query.unwrap_or("").as_bytes()) {
            match &*name {
                "q" => params.query = text(&value),
                "near" => params.near = near(&value),
                "program" => params.wanted.program = ProgramId::parse(&value).ok(),
                "product" => params.wanted.product = ProductId::parse(&value).ok(),
                "all" => params.all = value == "1",
                "lang" => params.lang = Some(text(&value)).filter(|it| !it.is_empty()),
                "part" => params.only_answer = value == "answer",
                _ => {}
            }
        }
        params
    }

    /// The parameters that a new search keeps.
    pub(super) fn kept(&self) -> Vec<(&'static str, String)> {
        let program = self.wanted.program.map(|it| ("program", it.to_string()));
        let product = self.wanted.product.map(|it| ("product", it.to_string()));
        let lang = self.lang.clone().map(|it| ("lang", it));
        program.into_iter().chain(product).chain(lang).collect()
    }

    /// A link to `path` with these parameters.
    pub(super) fn link(&self, path: &str) -> String {
        let mut query = form_urlencoded::Serializer::new(String::new());
        if !self.query.is_empty() {
            query.append_pair("q", &self.query);
        }
        if let Some(Near::Place(place)) = self.near {
            query.append_pair("near", &degrees(place));
        }
        query.extend_pairs(self.kept());
        if self.all {
            query.append_pair("all", "1");
        }
        match query.finish() {
            query if query.is_empty() => path.to_owned(),
            query => format!("{path}?{query}"),
        }
    }
}

/// `latitude,longitude`.
pub(super) fn degrees(place: Coordinates) -> String {
    format!("{},{}", place.latitude(), place.longitude())
}

fn text(value: &str) -> String {
    let text = composed(value.trim());
    text[..text.floor_char_boundary(limits::PUBLIC_ADDRESS_BYTES_MAX)].to_owned()
}

/// Coordinates are rounded: a place within a hundred metres is enough, and caches see fewer different pages.
fn near(value: &str) -> Option<Near> {
    if value == "me" {
        return Some(Near::Unknown);
    }
    let (latitude, longitude) = value.split_once(',')?;
    let rounded = |text: &str| {
        let degrees: f64 = text.trim().parse().ok()?;
        Some((degrees * 1000.0).round() / 1000.0)
    };
    Coordinates::new(rounded(latitude)?, rounded(longitude)?).map(Near::Place)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn a_link_has_the_parameters_that_it_was_made_from() {
        let link = "/?q=%EB%85%B8%EB%9F%89%EC%A7%84+%26&near=37.513%2C126.942&program=kr&product=mask&lang=en&all=1";
        let (path, query) = link.split_once('?').unwrap();
        let params = Params::read(Some(query));
        assert_eq!(params.query, "노량진 &");
        assert_eq!(params.link(path), link);
        assert_eq!(Params::default().link("/embed"), "/embed");
    }

    #[test]
    fn what_makes_no_sense_is_ignored() {
        let query = "near=x&near=200,1&product=%20&all=yes&lang=&q=%20%20&unknown=1";
        assert_eq!(Params::read(Some(query)), Params::default());
        let long = format!("q={}", "가".repeat(1000));
        assert!(Params::read(Some(&long)).query.len() <= limits::PUBLIC_ADDRESS_BYTES_MAX);
    }

    #[test]
    fn a_place_is_rounded_to_a_hundred_metres() {
        let Some(Near::Place(place)) = Params::read(Some("near=37.51349,126.94211")).near else {
            panic!("no place");
        };
        assert_eq!((place.latitude(), place.longitude()), (37.513, 126.942));
        assert_eq!(Params::read(Some("near=me")).near, Some(Near::Unknown));
    }
}
