//! What the page shows of the whole cluster. It asks for it every two seconds, so it is made of calls that show no sales and
//! leave no entry in the audit log.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::AdminClient;
use quorate_common::{exit::Failure, ui::json};
use quorate_policy::text;
use quorate_proto::{
    admin::{
        self, GetAdmissionRequest, GetStatusRequest, ListChangesRequest, ListOperationsRequest,
        ListProgramsRequest, PendingChange,
    },
    program::Program,
};
use serde_json::{Value, json};

use super::Desk;
use crate::admin::status::{overall_health, with_expiries};

/// A gateway that does not answer in this time is left out.
const GATEWAY_TIME_MAX: Duration = Duration::from_secs(2);

/// If none answers in this time, the page says so. A gateway waits two seconds for a silent node.
const OVERVIEW_TIME_MAX: Duration = Duration::from_secs(4);

/// All staff share an answer for this long, so that 40 open pages make as few calls as two.
const SHARED_TIME: Duration = Duration::from_secs(1);

/// The last look at the cluster on behalf of any member of staff. Every role may see all of it.
pub(super) struct Recent {
    /// By the monotonic clock.
    ended_at: Duration,
    cluster: Result<Value, Failure>,
}

impl Desk {
    pub(super) async fn overview(&self) -> Result<Value, Failure> {
        let mut answer = match self.staff {
            Some(_) => self.shared_look().await?,
            None => self.look().await?,
        };
        if let Some(user) = self.user() {
            let roles: Vec<_> = user.roles.iter().map(|role| role.name()).collect();
            answer["operator"] = json!({ "name": user.name, "roles": roles });
        }
        Ok(answer)
    }

    async fn shared_look(&self) -> Result<Value, Failure> {
        let (env, mut recent) = (&self.context.env, self.recent.lock().await);
        if let Some(recent) = recent
            .as_ref()
            .filter(|it| env.monotonic() < it.ended_at + SHARED_TIME)
        {
            return recent.cluster.clone();
        }
        let cluster = self.look().await;
        let ended_at = env.monotonic();
        recent.insert(Recent { ended_at, cluster }).cluster.clone()
    }

    async fn look(&self) -> Result<Value, Failure> {
        let (operator, time_limit) = (
            &self.operator,
            self.context.time_limit.min(OVERVIEW_TIME_MAX),
        );
        let admission = self.at_each_gateway.iter().map(|gateway| {
            let method = AdminClient::get_admission;
            gateway.call(GetAdmissionRequest {}, method, GATEWAY_TIME_MAX)
        });
        let (status, operations, changes, programs, admission) = tokio::join!(
            operator.call(GetStatusRequest {}, AdminClient::get_status, time_limit),
            operator.call(
                ListOperationsRequest {},
                AdminClient::list_operations,
                time_limit
            ),
            operator.call(ListChangesRequest {}, AdminClient::list_changes, time_limit),
            operator.call(
                ListProgramsRequest {},
                AdminClient::list_programs,
                time_limit
            ),
            join_all(admission),
        );
        let listed = programs?;
        let read = |it: &admin::Program| {
            Program::from_contract(it.clone(), listed.supplement_of(&it.id)).ok()
        };
        let programs: Vec<_> = listed.programs.iter().filter_map(read).collect();
        let changes = changes?;
        let pending = changes.changes.iter();
        let pending = pending.map(|change| with_differences(change, &programs));
        let addresses = self.context.file.value.gateways.iter().zip(&admission);
        let unanswered =
            addresses.filter_map(|(address, answer)| answer.is_err().then_some(address));
        let admission = admission.iter().flatten().map(json::value);
        let status = status?;
        let (ca_pem, cert_pem) = (&self.certificate.ca_pem, &self.certificate.cert_pem);
        let checked = with_expiries(status.clone(), ca_pem, cert_pem, &self.context);
        let extended = programs.iter().filter(|it| it.is_extended());
        let extended: Vec<_> = extended.map(admin::Program::from).collect();
        let default = extended.iter().find(|it| it.id == listed.default_program);
        Ok(json!({
            "status": json::value(&status),
            "health": overall_health(&checked).as_str_name(),
            "operator": null,
            "expiries": self.context.expiries(ca_pem, Some(cert_pem)),
            "operations": json::value(&operations?)["operations"],
            "rules": programs.iter().flat_map(rules).collect::<Vec<_>>(),
            "default_program": listed.default_program,
            "has_extended_program": !extended.is_empty(),
            // Null: the default program is not extended.
            "languages": default.map(|it| it.languages.iter().map(json::value).collect::<Vec<_>>()),
            "changes": pending.collect::<Vec<_>>(),
            "approval_required": changes.approval_required,
            "admission": admission.collect::<Vec<_>>(),
            "gateways": self.at_each_gateway.len(),
            "unanswered": unanswered.collect::<Vec<_>>(),
            "allows_changes": self.allows_changes,
            "time_zone": self.context.file.value.time_zone,
        }))
    }
}

/// A program and each of its rules, as `quorate admin program` shows them.
fn rules(program: &Program) -> Vec<Value> {
    let sections = text::sections(program).into_iter();
    sections
        .map(|section| json!({ "name": section.name, "facts": section.facts }))
        .collect()
}

/// A change that awaits approval, as lines that say what it would change.
fn with_differences(change: &PendingChange, programs: &[Program]) -> Value {
    let wanted = change.program.as_ref();
    let wanted =
        wanted.and_then(|it| Program::from_contract(it.clone(), change.supplement.as_ref()).ok());
    let differences = wanted.as_ref().map(|wanted| {
        if change.is_removed {
            return vec![text::removal(wanted.id().as_str())];
        }
        let current = programs.iter().find(|program| program.id() == wanted.id());
        text::differences(current, wanted)
    });
    json!({
        "number": change.number,
        "operator": change.operator,
        "immediate": change.immediate,
        // Null: approval would no longer be required.
        "program": change.program.as_ref().map(|program| &program.id),
        "differences": differences,
        "becomes_default": change.becomes_default,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;

    use super::*;

    #[test]
    fn a_pending_change_says_what_it_would_change() {
        let text = "id: mask\ntime_zone: Asia/Seoul\nid_schemes: [KR-RRN]\nrules:\n  \
                    - {id: a, from: 2020-03-09T00:00, limit: 2, largest_sale: 2, window: calendar-week}\n";
        let read = |text: &str| quorate_policy::parse(Path::new("p.yaml"), text).unwrap();
        let wanted = read(&text.replace("limit: 2", "own_site: required, limit: 3"));
        let change = PendingChange {
            number: 7,
            operator: "kim".to_owned(),
            program: Some((&wanted).into()),
            supplement: wanted.supplement(),
            immediate: false,
            becomes_default: false,
            is_removed: false,
        };
        let shown = with_differences(&change, &[read(text)]);
        assert_eq!(shown["program"], "mask");
        assert_eq!(
            shown["differences"],
            json!([
                "~ rule a: limit \"2\" → \"3\"",
                "~ rule a: own site \"\" → \"required\""
            ])
        );
        let default = PendingChange {
            becomes_default: true,
            ..change.clone()
        };
        assert_eq!(with_differences(&default, &[])["becomes_default"], true);
        let lift = PendingChange {
            program: None,
            ..change
        };
        assert!(with_differences(&lift, &[])["program"].is_null());
    }
}
