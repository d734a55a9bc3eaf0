//! The ration program under which a run sells, with its invented holders: the cluster's own, a shipped one, or that of a file.

use std::{fs, ops::Range, path::Path, sync::Arc, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_check::history::History;
use quorate_client::{AdminClient, AdminError, Operator, key_file};
use quorate_link::Env;
pub use quorate_policy::shipped;
use quorate_proto::{
    admin::{GetStatusResponse, PutProgramRequest},
    ids::ProgramId,
    program::{Program, ProgramDraft, Rule, RuleState, WindowKind, sample},
};
use quorate_workload::{EnrolError, Holders};
use tokio::sync::Mutex;

use crate::{
    citizens,
    cluster::{Cluster, RULE_FROM_MS, SALE_QUANTITY_MAX, program_id},
};

/// The shipped program with cards, a register, decimals and a rotation.
pub const FUEL: &str = "lk-fuel-2026";

/// Relative to the directory of a cluster.
const CARD_KEYS_FILE: &str = "secrets/card-keys";

/// For one call, on a busy machine.
const CALL_TIME_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Enrolled in advance for probes: enough for a round of chaos.
const SPARE_HOLDERS: u64 = 1000;

/// A program of a cluster, and its holders. Clones share them.
#[derive(Clone)]
pub struct Scheme {
    /// Workloads use the [first half](Scheme::of_workloads), and probes the second.
    pub holders: Arc<Holders>,
    /// Enrolled holders of the second half whom no probe has taken yet.
    spare: Arc<Mutex<Range<u64>>>,
}

/// Reads a shipped program or a file, and changes it so that it sells now, at sites of every type. It keeps the rule in force, or
/// else its last open one, and that rule never ends.
///
/// # Errors
/// There is no such program, it is not valid, or it has no open rule.
pub fn read(name: &str) -> anyhow::Result<Program> {
    let text =
        shipped::text(name).map_or_else(|| fs::read_to_string(name), |text| Ok(text.to_owned()));
    let text = text.with_context(|| {
        let ids = shipped::ALL.map(|(id, _)| id).join(", ");
        format!("{name} is neither a readable file nor one of {ids}")
    })?;
    let program = quorate_policy::parse(Path::new(name), &text)?;
    let is_open = |rule: &&Rule| rule.state == RuleState::Active && !rule.closed;
    let in_force = program.rule_at(Env::system().unix_ms()).filter(is_open);
    let rule = in_force.or_else(|| program.rules().iter().rfind(is_open));
    let mut rule = rule
        .with_context(|| format!("{name} has no rule that sells"))?
        .clone();
    rule.effective_from_ms = RULE_FROM_MS;
    rule.site_types.clear();
    if matches!(rule.window, WindowKind::FixedDates { .. }) {
        rule.window = WindowKind::RollingDays(rule.window_days_max().try_into()?);
    }
    Ok(Program::new(ProgramDraft {
        rules: vec![rule],
        ..program.to_draft()
    })?)
}

/// A history of a program, without calls.
#[must_use]
pub fn empty_history(program: &Program) -> History {
    Holders::new(program.clone(), 0, RULE_FROM_MS).history()
}

impl Scheme {
    /// The program that every cluster starts with. Its holders are the [`citizens`].
    #[must_use]
    pub fn of(cluster: &Cluster) -> Self {
        Self::weekly(program_id(), cluster.limit())
    }

    pub(crate) fn weekly(id: ProgramId, limit: u32) -> Self {
        let rule = Rule {
            sale_quantity_max: SALE_QUANTITY_MAX,
            ..sample::rule("harness", RULE_FROM_MS, limit)
        };
        let program = Program::new(ProgramDraft {
            id,
            ..sample::draft(vec![rule])
        });
        Self::new(Holders::numbered_by(
            program.expect("a valid program"),
            citizens::number,
            RULE_FROM_MS,
        ))
    }

    /// Adds a program to the cluster, and waits until every shard has it. `None`: [the cluster's own](Scheme::of).
    ///
    /// # Errors
    /// The cluster refuses the program, or does not answer.
    pub async fn install(cluster: &mut Cluster, program: Option<&Program>) -> anyhow::Result<Self> {
        let Some(program) = program else {
            return Ok(Self::of(cluster));
        };
        if program.cards().is_some() {
            give_card_keys(cluster).await?;
        }
        let put = PutProgramRequest {
            program: Some(program.into()),
            ..PutProgramRequest::default()
        };
        let put = cluster
            .operator()?
            .change(put, AdminClient::put_program, CALL_TIME_MAX)
            .await;
        put.with_context(|| format!("cannot add program {}", program.id()))?;
        let is_everywhere = async |status: &GetStatusResponse| {
            let mut programs = status.programs.iter();
            programs.any(|it| {
                it.program == program.id().as_str() && it.shards_current == it.shards_total
            })
        };
        cluster
            .await_status("every shard has the program", is_everywhere)
            .await?;
        // A workload makes thousands of grants and corrections.
        cluster.lift_desk_budgets().await?;
        Ok(Self::new(Holders::new(
            program.clone(),
            0,
            cluster.env.unix_ms(),
        )))
    }

    fn new(holders: Holders) -> Self {
        let half = holders.count() / 2;
        Self {
            holders: Arc::new(holders),
            spare: Arc::new(Mutex::new(half..half)),
        }
    }

    /// The program.
    #[must_use]
    pub fn program(&self) -> &Program {
        self.holders.program()
    }

    /// The holders to whom workloads may sell.
    #[must_use]
    pub fn of_workloads(&self) -> Range<u64> {
        0..self.holders.count() / 2
    }

    /// Gives these holders the rows, cards or vouchers that they need.
    ///
    /// # Errors
    /// The cluster does not answer, or has other rows for them.
    pub async fn enrol(&self, holders: Range<u64>, operator: &Operator) -> anyhow::Result<()> {
        let env = Env::system();
        let deadline = env.monotonic() + CALL_TIME_MAX;
        let known = loop {
            match self
                .holders
                .enrol(holders.clone(), operator, CALL_TIME_MAX, &|_| {})
                .await
            {
                // A gateway prints no cards while it rejects terminals.
                Err(EnrolError::Call(AdminError::Unavailable(_))) if env.monotonic() < deadline => {
                    env.sleep(RETRY_PAUSE).await
                }
                ended => break ended.context("cannot enrol holders")?,
            }
        };
        ensure!(
            known.is_empty(),
            "the register has other rows for the holders {known:?}"
        );
        Ok(())
    }

    /// Enrols holders for probes in advance. Call it before a workload starts: an import waits while a gateway is busy.
    ///
    /// # Errors
    /// As of [`Scheme::enrol`].
    pub async fn enrol_spares(&self, operator: &Operator) -> anyhow::Result<()> {
        self.top_up(&mut *self.spare.lock().await, operator).await
    }

    async fn top_up(&self, spare: &mut Range<u64>, operator: &Operator) -> anyhow::Result<()> {
        let end = self.holders.count().min(spare.start + SPARE_HOLDERS);
        self.enrol(spare.end..end, operator).await?;
        spare.end = end;
        Ok(())
    }

    /// So many enrolled holders, whom no other caller gets.
    pub(crate) async fn reserve(
        &self,
        count: u64,
        operator: &Operator,
    ) -> anyhow::Result<Range<u64>> {
        let mut spare = self.spare.lock().await;
        let taken = spare.start..spare.start + count;
        if taken.end > spare.end {
            self.top_up(&mut spare, operator).await?;
        }
        ensure!(
            taken.end <= spare.end,
            "the program has too few IDs for this run"
        );
        spare.start = taken.end;
        Ok(taken)
    }
}

/// Restarts each gateway that has no key for cards with one. Clusters start without it, because release 0.2.0 refuses the setting.
///
/// # Errors
/// A file cannot be written, or a gateway does not start.
pub async fn give_card_keys(cluster: &mut Cluster) -> anyhow::Result<()> {
    let keys = cluster.path(CARD_KEYS_FILE);
    if !keys.exists() {
        key_file::write_key(&keys, &[7; 32])?;
    }
    for index in 0..cluster.gateways.len() {
        if name_card_keys(cluster, index)? {
            cluster.gateways[index].kill();
            cluster.gateways[index].start(&[])?;
            cluster.await_gateway(index).await?;
        }
    }
    cluster.await_whole().await.map(drop)
}

/// Names the cluster's card keys, if it has any, in the configuration of the gateway with this index. Returns whether that has changed.
///
/// # Errors
/// The configuration cannot be read or written.
pub fn name_card_keys(cluster: &Cluster, index: usize) -> anyhow::Result<bool> {
    let path = cluster.path(&format!("gateway-{}/gateway.toml", index + 1));
    let settings = fs::read_to_string(&path)?;
    let is_missing = cluster.path(CARD_KEYS_FILE).exists() && !settings.contains("card_keys");
    if is_missing {
        let with_keys = format!("[secrets]\ncard_keys = \"../{CARD_KEYS_FILE}\"\n");
        fs::write(&path, settings.replace("[secrets]\n", &with_keys))?;
    }
    Ok(is_missing)
}
