#![allow(clippy::unwrap_used, reason = "tests")]

use quorate_proto::{
    status::{ErrorReason, METADATA_FIELD, metadata_of, reason_of},
    v1::{Line, RecordRequest},
};

use super::*;
use crate::listeners::connect::{METHODS, method};

/// A synthetic ID.
const ID: &str = "9001011234568";

fn record(text: &str) -> Result<RecordRequest, Status> {
    let request = method("/quorate.v1.Ration/Record").unwrap().input();
    Ok(read(&request, text.as_bytes())?.transcode_to().unwrap())
}

#[test]
fn a_field_has_both_names_of_the_mapping() {
    let expected = RecordRequest {
        request_id: "r".into(),
        or_less: true,
        quantity: 2,
        lines: vec![Line {
            product: String::new(),
            quantity: "12.5".into(),
        }],
        ..RecordRequest::default()
    };
    for text in [
        r#"{"request_id": "r", "or_less": true, "quantity": 2, "lines": [{"quantity": "12.5"}]}"#,
        r#"{"requestId": "r", "orLess": true, "quantity": "2", "lines": [{"quantity": "12.5"}], "proxy": null}"#,
        "\u{feff}{\"requestId\": \"r\", \"or_less\": true, \"quantity\": 2.0, \"lines\": [{\"quantity\": \"12.5\"}]}\r\n",
    ] {
        assert_eq!(record(text).unwrap(), expected, "{text}");
    }
}

#[test]
fn an_error_in_json_names_the_field_and_repeats_no_value() {
    // `ID` in the text, the field of the error, and a part of its message.
    let cases = [
        ("", "body", "empty"),
        ("ID", "body", "must be a JSON object"),
        ("null", "body", "must be a JSON object"),
        ("[]", "body", "must be a JSON object"),
        (r#"{"program": "ID""#, "body", "not valid JSON"),
        (r#"{"program": "mask"} ID"#, "body", "line 1 column 21"),
        (r#"{"citizen": "ID"}"#, "citizen", "must be an object"),
        (r#"{"citizen": ["ID"]}"#, "citizen", "must be an object"),
        (
            r#"{"citizen": {"number": ID}}"#,
            "citizen.number",
            "a string",
        ),
        (
            r#"{"proxy": {"buyer": {"number": ID}}}"#,
            "proxy.buyer.number",
            "a string",
        ),
        (r#"{"quantity": "ID"}"#, "quantity", "a whole number"),
        (r#"{"quantity": 1.5}"#, "quantity", "a whole number"),
        (r#"{"quantity": -1}"#, "quantity", "a whole number"),
        (r#"{"orLess": "ID"}"#, "or_less", "true or false"),
        (r#"{"lines": {"quantity": "ID"}}"#, "lines", "a list"),
        (r#"{"lines": [null]}"#, "lines[0]", "an object"),
        (
            r#"{"lines": [{}, {"quantity": 12.5}]}"#,
            "lines[1].quantity",
            "in quotes",
        ),
        (
            r#"{"prodcut": "ID"}"#,
            "prodcut",
            "RecordRequest has request_id, citizen,",
        ),
        (
            r#"{"lines": [{}, {"qty": "ID"}]}"#,
            "lines[1].qty",
            "Line has product, quantity",
        ),
        (r#"{"ID": 2}"#, "body", "line 1, column"),
        (
            r#"{"citizen": {"nID": 2}}"#,
            "citizen",
            "CitizenId has scheme, number",
        ),
        (r#"{"quantity": 1, "quantity": 2}"#, "quantity", "twice"),
        (r#"{"or_less": true, "orLess": false}"#, "or_less", "twice"),
        (
            r#"{"citizen": {"number": "ID", "number": "1"}}"#,
            "citizen.number",
            "twice",
        ),
    ];
    for (text, field, part) in cases {
        let status = record(&text.replace("ID", ID)).unwrap_err();
        let message = status.message();
        assert_eq!(reason_of(&status), Some(ErrorReason::InvalidField));
        assert_eq!(
            metadata_of(&status, METADATA_FIELD).unwrap(),
            field,
            "{text}: {message}"
        );
        assert!(message.contains(part), "{text}: {message}");
        assert!(!message.contains(&ID[..6]), "{text}: {message}");
    }
}

#[test]
fn deep_nesting_is_an_error() {
    for field in ["lines", "program"] {
        let text = format!(r#"{{"{field}": {}"#, "[".repeat(60_000));
        assert_eq!(
            reason_of(&record(&text).unwrap_err()),
            Some(ErrorReason::InvalidField)
        );
    }
}

#[test]
fn every_message_of_a_call_is_read_as_it_is_written() {
    assert!(METHODS.len() > 20);
    for method in METHODS.values() {
        for descriptor in [method.input(), method.output()] {
            let text = write(&DynamicMessage::new(descriptor.clone())).unwrap();
            let again = write(&read(&descriptor, &text).unwrap()).unwrap();
            assert_eq!(text, again, "{}", descriptor.name());
        }
    }
}
