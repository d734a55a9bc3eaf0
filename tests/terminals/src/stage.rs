//! The cluster that all scenarios share, with its clock, and what operators and other sites do on it.
//!
//! All its processes read one clock, which jumps. Nodes accept that as soon as they have heard that the others' clocks have jumped too.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use jiff::{Timestamp, civil::Weekday, tz::TimeZone};
use quorate_chaos::shim::{self, Shim};
use quorate_client::{
    AdminClient, NationalId, Operator, Order, SaleLine, SaleRequest, Terminal, TerminalIdentity,
};
use quorate_harness::{
    archive::Archive,
    citizens,
    cluster::{Cluster, ClusterOptions, program_id},
    scheme::give_card_keys,
};
use quorate_link::Env;
use quorate_proto::{admin, quantity::Amount, v1::Purchase};
use serde_json::Value;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::scenario::{self, Shown};

/// For one call. Generous, because the machine may be busy.
pub(crate) const CALL_TIME_MAX: Duration = Duration::from_secs(20);
const HOUR_MS: i64 = 3_600_000;
/// Longer than a session lasts, so every terminal logs in again.
const RESTORE_MS: i64 = 2 * HOUR_MS;

pub(crate) struct Stage {
    /// The last one runs. Each has the files of the next one in its directory.
    clusters: Vec<Cluster>,
    operator: Operator,
    archive: Archive,
    clock: Shim,
    pub(crate) clock_ahead_ms: i64,
    /// Numbers the sites and the customers.
    numbers: AtomicU64,
    pub(crate) directory: TempDir,
    pub(crate) runtime: Runtime,
}

/// A customer under one program.
pub(crate) struct Customer {
    id: NationalId,
    program: String,
    /// What the clerk types or scans.
    pub(crate) shown: String,
}

impl Stage {
    pub(crate) fn start(binary: &Path) -> anyhow::Result<Self> {
        let directory = tempfile::tempdir()?;
        let clock = Shim::new(&directory.path().join("clock"))?;
        let variables = clock.variables(&shim::build(directory.path())?);
        let options = ClusterOptions {
            shards: 1,
            serves_tills: true,
            variables: variables.clone(),
            ..ClusterOptions::new(&binary.to_string_lossy())
        };
        let runtime = Runtime::new()?;
        let (cluster, operator) = runtime.block_on(async {
            let mut cluster = Cluster::start(options).await?;
            give_card_keys(&mut cluster).await?;
            for (id, program) in scenario::vectors().programs {
                let file = cluster.path(&format!("{id}.yaml"));
                fs::write(&file, program.to_string())?;
                let file = file.to_string_lossy();
                let apply = ["admin", "program", "apply", "--now", &file];
                cluster.cli().run(0, &apply)?;
            }
            cluster.await_whole().await?;
            let operator = cluster.operator()?;
            anyhow::Ok((cluster, operator))
        })?;
        let archive = Archive {
            variables,
            ..Archive::new(&cluster)?
        };
        Ok(Self {
            clusters: vec![cluster],
            operator,
            archive,
            clock,
            clock_ahead_ms: 0,
            numbers: AtomicU64::new(1),
            directory,
            runtime,
        })
    }

    pub(crate) fn env(&self) -> &Env {
        &self.cluster().env
    }

    /// The gateway's listeners for terminals and for tills.
    pub(crate) fn listeners(&self) -> anyhow::Result<[SocketAddr; 2]> {
        let tills = self.cluster().tills_address(1).context("no tills")?;
        Ok([
            self.cluster().gateway_addresses()[0].parse()?,
            tills.parse()?,
        ])
    }

    pub(crate) fn context(&self) -> PathBuf {
        self.cluster().context()
    }

    /// Moves the clock to the next Monday morning, in the time zones of all programs.
    pub(crate) fn begin_week(&mut self) -> anyhow::Result<()> {
        let now_ms = self.env().unix_ms() + self.clock_ahead_ms;
        let today = Timestamp::from_millisecond(now_ms)?.to_zoned(TimeZone::UTC);
        let monday = today
            .date()
            .nth_weekday(1, Weekday::Monday)?
            .at(2, 30, 0, 0);
        let monday = monday.to_zoned(TimeZone::UTC)?.timestamp();
        self.move_clock(monday.as_millisecond() - now_ms)
    }

    pub(crate) fn pass_hours(&mut self, hours: u32) -> anyhow::Result<()> {
        self.move_clock(i64::from(hours) * HOUR_MS)
    }

    pub(crate) fn back_up(&self) -> anyhow::Result<()> {
        self.archive.create(self.cluster()).map(drop)
    }

    /// Replaces the cluster by a new one with the last backup.
    pub(crate) fn restore(&mut self) -> anyhow::Result<()> {
        self.move_clock(RESTORE_MS)?;
        let cluster = self.clusters.last_mut().context("no cluster")?;
        let (successor, operator) = self.runtime.block_on(async {
            let mut successor = cluster.successor(cluster.shards() + 1).await?;
            give_card_keys(&mut successor).await?;
            self.archive.restore(&successor, None, 0)?;
            successor.await_whole().await?;
            let operator = successor.operator()?;
            anyhow::Ok((successor, operator))
        })?;
        self.clusters.push(successor);
        self.operator = operator;
        Ok(())
    }

    /// Returns its code.
    pub(crate) fn add_site(&self) -> anyhow::Result<String> {
        let code = format!("shop-{}", self.number());
        let sites = [admin::Site {
            code: code.clone(),
            name: code.clone(),
            address: "1 Test Road".to_owned(),
            site_type: "01".to_owned(),
            region: "Test".to_owned(),
            ..admin::Site::default()
        }];
        let imported = self.operator.import_sites(&sites, CALL_TIME_MAX, |_| {});
        self.runtime.block_on(imported)?;
        Ok(code)
    }

    /// Enrols a device, and returns a code with which a browser can enrol at the same site.
    pub(crate) fn enrol(&self, device: &TerminalIdentity) -> anyhow::Result<String> {
        let method = AdminClient::enroll_device;
        let enrolled = self
            .operator
            .change(device.enrollment(), method, CALL_TIME_MAX);
        self.runtime.block_on(enrolled)?;
        let issue = ["admin", "device", "code", "--site", device.site.as_str()];
        let issued = self.cluster().cli().run(0, &issue)?;
        Ok(issued["code"].as_str().context("no code")?.to_owned())
    }

    pub(crate) fn add_customer(&self, program: &Value, shown: Shown) -> anyhow::Result<Customer> {
        let number = self.number();
        let id = match program["id_schemes"][0]["name"].as_str() {
            Some(scheme) => NationalId::new(scheme, plate(number)),
            None => citizens::national_id(number),
        };
        let program = program["id"].as_str().context("no program")?.to_owned();
        let shown = match shown {
            Shown::Id => id.to_message().number,
            Shown::Card => {
                let request = admin::IssueCardsRequest {
                    program: program.clone(),
                    holders: vec![id.to_message()],
                };
                let issued = self
                    .operator
                    .call(request, AdminClient::issue_cards, CALL_TIME_MAX);
                let card = self
                    .runtime
                    .block_on(issued)?
                    .cards
                    .pop()
                    .context("no card")?;
                ensure!(card.error.is_empty(), "no card: {}", card.error);
                card.text
            }
        };
        Ok(Customer { id, program, shown })
    }

    /// Sells at another site. Returns whether the sale was granted.
    pub(crate) fn sell(&self, customer: &Customer, quantity: Amount) -> anyhow::Result<bool> {
        let order = Order::single(customer.id.clone(), customer.program.parse()?, quantity);
        self.runtime.block_on(async {
            let terminal: Terminal = self.cluster().terminal(0)?;
            let sold = terminal.record_order(terminal.new_request_id(), &order, CALL_TIME_MAX);
            Ok(sold.await?.is_granted())
        })
    }

    pub(crate) fn purchases(&self, customer: &Customer) -> anyhow::Result<Vec<Purchase>> {
        let request = admin::ListCitizenSalesRequest {
            citizen: Some(customer.id.to_message()),
            program: customer.program.clone(),
        };
        self.runtime.block_on(async {
            let method = AdminClient::list_citizen_sales;
            let mut pages = self.operator.pages(request, method, CALL_TIME_MAX).await?;
            let mut purchases = Vec::new();
            while let Some(page) = pages.next().await? {
                purchases.extend(page.purchases);
            }
            Ok(purchases)
        })
    }

    /// What the ledger counts for a customer, in millionths of the unit.
    pub(crate) fn counted(&self, customer: &Customer) -> anyhow::Result<u64> {
        let mut purchases = self.purchases(customer)?;
        purchases.retain(|it| it.voided_at.is_none() && !it.awaits_confirmation);
        let quantity = |it: &Purchase| match SaleLine::of_messages(&it.lines).first() {
            Some(line) => line.quantity.millionths(),
            None => Amount::whole(it.quantity).millionths(),
        };
        Ok(purchases.iter().map(quantity).sum())
    }

    /// Keeps the cluster's files and the terminals' after the end, and says where they are.
    pub(crate) fn keep(&mut self) -> String {
        self.directory.disable_cleanup(true);
        let (terminals, cluster) = (self.directory.path(), self.clusters[0].keep());
        format!(
            "files and logs are kept in {} and {}",
            terminals.display(),
            cluster.display()
        )
    }

    fn cluster(&self) -> &Cluster {
        self.clusters.last().expect("there is always one")
    }

    fn number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    fn move_clock(&mut self, by_ms: i64) -> anyhow::Result<()> {
        self.clock_ahead_ms += by_ms;
        self.clock.set_clock(self.clock_ahead_ms, 0)?;
        // A status that is older than the jump may still be green, so a sale must succeed too.
        self.runtime.block_on(async {
            let (cluster, somebody) = (self.cluster(), citizens::national_id(0));
            let (terminal, sale) = (
                cluster.terminal(0)?,
                SaleRequest::new(somebody, program_id(), 1),
            );
            terminal
                .record(terminal.new_request_id(), &sale, CALL_TIME_MAX)
                .await?;
            cluster.await_whole().await.map(drop)
        })
    }
}

/// An invented number plate. Numbers below 260,000 give different ones.
fn plate(number: u64) -> String {
    let letter = char::from(b'A' + (number / 10_000 % 26) as u8);
    format!("ZZ{letter}{:04}", number % 10_000)
}
