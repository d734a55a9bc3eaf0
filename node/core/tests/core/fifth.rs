//! The story of the fifth cluster version.

use quorate_core::version::Logged as _;
use quorate_proto::{
    command::{CommandBody, DeliverStock},
    ids::ClusterVersion,
    query::Query,
    register::ImportRegisterRows,
    stock::{StockChange, StockChangeKind},
};

use crate::{
    common::{CLAIMS, NINE_MS, SHARD, Shard, citizen, mask, request, site_code, use_version, void},
    extended::{self, Order, block, entitlement, register, settle},
    story::Story,
};

impl Story {
    pub(crate) fn of_fifth() -> Self {
        use_version(ClusterVersion::FIFTH);
        let mut shard = Shard::extended();
        let mut commands = vec![
            CommandBody::PutProgram(extended::program().with_version(2)),
            CommandBody::ChangeStock {
                site_code: site_code(1),
                change: StockChange {
                    request_id: request(20),
                    kind: StockChangeKind::Received("rice".parse().unwrap(), 1_000_001),
                    at_ms: 0,
                    device_id: None,
                },
            },
            register(1, "large", 2),
            CommandBody::ImportRegisterRows(ImportRegisterRows {
                program: mask(),
                dated_ms: NINE_MS,
                rows: vec![(citizen(2), entitlement("small", 1, Some("2020-03-12")))],
            }),
            block(2, 1),
            Order::of(1, &[("rice", 1500), ("oil", 2)]).sale(1),
            settle(2, 1, 1, &[("rice", 0), ("oil", 1)]),
            Order::of(1, &[("rice", 90_000)]).or_less().sale(3),
            Order::of(1, &[("rice", 20_000)]).slip(3, NINE_MS),
            Order::of(1, &[("rice", 999_000)])
                .exception("storm")
                .sale(4),
            void(5, 1, 1, 1),
            Order::of(2, &[("rice", 1)]).card(0).sale(6),
            Order::of(2, &[("oil", 1)]).card(1).slip(7, NINE_MS),
        ];
        let mut outcomes = shard.batch(commands.clone());
        let rows = quorate_core::ledger::outbox_rows(&shard.rows, SHARD, 0, usize::MAX).unwrap();
        let delivery = CommandBody::DeliverStock(DeliverStock {
            source: SHARD,
            through: shard.facts().outbox_rows,
            rows,
            repairs: None,
        });
        outcomes.push(shard.apply(delivery.clone()));
        commands.push(delivery);
        let queries = vec![Query::Holder {
            citizen: citizen(2),
            program: mask(),
            claims: CLAIMS,
        }];
        Self {
            commands,
            outcomes,
            answers: queries.iter().map(|query| shard.answer(query)).collect(),
            queries,
            shard,
        }
    }
}

#[test]
fn what_the_fourth_version_cannot_decode_needs_the_fifth() {
    for batch in Story::of_fifth().batches() {
        if !matches!(batch.commands[0].body, CommandBody::VoidSale(_)) {
            assert_eq!(batch.since(), ClusterVersion::FIFTH, "{batch:?}");
        }
    }
}
