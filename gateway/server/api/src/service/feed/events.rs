//! The events of the feed, and its notices, as messages of the contract.

use jiff::Timestamp;
use quorate_proto::{
    feed::{self, FeedCursor, FeedEntry, event_id},
    ids::ShardId,
    limits::FEED_DAYS_KEPT,
    shard_map::ShardMap,
    stock::{OutboxKind, OutboxRow},
    time::timestamp,
    v1::{FeedEvent, FeedEventKind, FeedLine, SaleKind},
};

/// What a shard has recorded.
pub(super) fn of_shard(event: &feed::FeedEvent, map: &ShardMap) -> FeedEvent {
    let message = match &event.entry {
        FeedEntry::Sale { lines, reference } => FeedEvent {
            lines: lines.iter().map(|row| line(row, map)).collect(),
            reference: reference.map(|it| it.to_string()).unwrap_or_default(),
            ..lines.first().map(sale).unwrap_or_default()
        },
        FeedEntry::Resumed { off_since_ms } => {
            let since = Timestamp::from_millisecond(*off_since_ms).unwrap_or_default();
            let note = format!(
                "the feed of shard {} was off from {since:.0} until this time",
                event.shard
            );
            notice(FeedEventKind::Gap, note)
        }
    };
    FeedEvent {
        id: event.id(),
        recorded_at: Some(timestamp(event.at_ms)),
        ..message
    }
}

/// The events of a shard after a position are erased, up to this instant, Unix milliseconds.
pub(super) fn gap(
    cursor: &FeedCursor,
    (shard, after): (ShardId, u64),
    erased_ms: i64,
) -> FeedEvent {
    let note = format!(
        "events of shard {shard} up to this time were not read within {FEED_DAYS_KEPT} days, and are erased"
    );
    FeedEvent {
        id: event_id(&("gap", cursor.founding, shard, after)),
        recorded_at: Some(timestamp(erased_ms)),
        ..notice(FeedEventKind::Gap, note)
    }
}

pub(super) fn restore(cursor: &FeedCursor) -> FeedEvent {
    let note = "the cluster was restored: the events of its backup follow again, and later sales are lost unless terminals send them again";
    FeedEvent {
        id: event_id(&("restore", cursor.founding)),
        ..notice(FeedEventKind::Restore, note.to_owned())
    }
}

pub(super) fn repair(cursor: &FeedCursor) -> FeedEvent {
    let note = "a shard was repaired: its last sales may be lost unless terminals send them again";
    FeedEvent {
        id: event_id(&("repair", cursor.founding, cursor.repairs)),
        ..notice(FeedEventKind::Repair, note.to_owned())
    }
}

fn notice(kind: FeedEventKind, note: String) -> FeedEvent {
    FeedEvent {
        kind: kind.into(),
        note,
        ..FeedEvent::default()
    }
}

/// What all lines of an event share.
fn sale(row: &OutboxRow) -> FeedEvent {
    let kind = match row.kind {
        OutboxKind::Sold => FeedEventKind::Sale,
        OutboxKind::Settled => FeedEventKind::Settlement,
        OutboxKind::Voided => FeedEventKind::Void,
        OutboxKind::Flagged => FeedEventKind::Update,
    };
    FeedEvent {
        kind: kind.into(),
        request_id: row.request_id.to_string(),
        site_code: row.site_code.to_string(),
        program: row.sale.program.to_string(),
        sold_at: Some(timestamp(row.sold_at_ms)),
        sale_kind: SaleKind::from(row.sale.kind).into(),
        ..FeedEvent::default()
    }
}

fn line(row: &OutboxRow, map: &ShardMap) -> FeedLine {
    let (units, decimals) = (row.units(), map.decimals(row.sale.product));
    let kept = if row.kind == OutboxKind::Voided {
        0
    } else {
        row.sale.quantity
    };
    FeedLine {
        product: row.sale.product.to_string(),
        change: decimals.text(i128::from(units.sold) - i128::from(units.voided)),
        quantity: decimals.text(kept),
        is_irregular: row.sale.fault().is_some(),
        irregular: decimals.text(row.sale.irregular().min(kept)),
        is_unsettled: row.is_unsettled,
    }
}
