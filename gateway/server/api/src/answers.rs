//! The answers of shards as messages of the contract.

mod allowances;
mod balance;
mod holder;
mod stock;

use std::sync::Arc;

use jiff::tz::TimeZone;
use quorate_gateway_router::dispatch::Answered;
use quorate_proto::{
    admin::DenialCount,
    counts::ReasonCounts,
    ids::{ProductId, ProgramId, RequestId, SiteCode},
    outcome::VoidOutcome,
    program::Program,
    quantity::Decimals,
    sale::{Goods, Sale, Verdict},
    shard_map::ShardMap,
    time::timestamp,
    v1::{self, Decision},
};

pub(crate) use allowances::allowances;
pub use balance::{add_settlement, lines, settled, standings};
pub(crate) use holder::holder_balance;
pub(crate) use stock::{notice_set, site_sale, site_stock, stock_changed};

/// Who sees a person's sales.
#[derive(Clone, Debug)]
pub struct Reader {
    /// The site of the terminal; `None`: an operator, who sees everything.
    pub(crate) own_site: Option<SiteCode>,
    /// Whether terminals see everything of other sites' sales, too.
    pub(crate) in_full: bool,
    /// Of the program.
    pub(crate) first_product: Option<ProductId>,
    /// Of the program.
    pub(crate) zone: TimeZone,
    /// Where to find the program, if it takes lines.
    pub(crate) with_lines: Option<(Arc<ShardMap>, ProgramId)>,
}

impl Reader {
    /// Of a product; `None`: of the first one.
    pub(crate) fn decimals(&self, product: Option<ProductId>) -> Decimals {
        let program = self.program_with_lines();
        program.map_or(Decimals::NONE, |it| it.measure(product).decimals)
    }

    fn program_with_lines(&self) -> Option<&Program> {
        let (map, id) = self.with_lines.as_ref()?;
        map.program(id)
    }
}

/// The answer to a request for these lines.
pub fn verdict(
    answered: Answered<Verdict>,
    lines: impl Iterator<Item = Goods> + Clone,
    reader: &Reader,
    warnings: &[v1::Warning],
) -> v1::Verdict {
    let verdict = answered.answer;
    let window = verdict.window;
    let decimals = reader.decimals(lines.clone().next().and_then(|it| it.product));
    let rest = reader
        .program_with_lines()
        .map(|program| balance::verdict(&verdict, lines, program));
    v1::Verdict {
        decision: match verdict.denied {
            None => Decision::Granted,
            Some(_) => Decision::Denied,
        }
        .into(),
        reason: verdict.denied.map_or(0, i32::from),
        remaining: decimals.whole_down(verdict.remaining),
        limit: decimals.whole_down(verdict.limit),
        next_eligible_time: verdict.next_eligible_ms.map(timestamp),
        window_start: window.map(|window| timestamp(window.start_ms)),
        window_end: window.map(|window| timestamp(window.end_ms)),
        rule_version: verdict
            .rule
            .map_or_else(String::new, |rule| rule.to_string()),
        decided_at: Some(timestamp(verdict.decided_at_ms)),
        purchases: purchases(&verdict.sales, reader),
        position: Some(answered.position),
        warnings: warnings.iter().map(|warning| i32::from(*warning)).collect(),
        ..rest.unwrap_or_default()
    }
}

/// The sales of a holder, with as much detail as the reader may see.
pub fn purchases(sales: &[Sale], reader: &Reader) -> Vec<v1::Purchase> {
    let own_site = reader.own_site.as_ref();
    let program = reader.program_with_lines();
    let purchase = |sale: &Sale| {
        if own_site.is_some_and(|own_site| *own_site != sale.site.code) && !reader.in_full {
            let purchase = sale.to_purchase_elsewhere(reader.first_product, &reader.zone);
            return match program {
                Some(program) => sale.with_lines(purchase, program),
                None => purchase,
            };
        }
        let mut purchase = sale.to_purchase(own_site, reader.first_product);
        if own_site.is_none() {
            purchase.site_code = sale.site.code.to_string();
        }
        match program {
            Some(program) => sale.with_details(purchase, program),
            None => purchase,
        }
    };
    sales.iter().map(purchase).collect()
}

/// The answer to a void.
pub fn voided(
    answered: Answered<VoidOutcome>,
    reader: &Reader,
    request_id: RequestId,
) -> v1::VoidResponse {
    let void = answered.answer;
    let decimals = reader.decimals(void.lines.first().map(|line| line.product));
    let lines = reader
        .program_with_lines()
        .map(|program| balance::lines(&void.lines, program));
    v1::VoidResponse {
        voided: void.refused.is_none(),
        refusal: void.refused.map_or(0, i32::from),
        quantity: decimals.whole_up(void.quantity),
        remaining: decimals.whole_down(void.remaining),
        decided_at: Some(timestamp(void.decided_at_ms)),
        position: Some(answered.position),
        request_id: request_id.to_string(),
        repeated_answer: void.repeated,
        lines: lines.unwrap_or_default(),
    }
}

/// The numbers of denials, by their reasons.
pub fn denial_counts(counts: &ReasonCounts) -> Vec<DenialCount> {
    let count = |(reason, count)| DenialCount {
        reason: v1::DenialReason::from(reason).as_str_name().to_owned(),
        count,
    };
    counts.iter().map(count).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::num::NonZeroU32;

    use quorate_proto::{
        ids::{GroundId, RuleId, SiteType},
        sale::{Correction, DenialReason, Goods, SaleKind, SaleSite, VoidAttempt, VoidBy, Window},
        site::Region,
    };

    use super::*;

    fn site(code: &str) -> SiteCode {
        SiteCode::parse(code).unwrap()
    }

    pub(super) fn sale(code: &str) -> Sale {
        let correction = Correction {
            case_number: "C-1".to_owned(),
            reason: "mistyped".to_owned(),
            operator: "kim".to_owned(),
        };
        Sale {
            request_id: RequestId::from_bytes([7; 16]).unwrap(),
            goods: Goods::from(NonZeroU32::MIN),
            site: SaleSite {
                code: site(code),
                site_type: SiteType::MART,
                region: Region::new("Busan").unwrap(),
            },
            sold_at_ms: 1,
            recorded_at_ms: 1,
            kind: SaleKind::Paper,
            remaining: 0,
            limit: 2,
            rule: Some(RuleId::parse("r1").unwrap()),
            next_eligible_ms: None,
            proxy_ground: Some(GroundId::parse("family").unwrap()),
            over_by: 1,
            irregularity: Some(DenialReason::NotYourDay),
            confirmation: None,
            postdated_ms: None,
            copied: None,
            void_attempts: vec![VoidAttempt {
                request_id: RequestId::from_bytes([8; 16]).unwrap(),
                by: VoidBy::Administrator(correction),
                remaining: 1,
                decided_at_ms: 9,
                refused: None,
                more_remaining: Vec::new(),
            }],
            details: None,
            day: None,
            flags: None,
            misdated: None,
        }
    }

    fn reader(own_site: Option<&str>) -> Reader {
        Reader {
            own_site: own_site.map(site),
            in_full: false,
            first_product: ProductId::parse("kf-mask").ok(),
            zone: TimeZone::get("Asia/Seoul").unwrap(),
            with_lines: None,
        }
    }

    #[test]
    fn a_sale_at_another_site_is_shown_by_day_and_kind_of_site_only() {
        // 2020-03-11 23:59:59.999 in Seoul; that day began at 15:00 UTC of the day before.
        let mut sold = sale("B");
        sold.sold_at_ms = 1_583_938_799_999;
        sold.void_attempts[0].decided_at_ms = 1_583_938_799_999;
        let sales = [sold];
        let day = Some(timestamp(1_583_852_400_000));
        let expected = v1::Purchase {
            quantity: 1,
            sold_at: day,
            voided_at: day,
            site_type: "03".to_owned(),
            product: "kf-mask".to_owned(),
            ..v1::Purchase::default()
        };
        assert_eq!(purchases(&sales, &reader(Some("A"))), [expected]);

        let own = &purchases(&sales, &reader(Some("B")))[0];
        let seen = [own, &purchases(&sales, &reader(None))[0]];
        for purchase in seen {
            assert_eq!(purchase.sold_at, Some(timestamp(1_583_938_799_999)));
            assert!(!purchase.request_id.is_empty() && !purchase.region.is_empty());
        }
    }

    fn answered(verdict: Verdict) -> Answered<Verdict> {
        Answered {
            answer: verdict,
            position: v1::LogPosition {
                shard: 3,
                term: 4,
                log_index: 5,
                ordinal: 6,
            },
        }
    }

    #[test]
    fn a_denial_has_all_fields() {
        let denied = Verdict {
            denied: Some(DenialReason::OverLimit),
            remaining: 0,
            limit: 2,
            decided_at_ms: 1500,
            rule: Some(RuleId::parse("r1").unwrap()),
            window: Some(Window {
                start_ms: 1000,
                end_ms: 2000,
            }),
            next_eligible_ms: Some(2000),
            sales: vec![sale("A"), sale("B")],
            details: None,
        };
        let warning = v1::Warning::IdChecksumMismatch;
        let message = verdict(
            answered(denied),
            std::iter::empty(),
            &reader(Some("A")),
            &[warning],
        );
        assert_eq!(message.decision(), Decision::Denied);
        assert_eq!(message.reason(), v1::DenialReason::OverLimit);
        assert_eq!(message.next_eligible_time, Some(timestamp(2000)));
        assert_eq!(message.warnings().collect::<Vec<_>>(), [warning]);
        let own: Vec<_> = message.purchases.iter().map(|p| p.own_site).collect();
        assert_eq!(own, [true, false]);
        let purchase = &message.purchases[0];
        assert_eq!(purchase.site_type, "03");
        assert_eq!(purchase.kind(), v1::SaleKind::Paper);
        assert_eq!(purchase.irregularity(), v1::DenialReason::NotYourDay);
        assert_eq!((purchase.over_by, &*purchase.product), (1, "kf-mask"));
        assert_eq!(purchase.voided_at, Some(timestamp(9)));
        assert_eq!(purchase.void_case_number, "C-1");
        assert_eq!(message.position.unwrap().ordinal, 6);
    }

    #[test]
    fn a_verdict_without_a_rule_has_no_window() {
        let closed = Verdict {
            denied: Some(DenialReason::ProgramClosed),
            remaining: 0,
            limit: 0,
            decided_at_ms: 0,
            rule: None,
            window: None,
            next_eligible_ms: None,
            sales: Vec::new(),
            details: None,
        };
        let message = verdict(
            answered(closed),
            std::iter::empty(),
            &reader(Some("A")),
            &[],
        );
        assert_eq!((message.window_start, message.window_end), (None, None));
    }
}
