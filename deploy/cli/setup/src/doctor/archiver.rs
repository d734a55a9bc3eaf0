//! Whether an archiver can follow its cluster: its context, its certificate, and the gateways.

use std::{slice, time::Duration};

use futures_util::future::join_all;
use jiff::tz::TimeZone;
use quorate_archive::place::Variables;
use quorate_client::{AdminClient, Connection, ConnectionOptions, Context, Operator};
use quorate_common::{
    context_file,
    exit::{Exit, Failure},
    ui::time,
};
use quorate_link::{
    Env, OperatorRole, Role, TlsClient, TlsMaterial,
    certs::{Certificate, Trust},
    limits::EXPIRY_WARNING,
};
use quorate_proto::{admin::GetStatusRequest, time::timestamp};

use super::{Check, Finding, Verdict, place, ports::Ports, settings};
use crate::config::{Loaded, archiver::ArchiverFile};

/// For a gateway's answer.
const CALL_TIME_MAX: Duration = Duration::from_secs(5);

pub(super) async fn examine(
    file: &Loaded<ArchiverFile>,
    variables: Result<Variables, Failure>,
    ports: &mut Ports,
    env: &Env,
) -> Vec<Finding> {
    let mut findings = settings::of_archiver(&file.value);
    findings.extend(ports.take(&file.path, &[("metrics_listen", file.value.metrics_listen)]));
    let of_context = context(file, env).await;
    let unusable = |failure| vec![Check::Configuration.found(Verdict::Failed, failure)];
    findings.extend(of_context.unwrap_or_else(unusable));
    findings.extend(place::examine(file, variables, env).await);
    findings
}

async fn context(file: &Loaded<ArchiverFile>, env: &Env) -> Result<Vec<Finding>, Failure> {
    let context = context_file::load(&file.resolve(&file.value.context))?;
    context.time_zone()?;
    let material = context.operator()?;
    let tls = TlsClient::new(&material, env)
        .map_err(|error| context.invalid(format!("`operator`: {error}")))?
        .through(context.proxy.clone());
    let mut findings = vec![match certificate(&material, lacks_role, env) {
        Ok(finding) => finding,
        Err(why) => Check::Certificates.found(Verdict::Failed, why),
    }];
    findings.extend(gateways(&context, &tls, env).await?);
    Ok(findings)
}

fn lacks_role(own: &Certificate) -> Option<&'static str> {
    let role = own.role(own.holder().split('/').next().unwrap_or_default());
    let runs_cluster =
        matches!(role, Ok(Role::Operator(it)) if it.roles.contains(&OperatorRole::Cluster));
    (!runs_cluster).then_some("is no operator with the role `cluster`")
}

/// Fails with why gateways would refuse it. `lacks_role` says what it should be, unless it is.
pub(super) fn certificate(
    material: &TlsMaterial,
    lacks_role: fn(&Certificate) -> Option<&'static str>,
    env: &Env,
) -> Result<Finding, String> {
    let trust = Trust::from_pem(&material.ca_pem).map_err(|error| error.to_string())?;
    let chain = Certificate::all_in(&material.cert_pem).map_err(|error| error.to_string())?;
    let own = chain.first().ok_or("there is no certificate")?;
    let holder = own.holder();
    let until = time::day(timestamp(own.expires_ms()), &TimeZone::UTC);
    let left_ms = own.expires_ms().saturating_sub(env.unix_ms());
    let fault = if let Some(fault) = lacks_role(own) {
        fault.to_owned()
    } else if !chain.iter().any(|it| trust.has_issuer_of(it)) {
        "is not of an authority in the context's `ca`".to_owned()
    } else if trust.is_revoked(own) {
        "is revoked".to_owned()
    } else if left_ms <= 0 {
        format!("has expired on {until}; run `quorate pki renew`, and deploy")
    } else if left_ms <= EXPIRY_WARNING.as_millis() as i64 {
        let detail = format!("{holder} expires on {until}; run `quorate pki renew`, and deploy");
        return Ok(Check::Certificates.found(Verdict::Warning, detail));
    } else {
        let detail = format!("{holder} is valid until {until}");
        return Ok(Check::Certificates.found(Verdict::Ok, detail));
    };
    Err(format!("{holder} {fault}"))
}

/// Asks all at once. One that is away is a warning, because the cluster may not have been started yet.
async fn gateways(context: &Context, tls: &TlsClient, env: &Env) -> Result<Vec<Finding>, Failure> {
    if context.value.gateways.is_empty() {
        return Err(context.invalid("`gateways` is empty").into());
    }
    let ask = async |address: &String| -> Result<String, Failure> {
        let options = ConnectionOptions::default();
        let connection = Connection::open(slice::from_ref(address), tls, options, env.clone())?;
        let (operator, request) = (Operator::new(connection), GetStatusRequest::default());
        let status = operator.call(request, AdminClient::get_status, CALL_TIME_MAX);
        Ok(status.await?.cluster_id)
    };
    let visit = async |address: &String| {
        let (verdict, what) = match ask(address).await {
            Ok(id) => (Verdict::Ok, format!("it answers for the cluster {id}")),
            // A failed handshake also counts as unavailable.
            Err(it) if it.exit == Exit::Unavailable && !it.what.contains("certificate") => {
                (Verdict::Warning, it.what)
            }
            Err(failure) => (Verdict::Failed, failure.what),
        };
        if what.contains(address.as_str()) {
            return Check::Gateways.found(verdict, what);
        }
        Check::Gateways.found(verdict, format!("{address}: {what}"))
    };
    Ok(join_all(context.value.gateways.iter().map(visit)).await)
}
