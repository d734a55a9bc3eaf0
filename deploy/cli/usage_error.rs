//! Errors in the command line whose cause is an environment variable.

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
