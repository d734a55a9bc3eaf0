//! Gateways.

use std::sync::Arc;
use std::time::Duration;

use jiff::civil::Date;
use quorate_gateway::seams::Dispatch;
use quorate_link::Env;
use quorate_proto::cluster::SettingChange;
use quorate_proto::program::{Program, ProgramDraft, sample};

use super::{CLUSTER, Cluster, Gateway};
use crate::net::ProcessId;
use crate::net::address::address;
use crate::net::dial::GatewayDial;
use crate::plan::{LIMIT, SECOND_LIMIT, ZONE};
use crate::point_of_sale::program;

/// For one proposal.
const PROPOSAL_TIME_MAX: Duration = Duration::from_secs(4);

impl Cluster {
    /// Starts a gateway that is down.
    pub fn start_gateway(&self, process: ProcessId) {
        if self.lock().gateways.contains_key(&process) {
            return;
        }
        let env = self.parts.tasks.env(process);
        self.parts.network.up(process, env.clone());
        let dial = GatewayDial {
            network: self.parts.network.clone(),
            here: process,
        };
        let seeds = self.plan().node_ids().map(address).collect();
        let dispatch = Dispatch::start(CLUSTER, seeds, Arc::new(dial), env.clone());
        let gateway = Gateway {
            dispatch: Arc::new(dispatch),
            env,
        };
        self.lock().gateways.insert(process, gateway);
    }

    /// Kills a gateway. False if it is down.
    pub fn kill_gateway(&self, process: ProcessId) -> bool {
        let Some(gateway) = self.lock().gateways.remove(&process) else {
            return false;
        };
        self.parts.tasks.kill(process);
        self.parts.network.down(process, false);
        drop(gateway);
        true
    }

    /// One of the running gateways, with its environment.
    pub fn gateway(&self, choice: u64) -> Option<(Arc<Dispatch>, Env)> {
        let state = self.lock();
        let count = state.gateways.len() as u64;
        let nth = usize::try_from(choice.checked_rem(count)?).ok()?;
        let gateway = state.gateways.values().nth(nth)?;
        Some((gateway.dispatch.clone(), gateway.env.clone()))
    }

    /// Whether every gateway is running and knows a leader of every shard.
    pub fn gateways_are_ready(&self) -> bool {
        let state = self.lock();
        let all = state.gateways.len() as u64 == self.plan().gateways;
        all && state
            .gateways
            .values()
            .all(|gateway| gateway.dispatch.is_ready())
    }

    /// Puts the program with another holiday, which influences no decision. Returns whether it was recorded.
    pub async fn change_program(&self, choice: u64) -> bool {
        let change = self.program_change((choice % 28 + 1) as i8);
        self.change_setting(choice, &change).await
    }

    /// The change that lowers the limit from this time on, Unix milliseconds. From now on the history is checked by both rules.
    pub fn second_rule(&self, from_ms: i64) -> SettingChange {
        self.lock().second_rule_ms = Some(from_ms);
        self.program_change(1)
    }

    /// When the second rule begins, Unix milliseconds; `None`: there is none.
    pub fn second_rule_ms(&self) -> Option<i64> {
        self.lock().second_rule_ms
    }

    /// Proposes a change through one of the gateways. Returns whether it was recorded.
    pub async fn change_setting(&self, choice: u64, change: &SettingChange) -> bool {
        self.propose(choice, change).await.is_some()
    }

    /// As [`Cluster::change_setting`]. Returns the version of the view that has the change.
    pub async fn propose(&self, choice: u64, change: &SettingChange) -> Option<u64> {
        let (gateway, _) = self.gateway(choice)?;
        let result = gateway.propose(change, PROPOSAL_TIME_MAX).await;
        if let Err(error) = &result {
            let log = &self.parts.log;
            log.write(format_args!("the setting is not changed: {error}"));
        }
        result.ok()
    }

    /// Puts the program, with a holiday on this day of February 2030.
    fn program_change(&self, day: i8) -> SettingChange {
        let mut rules = vec![sample::rule("weekly", 0, LIMIT)];
        let second = |from_ms| sample::rule("lower", from_ms, SECOND_LIMIT);
        rules.extend(self.second_rule_ms().map(second));
        let draft = ProgramDraft {
            id: program(),
            time_zone: ZONE.to_owned(),
            holidays: vec![Date::constant(2030, 2, day)],
            ..sample::draft(rules)
        };
        let program = Program::new(draft).expect("a valid program");
        SettingChange::program(program, true, "operator")
    }
}
