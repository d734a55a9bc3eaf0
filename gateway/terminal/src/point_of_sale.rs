//! Selling: online if a gateway answers, on paper if none does.
//!
//! After an attempt that found no gateway, the next sales go on paper at once; see [`limits::OUTAGE_BELIEVED`].
//!
//! Invariant: a sale has one request id. If the outcome of the online sale is unknown, the slip has the same id: if the
//! sale was recorded, the slip is a duplicate; if not, the slip records it. A request that a gateway refused as wrong
//! is never sold on paper, and a revoked device or a suspended site does not fall back on paper until a gateway has accepted it again.
//! Every new slip passes the stored rule in `write_slip`.

mod ban;
mod earlier;
mod line;
mod open_sales;
mod settle;
mod upload;
mod void;

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_client::{
    IdShapeError, NationalId, Order, PaperSale, ReadError, Rejection, SaleLine, SaleRequest,
    SessionError, SignedSlip, WriteError,
};
use quorate_link::{Env, SealError, SealingKey};
use quorate_proto::{
    ids::{ProgramId, RequestId},
    status::ErrorReason,
    time::{timestamp, unix_ms},
    v1::{DenialReason, ProgramSummary, RecordResponse, RulePeriod, Verdict},
};

use crate::{
    clock::{KnownClock, Reading, time_for_ids},
    history::watch_history,
    journal::{JournalError, SharedJournal},
    limits,
    memory::Memory,
    online::Online,
    own_sale::OwnSale,
    programs::KnownProgram,
    rules::{KnownRules, Objection, Review},
    slips::Slips,
    undo::{UndoError, UndoState},
};
pub use settle::HandedOver;
use upload::Upload;

/// The result of selling.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "callers match on the response")]
pub enum Sold {
    /// A gateway answered. Hand over the goods only if the answer [is granted](RecordResponse::is_granted).
    Online(RecordResponse),
    /// No gateway answered: a slip is in the journal.
    OnPaper(PaperReceipt),
}

/// A sale on paper.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PaperReceipt {
    /// Names the sale.
    pub request_id: RequestId,
    /// Of the slip.
    pub sequence: u64,
    /// Unix milliseconds, by the ledger's clock as far as it is known.
    pub sold_at_ms: i64,
    /// How far this machine's clock is ahead of it, milliseconds; 0 if it is right, or nothing is known.
    pub clock_ahead_ms: i64,
    /// Whether the clock is before the last answer, or later than it can be. The slip has that time, which must be corrected.
    pub is_time_wrong: bool,
    /// Why no gateway answered.
    pub cause: String,
    /// Whether the sale may have been recorded online as well. Uploading the slip resolves that.
    pub maybe_recorded: bool,
    /// Slips that are not uploaded yet, this one included.
    pub waiting: usize,
}

/// Why nothing was sold.
#[derive(Debug, thiserror::Error)]
pub enum SellError {
    /// A gateway refused the request as wrong, or would by what the journal knows of the program. Nothing was recorded.
    #[error(transparent)]
    Refused(WriteError),
    /// The ledger could not decide, and would deny the sale by what this terminal knows. To sell all the same, repeat the call with
    /// [`Order::override_stored_rule`] and a new request id.
    #[error("{} ({cause})", in_words(objections))]
    Objected {
        /// At least one.
        objections: Vec<Objection>,
        /// Why the terminal has decided by itself.
        cause: String,
    },
    /// No gateway answered, and the ID is not valid.
    #[error("no gateway answers, and this is not a valid ID: {0}")]
    Shape(#[from] IdShapeError),
    /// No gateway answered, and this terminal has no key to seal IDs with.
    #[error(
        "no gateway answers, and this terminal has no sealing key: log in once, or set `sealing_key` in the context"
    )]
    NoKey,
    /// The ID cannot be sealed.
    #[error(transparent)]
    Seal(#[from] SealError),
    /// The slip could not be stored, so the goods must not be handed over.
    #[error(transparent)]
    Journal(#[from] JournalError),
}

/// A terminal that sells online or on paper.
pub struct PointOfSale<O> {
    online: Arc<O>,
    journal: SharedJournal,
    /// Used until the first login brings a key.
    first_key: Option<SealingKey>,
    env: Env,
    /// The last upload that an online answer has started.
    upload: Mutex<Option<Upload>>,
}

impl<O: Online> PointOfSale<O> {
    /// A point of sale over `journal`. `first_key` seals IDs until a login brings a newer key.
    pub fn new(online: O, journal: SharedJournal, first_key: Option<SealingKey>, env: Env) -> Self {
        Self {
            online: Arc::new(online),
            journal,
            first_key,
            env,
            upload: Mutex::new(None),
        }
    }

    /// Its journal.
    pub const fn journal(&self) -> &SharedJournal {
        &self.journal
    }

    /// Its connection to the gateways.
    pub fn online(&self) -> &O {
        &self.online
    }

    /// Uploads all that waits, once; see [`hand_in`](crate::hand_in). Each online answer uploads only [a batch](limits::UPLOAD_BATCH),
    /// so call this when the shop closes.
    pub async fn hand_in(&self) -> crate::HandInReport {
        self.finish_upload().await;
        self.read_stopwatch();
        crate::hand_in(self.online(), &self.journal, &self.env, || {}).await
    }

    /// The cluster's default program, or, if no gateway answers within `patience`, the one that was the default when one last
    /// did. `None`: none is known.
    ///
    /// # Errors
    /// The gateways refuse this device.
    pub async fn default_program(
        &self,
        patience: Duration,
    ) -> Result<Option<ProgramId>, ReadError> {
        if !self.is_offline() {
            match self.keep_programs(self.connect(patience).await).await {
                Err(error @ ReadError::Session(SessionError::Rejected(_))) => return Err(error),
                Err(ReadError::Session(SessionError::Unavailable(outage))) => {
                    self.note_unavailable(&outage)
                }
                _ => {}
            }
        }
        Ok(self
            .journal
            .lock()
            .slips()
            .programs()
            .first()
            .map(|it| it.id))
    }

    /// The ID or card that was typed or scanned, by what the journal knows of the program; see [`NationalId::for_program`].
    #[must_use]
    pub fn id_for(&self, typed: &str, program: ProgramId, preferred_scheme: &str) -> NationalId {
        let journal = self.journal.lock();
        NationalId::for_program(typed, preferred_scheme, journal.slips().summary(program))
    }

    /// Applies the stored rule to an order, without a gateway; see [`Slips::review_order`]. A sale on paper is refused for
    /// each of its objections.
    #[must_use]
    pub fn review_order(&self, order: &Order, request_id: Option<RequestId>) -> Review {
        self.read_stopwatch();
        let (by, now_ms) = (self.online.identity(), self.env.unix_ms());
        self.journal
            .lock()
            .slips()
            .review_order(order, request_id, by, now_ms)
    }

    /// [`PointOfSale::review_order`] for a whole quantity of one product.
    #[must_use]
    pub fn review(&self, sale: &SaleRequest) -> Review {
        self.review_order(&sale.clone().into(), None)
    }

    /// Stores what an outage needs: the gateways' keys, the programs, and the rules of `program`. [`PointOfSale::sell_order`] does
    /// this after an online sale, once in [`limits::RULES_FRESH_MS`]; call it to be ready before the first.
    ///
    /// # Errors
    /// See [`ReadError`]: what was stored before stays.
    pub async fn prepare(&self, program: ProgramId, patience: Duration) -> Result<(), ReadError> {
        let mut programs = self
            .keep_programs(self.connect(patience).await)
            .await?
            .into_iter();
        if let Some(summary) = programs.find(|it| it.takes_lines() && it.id == program.as_str())
            && let Err(error) =
                self.journal
                    .lock()
                    .keep_summary(program, summary, self.online.card_keys())
        {
            tracing::warn!(%error, "cannot store the program");
        }
        let answer = match self
            .online
            .read_rules(program, self.on_this_line(patience))
            .await
        {
            Err(ReadError::Rejected(rejection)) => {
                self.note_rejection(&rejection);
                return Err(ReadError::Rejected(rejection));
            }
            answer => answer.inspect(|_| self.journal.lock().note_suspended(false))?,
        };
        self.end_outage();
        self.compare_clocks(answer.read_at.as_ref().and_then(unix_ms));
        let rules = KnownRules::new(answer, self.env.unix_ms());
        if let Err(error) = self.journal.lock().keep_rules(program, rules) {
            tracing::warn!(%error, "cannot store the rules");
        }
        Ok(())
    }

    /// Undoes the slip of `sale`, by a void with the id `request_id`. The decision is on disk before any gateway is asked. If
    /// none answers within `patience`, the next [`hand_in`](crate::hand_in) carries it out.
    ///
    /// # Errors
    /// See [`UndoError`]: the slip is as it was.
    pub async fn undo(
        &self,
        sale: RequestId,
        request_id: RequestId,
        patience: Duration,
    ) -> Result<UndoState, UndoError> {
        self.journal.lock().undo(sale, request_id)?;
        self.send_now(sale, patience).await;
        let state = self.journal.lock().slips().undo_state(sale);
        state.ok_or(UndoError::NoSlip)
    }

    /// Sells. `patience` is the wait for a gateway. From [`limits::ONLINE_PATIENCE`] on, it grows with the round trip of a slow line.
    /// Without a gateway, the next sales do not wait. The customer's waiting slips count first. After an online answer,
    /// a batch of what waits is uploaded in the background.
    ///
    /// With `or_less`, hand over no more than the verdict's line, or than that of the
    /// [slip](Slips::sold_lines), and then call [`PointOfSale::settle`].
    ///
    /// # Errors
    /// See [`SellError`]: nothing was sold.
    pub async fn sell_order(
        &self,
        request_id: RequestId,
        order: &Order,
        patience: Duration,
    ) -> Result<Sold, SellError> {
        let sale = &order.sale;
        self.read_stopwatch();
        self.refuse_undone(request_id)?;
        let alone =
            |cause: &str| self.sell_from_journal(request_id, order, cause.to_owned(), false);
        if self.was_sold_on_paper(request_id, order) {
            return alone("this request has a slip");
        }
        sale.require_check_digits().map_err(refused)?;
        if self.is_offline() {
            return alone("no gateway answered a moment ago");
        }
        let patience = self.connect(patience).await;
        if let Some(cause) = self
            .count_waiting_slips(request_id, order, patience)
            .await?
        {
            return alone(&cause);
        }
        let is_asked = self.note_asked(request_id, order);
        let error = match self.online.record_order(request_id, order, patience).await {
            Ok(recorded) => {
                self.end_outage();
                self.journal.lock().note_revoked(None);
                let reason = recorded.verdict.as_ref().map(Verdict::reason);
                self.journal
                    .lock()
                    .note_suspended(reason == Some(DenialReason::SiteSuspended));
                // A repeated answer has the time of the first one.
                let verdict = recorded.verdict.as_ref();
                let verdict = verdict.filter(|_| !recorded.repeated_answer);
                self.compare_clocks(verdict.and_then(|it| unix_ms(it.decided_at.as_ref()?)));
                if recorded.is_granted() {
                    // The settlement may still wait in the journal.
                    self.refuse_settled(request_id, order)?;
                }
                self.note_answer(request_id, order, &recorded);
                self.renew_rules(sale.program, &recorded).await;
                // The rules say how long it is remembered.
                self.remember(request_id, order, &recorded);
                self.watch_history().await;
                self.start_upload();
                return Ok(Sold::Online(recorded));
            }
            Err(error) => error,
        };
        let Some(maybe_recorded) = no_answer(&error) else {
            self.end_outage();
            if let WriteError::Rejected(rejection)
            | WriteError::Session(SessionError::Rejected(rejection)) = &error
            {
                self.note_rejection(rejection);
            }
            if is_asked {
                self.withdraw(request_id, order, false);
            }
            return Err(SellError::Refused(error));
        };
        let sold = self.sell_from_journal(request_id, order, error.to_string(), maybe_recorded);
        if is_asked && sold.is_err() {
            self.withdraw(request_id, order, maybe_recorded);
        } else if maybe_recorded && sold.as_ref().is_err_and(may_be_granted) {
            self.abandon(&order.recorded_as(request_id));
        }
        if let Some(outage) = ReadError::from(error).outage() {
            self.note_unavailable(outage);
        }
        sold
    }

    /// [`PointOfSale::sell_order`] for a whole quantity of one product.
    ///
    /// # Errors
    /// See [`SellError`]: nothing was sold.
    pub async fn sell(
        &self,
        request_id: RequestId,
        sale: &SaleRequest,
        patience: Duration,
    ) -> Result<Sold, SellError> {
        self.sell_order(request_id, &sale.clone().into(), patience)
            .await
    }

    /// Repeats the ledger's answer to this request, or else writes a slip.
    fn sell_from_journal(
        &self,
        request_id: RequestId,
        order: &Order,
        cause: String,
        maybe_recorded: bool,
    ) -> Result<Sold, SellError> {
        if let Some(answer) = self.earlier_answer(request_id, order)? {
            return Ok(Sold::Online(answer));
        }
        if !self.was_sold_on_paper(request_id, order) {
            self.refuse_suspended()?;
        }
        self.write_slip(request_id, order, cause, maybe_recorded)
            .map(Sold::OnPaper)
    }

    /// Writes a slip without asking a gateway. It is on disk when this returns:
    ///
    /// ```
    /// use quorate_client::{NationalId, Order, new_request_id};
    /// use quorate_proto::ids::ProgramId;
    /// use quorate_terminal::{Journal, PointOfSale, SharedJournal, file::DiskFile};
    /// # use quorate_client::{Connection, DeviceKey, Terminal, TerminalIdentity};
    /// # use quorate_link::{Env, SealingSecret, TlsClient, certs::CertificateAuthority};
    /// # use quorate_proto::ids::{DeviceId, SiteCode};
    ///
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let env = Env::system();
    /// # let tls = TlsClient::anonymous(CertificateAuthority::new("example")?.cert_pem().as_bytes(), &env)?;
    /// # // It is never dialled.
    /// # let gateways = ["gateway.invalid:7400".to_owned()];
    /// # let connection = Connection::open(&gateways, &tls, Default::default(), env.clone())?;
    /// # let (site, device) = (SiteCode::parse("11000001")?, DeviceId::parse("till-1")?);
    /// # let terminal = Terminal::new(connection, TerminalIdentity { site, device, key: DeviceKey::generate(&env) });
    /// # let sealing_key = SealingSecret::from_bytes(&[7; 32]).public().clone();
    /// # let directory = tempfile::tempdir()?;
    /// # let path = directory.path().join("till-1.journal");
    /// let (journal, _) = Journal::open(Box::new(DiskFile::open(&path)?))?;
    /// let till = PointOfSale::new(terminal, SharedJournal::new(journal), Some(sealing_key), env.clone());
    /// let citizen = NationalId::new(NationalId::KR_RRN, "850504-1991415");
    /// let order = Order::single(citizen, ProgramId::parse("mask")?, "2".parse()?);
    /// let receipt = till.sell_order_on_paper(new_request_id(&env), &order, "no network".to_owned(), false)?;
    ///
    /// // After a restart, the slip still waits for its upload.
    /// drop(till);
    /// let (journal, _) = Journal::open(Box::new(DiskFile::open(&path)?))?;
    /// assert_eq!(journal.slips().waiting(), 1);
    /// assert!(journal.slips().find(receipt.request_id).is_some());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// The sale must pass [the stored rule](PointOfSale::review_order). If it does not, and is `maybe_recorded`, it is taken back. With `or_less`, the slip has
    /// as much as can be left of the ration, and is [held](Slips::is_held) for its settlement.
    ///
    /// # Errors
    /// See [`SellError`]: nothing was sold.
    pub fn sell_order_on_paper(
        &self,
        request_id: RequestId,
        order: &Order,
        cause: String,
        maybe_recorded: bool,
    ) -> Result<PaperReceipt, SellError> {
        let written = self.write_slip(request_id, order, cause, maybe_recorded);
        if maybe_recorded && written.as_ref().is_err_and(may_be_granted) {
            self.abandon(&order.recorded_as(request_id));
        }
        written
    }

    /// [`PointOfSale::sell_order_on_paper`] for a whole quantity of one product.
    ///
    /// # Errors
    /// See [`SellError`]: nothing was sold.
    pub fn sell_on_paper(
        &self,
        request_id: RequestId,
        sale: &SaleRequest,
        cause: String,
        maybe_recorded: bool,
    ) -> Result<PaperReceipt, SellError> {
        self.sell_order_on_paper(request_id, &sale.clone().into(), cause, maybe_recorded)
    }

    fn write_slip(
        &self,
        request_id: RequestId,
        order: &Order,
        cause: String,
        maybe_recorded: bool,
    ) -> Result<PaperReceipt, SellError> {
        let (sale, by) = (&order.sale, self.online.identity());
        self.refuse_revoked()?;
        self.refuse_undone(request_id)?;
        self.refuse_settled(request_id, order)?;
        self.read_stopwatch();
        let mut journal = self.journal.lock();
        let slips = journal.slips();
        let clock = slips.clock();
        let now_ms = self.env.unix_ms();
        let time = slips.ledger_time(now_ms);
        let clock_ahead_ms = clock.map_or(0, |clock| clock.ahead_at(now_ms));
        let answered_at_ms = clock.map(|clock| clock.answered_at_ms);
        let sold_at_ms = time.impossible_ms.unwrap_or(time.now_ms);
        sale.citizen.check_shape(time_for_ids(time.now_ms))?;
        self.refuse_other_slip(slips, request_id, order)?;
        let written = slips.find(request_id).map(|it| it.slip.message());
        let memory = Memory::of(slips, sale.program, &sale.citizen, Some(request_id), by);
        let lines = match written {
            Some(slip) => SaleLine::of_messages(&slip.lines),
            None => {
                sale.require_check_digits().map_err(refused)?;
                let decision = slips.decide(order, &memory, time);
                let lines = decision.lines.map_err(refused)?;
                let mut objections = decision.review.objections;
                let suspended = Objection::Closed(DenialReason::SiteSuspended);
                if slips.is_suspended() && !objections.contains(&suspended) {
                    objections.insert(0, suspended);
                }
                if !objections.is_empty() && !order.override_stored_rule {
                    return Err(SellError::Objected { objections, cause });
                }
                // A program in the older form would reject a slip with lines.
                slips.summary(sale.program).map_or_else(Vec::new, |_| lines)
            }
        };
        let paper = PaperSale {
            request_id,
            sequence: written.map_or(slips.next_sequence(), |it| it.sequence),
            sold_at_ms,
            answered_at_ms,
            sale: sale.clone(),
        };
        let key = self.sealing_key(slips)?;
        let slip = SignedSlip::write_lines(&paper, &lines, order.exception, by, &key, &self.env)?;
        if written.is_none() {
            let visit = memory.on_paper(&slip.lines(), time.now_ms);
            let own = OwnSale {
                is_on_paper: true,
                // The online attempt stays open if the power fails before the slip is written.
                sealed: slips.sealed_id(request_id),
                ..OwnSale::open(sale.program, &lines, time.now_ms)
            };
            self.make_way(&mut journal, request_id, order)?;
            journal.keep_visit(request_id, visit)?;
            if order.or_less {
                journal.keep_sale(request_id, own)?;
            }
        }
        journal.add_slip(slip)?;
        Ok(PaperReceipt {
            request_id,
            sequence: paper.sequence,
            sold_at_ms,
            clock_ahead_ms,
            is_time_wrong: time.impossible_ms.is_some(),
            cause,
            maybe_recorded,
            waiting: journal.slips().waiting(),
        })
    }

    fn sealing_key(&self, slips: &Slips) -> Result<SealingKey, SellError> {
        let stored = || slips.key().or(self.first_key.as_ref()).cloned();
        self.online
            .sealing_key()
            .or_else(stored)
            .ok_or(SellError::NoKey)
    }

    /// Stores a sale or a refusal for the next outage, unless the sale was undone or settled since.
    fn remember(&self, request_id: RequestId, order: &Order, recorded: &RecordResponse) {
        let is_closed = recorded.undone_at.is_some() || recorded.settled_at.is_some();
        let Some(mut verdict) = recorded.verdict.clone().filter(|_| !is_closed) else {
            return;
        };
        verdict
            .decided_at
            .get_or_insert_with(|| timestamp(self.env.unix_ms()));
        let made = self.make_way(&mut self.journal.lock(), request_id, order);
        if let Err(error) = made {
            tracing::warn!(%error, "in an outage, this visit is not remembered");
        }
        let (is_sold, by) = (recorded.is_granted(), self.online.identity());
        self.journal
            .lock()
            .note_verdict(request_id, order, &verdict, is_sold, by);
    }

    /// Goods that are handed over under the id of an undone slip would never count.
    fn refuse_undone(&self, request_id: RequestId) -> Result<(), SellError> {
        if !self.journal.lock().slips().is_taken_back(request_id) {
            return Ok(());
        }
        Err(conflict("the slip with this request id was undone"))
    }

    /// Nor would goods that are handed over after this terminal has said how many were.
    fn refuse_settled(&self, request_id: RequestId, order: &Order) -> Result<(), SellError> {
        let journal = self.journal.lock();
        let slips = journal.slips();
        // A slip may have taken the place of the settlement.
        let is_closed = order.or_less && slips.own_sale(request_id).is_some_and(|it| !it.is_open);
        let settlement = slips.settlement(request_id);
        if is_closed || settlement.is_some_and(|it| !it.is_refused()) {
            return Err(conflict(
                "the sale with this request id was settled: hand over nothing more",
            ));
        }
        Ok(())
    }

    async fn keep_programs(&self, patience: Duration) -> Result<Vec<ProgramSummary>, ReadError> {
        let programs = self.online.read_programs(patience).await;
        if let Err(ReadError::Session(SessionError::Rejected(rejection))) = &programs {
            self.note_rejection(rejection);
        }
        let programs = programs?;
        if let Err(error) = self
            .journal
            .lock()
            .keep_programs(KnownProgram::all_of(&programs))
        {
            tracing::warn!(%error, "cannot store the programs");
        }
        Ok(programs)
    }

    /// Lets the settled slips wait again if the cluster may have lost them.
    async fn watch_history(&self) {
        let watched = watch_history(
            self.online(),
            &self.journal,
            &self.env,
            limits::RULES_PATIENCE + self.round_trip(),
        );
        if let Err(error) = watched.await {
            tracing::info!(%error, "the cluster's history is asked for later");
        }
    }

    /// Reads the rules again if they are old, or if another rule than the stored one has decided a sale.
    async fn renew_rules(&self, program: ProgramId, recorded: &RecordResponse) {
        let verdict = recorded.verdict.as_ref();
        let is_current = |rules: &KnownRules| {
            let decided_at_ms = verdict.and_then(|it| unix_ms(it.decided_at.as_ref()?));
            let stored = decided_at_ms.and_then(|at_ms| rules.period_at(at_ms));
            let is_same = |(stored, verdict): (&RulePeriod, &Verdict)| {
                stored.rule_version == verdict.rule_version
            };
            rules.is_fresh(self.env.unix_ms()) && stored.zip(verdict).is_none_or(is_same)
        };
        if self
            .journal
            .lock()
            .slips()
            .rules(program)
            .is_some_and(is_current)
        {
            return;
        }
        if let Err(error) = self
            .prepare(program, limits::RULES_PATIENCE + self.round_trip())
            .await
        {
            tracing::info!(%error, "the rules are read after the next sale");
        }
    }

    /// Compares this machine's clock with the time of a decision, for the next outage. A slip that is dated last week would
    /// leave this week's ration untouched.
    fn compare_clocks(&self, decided_at_ms: Option<i64>) {
        let Some(decided_at_ms) = decided_at_ms else {
            return;
        };
        let clock = KnownClock::of_answer(self.env.unix_ms(), decided_at_ms);
        if clock.ahead_ms != 0 {
            let ahead_seconds = clock.ahead_ms / 1000;
            tracing::warn!(
                ahead_seconds,
                "this machine's clock is wrong: set it right before an online sale, not during an outage; until then, paper sales get the time of the cluster"
            );
        }
        let reading = Reading::of(&self.env);
        let mut journal = self.journal.lock();
        journal.note_clock(clock);
        journal.start_stopwatch(decided_at_ms, reading);
    }

    fn read_stopwatch(&self) {
        self.journal.lock().read_stopwatch(Reading::of(&self.env));
    }
}

fn in_words(objections: &[Objection]) -> String {
    let texts: Vec<_> = objections.iter().map(ToString::to_string).collect();
    texts.join("; ")
}

/// Whether the ledger may have granted a sale that gets no slip for this reason: it knows more than the terminal, and a ban may have
/// been lifted.
const fn may_be_granted(error: &SellError) -> bool {
    matches!(
        error,
        SellError::Objected { .. } | SellError::Refused(WriteError::Session(_))
    )
}

const fn refused(rejection: Rejection) -> SellError {
    SellError::Refused(WriteError::Rejected(rejection))
}

fn conflict(message: &str) -> SellError {
    refused(Rejection::new(ErrorReason::RequestIdConflict, message))
}

/// `Some` if there was no answer: whether the sale may have been recorded. `None` if the request was refused.
fn no_answer(error: &WriteError) -> Option<bool> {
    match error {
        WriteError::Rejected(_) | WriteError::Session(SessionError::Rejected(_)) => None,
        // The gateways answer, but not this device: a slip would evade its limit.
        WriteError::Unavailable(outage) if outage.reason == Some(ErrorReason::TooManyLookups) => {
            None
        }
        WriteError::Session(SessionError::Unavailable(_) | SessionError::Malformed(_))
        | WriteError::Unavailable(_) => Some(false),
        WriteError::OutcomeUnknown { .. } => Some(true),
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::Outage;

    use super::*;

    #[test]
    fn a_device_with_too_many_lookups_does_not_sell_on_paper() {
        let error = |reason| {
            WriteError::Unavailable(Outage {
                reason: Some(reason),
                message: String::new(),
                attempts: 1,
                retry_after: None,
            })
        };
        assert_eq!(no_answer(&error(ErrorReason::TooManyLookups)), None);
        assert_eq!(no_answer(&error(ErrorReason::Overloaded)), Some(false));
    }
}
