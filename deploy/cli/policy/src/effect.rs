//! Who gains or loses what, and from when, if one version of a program replaces another. Pure.
//!
//! The time ahead is cut wherever either version begins or ends a rule. In each span, the ledger's judge is asked the same questions
//! about both versions, one clause at a time. The programs themselves only suggest which questions can have different answers.
//!
//! Invariant: a sale that one version grants and the other denies has a line, unless the effect says that it is incomplete.

mod conditions;
mod days;
mod holders;
mod own_site;
mod rations;
mod side;
#[cfg(test)]
mod tests;
mod words;

use std::collections::BTreeSet;

use jiff::{civil::Date, tz::TimeZone};
use quorate_core::{
    CoreError, ledger::Inquiry, limits::PROGRAM_LEAD_MS, system::must_be_immediate,
};
use quorate_proto::{
    ids::{ClassId, GroundId, ProductId, SiteType},
    limits::ENDED_RULE_KEPT_MS,
    program::{Program, RuleState, WindowKind},
};
use serde::Serialize;

use self::{holders::Born, side::Side};

/// Lines of one effect. Real changes have a few dozen at most; the largest programs could have millions.
const LINES_MAX: usize = 500;

/// What a new version of a program changes for holders.
#[derive(Clone, Debug)]
pub struct Effect {
    /// By their start.
    lines: Vec<Line>,
    /// Set if some changes from this instant on have no line, Unix milliseconds.
    unlisted_from_ms: Option<i64>,
    /// What begins before this instant reaches the shards one by one, Unix milliseconds.
    at_once_before_ms: i64,
    /// The cluster does not take this version, so there are no lines.
    is_refused: bool,
    needs_now: bool,
    zone: TimeZone,
}

#[derive(Clone, Debug)]
struct Line {
    span: Span,
    change: Change,
}

/// Unix milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Span {
    from_ms: i64,
    /// Exclusive; `None`: it has no end.
    until_ms: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Change {
    topic: Topic,
    direction: Direction,
    who: String,
    what: String,
    /// What would hold during the span if the program stayed as it is.
    before: String,
    after: String,
}

/// The sales that a change is about.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Topic {
    Ration {
        classes: Vec<ClassId>,
        born: Vec<Born>,
        products: Vec<ProductId>,
    },
    LargestSale,
    SiteTypes(Vec<SiteType>),
    /// Sales to holders of these classes at another site than their own.
    OwnSite(Vec<ClassId>),
    Proxy {
        ground: GroundId,
        born: Vec<Born>,
    },
    Days,
    BuyersDay,
    /// Sales with a card, or else those with a typed ID.
    Card(bool),
    Scheme(String),
    Exception(GroundId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Direction {
    /// No sale that was granted is denied.
    Gains,
    /// No sale that was denied is granted.
    Loses,
    /// It depends on the holder or on their purchases.
    Changes,
}

impl Effect {
    /// Of putting `wanted` into a cluster that has `current`, at the cluster's time `now_ms`. A version that the cluster refuses has
    /// no effect.
    pub fn of(current: Option<&Program>, wanted: &Program, now_ms: i64) -> Self {
        let is_refused = current.is_some_and(|current| {
            let kept = current.without_ended_rules(wanted, now_ms - ENDED_RULE_KEPT_MS);
            kept.check_successor(wanted).is_err()
        });
        if is_refused {
            return Self {
                is_refused,
                ..Self::none(wanted, now_ms)
            };
        }
        let mut effect = Self::between(current, wanted, now_ms);
        effect.needs_now = current.is_some_and(|current| {
            effect.changes_at_once() || must_be_immediate(current, wanted, now_ms)
        });
        effect
    }

    /// Whether an operator must allow it to take effect at once. That is so if it replaces a stored version, and changes a decision
    /// at once, or a rule or holiday that has begun.
    pub const fn needs_now(&self) -> bool {
        self.needs_now
    }

    /// Whether no decision changes.
    pub const fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.unlisted_from_ms.is_none()
    }

    /// Whether a decision changes before every shard is certain to have the new version.
    pub fn changes_at_once(&self) -> bool {
        self.at_once().next().is_some()
    }

    /// `after` must have the time zone, the classes and the products of `before`.
    fn between(before: Option<&Program>, after: &Program, now_ms: i64) -> Self {
        let mut effect = Self::none(after, now_ms);
        let spans = spans(before.into_iter().chain([after]), now_ms);
        let (before, after) = (
            before.cloned().map(Inquiry::new),
            Inquiry::new(after.clone()),
        );
        for span in spans {
            // The judge fails only at the end of the calendar.
            let found = lines_in(span, before.as_ref(), &after);
            if !found.is_ok_and(|lines| lines.into_iter().all(|line| effect.add(line))) {
                effect.unlisted_from_ms = Some(span.from_ms);
                break;
            }
        }
        effect.lines.sort_by_key(|line| line.span.from_ms);
        effect
    }

    fn none(program: &Program, now_ms: i64) -> Self {
        Self {
            lines: Vec::new(),
            unlisted_from_ms: None,
            at_once_before_ms: now_ms + PROGRAM_LEAD_MS,
            is_refused: false,
            needs_now: false,
            zone: program.zone().clone(),
        }
    }

    /// Extends the line that this one continues, or else appends it. Returns false if there is no room.
    fn add(&mut self, line: Line) -> bool {
        let is_continued = |it: &&mut Line| {
            it.span.until_ms == Some(line.span.from_ms) && it.change == line.change
        };
        if let Some(earlier) = self.lines.iter_mut().find(is_continued) {
            earlier.span.until_ms = line.span.until_ms;
        } else if self.lines.len() < LINES_MAX {
            self.lines.push(line);
        } else {
            return false;
        }
        true
    }

    const fn is_at_once(&self, line: &Line) -> bool {
        line.span.from_ms < self.at_once_before_ms
    }

    fn at_once(&self) -> impl Iterator<Item = &Line> {
        self.lines.iter().filter(|line| self.is_at_once(line))
    }
}

impl Span {
    fn contains(self, at_ms: i64) -> bool {
        self.from_ms <= at_ms && self.until_ms.is_none_or(|until_ms| at_ms < until_ms)
    }
}

impl Direction {
    /// `None`: nothing changes.
    const fn of(has_gain: bool, has_loss: bool) -> Option<Self> {
        match (has_gain, has_loss) {
            (true, true) => Some(Self::Changes),
            (true, false) => Some(Self::Gains),
            (false, true) => Some(Self::Loses),
            (false, false) => None,
        }
    }
}

impl Change {
    /// Of something that everybody has more of, or less.
    fn for_everybody(topic: Topic, is_gain: bool, what: String, values: [String; 2]) -> Self {
        let [before, after] = values;
        Self {
            topic,
            direction: if is_gain {
                Direction::Gains
            } else {
                Direction::Loses
            },
            who: holders::EVERYBODY.to_owned(),
            what,
            before,
            after,
        }
    }

    /// Of something that becomes allowed for everybody, or denied.
    fn switched(topic: Topic, is_allowed: bool, what: String) -> Self {
        let word = |is_allowed| if is_allowed { "allowed" } else { "denied" }.to_owned();
        Self::for_everybody(
            topic,
            is_allowed,
            what,
            [word(!is_allowed), word(is_allowed)],
        )
    }
}

fn lines_in(span: Span, before: Option<&Inquiry>, after: &Inquiry) -> Result<Vec<Line>, CoreError> {
    let was = before.map(|it| Side::open_at(it, span.from_ms));
    let (was, is) = (
        was.transpose()?.flatten(),
        Side::open_at(after, span.from_ms)?,
    );
    let in_span = |change| Line { span, change };
    let rations = rations::changes(was.as_ref(), is.as_ref(), after.program())?;
    let mut lines: Vec<_> = rations.into_iter().map(in_span).collect();
    // Where one version sells nothing, the rations say it all.
    if let (Some(was), Some(is)) = (&was, &is) {
        lines.extend(conditions::changes(was, is)?.into_iter().map(in_span));
        lines.extend(days::lines(was, is, span)?);
    }
    Ok(lines)
}

/// The time from `now_ms` on, cut wherever one of the programs changes its rule, opens or closes.
fn spans<'p>(programs: impl Iterator<Item = &'p Program>, now_ms: i64) -> Vec<Span> {
    let mut cuts = BTreeSet::from([now_ms]);
    for program in programs {
        let rules = program.rules().iter();
        for rule in rules.filter(|rule| rule.state == RuleState::Active) {
            cuts.insert(rule.effective_from_ms);
            if let WindowKind::FixedDates { first, last } = rule.window {
                let dates = [Some(first), last.tomorrow().ok()].into_iter().flatten();
                cuts.extend(dates.filter_map(|date| start_ms(date, program.zone())));
            }
        }
    }
    let starts = cuts.range(now_ms..).copied();
    let ends = starts.clone().skip(1).map(Some).chain([None]);
    let span = |(from_ms, until_ms)| Span { from_ms, until_ms };
    starts.zip(ends).map(span).collect()
}

/// The first instant of a local day, Unix milliseconds; `None`: it is outside the calendar.
fn start_ms(date: Date, zone: &TimeZone) -> Option<i64> {
    let start = date.to_zoned_datetime(zone.clone()).ok()?;
    Some(start.timestamp().as_millisecond())
}

/// What `earlier` allowed or denied, and `reverted` does not, although it is meant to be the same.
pub(crate) fn left_by_revert(earlier: &Program, reverted: &Program, now_ms: i64) -> Option<String> {
    let left = Effect::between(Some(earlier), reverted, now_ms);
    let gains = left.lines.iter();
    words::summary(gains.filter(|line| line.change.direction == Direction::Gains))
}
