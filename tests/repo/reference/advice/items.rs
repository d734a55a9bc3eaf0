//! Splits Rust source into its items, as tokens. Items of tests are left out.

use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// A function, a type, a constant, an `impl`, a `use`, a variant or the like.
pub(super) struct Item {
    /// What is inside each `#[...]`, doc comments included.
    pub(super) attributes: Vec<TokenStream>,
    pub(super) tokens: Vec<TokenTree>,
}

const KEYWORDS: [&str; 10] = [
    "fn", "struct", "enum", "trait", "impl", "mod", "use", "type", "static", "const",
];

impl Item {
    /// Its keyword, and the tokens after that.
    pub(super) fn kind(&self) -> Option<(&'static str, &[TokenTree])> {
        self.tokens.iter().enumerate().find_map(|(at, token)| {
            let keyword = KEYWORDS.into_iter().find(|it| is(token, it))?;
            let rest = &self.tokens[at + 1..];
            (!rest.first().is_some_and(|it| is(it, "fn"))).then_some((keyword, rest))
        })
    }

    /// What is inside its last group.
    pub(super) fn body(&self) -> TokenStream {
        match self.tokens.last() {
            Some(TokenTree::Group(group)) => group.stream(),
            _ => TokenStream::new(),
        }
    }

    /// The attributes that are not comments, without spaces.
    pub(super) fn settings(&self) -> String {
        let all = self.attributes.iter().map(ToString::to_string);
        all.filter(|it| !it.starts_with("doc"))
            .collect::<String>()
            .replace(' ', "")
    }
}

pub(super) fn of_file(text: &str) -> Vec<Item> {
    of_block(text.parse().expect("the source is Rust"))
}

pub(super) fn of_block(stream: TokenStream) -> Vec<Item> {
    split(stream, |item, last| {
        let is_block = matches!(last, TokenTree::Group(it) if it.delimiter() == Delimiter::Brace);
        is(last, ";") || is_block && !matches!(item.kind(), Some(("use" | "const" | "static", _)))
    })
}

pub(super) fn variants(stream: TokenStream) -> Vec<Item> {
    split(stream, |_, last| is(last, ","))
}

/// Every string literal, and every doc comment as one text.
pub(super) fn texts(text: &str) -> Vec<String> {
    fn collect(
        tokens: impl IntoIterator<Item = TokenTree>,
        found: &mut Vec<String>,
        comments: &mut String,
    ) {
        for token in tokens {
            let TokenTree::Group(group) = &token else {
                found.extend(string(&token));
                continue;
            };
            match &group.stream().into_iter().collect::<Vec<_>>()[..] {
                [name, _, line] if is(name, "doc") => {
                    *comments += &(string(line).unwrap_or_default() + "\n")
                }
                _ => collect(group.stream(), found, comments),
            }
        }
    }
    let (mut found, mut comments) = (Vec::new(), String::new());
    for item in of_file(text) {
        let attributes = item.attributes.into_iter();
        let attributes =
            attributes.map(|it| proc_macro2::Group::new(Delimiter::Bracket, it).into());
        collect(attributes.chain(item.tokens), &mut found, &mut comments);
    }
    found.push(comments);
    found
}

/// The value of a string literal.
pub(super) fn string(token: &TokenTree) -> Option<String> {
    let TokenTree::Literal(literal) = token else {
        return None;
    };
    match syn::Lit::new(literal.clone()) {
        syn::Lit::Str(text) => Some(text.value()),
        _ => None,
    }
}

/// Whether the token is this word or sign.
pub(super) fn is(token: &TokenTree, text: &str) -> bool {
    match token {
        TokenTree::Ident(ident) => ident == text,
        TokenTree::Punct(punct) => text.len() == 1 && text.starts_with(punct.as_char()),
        _ => false,
    }
}

fn split(stream: TokenStream, ends: impl Fn(&Item, &TokenTree) -> bool) -> Vec<Item> {
    let empty = || Item {
        attributes: Vec::new(),
        tokens: Vec::new(),
    };
    let (mut items, mut item) = (Vec::new(), empty());
    for token in stream {
        match &token {
            _ if item.tokens.is_empty() && (is(&token, "#") || is(&token, "!")) => {}
            TokenTree::Group(group) if item.tokens.is_empty() => {
                item.attributes.push(group.stream())
            }
            _ => {
                item.tokens.push(token.clone());
                if ends(&item, &token) {
                    items.push(std::mem::replace(&mut item, empty()));
                }
            }
        }
    }
    items.push(item);
    items.retain(|it| !it.tokens.is_empty() && !it.settings().contains("cfg(test)"));
    items
}
