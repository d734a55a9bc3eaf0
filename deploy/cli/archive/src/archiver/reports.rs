//! Tells the cluster how the archive is, and tells the archive which keys the cluster has.

use std::time::Duration;

use quorate_client::{AdminClient, Operator};
use quorate_common::exit::Failure;
use quorate_proto::admin::{ListKeysRequest, ReportArchiveRequest};

use super::{Archiver, Cluster, Retry, limits};
use crate::key_names;

/// It never waits for the store, whose faults it has to report.
pub(super) async fn report_all(archiver: &Archiver) -> ! {
    let env = &archiver.context.env;
    let mut retry = Retry::new("report to the cluster", limits::RETRY_PAUSE_MAX);
    loop {
        let Err(failure) = report_for_a_while(archiver, &mut retry).await else {
            continue;
        };
        retry.after(&failure, env).await;
    }
}

/// Uses one connection, with the certificate that the files have at first.
async fn report_for_a_while(archiver: &Archiver, retry: &mut Retry) -> Result<(), Failure> {
    let (env, operator) = (&archiver.context.env, archiver.context.operator()?);
    let end = env.monotonic() + limits::FOLLOW_TIME_MAX;
    while env.monotonic() < end {
        let fault = report(archiver, &operator).await?;
        retry.reset();
        // A change is reported at once.
        let next = env.monotonic() + limits::REPORT_INTERVAL;
        while env.monotonic() < next && archiver.status.is_restorable() == fault.is_empty() {
            env.sleep(limits::CHECK_INTERVAL).await;
        }
    }
    Ok(())
}

/// Returns the fault that it has reported.
async fn report(archiver: &Archiver, operator: &Operator) -> Result<String, Failure> {
    let time_limit = limits::GATEWAY_SILENCE_MAX;
    let keys = operator.call(ListKeysRequest {}, AdminClient::list_keys, time_limit);
    *archiver.key_files.lock() = Some(keys.await?.files);
    let report = archiver.status.report(&archiver.settings.place);
    let fault = report.fault.clone();
    let request = ReportArchiveRequest {
        report: Some(report),
    };
    let reported = operator.call(request, AdminClient::report_archive, time_limit);
    reported.await?;
    Ok(fault)
}

/// Notes every change of the keys, and notes them again if their file is lost.
pub(super) async fn note_all_keys(archiver: &Archiver, cluster: &Cluster) -> ! {
    let (env, context) = (&archiver.context.env, &archiver.context);
    let mut retry = Retry::new("note the names of the keys", limits::RETRY_PAUSE_MAX);
    let (mut noted, mut due) = (None, Duration::ZERO);
    loop {
        env.sleep(limits::CHECK_INTERVAL).await;
        let files = archiver.key_files.lock().take();
        let Some(files) = files else {
            continue;
        };
        let note = async {
            let names = key_names::of_files(&cluster.id, files, context)?;
            if noted.as_ref() != Some(&names) || env.monotonic() >= due {
                key_names::note(&archiver.archive, names.clone()).await?;
                (noted, due) = (Some(names), env.monotonic() + archiver.settings.prove_every);
            }
            Ok::<(), Failure>(())
        };
        match note.await {
            Ok(()) => retry.reset(),
            Err(failure) => retry.after(&failure, env).await,
        }
    }
}
