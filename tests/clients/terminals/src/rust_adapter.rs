//! The adapter of the Rust terminal: a clerk at a [`PointOfSale`].

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use anyhow::Context as _;
use quorate_client::{Context, NationalId, Order, RecordedSale, SaleLine, Terminal};
use quorate_link::{BoxFuture, Clock, Env};
use quorate_proto::{
    ids::{ProductId, ProgramId, RequestId},
    quantity::Amount,
};
use quorate_terminal::{
    HandedOver, PointOfSale, Settling, SharedJournal, Sold, UndoState, limits::ONLINE_PATIENCE,
};

use crate::protocol::{Answer, Command, Problem, Request};

/// Less than the driver waits for an answer.
const UPLOAD_TIME_MAX: Duration = Duration::from_secs(60);

/// How the terminal says that it has checked a customer, and has subtracted a waiting slip from the answer.
const SUBTRACTED: &str = "is not in the ledger yet";

/// Answers the commands on stdin until it ends.
///
/// # Errors
/// A line is no command.
pub fn serve() -> anyhow::Result<()> {
    let clock = Arc::new(ShiftedClock {
        real: Env::system().clock,
        ahead_ms: AtomicI64::new(0),
        skipped_ms: AtomicI64::new(0),
    });
    let env = Env {
        clock: clock.clone(),
        ..Env::system()
    };
    // The runtime has threads of its own, so connections stay alive while this one waits for input.
    let runtime = tokio::runtime::Runtime::new()?;
    let mut clerk = None;
    for line in io::stdin().lines() {
        let request: Request = serde_json::from_str(&line?)?;
        clock
            .ahead_ms
            .store(request.clock_ahead_ms, Ordering::Relaxed);
        clock
            .skipped_ms
            .store(request.skipped_ms, Ordering::Relaxed);
        let timeout = request.timeout_ms.map(Duration::from_millis);
        let answer = runtime.block_on(async {
            if let Command::Open {
                context, product, ..
            } = &request.command
            {
                clerk = Some(Clerk::at(context, product.parse()?, &env)?);
            }
            let clerk = clerk.as_ref().context("the terminal is not open")?;
            clerk.obey(request.command, timeout).await
        });
        let answer = answer.unwrap_or_else(|error| Answer {
            error: Some(format!("{error:#}")),
            ..Answer::default()
        });
        // A test runner may have begun a line.
        println!("\n{}", serde_json::to_string(&answer)?);
    }
    Ok(())
}

struct Clerk {
    till: PointOfSale<Terminal>,
    program: ProgramId,
    product: ProductId,
    scheme: String,
    journal: PathBuf,
    env: Env,
}

impl Clerk {
    fn at(context: &Path, product: ProductId, env: &Env) -> anyhow::Result<Self> {
        let context = Context::read(context)?;
        // The connection keeps the real clock, by which certificates are issued.
        let terminal = context.builder()?.build(context.terminal()?)?;
        let journal = context.journal()?;
        Ok(Self {
            till: PointOfSale::new(terminal, SharedJournal::open(&journal)?, None, env.clone()),
            program: context.program()?,
            product,
            scheme: context.value.id_scheme,
            journal,
            env: env.clone(),
        })
    }

    async fn obey(&self, command: Command, given: Option<Duration>) -> anyhow::Result<Answer> {
        let timeout = given.unwrap_or(ONLINE_PATIENCE);
        match command {
            Command::Open { .. } => {
                self.prepare(timeout).await;
                return Ok(Answer {
                    takes_request_ids: true,
                    ..Answer::default()
                });
            }
            Command::Order {
                request,
                customer,
                quantity,
                or_less,
                haste: _,
            } => {
                let mut order = order_of(
                    self.id(&customer),
                    self.program,
                    self.product,
                    quantity.parse()?,
                );
                if or_less {
                    (order.lines, order.or_less) = (order.all_lines(), true);
                }
                return self.order(request.parse()?, &order, timeout).await;
            }
            Command::Settle { sale, quantity } => {
                return self.settle(sale.parse()?, &quantity, timeout).await;
            }
            Command::Finish { customer, quantity } => {
                let id = self.id(&customer);
                let found = self.till.find_open_sales(&id, self.program, timeout).await;
                let Ok([open]) = found.as_deref() else {
                    return Ok(refused(format!("not one open sale: {found:?}")));
                };
                self.till.take_over(open, &id)?;
                return self.settle(open.sale, &quantity, timeout).await;
            }
            Command::Undo { sale, customer } => {
                return self.undo(sale.parse()?, self.id(&customer), timeout).await;
            }
            Command::HandIn => {
                self.prepare(timeout).await;
                if timeout >= ONLINE_PATIENCE {
                    // A handshake that a fault has held up delays uploads, as one at a busy gateway does.
                    self.env
                        .sleep(self.till.online().upload_delay().min(UPLOAD_TIME_MAX))
                        .await;
                }
                // An upload has a long timeout of its own. It may be cancelled at any point.
                if let Ok(report) = self
                    .env
                    .timeout(given.unwrap_or(UPLOAD_TIME_MAX), self.till.hand_in())
                    .await
                {
                    eprintln!("{report:?}");
                }
            }
            Command::Save { file } => drop(fs::copy(&self.journal, file)?),
            Command::HandInFile { file } => {
                let copy = self.journal.with_file_name("handed-in.journal");
                fs::copy(file, &copy)?;
                let journal = SharedJournal::open(copy)?;
                let online = self.till.online();
                let report = quorate_terminal::hand_in(online, &journal, &self.env, || {}).await;
                anyhow::ensure!(report.waiting == 0, "{report:?}");
            }
            Command::Look => return Ok(self.look()),
        }
        Ok(Answer::default())
    }

    async fn prepare(&self, timeout: Duration) {
        if let Err(error) = self.till.prepare(self.program, timeout).await {
            eprintln!("going on with what the journal has: {error}");
        }
    }

    async fn order(
        &self,
        sale: RequestId,
        order: &Order,
        timeout: Duration,
    ) -> anyhow::Result<Answer> {
        let (on_paper, checked) = match self.till.sell_order(sale, order, timeout).await {
            Err(error) => {
                let why = error.to_string();
                return Ok(Answer {
                    checked: why.contains(SUBTRACTED),
                    barred: why.contains("suspended"),
                    ..refused(why)
                });
            }
            Ok(Sold::Online(answer)) if !answer.is_granted() => {
                return Ok(Answer {
                    checked: true,
                    ..refused("denied")
                });
            }
            Ok(Sold::Online(_)) => (false, true),
            Ok(Sold::OnPaper(receipt)) => (true, receipt.cause.contains(SUBTRACTED)),
        };
        let lines = self.till.journal().lock().slips().sold_lines(sale);
        let line = lines.and_then(|mut it| it.pop()).context("no line")?;
        Ok(Answer {
            sale: Some(sale.to_string()),
            granted: Some(line.quantity.to_string()),
            on_paper,
            checked,
            ..Answer::default()
        })
    }

    async fn settle(
        &self,
        sale: RequestId,
        quantity: &str,
        timeout: Duration,
    ) -> anyhow::Result<Answer> {
        let lines = vec![SaleLine::new(None, quantity.parse()?)];
        let handed = HandedOver::new(sale, self.program, None, lines);
        Ok(
            match self.till.settle(self.request_id(), &handed, timeout).await {
                Ok(Settling::Answered(answer)) if !answer.settled => {
                    refused(answer.refusal().text())
                }
                Ok(_) => Answer::default(),
                Err(error) => refused(error),
            },
        )
    }

    async fn undo(
        &self,
        sale: RequestId,
        citizen: NationalId,
        timeout: Duration,
    ) -> anyhow::Result<Answer> {
        let sale = RecordedSale {
            citizen,
            program: self.program,
            request_id: sale,
        };
        let state = self.till.undo_sale(&sale, self.request_id(), timeout).await;
        Ok(match state {
            Ok(UndoState::Refused(refusal)) => refused(refusal.text()),
            Ok(_) => Answer::default(),
            Err(error) => refused(error),
        })
    }

    fn look(&self) -> Answer {
        let journal = self.till.journal().lock();
        let slips = journal.slips();
        let problems = slips.problems().into_iter().map(|it| Problem {
            sale: Some(it.sale.to_string()),
            text: it.to_string(),
        });
        Answer {
            open: slips
                .open_sales()
                .iter()
                .map(|it| it.sale.to_string())
                .collect(),
            waiting: slips.all_waiting(),
            problems: problems.collect(),
            ..Answer::default()
        }
    }

    fn id(&self, typed: &str) -> NationalId {
        self.till.id_for(typed, self.program, &self.scheme)
    }

    fn request_id(&self) -> RequestId {
        self.till.online().new_request_id()
    }
}

/// An order of one product that a program of either form takes.
pub(crate) fn order_of(
    citizen: NationalId,
    program: ProgramId,
    product: ProductId,
    quantity: Amount,
) -> Order {
    let mut order = Order::single(citizen, program, quantity);
    order.sale.product = Some(product);
    order
        .lines
        .iter_mut()
        .for_each(|it| it.product = Some(product));
    order
}

fn refused(why: impl ToString) -> Answer {
    Answer {
        refused: Some(why.to_string()),
        ..Answer::default()
    }
}

/// The real clock, which the driver sets and moves forward.
struct ShiftedClock {
    real: Arc<dyn Clock>,
    ahead_ms: AtomicI64,
    skipped_ms: AtomicI64,
}

impl Clock for ShiftedClock {
    fn unix_ms(&self) -> i64 {
        self.real.unix_ms() + self.ahead_ms.load(Ordering::Relaxed)
    }

    fn monotonic(&self) -> Duration {
        self.real.monotonic()
    }

    fn since_boot(&self) -> Option<Duration> {
        let skipped_ms = self.skipped_ms.load(Ordering::Relaxed).unsigned_abs();
        Some(self.real.since_boot()? + Duration::from_millis(skipped_ms))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.real.sleep(duration)
    }
}
