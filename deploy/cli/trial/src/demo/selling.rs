//! The sales that the demo suggests. Except under the default program, the ledger's own judge chooses them, so that each has
//! the outcome that its comment promises to a holder who has bought nothing yet.

use std::num::NonZeroU32;

use quorate_client::new_request_id;
use quorate_core::ledger::{self, Explanation, Situation};
use quorate_link::Env;
use quorate_proto::{
    id_scheme::IdScheme, ids::ProductId, program::Program, register::RegisterRow, sale::Goods,
};
use quorate_setup::cluster_dir::shell_word;
use quorate_workload::{Holder, Holders, people::example_person};

use crate::local_cluster::{
    example::ProgramName,
    invented::sites,
    layout::Layout,
    populate::Invented,
    programs::open_rule,
    register::{HOLDERS_FILE, SHEET_FILE},
};

/// Korean people among whom buyers are sought. Under a rotation it is the day of a fifth of them.
const CANDIDATES: u64 = 100;

/// The steps before the one with the till.
pub(super) struct Selling {
    pub(super) steps: Vec<Step>,
    /// Whom to sell to at the till; `None`: nobody is known who may buy.
    pub(super) at_the_till: Option<String>,
    /// A sale to another holder.
    pub(super) another: Option<String>,
}

/// Commands to paste, and what they show.
pub(super) struct Step {
    pub(super) about: String,
    pub(super) commands: Vec<String>,
}

impl Step {
    pub(super) fn new(about: &str, commands: Vec<String>) -> Self {
        let about = about.to_owned();
        Self { about, commands }
    }
}

/// A holder who may buy one unit of a product now, or else one step of it.
struct Buyer<'i> {
    holder: &'i Holder,
    card: Option<&'i String>,
    product: ProductId,
    steps: u32,
    /// Steps that the ration allows.
    remaining: u32,
}

/// Under a program for the Korean example sites, which has no list of holders.
pub(super) fn of_example(layout: &Layout, env: &Env) -> Selling {
    let (name, now_ms) = (layout.shape.program, layout.shape.time_ms(env.unix_ms()));
    let program = name.program();
    if name == ProgramName::Mask && open_rule(&program, now_ms).is_some() {
        return two_masks(env);
    }
    let people = Holders::new(program.clone(), env.random_u64(), now_ms);
    let invented = Invented {
        program,
        holders: (0..CANDIDATES).map(|index| people.get(index)).collect(),
        cards: Vec::new(),
        now_ms,
    };
    of(&invented, layout, env)
}

pub(super) fn of(invented: &Invented, layout: &Layout, env: &Env) -> Selling {
    let program = &invented.program;
    let buyers = (0..invented.holders.len()).filter_map(|index| Buyer::new(invented, index));
    let buyers: Vec<_> = buyers.collect();
    let Some(first) = buyers.first() else {
        let takes_vouchers = invented.holders.is_empty()
            && program.accepts(IdScheme::Voucher)
            && open_rule(program, invented.now_ms).is_some();
        let (about, command) = if takes_vouchers {
            (
                "a voucher to sell to",
                "quorate admin voucher issue --count 1".to_owned(),
            )
        } else {
            (
                "no invented holder may buy today: these are the rules",
                format!("quorate admin program show {}", program.id()),
            )
        };
        return Selling {
            steps: vec![Step::new(about, vec![command])],
            at_the_till: takes_vouchers.then(|| "sell to the voucher".to_owned()),
            another: None,
        };
    };
    let at_the_till = if layout.shape.other_program.is_none() {
        format!("sell to {}", buyers.last().unwrap_or(first).holder.id)
    } else if invented.cards.is_empty() {
        format!(
            "sell to an ID of {}",
            shell_word(&layout.path(HOLDERS_FILE))
        )
    } else {
        format!(
            "scan a card of {}, or paste its text",
            shell_word(&layout.path(SHEET_FILE))
        )
    };
    let another = buyers.get(1).map(|buyer| {
        let who = buyer.card.unwrap_or(&buyer.holder.id);
        format!("quorate sell {who} {}", buyer.order(buyer.steps, program))
    });
    Selling {
        steps: first.tour(invented, env),
        at_the_till: Some(at_the_till),
        another,
    }
}

/// The sales of the default program, in which everybody may buy two masks on any day.
fn two_masks(env: &Env) -> Selling {
    let [one, at_the_till, another] = std::array::from_fn(|_| example_person(env));
    let request_id = new_request_id(env);
    let sell = format!("quorate sell {one} --qty 2 --request-id {request_id}");
    let steps = vec![
        Step::new(
            "may this person (an invented one) buy two?",
            vec![format!("quorate check {one} --qty 2")],
        ),
        Step::new(
            "sell them; the same request again gets the same answer and is recorded once",
            vec![sell.clone(), sell],
        ),
        Step::new(
            "a third is denied, with the date of the next",
            vec![format!("quorate sell {one} --qty 1")],
        ),
    ];
    Selling {
        steps,
        at_the_till: Some(format!("sell to {at_the_till}")),
        another: Some(format!("quorate sell {another} --qty 2")),
    }
}

impl<'i> Buyer<'i> {
    fn new(invented: &'i Invented, index: usize) -> Option<Self> {
        let (program, holder) = (&invented.program, &invented.holders[index]);
        let orders = program.product_ids().flat_map(|product| {
            let unit = program.measure(Some(product)).decimals.steps_per_unit();
            [(product, unit), (product, 1)]
        });
        let mut granted = orders.filter_map(|(product, steps)| {
            let judged = judge(invented, holder, product, steps, 0)?;
            judged.denied.is_none().then_some(Self {
                holder,
                card: invented.cards.get(index),
                product,
                steps,
                remaining: judged.remaining,
            })
        });
        granted.next()
    }

    fn tour(&self, invented: &Invented, env: &Env) -> Vec<Step> {
        let (program, id) = (&invented.program, self.holder.id.as_str());
        let mut steps = Vec::new();
        let mut who = id;
        if let Some(card) = self.card {
            let about = format!("the card of {id}, as a scanner types it");
            steps.push(Step::new(&about, vec![format!("CARD={card}")]));
            who = "$CARD";
        }
        let order = self.order(self.steps, program);
        steps.push(Step::new(
            "may this holder (an invented one) buy, and how much?",
            vec![format!("quorate check {who} {order}")],
        ));
        let sell = format!(
            "quorate sell {who} {order} --request-id {}",
            new_request_id(env)
        );
        steps.push(Step::new(
            "sell; the same request again gets the same answer and is recorded once",
            vec![sell.clone(), sell],
        ));
        let is_denied = |steps: &u32| {
            let judged = judge(invented, self.holder, self.product, *steps, self.steps);
            judged.is_some_and(|it| it.denied.is_some())
        };
        if let Some(more) = [self.steps, self.remaining].into_iter().find(is_denied) {
            steps.push(Step::new(
                "this is more than the ration allows: denied, with the reason",
                vec![format!("quorate sell {who} {}", self.order(more, program))],
            ));
        }
        steps.push(Step::new(
            "what the holder has bought",
            vec![format!("quorate admin history {id}")],
        ));
        if self.card.is_some() {
            steps.push(Step::new(
                "the card is lost: the old one is refused, and the new one continues the same ration",
                vec![
                    format!("quorate admin card block {id} --reason lost --replace"),
                    format!("quorate check {who} {order}"),
                ],
            ));
        }
        steps
    }

    fn order(&self, steps: u32, program: &Program) -> String {
        let quantity = program.measure(Some(self.product)).decimals.amount(steps);
        format!("--product {} --qty {quantity}", self.product)
    }
}

/// The verdict on a sale after `bought` steps of the same product. `None`: it is not valid, such as one that is too large.
fn judge(
    invented: &Invented,
    holder: &Holder,
    product: ProductId,
    steps: u32,
    bought: u32,
) -> Option<Explanation> {
    let (program, at_ms) = (&invented.program, invented.now_ms);
    let measure = program.measure(Some(product));
    let largest = program.rule_at(at_ms)?.sale_quantity_max;
    if measure.step().times(steps.into()).to_amount().whole_up() > largest {
        return None;
    }
    let situation = Situation {
        at_ms,
        id_scheme: holder.scheme.parse().unwrap_or(IdScheme::Defined),
        claims: holder.claims,
        site_type: sites::site_type(program),
        is_elsewhere: false,
        proxy: None,
        lines: vec![Goods {
            quantity: NonZeroU32::new(steps)?,
            product: Some(product),
        }],
        or_less: false,
        exception: None,
        card_serial: program.cards().map(|_| 0),
        row: RegisterRow {
            entitlement: holder.entitlement,
            ..RegisterRow::default()
        },
        granted: Vec::new(),
        bought: Vec::from_iter((bought > 0).then_some((at_ms, Some(product), bought))),
    };
    ledger::explain(program, &situation).ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;

    use quorate_client::context::ClockEntry;

    use super::*;
    use crate::local_cluster::layout::Shape;

    fn suggested(program: ProgramName, clock: &str) -> Selling {
        let env = Env::system();
        let shape = Shape {
            program,
            clock: Some(ClockEntry {
                starts_at: clock.parse().unwrap(),
                started_real_ms: env.unix_ms(),
                speed: 1,
            }),
            ..Shape::default()
        };
        of_example(&Layout::new(Path::new("demo"), shape), &env)
    }

    #[test]
    fn a_closed_program_suggests_its_rules_and_no_sale() {
        for (name, clock) in [
            (ProgramName::Mask, "2019-01-01T00:00Z"),
            (ProgramName::KrMask2020, "2021-01-01T00:00Z"),
        ] {
            let selling = suggested(name, clock);
            let commands: Vec<_> = selling
                .steps
                .into_iter()
                .flat_map(|it| it.commands)
                .collect();
            assert_eq!(
                commands,
                [format!("quorate admin program show {}", name.id())]
            );
            assert_eq!((selling.at_the_till, selling.another), (None, None));
        }
    }

    #[test]
    fn under_a_rotation_it_is_the_day_of_the_suggested_buyer() {
        // On Mondays, the year of birth ends in 1 or 6.
        let selling = suggested(ProgramName::KrMask2020, "2020-03-09T10:00+09:00");
        let id = selling.steps[0].commands[0].strip_prefix("quorate check ");
        assert!(matches!(&id.unwrap()[1..2], "1" | "6"), "{id:?}");
    }
}
