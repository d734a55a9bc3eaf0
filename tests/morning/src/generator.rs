//! A process with some of the terminals. Each is one of our client library, with a device, a connection and a TLS session of its own.
//!
//! It reads its [`Part`] from a file, prints a line, and reads the start of the morning from its input, in Unix milliseconds. At the
//! end it replaces the file by its [`Notes`].
//!
//! Invariant: every write with an unknown outcome is repeated until it is known, or is noted as a fault.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs, io,
    path::Path,
    process,
    sync::Arc,
    thread,
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use jiff::{Timestamp, civil::Date};
use quorate_client::{
    Connection, ConnectionOptions, ReadError, RequestId, SaleLine, SessionError, TIME_LIMIT,
    Terminal, WriteError, v1::RecordResponse,
};
use quorate_link::{Env, TlsClient};
use quorate_workload::{Holders, Sale};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::{
    country::Country,
    ration::{self, Ration},
    schedule::Customer,
};

/// A terminal that has not sold by then gives up on its first customer: twice the bar.
const FIRST_SALE_TIME_MAX: Duration = Duration::from_secs(120);
/// After an error, the clerk tries again this much later. The library sends nothing while a gateway has asked it to wait.
const CLERK_PAUSE: Duration = Duration::from_secs(1);
/// How long after the morning an outcome may stay unknown.
pub(crate) const OVERTIME_MAX: Duration = Duration::from_secs(300);
/// One customer in so many asks for a second ration.
const GREEDY_ONE_IN: u32 = 50;
/// Pumping takes this part of the time between two customers.
const PUMP_PART: u32 = 6;
/// Files that this process needs besides its connections.
const OTHER_FILES: u64 = 100;

/// What one generator does.
#[derive(Serialize, Deserialize)]
pub(crate) struct Part {
    pub(crate) ration: Ration,
    pub(crate) country: Country,
    pub(crate) gateways: Vec<String>,
    pub(crate) authority_pem: String,
    pub(crate) customers: Vec<Customer>,
}

/// What it has seen.
#[derive(Serialize, Deserialize)]
pub(crate) struct Notes {
    /// In the order of the customers.
    pub(crate) visits: Vec<Visit>,
    /// Attempts that the library has repeated.
    pub(crate) retries: u64,
}

/// How one customer was served. Times count from the start of the morning.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Visit {
    pub(crate) started: Duration,
    /// When the sale was answered, or the customer gave up.
    pub(crate) left: Duration,
    /// Otherwise the customer has bought on paper.
    pub(crate) is_served: bool,
    /// Whether the customer left without knowing if the sale was recorded.
    pub(crate) was_unknown: bool,
    /// Sales that were granted in the end.
    pub(crate) grants: u32,
    /// What has left the site's stock by them, steps.
    pub(crate) handed_over: u32,
    /// Whether a second ration on the same day was granted; `None`: none was asked for.
    pub(crate) got_second: Option<bool>,
    /// An answer that no load explains.
    pub(crate) fault: Option<String>,
}

/// What the visits share.
struct Counter {
    ration: Ration,
    country: Country,
    holders: Holders,
    /// Monotonic time.
    start: Duration,
    env: Env,
}

pub(crate) async fn run(file: &Path) -> anyhow::Result<()> {
    let part: Part = serde_json::from_slice(&fs::read(file)?)?;
    allow_files(part.customers.iter().filter(|it| it.is_first).count() as u64)?;
    let (env, holders) = (Env::system(), part.ration.holders()?);
    let mut by_time: Vec<_> = part.customers.iter().enumerate().collect();
    by_time.sort_by_key(|(_, customer)| customer.due);
    let counter = Arc::new(Counter {
        ration: part.ration,
        country: part.country,
        holders,
        start: read_start(&env)?,
        env: env.clone(),
    });
    let (mut terminals, (notes, mut noted)) = (BTreeMap::new(), mpsc::unbounded_channel());
    for (index, customer) in by_time {
        counter.until(customer.due).await;
        let (_, terminal) = match terminals.entry(customer.terminal) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(part.terminal(customer.terminal, &env)?),
        };
        let (counter, notes) = (counter.clone(), notes.clone());
        let (customer, terminal) = (customer.clone(), terminal.clone());
        env.spawn("visit", async move {
            let mut visit = Visit::default();
            if let Err(error) = counter.serve(&customer, &terminal, &mut visit).await {
                visit.fault = Some(format!("{error:#}"));
            }
            let _receiver_has_failed = notes.send((index, visit));
        });
    }
    drop(notes);
    let mut visits = BTreeMap::new();
    while let Some((index, visit)) = noted.recv().await {
        visits.insert(index, visit);
    }
    ensure!(visits.len() == part.customers.len(), "a visit has panicked");
    // Writing the notes and closing the connections must not delay the last customers of other generators.
    counter
        .until(part.country.size.end() + part.country.size.calm / 2)
        .await;
    let notes = Notes {
        visits: visits.into_values().collect(),
        retries: terminals.values().map(|(it, _)| it.retries()).sum(),
    };
    Ok(fs::write(file, serde_json::to_vec(&notes)?)?)
}

impl Part {
    /// It knows two gateways, and connects with its first call.
    fn terminal(&self, number: u32, env: &Env) -> anyhow::Result<(Connection, Terminal)> {
        let gateways = self.gateways.iter().cycle();
        let gateways = gateways.skip(number as usize % self.gateways.len());
        let gateways = Vec::from_iter(gateways.take(self.gateways.len().min(2)).cloned());
        // A client that terminals shared would resume the TLS session of another one.
        let tls = TlsClient::anonymous(self.authority_pem.as_bytes(), env)?;
        let connection =
            Connection::open(&gateways, &tls, ConnectionOptions::default(), env.clone())?;
        let terminal = Terminal::new(connection.clone(), self.country.identity(number));
        Ok((connection, terminal))
    }
}

impl Counter {
    async fn serve(
        &self,
        customer: &Customer,
        terminal: &Terminal,
        visit: &mut Visit,
    ) -> anyhow::Result<()> {
        (visit.started, visit.left) = (self.now(), self.now());
        let day = self.today()?;
        let card = customer.card.as_deref();
        let sale = self.ration.sale(&self.holders, customer.holder, card);
        let id = terminal.new_request_id();
        let answer = self.sell(customer, terminal, (id, &sale), visit).await;
        visit.left = self.now();
        let answer = match answer? {
            Some(answer) => {
                (visit.is_served, visit.was_unknown) = (answer.is_granted(), false);
                answer
            }
            None if visit.was_unknown => {
                self.until(self.country.size.end()).await;
                let again = || terminal.record_order(id, &sale.order, TIME_LIMIT);
                self.until_known(again).await?
            }
            None => return Ok(()),
        };
        ensure!(answer.is_granted(), "a first sale is denied: {answer:?}");
        let granted = self.granted(&sale, &answer)?;
        (visit.grants, visit.handed_over) = (1, granted);
        if customer.holder.is_multiple_of(GREEDY_ONE_IN) {
            let second = terminal.new_request_id();
            let again = || terminal.record_order(second, &sale.order, TIME_LIMIT);
            let answer = self.until_known(again).await?;
            if answer.is_granted() {
                visit.grants += 1;
                visit.handed_over += self.granted(&sale, &answer)?;
            }
            // At midnight a new week may have begun.
            visit.got_second = (self.today()? == day).then_some(answer.is_granted());
        }
        if self.ration.is_settled() {
            let pumped = ration::pumped(granted, customer.holder);
            self.settle(terminal, (id, &sale), pumped).await?;
            visit.handed_over -= granted - pumped;
        }
        Ok(())
    }

    /// `None`: the customer buys on paper. That happens after one error, except to the first customer of a terminal.
    async fn sell(
        &self,
        customer: &Customer,
        terminal: &Terminal,
        (id, sale): (RequestId, &Sale),
        visit: &mut Visit,
    ) -> anyhow::Result<Option<RecordResponse>> {
        let mut may_sell = self.ration.is_settled();
        loop {
            if !may_sell {
                match terminal.check_order(&sale.order, TIME_LIMIT).await {
                    Ok(verdict) if verdict.is_granted() => may_sell = true,
                    Ok(verdict) => bail!("a first check is denied: {verdict:?}"),
                    Err(
                        ReadError::Unavailable(_)
                        | ReadError::Session(SessionError::Unavailable(_)),
                    ) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            if may_sell {
                match terminal.record_order(id, &sale.order, TIME_LIMIT).await {
                    Ok(answer) => return Ok(Some(answer)),
                    Err(WriteError::OutcomeUnknown { .. }) => visit.was_unknown = true,
                    Err(error) if may_pass(&error) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            if !customer.is_first || self.now() > customer.due + FIRST_SALE_TIME_MAX {
                return Ok(None);
            }
            self.env.sleep(CLERK_PAUSE).await;
        }
    }

    async fn settle(
        &self,
        terminal: &Terminal,
        (id, sale): (RequestId, &Sale),
        pumped: u32,
    ) -> anyhow::Result<()> {
        let pumping = self.country.size.customer_interval / PUMP_PART;
        self.env.sleep(pumping).await;
        let amount = sale.goods.decimals.amount(pumped);
        let lines = [SaleLine::new(Some(sale.goods.product), amount)];
        let (settlement, sold) = (terminal.new_request_id(), sale.order.recorded_as(id));
        let settle = || Box::pin(terminal.settle(settlement, &sold, &lines, TIME_LIMIT));
        let answer = self.until_known(settle).await?;
        ensure!(answer.settled, "a settlement is refused: {answer:?}");
        Ok(())
    }

    /// Repeats a write until it is answered.
    async fn until_known<T, Write>(&self, write: impl Fn() -> Write) -> Result<T, WriteError>
    where
        Write: Future<Output = Result<T, WriteError>>,
    {
        let give_up = self.country.size.end() + OVERTIME_MAX;
        loop {
            match write().await {
                Err(error) if may_pass(&error) && self.now() < give_up => {}
                ended => return ended,
            }
            self.env.sleep(CLERK_PAUSE).await;
        }
    }

    /// The steps of a sale that was granted.
    fn granted(&self, sale: &Sale, answer: &RecordResponse) -> anyhow::Result<u32> {
        if !sale.order.or_less {
            return Ok(sale.goods.steps);
        }
        let verdict = answer.verdict.as_ref().context("no verdict")?;
        let line = SaleLine::of_answer(&verdict.lines).pop();
        Ok(sale
            .goods
            .decimals
            .steps(line.context("no line")?.quantity)?)
    }

    fn today(&self) -> anyhow::Result<Date> {
        let now = Timestamp::from_millisecond(self.env.unix_ms())?;
        Ok(self.holders.program().zone().to_datetime(now).date())
    }

    fn now(&self) -> Duration {
        self.env.monotonic().saturating_sub(self.start)
    }

    async fn until(&self, at: Duration) {
        sleep_until(&self.env, self.start + at).await;
    }
}

/// Returns at once if this monotonic time has passed.
pub(crate) async fn sleep_until(env: &Env, at: Duration) {
    let early = at.saturating_sub(env.monotonic());
    if !early.is_zero() {
        env.sleep(early).await;
    }
}

/// Whether load or a lost node explains the error.
const fn may_pass(error: &WriteError) -> bool {
    matches!(
        error,
        WriteError::OutcomeUnknown { .. }
            | WriteError::Unavailable(_)
            | WriteError::Session(SessionError::Unavailable(_))
    )
}

/// Reports that this process is ready, and returns the start in monotonic time. From then on, the process ends with its parent.
fn read_start(env: &Env) -> anyhow::Result<Duration> {
    println!("ready");
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let start_ms: i64 = line.trim().parse().context("no start was given")?;
    thread::spawn(|| {
        let _closed = io::copy(&mut io::stdin(), &mut io::sink());
        process::exit(1);
    });
    let early_ms = (start_ms - env.unix_ms()).max(0).cast_unsigned();
    Ok(env.monotonic() + Duration::from_millis(early_ms))
}

fn allow_files(terminals: u64) -> anyhow::Result<()> {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    ensure!(
        maximum.is_none_or(|files| files >= terminals + OTHER_FILES),
        "a process may not open {terminals} connections: lower --terminals-per-generator"
    );
    let current = maximum;
    Ok(setrlimit(Resource::Nofile, Rlimit { current, maximum })?)
}
