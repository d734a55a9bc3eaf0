//! The cluster that all scenarios share, with its clock, and what operators and other sites do on it.
//!
//! All its processes read one clock, which jumps. Nodes accept that as soon as they have heard that the others' clocks have jumped too.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use jiff::{Timestamp, civil::Weekday, tz::TimeZone};
use quorate_chaos::shim::{self, Shim};
use quorate_client::{
    AdminClient, NationalId, Operator, SaleLine, SaleRequest, Terminal, TerminalIdentity,
};
use quorate_harness::{
    archive::Archive,
    citizens,
    cluster::{Cluster, ClusterOptions, program_id},
    scheme::give_card_keys,
};
use quorate_link::Env;
use quorate_proto::{
    admin, ids::ProductId, program::Program, quantity::Amount, register::Entitlement,
    time::unix_ms, v1::Purchase,
};
use quorate_workload::{Holder, Holders};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::{
    oracle::{Snapshot, Taken},
    rust_adapter::order_of,
    scenario::Shown,
};

/// For one call. Generous, because the machine may be busy.
pub(crate) const CALL_TIME_MAX: Duration = Duration::from_secs(20);
/// For the audit log.
const REASON: &str = "a scenario";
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
    /// With what the register has.
    pub(crate) holder: Holder,
}

impl Stage {
    pub(crate) fn start(binary: &Path, programs: &[Program]) -> anyhow::Result<Self> {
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
            cluster.lift_desk_budgets().await?;
            let operator = cluster.operator()?;
            for program in programs {
                let put = admin::PutProgramRequest {
                    program: Some(program.into()),
                    ..Default::default()
                };
                operator
                    .change(put, AdminClient::put_program, CALL_TIME_MAX)
                    .await?;
            }
            let has_all = async |status: &admin::GetStatusResponse| {
                status.programs.len() > programs.len()
                    && status
                        .programs
                        .iter()
                        .all(|it| it.shards_current == it.shards_total)
            };
            cluster
                .await_status("every shard has the programs", has_all)
                .await?;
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

    /// By the cluster's clock.
    pub(crate) fn now_ms(&self) -> i64 {
        self.env().unix_ms() + self.clock_ahead_ms
    }

    pub(crate) fn wait(&self, time: Duration) {
        self.runtime
            .block_on(async { self.env().sleep(time).await });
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

    /// Moves the clock to the next Monday morning in Asia. In no program's time zone is midnight near.
    pub(crate) fn begin_week(&mut self) -> anyhow::Result<()> {
        let now_ms = self.now_ms();
        let today = Timestamp::from_millisecond(now_ms)?.to_zoned_datetime(TimeZone::UTC);
        let monday = today
            .date()
            .nth_weekday(1, Weekday::Monday)?
            .at(2, 30, 0, 0);
        let monday = monday.to_zoned_datetime(TimeZone::UTC)?.timestamp();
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
        // An archive with backups of two clusters could not be restored without naming one.
        self.archive = Archive {
            variables: self.archive.variables.clone(),
            ..Archive::new(&successor)?
        };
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

    /// `number` decides their ID, class and household. `None`: the next free one.
    pub(crate) fn add_customer(
        &self,
        program: &Program,
        shown: Shown,
        number: Option<u64>,
    ) -> anyhow::Result<Customer> {
        let mut holder = Holders::new(program.clone(), 0, self.now_ms())
            .get(number.unwrap_or_else(|| self.number()));
        let (id, has_register) = (
            NationalId::new(&holder.scheme, &holder.id),
            !program.classes().is_empty(),
        );
        let program = program.id().to_string();
        if shown == Shown::Unregistered || !has_register {
            holder.entitlement = Entitlement::default();
        } else {
            let row = admin::CorrectRegisterRowRequest {
                citizen: Some(id.to_message()),
                program: program.clone(),
                values: Some((&holder.entitlement).into()),
                reason: REASON.to_owned(),
                decided_at: Some(quorate_proto::time::timestamp(self.now_ms())),
                additions: None,
            };
            self.runtime.block_on(self.operator.change(
                row,
                AdminClient::correct_register_row,
                CALL_TIME_MAX,
            ))?;
        }
        let shown = match shown {
            Shown::Id | Shown::Unregistered => holder.id.clone(),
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
        Ok(Customer {
            id,
            program,
            shown,
            holder,
        })
    }

    /// Runs a command such as `register hold`.
    pub(crate) fn administer(&self, command: &[&str], customer: &Customer) -> anyhow::Result<()> {
        let Holder { scheme, id, .. } = &customer.holder;
        let arguments = [
            id,
            "--id-scheme",
            scheme,
            "--program",
            &customer.program,
            "--reason",
            REASON,
        ];
        self.cluster()
            .cli()
            .run(0, &[&["admin"], command, &arguments].concat())
            .map(drop)
    }

    pub(crate) fn suspend(&self, site: &str, suspended: bool) -> anyhow::Result<()> {
        let request = admin::SuspendSiteRequest {
            site_code: site.to_owned(),
            suspended,
            closed: false,
        };
        self.runtime.block_on(self.operator.change(
            request,
            AdminClient::suspend_site,
            CALL_TIME_MAX,
        ))?;
        Ok(())
    }

    /// Sells at another site. Returns whether the sale was granted.
    pub(crate) fn sell(
        &self,
        customer: &Customer,
        product: ProductId,
        quantity: Amount,
    ) -> anyhow::Result<bool> {
        let shown = if customer.has_card() {
            NationalId::new("CARD", &customer.shown)
        } else {
            customer.id.clone()
        };
        let order = order_of(shown, customer.program.parse()?, product, quantity);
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
        Ok(self
            .purchases(customer)?
            .iter()
            .map(|it| taken(it).millionths)
            .sum())
    }

    /// What the ledger would answer from now, at this site.
    pub(crate) fn snapshot(&self, customer: &Customer, site: &str) -> anyhow::Result<Snapshot> {
        let request = admin::GetHolderRequest {
            citizen: Some(customer.id.to_message()),
            program: customer.program.clone(),
        };
        let row = self
            .runtime
            .block_on(
                self.operator
                    .call(request, AdminClient::get_holder, CALL_TIME_MAX),
            )?
            .row;
        let purchases = self.purchases(customer)?;
        Ok(Snapshot {
            at_ms: self.now_ms(),
            is_refused: row
                .is_some_and(|it| it.is_held || (it.card_serial > 0 && customer.has_card())),
            unconfirmed: purchases
                .iter()
                .filter(|it| it.awaits_confirmation)
                .map(|it| it.request_id.clone())
                .collect(),
            sales: purchases
                .iter()
                .map(|it| {
                    (
                        (it.site_code == site).then(|| it.request_id.clone()),
                        taken(it),
                    )
                })
                .collect(),
        })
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

impl Customer {
    fn has_card(&self) -> bool {
        self.shown != self.holder.id
    }
}

/// What counts of a purchase.
fn taken(purchase: &Purchase) -> Taken {
    let line = SaleLine::of_messages(&purchase.lines).pop();
    let quantity = line.map_or(Amount::whole(purchase.quantity), |it| it.quantity);
    let counts = purchase.voided_at.is_none() && !purchase.awaits_confirmation;
    Taken {
        at_ms: purchase.sold_at.as_ref().and_then(unix_ms).unwrap_or(0),
        millionths: quantity.millionths() * u64::from(counts),
    }
}
