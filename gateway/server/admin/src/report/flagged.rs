//! Sales beyond the ration and irregular ones, shard by shard.

use std::sync::Arc;

use futures_util::{StreamExt as _, TryStreamExt as _};
use prost_types::Timestamp;
use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::{
        IrregularSale, OverQuotaSale, ReportIrregularRequest, ReportIrregularResponse,
        ReportOverQuotaRequest, ReportOverQuotaResponse,
    },
    query::{Query, TimeRange},
    shard_map::ShardMap,
    site::SiteProfile,
    stock::ListedSale,
    time::{timestamp, unix_ms},
    v1::SaleKind,
};
use tonic::Status;

use super::Report;
use crate::{Responses, Unrecorded};

/// A line of a sale with its site, if that was imported.
type Row = (Option<SiteProfile>, ListedSale);

/// When the sales of a report were made.
fn read_range(from: Option<Timestamp>, to: Option<Timestamp>) -> Result<TimeRange, Status> {
    let read = |field, time: &Option<Timestamp>, open| match time {
        None => Ok(open),
        Some(time) => {
            unix_ms(time).ok_or_else(|| errors::invalid(field, "that is not a valid time"))
        }
    };
    let range = TimeRange {
        from_ms: read("from", &from, 0)?,
        to_ms: read("to", &to, i64::MAX)?,
    };
    match range.from_ms < range.to_ms {
        true => Ok(range),
        false => Err(errors::invalid(
            "to",
            "the end must be later than the start",
        )),
    }
}

/// Lines beyond the ration, and slips that await confirmation.
pub(crate) async fn over_quota(
    shared: &Arc<Shared>,
    request: ReportOverQuotaRequest,
    call: Unrecorded,
) -> Result<Responses<ReportOverQuotaResponse>, Status> {
    let sold = read_range(request.from, request.to)?;
    let report = Report::begin(shared, call, "all sites").await?;
    let pages = report
        .clone()
        .rows::<Row>(move |page| Query::OverQuota { sold, page });
    let pages = pages.map_ok(move |(_, rows)| {
        let sales = rows
            .into_iter()
            .map(|row| message(report.with_site_name(row), &report.map));
        ReportOverQuotaResponse {
            sales: sales.collect(),
        }
    });
    Ok(pages.boxed())
}

/// Lines that would have been denied online.
pub(crate) async fn irregular(
    shared: &Arc<Shared>,
    request: ReportIrregularRequest,
    call: Unrecorded,
) -> Result<Responses<ReportIrregularResponse>, Status> {
    let sold = read_range(request.from, request.to)?;
    let report = Report::begin(shared, call, "all sites").await?;
    let pages = report
        .clone()
        .rows::<Row>(move |page| Query::Irregular { sold, page });
    let pages = pages.map_ok(move |(_, rows)| {
        let sales = rows.into_iter();
        let sales = sales.filter_map(|row| irregular_message(row, &report.map));
        ReportIrregularResponse {
            sales: sales.collect(),
        }
    });
    Ok(pages.boxed())
}

impl Report {
    /// A slip that awaits confirmation is kept by its holder's shard, which does not know the site's name.
    fn with_site_name(&self, (mut site, listed): Row) -> Row {
        if let Some(site) = site.as_mut().filter(|_| listed.awaits_confirmation)
            && let Some(known) = self.shared.snapshot.site(&site.code)
        {
            site.name.clone_from(&known.profile.name);
        }
        (site, listed)
    }
}

/// `None`: nothing is wrong with the line.
fn irregular_message(row: Row, map: &ShardMap) -> Option<IrregularSale> {
    let (reason, detail) = row.1.sale.fault()?;
    let sale = message(row, map);
    Some(IrregularSale {
        sold_at: sale.sold_at,
        site_code: sale.site_code,
        site_name: sale.site_name,
        site_type: sale.site_type,
        region: sale.region,
        program: sale.program,
        product: sale.product,
        quantity: sale.decimal_quantity,
        over_by: sale.decimal_over_by,
        reason: reason.into(),
        detail: detail.map_or(0, i32::from),
        kind: sale.kind,
        voided_at: sale.voided_at,
        request_id: sale.request_id,
    })
}

fn message((site, listed): Row, map: &ShardMap) -> OverQuotaSale {
    let (sale, decimals) = (listed.sale, map.decimals(listed.sale.product));
    let site = site.map(|site| OverQuotaSale {
        site_code: site.code.to_string(),
        site_name: site.name,
        site_type: site.site_type.to_string(),
        region: site.region.to_string(),
        ..OverQuotaSale::default()
    });
    OverQuotaSale {
        product: sale.product.to_string(),
        sold_at: Some(timestamp(listed.sold_at_ms)),
        quantity: decimals.whole_up(sale.quantity),
        over_by: decimals.whole_up(sale.over_by),
        decimal_quantity: decimals.text(sale.quantity),
        decimal_over_by: decimals.text(sale.over_by),
        kind: SaleKind::from(sale.kind).into(),
        request_id: listed.request_id.to_string(),
        voided_at: sale.voided_at_ms.map(timestamp),
        awaits_confirmation: listed.awaits_confirmation,
        program: listed.sale.program.to_string(),
        ..site.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::status::{METADATA_FIELD, metadata_of};

    use super::*;

    fn at(seconds: i64, nanos: i32) -> Option<Timestamp> {
        Some(Timestamp { seconds, nanos })
    }

    fn read(from: Option<Timestamp>, to: Option<Timestamp>) -> Result<(i64, i64), String> {
        match read_range(from, to) {
            Ok(range) => Ok((range.from_ms, range.to_ms)),
            Err(status) => Err(metadata_of(&status, METADATA_FIELD).unwrap()),
        }
    }

    #[test]
    fn a_range_may_be_open_and_must_be_in_order() {
        assert_eq!(read(None, None), Ok((0, i64::MAX)));
        assert_eq!(read(at(1, 500_000_000), at(2, 0)), Ok((1500, 2000)));
        let wrong = [
            (at(2, 0), at(2, 0), "to"),
            (at(3, 0), at(2, 0), "to"),
            (at(1, -1), None, "from"),
            (None, at(1, 1_000_000_000), "to"),
            (at(i64::MAX, 0), None, "from"),
        ];
        for (from, to, field) in wrong {
            assert_eq!(read(from, to), Err(field.to_owned()), "{from:?} {to:?}");
        }
    }
}
