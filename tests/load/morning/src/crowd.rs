//! All terminals, as the parent of their generators sees them.

use std::{fs, mem, path::Path, process::Stdio, time::Duration};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use quorate_meter::machine;
use serde::Serialize;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines},
    process::{self, Child, ChildStdin, ChildStdout},
};

use crate::{
    clock::Clock,
    messages::{Command, Counts, Listeners, Notes, Part, SlipMode, Visit},
    schedule::Customer,
    size::Size,
    stage::Stage,
};

/// The time that generators have to start before the clock does.
const START_TIME: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Waiting for the terminals fails if they finish nothing for this long.
const STALL_TIME_MAX: Duration = Duration::from_secs(300);

pub(crate) struct Crowd {
    pub(crate) clock: Clock,
    /// The sums since the start.
    pub(crate) counts: Counts,
    /// Answers that no load explains.
    pub(crate) faults: Vec<String>,
    /// Visits that have ended, and were not taken yet.
    visits: Vec<Visit>,
    /// Customers who were sent to a generator, and have not left.
    expected: usize,
    unfinished: usize,
    slips_written: u64,
    generators: Vec<Generator>,
    size: Size,
}

/// A child process, which is killed when this is dropped.
struct Generator {
    child: Child,
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
}

impl Crowd {
    /// Starts the generators, which are processes of `binary`. No terminal connects yet.
    pub(crate) async fn start(stage: &Stage, binary: &Path) -> anyhow::Result<Self> {
        let (cluster, size) = (&stage.cluster, stage.country.size);
        let start_ms = cluster.env.unix_ms() + START_TIME.as_millis() as i64;
        let mut generators = Vec::new();
        for terminals in by_generator(&size, 0..size.terminals(), |it| *it) {
            let part = Part {
                ration: stage.ration,
                country: stage.country,
                terminals,
                listeners: Listeners {
                    terminals: cluster.gateway_addresses(),
                    tills: (1..=size.gateways)
                        .filter_map(|it| cluster.tills_address(it))
                        .collect(),
                },
                authority_pem: fs::read_to_string(cluster.path("ca/ca.pem"))?,
                sealing_key: *cluster.sealing_key().public(),
                start_ms,
            };
            let mut generator = Generator::start(binary)?;
            generator.write(&part).await?;
            generators.push(generator);
        }
        Ok(Self {
            clock: Clock::starting_at(start_ms, &cluster.env),
            counts: Counts::default(),
            faults: Vec::new(),
            visits: Vec::new(),
            expected: 0,
            unfinished: 0,
            slips_written: 0,
            generators,
            size,
        })
    }

    /// Announces customers, who are sorted by time, and collects the generators' notes.
    pub(crate) async fn serve(&mut self, customers: &[Customer]) -> anyhow::Result<()> {
        self.expected += customers.len();
        let parts = by_generator(&self.size, customers.iter().cloned(), |it| it.terminal);
        self.exchange(parts.into_iter().map(Command::Serve).collect())
            .await
    }

    /// Sends a command to all generators, and waits until all customers have left and the terminals are idle.
    pub(crate) async fn complete(&mut self, command: Command) -> anyhow::Result<()> {
        self.exchange(vec![command; self.generators.len()]).await?;
        let mut progressed = self.clock.now();
        while self.expected + self.unfinished > 0 {
            let before = (self.expected, self.unfinished, self.counts.slips_handed_in);
            self.clock.until(self.clock.now() + POLL_INTERVAL).await;
            self.exchange(vec![Command::Report; self.generators.len()])
                .await?;
            if before != (self.expected, self.unfinished, self.counts.slips_handed_in) {
                progressed = self.clock.now();
            }
            ensure!(
                self.clock.now() < progressed + STALL_TIME_MAX,
                "the terminals do not finish; their first fault: {:?}",
                self.faults.first()
            );
        }
        Ok(())
    }

    /// Empties all outboxes, as fast as the cluster takes their slips.
    pub(crate) async fn clear_slips(&mut self) -> anyhow::Result<()> {
        self.complete(Command::Slips(SlipMode::AtOnce)).await
    }

    /// The slips that have no final answer yet.
    pub(crate) const fn slips_waiting(&self) -> u64 {
        self.slips_written - self.counts.slips_handed_in
    }

    pub(crate) fn take_visits(&mut self) -> Vec<Visit> {
        mem::take(&mut self.visits)
    }

    /// Connections that servers have accepted since some earlier instant.
    pub(crate) fn connections(&self) -> anyhow::Result<u64> {
        Ok(machine::accepted_connections()?.saturating_sub(self.counts.relayed_connections))
    }

    pub(crate) fn pids(&self) -> impl Iterator<Item = u32> {
        self.generators.iter().filter_map(|it| it.child.id())
    }

    async fn exchange(&mut self, commands: Vec<Command>) -> anyhow::Result<()> {
        let asked = self
            .generators
            .iter_mut()
            .zip(&commands)
            .map(|(it, command)| it.ask(command));
        self.unfinished = 0;
        for notes in try_join_all(asked).await? {
            self.expected -= notes.visits.len();
            self.unfinished += notes.unfinished;
            let on_slips = notes.visits.iter().filter(|it| !it.end.is_decided());
            self.slips_written += on_slips.count() as u64;
            self.visits.extend(notes.visits);
            self.faults.extend(notes.faults);
            self.counts.add(notes.counts);
        }
        Ok(())
    }
}

impl Generator {
    fn start(binary: &Path) -> anyhow::Result<Self> {
        let mut child = process::Command::new(binary)
            .arg("generate")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        Ok(Self {
            input: child.stdin.take().context("no input")?,
            output: BufReader::new(child.stdout.take().context("no output")?).lines(),
            child,
        })
    }

    async fn ask(&mut self, command: &Command) -> anyhow::Result<Notes> {
        self.write(command).await?;
        let line = self
            .output
            .next_line()
            .await?
            .context("a generator has ended")?;
        Ok(serde_json::from_str(&line)?)
    }

    async fn write(&mut self, message: &impl Serialize) -> anyhow::Result<()> {
        let line = serde_json::to_string(message)? + "\n";
        self.input
            .write_all(line.as_bytes())
            .await
            .context("a generator has ended")
    }
}

/// Pharmacies have their own generators, so that the handshakes of post offices do not delay them there. Generators of one kind
/// take turns: a single one would get too little of a busy processor for all handshakes.
fn by_generator<T: Clone>(
    size: &Size,
    items: impl Iterator<Item = T>,
    terminal_of: fn(&T) -> u32,
) -> Vec<Vec<T>> {
    let [early, late] = [size.early_terminals, size.late_terminals]
        .map(|it| it.div_ceil(size.terminals_per_generator));
    let mut parts = vec![Vec::new(); (early + late) as usize];
    for item in items {
        let terminal = terminal_of(&item);
        let generator = if size.is_pharmacy(terminal) {
            terminal % early
        } else {
            early + terminal % late
        };
        parts[generator as usize].push(item);
    }
    parts
}
