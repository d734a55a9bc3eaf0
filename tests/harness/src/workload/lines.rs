//! The clients of a program that takes lines: baskets, `or_less`, settlements, grants, cards and the register.
//!
//! They share one stream of [`Requests`], so any client makes any call, as the site or the operator that the request names.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::BoxFuture;
use quorate_check::{
    AnyRecord, Summary,
    extended::history::{Call, Reply},
};
use quorate_client::{Operator, SealingKey, Terminal};
use quorate_workload::{ImportNumbers, Menu, Request, Requests, Sender, is_final, prng::Prng};
use tokio::sync::Semaphore;

use super::Shared;
use crate::{
    cluster::{Cluster, SITES},
    recorder::lock,
};

/// Concurrent calls of the operator: half of those that a gateway admits, because a call that has timed out may still be running.
const OPERATOR_CALLS_MAX: usize = 4;

pub(super) fn clients(
    cluster: &Cluster,
    shared: &Arc<Shared>,
    menu: Menu,
) -> anyhow::Result<Vec<Arc<tokio::sync::Mutex<dyn super::Client>>>> {
    let requests = Requests::new(menu, shared.holders(0), Prng::new(shared.options.seed));
    let (requests, operator) = (
        Arc::new(Mutex::new(requests)),
        cluster.operator_named("workload")?,
    );
    let sessions = (0..SITES.len()).map(|site| cluster.terminal(site * cluster.gateways.len()));
    let sessions = sessions.collect::<anyhow::Result<Vec<_>>>()?;
    let permits = Arc::new(Semaphore::new(OPERATOR_CALLS_MAX));
    let imports = Arc::new(ImportNumbers::default());
    let client = |number| {
        let connection = cluster.connection(number)?;
        let terminal = |site: usize| sessions[site].over(connection.clone());
        let client = Client {
            terminals: std::array::from_fn(terminal),
            operator: operator.clone(),
            permits: permits.clone(),
            imports: imports.clone(),
            sealing_key: cluster.sealing_key(),
            requests: requests.clone(),
            shared: shared.clone(),
        };
        Ok(Arc::new(tokio::sync::Mutex::new(client)) as _)
    };
    (0..shared.options.clients as usize).map(client).collect()
}

struct Client {
    /// One at each site, over this client's connection.
    terminals: [Terminal; SITES.len()],
    operator: Operator,
    /// For the operator's calls.
    permits: Arc<Semaphore>,
    imports: Arc<ImportNumbers>,
    sealing_key: SealingKey,
    requests: Arc<Mutex<Requests>>,
    shared: Arc<Shared>,
}

impl super::Client for Client {
    fn call(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let permit = self.permits.try_acquire().ok();
            let requests = self.next_requests(permit.is_some());
            let _permit = permit.filter(|_| requests.iter().any(is_by_operator));
            let reply = self.send(&requests).await;
            lock(&self.requests).note(requests, &reply);
        })
    }

    fn resolve(&mut self, deadline: Duration) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            let next = || lock(&self.requests).open.pop();
            while let Some(requests) = next() {
                let _permit = if requests.iter().any(is_by_operator) {
                    Some(self.permits.acquire().await?)
                } else {
                    None
                };
                while let reply = self.send(&requests).await
                    && !is_final(&reply)
                {
                    self.shared
                        .before_retry(deadline, (&requests, reply))
                        .await?;
                }
            }
            Ok(())
        })
    }
}

impl Client {
    /// While the operator is busy, its requests are left out. Waiting would let the shard of the audit log stall every client.
    fn next_requests(&self, is_operator_free: bool) -> Vec<Request> {
        let mut requests = lock(&self.requests);
        let enrolled = self.shared.holders(requests.holders_wanted());
        requests.add_holders(enrolled.end);
        loop {
            let (kind, next) = requests.next(self.shared.env().unix_ms());
            if is_operator_free || !next.iter().any(is_by_operator) {
                return next;
            }
            requests.put_off(kind, next);
        }
    }

    async fn send(&self, requests: &[Request]) -> Reply {
        let recorder = &self.shared.recorder;
        let sender = Sender {
            holders: &recorder.scheme().holders,
            terminal: &self.terminals[requests[0].site.unwrap_or(0) as usize],
            operator: &self.operator,
            imports: &self.imports,
            sealing_key: &self.sealing_key,
            time_limit: self.shared.options.call_time_limit,
        };
        let start_us = recorder.now_us();
        let reply = sender.send(requests).await;
        let (end_us, mut is_grant) = (recorder.now_us(), false);
        for request in requests {
            let record = request.to_record(start_us, end_us, reply.clone());
            is_grant |= Summary::from(&record).is_grant;
            recorder.push(AnyRecord::Extended(record));
        }
        self.shared.count(reply.answer().is_some(), is_grant);
        reply
    }
}

/// Lists have no site either, but any terminal makes them.
fn is_by_operator(request: &Request) -> bool {
    request.site.is_none() && request.call != Call::List
}
