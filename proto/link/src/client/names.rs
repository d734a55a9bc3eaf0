//! Turns `host:port` into the addresses to dial.
//!
//! Every connection starts a look-up unless one is running. A look-up outlives the connection that started it, and its result
//! is kept: while the name server is slow or down, the last addresses are used. That is safe, because the certificate
//! identifies the peer.

use std::{
    collections::BTreeMap,
    io,
    net::{SocketAddr, ToSocketAddrs as _},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::{env::Env, limits};

/// Looks `host:port` up. May block.
pub(super) type Resolver = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

/// The addresses that one client has dialled, by `host:port`.
pub(super) struct Names {
    resolver: Arc<Resolver>,
    known: Mutex<BTreeMap<String, Arc<Name>>>,
    env: Env,
}

/// One `host:port`.
pub(super) struct Name {
    text: String,
    state: watch::Sender<State>,
    resolver: Arc<Resolver>,
    env: Env,
}

#[derive(Default)]
struct State {
    /// From the last look-up that succeeded, in its order.
    addresses: Vec<SocketAddr>,
    /// When the running look-up began, in monotonic time.
    looking_since: Option<Duration>,
    /// Why the last look-up that ended has failed.
    failure: Option<String>,
    /// When each address last left a connection unanswered, in monotonic time.
    silent_at: BTreeMap<SocketAddr, Duration>,
}

/// The addresses for one connection.
pub(super) struct Candidates {
    /// Not empty. Silent ones come last, and among them the one that was tried last.
    pub(super) addresses: Vec<Candidate>,
    /// Why they are from an earlier look-up, if they are.
    pub(super) stale: Option<String>,
}

/// An address to dial.
pub(super) struct Candidate {
    pub(super) address: SocketAddr,
    /// When it left a connection unanswered, if that was recently.
    pub(super) silent_at: Option<Duration>,
}

/// A connection in progress. Dropping it marks its address as silent, so a caller that gives up early has the same effect as
/// a timeout.
pub(super) struct Attempt<'a> {
    name: &'a Name,
    address: SocketAddr,
    is_answered: bool,
}

impl Names {
    /// Uses the resolver of the operating system.
    pub(super) fn system(env: &Env) -> Names {
        let resolver = |name: &str| Ok(name.to_socket_addrs()?.collect());
        Names::new(Arc::new(resolver), env)
    }

    pub(super) fn new(resolver: Arc<Resolver>, env: &Env) -> Names {
        Names {
            resolver,
            known: Mutex::default(),
            env: env.clone(),
        }
    }

    pub(super) fn get(&self, text: &str) -> Arc<Name> {
        let mut known = self.known.lock();
        let name = known.entry(text.to_owned()).or_insert_with(|| {
            Arc::new(Name {
                text: text.to_owned(),
                state: watch::Sender::default(),
                resolver: Arc::clone(&self.resolver),
                env: self.env.clone(),
            })
        });
        Arc::clone(name)
    }
}

impl Name {
    /// The addresses to dial. If none is known yet, it waits for the look-up for at most `timeout`.
    ///
    /// # Errors
    /// No look-up has succeeded so far.
    pub(super) async fn candidates(self: &Arc<Self>, timeout: Duration) -> io::Result<Candidates> {
        match self.text.parse() {
            Ok(address) => self.state.send_modify(|it| it.addresses = vec![address]),
            Err(_not_numeric) => self.look_up(timeout).await,
        }
        let (state, now) = (self.state.borrow(), self.env.monotonic());
        let stale = self.failure(&state, now);
        if state.addresses.is_empty() {
            return Err(io::Error::other(format!(
                "{}; check the name and the name servers of this machine",
                stale.unwrap_or_default()
            )));
        }
        let candidate = |address: &SocketAddr| Candidate {
            address: *address,
            silent_at: (state.silent_at.get(address).copied())
                .filter(|at| now < *at + limits::SILENT_ADDRESS_AVOIDED),
        };
        let mut addresses: Vec<Candidate> = state.addresses.iter().map(candidate).collect();
        addresses.sort_by_key(|candidate| candidate.silent_at);
        Ok(Candidates { addresses, stale })
    }

    pub(super) fn attempt(&self, address: SocketAddr) -> Attempt<'_> {
        Attempt {
            name: self,
            address,
            is_answered: false,
        }
    }

    /// Starts a look-up or joins the running one, and waits for as long as that is worthwhile.
    async fn look_up(self: &Arc<Self>, timeout: Duration) {
        let now = self.env.monotonic();
        let (mut is_running, mut patience) = (false, timeout);
        self.state.send_modify(|state| {
            is_running = state.looking_since.is_some();
            let since = *state.looking_since.get_or_insert(now);
            if !state.addresses.is_empty() {
                patience = (since + limits::LOOKUP_GRACE).saturating_sub(now);
            }
        });
        if !is_running {
            let name = Arc::clone(self);
            let task = async move { name.finish((name.resolver)(&name.text)) };
            if let Err(error) = self.env.spawn_blocking("name-lookup", task) {
                self.finish(Err(error));
            }
        }
        let mut state = self.state.subscribe();
        let ended = state.wait_for(|state| state.looking_since.is_none_or(|since| since > now));
        // The state has the outcome.
        drop(self.env.timeout(patience, ended).await);
    }

    fn finish(&self, found: io::Result<Vec<SocketAddr>>) {
        self.state.send_modify(|state| {
            state.looking_since = None;
            match found {
                Ok(addresses) if addresses.is_empty() => {
                    state.failure = Some("it has no address".to_owned());
                }
                Ok(addresses) => {
                    state.silent_at.retain(|it, _| addresses.contains(it));
                    (state.addresses, state.failure) = (addresses, None);
                }
                Err(error) => state.failure = Some(error.to_string()),
            }
        });
    }

    /// Why there is no current result.
    fn failure(&self, state: &State, now: Duration) -> Option<String> {
        let name = &self.text;
        match (&state.failure, state.looking_since) {
            (Some(why), _) => Some(format!("the look-up of {name} failed: {why}")),
            (None, Some(since)) => Some(format!(
                "the look-up of {name} has no answer after {:.1} s",
                now.saturating_sub(since).as_secs_f64()
            )),
            (None, None) => None,
        }
    }
}

impl Attempt<'_> {
    /// The address has accepted or refused the connection.
    pub(super) fn answered(mut self) {
        self.is_answered = true;
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.name.state.send_modify(|state| {
            if self.is_answered {
                state.silent_at.remove(&self.address);
            } else {
                let now = self.name.env.monotonic();
                state.silent_at.insert(self.address, now);
            }
        });
    }
}
