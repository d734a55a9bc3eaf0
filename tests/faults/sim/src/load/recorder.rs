//! Makes the calls under one program, and records each with its reply.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_check::history::{Call, History, Position, Record, Reply};
use quorate_link::Env;
use quorate_workload::Request;

use super::files;
use crate::cluster::Cluster;
use crate::point_of_sale::{self, REJECTED, Scheme};

/// A call that a healthy cluster has not answered after this time is a violation.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(200);

pub(super) struct Recorder {
    scheme: Scheme,
    pub(super) cluster: Arc<Cluster>,
    pub(super) env: Env,
    imports: files::Begun,
    pub(super) records: Mutex<Vec<Record>>,
}

impl Recorder {
    pub(super) fn new(scheme: Scheme, cluster: Arc<Cluster>, env: Env) -> Self {
        Self {
            scheme,
            cluster,
            env,
            imports: files::Begun::default(),
            records: Mutex::default(),
        }
    }

    /// Makes one call, and records it for each request. Only a file has several; all are answered, or none. Returns the first reply.
    pub(super) async fn call(&self, requests: &[Request], gateway: u64) -> Reply {
        self.call_within(requests, gateway, self.cluster.plan().load.call_time_max)
            .await
    }

    pub(super) async fn call_within(
        &self,
        requests: &[Request],
        gateway: u64,
        time_limit: Duration,
    ) -> Reply {
        let now_us = || u64::try_from(self.env.monotonic().as_micros()).unwrap_or(u64::MAX);
        let start_us = now_us();
        let mut replies = self.send(requests, gateway, time_limit).await;
        for (request, reply) in requests.iter().zip(&replies) {
            if let Some(position) = reply
                .position()
                .filter(|_| request.call.request().is_some())
            {
                self.cluster.acknowledged(position);
            }
            self.records
                .lock()
                .push(request.to_record(start_us, now_us(), reply.clone()));
        }
        replies.swap_remove(0)
    }

    /// Makes a call without recording it.
    pub(super) async fn send(
        &self,
        requests: &[Request],
        gateway: u64,
        time_limit: Duration,
    ) -> Vec<Reply> {
        let Some((gateway, env)) = self.cluster.gateway(gateway) else {
            return vec![Reply::not_done("no gateway is running"); requests.len()];
        };
        if requests[0].is_of_file() {
            let attempt = files::Attempt {
                cluster: &self.cluster,
                gateway: &gateway,
                env: &env,
                begun: &self.imports,
            };
            return attempt.send(requests).await;
        }
        vec![
            point_of_sale::send(
                &gateway,
                self.scheme,
                &requests[0],
                env.monotonic() + time_limit,
            )
            .await,
        ]
    }

    /// Whether repeating the call cannot tell more.
    pub(super) fn is_final(&self, call: &Call, reply: &Reply) -> bool {
        match (self.scheme, call, reply) {
            (Scheme::Grain, ..) => quorate_workload::is_final(reply),
            (Scheme::Mask, Call::Slip { .. }, Reply::NotDone { cause }) => {
                cause.starts_with(REJECTED)
            }
            (Scheme::Mask, ..) => reply.answer().is_some(),
        }
    }

    /// Repeats a call until its reply is final, through one gateway after the other. `deadline` is on the monotonic clock.
    pub(super) async fn until_answered(
        &self,
        requests: &[Request],
        mut gateway: u64,
        deadline: Duration,
    ) -> Result<Reply, String> {
        loop {
            let reply = self.call(requests, gateway).await;
            if self.is_final(&requests[0].call, &reply) {
                return Ok(reply);
            }
            if self.env.monotonic() > deadline {
                return Err(format!("{requests:?} is not answered: {reply:?}"));
            }
            gateway += 1;
            self.env.sleep(RETRY_PAUSE).await;
        }
    }

    /// Repeats each of these calls until its reply is final.
    pub(super) async fn resolve(&self, calls: Vec<Vec<Request>>) -> Result<(), String> {
        let deadline = self.env.monotonic() + ANSWER_TIME_MAX;
        for requests in calls {
            self.until_answered(&requests, 0, deadline).await?;
        }
        Ok(())
    }

    pub(super) async fn list_everybody(&self) -> Result<(), String> {
        // A list must start after an answer to be guaranteed to contain it.
        self.env.sleep(RETRY_PAUSE).await;
        let holders: BTreeSet<u64> = self
            .records
            .lock()
            .iter()
            .map(|record| record.holder)
            .collect();
        let list = |holder| {
            vec![Request {
                site: None,
                holder,
                call: Call::List,
            }]
        };
        self.resolve(holders.into_iter().map(list).collect()).await
    }

    /// Takes the answers at these positions out of the history, and puts their requests before the `open` ones. Returns their number.
    pub(super) fn lose_answers(
        &self,
        is_lost: impl Fn(Position) -> bool,
        open: &mut Vec<Vec<Request>>,
    ) -> usize {
        let mut lost = Vec::new();
        self.records.lock().retain_mut(|record| {
            if !record.reply.position().is_some_and(&is_lost) {
                return true;
            }
            record.reply = Reply::unknown("a repair has lost it");
            lost.extend(record.call.request().map(|_| vec![Request::of(record)]));
            record.call.request().is_some()
        });
        let count = lost.len();
        open.splice(..0, lost);
        count
    }

    /// The recorded calls, without facts.
    pub(super) fn history(&self) -> History {
        let program = self.scheme.for_the_model(self.cluster.second_rule_ms());
        History {
            records: self.records.lock().clone(),
            ..History::new(program)
        }
    }
}
