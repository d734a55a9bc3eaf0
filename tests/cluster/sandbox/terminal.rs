//! A terminal for the sandbox, on our Rust libraries.

#[path = "../../../gateway/terminal/examples/counter.rs"]
mod counter;
#[path = "../../../gateway/terminal/examples/pump.rs"]
mod pump;

use std::{fs, io, path::Path, time::Duration};

use anyhow::{Context as _, anyhow};
use quorate_client::{
    Context, NationalId, Order, RationClient, ReadError, SaleRequest, SignedSlip, Terminal,
    TerminalIdentity, WriteError, block_on, new_request_id,
};
use quorate_link::{Env, SealingKey};
use quorate_proto::{
    ids::RequestId,
    status::{ErrorReason, reason_of},
    v1::{RecordRequest, RecordResponse, UploadSlipsResponse},
};
use quorate_terminal::{Online, PointOfSale, SharedJournal, Sold};
use tonic::{Extensions, Request, Response, Status};

/// Long enough for a busy machine to wait out the overload, and too short to wait for more look-ups.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Maker {
    /// The example of `quorate-terminal`.
    Careful,
    /// Retries with a new request id, ignores the delay of an overload, loses its slips at a restart, and takes a
    /// revocation for an outage.
    Careless,
    /// The pump among the examples.
    Pump,
}

pub(super) fn run(maker: Maker, context: &Path) -> anyhow::Result<()> {
    // The test runner may have begun a line.
    println!();
    match maker {
        Maker::Careful => counter::main().map_err(|error| anyhow!("{error}")),
        Maker::Pump => pump::main().map_err(|error| anyhow!("{error}")),
        Maker::Careless => block_on(serve_carelessly(&Context::read(context)?)),
    }
}

async fn serve_carelessly(context: &Context) -> anyhow::Result<()> {
    let env = Env::system();
    let _missing = fs::remove_file(context.journal()?);
    let journal = SharedJournal::open(context.journal()?)?;
    let till = PointOfSale::new(
        Careless(context.open_terminal()?),
        journal,
        None,
        env.clone(),
    );
    for line in io::stdin().lines() {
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
    till.hand_in().await;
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

    async fn record_order(
        &self,
        request_id: RequestId,
        Order { sale, .. }: &Order,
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
