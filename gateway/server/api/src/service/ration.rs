//! Check, record, void, settle and list, and the wait of a terminal that was rejected.

use quorate_gateway_access::{
    admission::{Caller, Kind},
    auth::take_id,
    errors,
    quota::LookupKind,
};
use quorate_gateway_router::dispatch::Answered;
use quorate_link::ClearId;
use quorate_proto::{
    command::{CommandBody, RecordSale, VoidSale},
    ids::RequestId,
    outcome::{RecordOutcome, VoidOutcome},
    query::{Page, Query},
    sale::{Sale, SaleRequest, Verdict, VoidBy},
    status::ErrorReason,
    time::timestamp,
    v1::{
        self, CheckRequest, CheckResponse, ListSalesRequest, ListSalesResponse, RecordRequest,
        RecordResponse, SealedCitizen, VoidRequest, VoidResponse, WaitForCapacityRequest,
        WaitForCapacityResponse, ration_server::Ration,
    },
};
use tonic::{Request, Response, Status};

use super::{Services, Shared, settle};
use crate::{answers, parse, rule_periods};

#[tonic::async_trait]
impl Ration for Services {
    async fn check(
        &self,
        mut request: Request<CheckRequest>,
    ) -> Result<Response<CheckResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let buyer = take_buyer(&mut request.get_mut().proxy);
        let shared = &*self.shared;
        let call = shared.terminal_call(&request).await?;
        let request = request.into_inner();
        let person = shared
            .look_up(&call, LookupKind::Read, id, &request.program)
            .await?;
        person.refuse_mistyped()?;
        let proxy = shared
            .auth
            .proxy(request.proxy.as_ref(), buyer, person.record.program)?;
        let sale = shared.sale_request(&person, (&request).into(), proxy, call.session.site);
        let sale = sale.map_err(parse::wrong_lines)?;

        let query = |citizen| Query::Check(sale.of(citizen));
        let verdict = shared.read_about(&person, query, call.deadline).await;
        let verdict: Answered<Verdict> = verdict.inspect_err(|_| {
            let (session, kind) = (&call.session, LookupKind::Read);
            shared.lookups.give_back(session, kind, sale.citizen);
        })?;
        let denial = verdict.answer.denied.map_or(0, i32::from);
        shared.metrics.check_verdicts.add(denial);
        let reader = shared.reader(sale.program, Some(sale.site.code));
        let verdict = shared.verdict(verdict, &sale, &reader, &person.warnings);
        Ok(Response::new(CheckResponse {
            verdict: Some(verdict),
        }))
    }

    async fn record(
        &self,
        mut request: Request<RecordRequest>,
    ) -> Result<Response<RecordResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let buyer = take_buyer(&mut request.get_mut().proxy);
        let shared = &*self.shared;
        let call = shared.terminal_call(&request).await?;
        let request = request.into_inner();
        let request_id = parse::request_id("request_id", &request.request_id)?;
        let person = shared
            .look_up(&call, LookupKind::Sale, id, &request.program)
            .await?;
        person.refuse_mistyped()?;
        let _undecided = shared.lookups.undecided_sale(&call.session);
        let proxy = shared
            .auth
            .proxy(request.proxy.as_ref(), buyer, person.record.program)?;
        let sale = shared.sale_request(&person, (&request).into(), proxy, call.session.site);
        let sale = sale.map_err(parse::wrong_lines)?;

        let command = |citizen| {
            let sale = sale.of(citizen);
            CommandBody::RecordSale(RecordSale { request_id, sale })
        };
        let recorded = shared
            .write_about(&person, command, request_id, call.deadline)
            .await;
        let recorded: Answered<RecordOutcome> = recorded.inspect_err(|_| {
            let (session, kind) = (&call.session, LookupKind::Sale);
            shared.lookups.give_back(session, kind, sale.citizen);
        })?;
        let RecordOutcome {
            verdict,
            repeated,
            undone_at_ms,
            settlement,
        } = recorded.answer;
        if !repeated {
            let denial = verdict.denied.map_or(0, i32::from);
            shared.metrics.sale_verdicts.add(denial);
        }
        if verdict.denied.is_none() && undone_at_ms.is_none() {
            match repeated {
                false => shared.lookups.served(&call.session, sale.citizen),
                // The old answer says nothing new, but one sale must not pay for any number of look-ups.
                true => shared
                    .lookups
                    .give_back(&call.session, LookupKind::Sale, sale.citizen),
            }
        }
        let verdict = Answered {
            answer: verdict,
            position: recorded.position,
        };
        let reader = shared.reader(sale.program, Some(sale.site.code));
        let verdict = shared.verdict(verdict, &sale, &reader, &person.warnings);
        let mut response = RecordResponse {
            verdict: Some(verdict),
            request_id: request_id.to_string(),
            repeated_answer: repeated,
            undone_at: undone_at_ms.map(timestamp),
            ..RecordResponse::default()
        };
        if let Some(settlement) = settlement {
            answers::add_settlement(&mut response, &settlement, &sale, &reader);
        }
        Ok(Response::new(response))
    }

    async fn void(
        &self,
        mut request: Request<VoidRequest>,
    ) -> Result<Response<VoidResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let shared = &*self.shared;
        let call = shared.terminal_call(&request).await?;
        let request = request.into_inner();
        let request_id = parse::request_id("request_id", &request.request_id)?;
        let sale_request_id = parse::request_id("sale_request_id", &request.sale_request_id)?;
        let id = shared.typed_or_sealed(id, request.sealed_citizen, sale_request_id)?;
        let person = shared
            .look_up(&call, LookupKind::Sale, id, &request.program)
            .await?;

        let command = |citizen| {
            CommandBody::VoidSale(VoidSale {
                request_id,
                citizen,
                program: person.record.program,
                sale_request_id,
                by: VoidBy::Site(call.session.site.code),
                claims: person.claims,
            })
        };
        let voided = shared
            .write_about(&person, command, request_id, call.deadline)
            .await;
        let voided: Answered<VoidOutcome> = voided.inspect_err(|_| {
            let (session, kind) = (&call.session, LookupKind::Sale);
            shared.lookups.give_back(session, kind, person.citizen);
        })?;
        shared.lookups.undone(&call.session, person.citizen);
        let reader = shared.reader(person.record.program, Some(call.session.site.code));
        Ok(Response::new(answers::voided(voided, &reader, request_id)))
    }

    async fn settle(
        &self,
        mut request: Request<v1::SettleRequest>,
    ) -> Result<Response<v1::SettleResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let shared = &*self.shared;
        let call = shared.terminal_call(&request).await?;
        let request = request.into_inner();
        let ids = settle::Ids::read(&request.request_id, &request.sale_request_id)?;
        let id = shared.typed_or_sealed(id, request.sealed_citizen, ids.sale)?;
        let (session, kind) = (&call.session, LookupKind::Sale);
        let person = shared.look_up(&call, kind, id, &request.program).await?;
        let _undecided = shared.lookups.undecided_sale(session);

        let by = VoidBy::Site(session.site.code);
        let settled = settle::settle(shared, &person, ids, &request.lines, by, call.deadline).await;
        match &settled {
            // Another terminal of the site may have made the sale, so that this one had to find it first.
            Ok(answer) if answer.settled && !answer.repeated_answer => {
                shared.lookups.served(session, person.citizen);
            }
            // Only an answer about a sale that this site has not made could serve to look people up.
            Ok(answer) if answer.lines.is_empty() => {}
            _ => shared.lookups.give_back(session, kind, person.citizen),
        }
        settled.map(Response::new)
    }

    async fn list_sales(
        &self,
        mut request: Request<ListSalesRequest>,
    ) -> Result<Response<ListSalesResponse>, Status> {
        let id = take_id(&mut request.get_mut().citizen);
        let shared = &*self.shared;
        let call = shared.terminal_call(&request).await?;
        let request = request.into_inner();
        let kind = if request.for_paper_list {
            LookupKind::PaperList
        } else {
            LookupKind::Read
        };
        let person = shared.look_up(&call, kind, id, &request.program).await?;

        let query = |citizen| Query::Sales {
            citizen,
            program: person.record.program,
            after: Vec::new(),
        };
        let sales = shared.read_about(&person, query, call.deadline).await;
        let mut sales: Answered<Page<Sale>> = sales.inspect_err(|_| {
            shared
                .lookups
                .give_back(&call.session, kind, person.citizen);
        })?;
        if request.for_paper_list {
            let own_site = call.session.site.code;
            sales.answer.rows.retain(|sale| sale.site.code == own_site);
        }
        let reader = shared.reader(person.record.program, Some(call.session.site.code));
        Ok(Response::new(ListSalesResponse {
            purchases: answers::purchases(&sales.answer.rows, &reader),
            incomplete: !sales.answer.next.is_empty(),
            position: Some(sales.position),
            warnings: person.warnings.into_iter().map(i32::from).collect(),
        }))
    }

    async fn get_rules(
        &self,
        request: Request<v1::GetRulesRequest>,
    ) -> Result<Response<v1::GetRulesResponse>, Status> {
        let shared = &*self.shared;
        let call = shared.terminal_call(&request).await?;
        let site = call.session.site;
        let map = shared.shard_map(call.deadline).await?;
        let program = parse::program(&map, &request.get_ref().program)?;
        // Only shards know the time of the ledger.
        let found = super::stock::find(shared, site.code, call.deadline).await?;
        let now_ms = found.answer.now_ms;
        Ok(Response::new(v1::GetRulesResponse {
            periods: rule_periods::from_today(program, site.site_type, now_ms),
            read_at: Some(timestamp(now_ms)),
        }))
    }

    async fn wait_for_capacity(
        &self,
        request: Request<WaitForCapacityRequest>,
    ) -> Result<Response<WaitForCapacityResponse>, Status> {
        let shared = &*self.shared;
        let call = shared.terminal_call(&request).await?;
        let caller = Caller::new(&call.session, Kind::Sale);
        shared
            .admission
            .wait_for_capacity(caller, call.deadline)
            .await?;
        Ok(Response::new(WaitForCapacityResponse {}))
    }
}

impl Shared {
    /// A verdict for a terminal, which also needs to know what holds in an outage.
    fn verdict(
        &self,
        verdict: Answered<Verdict>,
        sale: &SaleRequest,
        reader: &answers::Reader,
        warnings: &[v1::Warning],
    ) -> v1::Verdict {
        let map = self.shards.directory.view();
        let program = map.as_ref().and_then(|map| map.program(&sale.program));
        let allowances =
            program.map(|it| answers::allowances(&verdict.answer, sale.claims.birth_year, it));
        v1::Verdict {
            allowances: allowances.unwrap_or_default(),
            ..answers::verdict(verdict, sale.lines(), reader, warnings)
        }
    }

    /// The ID of a request about an earlier sale: as it was typed, or else as the terminal has sealed it for that sale.
    fn typed_or_sealed(
        &self,
        typed: Option<ClearId>,
        sealed: Option<SealedCitizen>,
        sale_request_id: RequestId,
    ) -> Result<Option<ClearId>, Status> {
        let Some(SealedCitizen {
            sealing_key_id,
            sealed,
        }) = sealed.filter(|_| typed.is_none())
        else {
            return Ok(typed);
        };
        let opened = self
            .auth
            .open_sealed(&sealing_key_id, &sealed, sale_request_id);
        let invalid =
            |why| errors::wrong_field(ErrorReason::InvalidCitizenId, "sealed_citizen", why);
        opened.map(Some).map_err(invalid)
    }
}

fn take_buyer(proxy: &mut Option<v1::Proxy>) -> Option<ClearId> {
    take_id(&mut proxy.as_mut()?.buyer)
}
