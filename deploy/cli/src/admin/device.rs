//! `quorate admin device`: registers the keys of devices, and revokes them.

mod codes;
mod withdraw;

use std::{
    io,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use jiff::Timestamp;
use quorate_client::{AdminClient, DeviceKey, TerminalIdentity};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    keys,
    ui::{
        output::{Painter, Style, counted, table},
        time,
    },
};
use quorate_proto::{
    admin::{
        AcceptDeviceSlipsRequest, EnrollDeviceRequest, ListDevicesRequest, OtherSites, Revocation,
        RevokeDeviceRequest,
    },
    ids::{DeviceId, SiteCode},
    time::timestamp,
};

#[derive(Debug, Subcommand)]
pub(crate) enum DeviceCommand {
    /// Register a device's key at a site; generates the key if there is none
    Enroll {
        #[command(flatten)]
        named: DeviceArgs,

        /// The device's private key, 64 hexadecimal digits; a new one is written here if there is no such file
        #[arg(long, value_name = "FILE")]
        key: PathBuf,

        /// Revoke the key that the device has, at every site, and register this one instead
        #[arg(long)]
        replace: bool,

        /// Why the key is replaced; stays on record
        #[arg(
            long,
            value_name = "TEXT",
            requires = "replace",
            default_value = "the device was replaced"
        )]
        reason: String,
    },

    /// Issue a code with which one more till of a site registers itself, once
    Code(codes::CodeArgs),

    /// Issue the codes that many sites lack, as a table or as letters; repeating it gives the same codes
    Codes(codes::CodesArgs),

    /// Make codes invalid, such as those of a lost letter; tills that have registered go on selling
    Withdraw(withdraw::WithdrawArgs),

    /// List the devices of a site, revoked ones included
    List {
        /// The site's code
        #[arg(long, value_name = "CODE")]
        site: SiteCode,
    },

    /// Lock out a device that was lost or stolen, at every site that has its key; this cannot be undone
    Revoke {
        #[command(flatten)]
        named: DeviceArgs,

        /// Why; stays on record
        #[arg(long, value_name = "TEXT")]
        reason: String,
    },

    /// Accept the paper sales that a device made before it was revoked, beyond its limit for a day, or more than 35 days ago; upload them
    /// afterwards, those of a revoked device from another one of the site
    AcceptSlips {
        #[command(flatten)]
        named: DeviceArgs,

        /// Accept sales made before this time, such as 2020-03-09T10:00+09:00 [default: when it was revoked, or now]
        #[arg(long, value_name = "TIME", value_parser = time::parse_instant)]
        sold_until: Option<Timestamp>,
    },
}

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct DeviceArgs {
    /// The site's code
    #[arg(long, value_name = "CODE")]
    site: SiteCode,

    /// The device's name at that site
    #[arg(long, value_name = "NAME")]
    device: DeviceId,
}

pub(crate) async fn run(command: DeviceCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        DeviceCommand::Enroll {
            named,
            key,
            replace,
            reason,
        } => enroll(named, key, replace.then_some(reason), context).await,
        DeviceCommand::Code(args) => codes::one(args, context).await,
        DeviceCommand::Codes(args) => codes::many(args, context).await,
        DeviceCommand::Withdraw(args) => withdraw::run(args, context).await,
        DeviceCommand::List { site } => list(site, context).await,
        DeviceCommand::Revoke { named, reason } => revoke(named, reason, context).await,
        DeviceCommand::AcceptSlips { named, sold_until } => {
            accept_slips(named, sold_until, context).await
        }
    }
}

/// `replace`: why the device's present key is revoked; `None`: it is not.
async fn enroll(
    DeviceArgs { site, device }: DeviceArgs,
    key: PathBuf,
    replace: Option<String>,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let replaces = replace.is_some();
    let identity = TerminalIdentity {
        site,
        device,
        key: read_or_generate(&key, context)?,
    };
    let method = AdminClient::enroll_device;
    let request = EnrollDeviceRequest {
        replace_reason: replace.unwrap_or_default(),
        ..identity.enrollment()
    };
    let answer = context.change(request, method).await?;
    // In a context, a relative path would start at the context's own directory.
    let key = std::path::absolute(&key).unwrap_or(key);
    context.output.print_message(&answer, |painter| {
        let (style, headline) = match answer.already_enrolled {
            true if replaces => (
                Style::Warning,
                "had this key already; to replace it, name a new file with --key",
            ),
            true => (Style::Good, "was enrolled already"),
            false => (Style::Good, "enrolled"),
        };
        format!(
            "{}{}\n\nfor the context of that device:\n\n[terminal]\nsite = \"{site}\"\ndevice = \"{device}\"\nkey = {key:?}",
            painter.paint(style, headline),
            elsewhere(answer.other_sites.as_ref(), painter)
        )
    })?;
    Ok(exit_of(answer.other_sites.as_ref()))
}

async fn list(site: SiteCode, context: &CliContext) -> Result<Exit, Failure> {
    let request = ListDevicesRequest {
        site_code: site.to_string(),
    };
    let answer = context.admin(request, AdminClient::list_devices).await?;
    context.show(&answer, |_| {
        if answer.devices.is_empty() {
            return format!("site {site} has no device");
        }
        let rows = answer.devices.iter().map(|device| {
            let enrolled = time::short(device.enrolled_at, &context.time_zone);
            let revoked = revoked_by(device.revocation.as_ref(), context);
            [device.device_id.clone(), enrolled, revoked]
        });
        table(["device", "enrolled", "revoked"], &[], rows)
    })
}

async fn revoke(
    DeviceArgs { site, device }: DeviceArgs,
    reason: String,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let request = RevokeDeviceRequest {
        site_code: site.to_string(),
        device_id: device.to_string(),
        reason,
    };
    let answer = context.change(request, AdminClient::revoke_device).await?;
    context.output.print_message(&answer, |painter| {
        let headline = match answer.already_revoked {
            true => format!("{device} was revoked already"),
            false => format!("{device} is revoked: every gateway refuses it within 5 seconds"),
        };
        let details = revoked_by(answer.revocation.as_ref(), context);
        let details = match answer.deferred {
            true => format!("{details}\nthe shard of the site does not answer; the system shard keeps the revocation until it is back"),
            false => details,
        };
        let others = elsewhere(answer.other_sites.as_ref(), painter);
        format!("{}\n{details}{others}", painter.paint(Style::Good, &headline))
    })?;
    Ok(exit_of(answer.other_sites.as_ref()))
}

async fn accept_slips(
    DeviceArgs { site, device }: DeviceArgs,
    sold_until: Option<Timestamp>,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let request = AcceptDeviceSlipsRequest {
        site_code: site.to_string(),
        device_id: device.to_string(),
        sold_until: sold_until.map(|until| timestamp(until.as_millisecond())),
    };
    let answer = context
        .change(request, AdminClient::accept_device_slips)
        .await?;
    let until = time::short(answer.sold_until, &context.time_zone);
    let text =
        format!("slips that {device} sold before {until} are recorded when they are uploaded");
    context.done(&answer, &text)
}

/// A key that may still be valid at other sites is no success.
fn exit_of(others: Option<&OtherSites>) -> Exit {
    if others.is_some_and(|others| others.unsearched_shards > 0) {
        Exit::Unavailable
    } else {
        Exit::Ok
    }
}

/// Further lines about the other sites that had a revoked key.
fn elsewhere(others: Option<&OtherSites>, painter: Painter) -> String {
    let Some(others) = others else {
        return String::new();
    };
    let unsearched = others.unsearched_shards;
    let mut text = match others.count {
        0 if unsearched > 0 => String::new(),
        0 => "\nno other site had the revoked key".to_owned(),
        count => format!(
            "\n{} had the same key, which is revoked there too",
            counted(count, "other site")
        ),
    };
    if unsearched > 0 {
        let rest = format!(
            "the sites of {} were not searched for the key; repeat this when all shards answer",
            counted(unsearched, "shard")
        );
        text += &format!("\n{}", painter.paint(Style::Bad, &rest));
    }
    text
}

/// When, by whom and why; empty if the device is not revoked.
fn revoked_by(revocation: Option<&Revocation>, context: &CliContext) -> String {
    revocation.map_or_else(String::new, |revocation| {
        let at = time::short(revocation.revoked_at, &context.time_zone);
        format!("{at} by {}: {}", revocation.operator, revocation.reason)
    })
}

fn read_or_generate(path: &Path, context: &CliContext) -> Result<DeviceKey, Failure> {
    let key = DeviceKey::generate(&context.env);
    match keys::write_key(path, &key.seed()) {
        Ok(()) => Ok(key),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            Ok(DeviceKey::from_seed(&*keys::read_key(path)?))
        }
        Err(error) => Err(Failure::usage(format!(
            "cannot write {}: {error}",
            path.display()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn a_revocation_succeeds_only_if_every_shard_was_searched() {
        let searched = |unsearched_shards| {
            let others = OtherSites {
                unsearched_shards,
                ..OtherSites::default()
            };
            exit_of(Some(&others))
        };
        assert_eq!([searched(0), searched(1)], [Exit::Ok, Exit::Unavailable]);
    }

    #[test]
    fn a_reason_is_needed_to_revoke_and_optional_to_replace() {
        let device = |command: &str, rest: &[&str]| {
            let named = ["--site", "P-1", "--device", "till-1"];
            let start = ["quorate", "admin", "device", command];
            let arguments = [&start[..], &named, rest];
            Cli::try_parse_from(arguments.concat()).is_ok()
        };
        assert!(device("revoke", &["--reason", "stolen"]));
        assert!(!device("revoke", &[]));
        assert!(device("enroll", &["--key", "k"]));
        assert!(device("enroll", &["--key", "k", "--replace"]));
        let reason = ["--key", "k", "--replace", "--reason", "stolen"];
        assert!(device("enroll", &reason));
        assert!(!device("enroll", &["--key", "k", "--reason", "stolen"]));
        assert!(device("accept-slips", &[]));
        let until = ["--sold-until", "2020-03-09T10:00+09:00"];
        assert!(device("accept-slips", &until));
        assert!(!device("accept-slips", &["--sold-until", "10:00"]));
    }
}
