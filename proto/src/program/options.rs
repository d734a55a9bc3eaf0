//! The optional parts of a program: units, classes, schemes of IDs, cards, exceptions and names.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

use super::{
    Program, ProgramDraft, ProgramError, Rule,
    checks::{has_no_repeats, is_label},
};
use crate::{
    id_scheme::DefinedScheme,
    ids::{ClassId, GroundId},
    limits,
    quantity::Amount,
};

/// Whether holders must show a card.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum CardUse {
    /// Cards and typed IDs are accepted.
    #[n(1)]
    Optional,
    /// Typed IDs are denied, because they would bypass a block.
    #[n(2)]
    Required,
}

/// A ground that a clerk may state for a sale. It is recorded and reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Exception {
    /// Identifies it.
    #[n(0)]
    pub ground: GroundId,
    /// The sale is granted beyond the amounts and visits.
    #[n(1)]
    pub lifts_limits: bool,
}

/// What the things of a program are called in one language, by their ids. Any may be missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Names {
    /// A BCP 47 tag, such as "es" or "zh-TW".
    #[n(0)]
    pub language: String,
    /// The program itself; may be empty.
    #[n(1)]
    pub program: String,
    /// By product.
    #[n(2)]
    pub products: BTreeMap<String, String>,
    /// By class.
    #[n(3)]
    pub classes: BTreeMap<String, String>,
    /// By the two digits of a type of site.
    #[n(4)]
    pub site_types: BTreeMap<String, String>,
    /// By the ground of a proxy or of an exception.
    #[n(5)]
    pub grounds: BTreeMap<String, String>,
    /// By unit.
    #[n(6)]
    pub units: BTreeMap<String, String>,
    /// By the name of a scheme of IDs.
    #[n(7)]
    pub id_schemes: BTreeMap<String, String>,
}

impl Program {
    /// Whether it uses anything that came with the fifth cluster version. This is a storage version: use it only for version
    /// gates, and to keep the output of earlier releases for the programs that they could read.
    #[must_use]
    pub const fn is_extended(&self) -> bool {
        self.is_extended
    }

    /// Whether its sales may have lines, with decimals, `or_less`, exceptions and settlements. Its answers then have a balance.
    #[must_use]
    pub const fn takes_lines(&self) -> bool {
        // Builds before the fifth cluster version cannot read such sales, and may serve any program that they can read.
        self.is_extended
    }

    /// Whether any rule has a list `allow`.
    #[must_use]
    pub fn lists_limits(&self) -> bool {
        self.is_extended && self.rules().iter().any(|rule| !rule.allow.is_empty())
    }

    /// No window of any listed rule has more days.
    #[must_use]
    pub fn window_days_max(&self) -> u16 {
        let days = self.rules().iter().map(Rule::window_days_max);
        days.max().unwrap_or(0)
    }

    /// The unit of amounts; `None`: pieces.
    #[must_use]
    pub fn unit(&self) -> Option<&str> {
        self.parts.unit.as_deref()
    }

    /// As listed, without [`ClassId::other`].
    #[must_use]
    pub fn classes(&self) -> &[ClassId] {
        &self.parts.classes
    }

    /// Whether a holder can be of this class.
    #[must_use]
    pub fn has_class(&self, class: ClassId) -> bool {
        self.parts.classes.contains(&class) || class == ClassId::other()
    }

    /// The schemes of IDs that it defines, as listed.
    #[must_use]
    pub fn defined_schemes(&self) -> &[DefinedScheme] {
        &self.parts.defined_schemes
    }

    /// The scheme that it defines under this name.
    #[must_use]
    pub fn defined_scheme(&self, name: &str) -> Option<&DefinedScheme> {
        self.defined_schemes().iter().find(|it| it.name == name)
    }

    /// The names of all accepted schemes of IDs, the built-in ones first.
    pub fn id_scheme_names(&self) -> impl Iterator<Item = &str> {
        let built_in = self
            .id_schemes()
            .iter()
            .map(|scheme| -> &str { scheme.name() });
        built_in.chain(self.defined_schemes().iter().map(|it| it.name.as_str()))
    }

    /// `None`: it has no cards.
    #[must_use]
    pub const fn cards(&self) -> Option<CardUse> {
        self.parts.cards
    }

    /// As listed.
    #[must_use]
    pub fn exceptions(&self) -> &[Exception] {
        &self.parts.exceptions
    }

    /// The exception with this ground.
    #[must_use]
    pub fn exception(&self, ground: GroundId) -> Option<&Exception> {
        self.exceptions().iter().find(|it| it.ground == ground)
    }

    /// The languages of pages, the default first. Empty: the operator has chosen none.
    #[must_use]
    pub fn languages(&self) -> &[Names] {
        &self.parts.languages
    }

    /// A symbol for pages.
    #[must_use]
    pub fn icon(&self) -> Option<&str> {
        self.parts.icon.as_deref()
    }
}

impl Names {
    /// Every id with its name.
    fn entries(&self) -> impl Iterator<Item = (&String, &String)> {
        let Self {
            language: _,
            program: _,
            products,
            classes,
            site_types,
            grounds,
            units,
            id_schemes,
        } = self;
        [products, classes, site_types, grounds, units, id_schemes]
            .into_iter()
            .flatten()
    }

    fn is_valid(&self) -> bool {
        let is_subtag = |part: &str| {
            (1..=8).contains(&part.len()) && part.bytes().all(|it| it.is_ascii_alphanumeric())
        };
        self.language.len() <= limits::SYMBOL_BYTES_MAX
            && self.language.split('-').all(is_subtag)
            && is_label(&self.program)
            && self
                .entries()
                .all(|(id, name)| is_symbol(id) && is_label(name))
    }
}

/// Whether builds before the fifth cluster version could not read the program.
pub(super) fn uses_a_later_key(draft: &ProgramDraft) -> bool {
    // Lists every field, so that a new one causes a compile error until it is considered here.
    let ProgramDraft {
        id: _,
        version: _,
        time_zone: _,
        holidays: _,
        id_schemes: _,
        zone_rules: _,
        erase_after_days: _,
        removed_at_ms: _,
        products,
        rules,
        unit,
        decimals,
        classes,
        defined_schemes,
        cards,
        exceptions,
        languages,
        icon,
    } = draft;
    let in_products = products.iter().any(|it| {
        it.unit.is_some() || it.decimals.is_some() || it.weight.is_some() || it.levels.is_some()
    });
    let in_rules = rules.iter().any(|rule| {
        !rule.allow.is_empty()
            || rule.own_site.is_some()
            || rule
                .rotation
                .is_some_and(|rotation| rotation.dates.is_some())
    });
    in_products
        || in_rules
        || unit.is_some()
        || decimals.is_some()
        || cards.is_some()
        || icon.is_some()
        || !(classes.is_empty()
            && defined_schemes.is_empty()
            && exceptions.is_empty()
            && languages.is_empty())
}

/// Checks the optional keys, except those of rules.
pub(super) fn check(draft: &ProgramDraft) -> Result<(), ProgramError> {
    let units = draft.products.iter().map(|product| &product.unit);
    let mut symbols = units.chain([&draft.unit, &draft.icon]).flatten();
    if !symbols.all(|symbol| is_symbol(symbol)) {
        return Err(ProgramError::Symbol);
    }
    for listed in &draft.products {
        let product = listed.id;
        let is_weight = |it| it > Amount::ZERO && it <= Amount::whole(limits::WEIGHT_MAX);
        if !listed.weight.is_none_or(is_weight) {
            return Err(ProgramError::Weight { product });
        }
        if !listed
            .levels
            .is_none_or(|it| 0 < it.few && it.few < it.some && it.some < it.plenty)
        {
            return Err(ProgramError::Levels { product });
        }
    }
    let classes = &draft.classes;
    if classes.len() > limits::CLASSES_MAX
        || !has_no_repeats(classes)
        || classes.contains(&ClassId::other())
    {
        return Err(ProgramError::Classes);
    }
    let grounds: Vec<_> = draft.exceptions.iter().map(|it| it.ground).collect();
    if grounds.len() > limits::EXCEPTIONS_MAX || !has_no_repeats(&grounds) {
        return Err(ProgramError::Exceptions);
    }
    check_languages(&draft.languages)
}

fn check_languages(languages: &[Names]) -> Result<(), ProgramError> {
    let tags: Vec<_> = languages.iter().map(|it| &it.language).collect();
    let entries = languages.iter().flat_map(Names::entries);
    let bytes: usize = entries.map(|(id, name)| id.len() + name.len()).sum();
    if tags.len() > limits::LANGUAGES_MAX || bytes > limits::NAMES_BYTES_MAX {
        return Err(ProgramError::TooManyNames);
    }
    if !has_no_repeats(&tags) || !languages.iter().all(Names::is_valid) {
        return Err(ProgramError::Languages);
    }
    Ok(())
}

fn is_symbol(text: &str) -> bool {
    (1..=limits::SYMBOL_BYTES_MAX).contains(&text.len()) && is_label(text)
}
