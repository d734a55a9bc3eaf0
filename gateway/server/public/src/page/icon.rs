//! The sign of the page: Korea's mask, or the symbol of a program.

use askama::Template;
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use quorate_gateway_http::web::has_korean_pages;

use super::{files, render};
use crate::offers::Offer;

/// The symbol of a program that has none.
const SYMBOL: &str = "📍";

/// The sign of the page.
pub(super) struct Icon {
    /// `None`: Korea's mask.
    pub(super) symbol: Option<String>,
    /// For the browser's tab.
    pub(super) href: String,
}

#[derive(Template)]
#[template(path = "public/symbol.svg")]
struct SymbolPicture<'a> {
    symbol: &'a str,
}

impl Icon {
    pub(super) fn of(offer: Option<Offer<'_>>) -> Icon {
        let program = offer
            .map(|it| it.program)
            .filter(|it| !has_korean_pages(it));
        let symbol = program.map(|it| it.icon().unwrap_or(SYMBOL).to_owned());
        let href = symbol.as_deref().map_or_else(
            || files::ASSETS.icon.clone(),
            |symbol| {
                let picture = render(&SymbolPicture { symbol });
                format!(
                    "data:image/svg+xml,{}",
                    percent_encode(&picture, NON_ALPHANUMERIC)
                )
            },
        );
        Icon { symbol, href }
    }
}
