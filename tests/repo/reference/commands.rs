//! `commands.md`: every command and option, as clap knows them, and the exit codes.

use clap::{Arg, ArgAction, Command, CommandFactory as _};
use quorate_common::exit::EXIT_CODES_HELP;
use syn::Item;

use super::{
    constants::Value,
    markdown::{Page, code, link, sentence},
    source::Scope,
};
use crate::cli::Cli;

pub(super) fn page() -> Page {
    let mut root = Cli::command();
    root.build();
    let mut page = Page::new(
        "Commands",
        "the definitions of the command line in deploy/cli",
    );
    page.text(
        "`quorate` runs nodes and gateways, and is the command line of clerks and operators. `--help` after any command\n\
         prints its part of this page.",
    );
    list_subcommands(&mut page, &root);
    page.heading(2, "Common options");
    page.text("Every command accepts these. `quorate --version` prints the version.");
    let common = root.get_arguments().filter(|it| it.is_global_set());
    page.table(["option", "default", "meaning"], common.map(argument));
    page.heading(2, "Exit codes");
    page.table(["code", "meaning"], exit_codes());
    for command in subcommands(&root) {
        describe(&mut page, &root, command, 2);
    }
    page
}

fn describe(page: &mut Page, parent: &Command, command: &Command, level: usize) {
    page.heading(level, title(command));
    let about = command.get_long_about().or(command.get_about());
    page.text(sentence(
        &about.map(ToString::to_string).unwrap_or_default(),
    ));
    if !command.is_subcommand_required_set() {
        let usage = command.clone().render_usage().to_string();
        page.code_block("text", usage.trim_start_matches("Usage: "));
    }
    let own = command.get_arguments().filter(|it| {
        let is_help = matches!(it.get_action(), ArgAction::Help);
        let is_inherited = it.is_global_set()
            && parent
                .get_arguments()
                .any(|other| other.get_id() == it.get_id());
        !is_inherited && !it.is_hide_set() && !is_help
    });
    page.table(["argument", "default", "meaning"], own.map(argument));
    let after = command.get_after_long_help().or(command.get_after_help());
    if let Some(text) = after
        .map(ToString::to_string)
        .filter(|text| text != EXIT_CODES_HELP)
    {
        page.code_block("text", &text);
    }
    list_subcommands(page, command);
    for subcommand in subcommands(command) {
        describe(page, command, subcommand, level + 1);
    }
}

fn list_subcommands(page: &mut Page, command: &Command) {
    let row = |command: &Command| {
        let about = command.get_about().map(ToString::to_string);
        [link(&title(command)), sentence(&about.unwrap_or_default())]
    };
    page.table(["command", "what it does"], subcommands(command).map(row));
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    let all = command.get_subcommands();
    all.filter(|it| !it.is_hide_set() && it.get_name() != "help")
}

fn title(command: &Command) -> String {
    code(command.get_bin_name().expect("the command is built"))
}

fn argument(argument: &Arg) -> [String; 3] {
    let name = match argument.get_short() {
        Some(short) => format!("`-{short}`, `{argument}`"),
        None => code(argument),
    };
    let help = argument.get_long_help().or(argument.get_help());
    let help = help.map(ToString::to_string).unwrap_or_default();
    // A default that clap does not know is a part of the help.
    let (help, default) = match help.split_once(" [default: ") {
        Some((help, default)) => (help, default.trim_end_matches(']').to_owned()),
        None => (&*help, default(argument)),
    };
    let mut meaning = sentence(help);
    assert!(!meaning.is_empty(), "{name} needs a doc comment");
    for alias in argument.get_visible_aliases().unwrap_or_default() {
        meaning += &format!(" Also accepted as `--{alias}`.");
    }
    if let Some(variable) = argument.get_env() {
        meaning += &format!(" Environment: `{}`.", variable.display());
    }
    [name, default, meaning + &choices(argument)]
}

fn default(argument: &Arg) -> String {
    if argument.is_required_set() {
        return "required".to_owned();
    }
    let values = argument.get_default_values().iter();
    let values = values.filter(|value| argument.get_action().takes_values() && !value.is_empty());
    let values: Vec<String> = values.map(|value| code(value.display())).collect();
    values.join(", ")
}

/// One line for each value that the argument accepts, if it accepts only some.
fn choices(argument: &Arg) -> String {
    let values = argument.get_possible_values().into_iter();
    let lines = values.filter(|value| !value.is_hide_set()).map(|value| {
        let help = value
            .get_help()
            .map(|help| format!(": {}", sentence(&help.to_string())));
        format!("<br>`{}`{}", value.get_name(), help.unwrap_or_default())
    });
    lines.collect()
}

/// Every value of `Exit`, with its line of the help.
fn exit_codes() -> Vec<[String; 2]> {
    let scope = Scope::of_files(["deploy/cli/common/src/exit.rs"]);
    let Some(Item::Enum(exit)) = scope.item("Exit") else {
        panic!("there is no enum Exit");
    };
    let row = |variant: &syn::Variant| {
        let number = variant.discriminant.as_ref();
        let number = number.and_then(|(_, number)| Value::of(number, &scope));
        let number = number.expect("every exit code has a number").to_string();
        let mut lines = EXIT_CODES_HELP.lines();
        let meaning = lines.find_map(|line| line.strip_prefix(&format!("  {number}  ")));
        [number, meaning.unwrap_or_default().to_owned()]
    };
    exit.variants.iter().map(row).collect()
}
