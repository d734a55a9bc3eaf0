//! Everything that has happened to one holder in one program.

use super::{
    Grant, RequestNumber,
    row::Entitlement,
    scheme::Limit,
    verdict::{Denial, Request},
    zone::Day,
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Holder {
    /// In the order in which they were recorded.
    pub(crate) sales: Vec<Sale>,
    pub(crate) denials: Vec<Denied>,
    pub(crate) grants: Vec<Grant>,
    /// Requests that their sites have undone although they were not granted, each with the time of that.
    pub(crate) undone_early: Vec<(RequestNumber, Request, i64)>,
    /// Slips that await an operator's decision.
    pub(crate) awaited: Vec<Slip>,
    /// Those that were decided, each with the time of that.
    pub(crate) decided: Vec<(RequestNumber, i64)>,
    /// Those that have taken effect and are not undone, in order. From cluster version 8 on, each has the start of its numbered import.
    pub(crate) rows: Vec<(RowChange, Option<i64>)>,
    /// All that the cluster was sent since it last had no row, also outdated ones.
    pub(crate) rows_sent: Vec<RowChange>,
    /// The date of the row: the latest of all that have stated it.
    pub(crate) row_dated_ms: i64,
    /// Whether a statement has taken away days that the row still gave. Even an earlier version must then remember the holder.
    pub(crate) was_cut: bool,
    /// Whether a file has listed the holder.
    pub(crate) listing: Listing,
    /// Whether the row has changed under an earlier cluster version, which keeps no history.
    pub(crate) has_early_row: bool,
    /// When cards were blocked. The serial of the valid card is their number.
    pub(crate) blocks_ms: Vec<i64>,
    /// Each hold or release, with its time.
    pub(crate) holds: Vec<(i64, bool)>,
    /// When the last numbered import that wrote the row began.
    pub(crate) imported_ms: i64,
    /// The last numbered imports that have written the row since anything else did, oldest first.
    pub(crate) imports: Vec<RowHistory>,
    /// Whether the ledger is certain to know the scheme of the holder's ID.
    pub(crate) has_known_scheme: bool,
    /// When a command last named the holder.
    pub(crate) last_named_ms: i64,
}

/// Who has stated a holder's row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Listing {
    /// At most a portal or an operator.
    #[default]
    Unlisted,
    /// A file.
    Listed,
    /// Somebody under an earlier cluster version, which does not record who, and can forget a lapsed row.
    Earlier,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Sale {
    pub(crate) number: RequestNumber,
    pub(crate) request: Request,
    pub(crate) is_paper: bool,
    pub(crate) sold_ms: i64,
    pub(crate) recorded_ms: i64,
    /// When it was recorded or settled, or somebody tried to undo it, whichever is last.
    pub(crate) changed_ms: i64,
    /// By the rules of the time zone when it was recorded.
    pub(crate) day: Day,
    pub(crate) granted: Vec<Line>,
    /// What the answer said was left of the first line.
    pub(crate) remaining: u32,
    /// Once it is settled: the steps of each line.
    pub(crate) settled: Option<Vec<u32>>,
    /// When it was undone, and whether by its site.
    pub(crate) voided: Option<(i64, bool)>,
    pub(crate) flag: Flag,
    /// It was confirmed by its site's name after a new pepper, and is in no record.
    pub(crate) is_booked: bool,
    /// An operator has abandoned it with its pepper, or an earlier cluster version may have miscounted it.
    pub(crate) is_in_doubt: bool,
    /// A repair has lost a change of it that nobody has sent again. Its site and its record disagree.
    pub(crate) is_disputed: bool,
    /// It was recorded under an earlier cluster version.
    pub(crate) is_early: bool,
    /// The time and the day that a wrong clock had given it. Reports keep it under those.
    pub(crate) misdated: Option<(i64, Day)>,
}

/// A quantity of the product at this place in the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) product: usize,
    pub(crate) steps: u32,
}

/// What reports say of a sale.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Flag {
    /// In steps of the first line.
    pub(crate) over_by: u32,
    /// In steps of each line; missing ones are 0.
    pub(crate) lines: Vec<u32>,
    pub(crate) irregularity: Option<Denial>,
    /// The model does not know the excess.
    pub(crate) is_in_doubt: bool,
    /// A repair may have left its site with another state of it.
    pub(crate) may_differ_at_site: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Denied {
    pub(crate) number: RequestNumber,
    pub(crate) request: Request,
    pub(crate) at_ms: i64,
    pub(crate) reason: Denial,
    pub(crate) remaining: u32,
}

/// A sale on paper.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Slip {
    pub(crate) number: RequestNumber,
    pub(crate) request: Request,
    pub(crate) sold_ms: i64,
    pub(crate) uploaded_ms: i64,
}

/// An import, and the fields of a [`Holder`] with the same names before it.
#[derive(Clone, Debug)]
pub(crate) struct RowHistory {
    begun_ms: i64,
    is_undone: bool,
    rows: Vec<(RowChange, Option<i64>)>,
    rows_sent: Vec<RowChange>,
    row_dated_ms: i64,
    was_cut: bool,
    listing: Listing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RowChange {
    pub(crate) dated_ms: i64,
    pub(crate) entitlement: Entitlement,
}

/// What decides which limits a holder has.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Status {
    pub(crate) row: Entitlement,
    is_held: bool,
}

impl Holder {
    pub(crate) fn sale(&self, number: RequestNumber) -> Option<usize> {
        self.sales.iter().rposition(|sale| sale.number == number)
    }

    /// Whether a slip with this request id awaits a decision, or has had one.
    pub(crate) fn has_kept_slip(&self, number: RequestNumber) -> bool {
        self.awaited.iter().any(|it| it.number == number)
            || self.decided.iter().any(|(it, _)| *it == number)
    }

    /// The row that held at an instant.
    pub(crate) fn entitlement_at(&self, at_ms: i64) -> Entitlement {
        let held = self.rows.iter().rfind(|(row, _)| row.dated_ms <= at_ms);
        held.map_or(Entitlement::NONE, |(row, _)| row.entitlement)
    }

    pub(crate) fn status_at(&self, at_ms: i64) -> Status {
        let hold = self.holds.iter().rfind(|(from_ms, _)| *from_ms <= at_ms);
        Status {
            row: self.entitlement_at(at_ms),
            is_held: hold.is_some_and(|(_, is_held)| *is_held),
        }
    }

    /// Whether the cluster may have a row for the holder.
    pub(crate) const fn may_have_row(&self) -> bool {
        !(self.rows_sent.is_empty() && self.blocks_ms.is_empty() && self.holds.is_empty())
    }

    /// Notes that the numbered import which began at this time is about to write the row.
    pub(crate) fn note_import(&mut self, begun_ms: i64, remembered: usize) {
        self.imported_ms = begun_ms;
        self.imports
            .drain(..self.imports.len().saturating_sub(remembered - 1));
        self.imports.push(RowHistory {
            begun_ms,
            is_undone: false,
            rows: self.rows.clone(),
            rows_sent: self.rows_sent.clone(),
            row_dated_ms: self.row_dated_ms,
            was_cut: self.was_cut,
            listing: self.listing,
        });
    }

    /// An undo from cluster version 8 on: the import has never stated anything, except that a row which cannot be restored
    /// holds from its date. Returns whether the row is restored.
    pub(crate) fn strike_import(&mut self, begun_ms: i64) -> bool {
        let mut standing = self.rows.clone();
        standing.retain(|(_, import)| *import != Some(begun_ms));
        let is_restored = self.undo_import(begun_ms);
        let present = RowChange {
            dated_ms: self.row_dated_ms,
            entitlement: self.entitlement_at(i64::MAX),
        };
        standing.retain(|(row, _)| !is_restored || row.dated_ms <= present.dated_ms);
        self.rows = standing;
        if self.entitlement_at(i64::MAX) != present.entitlement {
            self.rows.push((present, None));
        }
        is_restored
    }

    /// Returns whether the row is restored: no import that still stands has written it since.
    pub(crate) fn undo_import(&mut self, begun_ms: i64) -> bool {
        let Some(own) = self
            .imports
            .iter()
            .position(|it| it.begun_ms == begun_ms && !it.is_undone)
        else {
            return false;
        };
        self.imports[own].is_undone = true;
        let first = self
            .imports
            .iter()
            .rposition(|it| !it.is_undone)
            .map_or(0, |it| it + 1);
        if first > own {
            return false;
        }
        let before = self.imports[first].clone();
        // Each of them may be the oldest that the row still remembers at a later undo.
        self.imports[first..].fill(before.clone());
        (self.rows, self.rows_sent) = (before.rows, before.rows_sent);
        (self.row_dated_ms, self.has_known_scheme) = (before.row_dated_ms, false);
        (self.was_cut, self.listing) = (before.was_cut, before.listing);
        true
    }

    /// Moves everything after an instant back to it and its day. `changed_ms` stays, because sites erase by the wrong time.
    pub(crate) fn date_back(&mut self, at_ms: i64, day: Day) {
        for sale in &mut self.sales {
            if sale.sold_ms > at_ms {
                sale.misdated = Some((sale.sold_ms, sale.day));
                (sale.sold_ms, sale.recorded_ms, sale.day) = (at_ms, at_ms, day);
            }
        }
        for grant in self.grants.iter_mut().filter(|it| it.at_ms > at_ms) {
            (grant.at_ms, grant.day, grant.is_dated_back) = (at_ms, day, true);
        }
        let voids = self
            .sales
            .iter_mut()
            .filter_map(|it| Some(&mut it.voided.as_mut()?.0));
        let times = voids
            .chain(self.denials.iter_mut().map(|it| &mut it.at_ms))
            .chain(self.undone_early.iter_mut().map(|it| &mut it.2))
            .chain([&mut self.last_named_ms]);
        times.for_each(|it| *it = at_ms.min(*it));
    }

    pub(crate) fn card_serial_at(&self, at_ms: i64) -> u32 {
        self.blocks_ms.iter().filter(|it| **it <= at_ms).count() as u32
    }

    /// Whether the row has given no class and no site since before this instant, whose local day is also given.
    pub(crate) fn has_lapsed(&self, (at_ms, day): (i64, Day)) -> bool {
        let row = self.entitlement_at(i64::MAX);
        self.row_dated_ms <= at_ms && row.last_day() < day && !row.has_site_from(day)
    }

    /// The last sales that the holder's record has, newest first, with their places.
    pub(crate) fn last_sales(&self) -> impl Iterator<Item = (usize, &Sale)> {
        let newest_first = self.sales.iter().enumerate().rev();
        newest_first
            .filter(|(_, sale)| !sale.is_booked)
            .take(super::LAST_SALES)
    }

    /// Those of the last sales that a listing may lack: an erased grant returns when its slip is confirmed, and takes a place.
    pub(crate) fn displaced_sales(&self) -> impl Iterator<Item = &Sale> {
        let may_have_returned = |it: &&Sale| {
            it.settled.is_some() && it.changed_ms - it.recorded_ms > super::RETENTION_MS
        };
        let returned = self.sales.iter().filter(may_have_returned).count();
        let places = super::LAST_SALES.saturating_sub(returned);
        self.last_sales().skip(places).map(|(_, sale)| sale)
    }
}

impl Sale {
    pub(crate) fn reported_ms(&self) -> i64 {
        self.misdated.map_or(self.sold_ms, |(at_ms, _)| at_ms)
    }

    pub(crate) fn reported_day(&self) -> Day {
        self.misdated.map_or(self.day, |(_, day)| day)
    }

    /// The steps of a line that are beyond the ration, and what else is wrong with it.
    pub(crate) fn fault(&self, index: usize) -> (u32, Option<Denial>) {
        let over_by = self.flag.lines.get(index).copied().unwrap_or(0);
        // In a basket, only the lines without a ration are not entitled.
        let applies =
            |it: &Denial| *it != Denial::NotEntitled || over_by >= self.kept(index).max(1);
        (over_by, self.flag.irregularity.filter(applies))
    }

    /// The steps of a line that would have been denied online.
    pub(crate) fn irregular(&self, index: usize) -> u32 {
        let (over_by, irregularity) = self.fault(index);
        irregularity.map_or(over_by, |_| self.kept(index))
    }

    fn kept(&self, index: usize) -> u32 {
        self.settled
            .as_ref()
            .map_or(self.granted[index].steps, |it| it[index])
    }

    /// What was handed over, also if it was undone since.
    pub(crate) fn kept_lines(&self) -> impl Iterator<Item = Line> {
        self.granted.iter().enumerate().map(|(index, line)| Line {
            steps: self.kept(index),
            ..*line
        })
    }

    pub(crate) fn counted_lines(&self) -> impl Iterator<Item = Line> {
        self.kept_lines()
            .filter(|line| line.steps > 0 && self.voided.is_none())
    }

    /// Whether a slip can still say what was handed over of it.
    pub(crate) fn is_open(&self) -> bool {
        self.request.or_less && self.settled.is_none() && self.voided.is_none()
    }
}

impl Status {
    pub(crate) fn has(self, limit: &Limit, day: Day) -> bool {
        !self.is_held && limit.is_for(self.row.on(day).class)
    }
}
