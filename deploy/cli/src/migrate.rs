//! `quorate migrate`: converts what release 0.1.0 has stored. It needs no running cluster, and changes no existing file.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use quorate_common::{
    exit::{Exit, Failure},
    ui::output::{Output, Painter, Style, table, thousands},
};
use quorate_link::OperatorRole;
use quorate_node::{
    DISK_FORMAT,
    migrate::{DiskPair, MigratedDisk},
};
use quorate_setup::{
    migration::{self, Authority},
    pki::role_parser,
};
use serde_json::json;

const DISKS_HELP: &str = "\
Stop the gateways, wait some seconds, and stop every node. Then convert each disk on its own machine, as the user that runs the \
node, and set data_dir in node.toml to the new directory. Repeat --from and --to to convert several disks together.";

#[derive(Debug, Subcommand)]
pub(crate) enum MigrateCommand {
    /// Convert the data directories of stopped nodes into new directories, and count their rows again
    #[command(after_help = DISKS_HELP)]
    Disks(DisksArgs),
    /// Issue a certificate with roles to an operator whose certificate has none; the private key stays the same
    Operator(OperatorArgs),
}

#[derive(Args, Debug)]
pub(crate) struct DisksArgs {
    /// The data_dir of a stopped node; it is only read
    #[arg(long, value_name = "DIR", required = true)]
    from: Vec<PathBuf>,

    /// A new or empty directory, one for each --from
    #[arg(long, value_name = "DIR", required = true)]
    to: Vec<PathBuf>,
}

#[derive(Args, Debug)]
pub(crate) struct OperatorArgs {
    /// The operator's certificate
    #[arg(long, value_name = "FILE")]
    from: PathBuf,

    /// Where the new certificate is written; it must not exist
    #[arg(long, value_name = "FILE")]
    to: PathBuf,

    /// The certificates of the authorities that the cluster trusts
    #[arg(long, value_name = "FILE")]
    ca: PathBuf,

    /// The private key of one of these authorities
    #[arg(long, value_name = "FILE")]
    authority_key: PathBuf,

    /// What the operator may do [default: everything, as before]
    #[arg(long, value_name = "ROLE,…", value_delimiter = ',', value_parser = role_parser())]
    roles: Vec<OperatorRole>,
}

pub(crate) async fn run(command: MigrateCommand, output: Output) -> Result<Exit, Failure> {
    match command {
        MigrateCommand::Disks(args) => disks(args, output).await?,
        MigrateCommand::Operator(args) => operator(args, output)?,
    }
    Ok(Exit::Ok)
}

async fn disks(args: DisksArgs, output: Output) -> Result<(), Failure> {
    if args.from.len() != args.to.len() {
        return Err(Failure::usage("each --from needs a --to of its own"));
    }
    let pairs = args.from.into_iter().zip(args.to);
    let pairs: Vec<_> = pairs.map(|(from, to)| DiskPair { from, to }).collect();
    let migrated = migration::disks(&pairs, output).await?;
    let disks: Vec<_> = migrated.iter().map(disk_as_json).collect();
    let result = json!({ "format": DISK_FORMAT, "disks": disks });
    output.print(&result, |painter| disks_as_text(&migrated, painter))
}

fn disk_as_json(disk: &MigratedDisk) -> serde_json::Value {
    json!({
        "node_id": disk.node.get(),
        "from": disk.dirs.from.display().to_string(),
        "to": disk.dirs.to.display().to_string(),
        "replicas": disk.replicas,
        "citizens": disk.counts.citizens,
        "sales": disk.counts.sales,
        "units": disk.counts.units,
        "sites": disk.counts.sites,
    })
}

fn disks_as_text(disks: &[MigratedDisk], painter: Painter) -> String {
    let rows = disks.iter().map(|disk| {
        let counts = &disk.counts;
        [
            disk.node.to_string(),
            disk.dirs.to.display().to_string(),
            disk.replicas.to_string(),
            thousands(counts.citizens),
            thousands(counts.sales),
            thousands(counts.units),
            thousands(counts.sites),
        ]
    });
    let columns = [
        "node",
        "directory",
        "replicas",
        "citizens",
        "sales",
        "units",
        "sites",
    ];
    let headline =
        format!("converted to format {DISK_FORMAT}; the new rows add up to the old ones");
    format!(
        "{}\n\n{}\n\nSet data_dir in node.toml to the new directory, and start each node with `quorate node --migrate`.\n\
         When all nodes run, check with `quorate admin verify`.\n\
         A person has one ration for each kind of ID until you apply each program with `id_schemes`.",
        painter.paint(Style::Good, &headline),
        table(columns, &[0, 2, 3, 4, 5, 6], rows)
    )
}

fn operator(args: OperatorArgs, output: Output) -> Result<(), Failure> {
    let authority = Authority {
        certificates: &args.ca,
        key: &args.authority_key,
    };
    let roles = if args.roles.is_empty() {
        &OperatorRole::ALL[..]
    } else {
        &args.roles
    };
    let operator = migration::operator(&args.from, &args.to, roles, authority)?;
    let roles: Vec<_> = operator.roles.iter().map(|role| role.name()).collect();
    let to = args.to.display().to_string();
    let result = json!({ "operator": operator.name, "roles": roles, "cert": to });
    output.print(&result, |painter| {
        let headline = format!("{to} gives {} the roles {}", operator.name, roles.join(", "));
        format!(
            "{}\n  Name it as `cert` under [operator] in the operator's context. The key stays the same.",
            painter.paint(Style::Good, &headline)
        )
    })
}
