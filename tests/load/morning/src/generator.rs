//! A process with some of the terminals. It follows the [commands](crate::messages) on its input, and ends when that is closed.
//!
//! * [`counter`]: a terminal serves a customer; [`outbox`]: it hands in its slips.
//! * [`client`]: its calls, by our library or as a [`web`] client with an [`encoding`] over [`http1`].
//! * [`slow_line`]: a relay that delays; [`shared`]: what all terminals of the process use.

mod client;
mod counter;
mod encoding;
mod http1;
mod outbox;
mod shared;
mod slow_line;
mod web;

use std::{collections::HashMap, io, os::fd::AsFd as _, sync::Arc};

use anyhow::{Context as _, ensure};
use parking_lot::Mutex;
use quorate_meter::machine;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::unix::pipe,
    sync::mpsc,
};

use crate::{
    messages::{Command, Notes, Part},
    schedule::{Arrival, Customer},
};
use counter::Counter;
use shared::Shared;

/// Files that this process needs besides its connections.
const OTHER_FILES: u64 = 100;
/// A roaming customer tries so many terminals. If a tenth are free, one customer in 850 finds none.
const TERMINALS_TRIED_MAX: usize = 64;

struct Generator {
    shared: Arc<Shared>,
    /// By terminal. Each is made when it is first needed.
    counters: Mutex<HashMap<u32, Arc<Counter>>>,
}

pub(crate) async fn run() -> anyhow::Result<()> {
    let input = pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?)?;
    let mut output = pipe::Sender::from_owned_fd(io::stdout().as_fd().try_clone_to_owned()?)?;
    let mut input = BufReader::new(input).lines();
    let part: Part = serde_json::from_str(&input.next_line().await?.context("no part was given")?)?;
    allow_files(part.terminals.len() as u64)?;
    let shared = Arc::new(Shared::new(part).await?);
    let generator = Arc::new(Generator {
        shared: shared.clone(),
        counters: Mutex::default(),
    });
    let (expected, arrivals) = mpsc::unbounded_channel();
    shared
        .env
        .spawn("arrivals", generator.clone().receive(arrivals));
    while let Some(line) = input.next_line().await? {
        match serde_json::from_str(&line)? {
            Command::Serve(customers) => expected.send(customers)?,
            Command::Open => {
                for &terminal in &shared.part.terminals {
                    shared.spawn(generator.counter(terminal)?.open());
                }
            }
            Command::Slips(mode) => drop(shared.slip_mode.send_replace(mode)),
            Command::Report => {}
        }
        let notes: Notes = shared.take_notes();
        output
            .write_all((serde_json::to_string(&notes)? + "\n").as_bytes())
            .await?;
    }
    Ok(())
}

impl Generator {
    /// Starts each visit when it is due.
    async fn receive(self: Arc<Self>, mut arrivals: mpsc::UnboundedReceiver<Vec<Customer>>) {
        while let Some(customers) = arrivals.recv().await {
            for customer in customers {
                self.shared.clock.until(customer.due).await;
                let generator = self.clone();
                self.shared
                    .spawn(async move { generator.counter_for(&customer)?.serve(customer).await });
            }
        }
    }

    fn counter_for(&self, customer: &Customer) -> anyhow::Result<Arc<Counter>> {
        let mut counter = self.counter(customer.terminal)?;
        let terminals = &self.shared.part.terminals;
        for _ in 1..TERMINALS_TRIED_MAX {
            if customer.arrival != Arrival::Roams || counter.is_free() {
                break;
            }
            counter =
                self.counter(terminals[self.shared.env.random_u64() as usize % terminals.len()])?;
        }
        Ok(counter)
    }

    fn counter(&self, terminal: u32) -> anyhow::Result<Arc<Counter>> {
        let mut counters = self.counters.lock();
        if let Some(known) = counters.get(&terminal) {
            return Ok(known.clone());
        }
        let counter = Arc::new(Counter::new(terminal, &self.shared)?);
        counters.insert(terminal, counter.clone());
        Ok(counter)
    }
}

fn allow_files(terminals: u64) -> anyhow::Result<()> {
    let maximum = machine::allow_all_files()?;
    // A slow line takes three sockets, and a web client may take a second one for its slips.
    let sockets = terminals * 3 / 2;
    ensure!(
        maximum.is_none_or(|files| files >= sockets + OTHER_FILES),
        "a process may not open {sockets} connections: lower --terminals-per-generator"
    );
    Ok(())
}
