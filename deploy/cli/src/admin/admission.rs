//! `quorate admin admission`: whose calls each gateway serves and rejects at present.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::{AdminClient, Operator};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::{table, thousands},
};
use quorate_proto::admin::{
    GatewayStatus, GetAdmissionRequest, GetAdmissionResponse, GetStatusRequest, SiteTypeAdmission,
};
use serde::Serialize;

use super::gateways::recent_per_second;

/// Gateways count since they started, so they are asked twice.
const MEASURED: Duration = Duration::from_secs(1);

/// A gateway answers from its memory, and one that is down must not delay the report about the others for long. So each gets this
/// time, or a third of a longer time limit.
const ANSWER_TIME: Duration = Duration::from_secs(3);

#[derive(Debug, Serialize)]
struct Report {
    /// Those that answered, then those that have only reported to the nodes.
    gateways: Vec<Gateway>,
    unanswered: Vec<Unanswered>,
}

#[derive(Debug, Serialize)]
struct Unanswered {
    address: String,
    error: String,
}

#[derive(Debug, Serialize)]
struct Gateway {
    /// As in the context; for one that it does not name, where that listens.
    address: String,
    name: String,
    /// Calls that it serves at once.
    places: u32,
    site_types: Vec<Calls>,
}

/// The calls of one type of site.
#[derive(Debug, Serialize)]
struct Calls {
    /// Empty: terminals that log in.
    site_type: String,
    serving: u32,
    guaranteed: u32,
    served_per_second: u64,
    rejected_per_second: u64,
    rejected_total: u64,
    /// The mean retry-after delay or pause that its terminals get now.
    delay_ms: u64,
}

/// Fails only if no gateway answers.
pub(crate) async fn run(context: &CliContext) -> Result<Exit, Failure> {
    let addresses = &context.file.value.gateways;
    let operators = context.operator_at_each()?;
    let each = addresses.iter().zip(&operators);
    let measured = join_all(each.map(|(address, operator)| measure(address, operator, context)));
    let (mut gateways, mut unanswered, mut last_failure) = (Vec::new(), Vec::new(), None);
    for (address, gateway) in addresses.iter().zip(measured.await) {
        match gateway {
            Ok(gateway) => gateways.push(gateway),
            Err(failure) => {
                unanswered.push(Unanswered {
                    address: address.clone(),
                    error: failure.what.clone(),
                });
                last_failure = Some(failure);
            }
        }
    }
    if let Some(failure) = last_failure.filter(|_| gateways.is_empty()) {
        return Err(failure);
    }
    let others = reported(context, &gateways).await;
    gateways.extend(others);
    let report = Report {
        gateways,
        unanswered,
    };
    context.output.show(&report, |_| render(&report))
}

/// The gateways that were not `asked`, such as the others behind a load balancer. Empty if the status does not arrive in time.
async fn reported(context: &CliContext, asked: &[Gateway]) -> Vec<Gateway> {
    let Ok(operator) = context.operator() else {
        return Vec::new();
    };
    let time_limit = answer_time(context);
    let status = operator.call(GetStatusRequest {}, AdminClient::get_status, time_limit);
    not_asked(status.await.unwrap_or_default().gateways, asked)
}

/// Gateways may share a name: each one that was asked stands for one of them, the one that has answered the status first.
fn not_asked(mut all: Vec<GatewayStatus>, asked: &[Gateway]) -> Vec<Gateway> {
    all.retain(|gateway| gateway.admission.is_some());
    all.sort_by_key(|gateway| !gateway.answering);
    for gateway in asked {
        if let Some(index) = all.iter().position(|it| it.name == gateway.name) {
            all.remove(index);
        }
    }
    let from_report = |gateway: GatewayStatus| {
        let admission = gateway.admission.unwrap_or_default();
        let site_types = admission.site_types.into_iter().map(|calls| Calls {
            serving: calls.serving,
            guaranteed: calls.guaranteed,
            served_per_second: recent_per_second(calls.served_recently).round() as u64,
            rejected_per_second: recent_per_second(calls.rejected_recently).round() as u64,
            rejected_total: calls.rejected_total,
            delay_ms: calls.delay_ms,
            site_type: calls.site_type,
        });
        Gateway {
            address: gateway.address,
            name: gateway.name,
            places: admission.places,
            site_types: site_types.collect(),
        }
    };
    all.into_iter().map(from_report).collect()
}

async fn measure(
    address: &str,
    operator: &Operator,
    context: &CliContext,
) -> Result<Gateway, Failure> {
    let (env, method) = (&context.env, AdminClient::get_admission);
    let time_limit = answer_time(context);
    let ask = || operator.call(GetAdmissionRequest {}, method, time_limit);
    let before = ask().await?;
    let started = env.monotonic();
    env.sleep(MEASURED).await;
    let now = ask().await?;
    let time = env.monotonic() - started;
    let site_types = now.site_types.iter();
    Ok(Gateway {
        address: address.to_owned(),
        name: now.gateway.clone(),
        places: now.places,
        site_types: site_types.map(|it| since(&before, it, time)).collect(),
    })
}

fn answer_time(context: &CliContext) -> Duration {
    context
        .time_limit
        .min(ANSWER_TIME)
        .max(context.time_limit / 3)
}

fn since(before: &GetAdmissionResponse, now: &SiteTypeAdmission, time: Duration) -> Calls {
    let mut site_types = before.site_types.iter();
    let before = site_types.find(|before| before.site_type == now.site_type);
    let per_second = |total: fn(&SiteTypeAdmission) -> u64| {
        let calls = total(now).saturating_sub(before.map_or(0, total));
        (calls as f64 / time.as_secs_f64()).round() as u64
    };
    Calls {
        site_type: now.site_type.clone(),
        serving: now.serving,
        guaranteed: now.guaranteed,
        served_per_second: per_second(|calls| calls.served_total),
        rejected_per_second: per_second(|calls| calls.rejected_total),
        rejected_total: now.rejected_total,
        delay_ms: now.delay_ms,
    }
}

fn render(report: &Report) -> String {
    let gateways = report.gateways.iter().map(|gateway| {
        let (address, places) = (&gateway.address, thousands(gateway.places.into()));
        let calls = match gateway.site_types.is_empty() {
            true => "no terminal has called yet".to_owned(),
            false => calls_table(&gateway.site_types),
        };
        let name = &gateway.name;
        format!("gateway {address} ({name}) serves up to {places} calls at once\n\n{calls}")
    });
    let unanswered = report.unanswered.iter();
    let unanswered = unanswered.map(|it| format!("gateway {}: {}", it.address, it.error));
    gateways.chain(unanswered).collect::<Vec<_>>().join("\n\n")
}

fn calls_table(site_types: &[Calls]) -> String {
    let rows = site_types.iter().map(|calls| {
        [
            match calls.site_type.as_str() {
                "" => "logins".to_owned(),
                site_type => site_type.to_owned(),
            },
            thousands(calls.serving.into()),
            thousands(calls.guaranteed.into()),
            thousands(calls.served_per_second),
            thousands(calls.rejected_per_second),
            thousands(calls.rejected_total),
            format!(
                "{:.1} s",
                Duration::from_millis(calls.delay_ms).as_secs_f64()
            ),
        ]
    });
    let header = [
        "site type",
        "in progress",
        "guaranteed",
        "served/s",
        "rejected/s",
        "rejected since start",
        "delay",
    ];
    table(header, &[1, 2, 3, 4, 5, 6], rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_those_since_the_first_answer() {
        let calls = |site_type: &str, served_total, rejected_total| SiteTypeAdmission {
            site_type: site_type.to_owned(),
            served_total,
            rejected_total,
            ..SiteTypeAdmission::default()
        };
        let before = GetAdmissionResponse {
            places: 128,
            site_types: vec![calls("01", 1000, 50)],
            ..GetAdmissionResponse::default()
        };
        let rates = |now| {
            let calls = since(&before, &now, Duration::from_secs(2));
            (calls.served_per_second, calls.rejected_per_second)
        };
        assert_eq!(rates(calls("01", 1600, 70)), (300, 10));
        assert_eq!(rates(calls("02", 8, 0)), (4, 0), "its first calls");
        assert_eq!(rates(calls("01", 5, 0)), (0, 0), "after a restart");
    }
}
