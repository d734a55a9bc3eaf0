//! `quorate admin archive`: the clusters in an archive, its owner, and whether a cluster has one.

use clap::Subcommand;
use quorate_archive::{
    place::{self, ArchiveArgs},
    restore::report::instant,
};
use quorate_backup_format::{Archive, Tenant, Tenants};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::{Output, Style, table},
};
use quorate_link::{Env, identity::is_cluster_id};
use quorate_proto::admin::ExpectArchiveRequest;
use serde_json::{Value, json};

#[derive(Debug, Subcommand)]
pub(crate) enum ArchiveCommand {
    /// List the clusters that have written to an archive, and where the log of each ends; needs no cluster
    List(ArchiveArgs),
    /// Give all that an archive has to one cluster: its archiver prunes it, and a restore prefers that cluster; needs no cluster
    HandOver {
        #[command(flatten)]
        archive: ArchiveArgs,

        /// The id of that cluster
        #[arg(long, value_name = "ID")]
        to: String,

        /// Do it; without this, the command only shows what would be handed over
        #[arg(long)]
        yes: bool,
    },
    /// Declare that the cluster has no archiver, and accept that a disaster loses all sales since the last backup
    Forget,
}

/// Calls `context` only if the command needs a cluster.
pub(crate) async fn run(
    command: ArchiveCommand,
    output: Output,
    env: &Env,
    context: impl Fn() -> Result<CliContext, Failure>,
) -> Result<Exit, Failure> {
    match command {
        ArchiveCommand::List(archive) => {
            let tenants = tenants(&archive.open(env)?).await?;
            output.print(&described(&tenants), |_| listed(&tenants))?;
        }
        ArchiveCommand::HandOver { archive, to, yes } => {
            hand_over(&archive.open(env)?, &to, yes, output).await?;
        }
        ArchiveCommand::Forget => {
            let request = ExpectArchiveRequest { expected: false };
            let method = AdminClient::expect_archive;
            context()?.change(request, method).await?;
            output.print(&json!({ "expected": false }), |_| {
                "the cluster expects no archive, until an archiver reports again".to_owned()
            })?;
        }
    }
    Ok(Exit::Ok)
}

/// With a wrong key, the archive would seem empty.
async fn tenants(archive: &Archive) -> Result<Tenants, Failure> {
    archive.check().await.map_err(place::failure)?;
    archive.tenants().await.map_err(place::failure)
}

async fn hand_over(archive: &Archive, to: &str, yes: bool, output: Output) -> Result<(), Failure> {
    if !is_cluster_id(to) {
        return Err(Failure::usage(
            "the id of a cluster has 1 to 64 ASCII letters, digits and '-'",
        ));
    }
    let before = tenants(archive).await?;
    if before.all().is_empty() {
        return Err(Failure::usage("there is no backup").next("is this the right place?"));
    }
    if !yes {
        output.print_progress(&listed(&before));
        return Err(Failure::usage("nothing was changed").next(format!(
            "if the archiver of {to} may delete all of this when it expires, run the command again with --yes"
        )));
    }
    let handed = archive.hand_over(&before, to).await;
    handed.map_err(place::failure)?;
    let after = tenants(archive).await?;
    output.print(&described(&after), |painter| {
        let headline = painter.paint(Style::Good, &format!("the archive belongs to {to}"));
        format!("{headline}\n{}", listed(&after))
    })
}

fn owner_of<'t>(tenant: &'t Tenant, tenants: &'t Tenants) -> &'t str {
    let owner = tenants.owner().filter(|_| tenants.is_handed_over(tenant));
    owner.unwrap_or(&tenant.cluster_id)
}

fn founding_of(tenant: &Tenant) -> Option<String> {
    tenant.founding().map(|it| format!("{:016x}", it.get()))
}

fn described(tenants: &Tenants) -> Value {
    let one = |tenant: &Tenant| {
        json!({
            "cluster_id": tenant.cluster_id,
            "founding": founding_of(tenant),
            "backups": tenant.backups.len(),
            "from": instant(tenant.from_ms),
            "until": instant(tenant.until_ms),
            "owner": owner_of(tenant, tenants),
        })
    };
    json!({ "clusters": tenants.all().iter().map(one).collect::<Vec<_>>() })
}

fn listed(tenants: &Tenants) -> String {
    let rows = tenants.all().iter().map(|tenant| {
        [
            tenant.cluster_id.clone(),
            founding_of(tenant).unwrap_or_else(|| "none: single backups".to_owned()),
            tenant.backups.len().to_string(),
            instant(tenant.from_ms),
            instant(tenant.until_ms),
            owner_of(tenant, tenants).to_owned(),
        ]
    });
    let head = ["cluster", "log", "backups", "from", "until", "owner"];
    table(head, &[2], rows)
}
