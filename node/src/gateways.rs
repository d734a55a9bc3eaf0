//! What gateways report about themselves, in memory only, so that any gateway can tell an operator about all of them.
//!
//! Every gateway reports to every node, and starts each stream with all that it knows. So a node that has restarted lacks only
//! what came from gateways that are gone. Gateways that report nothing are known by their streams of the cluster view.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use parking_lot::{Mutex, MutexGuard};
use prost::Message as _;
use quorate_link::env::Env;
use quorate_link::identity::Role;
use quorate_proto::activity::{self, History};
use quorate_proto::admin::TillCounts;
use quorate_proto::ids::{DeviceId, SiteCode};
use quorate_proto::internal::{
    ActivityRequest, ActivityResponse, GatewayReport, GatewaySighting, GatewaySummary, TillContact,
};
use quorate_proto::limits::{ACTIVITY_KEPT, QUIET_TILLS_LISTED_MAX, TILL_KEPT, TILLS_MAX};

use crate::limits;
use crate::metrics::millis;

/// The gateways that are or were connected to this node.
pub(crate) struct Gateways {
    env: Env,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    sources: BTreeMap<Source, Seen>,
    /// When each till's last call will be [`TILL_KEPT`] old. Unlike the call itself, that is never before this node's start.
    /// Monotonic time, as below.
    tills: HashMap<(SiteCode, DeviceId), Duration>,
    swept_at: Duration,
}

/// One reporting process, or all streams of the view under one name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Source {
    name: String,
    is_public: bool,
    process: Option<u64>,
}

#[derive(Default)]
struct Seen {
    open_streams: u32,
    /// When it last reported. For streams of the view: when one last began or ended.
    at: Duration,
    summary: Option<GatewaySummary>,
    history: History,
}

/// Counts as an open stream until it is dropped.
struct OpenStream {
    gateways: Arc<Gateways>,
    source: Source,
}

impl Gateways {
    pub(crate) fn new(env: Env) -> Arc<Self> {
        Arc::new(Self {
            env,
            state: Mutex::default(),
        })
    }

    /// The same stream of the view. The gateway with this role counts as connected until it is dropped.
    pub(crate) fn listing<T: 'static>(
        self: &Arc<Self>,
        role: Role,
        events: BoxStream<'static, T>,
    ) -> BoxStream<'static, T> {
        let open = self.open(role, None);
        let events = events.inspect(move |_| {
            let _held = &open;
        });
        events.boxed()
    }

    /// Keeps the reports of one process until they end. Returns at once if there is no room for it.
    pub(crate) async fn receive(
        self: &Arc<Self>,
        role: Role,
        mut reports: BoxStream<'static, GatewayReport>,
    ) {
        let mut next = reports.next().await;
        let summary = next.as_ref().and_then(|first| first.summary.as_ref());
        let Some(open) = summary.and_then(|summary| self.open(role, Some(summary.process))) else {
            return;
        };
        while let Some(report) = next {
            let has_tills = !report.tills.is_empty();
            self.state()
                .take(&open.source, report, self.env.monotonic());
            if has_tills {
                // The reports of all other tills may have arrived already.
                tokio::task::yield_now().await;
            }
            next = reports.next().await;
        }
    }

    /// Every process and name that this node remembers.
    pub(crate) fn sightings(&self) -> Vec<GatewaySighting> {
        let (mut state, now) = (self.state(), self.env.monotonic());
        state.sweep(now);
        let sighting = |(source, seen): (&Source, &Seen)| GatewaySighting {
            name: source.name.clone(),
            public: source.is_public,
            connected: seen.open_streams > 0,
            silent_ms: match source.process {
                None if seen.open_streams > 0 => 0,
                _ => millis(now.saturating_sub(seen.at)),
            },
            summary: seen.summary.clone(),
        };
        state.sources.iter().map(sighting).collect()
    }

    /// The sum of all reports.
    pub(crate) fn activity(&self, request: &ActivityRequest) -> ActivityResponse {
        self.state().activity(request, self.env.monotonic())
    }

    /// `None` if the role is not a gateway's, or too many are connected.
    fn open(self: &Arc<Self>, role: Role, process: Option<u64>) -> Option<OpenStream> {
        let (name, is_public) = match role {
            Role::Gateway(name) => (name, false),
            Role::PublicGateway(name) => (name, true),
            Role::Node(_) | Role::Operator(_) => return None,
        };
        let source = Source {
            name,
            is_public,
            process,
        };
        let mut state = self.state();
        let seen = state.entry(&source)?;
        seen.open_streams += 1;
        seen.at = self.env.monotonic();
        Some(OpenStream {
            gateways: Arc::clone(self),
            source,
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        if let Some(seen) = self.gateways.state().sources.get_mut(&self.source) {
            seen.open_streams -= 1;
            if self.source.process.is_none() {
                seen.at = self.gateways.env.monotonic();
            }
        }
    }
}

impl State {
    /// `None` if the source is new, and none of its kind can be forgotten to make room.
    fn entry(&mut self, source: &Source) -> Option<&mut Seen> {
        let alike = self.sources.iter();
        let alike = alike.filter(|(it, _)| it.process.is_some() == source.process.is_some());
        if !self.sources.contains_key(source) && alike.clone().count() >= limits::GATEWAYS_KEPT_MAX
        {
            let gone = alike.filter(|(_, seen)| seen.open_streams == 0);
            let longest_gone = gone.min_by_key(|(_, seen)| seen.at)?.0.clone();
            self.sources.remove(&longest_gone);
        }
        Some(self.sources.entry(source.clone()).or_default())
    }

    fn take(&mut self, source: &Source, report: GatewayReport, now: Duration) {
        self.sweep(now);
        if let Some(seen) = self.sources.get_mut(source) {
            seen.at = now;
            let fits = |it: &GatewaySummary| it.encoded_len() <= limits::GATEWAY_SUMMARY_BYTES_MAX;
            if let Some(summary) = report.summary.filter(fits) {
                seen.summary = Some(summary);
            }
            for step in &report.steps {
                seen.history.replace(step);
            }
        }
        for contact in &report.tills {
            self.take_contact(contact, now);
        }
    }

    /// Behind a load balancer a till calls many gateways: its latest call counts.
    fn take_contact(&mut self, contact: &TillContact, now: Duration) -> Option<()> {
        let site = SiteCode::parse(&contact.site_code).ok()?;
        let till = (site, DeviceId::parse(&contact.device_id).ok()?);
        let kept_for = TILL_KEPT.checked_sub(Duration::from_secs(contact.quiet_seconds.into()))?;
        if self.tills.len() < TILLS_MAX || self.tills.contains_key(&till) {
            let kept_until = self.tills.entry(till).or_default();
            *kept_until = (now + kept_for).max(*kept_until);
        }
        Some(())
    }

    fn sweep(&mut self, now: Duration) {
        if now < self.swept_at + limits::GATEWAY_SWEEP_INTERVAL {
            return;
        }
        self.swept_at = now;
        self.tills.retain(|_, kept_until| now < *kept_until);
        self.sources
            .retain(|_, seen| seen.open_streams > 0 || now < seen.at + ACTIVITY_KEPT);
    }

    fn activity(&mut self, request: &ActivityRequest, now: Duration) -> ActivityResponse {
        self.sweep(now);
        let tills = self.tills.iter();
        let tills = tills.map(|(till, until)| ((now + TILL_KEPT).saturating_sub(*until), till));
        let quiet_after = Duration::from_secs(request.quiet_after_seconds.into());
        let mut quiet: Vec<_> = tills.filter(|(time, _)| *time > quiet_after).collect();
        // Both are at most TILLS_MAX.
        let counts = TillCounts {
            active: (self.tills.len() - quiet.len()) as u32,
            quiet: quiet.len() as u32,
        };
        let listed = request.tills_max.min(QUIET_TILLS_LISTED_MAX) as usize;
        if listed < quiet.len() {
            quiet.select_nth_unstable(listed);
            quiet.truncate(listed);
        }
        quiet.sort_unstable();
        let contacts = quiet.iter().map(|(time, (site, device))| TillContact {
            site_code: site.to_string(),
            device_id: device.to_string(),
            quiet_seconds: u32::try_from(time.as_secs()).unwrap_or(u32::MAX),
        });
        let histories = self.sources.values().map(|seen| &seen.history);
        ActivityResponse {
            steps: activity::sum(histories, request.first_ms..request.end_ms, request.step_ms),
            tills: Some(counts),
            quiet_tills: contacts.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn contact(device: &str, quiet_seconds: u32) -> TillContact {
        TillContact {
            site_code: "S1".to_owned(),
            device_id: device.to_owned(),
            quiet_seconds,
        }
    }

    fn tills(state: &mut State, tills_max: u32, now: Duration) -> (u32, u32, Vec<TillContact>) {
        let request = ActivityRequest {
            quiet_after_seconds: 600,
            tills_max,
            ..ActivityRequest::default()
        };
        let answer = state.activity(&request, now);
        let counts = answer.tills.unwrap();
        (counts.active, counts.quiet, answer.quiet_tills)
    }

    #[test]
    fn a_till_is_quiet_by_its_latest_call_at_any_gateway_and_is_forgotten_after_a_day() {
        let mut state = State::default();
        let reported = [
            ("moved", 5),
            ("moved", 3000),
            ("old", 7000),
            ("quiet", 900),
            ("no id", 0),
        ];
        for (device, quiet_seconds) in reported {
            state.take_contact(&contact(device, quiet_seconds), Duration::ZERO);
        }
        assert_eq!(
            tills(&mut state, 1, MINUTE),
            (1, 2, vec![contact("quiet", 960)])
        );
        assert_eq!(tills(&mut state, 0, TILL_KEPT), (0, 0, vec![]));
    }

    #[test]
    fn the_number_of_tills_is_bounded() {
        let mut state = State::default();
        for number in 0..=TILLS_MAX {
            state.take_contact(&contact(&number.to_string(), 0), MINUTE);
        }
        assert_eq!(state.tills.len(), TILLS_MAX);
    }

    #[test]
    fn only_gateways_that_are_gone_make_room_for_others() {
        let gateways = Gateways::new(Env::system());
        let open = |process| gateways.open(Role::Gateway("a".to_owned()), Some(process));
        let mut streams: Vec<_> = (0..limits::GATEWAYS_KEPT_MAX as u64).map(open).collect();
        assert!(open(1000).is_none());
        streams.pop();
        let connected = || {
            gateways
                .sightings()
                .iter()
                .filter(|it| it.connected)
                .count()
        };
        assert_eq!(connected(), limits::GATEWAYS_KEPT_MAX - 1);
        streams.push(open(1000));
        assert_eq!(connected(), limits::GATEWAYS_KEPT_MAX);
        assert_eq!(gateways.sightings().len(), limits::GATEWAYS_KEPT_MAX);
    }
}
