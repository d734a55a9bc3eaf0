//! Compares how much of each product each group of holders may take.

use std::{collections::BTreeMap, rc::Rc};

use quorate_common::ui::output::counted;
use quorate_core::CoreError;
use quorate_proto::{
    ids::{ClassId, ProductId},
    limits::{BIRTH_YEAR_LIMITS_MAX, CLASSES_MAX, MEMBERS_MAX, PRODUCTS_MAX},
    program::{Limit, Program},
    quantity::Amount,
};

use super::{
    Change, Direction, LINES_MAX, Topic,
    holders::{self, Born},
    side::Side,
};
use crate::text::{allow, listed};

/// Some of the classes, cohorts or products: one bit for each index.
type Set = u128;

// The ranges of two rules cut the years twice each.
const _: () = assert!(CLASSES_MAX < 128 && PRODUCTS_MAX < 128 && 4 * BIRTH_YEAR_LIMITS_MAX < 126);

/// What a holder may take, of all products or of one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Ration<'p> {
    Closed,
    /// The version lacks the class, so no holder is of it.
    NoClass,
    /// All must hold. Without any, nothing is granted.
    Within(Vec<Bound<'p>>),
}

/// A limit that the judge applies to a holder.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Bound<'p> {
    counts_visits: bool,
    /// For the smallest household and the largest. It is linear between them.
    allowed: [Amount; 2],
    period: Rc<str>,
    unit: Option<&'p str>,
    /// The products that count towards it together. Empty if they do not share it.
    shared: Set,
    /// The products that it applies to. Empty in the ration of one product, so that products with equal rations share a line.
    products: Set,
}

/// What the indexes of a [`Set`] stand for.
struct Axes {
    classes: Vec<ClassId>,
    cohorts: Vec<Born>,
    products: Vec<ProductId>,
}

/// Some cohorts, by the indexes of a product and a class.
type Cells = BTreeMap<(usize, usize), Set>;

/// The rations before and after.
type Pair<'p> = [Ration<'p>; 2];

/// A side is `None` while it is closed. `program` is the later version.
pub(super) fn changes(
    was: Option<&Side<'_>>,
    is: Option<&Side<'_>>,
    program: &Program,
) -> Result<Vec<Change>, CoreError> {
    let open = || was.into_iter().chain(is);
    let by_birth = open().flat_map(|side| &side.rule.birth_year_limits);
    let programs: Vec<_> = open().map(Side::program).collect();
    let axes = Axes {
        classes: allow::all_classes(program).collect(),
        cohorts: holders::cohorts(&programs, by_birth.map(|it| it.born)),
        products: program.product_ids().collect(),
    };
    // The cohorts of each class, by their rations.
    let mut groups: BTreeMap<Pair<'_>, BTreeMap<usize, Set>> = BTreeMap::new();
    for (class, id) in axes.classes.iter().enumerate() {
        for (cohort, born) in axes.cohorts.iter().enumerate() {
            let [before, after] = [was, is].map(|side| axes.ration(side, *id, *born));
            let pair = [before?, after?];
            if pair[0] != pair[1] {
                *groups.entry(pair).or_default().entry(class).or_default() |= 1 << cohort;
            }
        }
    }
    // A new product has a line of its own, which says what it shares. That is no change of the others.
    let known = axes.products_where(|id| was.is_none_or(|it| it.program().has_product(id)));
    let mut changed: BTreeMap<Pair<'_>, (Direction, Cells)> = BTreeMap::new();
    for (pair, classes) in &groups {
        for product in 0..axes.products.len() {
            let pair = pair.each_ref().map(|ration| ration.of(product));
            let Some(direction) = direction(&pair, known) else {
                continue;
            };
            let (_, cells) = changed.entry(pair).or_insert((direction, BTreeMap::new()));
            for (class, cohorts) in classes {
                *cells.entry((product, *class)).or_default() |= cohorts;
            }
        }
    }
    let mut rows = Vec::new();
    for (pair, (direction, cells)) in &changed {
        rows.extend(blocks(cells).map(|sets| (sets, pair, *direction)));
    }
    rows.sort_by_key(|(sets, ..)| sets.map(Set::trailing_zeros));
    // One more than fits shows that the effect is incomplete.
    let rows = rows.into_iter().take(LINES_MAX + 1);
    Ok(rows
        .map(|(sets, pair, direction)| axes.change(sets, pair, direction))
        .collect())
}

/// Joins the cohorts of each product and class into few blocks of classes, cohorts and products.
fn blocks(cells: &Cells) -> impl Iterator<Item = [Set; 3]> + use<> {
    let mut classes: BTreeMap<(usize, Set), Set> = BTreeMap::new();
    for ((product, class), cohorts) in cells {
        *classes.entry((*product, *cohorts)).or_default() |= 1 << class;
    }
    let mut products: BTreeMap<(Set, Set), Set> = BTreeMap::new();
    for ((product, cohorts), classes) in classes {
        *products.entry((classes, cohorts)).or_default() |= 1 << product;
    }
    let blocks = products.into_iter();
    blocks.map(|((classes, cohorts), products)| [classes, cohorts, products])
}

/// Of the rations of one product; `None`: they grant the same sales of the `known` products.
fn direction([before, after]: &Pair<'_>, known: Set) -> Option<Direction> {
    let (was, is) = (before.bounds(), after.bounds());
    if *before == Ration::NoClass && matches!(after, Ration::Within(_)) && is.is_empty() {
        // Holders lose their ration as soon as the register moves them into this class.
        return Some(Direction::Changes);
    }
    if was.is_empty() || is.is_empty() {
        return Direction::of(!is.is_empty(), !was.is_empty());
    }
    let has_stricter = |one: &[Bound<'_>], other: &[Bound<'_>]| {
        let is_implied = |bound| other.iter().any(|it| it.implies(bound, known));
        !one.iter().all(is_implied)
    };
    Direction::of(has_stricter(was, is), has_stricter(is, was))
}

impl Axes {
    fn ration<'p>(
        &self,
        side: Option<&Side<'p>>,
        class: ClassId,
        born: Born,
    ) -> Result<Ration<'p>, CoreError> {
        let Some(side) = side else {
            return Ok(Ration::Closed);
        };
        let program = side.program();
        if !program.has_class(class) {
            return Ok(Ration::NoClass);
        }
        let finding = side.ask(|sale| {
            sale.class = class;
            sale.claims.birth_year = holders::year_in(born);
        })?;
        let sold = self.products_where(|id| program.has_product(id));
        let bound = |limit: &Limit| {
            let products = sold & self.products_where(|id| limit.covers(id));
            let is_shared = products.count_ones() > 1;
            Bound {
                counts_visits: limit.counts_visits(),
                allowed: [1, MEMBERS_MAX].map(|members| limit.allowed(members)),
                period: allow::period(limit.per).into(),
                unit: program.amount_unit(limit),
                shared: if is_shared { products } else { 0 },
                products,
            }
        };
        Ok(Ration::Within(finding.limits.iter().map(bound).collect()))
    }

    fn products_where(&self, is_wanted: impl Fn(ProductId) -> bool) -> Set {
        let products = self.products.iter().enumerate();
        let wanted = products.filter(|(_, id)| is_wanted(**id));
        wanted.fold(0, |set, (index, _)| set | (1 << index))
    }

    fn change(&self, sets: [Set; 3], pair: &Pair<'_>, direction: Direction) -> Change {
        let [before, after] = pair.each_ref().map(|it| self.words(it, sets[2]));
        let classes = members(sets[0], &self.classes);
        let born = members(sets[1], &self.cohorts);
        let products = members(sets[2], &self.products);
        let who = holders::named(
            (classes != self.classes).then_some(&classes),
            (born != self.cohorts).then_some(&born),
        );
        let what = if products == self.products && products.len() > 2 {
            "all products".to_owned()
        } else {
            listed(&products, "and")
        };
        let topic = Topic::Ration {
            classes,
            born,
            products,
        };
        Change {
            topic,
            direction,
            who,
            what,
            before,
            after,
        }
    }

    /// The ration of the `products` of a line.
    fn words(&self, ration: &Ration<'_>, products: Set) -> String {
        let bound = |bound: &Bound<'_>| {
            let ([least, most], period) = (bound.allowed, &bound.period);
            if bound.counts_visits {
                return format!("{} {period}", counted(least.whole_down(), "sale"));
            }
            let amount = allow::with_unit(least, bound.unit);
            let members_part = if least == most { "" } else { " per member" };
            let others = members(bound.shared & !products, &self.products);
            let sharing = match (products.count_ones(), bound.shared) {
                _ if others.len() > 3 => format!(", shared with {} other products", others.len()),
                _ if !others.is_empty() => format!(", shared with {}", listed(&others, "and")),
                (1, _) => String::new(),
                (_, 0) => " of each".to_owned(),
                _ => " in all".to_owned(),
            };
            format!("{amount}{members_part} {period}{sharing}")
        };
        match ration {
            Ration::Closed => "closed".to_owned(),
            Ration::NoClass => "no such class".to_owned(),
            Ration::Within(bounds) if bounds.is_empty() => "nothing".to_owned(),
            Ration::Within(bounds) => bounds.iter().map(bound).collect::<Vec<_>>().join("; "),
        }
    }
}

impl<'p> Ration<'p> {
    fn bounds(&self) -> &[Bound<'p>] {
        match self {
            Self::Within(bounds) => bounds,
            Self::Closed | Self::NoClass => &[],
        }
    }

    /// The part that applies to the product with this index.
    fn of(&self, product: usize) -> Self {
        let Self::Within(bounds) = self else {
            return self.clone();
        };
        let covers = |bound: &Bound<'_>| bound.products & (1 << product) != 0;
        if !bounds.iter().any(covers) {
            return Self::Within(Vec::new());
        }
        let applied = bounds.iter().filter(|it| it.counts_visits || covers(it));
        let alone = |bound: &Bound<'p>| Bound {
            products: 0,
            ..bound.clone()
        };
        Self::Within(applied.map(alone).collect())
    }
}

impl Bound<'_> {
    /// Whether all purchases of the `known` products that are within this bound are within the other. Both apply to one product.
    fn implies(&self, other: &Self, known: Set) -> bool {
        let shared = other.shared & known;
        self.counts_visits == other.counts_visits
            && self.allowed[0] <= other.allowed[0]
            && self.allowed[1] <= other.allowed[1]
            && (shared.count_ones() <= 1 || shared & !self.shared == 0)
            && self.period == other.period
    }
}

fn members<T: Copy>(set: Set, all: &[T]) -> Vec<T> {
    let all = all.iter().enumerate();
    let within = all.filter(|(index, _)| set & (1 << index) != 0);
    within.map(|(_, it)| *it).collect()
}
