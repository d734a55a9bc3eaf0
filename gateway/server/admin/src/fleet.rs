//! Issues and withdraws enrolment codes, and reports which sites have tills.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::{parse, service::Shared};
use quorate_proto::{
    admin::{
        CodeOrder, IssueEnrollmentCodeRequest, IssueEnrollmentCodeResponse,
        IssueEnrollmentCodesRequest, IssueEnrollmentCodesResponse, OpenCode, ReportTillsRequest,
        ReportTillsResponse, SiteEnrollmentCodes, SiteTills, WithdrawEnrollmentCodesRequest,
        WithdrawEnrollmentCodesResponse,
    },
    command::CommandBody,
    fleet::{self, IssueCodes, IssuedCodes, SiteFleet, TillCode, WantedTills},
    ids::SiteCode,
    limits::{
        CODE_DAYS_DEFAULT, CODE_DAYS_MAX, CODE_SITES_MAX, CORRECTION_TEXT_BYTES_MAX,
        ENROLLED_WITH_CODE_MAX, TILL_NUMBER_MAX,
    },
    query::Query,
    site::Device,
    time::timestamp,
};
use tonic::Status;

use super::report::Report;
use crate::{Responses, Unrecorded, limits};

const NO_NUMBER: &str = "every till that can have a code has an open one; use one of these, or name its till to print it again";

/// Issues the codes of many sites. An invalid request changes nothing.
pub(super) async fn issue(
    shared: &Shared,
    request: IssueEnrollmentCodesRequest,
    call: Unrecorded,
) -> Result<IssueEnrollmentCodesResponse, Status> {
    let sites = subject(request.sites.iter().map(|site| &*site.site_code));
    let admitted = call.record(shared, &sites).await?;
    check_site_count(request.sites.len())?;
    let days = within("days", request.days, CODE_DAYS_MAX)?.unwrap_or(CODE_DAYS_DEFAULT);
    let now_ms = shared.env().unix_ms();
    let mut calls = Vec::new();
    for order in &request.sites {
        let site_code = parse::site_code(&order.site_code)?;
        let command = IssueCodes::new(site_code, wanted(order)?, now_ms, days);
        calls.push(issue_at(shared, command, admitted.deadline));
    }
    let sites = stream::iter(calls).buffered(limits::SITE_WRITES_AT_ONCE);
    let sites = sites.try_collect().await?;
    Ok(IssueEnrollmentCodesResponse { sites })
}

/// [`issue`] for one till. The console and `device code` of 1.2.0 call it during an upgrade.
pub(super) async fn issue_one(
    shared: &Shared,
    request: IssueEnrollmentCodeRequest,
    call: Unrecorded,
) -> Result<IssueEnrollmentCodeResponse, Status> {
    let order = CodeOrder {
        site_code: request.site_code,
        tills: 0,
        number: request.number,
    };
    let request = IssueEnrollmentCodesRequest {
        sites: vec![order],
        days: 0,
    };
    let mut site = issue(shared, request, call).await?.sites.remove(0);
    site.codes
        .pop()
        .ok_or_else(|| errors::invalid("number", site.error))
}

async fn issue_at(
    shared: &Shared,
    command: IssueCodes,
    deadline: Duration,
) -> Result<SiteEnrollmentCodes, Status> {
    let mut site = SiteEnrollmentCodes {
        site_code: command.site_code.to_string(),
        ..SiteEnrollmentCodes::default()
    };
    let write = CommandBody::IssueCodes(command);
    let issued = shared.write::<Option<IssuedCodes>>(command.site_code, write, None, deadline);
    let Some(issued) = issued.await?.answer else {
        site.error = "there is no such site".to_owned();
        return Ok(site);
    };
    for (code, is_new) in &issued.codes {
        site.codes.push(printed(shared, &command.site_code, code));
        site.reprinted += u32::from(!is_new);
    }
    let error = match command.wanted {
        WantedTills::Next if site.codes.is_empty() => NO_NUMBER,
        WantedTills::Number(_) if site.codes.is_empty() => {
            "the site had this till before, or not yet the one 32 below it; choose another number"
        }
        _ => "",
    };
    Ok(SiteEnrollmentCodes {
        name: issued.name,
        address: issued.address,
        closed: issued.closed,
        error: error.to_owned(),
        ..site
    })
}

/// Withdraws codes. An invalid request changes nothing.
pub(super) async fn withdraw(
    shared: &Shared,
    request: WithdrawEnrollmentCodesRequest,
    call: Unrecorded,
) -> Result<WithdrawEnrollmentCodesResponse, Status> {
    let sites = subject(request.sites.iter().map(|site| &*site.site_code));
    let about = match &request.sites[..] {
        [one] if one.number > 0 => format!("till-{} of {sites}: {}", one.number, request.reason),
        _ => format!("{sites}: {}", request.reason),
    };
    let admitted = call.record(shared, &about).await?;
    check_site_count(request.sites.len())?;
    parse::required_line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let mut named = BTreeSet::new();
    for site in &request.sites {
        let number = within("number", site.number, TILL_NUMBER_MAX)?;
        named.insert((parse::site_code(&site.site_code)?, number));
    }
    // No code is counted twice.
    let is_needed = |(site, number): &&(SiteCode, Option<u16>)| {
        number.is_none() || !named.contains(&(*site, None))
    };
    let calls = named.iter().filter(is_needed);
    let calls: Vec<_> = calls
        .map(|(site, number)| withdraw_at(shared, *site, *number, admitted.deadline))
        .collect();
    let mut results = stream::iter(calls).buffered(limits::SITE_WRITES_AT_ONCE);
    let mut all = WithdrawEnrollmentCodesResponse::default();
    while let Some(one) = results.try_next().await? {
        all.withdrawn += one.withdrawn;
        all.unknown_sites.extend(one.unknown_sites);
        all.registered.extend(one.registered);
    }
    all.unknown_sites.dedup();
    Ok(all)
}

async fn withdraw_at(
    shared: &Shared,
    site_code: SiteCode,
    number: Option<u16>,
    deadline: Duration,
) -> Result<WithdrawEnrollmentCodesResponse, Status> {
    let mut result = WithdrawEnrollmentCodesResponse::default();
    let Some((devices, codes)) = shared.devices(site_code, deadline).await? else {
        result.unknown_sites.push(site_code.to_string());
        return Ok(result);
    };
    let now_ms = shared.env().unix_ms();
    let command = CommandBody::WithdrawCodes(codes.withdrawal(site_code, number, now_ms));
    shared
        .write::<()>(site_code, command, None, deadline)
        .await?;
    for code in codes.open(&devices, fleet::day_of(now_ms)) {
        result.withdrawn += u32::from(number.is_none_or(|number| number == code.number));
    }
    let sells =
        |it: &&Device| it.revoked.is_none() && Some(it.device_id) == number.and_then(fleet::till);
    let registered = devices.iter().filter(sells);
    result.registered = registered
        .map(|it| format!("{site_code} {}", it.device_id))
        .collect();
    Ok(result)
}

/// All sites, page by page.
pub(super) async fn report(
    shared: &Arc<Shared>,
    _: ReportTillsRequest,
    call: Unrecorded,
) -> Result<Responses<ReportTillsResponse>, Status> {
    let report = Report::begin(shared, call, "all sites").await?;
    let now_ms = shared.env().unix_ms();
    let listed = move |site: SiteFleet| {
        let open = site.unused.iter().filter(|it| it.expires_ms() > now_ms);
        let open = open.map(|code| OpenCode {
            device_id: name_of(code),
            expires_at: Some(timestamp(code.expires_ms())),
        });
        SiteTills {
            site_code: site.profile.code.to_string(),
            region: site.profile.region.to_string(),
            suspended: site.suspended,
            closed: site.closed,
            tills: site.usable,
            revoked: site.revoked,
            open_codes: open.collect(),
            name: site.profile.name,
        }
    };
    let pages = report.rows::<SiteFleet>(Query::Fleet);
    let pages = pages.map_ok(move |(_, rows)| ReportTillsResponse {
        sites: rows.into_iter().map(listed).collect(),
    });
    Ok(pages.boxed())
}

/// The sites of a request, for the audit log.
fn subject<'a>(mut codes: impl ExactSizeIterator<Item = &'a str>) -> String {
    let (count, first) = (codes.len(), codes.next().unwrap_or_default());
    match codes.last() {
        None => format!("site {first}"),
        Some(last) => format!("{count} lines, from site {first} to site {last}"),
    }
}

fn check_site_count(sites: usize) -> Result<(), Status> {
    if !(1..=CODE_SITES_MAX).contains(&sites) {
        let why = format!("a call names 1 to {CODE_SITES_MAX} sites");
        return Err(errors::invalid("sites", why));
    }
    Ok(())
}

fn wanted(order: &CodeOrder) -> Result<WantedTills, Status> {
    let tills = within("tills", order.tills, ENROLLED_WITH_CODE_MAX.into())?;
    match (tills, within("number", order.number, TILL_NUMBER_MAX)?) {
        (None, None) => Ok(WantedTills::Next),
        (Some(tills), None) => Ok(WantedTills::Total(tills)),
        (None, Some(number)) => Ok(WantedTills::Number(number)),
        (Some(_), Some(_)) => Err(errors::invalid(
            "number",
            "give `tills` or `number`, not both",
        )),
    }
}

/// `None` for 0.
fn within(field: &str, value: u32, max: u16) -> Result<Option<u16>, Status> {
    let value = u16::try_from(value).ok().filter(|it| *it <= max);
    let value =
        value.ok_or_else(|| errors::invalid(field, format!("`{field}` is at most {max}")))?;
    Ok(Some(value).filter(|it| *it > 0))
}

fn printed(shared: &Shared, site_code: &SiteCode, code: &TillCode) -> IssueEnrollmentCodeResponse {
    IssueEnrollmentCodeResponse {
        code: shared.auth.keys().enrollment_codes.text(site_code, code),
        device_id: name_of(code),
        expires_at: Some(timestamp(code.expires_ms())),
    }
}

fn name_of(code: &TillCode) -> String {
    fleet::till(code.number).map_or_else(String::new, |it| it.to_string())
}
