//! Adds tips to errors in the command line: the variable that holds a wrong value, or where a misplaced command is.

use clap::{
    Command, Error,
    error::{ContextKind, ContextValue},
};

/// Names the variable that holds the invalid value. clap names only the flag, which the user has not typed.
pub(crate) fn name_variable(
    mut error: Error,
    command: &Command,
    mut variables: impl Iterator<Item = (String, String)>,
) -> Error {
    if let Some(ContextValue::String(usage)) = error.get(ContextKind::InvalidArg)
        && let Some(ContextValue::String(invalid)) = error.get(ContextKind::InvalidValue)
        && let Some(flag) = usage.trim_start_matches('-').split(' ').next()
        && let Some((name, value)) =
            variables.find(|(name, value)| value == invalid && sets(command, name, flag))
    {
        let tip = format!("the environment variable {name} is {value:?}: correct or unset it");
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![tip.into()]),
        );
    }
    error
}

fn sets(command: &Command, variable: &str, flag: &str) -> bool {
    let mut arguments = command.get_arguments();
    arguments
        .any(|it| it.get_long() == Some(flag) && it.get_env().is_some_and(|name| name == variable))
        || command.get_subcommands().any(|it| sets(it, variable, flag))
}

/// Names the commands with the unknown name at any other place, such as `quorate admin status` for a bare "status". clap looks only
/// for similar names at the same place.
pub(crate) fn name_command(mut error: Error, root: &Command) -> Error {
    let Some(ContextValue::String(typed)) = error.get(ContextKind::InvalidSubcommand) else {
        return error;
    };
    let is_meant = |name: &str| name.trim_end_matches('s') == typed.trim_end_matches('s');
    let mut level = vec![(root.get_name().to_owned(), root)];
    // The shortest paths are the likeliest.
    while !level.is_empty() {
        level = level
            .iter()
            .flat_map(|(path, it)| {
                it.get_subcommands()
                    .map(move |it| (format!("{path} {}", it.get_name()), it))
            })
            .collect();
        let meant = level.iter().filter(|(_, it)| {
            !it.is_hide_set() && it.get_name_and_visible_aliases().into_iter().any(is_meant)
        });
        let paths: Vec<_> = meant.map(|(path, _)| format!("'{path}'")).collect();
        if !paths.is_empty() {
            let tip = format!("did you mean {}?", paths.join(" or "));
            error.remove(ContextKind::SuggestedSubcommand);
            error.insert(
                ContextKind::Suggested,
                ContextValue::StyledStrs(vec![tip.into()]),
            );
            break;
        }
    }
    error
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn a_misplaced_command_is_found() {
        for (typed, meant) in [
            ("status", "admin status"),
            ("backups", "admin backup"),
            ("program", "admin program"),
            ("report", "admin report"),
            ("rotate", "pki rotate"),
            ("admin recover", "recover"),
        ] {
            let error = Cli::command()
                .try_get_matches_from(format!("quorate {typed}").split(' '))
                .unwrap_err();
            let shown = name_command(error, &Cli::command()).to_string();
            assert!(
                shown.contains(&format!("did you mean 'quorate {meant}'?"))
                    && !shown.contains("similar"),
                "{shown}"
            );
        }
    }
}
