use quorate_proto::ids::{DeviceId, SiteCode, SiteType};

use super::*;
use crate::admission::caller::Origin;

const NOW: Duration = Duration::ZERO;

/// A policy whose waiting calls have names.
struct Gateway {
    policy: Policy<&'static str>,
    served: Vec<(Caller, Started)>,
}

impl Gateway {
    /// These callers take all permits in turn.
    fn filled_by(callers: impl IntoIterator<Item = Caller, IntoIter: Clone>) -> Self {
        Self::filled(Policy::new(), callers.into_iter().cycle())
    }

    fn filled(mut policy: Policy<&'static str>, callers: impl Iterator<Item = Caller>) -> Self {
        let callers = callers.take(policy.limit.places() as usize);
        let served = callers.map(|caller| match policy.arrive(caller, NOW, || "") {
            Decision::Start(started) => (caller, started),
            _ => panic!("a permit was free"),
        });
        let served = served.collect();
        Self { policy, served }
    }

    /// `None`: it is rejected.
    fn wait(&mut self, caller: Caller, name: &'static str) -> Option<Turn> {
        match self.policy.arrive(caller, NOW, || name) {
            Decision::Start(_) => panic!("the limit is exceeded"),
            Decision::Wait(turn) => Some(turn),
            Decision::Reject => None,
        }
    }

    /// Ends calls one by one, and names the waiting ones that get their permits.
    fn drain(&mut self) -> Vec<&'static str> {
        let mut names = Vec::new();
        for (caller, started) in self.served.drain(..) {
            assert!(self.policy.next(NOW).is_none(), "the limit is exceeded");
            self.policy.end(caller, started, true, NOW);
            let Some((name, _)) = self.policy.next(NOW) else {
                break;
            };
            names.push(name);
        }
        names
    }
}

fn sale(site: u32, device: u32) -> Caller {
    let site = SiteCode::parse(&format!("site-{site}")).expect("a code");
    Caller {
        class: Class::Sites(SiteType::PHARMACY),
        kind: Kind::Sale,
        source: Source {
            origin: Origin::Site(site),
            device: DeviceId::parse(&format!("till-{device}")).ok(),
        },
    }
}

fn of_kind(kind: Kind, site: u32) -> Caller {
    Caller {
        kind,
        ..sale(site, 0)
    }
}

fn post_office(site: u32) -> Caller {
    let class = Class::Sites(SiteType::POST_OFFICE);
    Caller {
        class,
        ..sale(site, 0)
    }
}

fn login(network: u8, port: u16) -> Caller {
    Caller::login(Some(([192, 0, network, 1], port).into()))
}

#[test]
fn a_caller_waits_only_below_its_fair_share() {
    let crowd = |caller: fn(u32) -> Caller| (0..1000).map(caller).collect::<Vec<_>>();
    // Who holds the permits; who arrives; whether that call waits.
    for (holders, caller, waits) in [
        (vec![sale(0, 0)], sale(0, 0), false),
        (vec![sale(0, 0)], sale(0, 1), true),
        (crowd(|device| sale(0, device)), sale(0, 1000), false),
        (crowd(|device| sale(0, device)), sale(1, 0), true),
        (crowd(|site| sale(site, 0)), sale(1000, 0), false),
        (
            crowd(|site| sale(site, 0)),
            of_kind(Kind::Check, 1000),
            false,
        ),
        (crowd(|site| sale(site, 0)), login(0, 1), true),
        (crowd(post_office), sale(0, 0), true),
        (crowd(|site| of_kind(Kind::Check, site)), sale(0, 0), true),
        (
            crowd(|site| of_kind(Kind::Slip, site)),
            of_kind(Kind::Check, 0),
            true,
        ),
        (
            crowd(|site| of_kind(Kind::Slip, site)),
            of_kind(Kind::Slip, 1000),
            false,
        ),
        (vec![login(0, 1)], login(0, 1), false),
        (vec![login(0, 1)], login(0, 2), true),
        (crowd(|port| login(0, port as u16)), login(0, 1000), false),
        (crowd(|port| login(0, port as u16)), login(1, 1), true),
    ] {
        let first = holders[0];
        let turn = Gateway::filled_by(holders).wait(caller, "");
        assert_eq!(turn.is_some(), waits, "{caller:?} beside {first:?}");
    }
}

#[test]
fn a_class_that_calls_little_is_below_its_share_in_a_burst() {
    let mut policy = Policy::new();
    for number in 0..1000 {
        let caller = match number % 4 {
            0 => sale(number, 0),
            _ => post_office(number),
        };
        let Decision::Start(started) = policy.arrive(caller, NOW, || "") else {
            panic!("a permit was free");
        };
        policy.end(caller, started, true, NOW);
    }
    let burst = (0..150).map(|site| sale(site, 0));
    let mut gateway = Gateway::filled(policy, burst.chain((0..100).map(post_office)));
    gateway.wait(sale(1000, 0), "pharmacy").expect("it waits");
}

#[test]
fn however_many_callers_arrive_few_wait() {
    let mut gateway = Gateway::filled_by([post_office(0)]);
    let arrivals = (0..100_000).map(|number| sale(number % 10_000, number));
    let waiting = arrivals
        .filter_map(|caller| gateway.wait(caller, ""))
        .count();
    let share = gateway.policy.share(sale(0, 0).class);
    assert_eq!(waiting as u32, share * limits::WAITING_PER_PERMIT);
}

#[test]
fn permits_go_to_urgent_calls_and_then_to_those_with_few_others() {
    let mut gateway = Gateway::filled_by([post_office(0)]);
    for (caller, name) in [
        (of_kind(Kind::Slip, 3), "slip"),
        (of_kind(Kind::Check, 4), "check"),
        (sale(1, 0), "first"),
        (sale(1, 0), "same site"),
        (sale(2, 0), "other site"),
    ] {
        gateway.wait(caller, name).expect("it waits");
    }
    assert_eq!(
        gateway.drain(),
        ["first", "other site", "same site", "check", "slip"]
    );
}

#[test]
fn waiting_classes_get_permits_by_their_weights() {
    let mut gateway = Gateway::filled_by([post_office(0)]);
    for number in 0..90 {
        gateway.wait(sale(number, 0), "sale");
        gateway.wait(login(0, number as u16), "login");
    }
    let first = &gateway.drain()[..50];
    let logins = first.iter().filter(|it| **it == "login").count();
    assert!(logins.abs_diff(50 / 5) <= 1, "{logins}");
}

#[test]
fn a_call_that_was_given_up_leaves_nothing() {
    let mut gateway = Gateway::filled_by([post_office(0)]);
    let turn = gateway.wait(sale(0, 0), "gone").expect("it waits");
    gateway.policy.give_up(sale(0, 0), turn);
    let class = gateway.policy.class(sale(0, 0).class);
    assert!(class.groups.is_empty() && class.sources.is_empty());
    assert!(gateway.drain().is_empty());
}
