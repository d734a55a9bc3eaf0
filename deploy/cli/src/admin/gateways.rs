//! `quorate admin gateways`: every gateway that the nodes know.

use std::time::Duration;

use jiff::{SignedDuration, tz::TimeZone};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        json,
        output::{enum_word, table},
        time,
    },
};
use quorate_proto::admin::{CallCounts, GatewayState, GatewayStatus, GetStatusResponse};
use serde_json::json;

/// The time whose calls the contract calls recent.
const RECENT: Duration = Duration::from_secs(10);

pub(crate) async fn run(context: &CliContext) -> Result<Exit, Failure> {
    let status = context.status().await?;
    let list = json!({
        "gateways": status.gateways.iter().map(json::value).collect::<Vec<_>>(),
        "other_gateways_unknown": status.other_gateways_unknown,
    });
    context
        .output
        .show(&list, |_| render(&status, &context.time_zone))
}

/// The rate of so many recent calls.
pub(super) fn recent_per_second(calls: u64) -> f64 {
    calls as f64 / RECENT.as_secs_f64()
}

fn render(status: &GetStatusResponse, zone: &TimeZone) -> String {
    let head = [
        "gateway",
        "state",
        "release",
        "address",
        "started",
        "sales/s",
        "rejected/s",
        "failed/s",
        "p99 ms",
        "host",
        "",
    ];
    let rows = status.gateways.iter().map(|gateway| {
        let figure = |of: fn(CallCounts) -> f64| {
            let figure = gateway.recent.map(of);
            figure.map_or_else(|| "-".to_owned(), |figure| format!("{figure:.1}"))
        };
        [
            gateway.name.clone(),
            enum_word(gateway.state().as_str_name(), "GATEWAY_STATE_"),
            gateway.release.clone(),
            gateway.address.clone(),
            time::short(gateway.started_at, zone),
            figure(|calls| recent_per_second(calls.sales)),
            figure(|calls| recent_per_second(calls.rejected)),
            figure(|calls| recent_per_second(calls.failed)),
            figure(|calls| calls.latency_p99_us as f64 / 1000.0),
            gateway.host.clone(),
            note(gateway),
        ]
    });
    let gateways = table(head, &[5, 6, 7, 8], rows);
    if status.gateway_cut_off {
        format!("{gateways}\n\nthere may be other gateways: this one is cut off from most nodes")
    } else if status.other_gateways_unknown {
        format!("{gateways}\n\nother gateways are unknown: no node answers")
    } else {
        gateways
    }
}

fn note(gateway: &GatewayStatus) -> String {
    match gateway.state() {
        GatewayState::Gone => {
            let seconds = i64::try_from(gateway.gone_ms / 1000).unwrap_or(i64::MAX);
            format!("last seen {:#} ago", SignedDuration::from_secs(seconds))
        }
        GatewayState::Connected if gateway.public => "serves only the public".to_owned(),
        GatewayState::Connected => "it has not reported yet".to_owned(),
        _ => gateway.detail.clone(),
    }
}
