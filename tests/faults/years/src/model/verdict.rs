//! May this holder take this, at this instant?

use super::{
    Model,
    holder::{Holder, Line},
    purchases::Purchases,
    scheme::{Kind, Limit, Scheme, UNIT},
    zone::Zone,
};

/// Stands for whichever site may sell to the holder. It is even, like a pharmacy.
pub(crate) const ANY_SITE: usize = 100;

/// What a terminal asks for, or has sold on paper.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    /// Sites with even numbers are pharmacies.
    pub(crate) site: usize,
    pub(crate) lines: Vec<Line>,
    pub(crate) or_less: bool,
    pub(crate) has_exception: bool,
    pub(crate) card_serial: Option<u32>,
    pub(crate) is_site_suspended: bool,
}

/// In the order in which they are tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Denial {
    Closed,
    CardNotValid,
    TooLarge,
    SiteSuspended,
    SiteType,
    NotOwnSite,
    NotEntitled,
    AlreadyVisited,
    OverLimit,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Verdict {
    pub(crate) denied: Option<Denial>,
    /// The steps of the first line, if they are granted.
    pub(crate) granted: Option<u32>,
    /// Steps of the first line that were left before.
    pub(crate) remaining: u32,
    /// What was left of each of the holder's limits, in millionths.
    pub(crate) left: Vec<u64>,
}

/// Decides about one holder.
#[derive(Debug)]
pub(crate) struct Judge<'m> {
    program: &'m super::Program,
    holder: &'m Holder,
    zone: &'m Zone,
    purchases: Purchases<'m>,
}

impl Model {
    /// With the holder's purchases so far.
    pub(crate) fn judge(&self, (program, holder): (usize, usize), now_ms: i64) -> Judge<'_> {
        let program = &self.programs[program];
        let holder = &program.holders[holder];
        Judge {
            program,
            holder,
            zone: &self.zone,
            purchases: Purchases::new(program, holder, &self.zone, now_ms),
        }
    }
}

impl Judge<'_> {
    /// By the program and the register of that instant. `None`: the model is in doubt.
    pub(crate) fn verdict(&self, request: &Request, at_ms: i64) -> Option<Verdict> {
        let verdict = self.decide(self.program.scheme_at(at_ms), request, at_ms);
        (!self.purchases.is_in_doubt.take()).then_some(verdict)
    }

    /// Why a slip would have been denied whatever the holder had bought.
    pub(crate) fn irregularity(&self, request: &Request, sold_ms: i64) -> Option<Denial> {
        let denied = self
            .decide(self.program.scheme_at(sold_ms), request, sold_ms)
            .denied;
        denied.filter(|it| !matches!(it, Denial::AlreadyVisited | Denial::OverLimit))
    }

    /// Whether a slip has more than one sale could have. While the program was closed, the largest sale of any rule decides.
    pub(crate) fn is_too_large(&self, request: &Request, sold_ms: i64) -> bool {
        let scheme = self.program.scheme_at(sold_ms);
        let of_any = scheme.rules.iter().map(|rule| rule.largest_sale).max();
        let largest = scheme
            .open_rule(sold_ms)
            .map(|rule| rule.largest_sale)
            .or(of_any);
        self.counted(&request.lines, |_| true) > u64::from(largest.unwrap_or(0)) * UNIT
    }

    fn decide(&self, scheme: &Scheme, request: &Request, at_ms: i64) -> Verdict {
        let without_ration = |denied| Verdict {
            denied: Some(denied),
            granted: None,
            remaining: 0,
            left: Vec::new(),
        };
        let Some(rule) = scheme.open_rule(at_ms) else {
            return without_ration(Denial::Closed);
        };
        let is_valid = |serial| scheme.has_cards && serial >= self.holder.card_serial_at(at_ms);
        if !request.card_serial.is_none_or(is_valid) {
            return without_ration(Denial::CardNotValid);
        }

        let (day, status) = (self.zone.day(at_ms), self.holder.status_at(at_ms));
        let given = status.row.on(day);
        let is_elsewhere =
            request.site != ANY_SITE && given.site.is_some_and(|it| it != request.site);
        let is_tied = rule.own_site.as_ref().is_some_and(|own| {
            let is_exempt = (own.exempts_pharmacies && request.site.is_multiple_of(2))
                || (own.exempts_exceptions && request.has_exception);
            !is_exempt && (own.classes.is_empty() || own.classes.contains(&given.class))
        });
        let limits = rule.limits.iter().filter(|it| status.has(it, day));
        let left = |limit: &Limit| {
            self.purchases
                .left(limit, given.members, limit.per.around(day))
        };
        let limits: Vec<(&Limit, u64)> = limits.map(|limit| (limit, left(limit))).collect();
        let least_left = |product| {
            limits
                .iter()
                .filter(|it| it.0.covers(product))
                .map(|it| it.1)
                .min()
        };
        let has_visited = limits
            .iter()
            .any(|(limit, left)| limit.kind == Kind::Visits && *left == 0);

        let (mut lines, largest) = (request.lines.clone(), u64::from(rule.largest_sale) * UNIT);
        let step = self.purchases.step(&lines[0]);
        let remaining = least_left(lines[0].product)
            .filter(|_| !has_visited)
            .unwrap_or(0);
        if request.or_less {
            let most = if request.has_exception {
                largest
            } else {
                largest.min(remaining)
            };
            lines[0].steps = lines[0].steps.min((most / step) as u32).max(1);
        }
        let is_exceeded = |(limit, left): &(&Limit, u64)| {
            self.counted(&lines, |it| limit.covers(it.product)) > *left
        };
        let clauses = [
            (Denial::TooLarge, self.counted(&lines, |_| true) > largest),
            (Denial::SiteSuspended, request.is_site_suspended),
            (
                Denial::SiteType,
                rule.only_pharmacies && request.site % 2 == 1,
            ),
            (Denial::NotOwnSite, is_tied && is_elsewhere),
            (
                Denial::NotEntitled,
                lines.iter().any(|it| {
                    it.product >= scheme.products.len() || least_left(it.product).is_none()
                }),
            ),
            (
                Denial::AlreadyVisited,
                has_visited && !request.has_exception,
            ),
            (
                Denial::OverLimit,
                limits.iter().any(is_exceeded) && !request.has_exception,
            ),
        ];
        let denied = clauses
            .into_iter()
            .find(|(_, holds)| *holds)
            .map(|(denial, _)| denial);
        Verdict {
            denied,
            granted: denied.is_none().then_some(lines[0].steps),
            remaining: (remaining / step) as u32,
            left: limits
                .iter()
                .map(|(_, left)| left * (1_000_000 / UNIT))
                .collect(),
        }
    }

    fn counted(&self, lines: &[Line], counts: impl Fn(&Line) -> bool) -> u64 {
        lines
            .iter()
            .filter(|it| counts(it))
            .map(|it| self.purchases.counted(it))
            .sum()
    }
}
