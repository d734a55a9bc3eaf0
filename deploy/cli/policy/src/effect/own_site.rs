//! Compares who may buy at another site than their own. The clause names all that it depends on, so no question is needed.

use quorate_proto::{ids::ClassId, program::OwnSite};

use super::{Change, Direction, Topic, holders, side::Side};
use crate::{own_site::exemptions, text::allow::all_classes};

/// The clause that applies to a class, before and after.
type Clauses<'r> = [Option<&'r OwnSite>; 2];

pub(super) fn changes<'i>(sides: [&Side<'i>; 2]) -> Vec<Change> {
    let all = Vec::from_iter(all_classes(sides[1].program()));
    let mut groups: Vec<(Clauses<'_>, Vec<ClassId>)> = Vec::new();
    for &class in &all {
        let clauses = sides.map(|side| side.rule.own_site.as_ref().filter(|it| it.is_for(class)));
        match groups.iter_mut().find(|(known, _)| *known == clauses) {
            Some((_, classes)) => classes.push(class),
            None => groups.push((clauses, vec![class])),
        }
    }
    let changes = groups.into_iter().filter_map(|([was, is], classes)| {
        Some(Change {
            direction: Direction::of(allows_more(is, was), allows_more(was, is))?,
            who: holders::named((classes != all).then_some(&classes), None),
            topic: Topic::OwnSite(classes),
            what: "at another site than their own".to_owned(),
            before: value(was),
            after: value(is),
        })
    });
    changes.collect()
}

/// Whether `one` allows a sale that `other` denies.
fn allows_more(one: Option<&OwnSite>, other: Option<&OwnSite>) -> bool {
    let (Some(one), Some(other)) = (one, other) else {
        return other.is_some();
    };
    let (mut types, mut grounds) = (one.except_site_types.iter(), one.except_grounds.iter());
    types.any(|it| !other.except_site_types.contains(it))
        || grounds.any(|it| !other.except_grounds.contains(it))
}

fn value(clause: Option<&OwnSite>) -> String {
    match clause.map(exemptions) {
        None => "allowed".to_owned(),
        Some(None) => "denied".to_owned(),
        Some(Some(exemptions)) => format!("only {exemptions}"),
    }
}
