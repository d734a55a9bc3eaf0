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
use crate::plan::{LIMIT, ZONE};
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
        self.parts.network.up(process, env.clone(), None);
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
        let program = program_with_holiday((choice % 28 + 1) as i8);
        let change = SettingChange::program(program, true, "operator");
        self.change_setting(choice, &change).await
    }

    /// Proposes a change through one of the gateways. Returns whether it was recorded.
    pub async fn change_setting(&self, choice: u64, change: &SettingChange) -> bool {
        let Some((gateway, _)) = self.gateway(choice) else {
            return false;
        };
        let result = gateway.propose(change, PROPOSAL_TIME_MAX).await;
        if let Err(error) = &result {
            let log = &self.parts.log;
            log.write(format_args!("the setting is not changed: {error}"));
        }
        result.is_ok()
    }
}

/// The program, with a holiday on this day of February 2030.
fn program_with_holiday(day: i8) -> Program {
    let draft = ProgramDraft {
        id: program(),
        time_zone: ZONE.to_owned(),
        holidays: vec![Date::constant(2030, 2, day)],
        ..sample::draft(vec![sample::rule("weekly", 0, LIMIT)])
    };
    Program::new(draft).expect("a valid program")
}
