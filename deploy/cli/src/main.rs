//! `quorate`: runs nodes and gateways, and is the command line of clerks, operators and testers.
//!
//! [`cli`] parses the arguments. [`counter`] has the commands of clerks, [`admin`] those of operators, [`console`] the calls of the
//! console's page, and [`serve`] starts servers. Most other commands are in the crates `setup`, `archive` and `trial` beside this one.

#![forbid(unsafe_code)]

mod admin;
mod audit_chain;
mod cli;
mod console;
mod counter;
mod doctor;
mod erased;
mod help;
mod language;
mod manual;
mod migrate;
#[cfg(test)]
#[path = "../../../tests/repo/reference/mod.rs"]
mod reference;
mod rows;
mod serve;
mod statement;
mod traces;
mod usage_error;
mod version;

use clap::CommandFactory as _;
use futures_util::FutureExt as _;
// Tests use another allocator, which counts allocations.
#[cfg(not(any(test, feature = "system-allocator")))]
use quorate_allocator as _;
use quorate_archive::restore;
use quorate_client::with_traceparent;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    log_format, process, streams,
    ui::output::Output,
};
use quorate_link::Env;
use quorate_setup::{deploy, init, install, open, pki, recover};
use quorate_trial::{demo, load, replay, sandbox};

use crate::{
    cli::{Cli, Command},
    counter::{sale, settle, stock, terminal},
    serve::{archiver, gateway, node},
};

fn main() {
    // First, because parsing the arguments takes milliseconds.
    let mut ready = process::survive_signals(cli::names_a_server(std::env::args_os()));
    let cli = Cli::read();
    let env = Env::system();
    let output = Output::new(cli.output_format(), process::plain_output());
    let log = cli
        .common
        .log
        .as_deref()
        .unwrap_or(cli.command.default_log());
    let (log_format, logs_failure) = (cli.common.log_format, cli.logs_failure());
    if cli.command.serves() {
        ready = ready.and_then(|()| streams::detach(log_format, &env));
    }
    ready = ready.and_then(|()| process::log_to_stderr(log, log_format));
    if cli.command.writes_private_files() {
        process::keep_files_private();
    }
    if cli.command.has_low_priority() {
        process::lower_priority();
    }
    // Without the box, every command is compiled three times: once for each way in which a runtime can poll it.
    let ended = ready
        .and_then(|()| process::runtime(cli.command.threads()))
        .and_then(|runtime| {
            let command = run(cli, output, env).boxed_local();
            runtime.block_on(with_traceparent(process::traceparent(), command))
        });
    let exit = ended.unwrap_or_else(|failure| {
        if logs_failure {
            streams::print_error(&log_format::failure_line(&failure));
        } else {
            output.print_failure(&failure);
        }
        failure.exit
    });
    process::end(exit)
}

async fn run(cli: Cli, output: Output, env: Env) -> Result<Exit, Failure> {
    let Cli { common, command } = cli;
    let context = || CliContext::new(&common, output, env.clone());
    match command {
        Command::Demo(args) => demo::run(args, output, env).await,
        Command::Init(args) => init::run(&args, output, &env),
        Command::Deploy(args) => deploy::run(&args, output),
        Command::Install(args) => install::run(&args, output, &env),
        Command::Open(args) => open::run(args, &common, output, env.clone()).await,
        Command::Pki(args) => pki::run(args, &common, output, &env).await,
        Command::Node(args) => node::run(args, output, env).await,
        Command::Gateway(args) => gateway::run(args, output, env).await,
        Command::Archiver(args) => archiver::run(args, &common, output, env).await,
        Command::Doctor(args) => doctor::run(args, output, &env).await,
        Command::Check(args) => sale::check(args, &context()?).await,
        Command::Sell(args) => sale::sell(args, &context()?).await,
        Command::Terminal(command) => terminal::run(command, &context()?).await,
        Command::Settle(args) => settle::run(args, &context()?).await,
        Command::Void(args) => sale::void(args, &context()?).await,
        Command::History(args) => sale::history(args, &context()?).await,
        Command::Stock(command) => stock::run(command, &context()?).await,
        Command::Console(args) => console::run(args, &common, output, env.clone()).await,
        Command::Admin(command) => admin::run(command, output, &env, context).await,
        Command::Restore(args) => restore::run(args, &common, output, env.clone()).await,
        Command::Recover(args) => recover::run(*args, &common, output, env.clone()).await,
        Command::Migrate(command) => migrate::run(command, output).await,
        Command::Load(args) => load::run(*args, &context()?).await,
        Command::Replay(args) => replay::run(args, &common, output, env.clone()).await,
        Command::Sandbox(args) => sandbox::run(args, output, env).await,
        Command::Language(args) => language::run(&args, output),
        Command::Completions(args) => manual::completions(args, Cli::command(), output),
        Command::Version => version::run(&Cli::command(), output),
        Command::Man(args) => manual::man(&args, Cli::command()),
    }
}
