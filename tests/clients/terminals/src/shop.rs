//! One scenario under way: its site, its terminals, and a clerk who knows what was really handed over.

mod offers;

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use anyhow::{Context as _, bail, ensure};
use quorate_client::new_request_id;
use quorate_proto::{ids::ProductId, program::Program, quantity::Amount};

use crate::{
    counter::Counter,
    oracle::Snapshot,
    process::Adapter,
    programs,
    protocol::{Answer, Command},
    scenario::{Event, Expected, Link, Order, Scenario, Step},
    stage::{Customer, Stage},
    wrong_clock::WrongClock,
};

/// By how much a pump may stop too late, in millionths of a litre.
const OVERRUN: u64 = 200_000;

/// A gateway learns within this time that a site is suspended, or no longer is.
const SUSPENSION_TAKES: Duration = Duration::from_secs(3);

pub(crate) struct Shop<'a> {
    scenario: &'a Scenario,
    program: Program,
    product: ProductId,
    site: String,
    /// `None`: it never was.
    is_suspended: Option<bool>,
    /// By terminal and customer: the states of the ledger from one of which its last answer came.
    answers: BTreeMap<(u8, String), Vec<Snapshot>>,
    customers: BTreeMap<&'a str, Customer>,
    counters: BTreeMap<u8, Counter>,
    sales: Vec<Sale>,
    /// By customer, in millionths of the unit.
    bought_elsewhere: BTreeMap<String, u64>,
    saved_file: PathBuf,
    /// The commands so far with their answers, for the report of a failure.
    pub(crate) transcript: Vec<String>,
}

/// An order. Quantities are in millionths of the unit.
struct Sale {
    order: Order,
    at: u8,
    /// What its terminal calls it. `None`: it was refused, or the power failed before its answer.
    handle: Option<String>,
    is_unanswered: bool,
    is_on_paper: bool,
    granted: u64,
    /// `None`: the pump still runs.
    handed_over: Option<u64>,
    /// The terminal that has taken its settlement.
    settled_at: Option<u8>,
    /// The earliest time at which its terminal may count it, by the cluster's clock.
    at_ms: i64,
    /// Its command, if a repetition must get the same answer.
    repeatable: Option<Command>,
}

impl<'a> Shop<'a> {
    pub(crate) fn open(
        scenario: &'a Scenario,
        stage: &Stage,
        adapter: &Adapter,
    ) -> anyhow::Result<Self> {
        let program = programs::named(&scenario.program)?;
        let product = scenario
            .product
            .as_deref()
            .map_or(Ok(program.first_product()), str::parse)?;
        let (site, directory) = (
            stage.add_site()?,
            stage.directory.path().join(&scenario.name),
        );
        let mut customers = BTreeMap::new();
        for ((name, shown), index) in scenario.customers.iter().zip(0..) {
            let number = scenario.first_holder.map(|first| first + index);
            customers.insert(name.as_str(), stage.add_customer(&program, *shown, number)?);
        }
        let mut counters = BTreeMap::new();
        for at in 1..=scenario.steps.iter().map(|it| it.at).max().unwrap_or(1) {
            let disk = directory.join(format!("terminal-{at}"));
            let counter = Counter::install(stage, adapter, (&site, at), (&program, product), disk)?;
            counters.insert(at, counter);
        }
        Ok(Self {
            scenario,
            program,
            product,
            site,
            is_suspended: None,
            answers: BTreeMap::new(),
            customers,
            counters,
            sales: Vec::new(),
            bought_elsewhere: BTreeMap::new(),
            saved_file: directory.join("saved"),
            transcript: Vec::new(),
        })
    }

    /// For an event of the whole cluster, this is called after it has happened.
    pub(crate) fn play(&mut self, stage: &Stage, step: &Step) -> anyhow::Result<()> {
        let (at, file) = (step.at, self.saved_file.clone());
        self.transcript.push(format!("at {at}: {:?}", step.event));
        match &step.event {
            Event::Order(order) => self.order(stage, at, order),
            Event::Settle { sale, quantity } | Event::Finish { sale, quantity } => {
                let quantity = millionths(quantity)?;
                match self.granted(sale)? {
                    Some(index) => self.settle(stage, at, index, quantity),
                    None => Ok(()),
                }
            }
            Event::Undo { sale } => match self.granted(sale)? {
                Some(index) => self.undo(stage, index),
                None => Ok(()),
            },
            Event::Correct { sale } => self.correct(stage, sale),
            Event::Repeat => self.repeat(stage),
            Event::Hold { customer } => {
                stage.administer(&["register", "hold"], self.customer(customer)?)
            }
            Event::Release { customer } => {
                stage.administer(&["register", "release"], self.customer(customer)?)
            }
            Event::Block { customer } => {
                let block = ["card", "block", "--unregistered"];
                stage.administer(&block, self.customer(customer)?)
            }
            Event::Suspend | Event::Resume => self.suspend(stage, step.event == Event::Suspend),
            Event::HandIn => self.demand(stage, at, Command::HandIn).map(drop),
            Event::Save => self.demand(stage, at, Command::Save { file }).map(drop),
            Event::HandInFile => self
                .demand(stage, at, Command::HandInFile { file })
                .map(drop),
            Event::Look { open } => self.expect_open(stage, at, open),
            Event::Link { state } => self.counter(at).map(|it| it.set_link(*state)),
            Event::PowerCut => self.counter(at)?.cut_power(stage),
            Event::SetClock {
                wrong_by_minutes,
                power_cut,
            } => {
                let counter = self.counter(at)?;
                counter.clock.set(wrong_by_minutes * 60_000);
                if *power_cut {
                    counter.cut_power(stage)
                } else {
                    self.look(stage, at).map(drop)
                }
            }
            Event::Lose => self.counter(at).map(Counter::lose),
            Event::BuyElsewhere { customer, quantity } => {
                let is_granted =
                    stage.sell(self.customer(customer)?, self.product, quantity.parse()?)?;
                ensure!(is_granted || self.is_random(), "the other site has refused");
                let bought = self.bought_elsewhere.entry(customer.clone()).or_default();
                *bought += u64::from(is_granted) * millionths(quantity)?;
                Ok(())
            }
            // The command sets the terminal's clock.
            Event::HoursPass { .. } => {
                let mut working = self.working().into_iter();
                working.try_for_each(|at| self.look(stage, at).map(drop))
            }
            Event::Backup => Ok(()),
            Event::Restore => {
                let mut working = self.working().into_iter();
                working.try_for_each(|at| self.counter(at)?.cut_power(stage))
            }
        }
    }

    /// Compares the ledger and the terminals with what must hold at the end.
    pub(crate) fn judge(&mut self, stage: &Stage) -> anyhow::Result<()> {
        self.transcript.push("the end".to_owned());
        if self.is_random() {
            self.close_day(stage)?;
        }
        let (mut excused, mut troubled) = (Vec::new(), Vec::new());
        for at in self.working() {
            let screen = self.look(stage, at)?;
            for problem in &screen.problems {
                let sale = self.sale_called(at, problem.sale.as_ref());
                let name = sale.and_then(|it| it.order.sale.as_ref());
                let is_allowed = name.is_some_and(|it| self.scenario.or_problem.contains(it));
                ensure!(
                    is_allowed || self.is_random(),
                    "a problem is shown: {}",
                    problem.text
                );
                excused.extend(sale.map(|it| it.order.customer.clone()));
                troubled.extend(problem.sale.clone());
            }
            let is_explained = self.is_random() && !screen.problems.is_empty();
            ensure!(screen.waiting == 0 || is_explained, "something still waits");
        }
        for (name, customer) in &self.customers {
            let expected = match &self.scenario.ledger {
                Some(ledger) => millionths(ledger.get(*name).context("no quantity")?)?,
                None => self.handed_over(name),
            };
            let counted = stage.counted(customer)?;
            // A terminal names no sale that it refuses, although the ledger may have recorded it.
            let purchases = stage.purchases(customer)?;
            let is_excused = excused.iter().any(|it| it == name)
                || purchases.iter().any(|it| troubled.contains(&it.request_id));
            ensure!(
                counted == expected || is_excused,
                "{name} has got {}, but the ledger counts {}, and no problem is shown",
                text(expected),
                text(counted)
            );
        }
        Ok(())
    }

    pub(crate) fn switch_off(self) {
        self.counters.into_values().for_each(Counter::switch_off);
    }

    fn suspend(&mut self, stage: &Stage, is_suspended: bool) -> anyhow::Result<()> {
        stage.suspend(&self.site, is_suspended)?;
        stage.wait(SUSPENSION_TAKES);
        self.is_suspended = Some(is_suspended);
        self.counters
            .values_mut()
            .for_each(|it| it.knows_suspension = false);
        Ok(())
    }

    fn order(&mut self, stage: &Stage, at: u8, order: &Order) -> anyhow::Result<()> {
        let before = self.snapshot(stage, &order.customer)?;
        let customer = self.customers.get(order.customer.as_str());
        let customer = customer.context("no such customer")?;
        let command = Command::Order {
            request: new_request_id(stage.env()).to_string(),
            customer: customer.shown.clone(),
            quantity: order.quantity.clone(),
            or_less: order.or_less,
            haste: order.haste,
        };
        let counter = self.counters.get_mut(&at).context("no such terminal")?;
        let answer = if order.power_cut && counter.link == Link::Up {
            let is_recorded = || Ok(stage.purchases(customer)?.len() > before.sales.len());
            counter.ask_until_power_cut(stage, command.clone(), is_recorded)?
        } else {
            Some(counter.ask(stage, command.clone())?)
        };
        self.transcript.push(format!("    {answer:?}"));
        let is_unanswered = answer.is_none();
        let answer = answer.unwrap_or_default();
        let granted = answer.granted.as_deref().map(millionths).transpose()?;
        self.note_answer(stage, (at, &order.customer), before, answer.checked)?;
        self.judge_offer(stage, at, order, &answer)?;
        match &order.expect {
            Some(Expected::Refused) => ensure!(answer.refused.is_some(), "it must be refused"),
            Some(Expected::Granted {
                granted: quantity,
                on_paper,
            }) => ensure!(
                (granted, answer.on_paper) == (Some(millionths(quantity)?), *on_paper),
                "{quantity} must be granted, with on_paper {on_paper}"
            ),
            None => {}
        }
        let (clock, now_ms) = (&mut self.counter(at)?.clock, stage.now_ms());
        if granted.is_some() && !answer.on_paper {
            *clock = WrongClock::new(now_ms, clock.error_ms);
        }
        let at_ms = clock.earliest_ms(now_ms);
        let is_running = order.or_less && granted.is_some();
        self.sales.push(Sale {
            order: order.clone(),
            at,
            handle: answer.sale.filter(|_| granted.is_some()),
            is_unanswered,
            is_on_paper: answer.on_paper,
            granted: granted.unwrap_or(0),
            handed_over: (!is_running).then_some(granted.unwrap_or(0)),
            settled_at: None,
            at_ms,
            repeatable: (granted.is_some() || answer.checked).then_some(command),
        });
        Ok(())
    }

    /// At another terminal than its own, the sale is found from the ID.
    fn settle(&mut self, stage: &Stage, at: u8, index: usize, wanted: u64) -> anyhow::Result<()> {
        let most = self.sales[index].granted + OVERRUN;
        let pumped = if self.is_random() {
            wanted.min(most)
        } else {
            wanted
        };
        let quantity = text(*self.sales[index].handed_over.get_or_insert(pumped));
        let sale = &self.sales[index];
        let is_same = |it: &&Sale| it.order.or_less && it.order.customer == sale.order.customer;
        let is_only = self.sales.iter().filter(is_same).count() == 1;
        let is_findable = !self.is_random() || (!sale.is_on_paper && is_only);
        let (at, command) = if at != sale.at && is_findable {
            let customer = self.customer(&sale.order.customer)?.shown.clone();
            (at, Command::Finish { customer, quantity })
        } else {
            let handle = sale.handle.clone().context("the sale has no name")?;
            (
                sale.at,
                Command::Settle {
                    sale: handle,
                    quantity,
                },
            )
        };
        let customer = sale.order.customer.clone();
        // To find the sale, a terminal may check the customer.
        let before = matches!(command, Command::Finish { .. })
            .then(|| self.snapshot(stage, &customer))
            .transpose()?;
        self.sales[index].settled_at = self.demand(stage, at, command)?.then_some(at);
        before.map_or(Ok(()), |it| {
            self.note_answer(stage, (at, &customer), it, false)
        })
    }

    fn undo(&mut self, stage: &Stage, index: usize) -> anyhow::Result<()> {
        let sale = &self.sales[index];
        let command = Command::Undo {
            sale: sale.handle.clone().context("the sale has no name")?,
            customer: self.customer(&sale.order.customer)?.shown.clone(),
        };
        if self.demand(stage, sale.at, command)? {
            self.sales[index].handed_over = Some(0);
        }
        Ok(())
    }

    /// An operator undoes the sale, and no terminal is told.
    fn correct(&mut self, stage: &Stage, name: &str) -> anyhow::Result<()> {
        let index = self.granted(name)?.context("no such sale")?;
        self.sales[index].handed_over = Some(0);
        let sale = &self.sales[index];
        let handle = sale.handle.as_deref().context("the sale has no name")?;
        stage.administer(
            &["correct", "--sale", handle, "--case", "C-1"],
            self.customer(&sale.order.customer)?,
        )
    }

    fn expect_open(&mut self, stage: &Stage, at: u8, expected: &[String]) -> anyhow::Result<()> {
        let open = self.look(stage, at)?.open;
        let name = |handle| self.sale_called(at, Some(handle))?.order.sale.clone();
        let mut names: Vec<_> = open
            .iter()
            .map(|it| name(it).unwrap_or(it.clone()))
            .collect();
        names.sort();
        ensure!(
            names == expected,
            "{expected:?} must be open, not {names:?}"
        );
        Ok(())
    }

    /// The links return, and the clerk settles what is listed as open.
    fn close_day(&mut self, stage: &Stage) -> anyhow::Result<()> {
        let step = self.step();
        for sale in &mut self.sales {
            sale.handed_over
                .get_or_insert(sale.granted / 2 / step * step);
        }
        for at in self.working() {
            self.counter(at)?.set_link(Link::Up);
            self.demand(stage, at, Command::HandIn)?;
            for sale in self.look(stage, at)?.open {
                let known = self.sale_called(at, Some(&sale));
                if known.is_none_or(|it| it.settled_at.is_none()) {
                    let quantity = text(known.and_then(|it| it.handed_over).unwrap_or(0));
                    self.demand(stage, at, Command::Settle { sale, quantity })?;
                }
            }
            self.demand(stage, at, Command::HandIn)?;
        }
        Ok(())
    }

    /// Also learns what the terminal calls a sale that had no answer.
    fn look(&mut self, stage: &Stage, at: u8) -> anyhow::Result<Answer> {
        let screen = self.counter(at)?.ask(stage, Command::Look)?;
        self.transcript
            .push(format!("    look at {at}: {screen:?}"));
        for handle in &screen.open {
            let is_nameless = |it: &Sale| it.at == at && it.is_unanswered && it.handle.is_none();
            if self.sale_called(at, Some(handle)).is_none()
                && let Some(sale) = self.sales.iter_mut().find(|it| is_nameless(it))
            {
                sale.handle = Some(handle.clone());
            }
        }
        Ok(screen)
    }

    /// Returns whether the terminal has done it. Only in a random scenario may it refuse.
    fn demand(&mut self, stage: &Stage, at: u8, command: Command) -> anyhow::Result<bool> {
        self.transcript.push(format!("    {command:?}"));
        match self.counter(at)?.ask(stage, command)?.refused {
            Some(why) if self.is_random() => {
                self.transcript.push(format!("    refused: {why}"));
                Ok(false)
            }
            Some(why) => bail!("the terminal has refused: {why}"),
            None => Ok(true),
        }
    }

    /// The index of a sale. `None`: its order in a random scenario has had no grant.
    fn granted(&self, name: &str) -> anyhow::Result<Option<usize>> {
        let is_it = |it: &Sale| it.order.sale.as_deref() == Some(name) && it.handle.is_some();
        let index = self.sales.iter().position(is_it);
        ensure!(
            index.is_some() || self.is_random(),
            "there is no sale {name}"
        );
        Ok(index)
    }

    fn sale_called(&self, at: u8, handle: Option<&String>) -> Option<&Sale> {
        let named = self
            .sales
            .iter()
            .filter(|it| handle.is_some() && it.handle.as_ref() == handle);
        // The terminal that has finished a sale may call it as the one that has made it does.
        named.min_by_key(|it| it.at != at)
    }

    fn handed_over(&self, customer: &str) -> u64 {
        let sales = self.sales.iter().filter(|it| it.order.customer == customer);
        let elsewhere = self.bought_elsewhere.get(customer).copied();
        sales.filter_map(|it| it.handed_over).chain(elsewhere).sum()
    }

    fn working(&self) -> Vec<u8> {
        let working = self.counters.iter().filter(|(_, it)| !it.is_lost());
        working.map(|(at, _)| *at).collect()
    }

    fn counter(&mut self, at: u8) -> anyhow::Result<&mut Counter> {
        self.counters.get_mut(&at).context("no such terminal")
    }

    fn customer(&self, name: &str) -> anyhow::Result<&Customer> {
        self.customers.get(name).context("no such customer")
    }

    /// The least quantity of the product, in millionths of its unit.
    fn step(&self) -> u64 {
        self.program
            .measure(Some(self.product))
            .decimals
            .amount(1)
            .millionths()
    }

    const fn is_random(&self) -> bool {
        self.scenario.ledger.is_none()
    }
}

fn millionths(quantity: &str) -> anyhow::Result<u64> {
    Ok(quantity.parse::<Amount>()?.millionths())
}

fn text(millionths: u64) -> String {
    let text = format!("{}.{:06}", millionths / 1_000_000, millionths % 1_000_000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
