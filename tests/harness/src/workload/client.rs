//! A client of a workload: it takes its calls from a mix, makes them, and records them.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_client::{Operator, SealingKey, Terminal, new_request_id};
use quorate_workload::{ImportNumbers, Menu, Request, Requests, Sender, is_final, prng::Prng};
use tokio::sync::Semaphore;

use super::{Shared, units::Units};
use crate::{
    cluster::{Cluster, SITES},
    history::{Call, Reply, answers::ROLE_REQUIRED},
    recorder::{lift_desk_budgets, lock, site_of},
};

/// Concurrent calls of the operator: half of those that a gateway admits, because a call that has timed out may still be running.
const OPERATOR_CALLS_MAX: usize = 4;
/// How often one call lifts the budgets of the help desk: another gateway learns of that a moment later.
const LIFTS_MAX: u32 = 10;

pub(super) struct Client {
    mix: Mix,
    /// For the requests of each site, over this client's connection.
    terminals: [Terminal; SITES.len()],
    operator: Operator,
    /// For the operator's calls.
    permits: Arc<Semaphore>,
    imports: Arc<ImportNumbers>,
    sealing_key: SealingKey,
    shared: Arc<Shared>,
}

enum Mix {
    /// Under a program that takes lines. All clients share it, so any client makes any call, as the site or the operator that it names.
    Lines(Arc<Mutex<Requests>>),
    /// Under any other program. The client stays at its site.
    Units(Box<Units>),
}

pub(super) fn all(cluster: &Cluster, shared: &Arc<Shared>) -> anyhow::Result<Vec<Client>> {
    let (options, holders) = (shared.options, &shared.recorder.scheme().holders);
    let mut prng = Prng::new(options.seed);
    let menu = Menu::of(
        holders,
        SITES.len() as u64,
        options.hot_citizens(),
        cluster.env.unix_ms(),
    );
    let lines = menu.map(|menu| {
        Arc::new(Mutex::new(Requests::new(
            menu,
            shared.holders(0),
            prng.clone(),
        )))
    });
    let sessions = (0..SITES.len()).map(|site| cluster.terminal(site * cluster.gateways.len()));
    let sessions = sessions.collect::<anyhow::Result<Vec<_>>>()?;
    let operator = if lines.is_some() {
        cluster.operator_named("workload")?
    } else {
        cluster.operator()?
    };
    let (permits, imports, calls) = (
        Arc::new(Semaphore::new(OPERATOR_CALLS_MAX)),
        Arc::default(),
        Arc::default(),
    );
    let client = |number| {
        let (mix, terminals) = if let Some(requests) = &lines {
            let connection = cluster.connection(number)?;
            (
                Mix::Lines(requests.clone()),
                std::array::from_fn(|site| sessions[site].over(connection.clone())),
            )
        } else {
            let terminal = cluster.terminal(number)?;
            let units = Units::new(site_of(&terminal), Arc::clone(&calls), prng.fork("calls"));
            (Mix::Units(Box::new(units)), std::array::repeat(terminal))
        };
        Ok(Client {
            mix,
            terminals,
            operator: operator.clone(),
            permits: permits.clone(),
            imports: Arc::clone(&imports),
            sealing_key: cluster.sealing_key(),
            shared: shared.clone(),
        })
    };
    (0..options.clients as usize).map(client).collect()
}

impl Client {
    /// Makes its next call. While the operator is busy, its requests of a mix with lines are left out: waiting would let the shard of the audit log stall
    /// every client.
    pub(super) async fn call(&mut self) {
        let permit = self.permits.clone().try_acquire_owned().ok();
        let requests = self.next_requests(permit.is_some());
        let _permit = permit.filter(|_| requests.iter().any(is_by_operator));
        let reply = self.send(&requests).await;
        match &mut self.mix {
            Mix::Lines(all) => lock(all).note(requests, &reply),
            Mix::Units(own) => own.note(&requests[0], &reply),
        }
    }

    /// Repeats the requests without an answer until each has one, or until the monotonic `deadline`.
    pub(super) async fn resolve(&mut self, deadline: Duration) -> anyhow::Result<()> {
        while let Some(requests) = self.take_open() {
            let _permit = if requests.iter().any(is_by_operator) {
                Some(self.permits.acquire().await?)
            } else {
                None
            };
            while let reply = self.send(&requests).await
                && !self.is_final(&reply)
            {
                self.shared
                    .before_retry(deadline, (&requests, reply))
                    .await?;
            }
        }
        Ok(())
    }

    /// Only the mix with lines gives a slip the id of a sale, so only there can a sale be refused for good.
    fn is_final(&self, reply: &Reply) -> bool {
        match self.mix {
            Mix::Lines(_) => is_final(reply),
            Mix::Units(_) => reply.answer().is_some(),
        }
    }

    fn take_open(&mut self) -> Option<Vec<Request>> {
        match &mut self.mix {
            Mix::Lines(all) => lock(all).open.pop(),
            Mix::Units(own) => own.open.pop().map(|request| vec![request]),
        }
    }

    fn next_requests(&mut self, is_operator_free: bool) -> Vec<Request> {
        let shared = &self.shared;
        let mut requests = match &mut self.mix {
            Mix::Lines(all) => lock(all),
            Mix::Units(own) => return vec![own.next(shared, new_request_id(shared.env()))],
        };
        let enrolled = shared.holders(requests.holders_wanted());
        requests.add_holders(enrolled.end);
        loop {
            let (kind, next) = requests.next(shared.env().unix_ms());
            if is_operator_free || !next.iter().any(is_by_operator) {
                return next;
            }
            requests.put_off(kind, next);
        }
    }

    async fn send(&self, requests: &[Request]) -> Reply {
        let (recorder, time_limit) = (&self.shared.recorder, self.shared.options.call_time_limit);
        let sender = Sender {
            holders: &recorder.scheme().holders,
            terminal: &self.terminals[requests[0].site.unwrap_or(0) as usize],
            operator: &self.operator,
            imports: &self.imports,
            sealing_key: &self.sealing_key,
            time_limit,
        };
        let start_us = recorder.now_us();
        let mut reply = sender.send(requests).await;
        // A cluster starts with the standard budgets, and they are only lifted once they stop a call.
        for _ in 0..LIFTS_MAX {
            if reply.failure() != Some(ROLE_REQUIRED)
                || lift_desk_budgets(&self.operator, time_limit).await.is_err()
            {
                break;
            }
            reply = sender.send(requests).await;
        }
        let (end_us, mut is_grant) = (recorder.now_us(), false);
        for request in requests {
            let record = request.to_record(start_us, end_us, reply.clone());
            is_grant |= record.summary().is_grant;
            recorder.push(record);
        }
        self.shared.count(reply.answer().is_some(), is_grant);
        reply
    }
}

/// Lists have no site either, but any terminal makes them.
fn is_by_operator(request: &Request) -> bool {
    request.site.is_none() && request.call != Call::List
}
