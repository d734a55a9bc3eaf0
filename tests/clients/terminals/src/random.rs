//! Random scenarios at a shop with two terminals, under any program.

use quorate_proto::{
    program::CardUse,
    quantity::{Amount, Counted, Decimals},
};
use quorate_workload::prng::Prng;

use crate::{
    programs,
    scenario::{Event, Link, Order, Scenario, Shown, Step},
};

/// Draws of one scenario, some of which have several steps. With more, most customers have used their ration and only get refusals.
const DRAWS: usize = 30;
const CUSTOMERS: usize = 6;

/// Written scenarios take lower numbers.
const FIRST_HOLDER: u64 = 10_000;

/// The hours that pass during a scenario. There are few patterns, because scenarios share the cluster's clock. An hour ends the time
/// for which a slip is held, and a day that for settlements and voids.
const HOURS: [&[u32]; 3] = [&[], &[2, 26], &[26, 168]];

/// One scenario of so many has a restore in place of those hours. It takes long, because it founds a cluster.
const RESTORED_ONE_IN: u64 = 11;

/// How far a wrong clock is ahead, in minutes: by none, by minutes, by days and by years.
const CLOCK_ERRORS: [i64; 8] = [0, 0, 20, -20, 3 * DAY, -3 * DAY, 730 * DAY, -730 * DAY];
const DAY: i64 = 24 * 60;

/// More than any sale may have.
const FULL_TANK: &str = "1000";

/// The scenario of a seed.
#[must_use]
pub fn scenario(seed: u64) -> Scenario {
    let (mut prng, id) = (Prng::new(seed), programs::id_of(seed));
    let program = programs::named(&id).expect("a valid program");
    let product = *prng.pick(&Vec::from_iter(program.product_ids()));
    let (measure, rule) = (program.measure(Some(product)), &program.rules()[0]);
    let limits = rule.limits(None);
    let rations = limits.iter().filter(|it| it.covers(product)).map(|it| {
        let most = it.allowed(2).min(Amount::whole(rule.sale_quantity_max));
        Counted::from(most).steps_down(measure.step()).into()
    });
    let kinds: &[Shown] = match program.cards() {
        Some(CardUse::Required) => &[Shown::Card],
        Some(_) => &[Shown::Card, Shown::Id, Shown::Card, Shown::Unregistered],
        None => &[Shown::Id, Shown::Id, Shown::Id, Shown::Unregistered],
    };
    let mut draw = Draw {
        prng,
        decimals: measure.decimals,
        rations: rations.collect(),
        has_cards: program.cards().is_some(),
        has_holds: program.takes_lines(),
        // A slip that waits for its true time excuses its customer, so half of the scenarios keep the right one.
        has_wrong_clocks: seed % 2 == 1,
        steps: Vec::new(),
        sales: 0,
        held: Vec::new(),
        unsettled: Vec::new(),
        fixed: Vec::new(),
    };
    if seed % RESTORED_ONE_IN == RESTORED_ONE_IN - 1 {
        draw.many(DRAWS / 2);
        draw.restore();
        draw.many(DRAWS / 2);
    } else {
        let pauses = *draw.prng.pick(&HOURS);
        for pause in pauses.iter().map(Some).chain([None]) {
            draw.many(DRAWS / (pauses.len() + 1));
            draw.add(1, pause.map(|&hours| Event::HoursPass { hours }));
        }
    }
    Scenario {
        name: format!("seed-{seed}"),
        rule: format!(
            "The invariants hold for {product} of {id}. Repeat it with `--seeds {seed}..{}`.",
            seed + 1
        ),
        program: id,
        product: Some(product.to_string()),
        customers: (0..CUSTOMERS)
            .map(|it| (customer(it), kinds[it % kinds.len()]))
            .collect(),
        first_holder: Some(FIRST_HOLDER + seed * CUSTOMERS as u64),
        steps: draw.steps,
        ledger: None,
        or_problem: Vec::new(),
    }
}

struct Draw {
    prng: Prng,
    decimals: Decimals,
    /// What each limit allows of the product in one sale, in its steps.
    rations: Vec<u64>,
    has_cards: bool,
    has_holds: bool,
    has_wrong_clocks: bool,
    steps: Vec<Step>,
    sales: usize,
    held: Vec<String>,
    /// Orders with `or_less`, and without, each with its terminal. The terminal may refuse any of them.
    unsettled: Vec<(u8, String)>,
    fixed: Vec<(u8, String)>,
}

impl Draw {
    fn many(&mut self, count: usize) {
        for _ in 0..count {
            let (at, events) = self.events();
            self.add(at, events);
        }
    }

    fn add(&mut self, at: u8, events: impl IntoIterator<Item = Event>) {
        self.steps
            .extend(events.into_iter().map(|event| Step { at, event }));
    }

    fn events(&mut self) -> (u8, Vec<Event>) {
        let mut at = if self.prng.one_in(5) { 2 } else { 1 };
        let events = match self.prng.below(24) {
            0..=3 if !self.unsettled.is_empty() => {
                let index = self.prng.index(self.unsettled.len());
                let ((own, sale), quantity) = (self.unsettled.remove(index), self.pumped());
                if self.prng.one_in(4) {
                    return (3 - own, vec![Event::Finish { sale, quantity }]);
                }
                at = own;
                vec![Event::Settle { sale, quantity }]
            }
            4 if !self.fixed.is_empty() => {
                let (own, sale) = self.fixed.remove(self.prng.index(self.fixed.len()));
                at = own;
                vec![Event::Undo { sale }]
            }
            5..=8 => vec![self.link()],
            9..=10 => vec![Event::HandIn],
            11 => vec![Event::PowerCut],
            12..=13 => vec![Event::BuyElsewhere {
                customer: self.customer(),
                quantity: self.quantity(),
            }],
            14 if self.has_holds => vec![self.ruling()],
            15 => vec![self.order(at), self.link(), Event::Repeat],
            16 if self.prng.one_in(6) => vec![
                Event::Suspend,
                self.order(at),
                self.link(),
                self.order(at),
                Event::Resume,
            ],
            17..=18 if self.has_wrong_clocks => self.jump(at),
            _ => vec![self.order(at)],
        };
        (at, events)
    }

    /// Only slips come after the backup, because terminals do not send online sales again.
    fn restore(&mut self) {
        let link = |state| Event::Link { state };
        for at in [1, 2] {
            self.add(at, [link(Link::Up), Event::HandIn]);
        }
        let orders = [self.order(1), self.order(1), self.order(1)];
        self.add(
            1,
            [Event::Backup, link(Link::Down)].into_iter().chain(orders),
        );
        self.add(1, [link(Link::Up), Event::HandIn, Event::Restore]);
        for at in [1, 2] {
            self.add(at, [Event::HandIn]);
        }
    }

    /// The clock jumps, mostly in an outage, and a customer who was just served returns twice.
    fn jump(&mut self, at: u8) -> Vec<Event> {
        let customer = self.customer();
        let mut events = vec![self.order_of(at, customer.clone())];
        if !self.prng.one_in(4) {
            events.push(Event::Link { state: Link::Down });
        }
        events.push(Event::SetClock {
            wrong_by_minutes: *self.prng.pick(&CLOCK_ERRORS),
            power_cut: self.prng.one_in(2),
        });
        events.extend([(); 2].map(|()| self.order_of(at, customer.clone())));
        events
    }

    fn link(&mut self) -> Event {
        let states = [
            Link::Up,
            Link::Up,
            Link::Far,
            Link::Down,
            Link::Down,
            Link::Deaf,
        ];
        Event::Link {
            state: *self.prng.pick(&states),
        }
    }

    /// What an operator decides about a customer.
    fn ruling(&mut self) -> Event {
        let customer = self.customer();
        if self.has_cards && self.prng.one_in(3) {
            Event::Block { customer }
        } else if let Some(customer) = self.held.pop() {
            Event::Release { customer }
        } else {
            self.held.push(customer.clone());
            Event::Hold { customer }
        }
    }

    fn order(&mut self, at: u8) -> Event {
        let customer = self.customer();
        self.order_of(at, customer)
    }

    fn order_of(&mut self, at: u8, customer: String) -> Event {
        self.sales += 1;
        let (sale, or_less) = (
            format!("sale-{}", self.sales),
            self.decimals != Decimals::NONE && self.prng.one_in(2),
        );
        let quantity = if or_less {
            self.unsettled.push((at, sale.clone()));
            FULL_TANK.to_owned()
        } else {
            self.fixed.push((at, sale.clone()));
            self.quantity()
        };
        let power_cut = or_less && self.prng.one_in(10);
        let is_hasty = !power_cut && self.prng.one_in(3);
        Event::Order(Order {
            customer,
            quantity,
            or_less,
            sale: Some(sale),
            power_cut,
            expect: None,
            haste: is_hasty.then(|| self.prng.below(u32::MAX.into()) as u32),
        })
    }

    fn customer(&mut self) -> String {
        customer(self.prng.index(CUSTOMERS))
    }

    fn quantity(&mut self) -> String {
        let ration = *self.prng.pick(&self.rations);
        self.decimals
            .text(self.prng.between(1, (ration * 2 / 3).max(1)))
    }

    /// Nothing, as much as the pump gives, or a part.
    fn pumped(&mut self) -> String {
        match self.prng.below(6) {
            0 => "0".to_owned(),
            1 => FULL_TANK.to_owned(),
            _ => self.quantity(),
        }
    }
}

fn customer(number: usize) -> String {
    format!("customer-{number}")
}
