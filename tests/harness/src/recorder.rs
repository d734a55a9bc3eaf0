//! Makes calls and records them, with their replies, as a history.
//!
//! Invariant: a history that was never taken is saved beside the logs, so that a failed test leaves it behind.

use std::{
    collections::BTreeSet,
    path::PathBuf,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use anyhow::bail;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_check::{AnyHistory, AnyRecord, rules::Rules};
use quorate_client::{
    AdminClient, AdminError, Operator, PaperSale, RecordedSale, SaleRequest, SignedSlip, Terminal,
    WriteError,
};
use quorate_link::{Env, SealingKey};
use quorate_proto::{
    admin::{CorrectSaleRequest, HelpDeskGuards, SetHelpDeskGuardsRequest},
    ids::{ProgramId, RequestId},
    status::ErrorReason,
    v1::VoidResponse,
};
use quorate_workload::Caller;

use crate::{
    cluster::{Cluster, SITES},
    history::{Call, History, Record, Reply, answers},
    scheme::Scheme,
};

/// A citizen who cannot be listed for this long fails the test.
const LIST_TIME_MAX: Duration = Duration::from_secs(60);
const LIST_PAUSE: Duration = Duration::from_millis(100);
/// Concurrent lists.
const LISTS: usize = 16;
/// How often one correction lifts the budgets: another gateway learns of that a moment later.
const LIFTS_MAX: u32 = 10;
/// Each final list has a client number of its own, which no client of a test has.
const FIRST_LISTER: u32 = 1 << 31;

/// Makes and records calls. All callers share its clock.
pub struct Recorder {
    scheme: Scheme,
    /// Its rules, without calls.
    empty: AnyHistory,
    env: Env,
    started: Duration,
    call_time_limit: Duration,
    sealing_key: SealingKey,
    /// For corrections; or why there is none.
    operator: Result<Operator, String>,
    history: Mutex<AnyHistory>,
    /// Where an untaken history is saved.
    untaken: PathBuf,
}

impl Recorder {
    /// Starts an empty history. `call_time_limit` is for one call, retries included.
    #[must_use]
    pub fn new(cluster: &Cluster, call_time_limit: Duration) -> Self {
        Self::under(&Scheme::of(cluster), cluster, call_time_limit)
    }

    /// The same for any program.
    #[must_use]
    pub fn under(scheme: &Scheme, cluster: &Cluster, call_time_limit: Duration) -> Self {
        Self {
            scheme: scheme.clone(),
            empty: scheme.holders.history(),
            env: cluster.env.clone(),
            started: cluster.env.monotonic(),
            call_time_limit,
            sealing_key: cluster.sealing_key(),
            operator: cluster.operator().map_err(|error| format!("{error:#}")),
            history: Mutex::new(scheme.holders.history()),
            untaken: cluster.path("history.jsonl"),
        }
    }

    /// The same for another program with these rules.
    #[must_use]
    pub fn of(mut self, program: ProgramId, rules: Rules) -> Self {
        self.scheme = Scheme::weekly(program, 1);
        self.empty = AnyHistory::Plain(History::new(rules, Vec::new()));
        self.history = Mutex::new(self.empty.clone());
        self
    }

    /// The program of its calls.
    #[must_use]
    pub const fn scheme(&self) -> &Scheme {
        &self.scheme
    }

    /// Makes one attempt to sell a unit, and records it. Returns whether it was answered.
    pub async fn sell(
        &self,
        client: u32,
        terminal: &Terminal,
        holder: u64,
        request: RequestId,
    ) -> bool {
        let (sale, start_us) = (self.scheme.holders.sale(holder, 1), self.now_us());
        let answer = terminal
            .record_order(request, &sale.order, self.call_time_limit)
            .await;
        self.add(sale.recorded(self.caller(client, terminal, start_us), request, &answer))
            .is_ok()
    }

    /// The caller of a call that ends now. Sites other than the [`SITES`] share one number.
    #[must_use]
    pub fn caller(&self, client: u32, terminal: &Terminal, start_us: u64) -> Caller {
        let site = SITES.iter().position(|it| *it == terminal.site().as_str());
        Caller {
            client,
            site: site.unwrap_or(SITES.len()) as u64,
            start_us,
            end_us: self.now_us(),
        }
    }

    /// Adds a record.
    pub fn push(&self, record: AnyRecord) {
        lock(&self.history).push(record);
    }

    /// Adds a record, and returns why its call was not answered.
    fn add(&self, record: AnyRecord) -> Result<(), String> {
        let failure = record.summary().failure.map(str::to_owned);
        self.push(record);
        failure.map_or(Ok(()), Err)
    }

    /// Makes a call under a program that takes no lines, and records it.
    pub async fn call(&self, client: u32, terminal: &Terminal, citizen: u64, call: Call) -> Reply {
        let start_us = self.now_us();
        let reply = self.ask(terminal, citizen, call).await;
        self.note(client, start_us, citizen, call, reply.clone());
        reply
    }

    /// Records a call that the caller has made, from `start_us` until now.
    pub fn note(&self, client: u32, start_us: u64, citizen: u64, call: Call, reply: Reply) {
        self.push(AnyRecord::Plain(Record {
            client,
            start_us,
            end_us: self.now_us(),
            citizen,
            call,
            reply,
        }));
    }

    /// Lists every citizen once more, which the checker needs. No call may be under way, and none may follow.
    ///
    /// # Errors
    /// A citizen could not be listed.
    pub async fn list_everybody(&self, terminal: &Terminal) -> anyhow::Result<()> {
        let citizens = self.citizens();
        let lists = (FIRST_LISTER..)
            .zip(citizens)
            .map(|(lister, citizen)| async move {
                let deadline = self.env.monotonic() + LIST_TIME_MAX;
                loop {
                    let Err(cause) = self.list(lister, terminal, citizen).await else {
                        return Ok(());
                    };
                    if self.env.monotonic() > deadline {
                        bail!("citizen {citizen} is not listed after {LIST_TIME_MAX:?}: {cause}");
                    }
                    self.env.sleep(LIST_PAUSE).await;
                }
            });
        let lists = stream::iter(lists).buffer_unordered(LISTS);
        lists.try_collect().await
    }

    async fn list(&self, client: u32, terminal: &Terminal, holder: u64) -> Result<(), String> {
        let (holders, start_us) = (&self.scheme.holders, self.now_us());
        let answer = terminal
            .list(
                &holders.id(holder),
                holders.program().id(),
                self.call_time_limit,
            )
            .await;
        self.add(holders.listed(self.caller(client, terminal, start_us), holder, &answer))
    }

    async fn ask(&self, terminal: &Terminal, citizen: u64, call: Call) -> Reply {
        let (limit, program) = (self.call_time_limit, self.scheme.program().id());
        let id = self.scheme.holders.id(citizen);
        let sale = |quantity| SaleRequest::new(id.clone(), program, quantity);
        match call {
            Call::Check { quantity } => {
                answers::checked(&terminal.check(&sale(quantity), limit).await)
            }
            Call::Sell { request, quantity } => {
                answers::recorded(&terminal.record(request, &sale(quantity), limit).await)
            }
            Call::Void { request, sale } => {
                let sale = RecordedSale {
                    citizen: id.clone(),
                    program,
                    request_id: sale,
                };
                answers::voided(&terminal.void(request, &sale, limit).await)
            }
            Call::Correct { request, sale } => {
                let correction = CorrectSaleRequest {
                    request_id: request.to_string(),
                    citizen: Some(id.to_message()),
                    program: program.to_string(),
                    sale_request_id: sale.to_string(),
                    reason: "sold by mistake".to_owned(),
                    case_number: "harness".to_owned(),
                };
                match &self.operator {
                    Ok(operator) => {
                        answers::voided(&correct(operator, request, correction, limit).await)
                    }
                    Err(cause) => Reply::NotDone {
                        cause: cause.clone(),
                    },
                }
            }
            Call::Slip {
                request,
                quantity,
                sold_ms,
            } => {
                let sale = PaperSale {
                    request_id: request,
                    sequence: 1,
                    sold_at_ms: sold_ms,
                    answered_at_ms: None,
                    sale: sale(quantity),
                };
                self.hand_in(terminal, &sale).await
            }
            Call::List => answers::listed(&terminal.list(&id, program, limit).await),
        }
    }

    /// Writes a slip and uploads it. Each attempt signs it anew; it stays the same sale.
    async fn hand_in(&self, terminal: &Terminal, sale: &PaperSale) -> Reply {
        let slip = SignedSlip::write(sale, terminal.identity(), &self.sealing_key, &self.env);
        let slips = match slip {
            Ok(slip) => [slip],
            Err(error) => {
                return Reply::NotDone {
                    cause: error.to_string(),
                };
            }
        };
        let mut answer = None;
        let answered = |_, received| answer = Some(received);
        let ended = terminal
            .hand_in(&slips, self.call_time_limit, answered)
            .await;
        answers::handed_in(answer, ended)
    }

    /// Every citizen of a recorded call.
    #[must_use]
    pub fn citizens(&self) -> BTreeSet<u64> {
        lock(&self.history)
            .calls()
            .map(|call| call.holder)
            .collect()
    }

    /// Takes the history; the recorder is empty afterwards.
    #[must_use]
    pub fn take(&self) -> AnyHistory {
        let holders = self.citizens();
        let mut history = std::mem::replace(&mut *lock(&self.history), self.empty.clone());
        self.scheme.holders.describe(holders, &mut history);
        history
    }

    /// Clock and tasks.
    pub(crate) fn env(&self) -> &Env {
        &self.env
    }

    /// The time of the history, microseconds since its start.
    #[must_use]
    pub fn now_us(&self) -> u64 {
        let since_start = self.env.monotonic().saturating_sub(self.started);
        u64::try_from(since_start.as_micros()).unwrap_or(u64::MAX)
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        let untaken = self.take();
        if untaken.calls().next().is_some() {
            // Fails after a successful test, because the directory is removed.
            let _saved = untaken.save(&self.untaken);
        }
    }
}

/// Lifts the budgets once they stop a correction. A cluster that is being upgraded can get them in the middle of a run.
async fn correct(
    operator: &Operator,
    request_id: RequestId,
    correction: CorrectSaleRequest,
    time_limit: Duration,
) -> Result<VoidResponse, WriteError> {
    let mut lifts = 0;
    loop {
        let method = AdminClient::correct_sale;
        let answer = operator
            .write(request_id, correction.clone(), method, time_limit)
            .await;
        let is_over_budget = matches!(&answer, Err(WriteError::Rejected(why)) if why.reason == Some(ErrorReason::RoleRequired));
        if !is_over_budget
            || lifts == LIFTS_MAX
            || lift_desk_budgets(operator, time_limit).await.is_err()
        {
            return Ok(answer?.result.unwrap_or_default());
        }
        lifts += 1;
    }
}

/// Makes every daily budget of the help desk unlimited.
pub(crate) async fn lift_desk_budgets(
    operator: &Operator,
    time_limit: Duration,
) -> Result<(), AdminError> {
    let request = SetHelpDeskGuardsRequest {
        guards: Some(HelpDeskGuards {
            // A gateway of an earlier release would otherwise store no guards, and an upgrade would bring the standard ones.
            registrars_only: true,
            ..HelpDeskGuards::default()
        }),
    };
    operator
        .change(request, AdminClient::set_help_desk_guards, time_limit)
        .await?;
    Ok(())
}

/// A poisoned lock means that another thread of the test failed; its data is still useful.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use quorate_link::SealingSecret;

    use super::*;

    /// With one recorded call.
    fn recorder(untaken: &Path) -> Recorder {
        let scheme = Scheme::weekly(crate::cluster::program_id(), 1);
        let recorder = Recorder {
            empty: scheme.holders.history(),
            env: Env::system(),
            started: Duration::ZERO,
            call_time_limit: Duration::ZERO,
            sealing_key: SealingSecret::from_bytes(&[2; 32]).public().clone(),
            operator: Err("no certificate".to_owned()),
            history: Mutex::new(scheme.holders.history()),
            scheme,
            untaken: untaken.to_owned(),
        };
        let cause = "not the leader".to_owned();
        recorder.note(3, 0, 7, Call::List, Reply::NotDone { cause });
        recorder
    }

    #[test]
    fn an_untaken_history_is_saved() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("history.jsonl");
        drop(recorder(&path));
        let kept = History::load(&path).expect("it is kept");
        let [record] = &kept.records[..] else {
            panic!("one record: {kept:?}");
        };
        assert_eq!((record.client, record.citizen), (3, 7));

        fs::remove_file(&path).expect("it is there");
        let taken = recorder(&path).take();
        assert_eq!(taken.calls().count(), 1);
        assert!(!path.exists(), "a taken history is not saved");

        // A successful test has removed the directory: this must not panic.
        drop(recorder(&directory.path().join("gone/history.jsonl")));
    }
}
