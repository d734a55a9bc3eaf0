//! A portal that registers many holders, and checks that each has exactly one valid card.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{Context, NationalId, SaleRequest, Terminal};
use quorate_link::{ChannelOptions, Env, IntegrationRole, TlsClient, certs::GATEWAY_SERVER_NAME};
use quorate_proto::{
    status::{ErrorReason, reason_of, retry_after_of},
    v1::{
        CitizenId, DenialDetail, GetCardRequest, HolderCard, RegisterHolderRequest,
        RegistrationResponse, ReplaceLostCardRequest, registration_client::RegistrationClient,
    },
};
use tonic::{Response, Status, transport::Channel};

use crate::{cluster::Cluster, scheme::give_card_keys};

/// The id of the program that [`Portal::open`] adds. A holder without a row may buy too, so sales need no registration.
pub const PROGRAM: &str = "pass";

const PROGRAM_FILE: &str = r#"
id: pass
time_zone: Asia/Colombo
id_schemes: [{name: PLATE, shapes: ["9{10}"]}]
cards: optional
unit: L
products: [{id: petrol, name: Petrol}]
classes: [car, van, bus]
rules:
- id: first
  from: 2020-01-01T00:00
  largest_sale: 100
  allow:
  - {for: [car, van, bus], amount: 1000, per: week}
  - {for: [other], amount: 100, per: week}
"#;

/// As many calls as a gateway serves at once.
pub const CALLS_AT_ONCE: usize = 64;

/// One holder in so many loses their first card.
const LOST_EVERY: u64 = 10;

const CALL_TIME_MAX: Duration = Duration::from_secs(90);

/// A portal that may register cars and vans.
pub struct Portal {
    /// For calls that are not repeated.
    pub client: RegistrationClient<Channel>,
    env: Env,
}

/// The cards that a portal has given one holder.
#[derive(Debug)]
pub struct Given {
    holder: u64,
    valid: HolderCard,
    lost: Option<HolderCard>,
}

impl Portal {
    /// Adds the program to a cluster, and allows the portal.
    ///
    /// # Errors
    /// A step fails.
    pub async fn open(cluster: &mut Cluster) -> Result<Self> {
        give_card_keys(cluster).await?;
        let file = cluster.path("pass.yaml");
        fs::write(&file, PROGRAM_FILE)?;
        let (cli, file) = (cluster.cli(), file.to_string_lossy());
        cli.run(0, &["admin", "program", "apply", &file, "--now"])?;
        let allow = "admin portal allow registration --program pass --classes car,van";
        cli.run(0, &Vec::from_iter(allow.split(' ')))?;
        Self::connect(cluster).await
    }

    /// Connects with the certificate of the system `registration`.
    ///
    /// # Errors
    /// The first gateway cannot be reached.
    pub async fn connect(cluster: &Cluster) -> Result<Self> {
        let context = Context::read(cluster.integration(IntegrationRole::Registration)?)?;
        let tls = TlsClient::new(&context.operator()?, &cluster.env)?;
        let (gateway, options) = (&context.value.gateways[0], ChannelOptions::default());
        let channel = tls.connect(gateway, GATEWAY_SERVER_NAME, options).await?;
        Ok(Self {
            client: RegistrationClient::new(channel),
            env: cluster.env.clone(),
        })
    }

    /// Registers a holder in a class.
    ///
    /// # Errors
    /// The call is refused, or has no answer in time. The same holds for the next two.
    pub async fn register(&self, holder: u64, class: &str) -> Result<RegistrationResponse, Status> {
        let request = registration(holder, class);
        self.repeat(async |mut client| client.register_holder(request.clone()).await)
            .await
    }

    /// Asks for a holder's card.
    ///
    /// # Errors
    /// See [`Self::register`].
    pub async fn card(&self, holder: u64) -> Result<RegistrationResponse, Status> {
        let mut request = GetCardRequest::default();
        (request.citizen, request.program) = (Some(citizen(holder)), PROGRAM.to_owned());
        self.repeat(async |mut client| client.get_card(request.clone()).await)
            .await
    }

    /// Replaces a holder's card.
    ///
    /// # Errors
    /// See [`Self::register`].
    pub async fn replace(&self, holder: u64, serial: u32) -> Result<RegistrationResponse, Status> {
        let mut request = ReplaceLostCardRequest::default();
        (request.citizen, request.program) = (Some(citizen(holder)), PROGRAM.to_owned());
        request.lost_serial = Some(serial);
        self.repeat(async |mut client| client.replace_lost_card(request.clone()).await)
            .await
    }

    /// Registers these holders, and replaces the cards of some.
    ///
    /// # Errors
    /// A holder gets no card.
    pub async fn serve(&self, holders: impl Iterator<Item = u64>) -> Result<Vec<Given>> {
        let serve = async |holder: u64| {
            let registered = self.register(holder, "car").await?;
            let (mut valid, mut lost) = (registered.card.context("no card")?, None);
            if holder.is_multiple_of(LOST_EVERY) {
                let next = self.replace(holder, valid.serial).await?.card;
                lost = Some(std::mem::replace(&mut valid, next.context("no card")?));
            }
            Ok(Given {
                holder,
                valid,
                lost,
            })
        };
        let served = stream::iter(holders).map(serve);
        served.buffer_unordered(CALLS_AT_ONCE).try_collect().await
    }

    /// Checks that each holder has their class, can buy with the last card that they got, and cannot buy with the lost one.
    ///
    /// # Errors
    /// Names a holder for whom that is not so.
    pub async fn check(&self, given: &[Given], terminal: &Terminal) -> Result<()> {
        let verdict = async |card: &HolderCard| {
            let sale = SaleRequest::new(NationalId::new("CARD", &*card.text), PROGRAM.parse()?, 1);
            anyhow::Ok(terminal.check(&sale, CALL_TIME_MAX).await?)
        };
        let check = async |given: &Given| {
            let holder = given.holder;
            let card = self.card(holder).await?.card;
            ensure!(card.as_ref() == Some(&given.valid), "{holder} has {card:?}");
            let replacements = u32::from(given.lost.is_some());
            ensure!(given.valid.serial == replacements, "{given:?}");
            let granted = verdict(&given.valid).await?;
            ensure!(granted.is_granted(), "{holder}: {granted:?}");
            if let Some(lost) = &given.lost {
                let detail = verdict(lost).await?.detail();
                ensure!(detail == DenialDetail::CardNotValid, "{holder}: {detail:?}");
            }
            Ok(())
        };
        let checked = stream::iter(given).map(check);
        checked.buffer_unordered(CALLS_AT_ONCE).try_collect().await
    }

    /// Repeats a call as the contract says.
    ///
    /// # Errors
    /// See [`Self::register`].
    pub async fn repeat(
        &self,
        call: impl AsyncFn(
            RegistrationClient<Channel>,
        ) -> Result<Response<RegistrationResponse>, Status>,
    ) -> Result<RegistrationResponse, Status> {
        let deadline = self.env.monotonic() + CALL_TIME_MAX;
        loop {
            let status = match call(self.client.clone()).await {
                Ok(answer) => return Ok(answer.into_inner()),
                Err(status) => status,
            };
            let is_unknown = reason_of(&status) == Some(ErrorReason::OutcomeUnknown);
            match retry_after_of(&status).or(is_unknown.then_some(Duration::ZERO)) {
                Some(delay) if self.env.monotonic() < deadline => self.env.sleep(delay).await,
                _ => return Err(status),
            }
        }
    }
}

/// The invented number plate of a holder.
#[must_use]
pub fn plate(holder: u64) -> String {
    (3_141_592_653 + holder).to_string()
}

/// The request that registers a holder in a class.
#[must_use]
pub fn registration(holder: u64, class: &str) -> RegisterHolderRequest {
    let mut request = RegisterHolderRequest::default();
    (request.citizen, request.program) = (Some(citizen(holder)), PROGRAM.to_owned());
    class.clone_into(&mut request.holder_class);
    request
}

fn citizen(holder: u64) -> CitizenId {
    CitizenId {
        scheme: "PLATE".to_owned(),
        number: plate(holder),
    }
}
