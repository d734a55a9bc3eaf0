//! `quorate doctor`: checks configurations and their machine before a start.

use std::{path::PathBuf, process::Command};

use clap::Args;
use quorate_common::{
    exit::{Exit, Failure},
    ui::output::{Output, Painter, Style},
};
use quorate_link::Env;
use quorate_setup::{
    config::server::named_or_installed,
    doctor::{self, Examination, Finding, Verdict},
};
use rustix::{
    process::{Gid, Uid, geteuid},
    thread::{set_thread_gid, set_thread_groups, set_thread_uid},
};
use serde_json::json;

/// The user of the systemd units.
const SERVICE_USER: &str = "quorate";

#[derive(Args, Debug)]
pub(crate) struct DoctorArgs {
    /// The configuration of a node, a gateway, an archiver or a console; may be repeated [default: those in /etc/quorate]
    #[arg(long, value_name = "FILE")]
    config: Vec<PathBuf>,

    /// Check as this user, which only root can [default: for root, the user quorate if there is one]
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
}

pub(crate) async fn run(args: DoctorArgs, output: Output, env: &Env) -> Result<Exit, Failure> {
    let configs = named_or_installed(args.config);
    if configs.is_empty() {
        return Err(Failure::usage("there is no configuration in /etc/quorate")
            .next("name one with --config"));
    }
    let configs = doctor::prepare(configs);
    // Root may use every file, whatever its owner.
    let is_service = || geteuid().is_root() && ids("-u", SERVICE_USER).is_some();
    let user = args
        .user
        .or_else(|| is_service().then(|| SERVICE_USER.to_owned()));
    if let Some(user) = &user {
        become_user(user)?;
    }
    let examinations = doctor::examine(configs, env).await;
    let count = |verdict| {
        let findings = examinations.iter().flat_map(|it| &it.findings);
        findings.filter(|it| it.verdict == verdict).count()
    };
    let (failed, warnings) = (count(Verdict::Failed), count(Verdict::Warning));
    let value =
        json!({ "user": user, "failed": failed, "warnings": warnings, "processes": examinations });
    output.print(&value, |painter| {
        let parts = examinations.iter().map(|it| render(it, painter));
        let user = user.iter().map(|user| format!(", as the user {user}"));
        let summary = format!(
            "failed: {failed}, warnings: {warnings}{}",
            user.collect::<String>()
        );
        parts.chain([summary]).collect::<Vec<_>>().join("\n\n")
    })?;
    Ok(Exit::verified(failed == 0))
}

fn render(examination: &Examination, painter: Painter) -> String {
    let line = |finding: &Finding| {
        let (style, word) = match finding.verdict {
            Verdict::Ok => (Style::Good, "ok"),
            Verdict::Unknown => (Style::Faint, "unknown"),
            Verdict::Warning => (Style::Warning, "warning"),
            Verdict::Failed => (Style::Bad, "FAILED"),
        };
        let word = painter.paint(style, &format!("{word:7}"));
        format!(
            "\n  {word}  {:14}  {}",
            finding.check.name(),
            finding.detail
        )
    };
    let title = painter.paint(Style::Strong, &examination.config.display().to_string());
    title + &examination.findings.iter().map(line).collect::<String>()
}

/// Changes the user of this thread, and of those that it starts. No other one works yet.
fn become_user(name: &str) -> Result<(), Failure> {
    let unknown = || Failure::usage(format!("there is no user {name:?}"));
    let first = |option| ids(option, name)?.first().copied();
    let user = Uid::from_raw(first("-u").ok_or_else(unknown)?);
    if user == geteuid() {
        return Ok(());
    }
    let group = Gid::from_raw(first("-g").ok_or_else(unknown)?);
    let groups = ids("-G", name).ok_or_else(unknown)?.into_iter();
    set_thread_groups(&groups.map(Gid::from_raw).collect::<Vec<_>>())
        .and_then(|()| set_thread_gid(group))
        .and_then(|()| set_thread_uid(user))
        .map_err(|error| {
            Failure::usage(format!("cannot become {name}: {error}")).next("run this as root")
        })
}

/// What id(1) prints. It also knows the users of a directory service.
fn ids(option: &str, user: &str) -> Option<Vec<u32>> {
    let output = Command::new("id")
        .args([option, "--", user])
        .output()
        .ok()?;
    let text = String::from_utf8(output.stdout)
        .ok()
        .filter(|_| output.status.success())?;
    text.split_whitespace().map(|id| id.parse().ok()).collect()
}
