//! The old and the new program as terminals. They share a device and its journal, at a site of their own, and each continues
//! what the other has begun.

use std::{
    fs,
    sync::mpsc::{self, Receiver},
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Context as _, anyhow, ensure};
use data_encoding::HEXLOWER;
use quorate_check::history::Totals;
use quorate_harness::{citizens, cli::Cli, cluster::Cluster, shelves::drained};

use crate::trial::Builds;

const SITE: &str = "clerks";

/// Beyond the citizens of the workload.
const FIRST_CITIZEN: u64 = 100_000_000;

/// The exit code of a denial.
const DENIED: i32 = 3;

/// Uploads of one slip: a gateway that stops may leave it undecided.
const UPLOADS_MAX: usize = 10;

/// Sells in a thread of its own.
pub(crate) struct Clerks {
    /// The old program, and the new one.
    programs: [Cli; 2],
    /// The result of each round. Dropped to end the thread.
    rounds: Receiver<anyhow::Result<()>>,
    /// Returns the number of customers, or the error that was not received.
    thread: JoinHandle<anyhow::Result<u64>>,
}

impl Clerks {
    pub(crate) fn start(cluster: &Cluster, builds: &Builds) -> anyhow::Result<Self> {
        let [sites, key, context] = ["clerks.csv", "secrets/device-key", "clerks.toml"]
            .map(|name| cluster.path(name).display().to_string());
        let row =
            format!("code,type,name,addr,latitude,longitude\n{SITE},01,Clerks,2 Test Road,,\n");
        fs::write(&sites, row)?;
        let cli = cluster.cli();
        cli.run(0, &["admin", "sites", "import", &sites])?;
        let device = ["--site", SITE, "--device", "till-1", "--key", &key];
        cli.run(0, &[&["admin", "device", "enroll"], &device[..]].concat())?;
        let mut own: toml::Table = fs::read_to_string(cluster.context())?.parse()?;
        let terminal = own["terminal"].as_table_mut().context("no terminal")?;
        terminal.insert("site".to_owned(), SITE.into());
        terminal.insert("sealing_key".to_owned(), "sealing.pub".into());
        let sealing_key = HEXLOWER.encode(cluster.sealing_key().public());
        fs::write(cluster.path("sealing.pub"), sealing_key)?;
        fs::write(&context, own.to_string())?;

        let programs = [&builds.old, &builds.new].map(|it| Cli::new(it, context.as_ref()));
        let ([old, new], limit) = (programs.clone(), cluster.limit());
        let (sender, rounds) = mpsc::channel();
        let thread = thread::spawn(move || {
            let mut customers = 0;
            loop {
                let round = serve(&old, &new, customers, limit)
                    .context("the old program began")
                    .and_then(|()| serve(&new, &old, customers + 1, limit));
                customers += 2;
                if let Err(unsent) = sender.send(round) {
                    return unsent.0.map(|()| customers);
                }
            }
        });
        Ok(Self {
            programs,
            rounds,
            thread,
        })
    }

    /// Waits for a round that has begun after this call.
    pub(crate) fn await_round(&self, time_limit: Duration) -> anyhow::Result<()> {
        self.rounds.try_iter().collect::<anyhow::Result<()>>()?;
        for _ in 0..2 {
            self.rounds
                .recv_timeout(time_limit)
                .context("the programs do not sell")??;
        }
        Ok(())
    }

    /// Stops selling, and checks the stock of the site. Returns what the cluster must have counted for these sales.
    pub(crate) async fn finish(self, cluster: &Cluster) -> anyhow::Result<Totals> {
        self.rounds.try_iter().collect::<anyhow::Result<()>>()?;
        drop(self.rounds);
        let ended = self.thread.join();
        let customers = ended.map_err(|_| anyhow!("the thread of the programs panicked"))??;
        let units = customers * u64::from(cluster.limit());
        drained(cluster).await?;
        for program in &self.programs {
            let stock = program.run(0, &["stock", "show"])?;
            let sold = &stock["products"][0]["sold"];
            ensure!(*sold == units, "{units} units were sold: {stock}");
        }
        Ok(Totals {
            grants: customers,
            units_granted: units - customers,
            slips: customers,
            units_on_slips: customers,
            ..Totals::default()
        })
    }
}

/// One program sells a ration, the last unit of it on paper. The other repeats the request, uploads the slip, and is denied.
fn serve(first: &Cli, second: &Cli, customer: u64, limit: u32) -> anyhow::Result<()> {
    let id = citizens::number(FIRST_CITIZEN + customer);
    let request = format!("c1e2c000-0000-4000-8000-{customer:012x}");
    let units = (limit - 1).to_string();
    let sell = ["sell", &id, "--qty", &units, "--request-id", &request];
    let sold = first.run(0, &sell)?;
    let repeated = second.run(0, &sell)?;
    for field in ["decided_at", "remaining"] {
        let (sold, repeated) = (&sold["verdict"][field], &repeated["verdict"][field]);
        ensure!(
            !sold.is_null() && sold == repeated,
            "{field} was {sold}, and is {repeated}"
        );
    }
    first.run(0, &["terminal", "sell", &id, "--on-paper"])?;
    upload(second)?;
    second.run(DENIED, &["sell", &id]).map(|_| ())
}

fn upload(program: &Cli) -> anyhow::Result<()> {
    let mut uploaded = Ok(());
    for _ in 0..UPLOADS_MAX {
        uploaded = program.run(0, &["terminal", "hand-in"]).map(|_| ());
        if uploaded.is_ok() {
            break;
        }
    }
    uploaded
}
