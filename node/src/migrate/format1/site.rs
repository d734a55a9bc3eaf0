//! Converts sites, their stock, and the sales that are listed there or on their way there.

use quorate_core::ledger::StockJournal;
use quorate_proto::encoding::DecodeError;
use quorate_proto::site::{Coordinates, Device, SiteProfile, SiteRecord};
use quorate_proto::stock::{
    AdjustmentReason, OutboxKind, OutboxRow, SiteSale, StockAdjustment, StockChange,
    StockChangeKind, StockRecord,
};

use super::fields::{self, each, parse, parse_optional, valid};
use super::stored::{self, stock_change::Change};

pub(super) fn record(old: stored::SiteRecord) -> Result<SiteRecord, DecodeError> {
    Ok(SiteRecord {
        profile: profile(valid("site profile", old.profile)?)?,
        devices: each(old.devices, device)?,
        suspended: old.suspended,
        notice: old.notice,
        updated_at_ms: old.updated_at_ms,
        closed: false,
        suspensions: Vec::new(),
        codes: None,
    })
}

fn profile(old: stored::SiteProfile) -> Result<SiteProfile, DecodeError> {
    let point = old.latitude.zip(old.longitude);
    let point = point.map(|(north, east)| valid("coordinates", Coordinates::new(north, east)));
    Ok(SiteProfile {
        code: parse("site code", &old.code)?,
        name: old.name,
        address: old.address,
        site_type: fields::site_type(old.site_type)?,
        region: fields::region(&old.region)?,
        coordinates: point.transpose()?,
    })
}

fn device(old: stored::Device) -> Result<Device, DecodeError> {
    Ok(Device {
        device_id: parse("device id", &old.device_id)?,
        public_key: valid("public key", old.public_key.try_into().ok())?,
        enrolled_at_ms: old.enrolled_at_ms,
        revoked: None,
        slips_until_ms: None,
    })
}

pub(super) fn stock(old: stored::StockRecord) -> StockRecord {
    StockRecord {
        received: old.received,
        adjusted: old.adjusted,
        sold: old.sold,
        voided: old.voided,
        held: old.held,
        sales_stopped: old.sales_stopped,
        updated_at_ms: old.updated_at_ms,
        last_received_ms: old.last_received_ms,
        // It was not stored. The next sale sets it.
        last_sold_ms: None,
        sold_out_date: None,
        accepted: None,
        books: None,
    }
}

pub(super) fn journal(old: stored::StockJournal) -> Result<StockJournal, DecodeError> {
    Ok(StockJournal {
        changes: each(old.changes, change)?,
    })
}

fn change(old: stored::StockChange) -> Result<StockChange, DecodeError> {
    let product = || parse("product", &old.product);
    let kind = match valid("stock change", old.change)? {
        Change::Received(units) => StockChangeKind::Received(product()?, units),
        Change::Adjusted(stored::StockAdjustment {
            delta,
            reason,
            note,
        }) => {
            let reason = valid("adjustment reason", AdjustmentReason::from_number(reason))?;
            StockChangeKind::Adjusted(
                product()?,
                StockAdjustment {
                    delta,
                    reason,
                    note,
                },
            )
        }
        Change::Held(units) => StockChangeKind::Held(product()?, units),
        Change::SalesStopped(stopped) => StockChangeKind::SalesStopped(product()?, stopped),
        Change::Notice(notice) => StockChangeKind::Notice(notice),
    };
    Ok(StockChange {
        request_id: fields::request_id(&old.request_id)?,
        kind,
        at_ms: old.at_ms,
        device_id: parse_optional("device id", &old.device_id)?,
    })
}

pub(super) fn sale(old: stored::SiteSale) -> Result<SiteSale, DecodeError> {
    Ok(SiteSale {
        program: parse("program", &old.program)?,
        product: parse("product", &old.product)?,
        quantity: old.quantity,
        kind: fields::sale_kind(old.kind)?,
        over_by: old.over_by,
        voided_at_ms: old.voided_at_ms,
        granted: None,
        line: None,
        flag: None,
    })
}

pub(super) fn outbox_row(old: stored::OutboxRow) -> Result<OutboxRow, DecodeError> {
    Ok(OutboxRow {
        is_unsettled: false,
        kind: match old.kind {
            1 => OutboxKind::Sold,
            2 => OutboxKind::Voided,
            _ => return valid("kind of outbox row", None),
        },
        at_ms: old.at_ms,
        site_code: parse("site code", &old.site_code)?,
        request_id: fields::request_id(&old.request_id)?,
        sold_at_ms: old.sold_at_ms,
        sale: sale(stored::SiteSale {
            program: old.program,
            product: old.product,
            quantity: old.quantity,
            kind: old.sale_kind,
            voided_at_ms: None,
            over_by: old.over_by,
        })?,
    })
}
