//! A restore to an earlier instant gives no trust back, and takes none that was not withdrawn.

use std::{collections::BTreeSet, fs};

use quorate_core::{codec, keys::StateKind, ledger::CitizenRecord};
use quorate_proto::{
    audit::{self, OperatorAction},
    backup::ClusterSettings,
    command::{CommandBody, PutDevice, RevokeDevice},
    fleet::SiteCodes,
    ids::{CitizenKey, DeviceId, SiteCode, SiteKey},
    portal::Portal,
    register::BlockCards,
    site::{RevocationOrder, SiteRecord},
};

use crate::{FIRST, Rows, Scene, program};

const SITES: u64 = 2;

/// Whom a state trusts.
#[derive(Clone, Debug, Default, PartialEq)]
struct Trusted {
    usable: BTreeSet<[u8; 32]>,
    revoked: BTreeSet<[u8; 32]>,
    suspended: BTreeSet<SiteCode>,
    serials: Vec<(Vec<u8>, u32)>,
    /// Of the enrolment codes of each site.
    series: Vec<u64>,
}

fn trusted(rows: &Rows) -> Trusted {
    let mut found = Trusted::default();
    for (key, value) in rows {
        match StateKind::of(key) {
            Some(StateKind::Site) => {
                let site: SiteRecord = codec::decode(value).unwrap();
                found
                    .suspended
                    .extend(site.suspended.then_some(site.profile.code));
                found.series.push(site.codes.unwrap_or_default().series);
                for device in site.devices {
                    match device.revoked {
                        Some(_) => found.revoked.insert(device.public_key),
                        None => found.usable.insert(device.public_key),
                    };
                }
            }
            Some(StateKind::Citizen) => {
                let record: CitizenRecord = codec::decode(value).unwrap();
                let serial = record.row.unwrap().card_serial;
                found.serials.push((key.clone(), serial));
            }
            _ => {}
        }
    }
    found
}

fn order() -> RevocationOrder {
    RevocationOrder {
        operator: "desk".to_owned(),
        reason: "stolen".to_owned(),
    }
}

impl Scene {
    /// One command about trust. `draw` gives a number below its argument; `step` makes its key unique.
    fn change_trust(&mut self, step: u8, draw: &mut impl FnMut(u64) -> u64) {
        let site_code = SiteCode::parse(&format!("P-{}", 1 + draw(SITES))).unwrap();
        let device_id = DeviceId::parse(&format!("till-{}", draw(2))).unwrap();
        let put = |replace| {
            CommandBody::PutDevice(PutDevice {
                site_code,
                device_id,
                public_key: [step; 32],
                replace,
            })
        };
        let body = match draw(7) {
            0 | 1 => put(None),
            2 => put(Some(order())),
            3 => CommandBody::RevokeDevice(RevokeDevice {
                site_code,
                device_id,
                order: order(),
            }),
            4 => CommandBody::SuspendSite {
                site_code,
                suspended: draw(2) == 0,
                closed: false,
            },
            5 => CommandBody::WithdrawCodes(SiteCodes::default().withdrawal(
                site_code,
                None,
                self.now_ms,
            )),
            _ => return self.block(u8::try_from(draw(3)).unwrap() * 100, step.into()),
        };
        self.commit_at(SiteKey::of(&site_code).position(), body);
    }

    fn block(&mut self, holder: u8, below_serial: u32) {
        let citizen = CitizenKey::new([holder; 16]);
        let block = BlockCards {
            citizen,
            program: program().id(),
            below_serial,
        };
        self.commit_at(citizen.position(), CommandBody::BlockCards(block));
    }

    fn record(&mut self, action: &str) {
        let action = OperatorAction::new("desk", action, "site P-1");
        self.commit_at(audit::POSITION, CommandBody::RecordAction(action));
    }
}

#[test]
fn an_earlier_instant_has_the_permissions_of_portals_that_were_not_withdrawn_later() {
    let portal = |name: &str, classes: &[&str], members_max| Portal {
        name: name.to_owned(),
        program: program().id(),
        classes: classes.iter().map(|it| it.parse().unwrap()).collect(),
        members_max,
    };
    let mut scene = Scene::new();
    let mut allow = |portals: &[Portal]| {
        let settings = ClusterSettings {
            programs: vec![program()],
            portals: portals.to_vec(),
            ..ClusterSettings::default()
        };
        scene.collector.set_cluster(&[FIRST].into(), settings);
        scene.work(2);
        scene.now_ms
    };
    let kept = portal("kept", &["car"], 1);
    let earlier_ms = allow(&[
        kept.clone(),
        portal("changed", &["car", "van"], 4),
        portal("stolen", &["car"], 1),
    ]);
    let last = [
        kept.clone(),
        portal("changed", &["van", "bus"], 2),
        portal("new", &["car"], 1),
    ];
    allow(&last);

    let restored = |to_ms| scene.recover(to_ms).unwrap().settings().portals.clone();
    assert_eq!(restored(None), last);
    assert_eq!(
        restored(Some(earlier_ms - 1000)),
        [kept, portal("changed", &["van"], 2)]
    );
}

#[test]
fn every_earlier_instant_keeps_what_was_withdrawn_later_across_splits_and_bases() {
    for seed in 0..12_u64 {
        let mut state = seed;
        let mut draw = |below: u64| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % below
        };
        let mut scene = Scene::new();
        scene.work(SITES as u32);
        let mut instants = Vec::new();
        for step in 1..=24 {
            scene.change_trust(step, &mut draw);
            scene.ship();
            instants.push((scene.now_ms, trusted(&scene.rows)));
            match draw(12) {
                0 => {
                    scene.split(FIRST);
                    // As the first entry of its leader gives the new shard a position.
                    let new = *scene.unread.keys().last().unwrap();
                    scene.commit(new, CommandBody::Checkpoint { id: 0 });
                }
                1 => drop(scene.base()),
                _ => {}
            }
        }
        scene.record("verify");
        scene.ship();
        let last = trusted(&scene.rows);
        for (at_ms, then) in instants {
            let restored = trusted(&scene.restored(Some(at_ms)));
            let case = format!("seed {seed}, at {at_ms}");
            assert_eq!(restored.usable, &then.usable - &last.revoked, "{case}");
            assert_eq!(
                restored.suspended,
                &then.suspended | &last.suspended,
                "{case}"
            );
            assert_eq!(restored.serials, last.serials, "{case}");
            assert_eq!(restored.series, last.series, "{case}");
            assert!(
                restored
                    .revoked
                    .is_superset(&(&then.usable & &last.revoked)),
                "{case}"
            );
        }
    }
}

#[test]
fn blocks_beyond_a_damaged_segment_are_applied_and_other_changes_are_listed() {
    let mut scene = Scene::new();
    scene.record("import-sites");
    scene.work(1);
    let instant = scene.now_ms;
    scene.work(1);
    scene.record("list-devices");
    scene.record("import-register");
    scene.block(7, 3);
    scene.ship();
    let segments = scene.files("log");
    fs::write(&segments[segments.len() - 2], b"damaged").unwrap();
    assert_eq!(scene.log_end(None), (instant, true));

    let later = trusted(&scene.rows);
    assert_eq!(
        trusted(&scene.restored(Some(instant))).serials,
        later.serials
    );
    let recovery = scene.recover(Some(instant)).unwrap();
    let actions = recovery.later().actions().map(|it| &*it.action);
    assert_eq!(actions.collect::<Vec<_>>(), ["import-register"]);
    assert_eq!(recovery.later().faults().len(), 1);
}

#[test]
fn a_block_after_a_gap_is_applied_without_an_instant() {
    let mut scene = Scene::new();
    scene.work(1);
    scene.add_site();
    scene.read();
    scene.block(7, 3);
    scene.ship();
    assert_eq!(
        trusted(&scene.restored(None)).serials,
        trusted(&scene.rows).serials
    );
}
