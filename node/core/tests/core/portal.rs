//! The calls of portals, and their counts.

use quorate_core::distrust::{Distrust, Reapplied};
use quorate_proto::{
    backup::ClusterSettings,
    cluster::{ClusterView, SettingChange, SystemCommand},
    desk::{DeskAction, DeskDay},
    encoding::encode,
    portal::{Portal, PortalCall, PortalJob, PortalOutcome, PortalResult},
    query::PageRequest,
    register::update::SchemeTag,
};

use crate::{
    books::day,
    common::*,
    extended::{self, entitlement, set_row},
    restore::Cluster,
    samples,
};

fn call(who: u64, job: PortalJob) -> CommandBody {
    CommandBody::PortalCall(PortalCall {
        citizen: citizen(who),
        program: mask(),
        portal: "pass".to_owned(),
        classes: vec!["small".parse().unwrap()],
        job,
    })
}

pub(crate) fn register(who: u64, until: Option<&str>) -> CommandBody {
    let values = Box::new(entitlement("small", 1, until));
    call(who, PortalJob::Register(values, SchemeTag::of("KR-RRN")))
}

fn replace(who: u64, lost_serial: u32, below_serial: u32) -> CommandBody {
    let job = PortalJob::ReplaceCard {
        lost_serial,
        below_serial,
    };
    call(who, job)
}

pub(crate) fn commands() -> [CommandBody; 3] {
    [
        register(1, None),
        call(1, PortalJob::GetCard),
        replace(1, 0, 1),
    ]
}

pub(crate) fn days(page: PageRequest) -> Query {
    let (first, last) = (day(0), day(1));
    Query::PortalDays { first, last, page }
}

pub(crate) fn outcome() -> Outcome {
    Outcome::Portal(PortalOutcome {
        result: PortalResult::OtherValues,
        class: "small".parse().unwrap(),
        members: 2,
        card_serial: 3,
    })
}

fn permission() -> Portal {
    Portal {
        name: "pass".to_owned(),
        program: mask(),
        classes: vec!["small".parse().unwrap()],
        members_max: 4,
    }
}

pub(crate) fn system_command() -> SystemCommand {
    SystemCommand::ChangeSetting(SettingChange::SetPortal(permission()))
}

pub(crate) const DATE_LOSS: SystemCommand = SystemCommand::DateLoss {
    repairs: 1,
    at_ms: NINE_MS,
};

pub(crate) fn encoded_ninth() -> Vec<(&'static str, Vec<u8>)> {
    let view = ClusterView {
        cluster_version: ClusterVersion::NINTH,
        portals: vec![permission()],
        loss_dated_ms: Some(NINE_MS),
        ..samples::view()
    };
    vec![
        ("view-with-loss", encode(&view)),
        (
            "settings-with-portal",
            encode(&ClusterSettings::from(&view)),
        ),
        ("system-date-loss", encode(&DATE_LOSS)),
    ]
}

pub(crate) fn encoded() -> Vec<(&'static str, Vec<u8>)> {
    let [register, get, replace] = commands();
    let view = ClusterView {
        portals: vec![permission()],
        ..samples::view()
    };
    vec![
        ("view-with-portal", encode(&view)),
        ("portal-register", encode(&register)),
        ("portal-get-card", encode(&get)),
        ("portal-replace-card", encode(&replace)),
        ("portal-outcome", encode(&outcome())),
        ("query-portal-days", encode(&days(first_page(10)))),
    ]
}

impl Shard {
    /// The result, and the serial of the valid card.
    fn serves(&mut self, command: CommandBody) -> (PortalResult, u32) {
        let outcome = self.outcome::<PortalOutcome>(command);
        (outcome.result, outcome.card_serial)
    }

    /// Read one row at a time.
    fn registrations(&self) -> u64 {
        let rows = self.all_pages::<DeskDay>(1, days);
        rows.iter().map(|row| row.counts[&DeskAction::NewRow]).sum()
    }
}

#[test]
fn a_late_attempt_does_not_block_the_new_card() {
    let mut shard = Shard::extended();
    assert_eq!(
        shard.serves(replace(1, 0, 1)),
        (PortalResult::NotRegistered, 0)
    );
    shard.apply(extended::block(1, 2));
    assert_eq!(shard.serves(register(1, None)), (PortalResult::Done, 2));
    // Gateways of 1.2.0 took each attempt's serial from the time after a restore.
    assert_eq!(shard.serves(replace(1, 2, 500)), (PortalResult::Done, 500));
    assert_eq!(
        shard.serves(replace(1, 2, 501)),
        (PortalResult::Unchanged, 500)
    );
}

#[test]
fn a_permit_that_has_run_out_is_not_renewed_even_after_its_erasure() {
    let mut shard = Shard::extended();
    let tomorrow = day(1).date().to_string();
    assert_eq!(
        shard.serves(register(1, Some(&tomorrow))).0,
        PortalResult::Done
    );
    assert_eq!(shard.serves(register(1, None)).0, PortalResult::OtherValues);
    let permit = entitlement("small", 1, Some(&tomorrow));
    shard.apply(set_row(2, permit, Some(MONDAY_MS)));
    for days in [2, 500] {
        shard.pass_days(days);
        for who in [1, 2] {
            let (result, _) = shard.serves(register(who, None));
            assert_eq!(result, PortalResult::HelpDeskNeeded, "{who}");
        }
    }
}

#[test]
fn a_restore_keeps_a_later_replacement() {
    let mut shard = Shard::extended();
    shard.serves(register(1, None));
    let (mut distrust, mut done) = (Distrust::default(), Reapplied::default());
    distrust.note_command(&replace(1, 0, 1), shard.now_ms);
    distrust.apply(&shard.rows, SHARD, &mut done).unwrap();
    assert_eq!(done.card_blocks, 1);
}

#[test]
fn counts_of_several_shards_add_up_in_one_and_are_erased_after_400_days() {
    let mut shard = Shard::extended();
    shard.serves(register(100, None));
    let mut copies = Cluster::restored(&[(1, shard.rows.clone())].into(), 3).shards;
    for (id, rows) in &mut copies {
        // Each shard refuses the holders of the others.
        let calls = (101..130).map(|who| command(register(who, None)));
        apply(rows, *id, shard.now_ms, calls.collect());
    }
    let copies = copies.into_iter().map(|(id, rows)| (id.get(), rows));
    let mut joined = Cluster::restored(&copies.collect(), 1).shards;
    shard.rows = joined.remove(&SHARD).unwrap();
    assert_eq!(shard.count(&[StateKind::DeskDay]), 3);
    assert_eq!(shard.registrations(), 30);
    shard.pass_days(399);
    assert_eq!(shard.registrations(), 30);
    shard.pass_days(4);
    assert_eq!(shard.count(&[StateKind::DeskDay]), 0);
}
