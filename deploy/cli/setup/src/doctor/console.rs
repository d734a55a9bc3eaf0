//! Whether a console can sign staff in: its files, its certificate, and its provider.

use quorate_common::{context_file, exit::Failure};
use quorate_console::provider::ProviderError;
use quorate_link::{Env, certs::Certificate};

use super::{Check, Finding, Verdict, archiver, ports::Ports};
use crate::config::{
    Loaded,
    console::{ConsoleFile, is_of_console},
};

pub(super) async fn examine(
    file: &Loaded<ConsoleFile>,
    ports: &mut Ports,
    env: &Env,
) -> Result<Vec<Finding>, Failure> {
    let (front, provider) = (file.front()?, file.provider(env)?);
    file.identity()?;
    let material = context_file::load(&file.resolve(&file.value.context))?.operator()?;
    let what = format!("a console for staff at {}", front.origin);
    let mut findings = vec![Check::Configuration.found(Verdict::Ok, what)];
    findings.extend(ports.take(&file.path, &[("listen", Some(front.listen))]));
    let certificate = archiver::certificate(&material, lacks_role, env);
    findings
        .push(certificate.unwrap_or_else(|why| Check::Certificates.found(Verdict::Failed, why)));
    findings.push(match provider.probe().await {
        Ok(()) => {
            let issuer = &file.value.provider.issuer;
            Check::Provider.found(Verdict::Ok, format!("{issuer} answers"))
        }
        // The console starts without it.
        Err(error @ ProviderError::Unreachable(_)) => {
            Check::Provider.found(Verdict::Warning, error)
        }
        Err(error) => Check::Provider.found(Verdict::Failed, error),
    });
    Ok(findings)
}

fn lacks_role(own: &Certificate) -> Option<&'static str> {
    (!is_of_console(own)).then_some("is no connected system with the role `console`")
}
