//! `quorate pki`: certificates, the authority and the gateways' keys, in the cluster's directory. `quorate deploy` brings each
//! change to the machines.

mod authority;
mod backup_key;
mod catch_up;
mod issue;
mod key;
mod list;
mod revoke;
mod rotate;
#[cfg(test)]
mod tests;

use clap::{
    Args, Subcommand,
    builder::{PossibleValuesParser, TypedValueParser},
};
use quorate_common::{
    context::CommonOptions,
    exit::{Exit, Failure},
    ui::output::Output,
};
use quorate_link::{Env, OperatorRole};

use crate::cluster_dir::{ClusterDir, DirArg};

/// The arguments of `quorate pki`.
#[derive(Args, Debug)]
pub struct PkiArgs {
    #[command(flatten)]
    dir: DirArg,

    #[command(subcommand)]
    command: PkiCommand,
}

#[derive(Debug, Subcommand)]
enum PkiCommand {
    /// Replace certificates, keys or the authority while the cluster sells; run it again to go on where it has had to wait
    Rotate(rotate::RotateArgs),
    /// Issue a certificate with a new key; an operator or a connected system also gets a context
    Issue(issue::IssueArgs),
    /// Replace certificates by new ones for the same holders and keys
    Renew(issue::RenewArgs),
    /// List certificates and authorities, and when they expire
    List(list::ListArgs),
    /// Revoke all certificates of an operator or a connected system; gateways that get the list close their connections
    Revoke(revoke::RevokeArgs),
    /// Bring an older copy of the directory up to date from what is installed on the machines
    CatchUp(catch_up::CatchUpArgs),
    /// The single steps of `rotate authority`, and the file of authorities for terminals
    #[command(subcommand)]
    Authority(authority::AuthorityCommand),
    /// The single steps of `rotate` for keys, and a way back after the last
    #[command(subcommand)]
    Key(key::KeyCommand),
}

/// Runs a subcommand of `quorate pki`.
pub async fn run(
    args: PkiArgs,
    common: &CommonOptions,
    output: Output,
    env: &Env,
) -> Result<Exit, Failure> {
    let root = &args.dir.dir;
    let dir = || ClusterDir::open_current(root);
    match args.command {
        PkiCommand::Rotate(args) => rotate::run(&args, root, common, output, env).await,
        PkiCommand::CatchUp(args) => catch_up::run(&args, &dir()?, output, env),
        PkiCommand::Issue(args) => issue::issue(args, &dir()?, output, env),
        PkiCommand::Renew(args) => issue::renew(&args, &dir()?, output, env),
        PkiCommand::List(args) => list::run(&args, root, output, env),
        PkiCommand::Revoke(args) => revoke::run(&args, &dir()?, output, env),
        PkiCommand::Authority(command) => authority::run(&command, &dir()?, output, env),
        PkiCommand::Key(command) => key::run(command, root, common, output, env).await,
    }?;
    Ok(Exit::Ok)
}

/// How a change of `file` reaches the machines.
fn how_to_deploy(dir: &ClusterDir, file: &str) -> Result<String, Failure> {
    if dir.bundles()?.is_empty() {
        return Ok(format!(
            "copy {} to the machines that use it",
            dir.path(file).display()
        ));
    }
    Ok(format!("run `{}`", dir.command("deploy")))
}

/// Parses the name of an operator's role.
pub fn role_parser() -> impl TypedValueParser<Value = OperatorRole> {
    let names = PossibleValuesParser::new(OperatorRole::ALL.map(OperatorRole::name));
    names.map(|name| OperatorRole::parse(&name).expect("it is the name of a role"))
}
