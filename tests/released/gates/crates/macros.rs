//! Expands the `macro_rules!` by which the crates define items, such as their ids and their lists of reasons.
//!
//! It knows macros with one rule. Any other macro that could define a public item is an error, so that no item goes unseen.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail, ensure};
use proc_macro2::{Group, TokenStream, TokenTree};
use syn::{Item, ItemMacro};

/// The rules of the macros that were defined so far, by name.
#[derive(Default)]
pub(super) struct Macros(BTreeMap<String, Vec<TokenTree>>);

/// What the variables of a pattern have matched.
#[derive(Clone, Default)]
struct Bindings {
    fragments: BTreeMap<String, Vec<TokenTree>>,
    /// One for each round of each repetition.
    rounds: Vec<Bindings>,
}

impl Macros {
    /// Notes a definition, or returns the items of a call of the macro `name`.
    pub(super) fn expand(&mut self, name: &str, item: &ItemMacro) -> Result<Vec<Item>> {
        let input: Vec<_> = item.mac.tokens.clone().into_iter().collect();
        if let Some(defined) = &item.ident {
            self.0.insert(defined.to_string(), input);
            return Ok(Vec::new());
        }
        let Some(rules) = self.0.get(name) else {
            let is_public =
                |pair: &[TokenTree]| is(&pair[0], "pub") && matches!(pair[1], TokenTree::Ident(_));
            let is_private = !input.windows(2).any(is_public);
            let is_foreign = item.mac.path.segments.len() > 1 || name == "thread_local";
            ensure!(
                is_foreign && is_private,
                "`{name}!` may define a public item: define it in an earlier module"
            );
            return Ok(Vec::new());
        };
        let [TokenTree::Group(pattern), _, _, TokenTree::Group(body), _] = &rules[..] else {
            bail!("`{name}!` does not have exactly one rule");
        };
        let mut bindings = Bindings::default();
        let rest = bindings.bind(&inside(pattern), &input);
        ensure!(
            rest.is_some_and(<[_]>::is_empty),
            "cannot match the call of `{name}!`"
        );
        let file = syn::parse2::<syn::File>(bindings.fill(&inside(body)));
        Ok(file
            .with_context(|| format!("the expansion of `{name}!`"))?
            .items)
    }
}

impl Bindings {
    /// Matches the beginning of the input, and returns the rest.
    fn bind<'a>(
        &mut self,
        mut pattern: &[TokenTree],
        mut input: &'a [TokenTree],
    ) -> Option<&'a [TokenTree]> {
        loop {
            (pattern, input) = match (pattern, input) {
                ([], _) => return Some(input),
                ([dollar, TokenTree::Group(repeated), rest @ ..], _) if is(dollar, "$") => {
                    let (separator, rest) = after_repetition(rest);
                    let mut round = Self::default();
                    while let Some(left) = round.bind(&inside(repeated), input) {
                        self.rounds.push(std::mem::take(&mut round));
                        input = left.get(separator.len()..).unwrap_or_default();
                    }
                    (rest, input)
                }
                ([dollar, name, _, kind, rest @ ..], [_, ..]) if is(dollar, "$") => {
                    let (fragment, left) =
                        input.split_at(fragment_length(&kind.to_string(), input));
                    self.fragments.insert(name.to_string(), fragment.to_vec());
                    (rest, left)
                }
                ([TokenTree::Group(wanted), rest @ ..], [TokenTree::Group(given), left @ ..]) => {
                    let is_whole = self.bind(&inside(wanted), &inside(given))?.is_empty();
                    is_whole.then_some((rest, left))?
                }
                ([wanted, rest @ ..], [given, left @ ..]) if is(given, &wanted.to_string()) => {
                    (rest, left)
                }
                _ => return None,
            };
        }
    }

    fn fill(&self, mut body: &[TokenTree]) -> TokenStream {
        let mut filled = TokenStream::new();
        loop {
            body = match body {
                [] => return filled,
                [dollar, TokenTree::Group(repeated), rest @ ..] if is(dollar, "$") => {
                    let ((separator, rest), repeated) = (after_repetition(rest), inside(repeated));
                    for round in self.rounds.iter().filter(|it| it.is_used_in(&repeated)) {
                        let mut round = round.clone();
                        round.fragments.extend(self.fragments.clone());
                        filled.extend(round.fill(&repeated));
                        filled.extend(separator.to_vec());
                    }
                    rest
                }
                [dollar, name, rest @ ..] if is(dollar, "$") => {
                    // Only `$crate` is not bound.
                    let fragment = self.fragments.get(&name.to_string()).cloned();
                    filled.extend(fragment.unwrap_or_else(|| vec![name.clone()]));
                    rest
                }
                [TokenTree::Group(group), rest @ ..] => {
                    let group = Group::new(group.delimiter(), self.fill(&inside(group)));
                    filled.extend([TokenTree::Group(group)]);
                    rest
                }
                [token, rest @ ..] => {
                    filled.extend([token.clone()]);
                    rest
                }
            };
        }
    }

    fn is_used_in(&self, body: &[TokenTree]) -> bool {
        let is_variable = |pair: &[TokenTree]| {
            is(&pair[0], "$") && self.fragments.contains_key(&pair[1].to_string())
        };
        let has_one = |token: &TokenTree| matches!(token, TokenTree::Group(group) if self.is_used_in(&inside(group)));
        body.windows(2).any(is_variable) || body.iter().any(has_one)
    }
}

/// Splits what follows `$(…)` into its separator, if any, and what follows its operator.
fn after_repetition(tokens: &[TokenTree]) -> (&[TokenTree], &[TokenTree]) {
    let has_separator = !["*", "+", "?"].iter().any(|it| is(&tokens[0], it));
    let (separator, rest) = tokens.split_at(has_separator.into());
    (separator, &rest[1..])
}

fn fragment_length(kind: &str, input: &[TokenTree]) -> usize {
    if matches!(kind, "ident" | "literal" | "tt") {
        return 1;
    }
    let mut open_brackets = 0;
    let end = input.iter().position(|token| {
        if kind == "ty" {
            open_brackets += i32::from(is(token, "<")) - i32::from(is(token, ">"));
        }
        open_brackets == 0 && (is(token, ",") || is(token, ";"))
    });
    end.unwrap_or(input.len())
}

fn inside(group: &Group) -> Vec<TokenTree> {
    group.stream().into_iter().collect()
}

fn is(token: &TokenTree, text: &str) -> bool {
    !matches!(token, TokenTree::Group(_)) && token.to_string() == text
}
