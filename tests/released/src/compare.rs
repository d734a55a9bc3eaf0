//! Decides whether an answer is the one that a release gave. Pure.
//!
//! An answer may have further fields. It may not lack a field, change a value, or have more or fewer items in a list.

use std::ops::Range;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Map, Value};

/// Stands for a time after the fixture was opened, which differs from run to run.
const NOW: &str = "<now>";

/// Longer than any run, and shorter than the time to the next day of a ration.
const RUN_TIME_MAX: SignedDuration = SignedDuration::from_mins(20);

/// Fields that say nothing about stored data.
const UNSTABLE_FIELDS: &[&str] = &[
    // These depend on elections and timing.
    "digest",
    "lag_ms",
    "log_index",
    "ordinal",
    "outbox_rows",
    "term",
    // Sentences for people, which may be reworded.
    "cause",
    "detail",
    "effect",
    "message",
    "next",
];

/// Removes what differs between two runs of one program on a fixture that was opened at this time.
pub fn stabilise(answer: &mut Value, opened_at: Timestamp) {
    let run = opened_at..opened_at + RUN_TIME_MAX;
    match answer {
        Value::Object(fields) => {
            fields.retain(|name, _| !UNSTABLE_FIELDS.contains(&name.as_str()));
            forget_new_audit_hashes(fields, &run);
            forget_end_of_new_refusal(fields, &run);
            // Uploads are answered as their shards decide them.
            if let Some(Value::Array(slips)) = fields.get_mut("slips") {
                slips.sort_by_key(|slip| slip["sequence"].as_u64());
            }
            let values = fields.values_mut();
            values.for_each(|value| stabilise(value, opened_at));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| stabilise(item, opened_at)),
        Value::String(text) if is_within(text, &run) => NOW.clone_into(text),
        _ => {}
    }
}

/// One line for each place at which `actual` lacks or changes a part of `recorded`.
#[must_use]
pub fn differences(recorded: &Value, actual: &Value) -> Vec<String> {
    differences_at("", recorded, actual)
}

fn differences_at(path: &str, recorded: &Value, actual: &Value) -> Vec<String> {
    match (recorded, actual) {
        (Value::Object(recorded), Value::Object(actual)) => {
            let of_field = |(name, recorded): (&String, &Value)| match actual.get(name) {
                Some(actual) => differences_at(&format!("{path}.{name}"), recorded, actual),
                None => vec![format!("{path}.{name} was {recorded}, and is missing")],
            };
            recorded.iter().flat_map(of_field).collect()
        }
        (Value::Array(recorded), Value::Array(actual)) if recorded.len() == actual.len() => {
            let of_item = |(index, (recorded, actual))| {
                differences_at(&format!("{path}[{index}]"), recorded, actual)
            };
            let pairs = recorded.iter().zip(actual);
            pairs.enumerate().flat_map(of_item).collect()
        }
        _ if recorded == actual => Vec::new(),
        _ => vec![format!("{path} was {recorded}, and is {actual}")],
    }
}

/// Reading the audit log adds an entry to it, whose hash covers its time.
fn forget_new_audit_hashes(fields: &mut Map<String, Value>, run: &Range<Timestamp>) {
    let at_ms = fields.get("at_ms").and_then(Value::as_i64);
    let at = at_ms.and_then(|at_ms| Timestamp::from_millisecond(at_ms).ok());
    if at.is_some_and(|at| run.contains(&at)) {
        fields.insert("at_ms".to_owned(), NOW.into());
        fields.remove("hash");
    }
    let is_verification = fields.contains_key("entries") && fields.contains_key("fault");
    if is_verification {
        fields.remove("last");
    }
}

/// The allowance of a refused holder begins with the verdict, and ends a fixed time after it.
fn forget_end_of_new_refusal(fields: &mut Map<String, Value>, run: &Range<Timestamp>) {
    let start = fields.get("window_start").and_then(Value::as_str);
    if start.is_some_and(|start| is_within(start, run)) {
        fields.remove("window_end");
    }
}

fn is_within(text: &str, run: &Range<Timestamp>) -> bool {
    text.parse().is_ok_and(|time| run.contains(&time))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_new_fields_are_no_difference() {
        let recorded = json!({"sales": [{"units": 2, "void": null}]});
        let check = |actual: Value, expected: &[&str]| {
            assert_eq!(differences(&recorded, &actual), expected);
        };
        check(
            json!({"sales": [{"units": 2, "void": null, "lot": 7}], "page": 1}),
            &[],
        );
        check(
            json!({"sales": [{"units": "2"}]}),
            &[
                r#".sales[0].units was 2, and is "2""#,
                ".sales[0].void was null, and is missing",
            ],
        );
        for sales in [json!([]), json!([{"units": 2, "void": null}, {}])] {
            assert_eq!(differences(&recorded, &json!({"sales": sales})).len(), 1);
        }
    }

    #[test]
    fn stored_and_future_times_are_kept() -> anyhow::Result<()> {
        let (before, tomorrow) = ("2020-06-03T01:29:59.999Z", "2020-06-03T15:00:00Z");
        let mut answer = json!({"times": [before, "2020-06-03T10:30:07+09:00", tomorrow]});
        stabilise(&mut answer, "2020-06-03T01:30:00Z".parse()?);
        assert_eq!(answer, json!({"times": [before, NOW, tomorrow]}));
        Ok(())
    }

    #[test]
    fn only_a_window_that_begins_during_the_run_loses_its_end() -> anyhow::Result<()> {
        let window =
            |start: &str| json!({"window_start": start, "window_end": "2020-06-17T01:30:07Z"});
        let earlier = window("2020-06-03T01:00:07Z");
        let mut answer = json!([earlier, window("2020-06-03T01:30:07Z")]);
        stabilise(&mut answer, "2020-06-03T01:30:00Z".parse()?);
        assert_eq!(answer, json!([earlier, {"window_start": NOW}]));
        Ok(())
    }
}
