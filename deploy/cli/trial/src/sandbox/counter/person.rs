//! A terminal that a person works: instructions go to stderr, and the answers come from stdin.

use std::{io, path::PathBuf, thread};

use quorate_common::{exit::Failure, streams};
use tokio::sync::mpsc;

use super::Stop;
use crate::sandbox::transcript::Served;

/// The person at the terminal, who may take any time.
pub(in crate::sandbox) struct Person {
    /// The context file, until the person has been told about it.
    context: Option<PathBuf>,
    lines: mpsc::Receiver<String>,
}

impl Person {
    pub(super) fn new(context: PathBuf) -> Result<Self, Failure> {
        let (sender, lines) = mpsc::channel(1);
        // The front must answer while the person thinks.
        let reader = thread::Builder::new().spawn(move || {
            let mut lines = io::stdin().lines().map_while(Result::ok);
            lines.try_for_each(|line| sender.blocking_send(line))
        });
        reader.map_err(|error| Failure::unexpected(format!("cannot start a thread: {error}")))?;
        Ok(Self {
            context: Some(context),
            lines,
        })
    }

    pub(super) async fn serve(&mut self, id: &str, quantity: &str) -> Result<Served, Stop> {
        if let Some(context) = self.context.take() {
            let context = context.display();
            let set_up =
                format!("Start the terminal with {context} and no slips. Then press Enter.");
            self.ask(&set_up).await?;
        }
        let question = format!("Customer {id} wants {quantity}. Did the terminal sell? [y/n]");
        loop {
            match &*self.ask(&question).await?.trim().to_lowercase() {
                "y" | "yes" | "sold" => return Ok(Served::Sold),
                "n" | "no" | "refused" => return Ok(Served::Refused),
                _ => {}
            }
        }
    }

    pub(super) async fn kill(&mut self) -> Result<(), Stop> {
        let instruction =
            "Kill the terminal or cut its power, and start it again. Then press Enter.";
        self.ask(instruction).await.map(drop)
    }

    pub(super) async fn hand_in(&mut self) -> Result<(), Stop> {
        let instruction = "Have the terminal upload its slips. Then press Enter.";
        self.ask(instruction).await.map(drop)
    }

    async fn ask(&mut self, question: &str) -> Result<String, Stop> {
        streams::print_error(question);
        let line = self.lines.recv().await;
        line.ok_or_else(|| Stop::Terminal("the input has ended".to_owned()))
    }
}
