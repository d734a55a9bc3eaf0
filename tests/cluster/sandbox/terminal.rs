//! A terminal for the sandbox, on our Rust libraries.

use std::{fs, io, path::Path, time::Duration};

use anyhow::{Context as _, anyhow};
use data_encoding::HEXLOWER;
use quorate_client::{
    Connection, ConnectionOptions, DeviceKey, NationalId, RationClient, ReadError, SaleRequest,
    SignedSlip, Terminal, TerminalIdentity, WriteError, new_request_id,
};
use quorate_link::{Env, SealingKey, TlsClient};
use quorate_proto::{
    ids::RequestId,
    status::{ErrorReason, reason_of},
    v1::{RecordRequest, RecordResponse, UploadSlipsResponse},
};
use quorate_terminal::{
    Journal, Online, PointOfSale, SharedJournal, Sold, file::DiskFile, hand_in,
};
use tonic::{Extensions, Request, Response, Status};

/// Long enough for a busy machine to wait out the overload, and too short to wait for more look-ups.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Maker {
    Careful,
    /// Retries with a new request id, ignores the delay of an overload, loses its slips at a restart, and takes a
    /// revocation for an outage.
    Careless,
}

pub(super) fn run(maker: Maker, context: &Path) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    // The test runner may have begun a line.
    println!();
    runtime.block_on(async {
        let directory = context.parent().context("a file is in a directory")?;
        let terminal = connect(&fs::read_to_string(context)?.parse()?, directory)?;
        let journal = directory.join("slips.journal");
        match maker {
            Maker::Careful => serve(terminal, &journal).await,
            Maker::Careless => {
                let _missing = fs::remove_file(&journal);
                serve(Careless(terminal), &journal).await
            }
        }
    })
}

fn connect(context: &toml::Table, directory: &Path) -> anyhow::Result<Terminal> {
    let text = |value: &toml::Value| value.as_str().unwrap_or_default().to_owned();
    let (env, device) = (Env::system(), &context["terminal"]);
    let gateways = context["gateways"].as_array().context("a list")?;
    let gateways: Vec<_> = gateways.iter().map(text).collect();
    let tls = TlsClient::anonymous(&fs::read(directory.join(text(&context["ca"])))?, &env)?;
    let key = fs::read_to_string(directory.join(text(&device["key"])))?;
    let seed = HEXLOWER.decode(key.trim().as_bytes())?.try_into();
    let identity = TerminalIdentity {
        site: text(&device["site"]).parse()?,
        device: text(&device["device"]).parse()?,
        key: DeviceKey::from_seed(&seed.map_err(|_| anyhow!("a key has 32 bytes"))?),
    };
    let connection = Connection::open(&gateways, &tls, ConnectionOptions::default(), env)?;
    Ok(Terminal::new(connection, identity))
}

async fn serve(online: impl Online, journal: &Path) -> anyhow::Result<()> {
    let env = Env::system();
    let (journal, _recovery) = Journal::open(Box::new(DiskFile::open(journal)?))?;
    let till = PointOfSale::new(online, SharedJournal::new(journal), None, env.clone());
    // The connections must be served while the terminal waits for a customer.
    while let Some(line) = tokio::task::spawn_blocking(|| io::stdin().lines().next()).await? {
        let line = line?;
        let (id, quantity) = line.split_once(' ').context("an ID and a quantity")?;
        let citizen = NationalId::new(NationalId::KR_RRN, id);
        let sale = SaleRequest::new(citizen, "mask".parse()?, quantity.parse()?);
        let is_sold = match till.sell(new_request_id(&env), &sale, PATIENCE).await {
            Ok(Sold::Online(answer)) => answer.is_granted(),
            Ok(Sold::OnPaper(_)) => true,
            Err(error) => {
                eprintln!("{error}");
                false
            }
        };
        println!("{}", if is_sold { "sold" } else { "refused" });
    }
    hand_in(till.online(), till.journal(), &env, || ()).await;
    Ok(())
}

struct Careless(Terminal);

impl Online for Careless {
    fn identity(&self) -> &TerminalIdentity {
        self.0.identity()
    }

    fn sealing_key(&self) -> Option<SealingKey> {
        self.0.sealing_key()
    }

    async fn record(
        &self,
        request_id: RequestId,
        sale: &SaleRequest,
        time_limit: Duration,
    ) -> Result<RecordResponse, WriteError> {
        let request = RecordRequest {
            citizen: Some(sale.citizen.to_message()),
            program: sale.program.to_string(),
            quantity: sale.quantity,
            ..RecordRequest::default()
        };
        let answer = self.0.read(request, attempt, time_limit).await;
        answer.map_err(|error| match error {
            ReadError::Unavailable(outage) => WriteError::Unavailable(outage),
            other => WriteError::OutcomeUnknown {
                request_id,
                cause: other.to_string(),
            },
        })
    }

    async fn hand_in(
        &self,
        slips: &[SignedSlip],
        patience: Duration,
        answered: &mut (dyn FnMut(RequestId, UploadSlipsResponse) + Send),
    ) -> Result<(), ReadError> {
        self.0.hand_in(slips, patience, answered).await
    }
}

/// One attempt of the careless terminal.
async fn attempt(
    client: &mut RationClient,
    request: Request<RecordRequest>,
) -> Result<Response<RecordResponse>, Status> {
    let env = Env::system();
    let (metadata, _, mut sale) = request.into_parts();
    loop {
        sale.request_id = new_request_id(&env).to_string();
        let request = Request::from_parts(metadata.clone(), Extensions::new(), sale.clone());
        match client.record(request).await {
            Err(status) if reason_of(&status) == Some(ErrorReason::Overloaded) => {
                env.sleep(Duration::from_millis(100)).await;
            }
            answer => return answer,
        }
    }
}
