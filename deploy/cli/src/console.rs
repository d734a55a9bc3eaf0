//! `quorate console`: a page on this machine in which an operator sees the cluster, and can change it.
//!
//! The page calls the methods of the operators' contract, in JSON; this program adds the operator's certificate. Without
//! `--allow-changes`, it calls only methods that change nothing. With `--config`, it serves the page to staff instead ([`staff`]).

mod audit_log;
mod card;
mod examples;
mod holder;
mod limits;
mod oversight;
mod overview;
mod pages;
mod programs;
mod report;
mod runbooks;
mod sites;
mod staff;
mod statements;
mod unsettled;
mod workbook;

use std::{collections::BTreeMap, io, path::PathBuf, sync::Arc};

use clap::Args;
use futures_util::FutureExt as _;
use prost::Name;
use quorate_client::{AdminClient, AdminError, Operator, Pages, Rpc, Streaming};
use quorate_common::{
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    process,
    ui::{
        json,
        output::{Output, Style},
    },
};
use quorate_console::page::{Calls, Console};
use quorate_link::{Env, Role, Staff, TlsMaterial, certs::Certificate};
use quorate_proto::time::parse_date;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use audit_log::AuditLog;
use overview::Recent;

use crate::{
    erased::{self, Source},
    rows::RowFormat,
};

#[derive(Args, Debug)]
pub(crate) struct ConsoleArgs {
    /// Let the page change the cluster; it shows the plan of each change first, and asks
    #[arg(long)]
    allow_changes: bool,

    /// Where the page is served on this machine [default: any free port]
    #[arg(
        long,
        value_name = "PORT",
        default_value_t = 0,
        hide_default_value = true
    )]
    port: u16,

    /// Serve the page to staff who sign in at the organisation's OpenID Connect provider, as this file says
    #[arg(long, value_name = "FILE", conflicts_with_all = ["allow_changes", "port"])]
    config: Option<PathBuf>,

    /// End when this process, which must be the parent, ends
    #[arg(long, value_name = "PID", hide = true)]
    parent: Option<u32>,
}

impl ConsoleArgs {
    /// Whether it runs as a server for many people.
    pub(crate) const fn is_for_staff(&self) -> bool {
        self.config.is_some()
    }
}

pub(crate) async fn run(
    args: ConsoleArgs,
    common: &CommonOptions,
    output: Output,
    env: Env,
) -> Result<Exit, Failure> {
    process::end_with_parent(args.parent)?;
    let shutdown = process::shutdown_signal()?;
    if let Some(config) = &args.config {
        return staff::run(config, common, output, env, shutdown).await;
    }
    let context = CliContext::new(common, output, env.clone())?;
    let desk = Arc::new(Desk::new(context, args.allow_changes)?);
    let opened = Console::open(args.port, env).await;
    let console = opened.map_err(|error| cannot_listen(args.port, &error))?;
    let address = console.address();
    let line =
        json!({ "ready": "console", "address": address, "allows_changes": args.allow_changes });
    output.print(&line, |painter| {
        let address = painter.paint(Style::Strong, &address);
        format!("open this address; it works once, in one browser:\n{address}")
    })?;
    let calls: Calls = Arc::new(move |body| {
        let desk = desk.clone();
        async move { desk.answer(&body).await.to_string() }.boxed()
    });
    console.serve(calls, shutdown).await;
    Ok(Exit::Ok)
}

fn cannot_listen(port: u16, error: &io::Error) -> Failure {
    Failure::usage(format!("cannot listen on port {port}: {error}"))
        .next("choose another --port, or none for any that is free")
}

/// A call of the page.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Call {
    /// Of `quorate.admin.v1.Admin`, or one of this program.
    method: String,
    /// The message of the contract.
    request: Value,
}

/// What answers the page. Clones share what it remembers.
#[derive(Clone)]
struct Desk {
    operator: Operator,
    at_each_gateway: Vec<Operator>,
    certificate: Arc<TlsMaterial>,
    /// The person who has signed in. `None`: the certificate is the operator's own.
    staff: Option<Staff>,
    /// By code.
    site_names: Arc<Mutex<BTreeMap<String, String>>>,
    allows_changes: bool,
    audit: Arc<Mutex<AuditLog>>,
    recent: Arc<Mutex<Option<Recent>>>,
    context: Arc<CliContext>,
}

impl Desk {
    fn new(context: CliContext, allows_changes: bool) -> Result<Self, Failure> {
        Ok(Self {
            operator: context.operator()?,
            at_each_gateway: context.operator_at_each()?,
            certificate: Arc::new(context.file.operator()?),
            staff: None,
            site_names: Arc::default(),
            allows_changes,
            audit: Arc::default(),
            recent: Arc::default(),
            context: Arc::new(context),
        })
    }

    /// Who uses the page. Their roles decide what it shows.
    fn user(&self) -> Option<quorate_link::Operator> {
        if let Some(staff) = &self.staff {
            return Some(staff.to_operator());
        }
        // A restored cluster also accepts the certificates of the old one.
        let certificate = Certificate::from_pem(&self.certificate.cert_pem).ok()?;
        match certificate.role(certificate.holder().split('/').next()?) {
            Ok(Role::Operator(operator)) => Some(operator),
            _ => None,
        }
    }

    /// `{"answer": …}` or `{"error": …}`.
    async fn answer(&self, body: &[u8]) -> Value {
        let answered = match serde_json::from_slice(body) {
            Ok(call) if self.staff.is_some() => self.dispatch_for_staff(call).await,
            Ok(call) => self.dispatch(call).await,
            Err(error) => Err(Failure::usage(format!("the call cannot be read: {error}"))),
        };
        match answered {
            Ok(answer) => json!({ "answer": answer }),
            Err(failure) => {
                let mut answer = failure.to_json();
                if failure.is_from_guard() {
                    answer["error"]["is_from_guard"] = json!(true);
                }
                if failure.is_about_own_certificate() {
                    answer["error"]["is_about_certificate"] = json!(true);
                }
                answer
            }
        }
    }

    async fn dispatch(&self, call: Call) -> Result<Value, Failure> {
        let Call { method, request } = call;
        match &*method {
            "overview" => return self.overview().await,
            "sites" => return self.sites(&request).await,
            "stranding-programs" => return self.stranding_programs(&request).await,
            "audit" => return self.audit().await,
            "ListDevices" => return self.call(request, AdminClient::list_devices).await,
            "GetActivity" => return self.call(request, AdminClient::get_activity).await,
            "ListQuietTills" => return self.call(request, AdminClient::list_quiet_tills).await,
            "holder" => return self.holder(request).await,
            "awaiting" => return self.awaiting().await,
            "report" => return self.report(request, RowFormat::Csv).await,
            "report-workbook" => return self.report(request, RowFormat::Xlsx).await,
            "statements" => return self.statements(request).await,
            "site-statement" => return self.site_statement(request).await,
            "statements-workbook" => return self.statements_workbook(request).await,
            "help-desk-report" => return self.help_desk_report(request, RowFormat::Csv).await,
            "help-desk-workbook" => return self.help_desk_report(request, RowFormat::Xlsx).await,
            "programs" => return self.programs().await,
            "program-text" => return self.program_text(&request).await,
            "decode-program" => return programs::decode(request),
            "check-program" => return self.check_program(&request).await,
            "postpone-edit" => return self.postpone_edit(&request).await,
            "previous-program" => return self.previous_program(&request).await,
            "effect-of-change" => return self.effect_of_change(&request).await,
            "try-program" => return self.try_program(request).await,
            "GetShadowCounts" => return self.call(request, AdminClient::get_shadow_counts).await,
            "runbooks" => return Ok(runbooks::sections()),
            "plan" => {
                let request = json!({ "kind": request["kind"], "dry_run": true });
                return self.call(request, AdminClient::start_operation).await;
            }
            _ if !self.allows_changes => {
                return Err(Failure::usage("this console changes nothing")
                    .next("start `quorate console --allow-changes`"));
            }
            _ => {}
        }
        match &*method {
            "StartOperation" => self.change(request, AdminClient::start_operation).await,
            "CancelOperation" => self.change(request, AdminClient::cancel_operation).await,
            "ApproveChange" => self.change(request, AdminClient::approve_change).await,
            "DiscardChange" => self.change(request, AdminClient::discard_change).await,
            "PutProgram" => {
                self.check_gateways_if_sent(&request["supplement"]["rules"])
                    .await?;
                self.change(request, AdminClient::put_program).await
            }
            "CorrectSale" => self.change(request, AdminClient::correct_sale).await,
            "SettleSale" => self.change(request, AdminClient::settle_sale).await,
            "Grant" => self.change(request, AdminClient::grant).await,
            "ReviewLargeSale" => self.change(request, AdminClient::review_large_sale).await,
            "CorrectRegisterRow" => {
                self.check_gateways_if_sent(&request["additions"]).await?;
                self.change(request, AdminClient::correct_register_row)
                    .await
            }
            "SetHold" => self.change(request, AdminClient::set_hold).await,
            "BlockCards" => self.change(request, AdminClient::block_cards).await,
            "ReplaceCard" => self.replace_card(request).await,
            "SuspendSite" => self.change(request, AdminClient::suspend_site).await,
            "RevokeDevice" => self.change(request, AdminClient::revoke_device).await,
            "IssueEnrollmentCodes" => {
                self.change(request, AdminClient::issue_enrollment_codes)
                    .await
            }
            _ => Err(Failure::usage(format!("there is no method {method:?}"))),
        }
    }

    /// Fails if a report with these dates would cover erased days. An empty first date becomes the first complete day.
    async fn begin_report(
        &self,
        source: Source,
        first_date: &mut String,
        last_date: &str,
    ) -> Result<(), Failure> {
        let days = [parse_date(first_date), parse_date(last_date)];
        let coverage = erased::coverage(source, days, &self.operator, &self.context).await?;
        if let Some(day) = coverage.complete_from.filter(|_| first_date.is_empty()) {
            *first_date = day.to_string();
        }
        Ok(())
    }

    /// Fails if the request has this field, and a gateway would drop it.
    async fn check_gateways_if_sent(&self, field: &Value) -> Result<(), Failure> {
        if !field.is_null() {
            let time_limit = self.context.time_limit;
            self.operator.require_upgraded_gateways(time_limit).await?;
        }
        Ok(())
    }

    /// Calls a method that reads many records, and answers in pages.
    async fn pages<Message: Clone + Send + Sync, Page: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Streaming<Page>>,
    ) -> Result<Pages<Page, AdminError>, AdminError> {
        let time_limit = self.context.full_read_time_limit();
        self.operator.pages(request, method, time_limit).await
    }

    /// Calls a method of the contract that changes nothing.
    async fn call<Message, Answer>(
        &self,
        request: Value,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Answer>,
    ) -> Result<Value, Failure>
    where
        Message: Name + Default + Clone,
        Answer: Name,
    {
        let (request, time_limit) = (message(request)?, self.context.time_limit);
        let answer = self.operator.call(request, method, time_limit).await?;
        Ok(json::value(&answer))
    }

    /// Calls one that changes something.
    async fn change<Message: Name + Default + Clone, Answer: Name>(
        &self,
        request: Value,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Answer>,
    ) -> Result<Value, Failure> {
        let (request, time_limit) = (message(request)?, self.context.time_limit);
        let answer = self.operator.change(request, method, time_limit).await?;
        Ok(json::value(&answer))
    }
}

fn message<Message: Name + Default>(request: Value) -> Result<Message, Failure> {
    json::message(request)
        .map_err(|error| Failure::usage(format!("the request cannot be read: {error}")))
}
