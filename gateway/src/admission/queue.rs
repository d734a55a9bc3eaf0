//! Which call is served next when more arrive than can be served. Pure.
//!
//! A free place goes to the class that has used the least of its share, there to the most urgent kind of call, there to
//! the site that was served the longest time ago, and there to the device that was. So no class, site or device can
//! delay the others by sending more calls, and idle capacity goes to whoever wants it.

use std::{
    collections::{BTreeMap, HashMap},
    net::SocketAddr,
};

use quorate_link::shares::Network;
use quorate_proto::ids::{DeviceId, SiteCode, SiteType};

/// Callers that have a guaranteed share of what the gateway can serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// Terminals that have no session yet.
    Logins,
    /// Terminals of one type of site.
    Sites(SiteType),
}

impl Class {
    /// What it can serve of the gateway's calls while all classes wait, in relation to the others.
    pub(crate) fn share(self) -> u32 {
        match self {
            Class::Logins => 1,
            Class::Sites(_) => 4,
        }
    }
}

/// What a call is for, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// A sale: the customer is waiting.
    Sale,
    /// A question that a sale can do without.
    Check,
    /// A terminal that wants to sell soon.
    Login,
    /// A sale that was made on paper.
    Slip,
}

/// Who makes a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Source {
    pub(crate) origin: Origin,
    /// `None` without a session.
    pub(crate) device: Option<DeviceId>,
}

impl Source {
    pub(crate) fn site(&self) -> Option<SiteCode> {
        match self.origin {
            Origin::Site(site) => Some(site),
            Origin::Connection(_) => None,
        }
    }
}

/// Callers that take turns with others of their class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Origin {
    Site(SiteCode),
    /// Before a login, nothing else is known. `None`: the connection has no address.
    Connection(Option<SocketAddr>),
}

impl Origin {
    /// The network of a terminal that logs in.
    pub(crate) fn network(self) -> Option<Network> {
        match self {
            Origin::Site(_) => None,
            Origin::Connection(address) => address.map(|address| Network::of(address.ip())),
        }
    }
}

/// A call of a terminal, as far as it is known before its message is read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caller {
    pub(crate) class: Class,
    pub(crate) kind: Kind,
    pub(crate) source: Source,
}

/// See the module's documentation. `T` is what the caller of [`Queue::push`] gets back with the call's turn.
pub(crate) struct Queue<T> {
    waiting: Vec<Call<T>>,
    /// The relative share of a class.
    share: fn(Class) -> u32,
    /// What each class has used of its share while calls waited.
    used: BTreeMap<Class, u64>,
    /// The number of the last served call of each site and of each device.
    served: HashMap<(SiteCode, Option<DeviceId>), u64>,
    calls: u64,
    /// How many calls usually lie between two served ones of a site: an estimate of the median.
    usual_gap: u64,
}

struct Call<T> {
    caller: Caller,
    site_served: u64,
    device_served: u64,
    number: u64,
    value: T,
}

/// What one call uses of a share of 1.
const CALL: u64 = 1 << 20;

/// A site is quiet if so many times more calls than usual have passed since it was served.
const QUIET_GAPS: u64 = 8;

impl<T> Queue<T> {
    /// `share`: the relative share of a class.
    pub(crate) fn new(share: fn(Class) -> u32) -> Self {
        Queue {
            waiting: Vec::new(),
            share,
            used: BTreeMap::new(),
            served: HashMap::new(),
            calls: 0,
            usual_gap: 0,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// How many calls of a class wait.
    pub(crate) fn waiting(&self, class: Class) -> u32 {
        let calls = self
            .waiting
            .iter()
            .filter(|call| call.caller.class == class);
        calls.count() as u32
    }

    /// Whether a site calls far less often than those from which most calls come.
    pub(crate) fn is_quiet(&self, site: SiteCode) -> bool {
        let last = self.served.get(&(site, None));
        last.is_none_or(|last| self.calls - last > QUIET_GAPS * self.usual_gap.max(1))
    }

    /// Notes a call that is served without waiting.
    pub(crate) fn pass(&mut self, source: Source) {
        self.calls += 1;
        self.note_served(source);
    }

    /// Adds a call and returns its number. If more than `per_class_max` of its class wait, the one whose turn is the
    /// furthest away is removed and returned; it can be this one.
    pub(crate) fn push(
        &mut self,
        caller: Caller,
        per_class_max: usize,
        value: T,
    ) -> (u64, Option<T>) {
        let Caller { class, source, .. } = caller;
        self.calls += 1;
        let others = self
            .waiting
            .iter()
            .filter(|call| call.caller.class == class)
            .count();
        if others == 0 {
            self.join(class);
        }
        let served = |device| {
            let site = source.site()?;
            self.served.get(&(site, device)).copied()
        };
        let number = self.calls;
        self.waiting.push(Call {
            caller,
            site_served: served(None).unwrap_or(0),
            device_served: source
                .device
                .and_then(|device| served(Some(device)))
                .unwrap_or(0),
            number,
            value,
        });
        if others < per_class_max {
            return (number, None);
        }
        let of_class = self.places().filter(|(_, call)| call.caller.class == class);
        let last = of_class
            .max_by_key(|(_, call)| call.turn())
            .map(|(at, _)| at);
        (number, last.map(|at| self.waiting.swap_remove(at).value))
    }

    /// Takes the call whose turn it is.
    pub(crate) fn pop(&mut self) -> Option<(Caller, T)> {
        let turn = |call: &Call<T>| {
            (
                self.used.get(&call.caller.class),
                call.caller.class,
                call.turn(),
            )
        };
        let at = self.places().min_by_key(|(_, call)| turn(call))?.0;
        let call = self.waiting.swap_remove(at);
        let used = self.used.entry(call.caller.class).or_default();
        *used += CALL / u64::from((self.share)(call.caller.class));
        self.calls += 1;
        self.note_served(call.caller.source);
        Some((call.caller, call.value))
    }

    /// Removes a call that is given up; `None` if it no longer waits.
    pub(crate) fn remove(&mut self, number: u64) -> Option<T> {
        let at = self.waiting.iter().position(|call| call.number == number)?;
        Some(self.waiting.swap_remove(at).value)
    }

    fn places(&self) -> impl Iterator<Item = (usize, &Call<T>)> {
        self.waiting.iter().enumerate()
    }

    /// A class begins to wait. It cannot have saved up turns while it did not.
    fn join(&mut self, class: Class) {
        let of_waiting = self
            .waiting
            .iter()
            .filter_map(|call| self.used.get(&call.caller.class));
        let least = of_waiting.min().or(self.used.values().max());
        let least = least.copied().unwrap_or(0);
        let used = self.used.entry(class).or_default();
        *used = least.max(*used);
    }

    fn note_served(&mut self, source: Source) {
        let Some(site) = source.site() else {
            return;
        };
        if let Some(last) = self.served.insert((site, None), self.calls) {
            let step = self.usual_gap / 16 + 1;
            match self.calls - last > self.usual_gap {
                true => self.usual_gap += step,
                false => self.usual_gap -= step,
            }
        }
        if source.device.is_some() {
            self.served.insert((site, source.device), self.calls);
        }
        for call in self
            .waiting
            .iter_mut()
            .filter(|call| call.caller.source.site() == Some(site))
        {
            call.site_served = self.calls;
            if call.caller.source.device == source.device {
                call.device_served = self.calls;
            }
        }
    }
}

impl<T> Call<T> {
    /// Calls of a class are served in this order.
    fn turn(&self) -> (Kind, u64, u64, u64) {
        (
            self.caller.kind,
            self.site_served,
            self.device_served,
            self.number,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PHARMACIES: Class = Class::Sites(SiteType::PHARMACY);
    const POST: Class = Class::Sites(SiteType::POST_OFFICE);

    fn queue<T>() -> Queue<T> {
        Queue::new(|class| if class == PHARMACIES { 3 } else { 1 })
    }

    fn caller(class: Class, kind: Kind) -> Caller {
        Caller {
            class,
            kind,
            ..Caller::login(None)
        }
    }

    fn source(site: &str, device: &str) -> Source {
        Source {
            origin: Origin::Site(SiteCode::parse(site).expect("a code")),
            device: DeviceId::parse(device).ok(),
        }
    }

    fn drain(queue: &mut Queue<&'static str>) -> String {
        let order: Vec<_> = std::iter::from_fn(|| Some(queue.pop()?.1)).collect();
        order.join(" ")
    }

    #[test]
    fn a_site_is_quiet_only_beside_busier_ones() {
        for sites in [1, 30, 3000] {
            let mut queue = queue::<()>();
            let site = |number: u32| SiteCode::parse(&format!("site-{number}")).expect("a code");
            let mut pass = |number| {
                let (origin, device) = (Origin::Site(site(number)), None);
                queue.pass(Source { origin, device });
            };
            pass(sites);
            (0..sites).cycle().take(60_000).for_each(pass);
            assert!(queue.is_quiet(site(sites)), "{sites}");
            assert!(!queue.is_quiet(site(0)), "{sites}");
        }
    }

    #[test]
    fn sites_are_served_in_turn_and_so_are_their_devices() {
        let mut queue = queue();
        let (busy, other) = ("11111111", "22222222");
        queue.pass(source(busy, "a"));
        for (site, device, name) in [
            (busy, "a", "busy-a1"),
            (busy, "a", "busy-a2"),
            (busy, "b", "busy-b1"),
            (other, "a", "other-1"),
            (other, "a", "other-2"),
        ] {
            let caller = Caller {
                source: source(site, device),
                ..caller(PHARMACIES, Kind::Sale)
            };
            queue.push(caller, 100, name);
        }
        assert_eq!(drain(&mut queue), "other-1 busy-b1 other-2 busy-a1 busy-a2");
    }

    #[test]
    fn urgent_calls_come_first_and_the_least_urgent_are_removed_first() {
        let mut queue = queue();
        let mut removed = Vec::new();
        for (kind, name) in [
            (Kind::Slip, "slip-1"),
            (Kind::Slip, "slip-2"),
            (Kind::Check, "check"),
            (Kind::Sale, "sale-1"),
            (Kind::Sale, "sale-2"),
            (Kind::Login, "login"),
        ] {
            removed.extend(queue.push(caller(POST, kind), 3, name).1);
        }
        assert_eq!(removed, ["slip-2", "slip-1", "login"]);
        assert_eq!(drain(&mut queue), "sale-1 sale-2 check");
    }

    #[test]
    fn classes_get_their_shares_while_they_wait() {
        let mut queue = queue();
        for _ in 0..400 {
            queue.push(caller(POST, Kind::Sale), 1000, "post");
        }
        for _ in 0..100 {
            queue.pop();
        }
        for _ in 0..400 {
            queue.push(caller(PHARMACIES, Kind::Check), 1000, "pharmacy");
        }
        let served: Vec<_> = (0..200).filter_map(|_| queue.pop()).collect();
        let pharmacies = served
            .iter()
            .filter(|(caller, _)| caller.class == PHARMACIES)
            .count();
        assert!((149..=151).contains(&pharmacies), "{pharmacies} of 200");
    }

    #[test]
    fn a_class_that_was_idle_has_no_turns_saved_up() {
        let mut queue = queue();
        for _ in 0..300 {
            queue.push(caller(PHARMACIES, Kind::Sale), 1000, "pharmacy");
            queue.pop();
        }
        for _ in 0..10 {
            queue.push(caller(PHARMACIES, Kind::Sale), 1000, "pharmacy");
            queue.push(caller(POST, Kind::Sale), 1000, "post");
        }
        let served: Vec<_> = (0..8).filter_map(|_| queue.pop()).collect();
        let post = served
            .iter()
            .filter(|(caller, _)| caller.class == POST)
            .count();
        assert!((2..=3).contains(&post), "{served:?}");
    }

    #[test]
    fn a_call_that_was_given_up_is_not_served() {
        let mut queue = queue();
        let (number, _) = queue.push(caller(POST, Kind::Sale), 1000, "gone");
        queue.push(caller(POST, Kind::Sale), 1000, "waits");
        assert_eq!(queue.remove(number), Some("gone"));
        assert_eq!(queue.remove(number), None);
        assert_eq!(drain(&mut queue), "waits");
        assert!(queue.is_empty());
    }

    /// Post offices send twenty times their share, one of them ten times as much as the others. A place is free every
    /// millisecond, and a call waits for 12 ms.
    #[test]
    fn a_flood_takes_nothing_from_the_others() {
        let mut queue = queue();
        let mut waiting = std::collections::VecDeque::new();
        let (mut sent, mut served) = ([0; 2], [0; 2]);
        let mut by_site = BTreeMap::new();
        for tick in 0..20_000_u64 {
            while waiting.front().is_some_and(|(since, _)| since + 12 < tick) {
                let (_, number) = waiting.pop_front().expect("it has a first");
                queue.remove(number);
            }
            let post = (0..20).map(|call| (POST, format!("2{:03}", (tick * 20 + call) % 100)));
            let greedy = (0..2).map(|_| (POST, "2000".to_owned()));
            let pharmacy = (tick % 2 == 0).then(|| (PHARMACIES, format!("1{:03}", tick % 300)));
            for (class, site) in post.chain(greedy).chain(pharmacy) {
                sent[usize::from(class == PHARMACIES)] += 1;
                let caller = Caller {
                    class,
                    kind: Kind::Sale,
                    source: source(&site, "a"),
                };
                let (number, _) = queue.push(caller, 12, (class, site));
                waiting.push_back((tick, number));
            }
            let (_, (class, site)) = queue.pop().expect("calls wait");
            served[usize::from(class == PHARMACIES)] += 1;
            *by_site.entry(site).or_insert(0) += 1;
        }
        assert_eq!(served[1], sent[1], "every pharmacy is served");
        assert!(served[0] > 9_000, "the rest goes to the post offices");
        let post: Vec<u32> = by_site
            .range("2".to_owned()..)
            .map(|(_, count)| *count)
            .collect();
        let (least, most) = (post.iter().min(), post.iter().max());
        assert!(most < least.map(|least| least * 2).as_ref(), "{post:?}");
    }
}
