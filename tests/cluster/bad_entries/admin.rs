//! Invalid calls of an operator: suspensions, corrections, reports.

use anyhow::ensure;
use prost_types::Timestamp;
use quorate_harness::{
    citizens,
    cluster::{Cluster, PROGRAM as RATION, SITES},
};
use quorate_link::{Role, TlsClient};
use quorate_proto::{
    admin::{
        CorrectSaleRequest, GetShadowCountsRequest, ListCitizenSalesRequest, ListProgramsRequest,
        ReportDailyRequest, ReportOverQuotaRequest, SuspendSiteRequest, admin_client::AdminClient,
    },
    status::ErrorReason::{
        InvalidCitizenId, InvalidField, InvalidRequestId, RoleRequired, UnknownProgram, UnknownSite,
    },
    v1::VoidRefusal,
};
use tonic::transport::Channel;

use super::NO_ID;
use crate::wire::{Answer as _, Raw, citizen, connect, new_id};

const CITIZEN: u64 = 93_001;

/// An operator without the client library.
pub(crate) async fn operator(cluster: &Cluster) -> anyhow::Result<AdminClient<Channel>> {
    let material = cluster.material(&Role::operator("harness"))?;
    let tls = TlsClient::new(&material, &cluster.env)?;
    let channel = connect(&tls, &cluster.gateway_addresses()[0]).await?;
    Ok(AdminClient::new(channel))
}

pub(crate) async fn wrong_calls(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    let mut client = operator(cluster).await?;
    sites(&mut client, raw).await?;
    corrections(&mut client, cluster).await?;
    reports(&mut client).await;
    Ok(())
}

async fn sites(client: &mut AdminClient<Channel>, raw: &Raw) -> anyhow::Result<()> {
    let request = |code: &str, suspended| SuspendSiteRequest {
        site_code: code.to_owned(),
        suspended,
        closed: false,
    };
    for suspended in [true, false] {
        let suspend = |code: &str| request(code, suspended);
        let answer = client.suspend_site(suspend("no-such-site")).await;
        answer.refuses(UnknownSite, "site_code", "");
        for code in ["", "no site!", "약국"] {
            let answer = client.suspend_site(suspend(code)).await;
            answer.refuses(InvalidField, "site_code", code);
        }
    }
    // A terminal is no operator.
    let mut terminal = AdminClient::new(raw.channel.clone());
    let suspend = request(SITES[0], true);
    let answer = terminal.suspend_site(raw.request(suspend)).await;
    answer.refuses(RoleRequired, "", "");
    let list = raw.request(ListProgramsRequest {});
    let answer = terminal.list_programs(list).await;
    answer.refuses(RoleRequired, "", "");
    Ok(())
}

async fn corrections(client: &mut AdminClient<Channel>, cluster: &Cluster) -> anyhow::Result<()> {
    let good = || CorrectSaleRequest {
        request_id: new_id(cluster),
        citizen: Some(citizen(&citizens::number(CITIZEN))),
        program: RATION.to_owned(),
        sale_request_id: new_id(cluster),
        reason: "typed in twice".to_owned(),
        case_number: "C-17".to_owned(),
    };
    type Spoil = fn(&mut CorrectSaleRequest);
    let spoils: [(Spoil, _, &str); 13] = [
        (|it| it.reason.clear(), InvalidField, "reason"),
        (|it| it.reason = "  ".to_owned(), InvalidField, "reason"),
        (|it| it.reason = "x".repeat(201), InvalidField, "reason"),
        (|it| it.reason = "a\nb".to_owned(), InvalidField, "reason"),
        (|it| it.case_number.clear(), InvalidField, "case_number"),
        (
            |it| it.case_number = "x".repeat(65),
            InvalidField,
            "case_number",
        ),
        (|it| it.request_id.clear(), InvalidRequestId, "request_id"),
        (
            |it| it.sale_request_id = "17".to_owned(),
            InvalidRequestId,
            "sale_request_id",
        ),
        (
            |it| it.program = "soap".to_owned(),
            UnknownProgram,
            "program",
        ),
        (
            |it| it.program = "NO PROGRAM!".to_owned(),
            UnknownProgram,
            "program",
        ),
        (
            |it| it.citizen = Some(citizen(NO_ID)),
            InvalidCitizenId,
            "citizen.number",
        ),
        (
            |it| {
                it.citizen.as_mut().expect("set above").scheme = "XX-SSN".to_owned();
            },
            InvalidCitizenId,
            "citizen.scheme",
        ),
        (|it| it.citizen = None, InvalidCitizenId, "citizen"),
    ];
    for (spoil, reason, field) in spoils {
        let mut wrong = good();
        spoil(&mut wrong);
        let answer = client.correct_sale(wrong).await;
        answer.refuses(reason, field, NO_ID);
    }
    // An unknown sale is an answer, not an error.
    let answer = client.correct_sale(good()).await?.into_inner().result;
    let refused = answer
        .as_ref()
        .is_some_and(|void| !void.voided && void.refusal() == VoidRefusal::SaleNotFound);
    ensure!(refused, "{answer:?}");

    let list = |number: &str, program: &str| ListCitizenSalesRequest {
        citizen: Some(citizen(number)),
        program: program.to_owned(),
    };
    let answer = client.list_citizen_sales(list(NO_ID, RATION)).await;
    answer.refuses(InvalidCitizenId, "citizen.number", NO_ID);
    let unknown = list(&citizens::number(CITIZEN), "NO PROGRAM!");
    let answer = client.list_citizen_sales(unknown).await;
    answer.refuses(UnknownProgram, "program", "");
    Ok(())
}

async fn reports(client: &mut AdminClient<Channel>) {
    for (program, first, last, reason, field) in [
        ("", "", "", UnknownProgram, "program"),
        ("soap", "", "", UnknownProgram, "program"),
        (RATION, "today", "", InvalidField, "first_date"),
        (RATION, "2020-2-3", "", InvalidField, "first_date"),
        (RATION, "", "2020-02-30", InvalidField, "last_date"),
        (
            RATION,
            "2020-03-12",
            "2020-03-11",
            InvalidField,
            "last_date",
        ),
    ] {
        let ask = ReportDailyRequest {
            program: program.to_owned(),
            first_date: first.to_owned(),
            last_date: last.to_owned(),
        };
        let answer = client.report_daily(ask).await;
        answer.refuses(reason, field, "");
    }
    let at = |seconds, nanos| Some(Timestamp { seconds, nanos });
    for (from, to, field) in [
        (at(2, 0), at(2, 0), "to"),
        (at(3, 0), at(2, 0), "to"),
        (at(i64::MAX, 0), None, "from"),
        (None, at(1, -1), "to"),
    ] {
        let ask = ReportOverQuotaRequest { from, to };
        let answer = client.report_over_quota(ask).await;
        answer.refuses(InvalidField, field, "");
    }
    for program in ["", "soap", "NO PROGRAM!"] {
        let ask = GetShadowCountsRequest {
            program: program.to_owned(),
        };
        let answer = client.get_shadow_counts(ask).await;
        answer.refuses(UnknownProgram, "program", "");
    }
}
