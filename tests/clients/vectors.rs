//! The vectors that terminals in other languages test against are what our own code computes.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::Arc;

use data_encoding::HEXLOWER;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage};
use quorate_client::{
    DeviceKey, HolderError, ListLine, NationalId, Order, PaperListKey, PaperSale, Proxy, SaleLine,
    SaleRequest, SignedSlip, TerminalIdentity,
};
use quorate_link::{Env, Random, SealingSecret};
use quorate_proto::{
    FILE_DESCRIPTOR_SET, ids::RequestId, quantity::Amount, slip::signed_bytes, v1::ProgramSummary,
};
use quorate_terminal::{
    KnownClock,
    vectors::{Known, decide, ledger_time},
};
use serde_json::Value;

const CARDS: &str = include_str!("../../proto/vectors/cards.json");
const CLOCK: &str = include_str!("../../proto/vectors/clock.json");
const EXTENDED_SLIPS: &str = include_str!("../../proto/vectors/extended-slips.json");
const LIST_IDS: &str = include_str!("../../proto/vectors/list-ids.json");
const LOGIN: &str = include_str!("../../proto/vectors/login.json");
const OFFLINE_RULE: &str = include_str!("../../proto/vectors/offline-rule.json");
const SEALING: &str = include_str!("../../proto/vectors/sealing.json");
const SLIPS: &str = include_str!("../../proto/vectors/slips.json");

#[test]
fn logins_are_signed_as_in_the_vectors() {
    let vectors = parse(LOGIN);
    let key = device_key(&vectors);
    for case in list(&vectors["cases"]) {
        let signature = key.sign_challenge(&bytes(&case["challenge"]));
        assert_eq!(signature[..], bytes(&case["signature"]), "{}", case["note"]);
        let public = ed25519_dalek::VerifyingKey::from_bytes(&key.public()).unwrap();
        let verified = public.verify_strict(&bytes(&case["signed_bytes"]), &signature.into());
        assert!(verified.is_ok(), "{}", case["note"]);
    }
}

#[test]
fn the_ledgers_time_is_that_of_the_vectors() {
    let vectors = parse(CLOCK);
    for case in list(&vectors["cases"]) {
        let number = |name: &str| case[name].as_i64().unwrap();
        let known = KnownClock {
            ahead_ms: number("ahead_ms"),
            answered_at_ms: vectors["answered_at_ms"].as_i64().unwrap(),
        };
        let is_whole = case["is_whole"] == true;
        let time = ledger_time(known, number("steady_ms"), is_whole, number("machine_ms"));
        let expected = (number("now_ms"), case["impossible_ms"].as_i64());
        assert_eq!(time, expected, "{}", case["note"]);
    }
}

#[test]
fn offline_decisions_are_those_of_the_vectors() {
    fn message<M: Message + Default>(contract: &DescriptorPool, name: &str, json: &Value) -> M {
        let descriptor = contract.get_message_by_name(&format!("quorate.v1.{name}"));
        let message = DynamicMessage::deserialize(descriptor.unwrap(), json).unwrap();
        message.transcode_to().unwrap()
    }
    let (vectors, contract) = (
        parse(OFFLINE_RULE),
        DescriptorPool::decode(FILE_DESCRIPTOR_SET).unwrap(),
    );
    let lines = |json: &Value| {
        let messages = list(json).iter().map(|it| message(&contract, "Line", it));
        SaleLine::of_messages(&Vec::from_iter(messages))
    };
    let time_ms = |json: &Value| {
        let time: jiff::Timestamp = json.as_str().unwrap().parse().unwrap();
        time.as_millisecond()
    };
    let program: ProgramSummary = message(&contract, "ProgramSummary", &vectors["program"]);
    let citizen = NationalId::new(NationalId::KR_RRN, vectors["id"].as_str().unwrap());
    let by = TerminalIdentity {
        site: "P-0001".parse().unwrap(),
        device: "till-1".parse().unwrap(),
        key: DeviceKey::from_seed(&[5; 32]),
    };
    for case in list(&vectors["cases"]) {
        let named = |all: &str, name: &str| Some(&vectors[all][case[name].as_str()?]);
        let sales = case["sales"].as_array().unwrap().iter();
        let known = Known {
            program: program.clone(),
            period: named("periods", "period").map(|it| message(&contract, "RulePeriod", it)),
            verdict: named("verdicts", "verdict").map(|it| message(&contract, "Verdict", it)),
            sales: sales
                .map(|it| (time_ms(&it["soldAt"]), lines(&it["lines"])))
                .collect(),
        };
        let mut order = Order::single(citizen.clone(), program.id.parse().unwrap(), Amount::ONE);
        order.lines = lines(&case["lines"]);
        order.or_less = case["orLess"] == true;
        order.exception = case["exception"].as_str().map(|it| it.parse().unwrap());
        let decided = decide(&order, known, &by, time_ms(&vectors["now"]));
        let expected = case["reason"]
            .as_str()
            .map_or_else(|| Ok(lines(&case["granted"])), Err);
        assert_eq!(
            decided.map_err(|it| it.name()),
            expected,
            "{}",
            case["note"]
        );
    }
}

#[test]
fn cards_are_read_as_in_the_vectors() {
    let vectors = parse(CARDS);
    let keys: Vec<_> = list(&vectors["public_keys"]).iter().map(key).collect();
    let read = |case: &Value, program: &str| {
        let text = case.as_str().or(case["text"].as_str()).unwrap();
        let program = ProgramSummary {
            id: program.to_owned(),
            extended: true,
            ..ProgramSummary::default()
        };
        NationalId::new(NationalId::CARD, text).read_for(&program, &keys, 0)
    };
    for case in list(&vectors["cases"]) {
        let holder = read(case, case["program"].as_str().unwrap());
        let card = holder.unwrap().card.unwrap();
        assert_eq!(case["class"], card.class.as_str());
        assert_eq!(case["serial"], card.serial);
        assert_eq!(case["members"], card.members);
        assert_eq!(read(case, "rice"), Err(HolderError::CardOfOtherProgram));
    }
    for case in list(&vectors["invalid"]) {
        assert!(read(case, "fuel").is_err(), "{case}");
    }
}

#[test]
fn ids_are_sealed_and_opened_as_in_the_vectors() {
    let vectors = parse(SEALING);
    let secret = SealingSecret::from_bytes(&key(&vectors["gateway_private_key"]));
    let public = secret.public();
    assert_eq!(*public.public(), key(&vectors["gateway_public_key"]));
    assert_eq!(public.id(), vectors["sealing_key_id"]);
    for case in list(&vectors["cases"]) {
        let (scheme, number) = (text(&case["scheme"]), text(&case["number"]));
        let sealed = bytes(&case["sealed"]);
        let opened = secret.open(&sealed, request_id(case)).unwrap();
        assert_eq!((&*opened.scheme, opened.number.as_str()), (scheme, number));
        let again = public.seal(scheme, number, request_id(case), &sealing_env(case));
        assert_eq!(again.unwrap(), sealed, "{}", case["note"]);
    }
    for case in list(&vectors["unreadable"]) {
        let opened = secret.open(&bytes(&case["sealed"]), request_id(case));
        assert!(opened.is_err(), "{}", case["note"]);
    }
}

#[test]
fn slips_are_written_as_in_the_vectors() {
    let (vectors, sealing) = (parse(SLIPS), parse(SEALING));
    let secret = SealingSecret::from_bytes(&key(&sealing["gateway_private_key"]));
    for case in list(&vectors["cases"]) {
        let slip = &case["slip"];
        let mut people = list(&sealing["cases"]).iter();
        let person = people
            .find(|it| it["sealed"] == slip["sealed_citizen"])
            .unwrap();
        let ground = text(&slip["proxy_ground"]).parse().ok();
        let paper = PaperSale {
            request_id: request_id(slip),
            sequence: slip["sequence"].as_u64().unwrap(),
            sold_at_ms: unix_ms(&slip["sold_at"]).unwrap(),
            answered_at_ms: unix_ms(&slip["answered_at"]),
            sale: SaleRequest {
                citizen: NationalId::new(text(&person["scheme"]), text(&person["number"])),
                program: text(&slip["program"]).parse().unwrap(),
                product: text(&slip["product"]).parse().ok(),
                quantity: slip["quantity"].as_u64().unwrap().try_into().unwrap(),
                proxy: ground.map(|ground| Proxy {
                    ground,
                    buyer: None,
                }),
            },
        };
        let identity = TerminalIdentity {
            site: text(&slip["site_code"]).parse().unwrap(),
            device: text(&slip["device_id"]).parse().unwrap(),
            key: device_key(&vectors),
        };
        let written = SignedSlip::write_lines(
            &paper,
            &[],
            None,
            &identity,
            secret.public(),
            &sealing_env(person),
        );
        let written = written.unwrap().message().clone();
        let note = &case["note"];
        assert_eq!(written.sealing_key_id, slip["sealing_key_id"], "{note}");
        assert_eq!(
            signed_bytes(&written),
            bytes(&case["signed_bytes"]),
            "{note}"
        );
        assert_eq!(written.signature, bytes(&case["signature"]), "{note}");
    }
}

#[test]
fn lines_of_a_paper_list_get_the_request_ids_of_the_vectors() {
    let vectors = parse(LIST_IDS);
    let key = PaperListKey::from_bytes(&bytes(&vectors["paper_list_key"])).unwrap();
    for case in list(&vectors["cases"]) {
        let line = ListLine {
            site: text(&case["site_code"]).parse().unwrap(),
            program: text(&case["program"]).parse().unwrap(),
            product: text(&case["product"]).parse().ok(),
            sold_at_ms: case["sold_at_ms"].as_i64().unwrap(),
            number: text(&case["number"]),
            quantity: case["quantity"].as_u64().unwrap().try_into().unwrap(),
            proxy_ground: text(&case["proxy_ground"]).parse().ok(),
        };
        let derived = key.extended_line_request_id(
            &line,
            quorate_client::Amount::whole(line.quantity),
            None,
            case["nth"].as_u64().unwrap(),
        );
        assert_eq!(derived, request_id(case), "{}", case["note"]);
    }
}

#[test]
fn slips_with_lines_and_cards_are_written_as_in_the_vectors() {
    let vectors = parse(EXTENDED_SLIPS);
    let secret = SealingSecret::from_bytes(&key(&parse(SEALING)["gateway_private_key"]));
    for case in list(&vectors["cases"]) {
        let (slip, note) = (&case["slip"], &case["note"]);
        let citizen = NationalId::new(text(&case["scheme"]), text(&case["number"]));
        let paper = PaperSale {
            request_id: request_id(slip),
            sequence: slip["sequence"].as_u64().unwrap(),
            sold_at_ms: unix_ms(&slip["sold_at"]).unwrap(),
            answered_at_ms: unix_ms(&slip["answered_at"]),
            sale: SaleRequest::new(citizen, text(&slip["program"]).parse().unwrap(), 0),
        };
        let line =
            |it: &Value| SaleLine::parse(text(&it["product"]), text(&it["quantity"])).unwrap();
        let lines: Vec<_> = list(&slip["lines"]).iter().map(line).collect();
        let by = TerminalIdentity {
            site: text(&slip["site_code"]).parse().unwrap(),
            device: text(&slip["device_id"]).parse().unwrap(),
            key: device_key(&vectors),
        };
        let (exception, env) = (text(&slip["exception"]).parse().ok(), sealing_env(case));
        let written =
            SignedSlip::write_lines(&paper, &lines, exception, &by, secret.public(), &env).unwrap();
        assert_eq!(
            signed_bytes(written.message()),
            bytes(&case["signed_bytes"]),
            "{note}"
        );
        assert_eq!(
            written.message().signature,
            bytes(&case["signature"]),
            "{note}"
        );
    }
}

#[test]
fn lines_with_decimals_and_exceptions_get_the_request_ids_of_the_vectors() {
    let vectors = parse(EXTENDED_SLIPS);
    let key = PaperListKey::from_bytes(&bytes(&vectors["paper_list_key"])).unwrap();
    for case in list(&vectors["list_lines"]) {
        let exact: Amount = text(&case["quantity"]).parse().unwrap();
        let line = ListLine {
            site: text(&case["site_code"]).parse().unwrap(),
            program: text(&case["program"]).parse().unwrap(),
            product: text(&case["product"]).parse().ok(),
            sold_at_ms: case["sold_at_ms"].as_i64().unwrap(),
            number: text(&case["number"]),
            quantity: exact.whole_up(),
            proxy_ground: None,
        };
        let (exception, nth) = (
            text(&case["exception"]).parse().ok(),
            case["nth"].as_u64().unwrap(),
        );
        let derived = key.extended_line_request_id(&line, exact, exception, nth);
        assert_eq!(derived, request_id(case), "{}", case["note"]);
    }
}

/// Returns the same bytes whenever it is asked.
struct Fixed([u8; 32]);

impl Random for Fixed {
    fn fill(&self, buffer: &mut [u8]) {
        buffer.copy_from_slice(&self.0);
    }
}

/// With it, sealing draws the ephemeral key of this case.
fn sealing_env(case: &Value) -> Env {
    Env {
        random: Arc::new(Fixed(key(&case["ephemeral_ikm"]))),
        ..Env::system()
    }
}

fn device_key(vectors: &Value) -> DeviceKey {
    let device = DeviceKey::from_seed(&key(&vectors["device_private_key"]));
    assert_eq!(device.public(), key(&vectors["device_public_key"]));
    device
}

fn parse(json: &str) -> Value {
    serde_json::from_str(json).unwrap()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().filter(|list| !list.is_empty()).unwrap()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn bytes(value: &Value) -> Vec<u8> {
    HEXLOWER.decode(text(value).as_bytes()).unwrap()
}

fn key(value: &Value) -> [u8; 32] {
    bytes(value).try_into().unwrap()
}

fn request_id(case: &Value) -> RequestId {
    text(&case["request_id"]).parse().unwrap()
}

fn unix_ms(time: &Value) -> Option<i64> {
    Some(time["seconds"].as_i64()? * 1000 + time["nanos"].as_i64()? / 1_000_000)
}
