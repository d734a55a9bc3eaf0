//! Paper sales beyond the ration, shard by shard.

use std::sync::Arc;

use futures_util::{Stream, StreamExt as _, TryStreamExt as _, future, stream};
use quorate_proto::{
    admin::{OverQuotaSale, ReportOverQuotaRequest, ReportOverQuotaResponse},
    ids::ShardId,
    limits::PAGE_ROWS_MAX,
    query::{Page, PageRequest, Query, TimeRange},
    shard_map::ShardMap,
    site::SiteProfile,
    stock::ListedSale,
    time::{timestamp, unix_ms},
    v1::SaleKind,
};
use tonic::Status;

use super::Report;
use crate::{errors, limits};

/// When the sales of a report were made.
pub(in crate::service::admin) fn read_range(
    message: &ReportOverQuotaRequest,
) -> Result<TimeRange, Status> {
    let read = |field, time: &Option<prost_types::Timestamp>, open| match time {
        None => Ok(open),
        Some(time) => {
            unix_ms(time).ok_or_else(|| errors::invalid(field, "that is not a valid time"))
        }
    };
    let range = TimeRange {
        from_ms: read("from", &message.from, 0)?,
        to_ms: read("to", &message.to, i64::MAX)?,
    };
    match range.from_ms < range.to_ms {
        true => Ok(range),
        false => Err(errors::invalid(
            "to",
            "the end must be later than the start",
        )),
    }
}

fn query(sold: TimeRange, after: Vec<u8>) -> Query {
    Query::OverQuota {
        sold,
        page: PageRequest {
            after,
            rows_max: PAGE_ROWS_MAX,
        },
    }
}

type Rows = Page<(Option<SiteProfile>, ListedSale)>;

/// Ends with the last shard, or with the first error.
pub(in crate::service::admin) fn over_quota(
    report: Arc<Report>,
    sold: TimeRange,
) -> impl Stream<Item = Result<ReportOverQuotaResponse, Status>> + Send + 'static {
    let end = {
        let report = report.clone();
        async move { report.check_whole().await }
    };
    // Reads the first pages of several shards at once; most shards have only one.
    let (reader, writer) = (report.clone(), report.clone());
    let first_pages = stream::iter(report.shards())
        .map(move |shard| {
            let report = reader.clone();
            async move {
                let first = report.page(shard, &query(sold, Vec::new())).await?;
                Ok::<_, Status>((shard, first))
            }
        })
        .buffered(limits::REPORT_SHARDS_AT_ONCE);
    let pages = first_pages
        .map_ok(move |(shard, first)| pages(report.clone(), shard, sold, first))
        .try_flatten()
        .try_filter(|page| future::ready(!page.rows.is_empty()))
        .map_ok(move |page| ReportOverQuotaResponse {
            sales: page
                .rows
                .into_iter()
                .map(|row| message(row, &writer.map))
                .collect(),
        });
    let error_at_the_end =
        stream::once(end).filter_map(|checked| future::ready(checked.err().map(Err)));
    pages.chain(error_at_the_end)
}

/// All pages of a shard, of which `first` was read.
fn pages(
    report: Arc<Report>,
    shard: ShardId,
    sold: TimeRange,
    first: Rows,
) -> impl Stream<Item = Result<Rows, Status>> + Send {
    let next = first.next.clone();
    let rest = stream::try_unfold((report, next), move |(report, next)| async move {
        if next.is_empty() {
            return Ok(None);
        }
        let page = report.page(shard, &query(sold, next)).await?;
        let next = page.next.clone();
        Ok(Some((page, (report, next))))
    });
    stream::once(future::ready(Ok(first))).chain(rest)
}

fn message((site, listed): (Option<SiteProfile>, ListedSale), map: &ShardMap) -> OverQuotaSale {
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

    use prost_types::Timestamp;
    use quorate_proto::status::{METADATA_FIELD, metadata_of};

    use super::*;

    fn at(seconds: i64, nanos: i32) -> Option<Timestamp> {
        Some(Timestamp { seconds, nanos })
    }

    fn read(from: Option<Timestamp>, to: Option<Timestamp>) -> Result<(i64, i64), String> {
        match read_range(&ReportOverQuotaRequest { from, to }) {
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
