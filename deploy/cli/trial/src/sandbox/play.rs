//! Plays the scenes: sends customers to the counter, arms their faults, and reads the ledger at the end.

use quorate_client::{
    AdminClient, NationalId, ReadError, SaleRequest, Terminal, TerminalIdentity, new_request_id,
};
use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::{
    admin::{
        HelpDeskGuards, ListCitizenSalesRequest, RevokeDeviceRequest, SetHelpDeskGuardsRequest,
    },
    ids::SiteCode,
    status::ErrorReason,
};
use quorate_workload::people::Population;

use super::{
    counter::{Counter, Stop},
    faults::{Fault, Loss, SettlementFault},
    front::Front,
    limits,
    scene::Scene,
    transcript::{Customer, Transcript, Visit},
    wish::Wish,
};
use crate::local_cluster::checklist::Checklist;

/// The same in every run, so that two reports can be compared.
const CUSTOMERS: Population = Population::new(1);

/// One run against one terminal.
pub(super) struct Play {
    front: Front,
    counter: Counter,
    /// The sandbox's own way to the cluster, which does not pass the front.
    cluster: CliContext,
    /// Whether the terminal has a session, and its last customer got a decision online.
    is_online: bool,
    /// The site at which customers use up their ration, and the steps of that ration.
    elsewhere: SiteCode,
    units_elsewhere: u32,
}

impl Play {
    pub(super) const fn new(
        front: Front,
        counter: Counter,
        cluster: CliContext,
        elsewhere: SiteCode,
    ) -> Self {
        Self {
            front,
            counter,
            cluster,
            is_online: false,
            elsewhere,
            units_elsewhere: 0,
        }
    }

    pub(super) async fn run(
        mut self,
        scenes: &[Scene],
        checklist: &Checklist,
    ) -> Result<Transcript, Failure> {
        let stopped_by = match self.play_all(scenes, checklist).await {
            Ok(()) => None,
            Err(Stop::Terminal(why)) => Some(why),
            Err(Stop::Sandbox(failure)) => return Err(failure),
        };
        self.front.close_all();
        let mut transcript = self.front.transcript().clone();
        transcript.stopped_by = stopped_by;
        // A terminal that is slow to return online gets more customers than an operator may look up in a day.
        let unlimited = SetHelpDeskGuardsRequest {
            guards: Some(HelpDeskGuards::default()),
        };
        self.cluster
            .change(unlimited, AdminClient::set_help_desk_guards)
            .await?;
        for visit in &mut transcript.visits {
            visit.units_recorded = self.units_recorded(visit).await?;
        }
        Ok(transcript)
    }

    async fn play_all(&mut self, scenes: &[Scene], checklist: &Checklist) -> Result<(), Stop> {
        for scene in scenes {
            self.until_online().await?;
            self.play(*scene).await?;
            checklist.done(&format!("played {scene}"));
        }
        // A revoked device cannot upload.
        if !scenes.contains(&Scene::Revocation) {
            self.collect_slips().await?;
        }
        Ok(())
    }

    async fn play(&mut self, scene: Scene) -> Result<(), Stop> {
        let lose = |loss| Some(Fault::Lose(loss));
        let of_settlement = |fault| Some(Fault::Settlement(fault));
        if scene.begins_elsewhere() {
            self.buy_elsewhere().await?;
        }
        match scene {
            Scene::Sale | Scene::Denial => self.visit(scene, None).await,
            Scene::LostAnswer => {
                self.visit(scene, lose(Loss::Connection)).await?;
                self.until_online().await?;
                self.visit(scene, lose(Loss::Outcome)).await
            }
            Scene::UndoneSale => self.visit(scene, lose(Loss::Sale)).await,
            Scene::SettledSale => self.visit(scene, lose(Loss::Settled)).await,
            Scene::ExpiredSession => self.visit(scene, Some(Fault::ExpireSession)).await,
            Scene::Overload => {
                self.visit(scene, Some(Fault::Overload)).await?;
                // If the terminal has not waited, the next customer comes during the overload.
                self.until_online().await
            }
            Scene::DeadGateway => {
                let in_use = self
                    .front
                    .transcript()
                    .calls
                    .iter()
                    .rfind(|call| call.decides())
                    .copied();
                self.front.close(in_use.map_or(0, |call| call.gateway));
                self.visit(scene, None).await?;
                Ok(self.front.open_all().await?)
            }
            Scene::LookUps => self.visit(scene, Some(Fault::LimitLookups)).await,
            Scene::Outage => {
                self.visit(scene, lose(Loss::Gateways)).await?;
                self.front.close_all();
                self.visit(scene, None).await?;
                self.counter.kill().await?;
                self.front.faults().postpone_first_uploads(true);
                self.front.open_all().await?;
                self.collect_slips().await?;
                self.front.faults().postpone_first_uploads(false);
                Ok(())
            }
            Scene::LateAnswer => self.visit(scene, Some(Fault::Delay)).await,
            Scene::OfflineRefusal => self.return_in_outage(scene, 0).await,
            Scene::OfflineLimit => {
                self.return_in_outage(scene, self.wish().sales_in_ration() - 1)
                    .await
            }
            Scene::LostSettlement => {
                self.visit(scene, of_settlement(SettlementFault::Outage))
                    .await?;
                self.counter.kill().await?;
                self.front.open_all().await?;
                self.collect_slips().await
            }
            Scene::LateSettlement => {
                self.visit(scene, of_settlement(SettlementFault::TooLate))
                    .await?;
                self.collect_slips().await
            }
            Scene::Revocation => {
                self.collect_slips().await?;
                self.until_online().await?;
                self.revoke().await?;
                self.visit(scene, None).await?;
                self.front.close_all();
                self.visit(scene, None).await
            }
        }
    }

    /// Sends a new customer to the counter.
    async fn visit(&mut self, scene: Scene, fault: Option<Fault>) -> Result<(), Stop> {
        let (customer, id) = self.next_customer();
        let visit = Visit {
            customer,
            id: id.clone(),
            scene,
            is_offline: self.front.is_closed(),
            served: None,
            units_recorded: 0,
        };
        self.front.transcript().visits.push(visit);
        if let Some(fault) = fault {
            self.front.faults().arm(customer, fault);
        }
        let wish = self.wish();
        let served = self.counter.serve(&id, wish).await?;
        self.front.faults().end_visit();
        let mut transcript = self.front.transcript();
        transcript.visits[customer.0].served = Some(served);
        self.is_online = transcript
            .decision(&transcript.visits[customer.0])
            .is_some();
        Ok(())
    }

    /// A new customer comes, and returns in an outage: so many times before the terminal is killed, and once after that.
    async fn return_in_outage(&mut self, scene: Scene, before_kill: u32) -> Result<(), Stop> {
        let (customer, id) = self.next_customer();
        self.visit(scene, None).await?;
        self.front.close_all();
        let (wish, mut returns) = (self.wish(), Vec::new());
        for earlier in 0..=before_kill {
            if earlier == before_kill {
                self.counter.kill().await?;
            }
            returns.push((customer, self.counter.serve(&id, wish).await?));
        }
        self.front.transcript().returns.extend(returns);
        self.front.open_all().await?;
        self.is_online = false;
        self.counter.hand_in().await
    }

    fn wish(&self) -> Wish {
        self.front.transcript().wish
    }

    fn next_customer(&self) -> (Customer, String) {
        let index = self.front.transcript().visits.len();
        (Customer(index), CUSTOMERS.number(index as u64).to_text())
    }

    /// Sends ordinary customers until one is served online. A terminal that believes in an outage would not meet the next fault.
    async fn until_online(&mut self) -> Result<(), Stop> {
        let env = self.cluster.env.clone();
        let give_up = env.monotonic() + limits::RECOVERY_TIME_MAX;
        let mut customers = 0;
        while !self.is_online {
            if customers >= limits::RECOVERY_CUSTOMERS_MIN && env.monotonic() > give_up {
                return Err(Stop::Terminal(format!(
                    "the terminal served none of {customers} customers online, although both gateways were there"
                )));
            }
            if customers > 0 {
                env.sleep(limits::RECOVERY_PAUSE).await;
            }
            self.visit(Scene::Sale, None).await?;
            customers += 1;
        }
        Ok(())
    }

    /// Asks for the slips of the paper sales since the last time, until all are decided.
    async fn collect_slips(&mut self) -> Result<(), Stop> {
        for round in 0..limits::UPLOAD_ROUNDS_MAX {
            // The settlement of an online sale may wait, too.
            let may_settle = round == 0 && self.wish() == Wish::Fuel;
            if !may_settle && !awaits_slips(&self.front.transcript()) {
                break;
            }
            self.counter.hand_in().await?;
            self.is_online = false;
        }
        let mut transcript = self.front.transcript();
        transcript.visits_settled = transcript.visits.len();
        Ok(())
    }

    /// The next customer buys at another site until that is denied.
    async fn buy_elsewhere(&mut self) -> Result<(), Failure> {
        let identity = TerminalIdentity {
            site: self.elsewhere,
            ..self.cluster.file.terminal()?
        };
        let elsewhere = Terminal::new(self.cluster.connection()?, identity);
        let citizen = NationalId::new(NationalId::KR_RRN, &self.next_customer().1);
        let sale = SaleRequest::new(citizen, self.cluster.program(None)?, limits::QUANTITY);
        self.units_elsewhere = 0;
        loop {
            let request_id = new_request_id(&self.cluster.env);
            let recorded = elsewhere.record(request_id, &sale, limits::CALL_TIME_MAX);
            if !recorded.await?.is_granted() {
                return Ok(());
            }
            self.units_elsewhere += limits::QUANTITY * self.wish().decimals().steps_per_unit();
        }
    }

    /// Revokes the terminal's device, and waits until the gateway refuses its sessions.
    async fn revoke(&self) -> Result<(), Failure> {
        let (device, env) = (self.cluster.terminal()?, &self.cluster.env);
        device.log_in(limits::CALL_TIME_MAX).await?;
        let request = RevokeDeviceRequest {
            site_code: device.site().to_string(),
            device_id: device.device().to_string(),
            reason: "played by the sandbox".to_owned(),
        };
        self.cluster
            .change(request, AdminClient::revoke_device)
            .await?;
        let give_up = env.monotonic() + limits::CALL_TIME_MAX;
        while env.monotonic() < give_up {
            match device.stock(limits::CALL_TIME_MAX).await {
                Ok(_) => env.sleep(limits::POLL_INTERVAL).await,
                Err(ReadError::Rejected(it)) if it.reason == Some(ErrorReason::DeviceRevoked) => {
                    return Ok(());
                }
                Err(error) => return Err(error.into()),
            }
        }
        Err(Failure::unexpected(
            "the gateway still accepts the revoked device",
        ))
    }

    async fn units_recorded(&self, visit: &Visit) -> Result<u32, Failure> {
        let request = ListCitizenSalesRequest {
            citizen: Some(NationalId::new(NationalId::KR_RRN, &visit.id).to_message()),
            program: self.cluster.program(None)?.to_string(),
        };
        let (operator, method) = (self.cluster.operator()?, AdminClient::list_citizen_sales);
        let mut pages = operator
            .pages(request, method, limits::CALL_TIME_MAX)
            .await?;
        let mut units = 0;
        while let Some(page) = pages.next().await? {
            let standing = page.purchases.iter().filter(|it| it.voided_at.is_none());
            units += standing
                .map(|purchase| self.wish().steps(purchase))
                .sum::<u32>();
        }
        if visit.scene.begins_elsewhere() {
            units = units.saturating_sub(self.units_elsewhere);
        }
        Ok(units)
    }
}

fn awaits_slips(transcript: &Transcript) -> bool {
    let unsettled = &transcript.visits[transcript.visits_settled..];
    unsettled.iter().any(|visit| transcript.awaits_slip(visit))
}
