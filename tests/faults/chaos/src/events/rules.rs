//! Adds rules to the program of a run. They have other amounts and those of the first rule in turn, so that rations fall and rise in
//! the middle of a window.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_client::{AdminClient, Operator};
use quorate_harness::{
    cluster::Cluster,
    history::History,
    scheme::{self, Scheme},
};
use quorate_link::Env;
use quorate_proto::{
    admin::{self, ListProgramsRequest, PutProgramRequest},
    ids::RuleId,
    limits::RULES_MAX,
    program::{Allowance, Program, Rule},
    quantity::Amount,
};

use super::CALL_TIME_MAX;

/// A cluster wants 30 seconds, and the call takes some.
const NOTICE_MS: i64 = 35_000;
/// A workload goes on for at least this long under a new rule.
const SALES_MS: i64 = 3_000;
/// The rules that steps may add. There is also the first, and perhaps one at the end.
const CHANGES_MAX: usize = RULES_MAX - 2;

/// The changes of one run.
pub(super) struct RuleChanges {
    operator: Operator,
    env: Env,
    /// As the cluster is known to have it.
    program: Program,
    /// The attempts of the change that is planned, of which the cluster stores one at most. `None`: no change is planned.
    attempts: Option<Vec<Program>>,
    /// Spreads the rules that a program may have over the run.
    pause: Duration,
    /// When the last change was planned. Monotonic time.
    planned_at: Option<Duration>,
    news: Option<String>,
}

impl RuleChanges {
    /// For a run of about this duration. The program has one rule.
    pub(super) fn new(
        cluster: &Cluster,
        scheme: &Scheme,
        duration: Duration,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            operator: cluster.operator()?,
            env: cluster.env.clone(),
            program: scheme.program().clone(),
            attempts: None,
            pause: duration / u32::try_from(CHANGES_MAX)?,
            planned_at: None,
            news: None,
        })
    }

    pub(super) fn plan_if_due(&mut self) {
        let now = self.env.monotonic();
        let is_due = self.planned_at.is_none_or(|at| now - at >= self.pause);
        if is_due && self.starts_ms().count() < CHANGES_MAX {
            self.planned_at = Some(now);
            self.attempts.get_or_insert_default();
        }
    }

    /// Plans a change unless a rule begins after this instant.
    pub(super) fn plan_unless_since(&mut self, since_ms: i64) {
        if self.starts_ms().all(|at_ms| at_ms <= since_ms) {
            self.attempts.get_or_insert_default();
        }
    }

    /// Makes the change, if one is planned. Each attempt needs a later start. It names the version that it replaces, so an earlier
    /// attempt without an answer either is in that version, or can no longer be stored beside this one.
    pub(super) async fn attempt(&mut self) -> anyhow::Result<()> {
        let Some(attempts) = &mut self.attempts else {
            return Ok(());
        };
        let listed = self.operator.call(
            ListProgramsRequest {},
            AdminClient::list_programs,
            CALL_TIME_MAX,
        );
        let mut programs = listed.await?.programs.into_iter();
        let stored = programs.find(|it| it.id == self.program.id().as_str());
        let mut stored = stored.context("the cluster lacks the program")?;
        let is_stored = |attempt: &&Program| {
            let id = attempt.rules().last().map(|rule| rule.id.as_str());
            stored.rules.iter().any(|rule| Some(&*rule.id) == id)
        };
        let changed = if let Some(earlier) = attempts.iter().find(is_stored) {
            earlier.clone()
        } else {
            let changed = with_next_rule(&self.program, self.env.unix_ms() + NOTICE_MS)?;
            attempts.push(changed.clone());
            stored
                .rules
                .extend(admin::Program::from(&changed).rules.pop());
            let request = PutProgramRequest {
                expected_version: std::mem::take(&mut stored.version),
                program: Some(stored),
                ..PutProgramRequest::default()
            };
            let put = self
                .operator
                .change(request, AdminClient::put_program, CALL_TIME_MAX);
            let put = put.await?;
            ensure!(!put.unchanged && put.awaits_approval == 0, "{put:?}");
            changed
        };
        self.news = Some(format!("rule {} was announced", changed.rules().len()));
        (self.program, self.attempts) = (changed, None);
        Ok(())
    }

    /// A line about the last change, once.
    pub(super) fn take_news(&mut self) -> Option<String> {
        self.news.take()
    }

    /// Waits until the first rule that begins after this instant has been in force for a moment.
    pub(super) async fn await_first_since(&self, since_ms: i64) {
        if let Some(at_ms) = self.starts_ms().find(|at_ms| *at_ms > since_ms) {
            let left_ms = u64::try_from(at_ms + SALES_MS - self.env.unix_ms());
            self.env
                .sleep(Duration::from_millis(left_ms.unwrap_or(0)))
                .await;
        }
    }

    /// How many rules have begun between this instant and now.
    pub(super) fn begun_since(&self, since_ms: i64) -> usize {
        let span = since_ms..self.env.unix_ms();
        self.starts_ms().filter(|it| span.contains(it)).count()
    }

    /// A history that was recorded under the first rule alone, with the later ones.
    pub(super) fn with_all_rules(&self, history: History) -> History {
        let mut complete = scheme::empty_history(&self.program);
        complete.append(history);
        complete
    }

    /// Of the rules that were added, in order.
    fn starts_ms(&self) -> impl Iterator<Item = i64> {
        let added = self.program.rules().iter().skip(1);
        added.map(|rule| rule.effective_from_ms)
    }
}

/// The program with one more rule, which begins at this instant.
fn with_next_rule(program: &Program, from_ms: i64) -> anyhow::Result<Program> {
    let mut draft = program.to_draft();
    let mut rule = Rule {
        id: RuleId::parse(&format!("from-{from_ms}"))?,
        effective_from_ms: from_ms,
        ..draft.rules.first().context("no rule")?.clone()
    };
    if draft.rules.len() % 2 == 1 {
        change_amounts(&mut rule);
    }
    draft.rules.push(rule);
    Ok(Program::new(draft)?)
}

/// Halves what a rule allows. One unit or less is doubled instead, because its half may be nothing that can be sold.
fn change_amounts(rule: &mut Rule) {
    let units = |units: u32| if units > 1 { units / 2 } else { 2 * units };
    let amount = |amount: Amount| match amount.whole_down() {
        0 | 1 => amount.times(2),
        whole => Amount::whole(whole / 2),
    };
    rule.limit = units(rule.limit);
    for limit in &mut rule.allow {
        limit.allowance = match limit.allowance {
            Allowance::Amount(it) => Allowance::Amount(amount(it)),
            Allowance::AmountPerMember(it) => Allowance::AmountPerMember(amount(it)),
            Allowance::Sales(sales) => Allowance::Sales(units(sales)),
        };
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn the_amounts_of_every_shipped_program_change_and_return() {
        let now_ms = Env::system().unix_ms();
        for (id, _) in scheme::shipped::ALL {
            let mut program = scheme::read(id).unwrap();
            for later_ms in [1_000, 2_000] {
                program = with_next_rule(&program, now_ms + later_ms).unwrap();
            }
            let allowed = |rule: &Rule| (rule.limit, rule.allow.clone());
            let allowed: Vec<_> = program.rules().iter().map(allowed).collect();
            assert_ne!(allowed[0], allowed[1], "{id}");
            assert_eq!(allowed[0], allowed[2], "{id}");
        }
    }
}
