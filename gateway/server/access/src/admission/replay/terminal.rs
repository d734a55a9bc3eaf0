//! A terminal: its connection, the delays that it obeys, and its slips.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::Duration,
};

use super::{
    cluster::Cluster,
    gateway::{Answer, Connection, Request},
};
use crate::admission::{Caller, Kind};

/// The pause of a terminal that ignores its retry-after delay, and that of a clerk after a failed login.
pub(super) const PLAIN_PAUSE: Duration = Duration::from_secs(1);
/// Our library makes a new connection if a call is neither answered nor deferred within this time.
const SILENCE_MAX: Duration = Duration::from_millis(3500);
/// A delay is waited for only if it leaves the customer this much time, or half of it.
const RESERVE_MAX: Duration = Duration::from_secs(2);
/// The shortest and the longest mean pause before an upload. It doubles after each one that fails.
const UPLOAD_PAUSES: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(40));
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Software {
    /// Obeys delays and pauses, and understands deferrals.
    Library,
    /// Obeys delays and pauses. It closes its connection when it gives up on a call.
    Till,
    /// Does the latter too, but obeys nothing, and states no deadline.
    Plain,
}

pub(super) struct Terminal {
    pub(super) caller: Caller,
    pub(super) software: Software,
    pub(super) gateway: usize,
    /// Those at its counters now.
    pub(super) customers: Cell<u32>,
    pub(super) has_session: Cell<bool>,
    pub(super) slips: Rc<Cell<usize>>,
    pub(super) connections_made: Cell<u32>,
    pub(super) connection: RefCell<Option<Rc<Connection>>>,
    /// Until then, it makes no call.
    waits_until: Cell<Duration>,
    uploads_wait_until: Cell<Duration>,
}

impl Terminal {
    /// It has a session, but no connection.
    pub(super) fn new(caller: Caller, software: Software, gateway: usize) -> Self {
        Self {
            caller,
            software,
            gateway,
            customers: Cell::default(),
            has_session: Cell::new(true),
            slips: Rc::default(),
            connections_made: Cell::default(),
            connection: RefCell::default(),
            waits_until: Cell::default(),
            uploads_wait_until: Cell::default(),
        }
    }

    /// Makes these calls one after the other. Returns whether all were answered within this time.
    pub(super) async fn call(&self, kinds: &[Kind], time: Duration, cluster: &Cluster) -> bool {
        let (env, holder) = (&cluster.env, cluster.env.random_u64() as u32 as usize);
        let (deadline, reserve) = (env.monotonic() + time, RESERVE_MAX.min(time / 2));
        for &kind in kinds {
            loop {
                // As in our clients, the longest delay that any call has got holds for all.
                while self.waits_until.get() > env.monotonic() {
                    if self.waits_until.get() + reserve > deadline {
                        return false;
                    }
                    env.sleep(self.waits_until.get() - env.monotonic()).await;
                }
                let time = deadline.saturating_sub(env.monotonic());
                match self.attempt(kind, holder, time, cluster).await {
                    None => return false,
                    Some(answer) if answer.is_served => break,
                    Some(_) if self.software == Software::Plain => env.sleep(PLAIN_PAUSE).await,
                    Some(_) => {}
                }
            }
        }
        true
    }

    /// Uploads its slips, with the pauses of the till. Returns when none is left.
    pub(super) async fn hand_in(&self, cluster: &Cluster) {
        let (env, mut pause) = (&cluster.env, UPLOAD_PAUSES.0);
        while self.slips.get() > 0 {
            env.sleep(pause / 2 + env.random_up_to(pause)).await;
            pause = UPLOAD_PAUSES.1.min(2 * pause);
            let allowed_at = self.waits_until.get().max(self.uploads_wait_until.get());
            if allowed_at <= env.monotonic() {
                let holder = env.random_u64() as u32 as usize;
                self.attempt(Kind::Slip, holder, UPLOAD_TIMEOUT, cluster)
                    .await;
            }
        }
    }

    /// `None`: there was no answer within this time.
    async fn attempt(
        &self,
        kind: Kind,
        holder: usize,
        time: Duration,
        cluster: &Cluster,
    ) -> Option<Answer> {
        let (env, gateway) = (&cluster.env, &cluster.gateways[self.gateway]);
        let (connection, deadline) = (self.connection(cluster), env.monotonic() + time);
        if time.is_zero() || connection.inlet.is_deferred() {
            return None;
        }
        let mut sent_at = None;
        let exchange = async {
            let _was_open = connection.opened.clone().await;
            sent_at = Some(env.monotonic());
            let is_plain = self.software == Software::Plain && kind != Kind::Slip;
            let address = ([127, 0, 0, 1], holder as u16).into();
            gateway
                .send(Request {
                    caller: if kind == Kind::Login {
                        Caller::login(Some(address))
                    } else {
                        Caller {
                            kind,
                            ..self.caller
                        }
                    },
                    connection: connection.clone(),
                    holder,
                    timeout: (!is_plain).then(|| deadline.saturating_sub(env.monotonic())),
                    slips: self.slips.clone(),
                })
                .await
        };
        let Ok(answer) = env.timeout(time, exchange).await else {
            let is_silent = sent_at.is_some_and(|at| env.monotonic() >= at + SILENCE_MAX);
            let gives_up = match self.software {
                Software::Library => is_silent && !connection.inlet.is_deferred(),
                Software::Till | Software::Plain => true,
            };
            // A server with many counters has other calls under way, and an upload may wait for long.
            if gives_up && self.customers.get() <= 1 && kind != Kind::Slip {
                self.connection.take();
            }
            return None;
        };
        if self.software != Software::Plain {
            let now = env.monotonic();
            self.waits_until.update(|it| it.max(now + answer.delay));
            if let Some(pause) = answer.upload_pause {
                self.uploads_wait_until.set(now + pause);
            }
        }
        Some(answer)
    }

    fn connection(&self, cluster: &Cluster) -> Rc<Connection> {
        let mut connection = self.connection.borrow_mut();
        let connection = connection.get_or_insert_with(|| {
            self.connections_made.update(|it| it + 1);
            cluster.gateways[self.gateway].connect(self.software == Software::Library, None)
        });
        connection.clone()
    }
}
