//! The phase in which an operator repairs shards that are only cut off and go on selling, and mends that afterwards.
//!
//! It follows the checks of the history, and has its own citizens, sites and books: a mended sale has no place in that history.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use futures_util::future::join;
use quorate_check::history::{Call, Decimal, Decision, Outcome, Reply};
use quorate_proto::admin::{MendRepairRequest, MendRepairResponse};
use quorate_proto::ids::RequestId;
use quorate_workload::Request;

use super::super::{Driver, HEAL_TIME_MAX};
use super::NOTICE_TIME;
use crate::coverage::Event;
use crate::net::ProcessId;
use crate::plan::{FIRST_GATEWAY, LIMIT, SECOND_LIMIT};
use crate::point_of_sale::{self, Scheme, citizen_key, masks, request_id, site_code};
use crate::prng::Prng;

/// No other phase uses these. Every shard has several of the citizens.
const CITIZENS: Range<u64> = 10_000..20_000;
const SITES: Range<u64> = 100..104;
/// One such sale is within every ration, and two are beyond it.
const LARGE: u32 = LIMIT / 2 + 1;
const _: () = assert!(LARGE <= SECOND_LIMIT);
/// The gateways on the side of the repair, and of the old majority.
const REPAIRING: u64 = 0;
const CUT_OFF: u64 = 1;

/// The quantity of each acknowledged sale and whether it was undone, by citizen.
pub(in crate::run) type Books = BTreeMap<u64, BTreeMap<RequestId, (Decimal, bool)>>;

impl Driver {
    /// In the runs with a repair that have a gateway for each side.
    pub(in crate::run) async fn check_wrong_repair(&self) -> Result<(), String> {
        let choice = self.plan.repair.filter(|_| self.plan.gateways > 1);
        let Some(mut prng) = choice.map(|it| Prng::new(it).fork("mending")) else {
            return Ok(());
        };
        let crash_after = prng.duration(Duration::ZERO, Duration::from_millis(1_500));
        let Some(books) = self.repair_wrongly(&[crash_after]).await? else {
            return Ok(());
        };
        let crash_after = prng.duration(Duration::ZERO, Duration::from_millis(100));
        let node = prng.between(1, self.plan.nodes);
        let crash = self.crash(prng.one_in(2).then_some((node, crash_after)));
        join(self.mend(false, false), crash).await.0?;
        self.check_mended(&books).await
    }

    /// Cuts all nodes of the system shard but one off with a gateway, sells there, repairs on the other side, and heals. One of them after
    /// the other loses power these times after that. `None`: no data shard has its majority there, or one needs the archive.
    pub(in crate::run) async fn repair_wrongly(
        &self,
        crashes: &[Duration],
    ) -> Result<Option<Books>, String> {
        let shards = self.cluster.shards();
        let hosts = shards[0].replicas.iter().skip(1);
        let majority: Vec<ProcessId> = hosts.map(|(_, node)| node.get()).collect();
        let ranges = shards
            .iter()
            .filter(|info| info.has_majority(|node| majority.contains(&node.get())));
        let ranges: Vec<_> = ranges.filter_map(|info| info.range).collect();
        let is_inside = |it: &u64| {
            ranges
                .iter()
                .any(|range| range.contains(citizen_key(*it).position()))
        };
        let citizens: Vec<u64> = CITIZENS.filter(is_inside).take(4).collect();
        if citizens.is_empty() {
            return Ok(None);
        }
        let deadline = self.env.monotonic() + HEAL_TIME_MAX;
        for site in SITES {
            while !self.put_site(site).await {
                self.wait(deadline, "a site is not recorded").await?;
            }
        }
        self.cluster.healthy(HEAL_TIME_MAX).await?;

        let injector = self.injector();
        let all: Vec<ProcessId> = self
            .plan
            .node_ids()
            .chain(self.plan.gateway_ids())
            .collect();
        let side = [&majority[..], &[FIRST_GATEWAY + CUT_OFF]].concat();
        let apart = injector.separate(&side, &all);
        self.env.sleep(NOTICE_TIME).await;
        let (mut books, mut slips) = (Books::new(), Vec::new());
        for citizen in &citizens {
            slips.push((*citizen, self.sell_apart(*citizen, &mut books).await?));
        }
        let is_repaired = self.repair(None).await?;
        if is_repaired {
            // Half of the terminals send their slips again, and their customers take a second ration.
            for (citizen, slip) in slips.into_iter().step_by(2) {
                self.book(REPAIRING, citizen, slip, &mut books).await?;
                self.book(REPAIRING, citizen, self.sale(1, LARGE), &mut books)
                    .await?;
            }
        }
        injector.end(apart).await;
        for (node, after) in majority.iter().zip(crashes) {
            self.crash(Some((*node, *after))).await;
        }
        // The nodes get new replicas, whatever they have kept.
        self.cluster.healthy(HEAL_TIME_MAX).await?;
        Ok(is_repaired.then_some(books))
    }

    /// A sale, one that is denied, one that is undone, and a slip, which it returns.
    async fn sell_apart(&self, citizen: u64, books: &mut Books) -> Result<Call, String> {
        let (undone, now_ms) = (self.sale(3, 2), self.cluster.unix_ms());
        let void = Call::Void {
            request: request_id(now_ms, 4),
            sale: undone.request().expect("a sale has an id"),
        };
        let slip = Call::Slip {
            request: request_id(now_ms, 5),
            order: masks(3),
            sold_ms: now_ms - 10_000,
        };
        for call in [
            self.sale(1, LARGE),
            self.sale(2, LARGE),
            undone,
            void,
            slip.clone(),
        ] {
            self.book(CUT_OFF, citizen, call, books).await?;
        }
        Ok(slip)
    }

    fn sale(&self, number: u64, quantity: u32) -> Call {
        let request = request_id(self.cluster.unix_ms(), number);
        Call::Sell {
            request,
            order: masks(quantity),
        }
    }

    /// Makes a call, and enters what was acknowledged.
    async fn book(
        &self,
        gateway: u64,
        citizen: u64,
        call: Call,
        books: &mut Books,
    ) -> Result<(), String> {
        let own = books.entry(citizen).or_default();
        match (
            &call,
            self.answer(gateway, citizen, call.clone()).await?.outcome,
        ) {
            (Call::Sell { .. }, Outcome::OverLimit) => {}
            (Call::Sell { request, order }, Outcome::Granted)
            | (
                Call::Slip { request, order, .. },
                Outcome::Accepted | Outcome::OverQuotaRecorded | Outcome::Duplicate,
            ) => {
                own.insert(*request, (order.lines[0].1, false));
            }
            (Call::Void { sale, .. }, Outcome::Voided) => {
                own.entry(*sale)
                    .and_modify(|(_, is_undone)| *is_undone = true);
            }
            (_, outcome) => return Err(format!("{call:?} is answered with {outcome:?}")),
        }
        Ok(())
    }

    async fn answer(&self, gateway: u64, citizen: u64, call: Call) -> Result<Decision, String> {
        let request = Request {
            site: Some(site_of(citizen)),
            holder: citizen,
            call,
        };
        let deadline = self.env.monotonic() + HEAL_TIME_MAX;
        loop {
            let (gateway, env) = self.cluster.gateway(gateway).ok_or("no gateway runs")?;
            match point_of_sale::send(
                &gateway,
                Scheme::Mask,
                &request,
                env.monotonic() + NOTICE_TIME,
            )
            .await
            {
                Reply::NotDone { cause } | Reply::Unknown { cause } => {
                    self.wait(deadline, &format!("{request:?}: {cause}"))
                        .await?;
                }
                Reply::Answer(answer) => return Ok(answer.decision),
            }
        }
    }

    /// Runs the operator's command until it has reached every node. Returns the last answer.
    pub(in crate::run) async fn mend(
        &self,
        dry_run: bool,
        discard: bool,
    ) -> Result<MendRepairResponse, String> {
        let request = MendRepairRequest { dry_run, discard };
        let deadline = self.env.monotonic() + HEAL_TIME_MAX;
        loop {
            let (gateway, env) = self.cluster.gateway(REPAIRING).ok_or("no gateway runs")?;
            let mended = gateway.mend_repair(&request, env.monotonic() + HEAL_TIME_MAX);
            let mended = mended.await.map_err(|error| error.to_string())?;
            self.log.write(format_args!("mended: {mended:?}"));
            let mut left = mended.sales.iter();
            if mended.unfinished.is_empty() && !left.any(|it| it.detail.contains("not answer")) {
                return Ok(mended);
            }
            self.wait(deadline, &format!("not mended: {mended:?}"))
                .await?;
        }
    }

    /// The records and the stock have every acknowledged sale once, and nothing else.
    pub(in crate::run) async fn check_mended(&self, books: &Books) -> Result<(), String> {
        self.cluster.healthy(HEAL_TIME_MAX).await?;
        let again = self.mend(false, false).await?;
        let is_own = |code: &str| SITES.map(site_code).any(|it| it.as_str() == code);
        if again.recorded + again.voided > 0 || again.sales.iter().any(|it| is_own(&it.site_code)) {
            return Err(format!("a second run finds more: {again:?}"));
        }
        let mut moved = BTreeMap::<u64, (u64, u64)>::new();
        for (citizen, sales) in books {
            let list = self.answer(REPAIRING, *citizen, Call::List).await?;
            let listed = list
                .purchases
                .iter()
                .map(|it| (it.request, (it.lines[0].1, it.voided)));
            if list.purchases.len() != sales.len() || BTreeMap::from_iter(listed) != *sales {
                return Err(format!("citizen {citizen} has {list:?}, and not {sales:?}"));
            }
            let (sold, voided) = moved.entry(site_of(*citizen)).or_default();
            for (quantity, is_undone) in sales.values() {
                *sold += quantity.0;
                *voided += quantity.0 * u64::from(*is_undone);
            }
        }
        self.cluster.drained(HEAL_TIME_MAX).await?;
        for (site, expected) in moved {
            let found = self
                .stock(Scheme::Mask, site)
                .await
                .map(|stock| (stock[0].sold.0, stock[0].voided.0));
            if found != Some(expected) {
                return Err(format!(
                    "site {site} has sold and taken back {found:?} millionths, and not {expected:?}"
                ));
            }
        }
        self.coverage.event(Event::RepairMended, 1);
        Ok(())
    }
}

fn site_of(citizen: u64) -> u64 {
    SITES.start + citizen % (SITES.end - SITES.start)
}
