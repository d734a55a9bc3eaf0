//! Devices that were lost: who revoked them and when, and that their keys never come back.

use quorate_core::ledger::site_state;
use quorate_proto::{
    command::AcceptDeviceSlips,
    outcome::{PutDeviceOutcome, RevocationOutcome, SessionOutcome},
    query::{DeviceAnswer, DevicesAnswer},
    site::{Device, KeyId, Revocation, RevocationOrder},
};

use crate::common::*;

fn enroll(device: usize, key: u8, replace: Option<RevocationOrder>) -> CommandBody {
    put_device(1, till(device), key, replace)
}

fn revoke(at_site: u64, device: usize, operator: &str) -> CommandBody {
    revoke_device(at_site, till(device), operator)
}

fn accept(device: usize, until_ms: Option<i64>) -> CommandBody {
    CommandBody::AcceptDeviceSlips(AcceptDeviceSlips {
        site_code: site_code(1),
        device_id: till(device),
        until_ms,
    })
}

fn done(operator: &str, at_ms: i64, slips_until_ms: Option<i64>, repeated: bool) -> Outcome {
    Outcome::Revocation(RevocationOutcome::Done {
        revocation: Revocation {
            at_ms,
            order: stolen(operator),
            slips_until_ms,
        },
        repeated,
    })
}

/// A shard with a site that has two devices with the keys 1 and 2.
fn shard() -> Shard {
    let mut shard = Shard::new(2, 2);
    shard.apply(put_site(1, "one"));
    for device in [1, 2] {
        let enrolled = shard.apply(enroll(usize::from(device), device, None));
        assert_eq!(enrolled, Outcome::PutDevice(PutDeviceOutcome::Enrolled));
    }
    shard
}

/// The answer to a login of this device.
fn login(shard: &Shard, device: usize) -> DeviceAnswer {
    shard.ask(&device_query(1, till(device)))
}

fn key(shard: &Shard, device: usize) -> Option<[u8; 32]> {
    login(shard, device).public_key.map(Into::into)
}

fn listed(shard: &Shard) -> Vec<Device> {
    let site_code = site_code(1);
    let answer: DevicesAnswer = shard.ask(&Query::Devices { site_code });
    answer.devices.unwrap()
}

fn published(shard: &Shard) -> Vec<KeyId> {
    let state = site_state(&shard.rows, &site_key(1), shard.now_ms).unwrap();
    state.unwrap().revoked_keys
}

#[test]
fn a_revocation_keeps_who_made_it_first_and_when() {
    let mut shard = shard();
    assert_eq!(
        shard.apply(revoke(1, 1, "kim")),
        done("kim", NINE_MS, None, false)
    );
    assert_eq!(key(&shard, 1), None);
    assert_eq!(key(&shard, 2), Some([2; 32]), "the other device");
    assert_eq!(published(&shard), [KeyId::of(&[1; 32])]);

    let before = shard.rows.clone();
    shard.now_ms += 1000;
    assert_eq!(
        shard.apply(revoke(1, 1, "lee")),
        done("kim", NINE_MS, None, true)
    );
    let site = keys::site_at(&site_key(1));
    assert_eq!(shard.rows[&site], before[&site]);

    let unknown = [
        (revoke(1, 3, "kim"), RevocationOutcome::DeviceUnknown),
        (revoke(2, 1, "kim"), RevocationOutcome::SiteUnknown),
    ];
    for (command, outcome) in unknown {
        assert_eq!(shard.apply(command), Outcome::Revocation(outcome));
    }
}

#[test]
fn a_revoked_key_is_never_enrolled_again() {
    let mut shard = shard();
    shard.apply(revoke(1, 1, "kim"));
    // Neither for the same device nor for another, and not as a replacement.
    for device in [1, 2, 3] {
        for replace in [None, Some(stolen("kim"))] {
            let outcome = shard.apply(enroll(device, 1, replace));
            assert_eq!(outcome, Outcome::PutDevice(PutDeviceOutcome::KeyRevoked));
        }
    }
    assert_eq!(key(&shard, 2), Some([2; 32]));

    let successor = shard.apply(enroll(1, 9, None));
    assert_eq!(successor, Outcome::PutDevice(PutDeviceOutcome::Enrolled));
    assert_eq!(key(&shard, 1), Some([9; 32]));
    let again = shard.apply(enroll(1, 1, Some(stolen("kim"))));
    assert_eq!(again, Outcome::PutDevice(PutDeviceOutcome::KeyRevoked));
    assert_eq!(key(&shard, 1), Some([9; 32]));
}

#[test]
fn a_replaced_key_is_revoked_in_the_same_step() {
    let mut shard = shard();
    let conflict = shard.apply(enroll(1, 9, None));
    assert_eq!(conflict, Outcome::PutDevice(PutDeviceOutcome::KeyConflict));

    let replaced = shard.apply(enroll(1, 9, Some(stolen("kim"))));
    assert_eq!(replaced, Outcome::PutDevice(PutDeviceOutcome::Enrolled));
    assert_eq!(key(&shard, 1), Some([9; 32]));
    assert_eq!(published(&shard), [KeyId::of(&[1; 32])]);
    // A repeated call must not revoke the new key.
    let repeated = shard.apply(enroll(1, 9, Some(stolen("kim"))));
    let known = Outcome::PutDevice(PutDeviceOutcome::AlreadyEnrolled);
    assert_eq!(repeated, known);
    assert_eq!(key(&shard, 1), Some([9; 32]));

    let devices: Vec<_> = listed(&shard)
        .into_iter()
        .map(|it| (it.device_id, it.public_key[0], it.revoked.is_some()))
        .collect();
    assert_eq!(
        devices,
        [(till(1), 1, true), (till(2), 2, false), (till(1), 9, false)]
    );
}

#[test]
fn devices_that_share_a_key_are_revoked_together() {
    let mut shard = shard();
    shard.apply(enroll(3, 1, None));
    shard.apply(revoke(1, 3, "kim"));
    assert_eq!((key(&shard, 1), key(&shard, 3)), (None, None));
    assert_eq!(key(&shard, 2), Some([2; 32]));
}

#[test]
fn a_revocation_is_published_for_longer_than_any_session() {
    let mut shard = shard();
    shard.apply(revoke(1, 1, "kim"));
    shard.now_ms += limits::REVOCATION_PUBLISHED_MS - 1;
    assert_eq!(published(&shard), [KeyId::of(&[1; 32])]);
    shard.now_ms += 1;
    assert_eq!(published(&shard), []);
    assert_eq!(key(&shard, 1), None, "it is still revoked");
}

#[test]
fn a_revoked_terminal_frees_its_place() {
    let mut shard = shard();
    let counted = Outcome::Session(SessionOutcome::Counted);
    assert_eq!(shard.apply(log_in(1, 1, 1)), counted);
    assert_ne!(shard.apply(log_in(1, 2, 1)), counted);
    shard.apply(revoke(1, 1, "kim"));
    assert_eq!(shard.apply(log_in(1, 2, 1)), counted);
}

#[test]
fn slips_of_a_revoked_device_are_accepted_up_to_a_time() {
    let mut shard = shard();
    let unknown = Outcome::Revocation(RevocationOutcome::DeviceUnknown);
    assert_eq!(shard.apply(accept(3, None)), unknown);
    shard.apply(revoke(1, 1, "kim"));
    assert_eq!(
        login(&shard, 1).revoked[0]
            .revoked
            .as_ref()
            .unwrap()
            .slips_until_ms,
        None
    );

    shard.now_ms += 1000;
    let steps = [
        (None, NINE_MS, false),
        (None, NINE_MS, true),
        (Some(NINE_MS + 500), NINE_MS + 500, false),
        // What was accepted stays accepted.
        (Some(1), NINE_MS + 500, true),
    ];
    for (until_ms, accepted_ms, repeated) in steps {
        let outcome = shard.apply(accept(1, until_ms));
        assert_eq!(outcome, done("kim", NINE_MS, Some(accepted_ms), repeated));
    }
    assert_eq!(key(&shard, 1), None, "it stays revoked");
}

/// The gateways let it record no more than so many a day.
#[test]
fn slips_of_a_device_that_sells_much_are_accepted_up_to_a_time() {
    let mut shard = shard();
    assert_eq!(login(&shard, 1).slips_until_ms, None);
    let steps = [
        (None, NINE_MS),
        (Some(NINE_MS + 500), NINE_MS + 500),
        (Some(1), NINE_MS + 500),
    ];
    for (until_ms, accepted_ms) in steps {
        let outcome = shard.apply(accept(1, until_ms));
        let accepted = RevocationOutcome::SlipsAccepted(accepted_ms);
        assert_eq!(outcome, Outcome::Revocation(accepted));
        assert_eq!(login(&shard, 1).slips_until_ms, Some(accepted_ms));
    }
    assert_eq!(login(&shard, 2).slips_until_ms, None, "the other device");
    shard.apply(revoke(1, 1, "kim"));
    let revoked = login(&shard, 1).revoked.remove(0).revoked.unwrap();
    assert_eq!(revoked.slips_until_ms, None, "now it may be a thief");
}

#[test]
fn a_revoked_key_is_known_in_the_shard_of_its_id() {
    let blocked = |shard: &Shard, key: u8| {
        let public_key = [key; 32];
        shard.ask::<bool>(&Query::KeyBlocked { public_key })
    };
    let block = CommandBody::BlockKey {
        public_key: [1; 32],
    };
    let mut shard = shard();
    assert!(!blocked(&shard, 1));
    for _ in 0..2 {
        assert_eq!(shard.apply(block.clone()), Outcome::Done);
        assert!(blocked(&shard, 1) && !blocked(&shard, 2));
    }
    shard.summary();

    let mut shard = Shard::not_owning(KeyId::of(&[1; 32]).position());
    shard.assert_error(block, CommandErrorKind::WrongShard);
}

#[test]
fn a_full_site_makes_room_once_the_slips_of_a_revoked_device_are_too_old() {
    let mut shard = shard();
    let full = limits::SITE_DEVICES_MAX;
    shard.batch((3..=full).map(|device| enroll(device, 3, None)).collect());
    shard.apply(revoke(1, 2, "kim"));

    shard.now_ms += limits::DELETION_MS - 1;
    shard.assert_error(enroll(full + 1, 4, None), CommandErrorKind::TooMany);
    shard.now_ms += 1;
    let enrolled = shard.apply(enroll(full + 1, 4, None));
    assert_eq!(enrolled, Outcome::PutDevice(PutDeviceOutcome::Enrolled));
    assert_eq!((key(&shard, 1), key(&shard, 2)), (Some([1; 32]), None));
}
