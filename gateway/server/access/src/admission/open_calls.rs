//! Calls from their first byte until the client has taken the whole answer.
//!
//! Each of them uses memory. While there are few, everybody may have any number. Above
//! [`limits::CALLS_SHARED_FREELY`], a device may have [`limits::CALLS_PER_DEVICE_MAX`], and one network
//! [`limits::LOGINS_PER_NETWORK_MAX`] logins and [`limits::CALLS_PER_NETWORK_MAX`] other calls without a session. Strangers, who have
//! neither a session nor a certificate, together have at most [`limits::STRANGER_CALLS_MAX`]. A client that does not take its answers is disconnected.

use std::{
    collections::HashMap,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use http::Response;
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use parking_lot::Mutex;
use quorate_link::{Env, PeerInfo, shares::Network};
use quorate_proto::ids::{DeviceId, SiteCode};
use tonic::{Status, body::Body};

use crate::{errors, limits};

/// Whose calls are counted together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Owner {
    Device(SiteCode, DeviceId),
    /// Callers with a certificate.
    Operator(Network),
    /// Callers with a certificate that read about holders.
    HolderApp(Network),
    /// Terminals that log in.
    Login(Network),
    /// Other callers without a session. They may keep a stream open for ever, which must not prevent logins.
    Network(Network),
}

impl Owner {
    fn is_stranger(self) -> bool {
        matches!(self, Owner::Login(_) | Owner::Network(_))
    }

    /// `strangers`: the open calls of all of them.
    fn calls_max(self, strangers: usize) -> usize {
        match self {
            Owner::Device(..) => limits::CALLS_PER_DEVICE_MAX,
            Owner::Operator(_) | Owner::HolderApp(_) => limits::CALLS_PER_NETWORK_MAX,
            _ if strangers >= limits::STRANGER_CALLS_MAX => 0,
            _ if strangers >= limits::STRANGER_CALLS_MANY => limits::CALLS_PER_DEVICE_MAX,
            Owner::Login(_) => limits::LOGINS_PER_NETWORK_MAX,
            Owner::Network(_) => limits::CALLS_PER_NETWORK_MAX,
        }
    }
}

/// Tracks each call from its first byte until the client has read the answer.
pub struct OpenCalls {
    state: Mutex<State>,
    env: Env,
}

#[derive(Default)]
struct State {
    calls: HashMap<u64, Arc<Call>>,
    next_number: u64,
    by_owner: HashMap<Owner, usize>,
    of_strangers: usize,
}

struct Call {
    owner: Owner,
    /// The client, if it must take the answer in time.
    peer: Option<PeerInfo>,
    /// Since when the client could take a part of the answer, in milliseconds of the monotonic clock; [`NOTHING_TO_TAKE`].
    offered_at_ms: AtomicU64,
}

const NOTHING_TO_TAKE: u64 = u64::MAX;

/// A call, until this is dropped.
pub(crate) struct OpenCall {
    calls: Arc<OpenCalls>,
    number: u64,
    call: Arc<Call>,
}

impl OpenCalls {
    /// One for each listener. Spawn [`Self::close_stalled`] with it.
    pub fn new(env: Env) -> Arc<OpenCalls> {
        Arc::new(OpenCalls {
            state: Mutex::default(),
            env,
        })
    }

    /// Counts a call, or rejects it with `OVERLOADED`.
    pub(super) fn open(
        self: &Arc<Self>,
        owner: Owner,
        peer: Option<PeerInfo>,
    ) -> Result<OpenCall, Status> {
        let mut state = self.state.lock();
        let own = state.by_owner.get(&owner).copied().unwrap_or(0);
        let all = state.calls.len();
        let is_shared_freely = all < limits::CALLS_SHARED_FREELY;
        let own_max = owner.calls_max(state.of_strangers);
        if all >= limits::OPEN_CALLS_MAX || (!is_shared_freely && own >= own_max) {
            drop(state);
            return Err(errors::too_many(&self.env));
        }
        let call = Arc::new(Call {
            owner,
            peer,
            offered_at_ms: AtomicU64::new(NOTHING_TO_TAKE),
        });
        let number = state.next_number;
        state.next_number += 1;
        state.calls.insert(number, call.clone());
        state.by_owner.insert(owner, own + 1);
        state.of_strangers += usize::from(owner.is_stranger());
        Ok(OpenCall {
            calls: self.clone(),
            number,
            call,
        })
    }

    /// Disconnects clients that do not take their answers. Never returns.
    pub async fn close_stalled(self: Arc<Self>) {
        loop {
            self.env.sleep(limits::STALLED_CHECK_INTERVAL).await;
            let stalled = self.stalled(self.env.monotonic());
            for peer in stalled.iter().filter_map(|call| call.peer.as_ref()) {
                let address = peer.address();
                tracing::debug!(
                    ?address,
                    "the client does not take its answers; disconnected"
                );
                peer.disconnect();
            }
        }
    }

    /// The calls whose clients could have taken a part of the answer for [`limits::ANSWER_TIMEOUT`].
    fn stalled(&self, now: Duration) -> Vec<Arc<Call>> {
        let Some(latest) = now.checked_sub(limits::ANSWER_TIMEOUT) else {
            return Vec::new();
        };
        let latest_ms = latest.as_millis() as u64;
        let state = self.state.lock();
        let calls = state.calls.values();
        calls
            .filter(|call| call.offered_at_ms.load(Relaxed) <= latest_ms)
            .cloned()
            .collect()
    }
}

impl OpenCall {
    /// The call lasts until the body of its response was taken.
    pub(super) fn answer(self, response: Response<Body>) -> Response<Body> {
        self.offer(true);
        response.map(|body| Body::new(Answer { body, call: self }))
    }

    /// Whether the client can take a part of the answer now.
    fn offer(&self, offered: bool) {
        let at_ms = match offered {
            true => self.calls.env.monotonic().as_millis() as u64,
            false => NOTHING_TO_TAKE,
        };
        self.call.offered_at_ms.store(at_ms, Relaxed);
    }
}

impl Drop for OpenCall {
    fn drop(&mut self) {
        let mut state = self.calls.state.lock();
        state.calls.remove(&self.number);
        state.of_strangers -= usize::from(self.call.owner.is_stranger());
        if let Some(own) = state.by_owner.get_mut(&self.call.owner) {
            *own -= 1;
            if *own == 0 {
                state.by_owner.remove(&self.call.owner);
            }
        }
    }
}

/// The body of a response. The server asks for the next part when the client has taken the last one.
struct Answer {
    pub body: Body,
    call: OpenCall,
}

impl HttpBody for Answer {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = Pin::new(&mut self.body).poll_frame(cx);
        self.call.offer(frame.is_ready());
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::FutureExt as _;
    use http_body_util::{BodyExt as _, Full};

    use std::net::Ipv4Addr;

    use super::*;
    use crate::overload::network_of;

    fn device(name: &str) -> Owner {
        let site = SiteCode::parse("11000001").unwrap();
        Owner::Device(site, DeviceId::parse(name).unwrap())
    }

    #[test]
    fn one_device_cannot_take_every_place() {
        let calls = OpenCalls::new(Env::system());
        let open = |name| calls.open(device(name), None).ok();
        let greedy: Vec<_> = std::iter::from_fn(|| open("greedy")).collect();
        assert_eq!(greedy.len(), limits::CALLS_SHARED_FREELY);
        let modest: Vec<_> = std::iter::from_fn(|| open("modest")).collect();
        assert_eq!(modest.len(), limits::CALLS_PER_DEVICE_MAX);
        drop(greedy);
        assert!(open("greedy").is_some());
        drop(modest);
        assert!(calls.state.lock().by_owner.is_empty());
    }

    #[test]
    fn callers_without_a_session_leave_room_for_logins_and_devices() {
        let calls = OpenCalls::new(Env::system());
        let all_of = |owner| {
            let opened = std::iter::from_fn(|| calls.open(owner, None).ok());
            opened.collect::<Vec<_>>()
        };
        let strangers = all_of(Owner::Network(network_of(None)));
        assert_eq!(strangers.len(), limits::CALLS_SHARED_FREELY);
        let logins = all_of(Owner::Login(network_of(None)));
        assert_eq!(logins.len(), limits::LOGINS_PER_NETWORK_MAX);
        assert!(calls.open(device("till-1"), None).is_ok());
    }

    #[test]
    fn strangers_from_many_networks_leave_room_for_devices_and_operators() {
        let calls = OpenCalls::new(Env::system());
        let network = |number: u32| Network::of(Ipv4Addr::from_bits(number << 8).into());
        let all_of = |number| {
            let opened =
                std::iter::from_fn(|| calls.open(Owner::Login(network(number)), None).ok());
            opened.collect::<Vec<_>>()
        };
        let few: Vec<_> = (1..=10).map(all_of).collect();
        assert!(!all_of(11).is_empty(), "others can still log in");
        let many: Vec<_> = (11..1000).map(all_of).collect();
        assert!(calls.open(device("till-1"), None).is_ok());
        assert!(calls.open(Owner::Operator(network(1)), None).is_ok());
        drop((few, many));
        assert_eq!(calls.state.lock().of_strangers, 0);
    }

    #[test]
    fn a_call_lasts_until_its_answer_was_taken() {
        let calls = OpenCalls::new(Env::system());
        let call = calls.open(device("till-1"), None).unwrap();
        let body = Body::new(Full::new(Bytes::from_static(b"answer")));
        let mut response = call.answer(Response::new(body));
        let later = || calls.env.monotonic() + limits::ANSWER_TIMEOUT;
        assert_eq!(calls.stalled(later()).len(), 1, "nothing was taken");
        let frame = response.body_mut().frame().now_or_never().unwrap();
        assert_eq!(frame.unwrap().unwrap().into_data().unwrap(), "answer");
        assert_eq!(calls.stalled(later()).len(), 1, "the end was not taken");
        drop(response);
        assert!(calls.stalled(later()).is_empty());
        assert!(calls.state.lock().calls.is_empty());
    }

    #[test]
    fn a_stream_without_news_is_not_stalled() {
        let calls = OpenCalls::new(Env::system());
        let call = calls.open(device("till-1"), None).unwrap();
        let silent = futures_util::stream::pending::<Result<Frame<Bytes>, Status>>();
        let body = Body::new(http_body_util::StreamBody::new(silent));
        let mut response = call.answer(Response::new(body));
        assert!(response.body_mut().frame().now_or_never().is_none());
        let later = calls.env.monotonic() + 2 * limits::ANSWER_TIMEOUT;
        assert!(calls.stalled(later).is_empty());
        assert_eq!(calls.state.lock().calls.len(), 1);
    }
}
