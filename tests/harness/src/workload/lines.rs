//! The clients of a program that takes lines: baskets, `or_less`, settlements, cards and the register.
//!
//! They share one stream of [`Requests`], so any client makes any call, as the site or the operator that the request names.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::BoxFuture;
use quorate_check::{AnyRecord, Summary, extended::history::Reply};
use quorate_client::{Operator, SealingKey, Terminal};
use quorate_workload::{Menu, Request, Requests, Sender, is_final, prng::Prng};

use super::Shared;
use crate::{
    cluster::{Cluster, SITES},
    recorder::lock,
};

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
    let client = |number| {
        let connection = cluster.connection(number)?;
        let terminal = |site: usize| sessions[site].over(connection.clone());
        let client = Client {
            terminals: std::array::from_fn(terminal),
            operator: operator.clone(),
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
    sealing_key: SealingKey,
    requests: Arc<Mutex<Requests>>,
    shared: Arc<Shared>,
}

impl super::Client for Client {
    fn call(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            for request in self.next_requests() {
                let reply = self.send(&request).await;
                lock(&self.requests).note(request, &reply);
            }
        })
    }

    fn resolve(&mut self, deadline: Duration) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            let next = || lock(&self.requests).open.pop();
            while let Some(request) = next() {
                while let reply = self.send(&request).await
                    && !is_final(&reply)
                {
                    self.shared
                        .before_retry(deadline, (&request, reply))
                        .await?;
                }
            }
            Ok(())
        })
    }
}

impl Client {
    fn next_requests(&self) -> Vec<Request> {
        let mut requests = lock(&self.requests);
        let enrolled = self.shared.holders(requests.holders_wanted());
        requests.add_holders(enrolled.end);
        requests.next(self.shared.env().unix_ms()).1
    }

    async fn send(&self, request: &Request) -> Reply {
        let recorder = &self.shared.recorder;
        let sender = Sender {
            holders: &recorder.scheme().holders,
            terminal: &self.terminals[request.site.unwrap_or(0) as usize],
            operator: &self.operator,
            sealing_key: &self.sealing_key,
            time_limit: self.shared.options.call_time_limit,
        };
        let start_us = recorder.now_us();
        let reply = sender.send(request).await;
        let record = request.to_record(start_us, recorder.now_us(), reply.clone());
        self.shared
            .count(reply.answer().is_some(), Summary::from(&record).is_grant);
        recorder.push(AnyRecord::Extended(record));
        reply
    }
}
