//! The command line: one subcommand per module.

use std::ffi::OsString;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand, parser::ValueSource};
use quorate_archive::restore::RestoreArgs;
use quorate_common::{
    context::CommonOptions, exit::EXIT_CODES_HELP, log_format::LogFormat, process,
    ui::output::Format,
};
use quorate_setup::{
    deploy::DeployArgs, init::InitArgs, install::InstallArgs, open::OpenArgs, pki::PkiArgs,
    recover::RecoverArgs,
};
use quorate_trial::{demo::DemoArgs, load::LoadArgs, replay::ReplayArgs, sandbox::SandboxArgs};

use crate::{
    admin::AdminCommand,
    console::ConsoleArgs,
    counter::{
        args::{PersonArgs, SaleArgs},
        sale::{SellArgs, VoidArgs},
        settlement::SettleArgs,
        stock::StockCommand,
        terminal::TerminalCommand,
    },
    doctor::DoctorArgs,
    help,
    language::LanguageArgs,
    manual::{CompletionsArgs, ManArgs},
    migrate::MigrateCommand,
    serve::{archiver::ArchiverArgs, gateway::GatewayArgs, node::NodeArgs},
    usage_error,
};

/// A ration ledger: may this person take N more of this today, here?
#[derive(Debug, Parser)]
#[command(name = "quorate", version, after_help = EXIT_CODES_HELP, max_term_width = 100)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) common: CommonOptions,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a whole cluster of real processes on this machine
    Demo(DemoArgs),
    /// Write the authority, the secrets and a bundle for each machine of a new cluster, from an inventory
    Init(InitArgs),
    /// Install each machine's bundle over SSH, and start or reload its services
    Deploy(DeployArgs),
    /// Install one bundle on this machine, and start or reload its services
    Install(InstallArgs),
    /// Found the cluster, and give it its program, its sites and a first terminal
    Open(OpenArgs),
    /// Rotate certificates and keys; issue, list and revoke certificates
    Pki(PkiArgs),
    /// Run one node
    Node(NodeArgs),
    /// Run one gateway
    Gateway(GatewayArgs),
    /// Run the archiver, which copies what the cluster commits into an archive, and makes base backups
    Archiver(ArchiverArgs),
    /// Check a configuration and this machine before a start; ends with exit code 6 if a check fails
    Doctor(DoctorArgs),
    /// Ask whether a person may take some more; records nothing
    #[command(after_help = EXIT_CODES_HELP)]
    Check(SaleArgs),
    /// Record a sale, if the person may take it
    #[command(after_help = EXIT_CODES_HELP)]
    Sell(SellArgs),
    /// Lower a sale of this site to what was handed over, once and within 24 hours
    #[command(after_help = EXIT_CODES_HELP)]
    Settle(SettleArgs),
    /// Sell with or without a connection; upload paper sales
    #[command(subcommand, after_help = EXIT_CODES_HELP)]
    Terminal(TerminalCommand),
    /// Undo a sale of this site, on its day, or a slip that waits on this terminal
    #[command(after_help = EXIT_CODES_HELP)]
    Void(VoidArgs),
    /// List what a person bought in the last 35 days
    History(PersonArgs),
    /// Keep the stock of this site: goods received, corrections, tickets, stop and resume
    #[command(subcommand)]
    Stock(StockCommand),
    /// See the status, and manage programs, sites, holders, reports and nodes; needs an operator's certificate
    #[command(subcommand)]
    Admin(AdminCommand),
    /// Open a page in which an operator sees the cluster, and can change it; or serve that page to staff who sign in
    Console(ConsoleArgs),
    /// Fill an empty cluster from a backup and its archived log. This is one step of `recover`, which is the usual way
    #[command(after_help = EXIT_CODES_HELP)]
    Restore(RestoreArgs),
    /// Bring a lost cluster back on empty machines, from its directory and its archive; or rehearse that on this machine
    #[command(after_help = EXIT_CODES_HELP)]
    Recover(Box<RecoverArgs>),
    /// Convert the disks and operators' certificates of release 0.1.0, while the cluster is stopped
    #[command(subcommand)]
    Migrate(MigrateCommand),
    /// Generate load and measure; afterwards, the sites receive the goods that they sold
    #[command(after_help = EXIT_CODES_HELP)]
    Load(Box<LoadArgs>),
    /// Replay recorded stock levels through a cluster, and compare
    #[command(after_help = EXIT_CODES_HELP)]
    Replay(ReplayArgs),
    /// Play faults against a terminal, and report which rules of the protocol it keeps; ends with exit code 6 unless it keeps all
    Sandbox(SandboxArgs),
    /// Print the texts of the public page and the till, as a language file to translate
    Language(LanguageArgs),
    /// Print the script with which a shell completes commands and options
    Completions(CompletionsArgs),
    /// Print the version, and the commit of this build
    Version,
    /// Write the man pages
    #[command(hide = true)]
    Man(ManArgs),
}

impl Cli {
    /// Parses the command line of this process, and ends it if that is wrong.
    pub(crate) fn read() -> Self {
        let matches = Self::command().try_get_matches().unwrap_or_else(|error| {
            // Grouping takes milliseconds, so it is done only when help may be printed.
            let error = help::grouped(Self::command())
                .try_get_matches()
                .err()
                .unwrap_or(error);
            let error = usage_error::name_command(error, &Self::command());
            usage_error::name_variable(error, &Self::command(), process::variables()).exit()
        });
        let mut cli = Self::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
        cli.common.is_context_typed =
            matches.value_source("context") == Some(ValueSource::CommandLine);
        cli
    }
}

/// The log filter of servers. A node reports an unreachable peer and a lost majority once itself; openraft would repeat it for
/// every message and every election.
/// openraft also logs errors that it returns to us, such as those of calls during a shutdown. Any client can make h2 warn.
const SERVER_LOG: &str = "info,h2=error,openraft=warn,openraft::core=error,openraft::replication=error,\
    openraft::engine::handler::replication_handler=error,openraft::raft::api::management=off,openraft::raft::raft_inner=off";

/// Whether these arguments start a server, judged without parsing them. A file named `node` can mislead it.
pub(crate) fn names_a_server(arguments: impl Iterator<Item = OsString>) -> bool {
    // `admin` has a subcommand `node`, `pki` and `recover` an argument, and `sandbox` may start Node.js.
    let mut words = arguments.skip(1).take_while(|word| {
        !["admin", "pki", "recover", "sandbox"]
            .iter()
            .any(|it| word == it)
    });
    words.any(|word| word == "node" || word == "gateway" || word == "archiver")
}

impl Cli {
    /// How results are printed. A collector reads both streams of a server, so a log in JSON makes its results JSON too.
    pub(crate) fn output_format(&self) -> Format {
        match (&self.command, self.common.log_format) {
            (Command::Node(_) | Command::Gateway(_) | Command::Archiver(_), LogFormat::Json) => {
                Format::Json
            }
            (Command::Console(args), LogFormat::Json) if args.is_for_staff() => Format::Json,
            _ => self.common.output,
        }
    }

    /// Whether a failure is printed as a line of the log. With `--output json`, it has the shape of that.
    pub(crate) fn logs_failure(&self) -> bool {
        self.common.log_format == LogFormat::Json && self.common.output != Format::Json
    }
}

impl Command {
    /// Whether others depend on it while it runs, so that its output must not stop it.
    pub(crate) fn serves(&self) -> bool {
        matches!(
            self,
            Self::Demo(_) | Self::Node(_) | Self::Gateway(_) | Self::Archiver(_) | Self::Console(_)
        )
    }

    /// The log filter without `--log`.
    pub(crate) fn default_log(&self) -> &'static str {
        match self {
            Self::Node(_) | Self::Gateway(_) | Self::Archiver(_) => SERVER_LOG,
            Self::Console(args) if args.is_for_staff() => SERVER_LOG,
            _ => "warn",
        }
    }

    /// Worker threads. The demo needs the main thread, because its children end with the thread that started them.
    pub(crate) fn threads(&self) -> u16 {
        match self {
            Self::Node(args) => args.threads.or_one_for_each_core(),
            Self::Gateway(args) => args.threads.or_one_for_each_core(),
            Self::Archiver(_) => 2,
            Self::Console(args) if args.is_for_staff() => 4,
            Self::Load(args) => args.threads(),
            _ => 1,
        }
    }

    /// Whether it runs with a low priority.
    pub(crate) fn has_low_priority(&self) -> bool {
        matches!(self, Self::Node(args) if args.low_priority)
    }

    /// Whether it writes keys or the purchases of citizens to disk, unlike a command that exports a file for others.
    pub(crate) fn writes_private_files(&self) -> bool {
        matches!(
            self,
            Self::Demo(_)
                | Self::Node(_)
                | Self::Gateway(_)
                | Self::Migrate(MigrateCommand::Disks(_))
                | Self::Recover(_)
                | Self::Replay(_)
                | Self::Sandbox(_)
                | Self::Settle(_)
                | Self::Terminal(_)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn an_explanation_takes_one_program_and_a_person() {
        let person = [
            "--birth-year",
            "1987",
            "--at",
            "2020-03-09T10:00",
            "--site-type",
            "01",
        ];
        let explain = |source: &[&str]| {
            let command = ["quorate", "admin", "program", "explain"];
            Cli::try_parse_from([&command, source, &person].concat())
        };
        assert!(explain(&["--file", "kr-mask-2020.yaml"]).is_ok());
        assert!(explain(&["--program", "kr-mask-2020"]).is_ok());
        assert!(explain(&[]).is_err());
        assert!(explain(&["--file", "a.yaml", "--program", "b"]).is_err());
    }

    #[test]
    fn a_server_is_recognised_before_its_arguments_are_parsed() {
        let is_server = |line: &str| names_a_server(line.split(' ').map(OsString::from));
        assert!(is_server("quorate node --config node.toml"));
        assert!(is_server("quorate -o json gateway --config admin"));
        assert!(!is_server("quorate admin node drain 3 --watch"));
        assert!(!is_server("quorate sandbox -- node till.js"));
        assert!(!is_server("node demo"));
    }

    #[test]
    fn the_exit_codes_are_in_the_help() {
        let help = Cli::command().render_help().to_string();
        assert!(help.contains("unknown outcome"), "{help}");
    }
}
