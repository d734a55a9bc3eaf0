//! What the cluster says about itself. These calls need no role, and show no person's sales.

use futures_util::{
    FutureExt as _,
    future::{LocalBoxFuture, join_all},
};
use prost::Name;
use quorate_client::{AdminClient, Rpc};
use quorate_common::{context::CliContext, exit::Failure, ui::json};
use quorate_proto::admin::{
    GetActivityRequest, GetAdmissionRequest, GetPeppersRequest, GetStatusRequest,
    GetUpgradeRequest, ListChangesRequest, ListOperationsRequest, ListProgramsRequest,
    ListSessionLimitsRequest,
};

use super::Part;

pub(super) async fn parts(context: Result<CliContext, Failure>) -> Vec<Part> {
    let context = match &context {
        Ok(context) => context,
        Err(failure) => return vec![Part::new("cluster", Err(failure))],
    };
    join_all([
        ask(
            context,
            "status",
            GetStatusRequest {},
            AdminClient::get_status,
        ),
        ask(
            context,
            "activity",
            GetActivityRequest::default(),
            AdminClient::get_activity,
        ),
        ask(
            context,
            "operations",
            ListOperationsRequest {},
            AdminClient::list_operations,
        ),
        ask(
            context,
            "upgrade",
            GetUpgradeRequest {},
            AdminClient::get_upgrade,
        ),
        ask(
            context,
            "admission",
            GetAdmissionRequest {},
            AdminClient::get_admission,
        ),
        ask(
            context,
            "programs",
            ListProgramsRequest {},
            AdminClient::list_programs,
        ),
        ask(
            context,
            "changes",
            ListChangesRequest {},
            AdminClient::list_changes,
        ),
        ask(
            context,
            "pepper-epochs",
            GetPeppersRequest {},
            AdminClient::get_peppers,
        ),
        ask(
            context,
            "session-limits",
            ListSessionLimitsRequest {},
            AdminClient::list_session_limits,
        ),
    ])
    .await
}

fn ask<'c, Message: Clone + Send + Sync + 'c, Answer: Name + Send + 'c>(
    context: &'c CliContext,
    name: &'c str,
    request: Message,
    method: impl for<'a> Rpc<'a, AdminClient, Message, Answer> + 'c,
) -> LocalBoxFuture<'c, Part> {
    async move {
        let answer = context.admin(request, method).await;
        Part::json(
            format!("cluster/{name}.json"),
            answer.map(|it| json::value(&it)),
        )
    }
    .boxed_local()
}
