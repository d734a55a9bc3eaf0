//! What an app reads about one holder. Each call asks one shard, and is in no audit log.

use std::time::Duration;

use quorate_gateway_access::{
    admission::{self, LowPriorityCaller, LowPriorityPermit},
    auth::{Person, take_id},
    errors,
};
use quorate_link::IntegrationRole;
use quorate_proto::{
    balance::BalanceAnswer,
    query::{Page, Query},
    sale::Sale,
    status::ErrorReason,
    v1::{
        GetBalanceRequest, GetBalanceResponse, HolderBalance, ListPurchasesRequest,
        ListPurchasesResponse, holders_server::Holders,
    },
};
use tonic::{Request, Response, Status};

use super::{Services, Shared};
use crate::{answers, parse};

#[tonic::async_trait]
impl Holders for Services {
    async fn get_balance(
        &self,
        mut request: Request<GetBalanceRequest>,
    ) -> Result<Response<GetBalanceResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let shared = &*self.shared;
        let (_permit, deadline) = admit(shared, &request)?;
        let person = shared
            .person(id, &request.get_ref().program, deadline)
            .await?;
        Ok(Response::new(GetBalanceResponse {
            balance: Some(balance(shared, &person, deadline).await?),
            warnings: person.warnings.into_iter().map(i32::from).collect(),
        }))
    }

    async fn list_purchases(
        &self,
        mut request: Request<ListPurchasesRequest>,
    ) -> Result<Response<ListPurchasesResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let shared = &*self.shared;
        let (_permit, deadline) = admit(shared, &request)?;
        let person = shared
            .person(id, &request.get_ref().program, deadline)
            .await?;
        if read(shared, &person, deadline).await?.is_card_refused() {
            let (reason, why) = (ErrorReason::InvalidCitizenId, "this card is blocked");
            return Err(errors::wrong_field(reason, "citizen.number", why));
        }
        let sales = sales(shared, &person, deadline).await?;
        let sites = sales.rows.iter();
        let sites = sites.filter_map(|sale| shared.snapshot.site(&sale.site.code));
        let names = sites.map(|it| (it.profile.code.to_string(), it.profile.name.to_string()));
        let reader = shared.reader(person.record.program, None);
        Ok(Response::new(ListPurchasesResponse {
            purchases: answers::purchases(&sales.rows, &reader),
            site_names: names.collect(),
            incomplete: !sales.next.is_empty(),
            warnings: person.warnings.into_iter().map(i32::from).collect(),
        }))
    }
}

/// What the holder can buy now. The app, the page for cards and the help desk all get it from here.
pub async fn balance(
    shared: &Shared,
    person: &Person,
    deadline: Duration,
) -> Result<HolderBalance, Status> {
    person.refuse_mistyped()?;
    let answer = read(shared, person, deadline).await?;
    let map = shared.shard_map(deadline).await?;
    let program = parse::program(&map, person.record.program.as_str())?;
    let site = answer.own_site.and_then(|code| shared.snapshot.site(&code));
    Ok(HolderBalance {
        own_site_name: site
            .map(|it| it.profile.name.to_string())
            .unwrap_or_default(),
        ..answers::holder_balance(&answer, program)
    })
}

/// The first page of the holder's sales, whatever card was shown.
pub async fn sales(
    shared: &Shared,
    person: &Person,
    deadline: Duration,
) -> Result<Page<Sale>, Status> {
    let query = |citizen| Query::Sales {
        citizen,
        program: person.record.program,
        after: Vec::new(),
    };
    Ok(shared.read_about(person, query, deadline).await?.answer)
}

async fn read(
    shared: &Shared,
    person: &Person,
    deadline: Duration,
) -> Result<BalanceAnswer, Status> {
    let query = |citizen| Query::Balance(person.query(citizen));
    Ok(shared.read_about(person, query, deadline).await?.answer)
}

/// Returns the permit, and the deadline by the monotonic clock. An ID that is not valid uses up the budget too.
fn admit<T>(
    shared: &Shared,
    request: &Request<T>,
) -> Result<(LowPriorityPermit, Duration), Status> {
    let system = shared.auth.integration(request, IntegrationRole::Holders)?;
    let deadline = shared.admission.deadline(request, admission::TERMINAL)?;
    let reader = LowPriorityCaller::App(&system.name);
    Ok((
        shared
            .admission
            .admit_low_priority(reader, &shared.metrics)?,
        deadline,
    ))
}
