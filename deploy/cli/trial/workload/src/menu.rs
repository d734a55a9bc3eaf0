//! What a mix of requests may contain: products, quantities, classes, cards and exceptions.

use jiff::civil::Date;
use quorate_proto::{
    ids::ClassId,
    limits::{DAY_MS, LINES_MAX},
    program::CardUse,
    quantity::Amount,
};

use crate::{
    Holders,
    history::{Decimal, Row},
    holders::local_date,
    model::decimal,
    prng::Prng,
    rations::fitting,
};

/// In an outage, all clients would otherwise turn to the last few sales, and leave more unknown outcomes than the checker can search.
const FOLLOW_UPS_MAX: u32 = 12;

/// An undo reads every record of the cluster, so more frequent imports would take the processors from the sales of a long run.
const IMPORT_INTERVAL_MS: i64 = 1000;

/// The choices of [`Requests`](crate::Requests).
#[derive(Clone, Debug)]
pub struct Menu {
    /// One or more.
    pub offers: Vec<Offer>,
    /// The most lines of a basket.
    pub lines_max: usize,
    /// The grounds of exceptions.
    pub grounds: Vec<String>,
    /// How holders identify themselves.
    pub cards: Cards,
    /// The classes of new rows. Empty: the program has no register.
    pub classes: Vec<String>,
    /// Days on which a row may end; one or more.
    pub last_days: Vec<Date>,
    /// The least time between the starts of two imports, milliseconds.
    pub import_interval_ms: i64,
    /// Days by which a slip may be late; one or more.
    pub slip_ages_days: Vec<i64>,
    /// The number of sites.
    pub sites: u64,
    /// Holders that are hot at the same time.
    pub hot_holders: u64,
    /// The most repeats, settlements and voids for one holder.
    pub follow_ups_max: u32,
}

/// A product and the most steps of it in each kind of request; all are 1 or more.
#[derive(Clone, Debug)]
pub struct Offer {
    /// Its id.
    pub product: String,
    /// Its smallest quantity.
    pub step: Decimal,
    /// In a line of a basket. A full basket is within the largest sale.
    pub in_basket: u64,
    /// With `or_less`.
    pub or_less: u64,
    /// On the slip that settles such a sale.
    pub on_slip: u64,
}

/// Which cards are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cards {
    /// The program has none.
    None,
    /// Those that a gateway has issued: each holder's first, and its replacement once it is blocked.
    Issued(CardUse),
    /// Any with a serial below this, for callers that bypass the check of signatures.
    Below(u64),
}

impl Menu {
    /// Days by which a slip is late: in the same week, in the week before, and in the month before. No site lists such a sale.
    pub const SLIP_AGES_DAYS: [i64; 4] = [3, 4, 6, 14];

    /// Requests of which a few use up a typical ration. `None`: the program takes no lines, or has no rule at `now_ms`.
    #[must_use]
    pub fn of(holders: &Holders, sites: u64, hot_holders: u64, now_ms: i64) -> Option<Self> {
        let program = holders.program();
        let rule = program.rule_at(now_ms).filter(|_| program.takes_lines())?;
        // For each product that anybody gets: the ration of the middle class, and the steps of the largest sale.
        let sizes = program.product_ids().filter_map(|product| {
            let all = holders.rations.iter().flat_map(|ration| &ration.most);
            let mut own: Vec<_> = all.filter(|it| it.product == product).collect();
            own.sort_by_key(|it| it.steps);
            let largest = fitting(program, product, Amount::whole(rule.sale_quantity_max));
            Some((**own.get(own.len() / 2)?, largest.max(1)))
        });
        let sizes: Vec<_> = sizes.collect();
        let lines_max = sizes
            .iter()
            .map(|it| it.1)
            .fold(sizes.len().min(LINES_MAX) as u32, u32::min);
        let offers = sizes.iter().map(|(ration, largest)| Offer {
            product: ration.product.to_string(),
            step: decimal(ration.decimals.amount(1)),
            in_basket: ration.steps.div_ceil(4).min(largest / lines_max).into(),
            or_less: ration.steps.into(),
            on_slip: ration.steps.div_ceil(2).into(),
        });
        let classes = program.classes().iter().copied().chain([ClassId::other()]);
        let today = local_date(program, now_ms);
        // An earlier rule may have a smaller largest sale, above which a slip waits for an operator.
        let is_under_rule = |days: &i64| now_ms - days * DAY_MS >= rule.effective_from_ms;
        Some(Self {
            offers: offers.collect(),
            lines_max: lines_max as usize,
            grounds: program
                .exceptions()
                .iter()
                .map(|it| it.ground.to_string())
                .collect(),
            cards: program.cards().map_or(Cards::None, Cards::Issued),
            classes: classes
                .filter(|_| program.lists_limits())
                .map(|it| it.to_string())
                .collect(),
            last_days: vec![today.yesterday().ok()?, today],
            import_interval_ms: IMPORT_INTERVAL_MS,
            slip_ages_days: Self::SLIP_AGES_DAYS
                .into_iter()
                .filter(is_under_rule)
                .chain([0])
                .collect(),
            sites,
            hot_holders,
            follow_ups_max: FOLLOW_UPS_MAX,
        })
    }

    /// Half of the rows end: before the day of the run, or on it.
    pub(crate) fn row(&self, prng: &mut Prng) -> Row {
        let last_day = *prng.pick(&self.last_days);
        let until = prng.one_in(2).then_some(last_day);
        let mut class = || prng.pick(&self.classes).clone();
        let (class, then) = (class(), class());
        Row {
            class,
            members: *prng.pick(&[1, 3, 5]),
            until,
            then: (until.is_some() && prng.one_in(2)).then_some(then),
        }
    }

    pub(crate) fn offer(&self, product: &str) -> Option<&Offer> {
        self.offers.iter().find(|it| it.product == product)
    }
}
