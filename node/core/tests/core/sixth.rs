//! The story of the sixth cluster version.

use quorate_proto::{
    backup::StoredRow,
    command::ReviewLargeSale,
    fleet::{IssueCodes, SiteCodes, WantedTills},
    query::TimeRange,
    set_aside::RecordName,
    stock::{AcceptStock, StockOffset},
};

use crate::{
    common::*,
    extended::{self, Order, block, register, rice, settle},
    story::Story,
};

impl Story {
    pub(crate) fn of_sixth() -> Self {
        use_version(ClusterVersion::SIXTH);
        let (mut shard, record) = (Shard::extended(), RecordName::new(citizen(1), mask()));
        let mut commands = vec![
            CommandBody::PutProgram(extended::program().with_version(2)),
            suspend(1, true, false),
            suspend(1, false, false),
            put_device(1, "pump".parse().unwrap(), 8, None),
            register(1, "large", 2),
            block(1, 1),
            rice(1, 5000).or_less().sale(1),
            Order::of(1, &[("rice", 6000), ("oil", 2)])
                .card(0)
                .slip(2, NINE_MS),
            settle(3, 1, 1, &[("rice", 4500)]),
            rice(1, 5000).or_less().sale(1),
            rice(1, 1).exception("storm").or_less().sale(4),
            rice(1, 1_000_001).slip(4, NINE_MS),
            void(5, 1, 6, 1),
        ];
        // More than a record has room for.
        commands.extend((10..20).map(|id| rice(1, 1).sale(id)));
        let mut outcomes = shard.batch(commands.clone());
        let original = StoredRow {
            key: vec![1],
            value: vec![2],
        };
        let newer = [
            shard.own_delivery(Some(1)),
            CommandBody::AcceptStock(AcceptStock::new(
                site_key(1),
                "rice".parse().unwrap(),
                StockOffset::new(3, -4),
            )),
            CommandBody::RebuildRecord(record),
            CommandBody::WithdrawCodes(SiteCodes::default().withdrawal(
                site_code(1),
                Some(2),
                NINE_MS,
            )),
            CommandBody::IssueCodes(IssueCodes::new(
                site_code(1),
                WantedTills::Total(3),
                NINE_MS,
                30,
            )),
            CommandBody::ReviewLargeSale(ReviewLargeSale {
                original: Some(original),
                ..slip_review(99, 1, true)
            }),
        ];
        outcomes.extend(shard.batch(newer.to_vec()));
        commands.extend(newer);
        shard.damage(7);
        outcomes.push(shard.apply(rice(7, 1).sale(30)));
        let sold = TimeRange {
            from_ms: 0,
            to_ms: NINE_MS + 1,
        };
        let queries = vec![
            Query::Irregular {
                sold,
                page: first_page(9),
            },
            Query::SetAside(first_page(9)),
            Query::Fleet(first_page(9)),
            Query::KeyHolders {
                public_key: [8; 32],
                page: first_page(9),
            },
            Query::Devices {
                site_code: site_code(1),
            },
            Query::KeptSlip {
                record,
                request_id: request(4),
            },
            device_query(1, device_id()),
            Query::ProgramVersion {
                program: mask(),
                version: 1,
            },
        ];
        Self::asking(queries, shard, commands, outcomes)
    }
}

#[test]
fn a_shard_answers_with_each_version_of_a_program_that_it_has_had() {
    use_version(ClusterVersion::SIXTH);
    let mut shard = Shard::extended();
    for version in [2, 4, 5] {
        shard.now_ms += 1;
        let program = extended::program().with_version(version);
        shard.apply(CommandBody::PutProgram(program));
    }
    for version in 0..7 {
        let is_kept = [1, 2, 4, 5].contains(&version);
        let expected = is_kept.then(|| extended::program().with_version(version));
        let program = mask();
        assert_eq!(
            shard.answer(&Query::ProgramVersion { program, version }),
            Answer::ProgramVersion(expected),
            "version {version}"
        );
    }
}
