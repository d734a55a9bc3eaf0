//! Groups the long lists of commands in `--help` by their readers, after a first example. clap has only one heading for commands.

use clap::{
    Command,
    builder::{StyledStr, Styles},
};

/// Each heading, with the names of its commands.
type Groups = &'static [(&'static str, &'static str)];

const TOP: Groups = &[
    ("Commands for trying it out", "demo load sandbox replay"),
    (
        "Commands for clerks",
        "check sell settle void history stock terminal",
    ),
    (
        "Commands for operators and policy officers",
        "admin console language",
    ),
    (
        "Commands for installing and recovering a cluster",
        "init deploy install open doctor pki recover",
    ),
    ("Commands that run a server", "node gateway archiver"),
    ("Commands about this binary", "version completions"),
    (
        "Commands for single steps and earlier releases",
        "restore migrate",
    ),
];

const TOP_EXAMPLE: &str =
    "  quorate demo            # starts a cluster here, and prints a first sale to try
  quorate admin status    # in a second terminal, in the same directory";

const ADMIN: Groups = &[
    (
        "Commands for policy officers and auditors",
        "program report audit help-desk",
    ),
    (
        "Commands for registrars",
        "sites device register portal card voucher",
    ),
    (
        "Commands for the help desk",
        "history correct settle grant large-sale",
    ),
    (
        "Commands for watching the cluster",
        "status gateways admission verify support-bundle",
    ),
    (
        "Commands for changing the cluster",
        "node shard placement balance operations upgrade sessions feed",
    ),
    (
        "Commands for backups and repairs",
        "backup archive record stock clock",
    ),
    (
        "Commands for single steps of `quorate pki rotate`",
        "pepper",
    ),
];

const ADMIN_EXAMPLE: &str = "  quorate --context quorate-cluster/context.toml admin status";

const PKI: Groups = &[
    ("Commands", "rotate issue revoke list catch-up"),
    (
        "Commands for single steps of `rotate`",
        "renew authority key",
    ),
];

const PKI_EXAMPLE: &str = "  quorate pki rotate certificates";

/// The same command line, with grouped help.
pub(crate) fn grouped(root: Command) -> Command {
    with_groups(root, TOP_EXAMPLE, TOP)
        .mut_subcommand("admin", |it| with_groups(it, ADMIN_EXAMPLE, ADMIN))
        .mut_subcommand("pki", |it| with_groups(it, PKI_EXAMPLE, PKI))
}

fn with_groups(command: Command, example: &str, groups: Groups) -> Command {
    let bold = *Styles::default().get_header();
    let mut template =
        format!("{{about}}\n\n{{usage-heading}} {{usage}}\n\n{bold}Example:{bold:#}\n{example}\n");
    for (heading, names) in groups {
        template += &format!(
            "\n{bold}{heading}:{bold:#}\n{}",
            list(&command, names).ansi()
        );
    }
    command.help_template(format!(
        "{template}\n{bold}Options:{bold:#}\n{{options}}{{after-help}}"
    ))
}

/// Lets clap align and wrap the entries of these subcommands.
fn list(parent: &Command, names: &str) -> StyledStr {
    let members = names
        .split(' ')
        .filter_map(|name| parent.find_subcommand(name));
    let members = members
        .enumerate()
        .map(|(at, it)| it.clone().display_order(at));
    Command::new("group")
        .subcommands(members)
        .disable_help_subcommand(true)
        .max_term_width(100)
        .help_template("{subcommands}")
        .render_help()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn every_command_is_in_one_group() {
        let root = Cli::command();
        let below = |name| root.find_subcommand(name).unwrap();
        for (command, groups) in [(&root, TOP), (below("admin"), ADMIN), (below("pki"), PKI)] {
            let shown = command.get_subcommands().filter(|it| !it.is_hide_set());
            let mut shown: Vec<_> = shown.map(Command::get_name).collect();
            let mut listed: Vec<_> = groups
                .iter()
                .flat_map(|(_, names)| names.split(' '))
                .collect();
            shown.sort_unstable();
            listed.sort_unstable();
            assert_eq!(shown, listed);
        }
    }
}
