//! The cluster's programs, and the text of one that is being edited: its errors, its warnings, and what it would change.

use std::path::Path;

use quorate_client::AdminClient;
use quorate_common::{
    config_file,
    exit::Failure,
    hazard,
    ui::{json, moment::Moment},
};
use quorate_core::limits::PROGRAM_LEAD_MS;
use quorate_policy::{
    Effect, ProgramInFile, change,
    stored::{self, Stored},
    text, yaml,
};
use quorate_proto::{
    admin::{self, ListChangesRequest, ListProgramsRequest, ListProgramsResponse},
    program::Program,
};
use serde_json::{Value, json};

use super::Desk;

/// What errors call the text in the page.
const FILE_NAME: &str = "program";

impl Desk {
    async fn listed(&self) -> Result<ListProgramsResponse, Failure> {
        let (method, time_limit) = (AdminClient::list_programs, self.context.time_limit);
        let listed = self
            .operator
            .call(ListProgramsRequest {}, method, time_limit);
        Ok(listed.await?)
    }

    pub(super) async fn stored(&self) -> Result<Vec<Program>, Failure> {
        Ok(Stored::of(self.listed().await?)?.programs)
    }

    pub(super) async fn program(&self, id: &str) -> Result<Program, Failure> {
        let mut stored = self.stored().await?.into_iter();
        let found = stored.find(|program| program.id().as_str() == id);
        found.ok_or_else(|| Failure::usage("there is no such program"))
    }

    pub(super) async fn programs(&self) -> Result<Value, Failure> {
        let mut answer = json::value(&self.listed().await?);
        answer["now_ms"] = self.context.now_ms().into();
        Ok(answer)
    }

    /// `request`: the id of a program.
    pub(super) async fn program_text(&self, request: &Value) -> Result<Value, Failure> {
        let program = self.program(request.as_str().unwrap_or_default()).await?;
        Ok(yaml::write(&program).into())
    }

    pub(super) async fn check_program(&self, request: &Value) -> Result<Value, Failure> {
        let text = request["text"].as_str().unwrap_or_default();
        let stored = Stored::of(self.listed().await?)?;
        let abandoned_ms = stored.sales_abandoned_before_ms;
        Ok(check(
            text,
            &stored.programs,
            abandoned_ms,
            self.context.now_ms(),
        ))
    }

    /// The `text` of the request, with its edit of the rule in force as a new rule. That begins at the local time `from`.
    pub(super) async fn postpone_edit(&self, request: &Value) -> Result<Value, Failure> {
        let (stored, now_ms) = (Stored::of(self.listed().await?)?, self.context.now_ms());
        let text = request["text"].as_str().unwrap_or_default();
        let file = read(text, &stored.programs, now_ms)?;
        let current = stored.get(file.program().id())?;
        let from = Moment::parse(request["from"].as_str().unwrap_or_default());
        let from = from.map_err(Failure::usage)?.instant(current.zone());
        let from_ms = from.map_err(Failure::usage)?.as_millisecond();
        if from_ms < now_ms + PROGRAM_LEAD_MS {
            return Err(Failure::usage(
                "choose a later time: that one has passed, or is about to",
            ));
        }
        let postponed = change::postponed(current, file.program(), now_ms, from_ms)?;
        Ok(yaml::write(&postponed).into())
    }

    /// The text that takes back the last change of a program. `request`: its id.
    pub(super) async fn previous_program(&self, request: &Value) -> Result<Value, Failure> {
        let current = self.program(request.as_str().unwrap_or_default()).await?;
        let earlier = stored::earlier(&current, None, &self.operator, self.context.time_limit);
        let earlier = earlier.await?;
        let (reverted, warning) = change::reverted(&current, &earlier, self.context.now_ms())?;
        Ok(
            json!({ "text": yaml::write(&reverted), "version": earlier.version(), "warning": warning }),
        )
    }

    /// Of the pending change with the request's `number`; null if it is no version of a program. It is too slow for each overview.
    pub(super) async fn effect_of_change(&self, request: &Value) -> Result<Value, Failure> {
        let (method, time_limit) = (AdminClient::list_changes, self.context.time_limit);
        let listed = self
            .operator
            .call(ListChangesRequest {}, method, time_limit);
        let (listed, stored) = (listed.await?, Stored::of(self.listed().await?)?);
        let mut changes = listed.changes.iter();
        let change = changes.find(|it| Some(it.number) == request["number"].as_u64());
        let wanted = change.and_then(stored::proposed);
        let effect = wanted.map(|it| Effect::of(stored.find(it.id()), &it, self.context.now_ms()));
        Ok(effect.map(|it| it.to_json()).into())
    }
}

/// The text of a file in any encoding that program files may have. `request`: its bytes.
pub(super) fn decode(request: Value) -> Result<Value, Failure> {
    let bytes: Vec<u8> =
        serde_json::from_value(request).map_err(|_| Failure::usage("the file cannot be read"))?;
    let text = config_file::decode(Path::new(FILE_NAME), &bytes)?;
    Ok(text.replace("\r\n", "\n").into())
}

/// A text as it would join the `stored` programs.
pub(super) fn read(text: &str, stored: &[Program], now_ms: i64) -> Result<ProgramInFile, Failure> {
    Ok(ProgramInFile::parse(Path::new(FILE_NAME), text)?.among(stored, now_ms))
}

fn check(text: &str, stored: &[Program], abandoned_ms: Option<i64>, now_ms: i64) -> Value {
    let file = ProgramInFile::parse(Path::new(FILE_NAME), text);
    let file = match file.and_then(|file| file.check_against(stored, abandoned_ms, now_ms)) {
        Ok(file) => file,
        Err(error) => {
            return json!({ "error": placed(&Failure::from(error).what), "warnings": [], "stops": [] });
        }
    };
    let current = stored.iter().find(|it| it.id() == file.program().id());
    let mut wanted = file.program().clone();
    if let Some(current) = current {
        wanted = wanted.without_rules_dropped_from(current, now_ms);
    }
    let shadow = current.and_then(|current| change::with_shadows(current, &wanted).ok());
    let effect = Effect::of(current, &wanted, now_ms);
    let version = |program: &Program, effect: &Effect| {
        json!({
            "program": json::value(&admin::Program::from(program)),
            "supplement": program.supplement().as_ref().map(json::value),
            "has_own_sites": current.into_iter().chain([program]).any(|program| program.supplement().is_some()),
            "differences": text::differences(current, program),
            "effect": effect.to_json(),
        })
    };
    let edited = current.and_then(|it| change::edited_in_force(it, &wanted, now_ms));
    let (review, at_once) = (file.review(&[]), effect.hazard(false));
    let stops = hazard::checkboxes(at_once.into_iter().chain(review.hazards));
    let stops = stops.into_iter().map(|(option, effect)| {
        let mut stop = placed(&effect);
        stop["option"] = option.into();
        stop
    });
    json!({
        "error": null,
        "warnings": review.warnings,
        "stops": stops.collect::<Value>(),
        "version": current.map_or(0, Program::version),
        "wanted": version(&wanted, &effect),
        "edited_in_force": edited.map(|rule| rule.id.to_string()),
        "line_in_force": file.line_of_rule(wanted.rule_at(now_ms).map(|rule| rule.id)),
        "shadow": shadow.map(|it| version(&it, &Effect::of(current, &it, now_ms))),
    })
}

/// The line and the message of an error such as "program:7: …".
fn placed(error: &str) -> Value {
    let (place, message) = error.split_once(": ").unwrap_or(("", error));
    let line = place.split_once(':').map(|(_, line)| line.parse::<u32>());
    json!({ "line": line.and_then(Result::ok), "message": message })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const TEXT: &str = "id: mask\ntime_zone: Asia/Seoul\nid_schemes: [KR-RRN]\nrules:\n\
        - {id: a, from: 2020-03-09T00:00, limit: 2, largest_sale: 2, window: calendar-week}\n";

    #[test]
    fn an_error_has_its_line_and_a_new_rule_its_shadow() {
        let stored = [read(TEXT, &[], 0).unwrap().program().clone()];
        let wrong = check(&TEXT.replace("limit:", "limt:"), &stored, None, 0);
        assert_eq!(wrong["error"]["line"], 5);
        let same = check(TEXT, &stored, None, 0);
        assert_eq!(same["wanted"]["differences"], json!([]));
        assert!(same["shadow"].is_null());
        let rule =
            "- {id: b, from: 2020-04-06T00:00, limit: 3, largest_sale: 3, window: calendar-week}\n";
        let added = check(&format!("{TEXT}{rule}"), &stored, None, 0);
        let state = |version: &str| &added[version]["program"]["rules"][1]["state"];
        assert_eq!(state("wanted"), "RULE_STATE_ACTIVE");
        assert_eq!(state("shadow"), "RULE_STATE_SHADOW");
    }

    #[test]
    fn the_page_learns_of_every_stop_of_the_command() {
        let stored = [read(TEXT, &[], 0).unwrap().program().clone()];
        let now_ms = stored[0].rules()[0].effective_from_ms + 1;
        let checked = |more: &str| check(&format!("{TEXT}{more}"), &stored, None, now_ms);
        assert_eq!(checked("")["stops"], json!([]));
        assert_eq!(checked("cards: required")["stops"][0]["option"], "--now");
        assert_eq!(
            checked("erase_after_days: 42")["stops"][0]["option"],
            "--accept erased-sales"
        );
        let new = |text: &str| check(text, &[], None, now_ms);
        assert_eq!(new(TEXT)["stops"], json!([]));
        assert_eq!(new(&TEXT.replace("id_schemes", "#"))["error"]["line"], 1);
    }
}
