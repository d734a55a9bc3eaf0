//! The terminal under test, as its customers see it: a command that the sandbox starts, or a device that a person works.

mod command;
mod person;

use std::{ffi::OsString, path::PathBuf};

use quorate_common::exit::Failure;
use quorate_link::Env;

use super::{transcript::Served, wish::Wish};
use command::TerminalCommand;
use person::Person;

/// Who serves the customers.
pub(super) enum Counter {
    Command(Box<TerminalCommand>),
    Person(Person),
}

/// Why no more scenes can be played.
pub(super) enum Stop {
    /// The terminal does not go on. What it has done until now is judged.
    Terminal(String),
    /// The sandbox itself has failed, so there is no report.
    Sandbox(Failure),
}

impl<Error: Into<Failure>> From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Sandbox(error.into())
    }
}

impl Counter {
    /// Without a command, a person is asked. `log` gets the command's stderr.
    pub(super) fn new(
        command: &[OsString],
        context: PathBuf,
        log: PathBuf,
        env: &Env,
    ) -> Result<Self, Failure> {
        let context = std::path::absolute(&context).unwrap_or(context);
        if command.is_empty() {
            return Person::new(context).map(Self::Person);
        }
        let command = TerminalCommand::new(command, &context, log, env);
        Ok(Self::Command(Box::new(command)))
    }

    pub(super) async fn serve(&mut self, id: &str, wish: Wish) -> Result<Served, Stop> {
        match self {
            Self::Command(command) => {
                command
                    .serve(&format!("{id} {}\n", wish.for_command()))
                    .await
            }
            Self::Person(person) => person.serve(id, &wish.for_person()).await,
        }
    }

    /// Ends the terminal as a power cut does. It runs again when it is next needed.
    pub(super) async fn kill(&mut self) -> Result<(), Stop> {
        match self {
            Self::Command(command) => command.kill().await,
            Self::Person(person) => person.kill().await?,
        }
        Ok(())
    }

    /// Has the terminal upload its slips.
    pub(super) async fn hand_in(&mut self) -> Result<(), Stop> {
        match self {
            Self::Command(command) => command.hand_in().await,
            Self::Person(person) => person.hand_in().await,
        }
    }
}
