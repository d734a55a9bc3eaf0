//! `quorate admin`: the commands of an operator.

mod admission;
mod archive;
mod audit;
mod backup;
mod card;
mod clock;
mod device;
mod feed;
mod gateways;
mod grant;
mod help_desk;
mod history;
mod join;
mod left_out;
mod majority;
mod operations;
mod pepper;
mod placement;
mod portal;
mod program;
mod record;
pub(super) mod register;
mod repair;
mod report;
mod sales;
mod sessions;
pub(crate) mod sites;
pub(crate) mod status;
mod stock;
mod support_bundle;
mod upgrade;
mod verify;
mod voucher;

use clap::Subcommand;
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::output::Output,
};
use quorate_link::Env;

use crate::counter::args::PersonArgs;

pub(crate) use history::sales_of_holder;

#[derive(Debug, Subcommand)]
pub(crate) enum AdminCommand {
    /// Show nodes, shards, leaders, replicas and their lag
    #[command(visible_aliases = ["nodes", "shards"])]
    Status(status::StatusArgs),
    /// Show whose calls each gateway serves and rejects, by type of site
    Admission,
    /// List all gateways, also those behind a load balancer and those that are gone
    Gateways,
    /// List, add, replace, drain, return or remove a node
    #[command(subcommand)]
    Node(operations::NodeCommand),
    /// Split, merge or repair a shard, or move one of its replicas or its leadership
    #[command(subcommand)]
    Shard(operations::ShardCommand),
    /// Show or change the placement goal: three or five replicas, and the zones that lead
    Placement(placement::PlacementArgs),
    /// Rebalance the replicas and leaders among the nodes, which starts by itself when a node joins. For a holder's balance, see `history`
    Balance(operations::StartArgs),
    /// Changes of the cluster that take a while
    #[command(subcommand, visible_aliases = ["ops", "operation"])]
    Operations(operations::OperationsCommand),
    /// Show the state of an upgrade, and finish it
    #[command(subcommand)]
    Upgrade(upgrade::UpgradeCommand),
    /// The secret with which national IDs become keys
    #[command(subcommand)]
    Pepper(pepper::PepperCommand),
    /// Import, list and suspend the sites that sell
    #[command(subcommand, visible_alias = "site")]
    Sites(sites::SitesCommand),
    /// Terminals that are logged in at the same time
    #[command(subcommand)]
    Sessions(sessions::SessionsCommand),
    /// Enrol, list and revoke the terminals of sites
    #[command(subcommand, visible_alias = "devices")]
    Device(device::DeviceCommand),
    /// Ration programs and their rules
    #[command(subcommand)]
    Program(program::ProgramCommand),
    /// The holders of a program: their class, household and end date
    #[command(subcommand)]
    Register(register::RegisterCommand),
    /// Portals at which people register, and the classes that each may register
    #[command(subcommand, visible_alias = "portals")]
    Portal(portal::PortalCommand),
    /// Ration cards with QR codes, for programs that have them
    #[command(subcommand, visible_alias = "cards")]
    Card(card::CardCommand),
    /// Household vouchers, for programs that accept them
    #[command(subcommand)]
    Voucher(voucher::VoucherCommand),
    /// List what a person bought in the last 35 days; under rules with `allow`, also their row, limits and denials
    History(PersonArgs),
    /// Undo a sale of any site, with reason and case number; it stays on record
    #[command(after_help = EXIT_CODES_HELP)]
    Correct(sales::CorrectArgs),
    /// Lower a sale to what was handed over, once, with reason and case number
    #[command(after_help = EXIT_CODES_HELP)]
    Settle(sales::SettleArgs),
    /// Give one holder more than the ration, once, with reason and case number; no site's stock changes
    #[command(after_help = EXIT_CODES_HELP)]
    Grant(grant::GrantArgs),
    /// Paper sales that await confirmation: with more units than one sale may have, or very late
    #[command(subcommand)]
    LargeSale(sales::LargeSaleCommand),
    /// Records of holders that were set aside because they contradict themselves
    #[command(subcommand, visible_alias = "records")]
    Record(record::RecordCommand),
    /// Report the statements of sites, sales and refusals, and sales that are over the ration or irregular
    #[command(subcommand)]
    Report(report::ReportCommand),
    /// Read the feed of sales, settlements and voids as JSON Lines, or turn it on or off
    #[command(after_help = EXIT_CODES_HELP)]
    Feed(feed::FeedArgs),
    /// The log of what operators did
    #[command(subcommand)]
    Audit(audit::AuditCommand),
    /// Clocks of shards
    #[command(subcommand)]
    Clock(clock::ClockCommand),
    /// Backups: encrypted copies of all shards
    #[command(subcommand)]
    Backup(backup::BackupCommand),
    /// The place of the backups: which clusters have written there, and which owns it
    #[command(subcommand)]
    Archive(archive::ArchiveCommand),
    /// Compare all replicas, and recount every sale
    #[command(after_help = EXIT_CODES_HELP)]
    Verify(verify::VerifyArgs),
    /// Limit what each operator may do for holders in a day
    #[command(subcommand)]
    HelpDesk(help_desk::HelpDeskCommand),
    /// Differences between the stock of sites and the holders' records
    #[command(subcommand)]
    Stock(stock::StockCommand),
    /// Collect what a maintainer needs to find a fault, without national IDs or secrets; works while the cluster is down
    SupportBundle(support_bundle::SupportBundleArgs),
}

/// Calls `context` only if the command needs a cluster.
pub(crate) async fn run(
    command: AdminCommand,
    output: Output,
    env: &Env,
    context: impl Fn() -> Result<CliContext, Failure>,
) -> Result<Exit, Failure> {
    match dispatch(command, output, env, &context).await {
        Err(failure) if majority::may_explain(&failure) => {
            Err(majority::explain(failure, &context()?).await)
        }
        ended => ended,
    }
}

async fn dispatch(
    command: AdminCommand,
    output: Output,
    env: &Env,
    context: impl Fn() -> Result<CliContext, Failure>,
) -> Result<Exit, Failure> {
    match command {
        AdminCommand::Status(args) => status::run(&args, &context()?).await,
        AdminCommand::Admission => admission::run(&context()?).await,
        AdminCommand::Gateways => gateways::run(&context()?).await,
        AdminCommand::Node(command) => operations::node(command, &context()?).await,
        AdminCommand::Shard(command) => operations::shard(command, &context()?).await,
        AdminCommand::Placement(args) => placement::run(args, &context()?).await,
        AdminCommand::Balance(args) => operations::balance(args, &context()?).await,
        AdminCommand::Operations(command) => operations::operations(command, &context()?).await,
        AdminCommand::Upgrade(command) => upgrade::run(command, &context()?).await,
        AdminCommand::Pepper(command) => pepper::run(command, &context()?).await,
        AdminCommand::Sites(command) => sites::run(command, &context()?).await,
        AdminCommand::Sessions(command) => sessions::run(command, &context()?).await,
        AdminCommand::Device(command) => device::run(command, &context()?).await,
        AdminCommand::Program(command) => program::run(command, output, context).await,
        AdminCommand::Register(command) => register::run(command, &context()?).await,
        AdminCommand::Portal(command) => portal::run(command, &context()?).await,
        AdminCommand::Card(command) => card::run(command, &context()?).await,
        AdminCommand::Voucher(command) => voucher::run(command, &context()?).await,
        AdminCommand::History(args) => history::run(args, &context()?).await,
        AdminCommand::Correct(args) => sales::correct(args, &context()?).await,
        AdminCommand::Settle(args) => sales::settle(args, &context()?).await,
        AdminCommand::Grant(args) => grant::run(args, &context()?).await,
        AdminCommand::LargeSale(command) => sales::large_sale(command, &context()?).await,
        AdminCommand::Record(command) => record::run(command, &context()?).await,
        AdminCommand::Report(command) => report::run(command, &context()?).await,
        AdminCommand::Feed(args) => feed::run(args, &context()?).await,
        AdminCommand::Audit(command) => audit::run(command, &context()?).await,
        AdminCommand::Clock(command) => clock::run(command, &context()?).await,
        AdminCommand::Backup(command) => backup::run(command, output, env, context).await,
        AdminCommand::Archive(command) => archive::run(command, output, env, context).await,
        AdminCommand::SupportBundle(args) => {
            support_bundle::run(args, context(), output, env).await
        }
        AdminCommand::Verify(args) => verify::run(args, &context()?).await,
        AdminCommand::HelpDesk(command) => help_desk::run(command, &context()?).await,
        AdminCommand::Stock(command) => stock::run(command, &context()?).await,
    }
}

/// The value of an option that turns a guard on or off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Switch {
    On,
    Off,
}
