//! `quorate completions` and `man`: what the program says about itself.

use std::{fs, path::PathBuf};

use clap::{Args, Command};
use clap_complete::Shell;
use quorate_common::{
    exit::{Exit, Failure},
    ui::output::Output,
};
use serde_json::json;

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct CompletionsArgs {
    /// The shell that reads the script
    #[arg(value_enum)]
    shell: Shell,
}

#[derive(Args, Debug)]
pub(crate) struct ManArgs {
    /// Where the pages are written
    directory: PathBuf,
}

pub(crate) fn completions(
    args: CompletionsArgs,
    mut program: Command,
    output: Output,
) -> Result<Exit, Failure> {
    let (name, mut script) = (program.get_name().to_owned(), Vec::new());
    clap_complete::generate(args.shell, &mut program, name, &mut script);
    let script = String::from_utf8_lossy(&script).into_owned();
    let value = json!({ "shell": args.shell.to_string(), "script": script });
    output.show(&value, |_| script)
}

pub(crate) fn man(args: &ManArgs, program: Command) -> Result<Exit, Failure> {
    let directory = &args.directory;
    fs::create_dir_all(directory)
        .and_then(|()| clap_mangen::generate_to(program, directory))
        .map_err(|error| {
            Failure::usage(format!("cannot write to {}: {error}", directory.display()))
        })?;
    Ok(Exit::Ok)
}
