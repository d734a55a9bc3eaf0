//! Measures the share of customers whom the ledger checks on slow lines that break. The terminal has its default time limits.

use std::{thread, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_client::new_request_id;
use quorate_proto::{program::Program, quantity::Amount};

use crate::{
    Options,
    counter::{Counter, Line},
    process::Adapter,
    programs,
    protocol::Command,
    scenario::{Link, Shown},
    stage::{Customer, Stage},
};

const LINES: [Line; 4] = [
    Line::new(20, 10_000),
    Line::new(300, 256),
    Line::new(700, 128),
    Line::new(2_000, 40),
];

/// A shipped program with a register and several languages.
const PROGRAM: &str = "my-petrol";

/// After a break, a terminal has this long to return.
const RECOVERY_TIME: Duration = Duration::from_secs(30);

/// Customers after the start, and after each break.
const CUSTOMERS: usize = 5;

/// Each break with the customers who come during it. Without any, the terminal does not notice that its connection is dead.
const BREAKS: [(Link, usize); 3] = [(Link::Down, 12), (Link::Silent, 1), (Link::Silent, 0)];

/// One terminal on one line.
struct Day<'a> {
    stage: &'a Stage,
    program: &'a Program,
    counter: Counter,
    served: Vec<Customer>,
}

/// Prints a table with a row for each line.
///
/// # Errors
/// A customer was not checked while the line worked, or a sale has not reached the ledger.
pub fn measure(options: &Options) -> anyhow::Result<()> {
    let program = programs::named(PROGRAM)?;
    let mut stage = Stage::start(&options.binary, std::slice::from_ref(&program))?;
    stage.begin_week()?;
    println!(
        "| round trip | kbit/s | checked | longest wait | sales in the ledger |\n|--:|--:|--:|--:|--:|"
    );
    let mut results = Vec::new();
    for lines in LINES.chunks(options.parallel) {
        thread::scope(|scope| {
            let play = |line| Day::open(line, &stage, &program, &options.adapter)?.play(line);
            let days: Vec<_> = lines
                .iter()
                .map(|line| scope.spawn(move || play(*line)))
                .collect();
            results.extend(days.into_iter().map(|it| it.join().expect("no day panics")));
        });
    }
    results
        .into_iter()
        .collect::<anyhow::Result<()>>()
        .with_context(|| stage.keep())
}

impl<'a> Day<'a> {
    /// The terminal is installed on a fast line, and then started on its own.
    fn open(
        line: Line,
        stage: &'a Stage,
        program: &'a Program,
        adapter: &Adapter,
    ) -> anyhow::Result<Self> {
        let directory = stage
            .directory
            .path()
            .join(format!("line-{}", line.round_trip_ms));
        let goods = (program, program.first_product());
        let mut counter =
            Counter::install(stage, adapter, (&stage.add_site()?, 1), goods, directory)?;
        counter.move_to(line);
        counter.cut_power(stage)?;
        Ok(Self {
            stage,
            program,
            counter,
            served: Vec::new(),
        })
    }

    fn play(mut self, line: Line) -> anyhow::Result<()> {
        let mut visits = self.recover()?;
        for (link, customers) in BREAKS {
            self.counter.set_link(link);
            (0..customers).try_for_each(|_| self.serve().map(drop))?;
            self.counter.set_link(Link::Up);
            visits.extend(self.recover()?);
        }
        self.counter.ask(self.stage, Command::HandIn)?;
        let mut recorded = 0;
        for customer in &self.served {
            recorded += usize::from(self.stage.counted(customer)? == Amount::ONE.millionths());
        }
        self.counter.switch_off();

        let checked = visits.iter().filter(|(is_checked, _)| *is_checked).count();
        let longest = visits
            .iter()
            .map(|(_, wait)| wait.as_secs_f64())
            .fold(0.0, f64::max);
        let (
            Line {
                round_trip_ms,
                kbits,
            },
            came,
            served,
        ) = (line, visits.len(), self.served.len());
        println!(
            "| {round_trip_ms} ms | {kbits} | {checked} of {came} | {longest:.1} s | {recorded} of {served} |"
        );
        ensure!(
            checked == came,
            "at {round_trip_ms} ms, not every customer was checked: {visits:.1?}"
        );
        ensure!(
            recorded == served,
            "at {round_trip_ms} ms, not every sale has reached the ledger"
        );
        Ok(())
    }

    fn recover(&mut self) -> anyhow::Result<Vec<(bool, Duration)>> {
        self.stage.wait(RECOVERY_TIME);
        (0..CUSTOMERS).map(|_| self.serve()).collect()
    }

    /// Returns whether the ledger has checked the customer, and how long they have waited.
    fn serve(&mut self) -> anyhow::Result<(bool, Duration)> {
        let (customer, env) = (
            self.stage.add_customer(self.program, Shown::Id, None)?,
            self.stage.env(),
        );
        let order = Command::Order {
            request: new_request_id(env).to_string(),
            customer: customer.shown.clone(),
            quantity: Amount::ONE.to_string(),
            or_less: false,
            haste: None,
        };
        let began_at = env.monotonic();
        let answer = self.counter.ask(self.stage, order)?;
        ensure!(
            answer.granted.is_some(),
            "a customer with a whole ration was refused: {answer:?}"
        );
        self.served.push(customer);
        Ok((answer.checked, env.monotonic() - began_at))
    }
}
