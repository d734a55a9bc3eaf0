//! What operators do while the faults go on: they change the rules, replace the pepper, and run an archiver.
//!
//! A call may fail during a fault. Once the cluster is whole, it must succeed.

mod archive;
mod pepper;
mod rules;

use std::{collections::BTreeSet, time::Duration};

use anyhow::Context as _;
use clap::ValueEnum;
use quorate_harness::{cluster::Cluster, history::History, scheme::Scheme};
use quorate_link::Env;
use serde::{Deserialize, Serialize};

use crate::{report::RunReport, run::RunOptions};
use archive::RunningArchive;
use pepper::NewPepper;
use rules::RuleChanges;

const CALL_TIME_MAX: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// A whole cluster accepts a change long before this.
const CHANGE_TIME_MAX: Duration = Duration::from_secs(60);

/// Something that happens during a run, and is no fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Event {
    /// Rules with other amounts take effect
    Rules,
    /// The pepper is replaced, in the middle of the run
    Pepper,
    /// An archiver runs; at the end, its archive is restored and compared
    Archiver,
}

impl Event {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Rules, Self::Pepper, Self::Archiver];

    /// What a report counts.
    #[must_use]
    pub const fn counted(self) -> &'static str {
        match self {
            Self::Rules => "rule changes",
            Self::Pepper => "replacements of the pepper",
            Self::Archiver => "restored archives",
        }
    }
}

/// The events of one run.
pub(crate) struct Events {
    env: Env,
    rules: Option<RuleChanges>,
    pepper: Option<NewPepper>,
    archive: Option<RunningArchive>,
    /// The pepper is replaced at this monotonic time or in this step, whichever comes first.
    middle: (Duration, usize),
}

impl Events {
    /// Prepares those of the options in a whole cluster that has the program.
    pub(crate) async fn start(
        cluster: &Cluster,
        scheme: &Scheme,
        options: &RunOptions,
    ) -> anyhow::Result<Self> {
        let env = cluster.env.clone();
        let mut events = Self {
            middle: (
                env.monotonic() + options.duration / 2,
                options.steps_max / 2,
            ),
            env,
            rules: None,
            pepper: None,
            archive: None,
        };
        for event in BTreeSet::from_iter(&options.events) {
            match event {
                Event::Rules => {
                    events.rules = Some(RuleChanges::new(cluster, scheme, options.duration)?);
                }
                Event::Pepper => events.pepper = Some(NewPepper::add(cluster).await?),
                Event::Archiver => events.archive = Some(RunningArchive::start(cluster).await?),
            }
        }
        Ok(events)
    }

    /// Chooses the changes of the step with this index. Returns whether they replace the pepper.
    pub(crate) fn plan(&mut self, step: usize) -> bool {
        if let Some(rules) = &mut self.rules {
            rules.plan_if_due();
        }
        let is_due = self.env.monotonic() >= self.middle.0 || step >= self.middle.1;
        is_due && self.pepper.as_mut().is_some_and(NewPepper::plan)
    }

    /// Whether the first call about a holder needs the shard of the old pepper, too.
    pub(crate) fn has_new_pepper(&self) -> bool {
        self.pepper.as_ref().is_some_and(NewPepper::is_in_use)
    }

    /// Attempts the planned changes from `delay` after the start of `faults` until its end.
    pub(crate) async fn during<T>(
        &mut self,
        delay: Duration,
        faults: impl Future<Output = T>,
    ) -> T {
        let attempts = async {
            self.env.sleep(delay).await;
            while self.attempt().await.is_err() {
                self.env.sleep(RETRY_PAUSE).await;
            }
            std::future::pending::<!>().await
        };
        tokio::select! {
            biased;
            ended = faults => ended,
            never = attempts => match never {},
        }
    }

    /// Makes the planned changes that are left, in a whole cluster. Returns a line for each change since the last call.
    pub(crate) async fn complete(&mut self) -> anyhow::Result<Vec<String>> {
        let deadline = self.env.monotonic() + CHANGE_TIME_MAX;
        while let Err(error) = self.attempt().await {
            if self.env.monotonic() > deadline {
                return Err(error.context(format!("a change has failed for {CHANGE_TIME_MAX:?}")));
            }
            self.env.sleep(RETRY_PAUSE).await;
        }
        if let Some(archive) = &mut self.archive {
            archive.ensure_running()?;
        }
        let rule = self.rules.as_mut().and_then(RuleChanges::take_news);
        let pepper = self.pepper.as_mut().and_then(NewPepper::take_news);
        Ok(rule.into_iter().chain(pepper).collect())
    }

    async fn attempt(&mut self) -> anyhow::Result<()> {
        if let Some(pepper) = &mut self.pepper {
            pepper.attempt().await.context("replacing the pepper")?;
        }
        if let Some(rules) = &mut self.rules {
            rules.attempt().await.context("changing the rules")?;
        }
        Ok(())
    }

    /// Counts what has happened under a workload that has run since `begun_ms`, and still runs. The last one of a run goes on until
    /// each change has happened once.
    pub(crate) async fn end_round(
        &mut self,
        begun_ms: i64,
        is_last: bool,
        report: &mut RunReport,
    ) -> anyhow::Result<()> {
        if is_last {
            let is_new = self.pepper.as_mut().is_some_and(NewPepper::plan);
            let lacks_change = report.count(Event::Rules) == 0;
            if let Some(rules) = self.rules.as_mut().filter(|_| lacks_change) {
                rules.plan_unless_since(begun_ms);
            }
            self.complete().await?;
            if let Some(rules) = self.rules.as_ref().filter(|_| lacks_change) {
                rules.await_first_since(begun_ms).await;
            }
            if is_new {
                self.env.sleep(pepper::SALES_TIME).await;
            }
        }
        if let Some(rules) = &self.rules {
            *report.events.entry(Event::Rules).or_default() += rules.begun_since(begun_ms);
        }
        if self.has_new_pepper() {
            report.events.insert(Event::Pepper, 1);
        }
        Ok(())
    }

    /// The history of a round, with what the checker must know about the changes.
    pub(crate) fn describe(&mut self, mut history: History) -> History {
        if let Some(archive) = &mut self.archive {
            archive.add_holders(&history);
        }
        if self.pepper.as_mut().is_some_and(NewPepper::take_fact) {
            history.add_pepper_replaced();
        }
        match &self.rules {
            Some(rules) => rules.with_all_rules(history),
            None => history,
        }
    }

    /// Ends the cluster if there is an archive, and compares it with a restored one. Returns a line about that.
    pub(crate) async fn finish(
        self,
        cluster: &mut Cluster,
        scheme: &Scheme,
        report: &mut RunReport,
    ) -> anyhow::Result<Option<String>> {
        let Some(archive) = self.archive else {
            return Ok(None);
        };
        let compared = archive.restore_and_compare(cluster, scheme).await;
        let line = compared.context("restoring the archive")?;
        report.events.insert(Event::Archiver, 1);
        Ok(Some(line))
    }
}
