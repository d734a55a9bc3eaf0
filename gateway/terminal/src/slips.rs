//! The slips of a journal, as all its records together describe them. Pure.
//!
//! State owned: the slips in the order in which they were written, which of them are undone, the last sequence, and what is
//! kept for an outage: the gateways' key, programs and rules. Invariants: a slip is listed once, however often it was written, as it
//! was written last; its first outcome stays, and a slip that is undone stays so, until the cluster may have lost them.

use std::{
    collections::{BTreeMap, HashMap},
    sync::LazyLock,
    time::Duration,
};

use quorate_client::{SaleLine, SaleRequest, SignedSlip, TerminalIdentity};
use quorate_link::SealingKey;
use quorate_proto::{
    ids::{HistoryId, ProgramId, RequestId},
    time::unix_ms,
    v1::{DenialReason, Line, ProgramSummary, RulePeriod, SealedCitizen},
};

use crate::{
    clock::{Elapsed, KnownClock, LedgerTime, Reading, Stopwatch},
    frame::scan,
    limits::{SETTLED_KEPT, SETTLED_KEPT_MS, UPLOAD_BATCH},
    memory::Memory,
    orders::Orders,
    own_sale::{OpenSale, OwnSale},
    programs::KnownProgram,
    record::{FORMAT_PLAIN, Record, Settled},
    resend::{self, Resend},
    rules::KnownRules,
    settlement::Settlement,
    stored_void::StoredVoid,
    undo::{Undo, UndoState},
    visit::Visit,
};

/// The state that results from all records of a journal.
#[derive(Debug, Default)]
pub struct Slips {
    entries: Vec<Entry>,
    by_request: HashMap<RequestId, usize>,
    key: Option<SealingKey>,
    last_sequence: u64,
    waiting: usize,
    outage_ms: Option<i64>,
    revoked_key: Option<[u8; 32]>,
    is_suspended: bool,
    round_trip: Duration,
    clock: Option<KnownClock>,
    /// Not durable.
    stopwatch: Option<Stopwatch>,
    /// By the request id of the sale.
    undos: HashMap<RequestId, Undo>,
    programs: Vec<KnownProgram>,
    rules: BTreeMap<ProgramId, KnownRules>,
    /// `None`: format 1, or an empty journal.
    format: Option<u8>,
    history: Option<HistoryId>,
    /// By the request id of the sale.
    resends: HashMap<RequestId, Resend>,
    orders: Orders,
}

/// One slip.
#[derive(Clone, Debug)]
pub struct Entry {
    /// As it was written.
    pub slip: SignedSlip,
    /// Its final outcome; `None`: it waits. It stays while the slip is [sent again](Slips::resend).
    pub settled: Option<Settled>,
    /// The last rejection of a slip that waits: it will be uploaded again.
    pub refused: Option<Settled>,
    /// Why the last upload brought no answer. Not durable.
    pub last_error: Option<String>,
}

impl Slips {
    /// The slips in the bytes of a journal, for a program that only looks while another may have it open.
    #[must_use]
    pub fn from_journal(bytes: &[u8]) -> Self {
        let mut slips = Self::default();
        let bodies = scan(bytes).bodies.into_iter();
        let records = bodies.filter_map(|body| Record::from_body(&bytes[body]));
        records.for_each(|record| slips.apply(record));
        slips
    }

    /// Every slip, the oldest first.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// The number of slips that [wait](Self::waits).
    #[must_use]
    pub const fn waiting(&self) -> usize {
        self.waiting
    }

    /// Whether the slip of this sale waits: for its final outcome, to be undone, or to be sent again.
    #[must_use]
    pub fn waits(&self, request_id: RequestId) -> bool {
        if self.resend(request_id) == Some(Resend::Waiting) {
            return true;
        }
        match self.undos.get(&request_id) {
            Some(undo) => undo.answer.is_none(),
            None => self.find(request_id).is_some_and(|it| it.settled.is_none()),
        }
    }

    /// The slips that must be uploaded, the oldest first.
    pub fn open(&self) -> impl Iterator<Item = &SignedSlip> {
        let open = self.entries.iter().filter(|entry| {
            let sale = entry.slip.request_id();
            match self.resend(sale) {
                Some(resend) => resend == Resend::Waiting,
                None => entry.settled.is_none() && self.waits(sale),
            }
        });
        open.map(|entry| &entry.slip)
    }

    /// The history under which the slips were settled. `None`: no gateway has named one yet.
    #[must_use]
    pub const fn history(&self) -> Option<HistoryId> {
        self.history
    }

    /// What became of the slip of this sale after the cluster's history had changed.
    #[must_use]
    pub fn resend(&self, request_id: RequestId) -> Option<Resend> {
        self.resends.get(&request_id).copied()
    }

    /// The sales whose slip or void waits to be sent again, the oldest first.
    pub fn resending(&self) -> impl Iterator<Item = RequestId> {
        let sales = self.entries.iter().map(|entry| entry.slip.request_id());
        sales.filter(|sale| self.is_resending(*sale))
    }

    /// The online sales whose settlement or void waits to be sent again.
    pub fn resending_corrections(&self) -> impl Iterator<Item = RequestId> {
        let sales = self.orders.corrections.keys().copied();
        sales.filter(|sale| self.orders.waits(*sale))
    }

    /// The sales of which a settlement, or the void of an online sale, waits.
    pub fn waiting_corrections(&self) -> impl Iterator<Item = RequestId> {
        let sales = self
            .orders
            .settlements
            .keys()
            .chain(self.orders.voids.keys());
        sales.copied().filter(|sale| self.orders.waits(*sale))
    }

    pub(crate) fn has_anything_to_resend(&self) -> bool {
        let Orders {
            settlements,
            voids,
            corrections,
            ..
        } = &self.orders;
        self.entries.len() + settlements.len() + voids.len() + corrections.len() > 0
    }

    pub(crate) const fn orders(&self) -> &Orders {
        &self.orders
    }

    pub(crate) fn drop_old_corrections(&mut self, now_ms: i64) {
        for sale in self.orders.old_corrections(now_ms) {
            self.orders.corrections.remove(&sale);
        }
    }

    fn is_resending(&self, sale: RequestId) -> bool {
        matches!(self.resend(sale), Some(Resend::Waiting | Resend::VoidOnly)) && self.waits(sale)
    }

    /// The slip of this sale.
    #[must_use]
    pub fn find(&self, request_id: RequestId) -> Option<&Entry> {
        self.entries.get(*self.by_request.get(&request_id)?)
    }

    /// The decision to undo the slip of this sale.
    #[must_use]
    pub fn undo(&self, request_id: RequestId) -> Option<&Undo> {
        self.undos.get(&request_id)
    }

    /// How far it has come; `None`: the slip is not to be undone.
    #[must_use]
    pub fn undo_state(&self, request_id: RequestId) -> Option<UndoState> {
        let entry = self.find(request_id)?;
        Some(self.undo(request_id)?.state(entry, self.resend(request_id)))
    }

    /// The programs when a gateway last answered, the default first.
    #[must_use]
    pub fn programs(&self) -> &[KnownProgram] {
        &self.programs
    }

    /// The first rule from this time on that lets the site sell. A closed day has no limits.
    pub(crate) fn open_period_from(&self, program: ProgramId, at_ms: i64) -> Option<&RulePeriod> {
        self.rules(program)?.answer.periods.iter().find(|period| {
            let end_ms = period.end.as_ref().and_then(unix_ms);
            period.closed() == DenialReason::Unspecified && end_ms > Some(at_ms)
        })
    }

    /// Whether the customer of this sale has goods on a slip that waits, and that the ledger may therefore not count.
    #[must_use]
    pub fn has_waiting_slip_of(&self, sale: &SaleRequest, by: &TerminalIdentity) -> bool {
        Memory::of(self, sale.program, &sale.citizen, None, by).has_uncounted_slip()
    }

    /// A program that takes lines, as it was when a gateway last answered. `None` for any other.
    #[must_use]
    pub fn summary(&self, program: ProgramId) -> Option<&ProgramSummary> {
        self.orders.summaries.get(&program)
    }

    /// The summary by which sales are read. Journals store none for a program in the older form, so that one has no products, schemes
    /// or exceptions.
    pub(crate) fn described(&self, program: ProgramId) -> &ProgramSummary {
        static OLDER_FORM: LazyLock<ProgramSummary> = LazyLock::new(ProgramSummary::default);
        self.summary(program).unwrap_or(&OLDER_FORM)
    }

    /// The settlement of this sale, if it had to be stored.
    #[must_use]
    pub fn settlement(&self, sale: RequestId) -> Option<&Settlement> {
        self.orders.settlements.get(&sale)
    }

    /// Every stored settlement, in no particular order.
    pub fn settlements(&self) -> impl Iterator<Item = &Settlement> {
        self.orders.settlements.values()
    }

    /// The number of settlements that wait. They are not among [`Self::waiting`].
    #[must_use]
    pub fn settlements_waiting(&self) -> usize {
        self.settlements().filter(|it| it.answer.is_none()).count()
    }

    /// The number of slips, settlements and voids that wait.
    #[must_use]
    pub fn all_waiting(&self) -> usize {
        let voids = self.stored_voids().filter(|(_, void)| void.waits());
        self.waiting + self.settlements_waiting() + voids.count()
    }

    /// Whether the slip of a sale with `or_less` is held back for its settlement when this machine's clock shows `now_ms`; see
    /// [`PUMPING_MS`](crate::limits::PUMPING_MS).
    #[must_use]
    pub fn is_held(&self, sale: RequestId, now_ms: i64) -> bool {
        let is_unsent = |entry: &Entry| entry.settled.is_none() && entry.refused.is_none();
        let holds = |own: &OwnSale| own.holds_slip(self.ledger_time_ms(now_ms));
        self.own_sale(sale).is_some_and(holds)
            && self.find(sale).is_some_and(is_unsent)
            && self.undo(sale).is_none()
    }

    /// The sales with `or_less` that this terminal has not settled, the oldest first. One that another terminal has settled stays until
    /// it is settled here too, or is 35 days old.
    #[must_use]
    pub fn open_sales(&self) -> Vec<OpenSale> {
        let open = self.orders.sales.iter().filter(|(id, own)| {
            // A power cut may have come before its slip.
            let was_made = !own.is_on_paper || self.sealed_id(**id).is_some();
            own.is_open && was_made && !self.is_taken_back(**id) && self.settlement(**id).is_none()
        });
        let mut open: Vec<_> = open.filter_map(|(id, own)| own.listed(*id)).collect();
        open.sort_by_key(|it| it.at_ms);
        open
    }

    /// Whether the journal has the sealed ID of this sale, so that it can be settled without the ID.
    #[must_use]
    pub fn has_id_of(&self, sale: RequestId) -> bool {
        self.sealed_id(sale).is_some()
    }

    /// The program of a sale that has a slip, or that this terminal remembers.
    #[must_use]
    pub fn program_of(&self, sale: RequestId) -> Option<ProgramId> {
        let of_slip = self.find(sale).map(|entry| &entry.slip.message().program);
        let program = of_slip.or_else(|| Some(self.remembered(sale)?.0));
        program?.parse().ok()
    }

    /// The lines of such a sale.
    #[must_use]
    pub fn sold_lines(&self, sale: RequestId) -> Option<Vec<SaleLine>> {
        let of_slip = self.find(sale).map(|entry| entry.slip.lines());
        of_slip.or_else(|| Some(SaleLine::of_messages(self.remembered(sale)?.1)))
    }

    /// The program and the lines of a sale, but not of a refusal.
    fn remembered(&self, sale: RequestId) -> Option<(&String, &[Line])> {
        let own = self.own_sale(sale).map(|it| (&it.program, &it.lines[..]));
        let visit = self.visit(sale);
        let visit = visit.filter(|it| !it.lines.is_empty() || !it.granted.is_empty());
        own.or(visit.map(|it| (&it.program, &it.lines[..])))
    }

    pub(crate) fn sealed_id(&self, sale: RequestId) -> Option<SealedCitizen> {
        let of_slip = self.find(sale).map(|entry| entry.slip.sealed_citizen());
        of_slip.or_else(|| self.own_sale(sale)?.sealed.clone())
    }

    pub(crate) fn own_sale(&self, sale: RequestId) -> Option<&OwnSale> {
        self.orders.sales.get(&sale)
    }

    pub(crate) fn stored_void(&self, sale: RequestId) -> Option<&StoredVoid> {
        self.orders.voids.get(&sale)
    }

    pub(crate) fn stored_voids(&self) -> impl Iterator<Item = (RequestId, &StoredVoid)> {
        self.orders.voids.iter().map(|(sale, void)| (*sale, void))
    }

    /// Whether the journal has the clerk's decision to undo this sale.
    pub(crate) fn is_taken_back(&self, sale: RequestId) -> bool {
        self.undo(sale).is_some() || self.stored_void(sale).is_some()
    }

    pub(crate) fn visit(&self, sale: RequestId) -> Option<&Visit> {
        self.orders.visits.get(&sale)
    }

    pub(crate) fn visits(&self) -> impl Iterator<Item = (RequestId, &Visit)> {
        self.orders.visits.iter().map(|(id, visit)| (*id, visit))
    }

    pub(crate) fn card_keys(&self) -> &[[u8; 32]] {
        &self.orders.card_keys
    }

    pub(crate) fn period_at(&self, program: ProgramId, at_ms: i64) -> Option<&RulePeriod> {
        self.rules(program)?.period_at(at_ms)
    }

    /// The slips to upload, in two parts. Those of the second follow an earlier sale to their customer that may still be lowered or
    /// undone, and would be answered as over quota meanwhile.
    pub(crate) fn in_turn(&self, slips: Vec<SignedSlip>) -> (Vec<SignedSlip>, Vec<SignedSlip>) {
        let uploaded = slips.iter().map(SignedSlip::request_id);
        let settled = self.settlements().filter(|it| it.answer.is_none());
        let undone = self.undos.iter().filter(|(_, it)| it.answer.is_none());
        let voided = self.stored_voids().filter(|(_, it)| it.waits());
        let waiting = uploaded
            .filter(|sale| self.own_sale(*sale).is_some())
            .chain(settled.map(|it| it.sale))
            .chain(undone.map(|(sale, _)| *sale))
            .chain(voided.map(|(sale, _)| sale));
        let mut first_ms = HashMap::new();
        for visit in waiting.filter_map(|sale| self.visit(sale)) {
            let first_ms = first_ms.entry(&visit.tag).or_insert(visit.at_ms);
            *first_ms = visit.at_ms.min(*first_ms);
        }
        let follows = |visit: &Visit| first_ms.get(&visit.tag).is_some_and(|it| *it < visit.at_ms);
        slips
            .into_iter()
            .partition(|slip| !self.visit(slip.request_id()).is_some_and(follows))
    }

    /// The sales to upload after an online answer, when this machine's clock shows `now_ms`.
    pub(crate) fn next_batch(&self, now_ms: i64) -> Vec<RequestId> {
        if self.all_waiting() == 0 {
            return Vec::new();
        }
        // Corrections go first and the oldest slips next, so that no slip overtakes what makes room for it. Slips that are sent again
        // are mostly duplicates, and rejected ones may wait for weeks, so neither may hold up a new sale.
        let is_due = |sale| self.waits(sale) && !self.is_held(sale, now_ms);
        let due = self
            .entries
            .iter()
            .filter(|it| is_due(it.slip.request_id()));
        let mut due: Vec<_> = due.collect();
        due.sort_by_key(|it| {
            (
                it.refused.is_some(),
                it.settled.is_some() && self.is_resending(it.slip.request_id()),
            )
        });
        let corrections = self.waiting_corrections().filter(|sale| !self.waits(*sale));
        let slips = due.into_iter().map(|it| it.slip.request_id());
        corrections.chain(slips).take(UPLOAD_BATCH).collect()
    }

    /// The settlements that can be sent now.
    pub(crate) fn due_settlements(&self) -> Vec<Settlement> {
        let due = self
            .settlements()
            .filter(|it| it.answer.is_none() && !self.waits(it.sale));
        due.cloned().collect()
    }

    /// The gateways' newest key.
    #[must_use]
    pub const fn key(&self) -> Option<&SealingKey> {
        self.key.as_ref()
    }

    /// When a sale or an upload last found no gateway, Unix milliseconds; `None`: a gateway answered since.
    #[must_use]
    pub const fn outage_ms(&self) -> Option<i64> {
        self.outage_ms
    }

    pub(crate) const fn revoked_key(&self) -> Option<[u8; 32]> {
        self.revoked_key
    }

    pub(crate) const fn is_suspended(&self) -> bool {
        self.is_suspended
    }

    pub(crate) const fn round_trip(&self) -> Duration {
        self.round_trip
    }

    /// How wrong this machine's clock is; `None`: no gateway has answered yet.
    #[must_use]
    pub const fn clock(&self) -> Option<KnownClock> {
        self.clock
    }

    /// The sequence of the next slip.
    #[must_use]
    pub const fn next_sequence(&self) -> u64 {
        self.last_sequence + 1
    }

    /// The ledger's time when this machine's clock shows `now_ms`, as far as it is known.
    pub(crate) fn ledger_time_ms(&self, now_ms: i64) -> i64 {
        self.ledger_time(now_ms).now_ms
    }

    pub(crate) fn ledger_time(&self, now_ms: i64) -> LedgerTime {
        let Some(clock) = self.clock else {
            return LedgerTime::of(now_ms);
        };
        let counted = self.stopwatch.map(|watch| watch.counted(clock, now_ms));
        clock.ledger_time(counted.unwrap_or(Elapsed::NOTHING), now_ms)
    }

    pub(crate) const fn start_stopwatch(&mut self, decided_at_ms: i64, reading: Reading) {
        self.stopwatch = Some(Stopwatch::at_answer(decided_at_ms, reading));
    }

    pub(crate) fn read_stopwatch(&mut self, reading: Reading) {
        let running = self.stopwatch;
        self.stopwatch = self
            .clock
            .map(|clock| Stopwatch::read(running, clock, reading));
    }

    /// Goes on counting after the records were read again, unless the ledger's clock was set back.
    pub(crate) fn keep_stopwatch(&mut self, before: &Self) {
        let answered_at_ms = |slips: &Self| slips.clock.map(|clock| clock.answered_at_ms);
        if answered_at_ms(before) <= answered_at_ms(self) {
            self.stopwatch = before.stopwatch;
        }
    }

    pub(crate) const fn format(&self) -> Option<u8> {
        self.format
    }

    pub(crate) fn rules(&self, program: ProgramId) -> Option<&KnownRules> {
        self.rules.get(&program)
    }

    /// The undone slips whose void can be sent now, the oldest first.
    pub(crate) fn due_voids(&self) -> Vec<(Entry, Undo)> {
        let due = self.entries.iter().filter_map(|entry| {
            let sale = entry.slip.request_id();
            let undo = self.undo(sale)?;
            let may_be_voided = match self.resend(sale) {
                Some(resend) => resend != Resend::Waiting,
                None => entry.may_be_voided(),
            };
            let is_due = undo.answer.is_none() && may_be_voided;
            is_due.then(|| (entry.clone(), undo.clone()))
        });
        due.collect()
    }

    pub(crate) fn apply(&mut self, record: Record) {
        let sale = match &record {
            Record::Slip(slip) => Some(slip.request_id()),
            Record::Settled(sale, _) | Record::Undo(sale, _) | Record::Resend(sale, _) => {
                Some(*sale)
            }
            _ => None,
        };
        let waiting = |slips: &Self| usize::from(sale.is_some_and(|sale| slips.waits(sale)));
        self.waiting -= waiting(self);
        self.change(record);
        self.waiting += waiting(self);
    }

    fn change(&mut self, record: Record) {
        match record {
            Record::Slip(slip) => {
                self.last_sequence = self.last_sequence.max(slip.message().sequence);
                if let Some(entry) = self.find_mut(slip.request_id()) {
                    // Its time was corrected.
                    if entry.settled.is_none() {
                        (entry.slip, entry.refused) = (slip, None);
                    }
                    return;
                }
                self.by_request
                    .insert(slip.request_id(), self.entries.len());
                self.entries.push(Entry {
                    slip,
                    settled: None,
                    refused: None,
                    last_error: None,
                });
            }
            Record::Settled(request_id, settled) => self.settle(request_id, settled),
            Record::Refused(request_id, refused) => {
                if let Some(entry) = self.unanswered(request_id) {
                    (entry.refused, entry.last_error) = (Some(refused), None);
                }
            }
            Record::Key(key) => self.key = Some(key),
            Record::Sequence(last) => self.last_sequence = self.last_sequence.max(last),
            Record::Outage(at_ms) => self.outage_ms = at_ms,
            Record::Revoked(key) => self.revoked_key = key,
            Record::Suspended(is_suspended) => self.is_suspended = is_suspended,
            Record::RoundTrip(time) => self.round_trip = time,
            Record::Clock(clock) => (self.clock, self.stopwatch) = (Some(clock), None),
            Record::Undo(sale, undo) => {
                if self.find(sale).is_some() && self.undo_state(sale) != Some(UndoState::Undone) {
                    self.undos.insert(sale, undo);
                }
            }
            Record::Programs(programs) => self.programs = programs,
            Record::Rules(program, rules) => {
                self.rules.insert(program, rules);
            }
            Record::Format(format) => self.format = self.format.max(Some(format)),
            Record::History(history) => self.history = Some(history),
            Record::ResendAll => self.resend_all(),
            Record::Resend(sale, resend) => {
                if self.find(sale).is_some() {
                    self.resends.insert(sale, resend);
                }
            }
            Record::Summary(program, summary) => {
                self.orders.summaries.insert(program, summary);
            }
            Record::CardKeys(keys) => self.orders.card_keys = keys,
            Record::OwnSale(id, sale) => self.orders.keep_sale(id, sale),
            Record::Visit(id, visit) => {
                self.orders.visits.insert(id, visit.normalised());
            }
            Record::Void(sale, void) if void.request.is_none() => {
                self.orders.voids.remove(&sale);
            }
            Record::Void(sale, void) => {
                self.orders.voids.insert(sale, void);
            }
            Record::Forgotten(sale) => {
                self.orders.sales.remove(&sale);
                self.orders.settlements.remove(&sale);
                self.orders.corrections.remove(&sale);
            }
            Record::Correction(sale, correction) => self.orders.keep_correction(sale, correction),
            Record::Settlement(settlement) => {
                self.orders.settlements.insert(settlement.sale, settlement);
            }
        }
    }

    fn settle(&mut self, sale: RequestId, settled: Settled) {
        let Some(entry) = self.unanswered(sale) else {
            return;
        };
        (entry.refused, entry.last_error) = (None, None);
        let Some(first) = &mut entry.settled else {
            entry.settled = Some(settled);
            return;
        };
        let resend = Resend::after(&first.answer, &settled.answer);
        if resend::supersedes(&first.answer, &settled.answer) {
            *first = settled;
        }
        match resend {
            Some(resend) => self.resends.insert(sale, resend),
            None => self.resends.remove(&sale),
        };
    }

    /// The slip of this sale, if an answer to its upload counts.
    fn unanswered(&mut self, sale: RequestId) -> Option<&mut Entry> {
        let is_resent = self.resend(sale) == Some(Resend::Waiting);
        let entry = self.find_mut(sale);
        entry.filter(|entry| is_resent || entry.settled.is_none())
    }

    /// Lets every slip that the cluster has accepted wait again, and every void and settlement that it has carried out.
    fn resend_all(&mut self) {
        self.orders.resend_all();
        for entry in &self.entries {
            let sale = entry.slip.request_id();
            // An upload of it may be under way, so a void must not overtake it.
            if self.resends.get(&sale) == Some(&Resend::Waiting) {
                continue;
            }
            match self.undos.get_mut(&sale) {
                Some(undo) if undo.answer.is_some() || entry.settled.is_some() => {
                    undo.answer = None;
                    self.resends.insert(sale, Resend::VoidOnly);
                }
                None if entry.is_accepted() => {
                    self.resends.insert(sale, Resend::Waiting);
                }
                _ => {}
            }
        }
        let sales = self.entries.iter().map(|entry| entry.slip.request_id());
        self.waiting = sales.filter(|sale| self.waits(*sale)).count();
    }

    pub(crate) fn failed(&mut self, request_id: RequestId, why: String) {
        if let Some(entry) = self.find_mut(request_id) {
            entry.last_error = Some(why);
        }
    }

    /// The gateways answered as before.
    pub(crate) fn answered(&mut self, request_id: RequestId) {
        if let Some(entry) = self.find_mut(request_id) {
            entry.last_error = None;
        }
    }

    fn find_mut(&mut self, request_id: RequestId) -> Option<&mut Entry> {
        self.entries.get_mut(*self.by_request.get(&request_id)?)
    }

    /// Whether a slip has had its outcome, and is kept only in case the cluster loses it.
    fn is_spare(&self, entry: &Entry) -> bool {
        let sale = entry.slip.request_id();
        !self.waits(sale) || self.is_resending(sale)
    }

    /// Whether a slip is of no more use at this time of the ledger.
    pub(crate) fn is_expired(&self, entry: &Entry, now_ms: i64) -> bool {
        let sold_at_ms = entry.slip.message().sold_at.as_ref().and_then(unix_ms);
        let age_ms = now_ms.saturating_sub(sold_at_ms.unwrap_or_default());
        // The ledger has checked only the dates of the slips that it has accepted.
        let is_misdated = age_ms < -SETTLED_KEPT_MS && !entry.is_accepted();
        (age_ms >= SETTLED_KEPT_MS || is_misdated) && self.is_spare(entry)
    }

    /// The records of a compacted journal: everything that waits for its first outcome, and the newest other slips that have not
    /// expired at `now_ms`.
    pub(crate) fn compacted(&self, now_ms: Option<i64>) -> Vec<Record> {
        let is_expired = |entry| now_ms.is_some_and(|now_ms| self.is_expired(entry, now_ms));
        let entries = self.entries.iter().filter(|entry| !is_expired(*entry));
        let spare = entries.clone().filter(|entry| self.is_spare(entry)).count();
        let mut dropped = spare.saturating_sub(SETTLED_KEPT);
        let mut records = vec![
            Record::Format(self.format.unwrap_or_default().max(FORMAT_PLAIN)),
            Record::Sequence(self.last_sequence),
        ];
        records.extend(self.history.map(Record::History));
        records.extend(self.key.clone().map(Record::Key));
        records.extend(self.outage_ms.map(|at_ms| Record::Outage(Some(at_ms))));
        records.extend(self.revoked_key.map(|key| Record::Revoked(Some(key))));
        records.extend(self.is_suspended.then_some(Record::Suspended(true)));
        records.extend((!self.round_trip.is_zero()).then_some(Record::RoundTrip(self.round_trip)));
        records.extend(self.clock.map(Record::Clock));
        if !self.programs.is_empty() {
            records.push(Record::Programs(self.programs.clone()));
        }
        let rules = self.rules.clone().into_iter();
        records.extend(rules.map(|(program, rules)| Record::Rules(program, rules)));
        records.extend(self.orders.compacted(now_ms));
        for entry in entries {
            let request_id = entry.slip.request_id();
            if dropped > 0 && self.is_spare(entry) {
                dropped -= 1;
                continue;
            }
            records.push(Record::Slip(entry.slip.clone()));
            let settled = entry.settled.clone();
            records.extend(settled.map(|settled| Record::Settled(request_id, settled)));
            let resend = self.resend(request_id);
            records.extend(resend.map(|resend| Record::Resend(request_id, resend)));
            let refused = entry.refused.clone();
            records.extend(refused.map(|refused| Record::Refused(request_id, refused)));
            let undo = self.undo(request_id).cloned();
            records.extend(undo.map(|undo| Record::Undo(request_id, undo)));
        }
        records
    }
}
