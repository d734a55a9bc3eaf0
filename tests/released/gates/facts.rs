//! A surface as a set of facts, and the one rule that says whether a change breaks it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// Between the subject and the fact in a line.
const SEPARATOR: &str = " | ";

/// Begins a fact that is a demand on the user. All other facts are offers.
const REQUIRES: &str = "requires ";

/// Precedes a demand that a release has dropped, in the list of its additions.
const NO_LONGER: &str = "no longer ";

/// Begins a fact that names a value that the subject accepts.
const TAKES: &str = "takes ";

/// What is true of each subject, such as a command, a field or a route.
///
/// As text, it has one sorted line for each fact: `SUBJECT | FACT`, or `SUBJECT` if it is only known to exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Facts(BTreeMap<String, BTreeSet<String>>);

impl Facts {
    pub(crate) fn parse(text: &str) -> Self {
        let mut facts = Self::default();
        for line in text.lines() {
            match line.split_once(SEPARATOR) {
                Some((subject, fact)) => facts.add(subject, fact),
                None => facts.exists(line),
            }
        }
        facts
    }

    pub(crate) fn exists(&mut self, subject: &str) {
        self.0.entry(subject.to_owned()).or_default();
    }

    pub(crate) fn add(&mut self, subject: &str, fact: impl Into<String>) {
        let facts = self.0.entry(subject.to_owned()).or_default();
        facts.insert(fact.into());
    }

    /// Notes that `subject` cannot be used without `what`.
    pub(crate) fn requires(&mut self, subject: &str, what: &str) {
        self.add(subject, format!("{REQUIRES}{what}"));
    }

    pub(crate) fn subjects(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub(crate) fn takes(&mut self, subject: &str, value: impl fmt::Display) {
        self.add(subject, format!("{TAKES}{value}"));
    }

    /// The values that `subject` accepts.
    pub(crate) fn taken_by(&self, subject: &str) -> impl Iterator<Item = &str> {
        let facts = self.0.get(subject).into_iter().flatten();
        facts.filter_map(|fact| fact.strip_prefix(TAKES))
    }

    /// What `self` has beyond the facts of an earlier release. A dropped demand is an addition too, because it may not return.
    pub(crate) fn added_to(&self, earlier: &Self) -> Self {
        let mut added = Self::default();
        for (subject, now) in &self.0 {
            let Some(before) = earlier.0.get(subject) else {
                added.0.insert(subject.clone(), now.clone());
                continue;
            };
            for fact in now.difference(before) {
                added.add(subject, fact);
            }
            for demand in before.difference(now).filter(|it| it.starts_with(REQUIRES)) {
                added.add(subject, format!("{NO_LONGER}{demand}"));
            }
        }
        added
    }

    /// The reverse of [`Self::added_to`].
    pub(crate) fn extend(&mut self, added: Self) {
        for (subject, facts) in added.0 {
            let own = self.0.entry(subject).or_default();
            for fact in facts {
                match fact.strip_prefix(NO_LONGER) {
                    Some(demand) => own.remove(demand),
                    None => own.insert(fact),
                };
            }
        }
    }

    /// What a user of `self` would miss in `today`: offers that are gone, and new demands of old subjects.
    pub(crate) fn breaks(&self, today: &Self) -> Vec<String> {
        let mut breaks = Vec::new();
        for (subject, before) in &self.0 {
            let Some(now) = today.0.get(subject) else {
                breaks.push(format!("gone: {subject}"));
                continue;
            };
            let gone = before.difference(now);
            let gone = gone.filter(|fact| !fact.starts_with(REQUIRES));
            breaks.extend(gone.map(|fact| format!("gone: {subject}{SEPARATOR}{fact}")));
            let new = now.difference(before);
            let demands = new.filter(|fact| fact.starts_with(REQUIRES));
            breaks.extend(demands.map(|fact| format!("new: {subject}{SEPARATOR}{fact}")));
        }
        breaks
    }
}

impl fmt::Display for Facts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (subject, facts) in &self.0 {
            if facts.is_empty() {
                writeln!(f, "{subject}")?;
            }
            for fact in facts {
                writeln!(f, "{subject}{SEPARATOR}{fact}")?;
            }
        }
        Ok(())
    }
}

#[test]
fn offers_may_only_grow_and_demands_only_shrink() {
    const RELEASED: &str = "sell\nsell --qty | takes 1\nvoid | requires --sale\n";
    let released = Facts::parse(RELEASED);
    assert_eq!(released.to_string(), RELEASED);
    let breaks = |from: &str, to: &str| released.breaks(&Facts::parse(&RELEASED.replace(from, to)));

    assert!(breaks("sell\n", "sell\nmigrate | requires --to\n").is_empty());
    assert!(breaks("sell\n", "sell\nsell --qty | takes 0\n").is_empty());
    assert!(breaks("void | requires --sale", "void").is_empty());

    assert_eq!(breaks("--qty", "--units"), ["gone: sell --qty"]);
    assert_eq!(breaks("takes 1", "takes 2"), ["gone: sell --qty | takes 1"]);
    assert_eq!(
        breaks("sell\n", "sell | requires --qty\n"),
        ["new: sell | requires --qty"]
    );
}

#[test]
fn a_release_is_the_one_before_with_its_additions() {
    let mut facts = Facts::parse("sell\nsell --qty | takes 1\nvoid | requires --sale\n");
    let next = Facts::parse("hold\nsell\nsell --qty | takes 1\nsell --qty | takes 2\nvoid\n");
    let added = next.added_to(&facts).to_string();
    assert_eq!(
        added,
        "hold\nsell --qty | takes 2\nvoid | no longer requires --sale\n"
    );
    facts.extend(Facts::parse(&added));
    assert_eq!(facts, next);
    assert_eq!(next.added_to(&facts).to_string(), "");
}
