//! Records the sales that nodes have kept of the replicas which a repair gave up (`docs/internals/adr/0031`).
//!
//! The gateway keeps nothing. A node lists what the ledger still lacks, with the commands that add it, and deletes a sale once the
//! ledger has it. So a run that is interrupted anywhere is simply made again, and several may run at once.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join_all;
use quorate_proto::{
    admin::{self, MendRepairRequest, MendRepairResponse},
    command::CommandBody,
    encoding,
    ids::{NodeId, ProgramId, RequestId},
    internal::{KeptSalesRequest, KeptSalesResponse},
    mending::{KeptSale, Mending},
    outcome::{Outcome, SlipResult},
    time::timestamp,
};

use super::RepairError;
use crate::{
    dispatch::{CallError, Dispatcher},
    limits,
    nodes::NodeCallError,
};

/// Identifies a sale. Several nodes may have kept it.
type Name = ([u8; 16], ProgramId, RequestId);

/// One pass over all nodes.
struct Run<'r> {
    shards: &'r Dispatcher,
    request: &'r MendRepairRequest,
    /// By the monotonic clock.
    deadline: Duration,
    response: MendRepairResponse,
    /// The sales that were counted without being recorded.
    counted: BTreeSet<Name>,
}

/// How the steps of one sale have ended.
#[derive(Default)]
struct Done {
    recorded: bool,
    is_over_ration: bool,
    awaits_confirmation: bool,
    settled: bool,
    voided: bool,
    /// Why a step was not made.
    refusal: Option<String>,
}

impl Dispatcher {
    /// Records, counts or discards what all nodes have kept. `deadline` is by the monotonic clock.
    pub async fn mend_repair(
        &self,
        request: &MendRepairRequest,
        deadline: Duration,
    ) -> Result<MendRepairResponse, RepairError> {
        let map = self.directory.view().ok_or(RepairError::Unavailable)?;
        let mut run = Run {
            shards: self,
            request,
            // The rest of the time is for the answer.
            deadline: deadline - deadline.saturating_sub(self.env.monotonic()) / 10,
            response: MendRepairResponse::default(),
            counted: BTreeSet::new(),
        };
        // Without a repair, no node has kept anything.
        let nodes = map.nodes().filter(|_| map.view().repairs() > 0);
        for node in nodes.map(|info| info.id).collect::<Vec<_>>() {
            if let Err(why) = run.node(node).await {
                run.response.unfinished.push(format!("node {node}: {why}"));
            }
        }
        Ok(run.response)
    }
}

impl Run<'_> {
    /// Returns why the node may have more.
    async fn node(&mut self, node: NodeId) -> Result<(), String> {
        let mut request = KeptSalesRequest {
            discard: self.request.discard && !self.request.dry_run,
            ..KeptSalesRequest::default()
        };
        let mut attempts = BTreeMap::<Name, (usize, Option<String>)>::new();
        let mut is_unread = false;
        loop {
            let page = self.ask(node, request.clone()).await;
            let page = page.map_err(|error| error.to_string())?;
            is_unread |= page.replicas_unread > 0;
            let sales: Vec<(KeptSale, Mending)> =
                encoding::decode("kept sales", &page.sales).map_err(|error| error.to_string())?;
            // A refusal can lead to another command, such as an operator's void for a site's that is too late.
            let is_due = |(kept, mending): &&(KeptSale, Mending)| {
                let made = attempts.get(&name(kept)).map_or(0, |(made, _)| *made);
                matches!(mending, Mending::Steps(_)) && made < limits::MENDING_ATTEMPTS
            };
            let due: Vec<_> = sales.iter().filter(is_due).collect();
            if !self.request.dry_run && !due.is_empty() {
                for (name, done) in self.record(due).await {
                    let done = done?;
                    self.count(&done);
                    let (made, refusal) = attempts.entry(name).or_default();
                    (*made, *refusal) = (*made + 1, done.refusal);
                }
                // The node deletes what is recorded when it reads this page again.
                continue;
            }
            for (kept, mending) in sales {
                let refusal = attempts.remove(&name(&kept)).and_then(|(_, why)| why);
                self.report(&kept, mending, refusal);
            }
            attempts.clear();
            request.after = page.next;
            if request.after.is_empty() {
                break;
            }
        }
        if is_unread {
            return Err("it is still reading replicas that were given up".to_owned());
        }
        Ok(())
    }

    async fn ask(
        &self,
        node: NodeId,
        request: KeptSalesRequest,
    ) -> Result<KeptSalesResponse, NodeCallError> {
        let nodes = &self.shards.nodes;
        let time_left = self.deadline.saturating_sub(self.shards.env.monotonic());
        let asked = nodes.connected(node)?.kept_sales(request);
        nodes
            .in_time(time_left.min(limits::KEPT_SALES_TIMEOUT), asked)
            .await
    }

    /// All holders at once, and the sales of each in their order: of two that exceed the ration together, the later one is flagged.
    async fn record(&self, due: Vec<&(KeptSale, Mending)>) -> Vec<(Name, Result<Done, String>)> {
        let mut by_holder = BTreeMap::<[u8; 16], Vec<_>>::new();
        for sale in due {
            by_holder
                .entry(sale.0.citizen.get())
                .or_default()
                .push(sale);
        }
        let mut holders = Vec::new();
        for sales in by_holder.into_values() {
            holders.push(async move {
                let mut all = Vec::new();
                for (kept, mending) in sales {
                    if let Mending::Steps(steps) = mending {
                        all.push((name(kept), self.steps(kept, steps).await));
                    }
                }
                all
            });
        }
        let mut all: Vec<_> = join_all(holders).await.into_iter().flatten().collect();
        // What was done is counted before a failure ends the run.
        all.sort_by_key(|(_, done)| done.is_err());
        all
    }

    async fn steps(&self, kept: &KeptSale, steps: &[CommandBody]) -> Result<Done, String> {
        let mut done = Done::default();
        let now = self.shards.env.monotonic();
        let deadline = self.deadline.min(now + limits::KEPT_SALES_TIMEOUT);
        for step in steps {
            // A node must not make a gateway send anything else in an operator's name.
            if !is_about(step, kept) {
                return Err("it has named a command that records no sale".to_owned());
            }
            let written = self.shards.write::<Outcome>(kept.citizen, step, deadline);
            done.refusal = match written.await {
                Ok(answered) => done.note(&answered.answer),
                Err(CallError::Rejected(error)) => Some(error.detail),
                Err(CallError::Failed(_)) => {
                    return Err("a shard has not answered in time".to_owned());
                }
            };
            if done.refusal.is_some() || done.awaits_confirmation {
                break;
            }
        }
        // An operator's decision of the old side follows in the next attempt.
        done.awaits_confirmation &= kept.sale.confirmation.is_none() && kept.sale.void().is_none();
        Ok(done)
    }

    fn count(&mut self, done: &Done) {
        let response = &mut self.response;
        response.recorded += u64::from(done.recorded);
        response.over_ration += u64::from(done.is_over_ration && !done.settled && !done.voided);
        response.awaiting_confirmation += u64::from(done.awaits_confirmation);
        response.settled += u64::from(done.settled);
        response.voided += u64::from(done.voided);
    }

    /// Counts a sale that this run does not record.
    fn report(&mut self, kept: &KeptSale, mending: Mending, refusal: Option<String>) {
        if !self.counted.insert(name(kept)) {
            return;
        }
        let detail = match mending {
            _ if self.request.discard => {
                self.response.discarded += 1;
                String::new()
            }
            Mending::Steps(steps) if self.request.dry_run => return self.count(&Done::of(&steps)),
            Mending::Blocked(why) => why,
            Mending::Steps(_) | Mending::Nothing => {
                refusal.unwrap_or_else(|| "the ledger does not take it".to_owned())
            }
        };
        self.response.left += u64::from(!self.request.discard);
        if self.response.sales.len() < limits::KEPT_SALES_LISTED_MAX {
            self.response.sales.push(admin::KeptSale {
                request_id: kept.sale.request_id.to_string(),
                program: kept.program.to_string(),
                site_code: kept.sale.site.code.to_string(),
                sold_at: Some(timestamp(kept.sale.sold_at_ms)),
                detail,
            });
        }
    }
}

impl Done {
    /// What these steps would do.
    fn of(steps: &[CommandBody]) -> Self {
        let mut done = Self::default();
        for step in steps {
            match step {
                CommandBody::SettleSale(_) => done.settled = true,
                CommandBody::VoidSale(_) => done.voided = true,
                CommandBody::ReviewLargeSale(review) if !review.confirmed => done.voided = true,
                _ => done.recorded = true,
            }
        }
        done
    }

    /// Returns why the step was refused.
    fn note(&mut self, outcome: &Outcome) -> Option<String> {
        match outcome {
            Outcome::Slip(slip) => match slip.result {
                SlipResult::Rejected(why) => return Some(why.to_string()),
                SlipResult::AwaitsConfirmation => self.awaits_confirmation = true,
                // A duplicate is this very command, whose first answer was lost.
                SlipResult::Accepted | SlipResult::OverQuotaRecorded | SlipResult::Duplicate => {
                    (self.recorded, self.is_over_ration) = (true, slip.over_by > 0);
                }
            },
            Outcome::Settle(settle) => match settle.refused {
                Some(why) => return Some(why.to_string()),
                None => self.settled = true,
            },
            Outcome::Void(void) => match void.refused {
                Some(why) => return Some(why.to_string()),
                None => self.voided = true,
            },
            _ => return Some("the answer of the shard does not match the command".to_owned()),
        }
        None
    }
}

fn name(kept: &KeptSale) -> Name {
    (kept.citizen.get(), kept.program, kept.sale.request_id)
}

fn is_about(step: &CommandBody, kept: &KeptSale) -> bool {
    let named = match step {
        CommandBody::RecordLateSlip(it) => (it.sale.citizen, it.request_id),
        CommandBody::SettleSale(it) => (it.citizen, it.sale_request_id),
        CommandBody::VoidSale(it) => (it.citizen, it.sale_request_id),
        CommandBody::ReviewLargeSale(it) => (it.citizen, it.request_id),
        _ => return false,
    };
    named == (kept.citizen, kept.sale.request_id)
}
