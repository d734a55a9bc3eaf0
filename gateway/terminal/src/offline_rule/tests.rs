//! The offline rule against the vectors that all terminals share.

use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage};
use quorate_client::{DeviceKey, NationalId, Order, SaleLine, TerminalIdentity};
use quorate_proto::{
    FILE_DESCRIPTOR_SET,
    ids::RequestId,
    quantity::Amount,
    time::unix_ms,
    v1::{GetRulesResponse, Line, ProgramSummary, Purchase},
};
use serde_json::Value;

use crate::{memory::Memory, record::Record, rules::KnownRules, slips::Slips, visit::Visit};

fn message<M: Message + Default>(contract: &DescriptorPool, name: &str, json: &Value) -> M {
    let descriptor = contract.get_message_by_name(&format!("quorate.v1.{name}"));
    let message = DynamicMessage::deserialize(descriptor.unwrap(), json).unwrap();
    message.transcode_to().unwrap()
}

fn lines(json: &Value) -> Vec<SaleLine> {
    let line = |it: &Value| Line {
        product: it["product"].as_str().unwrap().to_owned(),
        quantity: it["quantity"].as_str().unwrap().to_owned(),
    };
    SaleLine::of_messages(&Vec::from_iter(json.as_array().unwrap().iter().map(line)))
}

#[test]
fn decisions_are_those_of_the_shared_vectors() {
    let vectors = include_str!("../../../../proto/vectors/offline-rule.json");
    let vectors: Value = serde_json::from_str(vectors).unwrap();
    let contract = DescriptorPool::decode(FILE_DESCRIPTOR_SET).unwrap();
    let summary: ProgramSummary = message(&contract, "ProgramSummary", &vectors["program"]);
    let program = summary.id.parse().unwrap();
    let citizen = NationalId::new(NationalId::KR_RRN, vectors["id"].as_str().unwrap());
    let by = TerminalIdentity {
        site: "P-0001".parse().unwrap(),
        device: "till-1".parse().unwrap(),
        key: DeviceKey::from_seed(&[5; 32]),
    };
    let id = |number| RequestId::from_bytes([number; 16]).unwrap();
    let time_ms = |json: &Value| {
        let sale: Purchase = message(
            &contract,
            "Purchase",
            &serde_json::json!({ "soldAt": json }),
        );
        unix_ms(&sale.sold_at.unwrap()).unwrap()
    };
    let cases = vectors["cases"].as_array().unwrap();
    assert!(!cases.is_empty());
    for case in cases {
        let named = |kind: &str, name: &str| Some(&vectors[kind][case[name].as_str()?]);
        let period = named("periods", "period").map(|it| message(&contract, "RulePeriod", it));
        let rules = GetRulesResponse {
            periods: Vec::from_iter(period),
            ..GetRulesResponse::default()
        };
        let mut slips = Slips::default();
        slips.apply(Record::Summary(program, summary.clone()));
        slips.apply(Record::Rules(program, KnownRules::new(rules, 0)));
        if let Some(verdict) = named("verdicts", "verdict") {
            let verdict = message(&contract, "Verdict", verdict);
            let memory = Memory::of(&slips, program, &citizen, None, &by);
            let visit = memory.answered(id(1), &verdict, &[]).unwrap();
            slips.apply(Record::Visit(id(1), visit));
        }
        for (sale, number) in case["sales"].as_array().unwrap().iter().zip(2..) {
            let memory = Memory::of(&slips, program, &citizen, None, &by);
            let visit = Visit {
                // It stands without a slip.
                is_on_paper: false,
                ..memory.on_paper(&lines(&sale["lines"]), time_ms(&sale["soldAt"]))
            };
            slips.apply(Record::Visit(id(number), visit));
        }
        let mut order = Order::single(citizen.clone(), program, Amount::ONE);
        order.lines = lines(&case["lines"]);
        order.or_less = case["orLess"] == true;
        order.exception = case["exception"].as_str().map(|it| it.parse().unwrap());

        let decision = slips.decide(&order, None, &by, time_ms(&vectors["now"]));
        let (note, objections) = (&case["note"], decision.review.objections);
        let reason = objections.first().map(|it| it.name());
        assert_eq!(reason, case["reason"].as_str(), "{note}");
        if reason.is_none() {
            assert_eq!(decision.lines.unwrap(), lines(&case["granted"]), "{note}");
        }
    }
}
