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
use quorate_client::{AdminClient, AdminError, Operator, Terminal};
use quorate_link::Env;
use quorate_proto::{
    admin::{HelpDeskGuards, SetHelpDeskGuardsRequest},
    ids::{ProgramId, RequestId},
};
use quorate_workload::Caller;

use crate::{
    cluster::{Cluster, SITES},
    history::{History, Record, Reply, program::Rule},
    scheme::Scheme,
};

/// A citizen who cannot be listed for this long fails the test.
const LIST_TIME_MAX: Duration = Duration::from_secs(60);
const LIST_PAUSE: Duration = Duration::from_millis(100);
/// Concurrent lists.
const LISTS: usize = 16;

/// Makes and records calls. All callers share its clock.
pub struct Recorder {
    scheme: Scheme,
    env: Env,
    started: Duration,
    call_time_limit: Duration,
    history: Mutex<History>,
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
            env: cluster.env.clone(),
            started: cluster.env.monotonic(),
            call_time_limit,
            history: Mutex::new(scheme.holders.history()),
            untaken: cluster.path("history.jsonl"),
        }
    }

    /// The same for another program with these rules.
    #[must_use]
    pub fn of(mut self, program: ProgramId, rules: Vec<Rule>) -> Self {
        self.scheme = Scheme::weekly(program, 1);
        let mut history = self.scheme.holders.history();
        history.program.rules = rules;
        self.history = Mutex::new(history);
        self
    }

    /// The program of its calls.
    #[must_use]
    pub const fn scheme(&self) -> &Scheme {
        &self.scheme
    }

    /// Makes one attempt to sell a unit, and records it. Returns whether it was answered.
    pub async fn sell(&self, terminal: &Terminal, holder: u64, request: RequestId) -> bool {
        self.sell_units(terminal, holder, request, 1)
            .await
            .answer()
            .is_some()
    }

    /// Makes one attempt to sell so many units, and records it.
    pub async fn sell_units(
        &self,
        terminal: &Terminal,
        holder: u64,
        request: RequestId,
        units: u32,
    ) -> Reply {
        let (sale, start_us) = (self.scheme.holders.sale(holder, units), self.now_us());
        let answer = terminal
            .record_order(request, &sale.order, self.call_time_limit)
            .await;
        self.add(sale.recorded(self.caller(terminal, start_us), request, &answer))
    }

    /// The caller of a call that ends now.
    #[must_use]
    pub fn caller(&self, terminal: &Terminal, start_us: u64) -> Caller {
        Caller {
            site: site_of(terminal),
            start_us,
            end_us: self.now_us(),
        }
    }

    /// Adds a record.
    pub fn push(&self, record: Record) {
        lock(&self.history).records.push(record);
    }

    fn add(&self, record: Record) -> Reply {
        let reply = record.reply.clone();
        self.push(record);
        reply
    }

    /// Lists every citizen once more, which the checker needs. No call may be under way, and none may follow.
    ///
    /// # Errors
    /// A citizen could not be listed.
    pub async fn list_everybody(&self, terminal: &Terminal) -> anyhow::Result<()> {
        let citizens = self.citizens();
        let lists = citizens.into_iter().map(|citizen| async move {
            let deadline = self.env.monotonic() + LIST_TIME_MAX;
            loop {
                let reply = self.list(terminal, citizen).await;
                let Some(cause) = reply.failure() else {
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

    async fn list(&self, terminal: &Terminal, holder: u64) -> Reply {
        let (holders, start_us) = (&self.scheme.holders, self.now_us());
        let answer = terminal
            .list(
                &holders.id(holder),
                holders.program().id(),
                self.call_time_limit,
            )
            .await;
        self.add(holders.listed(self.caller(terminal, start_us), holder, &answer))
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
    pub fn take(&self) -> History {
        let holders = self.citizens();
        let mut recorded = lock(&self.history);
        let mut history = History::new(recorded.program.clone());
        history.records = std::mem::take(&mut recorded.records);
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

/// The number of a terminal's site in a history. Sites other than the [`SITES`] share one.
pub(crate) fn site_of(terminal: &Terminal) -> u64 {
    let site = SITES
        .iter()
        .position(|code| *code == terminal.site().as_str());
    site.unwrap_or(SITES.len()) as u64
}

/// Makes every daily budget of the help desk unlimited.
pub(crate) async fn lift_desk_budgets(
    operator: &Operator,
    time_limit: Duration,
) -> Result<(), AdminError> {
    // Without one value that differs from the default, a gateway may store no guards, and the standard ones would apply.
    let guards = HelpDeskGuards {
        registrars_only: true,
        ..HelpDeskGuards::default()
    };
    let request = SetHelpDeskGuardsRequest {
        guards: Some(guards),
    };
    operator
        .change(request, AdminClient::set_help_desk_guards, time_limit)
        .await
        .map(drop)
}

/// A poisoned lock means that another thread of the test failed; its data is still useful.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;
    use crate::history::Call;

    /// With one recorded call.
    fn recorder(untaken: &Path) -> Recorder {
        let scheme = Scheme::weekly(crate::cluster::program_id(), 1);
        let recorder = Recorder {
            env: Env::system(),
            started: Duration::ZERO,
            call_time_limit: Duration::ZERO,
            history: Mutex::new(scheme.holders.history()),
            scheme,
            untaken: untaken.to_owned(),
        };
        let (call, reply) = (Call::List, Reply::not_done("not the leader"));
        recorder.push(Record {
            site: Some(3),
            start_us: 0,
            end_us: 0,
            holder: 7,
            call,
            reply,
        });
        recorder
    }

    #[test]
    fn an_untaken_history_is_saved() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("history.jsonl");
        drop(recorder(&path));
        let kept =
            quorate_check::read(fs::File::open(&path).expect("it is kept")).expect("it is valid");
        let [record] = &kept.records[..] else {
            panic!("one record: {kept:?}");
        };
        assert_eq!((record.site, record.holder), (Some(3), 7));

        fs::remove_file(&path).expect("it is there");
        let taken = recorder(&path).take();
        assert_eq!(taken.calls().count(), 1);
        assert!(!path.exists(), "a taken history is not saved");

        // A successful test has removed the directory: this must not panic.
        drop(recorder(&directory.path().join("gone/history.jsonl")));
    }
}
