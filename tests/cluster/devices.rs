//! A stolen terminal is locked out of every call at every gateway and every site, and no terminal with another key is affected.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::stream;
use prost::Message as _;
use quorate_client::{
    AdminClient, AdminError, DeviceKey, PaperSale, SaleRequest, SignedSlip, Terminal,
    TerminalIdentity, new_request_id,
};
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions, PROGRAM as RATION, SITES, program_id},
    with_cluster,
};
use quorate_proto::{
    ids::DeviceId,
    status::{ErrorReason, reason_of},
    v1::{
        self, sessions_client::SessionsClient, slips_client::SlipsClient, stock_client::StockClient,
    },
};
use serde_json::json;
use tonic::{Response, Status};

use crate::{
    PROGRAM,
    checks::Fields as _,
    commands::Commands as _,
    setup::other_device,
    station::rows,
    wire::{Raw, channel_to, check_of, citizen, list_of, new_id, sale_of, void_of},
};

/// Generous, because the machine may be busy; `make bench` measures the guaranteed five seconds. Shorter than the minute for
/// which a gateway that is cut off relies on what it knew last.
const LOCKED_OUT_WITHIN: Duration = Duration::from_secs(30);
const CALL_TIME_MAX: Duration = Duration::from_secs(20);
const CITIZEN: u64 = 8_101;

/// Why a call was refused; `None`: it was not.
fn reason<T>(answer: Result<Response<T>, Status>) -> Option<ErrorReason> {
    let status = answer.err()?;
    Some(reason_of(&status).unwrap_or(ErrorReason::Internal))
}

/// Makes every kind of call of a session at one gateway, and returns why each was refused.
async fn refusals(
    cluster: &Cluster,
    gateway: usize,
    token: &str,
) -> anyhow::Result<Vec<Option<ErrorReason>>> {
    let raw = Raw {
        channel: channel_to(cluster, gateway).await?,
        token: token.to_owned(),
    };
    let (mut ration, mut stock) = (raw.ration(), StockClient::new(raw.channel.clone()));
    let mut slips = SlipsClient::new(raw.channel.clone());
    let id = || new_id(cluster);
    let check = check_of(citizen(&citizens::number(CITIZEN)));
    let (record, void) = (sale_of(cluster, CITIZEN), void_of(cluster, CITIZEN, &id()));
    let (list, of_site) = (list_of(CITIZEN), v1::ListSiteSalesRequest::default());
    let receive = v1::ReceiveStockRequest {
        request_id: id(),
        quantity: 1,
        ..Default::default()
    };
    let notice = v1::SetNoticeRequest {
        request_id: id(),
        notice: "open".to_owned(),
    };
    let no_slips = stream::iter(Vec::<v1::UploadSlipsRequest>::new());
    Ok(vec![
        reason(ration.check(raw.request(check)).await),
        reason(ration.record(raw.request(record)).await),
        reason(ration.void(raw.request(void)).await),
        reason(ration.list_sales(raw.request(list)).await),
        reason(stock.receive_stock(raw.request(receive)).await),
        reason(stock.set_notice(raw.request(notice)).await),
        reason(stock.get_stock(raw.request(v1::GetStockRequest {})).await),
        reason(stock.list_site_sales(raw.request(of_site)).await),
        reason(slips.upload_slips(raw.request(no_slips)).await),
    ])
}

fn are_revoked(refused: &[Option<ErrorReason>]) -> bool {
    refused == vec![Some(ErrorReason::DeviceRevoked); refused.len()]
}

async fn log_in(
    cluster: &Cluster,
    gateway: usize,
    identity: &TerminalIdentity,
) -> anyhow::Result<String> {
    let channel = channel_to(cluster, gateway).await?;
    Ok(Raw::log_in_as(identity, channel).await?.token)
}

/// Whether every call with this token, and every login, is refused at both gateways.
async fn is_locked_out(
    cluster: &Cluster,
    token: &str,
    identity: &TerminalIdentity,
) -> anyhow::Result<bool> {
    for gateway in [0, 1] {
        let refused = refusals(cluster, gateway, token).await?;
        if !are_revoked(&refused) || log_in(cluster, gateway, identity).await.is_ok() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Waits until a gateway that was just started refuses every call because the device is revoked.
async fn is_never_let_in(cluster: &Cluster, gateway: usize, token: &str) -> anyhow::Result<()> {
    while channel_to(cluster, gateway).await.is_err() {
        cluster.env.sleep(Duration::from_millis(20)).await;
    }
    loop {
        let refused = refusals(cluster, gateway, token).await?;
        ensure!(!refused.contains(&None), "let in: {refused:?}");
        if are_revoked(&refused) {
            return Ok(());
        }
    }
}

async fn is_unaffected(cluster: &Cluster, token: &str) -> anyhow::Result<()> {
    for gateway in [0, 1] {
        let refused = refusals(cluster, gateway, token).await?;
        ensure!(refused.iter().all(Option::is_none), "{refused:?}");
    }
    Ok(())
}

/// The device's first slip, for a sale that it makes now.
fn slip_of(
    cluster: &Cluster,
    device: &TerminalIdentity,
    person: u64,
    quantity: u32,
) -> anyhow::Result<SignedSlip> {
    let (key, env) = (cluster.sealing_key(), &cluster.env);
    let sale = PaperSale {
        request_id: new_request_id(env),
        sequence: 1,
        sold_at_ms: env.unix_ms(),
        answered_at_ms: None,
        sale: SaleRequest::new(citizens::national_id(person), program_id(), quantity),
    };
    let slip = SignedSlip::write_lines(&sale, &[], None, device, &key, env)?;
    Ok(slip)
}

/// Uploads a slip of the stolen device from another terminal of the site.
async fn upload(terminal: &Terminal, slip: &SignedSlip) -> anyhow::Result<v1::SlipOutcome> {
    let mut outcome = None;
    let answered = |_, answer: v1::UploadSlipsResponse| outcome = Some(answer.outcome());
    terminal
        .hand_in(std::slice::from_ref(slip), CALL_TIME_MAX, answered)
        .await?;
    outcome.context("the slip was not answered")
}

#[test]
fn a_stolen_terminal_is_locked_out_everywhere() {
    let options = ClusterOptions::new(PROGRAM).gateways(2);
    with_cluster(options, async |cluster| {
        let stolen = cluster.identity(0);
        let successor = other_device(&stolen, "till-2")?;
        let operator = cluster.operator()?;
        let enroll = async |identity: &TerminalIdentity| {
            let request = identity.enrollment();
            let method = AdminClient::enroll_device;
            operator.call(request, method, CALL_TIME_MAX).await
        };
        enroll(&successor).await?;
        // The harness has enrolled one key at all its sites.
        let twin = cluster.identity(2);
        let neighbour = other_device(&twin, "till-2")?;
        enroll(&neighbour).await?;
        let token = log_in(cluster, 0, &stolen).await?;
        let twin_token = log_in(cluster, 1, &twin).await?;
        let same_site = log_in(cluster, 0, &successor).await?;
        let other_site = log_in(cluster, 1, &neighbour).await?;
        let slip = slip_of(cluster, &stolen, CITIZEN + 1, 1)?;
        let twin_slip = slip_of(cluster, &twin, CITIZEN + 3, 1)?;

        let (site, device) = (stolen.site, &stolen.device);
        let revoke = format!("admin device revoke --reason stolen --site {site} --device {device}");
        let revoked = cluster.ok(&revoke)?;
        let revoked_at = cluster.env.monotonic();
        ensure!(
            revoked["other_sites"]["count"] == SITES.len() - 1,
            "{revoked}"
        );
        while !is_locked_out(cluster, &token, &stolen).await?
            || !is_locked_out(cluster, &twin_token, &twin).await?
        {
            let waited = cluster.env.monotonic() - revoked_at;
            ensure!(
                waited < LOCKED_OUT_WITHIN,
                "not locked out after {waited:?}"
            );
            cluster.env.sleep(Duration::from_millis(50)).await;
        }
        is_unaffected(cluster, &same_site).await?;
        is_unaffected(cluster, &other_site).await?;

        // A gateway that has just started has the token key, but has received no revocation yet.
        for token in [&token, &twin_token] {
            cluster.gateways[1].kill();
            cluster.gateways[1].start(&[])?;
            let restarted = is_never_let_in(cluster, 1, token);
            let restarted = cluster.env.timeout(CALL_TIME_MAX, restarted).await;
            restarted.context("the restarted gateway does not know the revocation")??;
        }
        is_unaffected(cluster, &same_site).await?;

        let again = cluster.ok(&revoke)?;
        ensure!(again["revocation"] == revoked["revocation"], "{again}");
        ensure!(again["other_sites"] == revoked["other_sites"], "{again}");
        let elsewhere = TerminalIdentity {
            device: DeviceId::parse("till-9")?,
            ..cluster.identity(2)
        };
        ensure!(elsewhere.site != stolen.site && elsewhere.key.public() == stolen.key.public());
        for identity in [&stolen, &elsewhere] {
            match enroll(identity).await {
                Err(AdminError::Rejected(error)) => {
                    let expected = Some(ErrorReason::DeviceKeyConflict);
                    ensure!(error.reason == expected, "{error}");
                }
                other => anyhow::bail!("a revoked key was enrolled again: {other:?}"),
            }
        }
        let listed = cluster.ok(&format!("admin device list --site {site}"))?;
        ensure!(rows(&listed["devices"]).count() == 2, "{listed}");
        let listed = cluster.ok(&format!("admin device list --site {}", twin.site))?;
        listed.has(json!({"devices/0/revocation/reason": "stolen"}))?;

        for (uploader, slip) in [(successor, slip), (neighbour, twin_slip)] {
            let site = uploader.site;
            let terminal = Terminal::new(cluster.connection(0)?, uploader);
            let outcome = upload(&terminal, &slip).await?;
            ensure!(
                outcome == v1::SlipOutcome::NotDecided,
                "{site}: {outcome:?}"
            );
            cluster.ok(&format!(
                "admin device accept-slips --site {site} --device {device}"
            ))?;
            let outcome = upload(&terminal, &slip).await?;
            ensure!(outcome == v1::SlipOutcome::Accepted, "{site}: {outcome:?}");
        }
        cluster.ok("admin verify")?;
        Ok(())
    });
}

/// A terminal that has nothing but a code registers its key. It hands a slip in with one request and undoes the sale with
/// the ID as it stands on the slip, as a browser does.
#[test]
fn a_till_with_a_code_works_like_any_other() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let issued = cluster.ok(&format!("admin device code --site {}", SITES[0]))?;
        issued.has(json!({"device_id": "till-2"}))?;
        let code = issued["code"].as_str().context("a code")?;
        let channel = channel_to(cluster, 0).await?;
        let enroll = async |key: &DeviceKey| {
            let request = v1::EnrollWithCodeRequest {
                code: code.to_lowercase(),
                public_key: key.public().to_vec().into(),
            };
            SessionsClient::new(channel.clone())
                .enroll_with_code(request)
                .await
        };
        let identity = other_device(&cluster.identity(0), "till-2")?;
        for _ in 0..2 {
            let enrolled = enroll(&identity.key).await?.into_inner();
            ensure!(enrolled.site_code == SITES[0] && enrolled.device_id == "till-2");
        }
        let second = reason(enroll(&DeviceKey::generate(&cluster.env)).await);
        ensure!(second == Some(ErrorReason::InvalidField), "{second:?}");

        let slip = slip_of(cluster, &identity, CITIZEN + 2, 2)?;
        let slip = v1::Slip::decode(&*slip.to_bytes())?;
        let raw = Raw::log_in_as(&identity, channel.clone()).await?;
        let mut slips = SlipsClient::new(channel.clone());
        let request = v1::HandInSlipsRequest {
            slips: vec![slip.clone(); 2],
        };
        let answers = slips.hand_in_slips(raw.request(request)).await?;
        let mut answers = answers.into_inner();
        let mut outcomes = Vec::new();
        while let Some(answer) = answers.message().await? {
            outcomes.push(answer.outcome());
        }
        outcomes.sort_unstable();
        let expected = [v1::SlipOutcome::Accepted, v1::SlipOutcome::Duplicate];
        ensure!(outcomes == expected, "{outcomes:?}");

        let void = v1::VoidRequest {
            request_id: new_request_id(&cluster.env).to_string(),
            program: RATION.to_owned(),
            sale_request_id: slip.request_id,
            sealed_citizen: Some(v1::SealedCitizen {
                sealing_key_id: slip.sealing_key_id,
                sealed: slip.sealed_citizen,
            }),
            ..v1::VoidRequest::default()
        };
        let voided = raw.ration().void(raw.request(void)).await?.into_inner();
        ensure!(voided.voided && voided.quantity == 2, "{voided:?}");
        cluster.verify().await.map(drop)
    });
}
