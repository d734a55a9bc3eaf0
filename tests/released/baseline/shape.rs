//! The facts of a JSON document: the path and the type of each value.
//!
//! A path is written as `.slips[].outcome`, and the whole document as `.`.

use prost_reflect::{DeserializeOptions, DynamicMessage, SerializeOptions};
use serde_json::Value;

use super::{facts::Facts, protos::DESCRIPTORS};

/// What is known about a document beyond its text.
#[derive(Default)]
pub(crate) struct Hints {
    /// The paths at which it has messages of the protos, and their full names.
    pub(crate) messages: Vec<(String, String)>,
    /// Paths whose values depend on the speed of the machine.
    pub(crate) ignored: Vec<String>,
}

/// Adds the facts of a document.
///
/// The fact for a message is its name: the protos have all its fields and enum values, also those that this document
/// lacks. Of its fields, only those are added that it does not define, and the messages in it, which could be left out.
pub(crate) fn add(facts: &mut Facts, of: &str, document: &Value, hints: &Hints) {
    let mut open = vec![(".".to_owned(), document)];
    while let Some((path, value)) = open.pop() {
        if hints.ignored.contains(&path) {
            continue;
        }
        let subject = format!("{of} {path}");
        facts.exists(&subject);
        if let Some(kind) = kind(value) {
            facts.add(&subject, kind);
        }
        let name = hints.messages.iter().find(|(at, _)| *at == path);
        let message = name.and_then(|(_, name)| as_message(value, name));
        if let Some((_, name)) = name.filter(|_| message.is_some()) {
            facts.add(&subject, format!("message {name}"));
        }
        for (key, below, part) in parts(&path, value) {
            match key.and_then(|key| message.as_ref()?.get_field_by_name(key)) {
                None => open.push((below, part)),
                Some(_) if part.is_object() => facts.add(&format!("{of} {below}"), "object"),
                Some(_) => {}
            }
        }
    }
}

/// The values at a path.
pub(crate) fn at<'a>(document: &'a Value, wanted: &str) -> Vec<&'a Value> {
    let (mut open, mut found) = (vec![(".".to_owned(), document)], Vec::new());
    while let Some((path, value)) = open.pop() {
        if path == wanted {
            found.push(value);
        }
        let parts = parts(&path, value).into_iter().rev();
        open.extend(parts.map(|(_, below, part)| (below, part)));
    }
    found
}

/// The key, the path and the value of each field or item.
fn parts<'a>(path: &str, value: &'a Value) -> Vec<(Option<&'a str>, String, &'a Value)> {
    let field = |key: &str| format!("{}.{key}", path.trim_end_matches('.'));
    let fields = value.as_object().into_iter().flatten();
    let fields = fields.map(|(key, part)| (Some(key.as_str()), field(key), part));
    let items = value.as_array().into_iter().flatten();
    let items = items.map(|item| (None, format!("{path}[]"), item));
    fields.chain(items).collect()
}

/// `None` for `null`, which says only that the field exists.
fn kind(value: &Value) -> Option<&'static str> {
    Some(match value {
        Value::Null => return None,
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "decimal",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    })
}

/// The message, if the value has all its fields as the last release prints them: with the names of the `.proto` files, enum
/// values by name, 64-bit integers as numbers, and default values too.
fn as_message(value: &Value, name: &str) -> Option<DynamicMessage> {
    let descriptor = DESCRIPTORS.get_message_by_name(name)?;
    let lenient = DeserializeOptions::new().deny_unknown_fields(false);
    let message = DynamicMessage::deserialize_with_options(descriptor, value, &lenient).ok()?;
    let released = SerializeOptions::new()
        .stringify_64_bit_integers(false)
        .use_proto_field_name(true)
        .skip_default_fields(false);
    let printed = message.serialize_with_options(serde_json::value::Serializer, &released);
    includes(value, &printed.ok()?).then_some(message)
}

/// Whether `whole` equals `part`, except for further fields.
fn includes(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (Value::Object(whole), Value::Object(part)) => part
            .iter()
            .all(|(key, part)| whole.get(key).is_some_and(|whole| includes(whole, part))),
        (Value::Array(whole), Value::Array(part)) => {
            whole.len() == part.len() && whole.iter().zip(part).all(|(a, b)| includes(a, b))
        }
        _ => whole == part,
    }
}

#[test]
fn only_the_released_mapping_counts_as_a_message() {
    use serde_json::json;
    const MESSAGE: &str = "quorate.admin.v1.Operation";
    let released = json!({
        "number": 1, "state": "OPERATION_STATE_CANCELLED", "started_by": "", "detail": "",
        "steps_done": 0, "steps_left": 0,
    });
    let is_message_with = |key: &str, value| {
        let mut changed = released.clone();
        changed[key] = value;
        as_message(&changed, MESSAGE).is_some()
    };
    assert!(is_message_with("new_field", json!(1)));
    assert!(!is_message_with("number", json!("1")));
    assert!(!is_message_with("state", json!(1)));
    assert!(!is_message_with("state", json!("CANCELLED")));
    assert!(as_message(&json!({"number": 1}), MESSAGE).is_none());
}
