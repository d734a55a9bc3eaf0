//! Compares the effects of random changes with the ledger's verdicts on random sales.

use std::{collections::HashSet, mem::discriminant};

use quorate_core::ledger::{self, Situation};
use quorate_proto::program::Program;

use super::random::{NOW_MS, Random};
use crate::{
    change,
    effect::{Born, Direction, Effect, Line, Topic},
    yaml,
};

const SEEDS: u64 = 800;
const SALES_PER_SEED: usize = 150;

/// The variants of [`Topic`].
const TOPICS: usize = 10;

/// The steps of its first line that a sale gets; 0: it is denied.
fn granted(program: &Program, sale: &Situation) -> u32 {
    // No register has such a row, and no gateway passes on such a ground.
    if !program.has_class(sale.row.entitlement.class)
        || (sale.exception).is_some_and(|it| program.exception(it).is_none())
    {
        return 0;
    }
    let explained = ledger::explain(program, sale).unwrap();
    explained.denied.map_or(explained.quantity, |_| 0)
}

fn is_about(line: &Line, sale: &Situation) -> bool {
    let is_born = |born: &[Born]| {
        born.iter().any(|it| match (it, sale.claims.birth_year) {
            (Some(years), Some(year)) => years.contains(year),
            (years, year) => years.is_none() && year.is_none(),
        })
    };
    let is_its_topic = match &line.change.topic {
        Topic::Ration {
            classes,
            born,
            products,
        } => {
            let mut asked = sale.lines.iter().filter_map(|it| it.product);
            classes.contains(&sale.row.entitlement.class)
                && is_born(born)
                && asked.any(|it| products.contains(&it))
        }
        Topic::LargestSale | Topic::Days => true,
        Topic::SiteTypes(types) => types.contains(&sale.site_type),
        Topic::OwnSite(classes) => {
            sale.is_elsewhere && classes.contains(&sale.row.entitlement.class)
        }
        Topic::Proxy { ground, born } => {
            sale.proxy.is_some_and(|it| it.ground == *ground) && is_born(born)
        }
        Topic::BuyersDay => sale.proxy.is_some_and(|it| it.buyer.is_some()),
        Topic::Card(has_card) => sale.card_serial.is_some() == *has_card,
        Topic::Scheme(name) => sale.id_scheme.name() == name,
        Topic::Exception(ground) => sale.exception == Some(*ground),
    };
    is_its_topic && line.span.contains(sale.at_ms)
}

#[test]
fn no_verdict_changes_without_a_line_that_has_its_direction() {
    let mut sole_topics = HashSet::new();
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let before = random.program();
        let after = random.successor(&before);
        let effect = Effect::of(Some(&before), &after, NOW_MS);
        for _ in 0..SALES_PER_SEED {
            let sale = random.sale(&before, &after);
            let (was, is) = (granted(&before, &sale), granted(&after, &sale));
            if was == is {
                continue;
            }
            let opposite = if is > was {
                Direction::Loses
            } else {
                Direction::Gains
            };
            let lines = effect.lines.iter().filter(|it| is_about(it, &sale));
            let lines: Vec<_> = lines.filter(|it| it.change.direction != opposite).collect();
            assert!(
                !lines.is_empty(),
                "seed {seed}: {was} becomes {is} for {sale:?}\n{}\n{}\n{}",
                yaml::write(&before),
                yaml::write(&after),
                effect.table()
            );
            if let [line] = lines[..] {
                sole_topics.insert(discriminant(&line.change.topic));
            }
        }
    }
    assert_eq!(
        sole_topics.len(),
        TOPICS,
        "the test would miss the loss of some kind of line; it has {sole_topics:?}"
    );
}

#[test]
fn a_revert_brings_back_every_verdict() {
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let earlier = random.program();
        let current = random.successor(&earlier);
        let (reverted, _) = change::reverted(&current, &earlier, NOW_MS).unwrap();
        assert_eq!(current.check_successor(&reverted), Ok(()), "seed {seed}");
        for _ in 0..SALES_PER_SEED / 10 {
            let sale = random.sale(&current, &earlier);
            let sale = Situation {
                bought: random.sale(&earlier, &earlier).bought,
                ..sale
            };
            let (was, is) = (granted(&earlier, &sale), granted(&reverted, &sale));
            assert_eq!(was, is, "seed {seed}: {sale:?}");
        }
    }
}
