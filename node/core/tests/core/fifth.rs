//! The story of the fifth cluster version.

use quorate_proto::register::ImportRegisterRows;

use crate::{
    common::*,
    extended::{self, Order, block, entitlement, register, rice, settle},
    story::Story,
};

impl Story {
    pub(crate) fn of_fifth() -> Self {
        use_version(ClusterVersion::FIFTH);
        let mut shard = Shard::extended();
        let mut commands = vec![
            CommandBody::PutProgram(extended::program().with_version(2)),
            receive_at(20, 1, "rice".parse().unwrap(), 1_000_001),
            register(1, "large", 2),
            CommandBody::ImportRegisterRows(ImportRegisterRows {
                program: mask(),
                dated_ms: NINE_MS,
                rows: vec![(citizen(2), entitlement("small", 1, Some("2020-03-12")))],
            }),
            block(2, 1),
            Order::of(1, &[("rice", 1500), ("oil", 2)]).sale(1),
            settle(2, 1, 1, &[("rice", 0), ("oil", 1)]),
            rice(1, 90_000).or_less().sale(3),
            rice(1, 20_000).slip(3, NINE_MS),
            rice(1, 999_000).exception("storm").sale(4),
            void(5, 1, 1, 1),
            rice(2, 1).card(0).sale(6),
            Order::of(2, &[("oil", 1)]).card(1).slip(7, NINE_MS),
        ];
        let mut outcomes = shard.batch(commands.clone());
        let delivery = shard.own_delivery(None);
        outcomes.push(shard.apply(delivery.clone()));
        commands.push(delivery);
        Self::asking(vec![holder_query(2)], shard, commands, outcomes)
    }
}
