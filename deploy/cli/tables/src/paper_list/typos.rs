//! The request ids that a line has had if its ID was mistyped before.
//!
//! A request id is derived from the line. So these ids find a mistyped line among earlier uploads, although no upload keeps an ID.

use quorate_client::{ListLine, PaperListKey};
use quorate_proto::{
    ids::{ProductId, RequestId, SiteCode},
    national_id,
    quantity::Amount,
};
use zeroize::Zeroizing;

use super::{Line, ListContext};

/// Two IDs that differ in at most so many characters were probably numbered in sequence: two digits and a check digit.
const CLOSE_CHARACTERS_MAX: usize = 3;

/// Lines that are compared with each other. IDs in sequence show among far fewer.
const COMPARED_LINES_MAX: usize = 200;

/// Derives such request ids for the lists of one site and program.
#[derive(Debug)]
pub struct Typos {
    site: SiteCode,
    key: PaperListKey,
    first_product: ProductId,
}

impl Typos {
    /// For the lines that are read with this context.
    #[must_use]
    pub fn new(context: &ListContext) -> Self {
        Self {
            site: context.site,
            key: context.key.clone(),
            first_product: context.first_product(),
        }
    }

    /// The line's request ids with one character of its ID replaced, left out, doubled, or swapped with the next.
    /// A card has none, because a mistyped card is an invalid line.
    #[must_use]
    pub fn request_ids(&self, line: &Line) -> Vec<RequestId> {
        let (sale, number) = (&line.sale.sale, number(line));
        if sale.citizen.is_card() || !number.is_ascii() {
            return Vec::new();
        }
        let whole = Amount::whole(sale.quantity);
        let exact = line.exact.map_or(whole, |goods| goods.quantity);
        let request_id = |parts: [&str; 4]| {
            let content = ListLine {
                site: self.site,
                program: sale.program,
                product: sale.product.filter(|it| *it != self.first_product),
                sold_at_ms: line.sale.sold_at_ms,
                number: &Zeroizing::new(parts.concat()),
                quantity: sale.quantity,
                proxy_ground: sale.proxy.as_ref().map(|proxy| proxy.ground),
            };
            self.key
                .extended_line_request_id(&content, exact, line.exception, 1)
        };
        let mut ids = Vec::new();
        for (at, character) in number.char_indices() {
            let (head, own, tail) = (&number[..at], &number[at..=at], &number[at + 1..]);
            let alphabet = if character.is_ascii_digit() {
                "0123456789"
            } else {
                "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
            };
            let others = alphabet.matches(|other| other != character);
            ids.extend(others.map(|other| request_id([head, other, "", tail])));
            ids.extend([[head, "", "", tail], [head, own, own, tail]].map(request_id));
            let swapped = tail.split_at_checked(1);
            ids.extend(swapped.map(|(next, rest)| request_id([head, next, own, rest])));
        }
        ids
    }

    /// Whether two holders on these lines have similar IDs. Among such holders, a similar ID is no sign of a typing error.
    #[must_use]
    pub fn are_usual<'a>(lines: impl Iterator<Item = &'a Line>) -> bool {
        let numbers: Vec<_> = lines.take(COMPARED_LINES_MAX).map(number).collect();
        let is_close = |one: &str, other: &str| {
            let differing = one.bytes().zip(other.bytes()).filter(|(a, b)| a != b);
            one.len() == other.len() && (1..=CLOSE_CHARACTERS_MAX).contains(&differing.count())
        };
        let mut indexed = numbers.iter().enumerate();
        indexed.any(|(at, one)| numbers[..at].iter().any(|other| is_close(one, other)))
    }
}

fn number(line: &Line) -> Zeroizing<String> {
    national_id::normalize(&Zeroizing::new(line.sale.sale.citizen.to_message().number))
}
