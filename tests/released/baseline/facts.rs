//! A surface as a set of facts, and the one rule that says whether a change breaks it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// Between the subject and the fact in a line.
const SEPARATOR: &str = " | ";

/// Begins a fact that is a demand on the user. All other facts are offers.
const REQUIRES: &str = "requires ";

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

    /// Keeps only the subjects that are wanted.
    pub(crate) fn retain(&mut self, is_wanted: impl Fn(&str) -> bool) {
        self.0.retain(|subject, _| is_wanted(subject));
    }

    pub(crate) fn takes(&mut self, subject: &str, value: impl fmt::Display) {
        self.add(subject, format!("{TAKES}{value}"));
    }

    /// The values that `subject` accepts.
    pub(crate) fn taken_by(&self, subject: &str) -> impl Iterator<Item = &str> {
        let facts = self.0.get(subject).into_iter().flatten();
        facts.filter_map(|fact| fact.strip_prefix(TAKES))
    }

    /// What a user of `self` would miss in `today`: offers that are gone, and new demands of old subjects. Each is a line
    /// with the word `gone` or `new`.
    pub(crate) fn breaks(&self, today: &Self) -> Vec<(&'static str, String)> {
        let mut breaks = Vec::new();
        for (subject, before) in &self.0 {
            let Some(now) = today.0.get(subject) else {
                breaks.push(("gone", subject.clone()));
                continue;
            };
            let gone = before.difference(now);
            let gone = gone.filter(|fact| !fact.starts_with(REQUIRES));
            breaks.extend(gone.map(|fact| ("gone", format!("{subject}{SEPARATOR}{fact}"))));
            let new = now.difference(before);
            let demands = new.filter(|fact| fact.starts_with(REQUIRES));
            breaks.extend(demands.map(|fact| ("new", format!("{subject}{SEPARATOR}{fact}"))));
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
fn a_lost_offer_or_a_new_demand_is_a_break() {
    const RELEASED: &str = "sell\nsell --qty | takes 1\nvoid | requires --sale\n";
    let released = Facts::parse(RELEASED);
    assert_eq!(released.to_string(), RELEASED);
    let breaks = |from: &str, to: &str| released.breaks(&Facts::parse(&RELEASED.replace(from, to)));

    assert!(breaks("sell\n", "sell\nmigrate | requires --to\n").is_empty());
    assert!(breaks("sell\n", "sell\nsell --qty | takes 0\n").is_empty());
    assert!(breaks("void | requires --sale", "void").is_empty());

    assert_eq!(breaks("--qty", "--units"), [("gone", "sell --qty".into())]);
    assert_eq!(
        breaks("takes 1", "takes 2"),
        [("gone", "sell --qty | takes 1".into())]
    );
    assert_eq!(
        breaks("sell\n", "sell | requires --qty\n"),
        [("new", "sell | requires --qty".into())]
    );
}
