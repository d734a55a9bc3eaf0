//! Cards: what gateways issue, and what they send to a shard when one is shown. `tests/cluster/cards.rs` has the ledger's part.

use data_encoding::HEXLOWER;
use quorate_gateway::RotatingKeys;
use quorate_link::SealingSecret;
use quorate_proto::{
    admin::{self, IssueCardsRequest, IssuedCard},
    card,
    command::CommandBody,
    program::Program,
    query::Query,
    register::{Entitlement, RegisterRow},
    sale::SaleRequest,
    status::ErrorReason,
    v1::{self, CitizenId, RecordRequest},
};
use serde_json::Value;
use tonic::Status;

use crate::{
    rotation::{Files, keys_of},
    slips,
    support::{
        self, REQUEST_ID, Refused as _, TestCluster, device_key, id, keys,
        node::{Reply, holder, succeed},
        record,
    },
};

/// A cluster with the program and the keys of `proto/vectors/cards.json`.
struct Fuel {
    cluster: TestCluster,
    files: Files<RotatingKeys>,
    vectors: Value,
}

impl Fuel {
    async fn start() -> Fuel {
        let mut files = None;
        let cluster = TestCluster::start_configured(|config| files = Some(keys_of(config))).await;
        let scheme = |name: &str, shape: &str| v1::IdSchemeDefinition {
            name: name.into(),
            shapes: vec![shape.into()],
            checks: Vec::new(),
        };
        let program = admin::Program {
            id: "fuel".into(),
            classes: vec!["car".into(), "household".into()],
            id_scheme_definitions: vec![scheme("PLATE", "A{2,3}9{4}"), scheme("LETTERS", "A{24}")],
            cards: v1::CardUse::Optional.into(),
            ..support::program()
        };
        let mut view = cluster.view(2);
        let program = Program::try_from(program).unwrap().with_version(1);
        view.programs.insert(0, program);
        cluster.publish(&view).await;
        let fuel = Fuel {
            cluster,
            files: files.unwrap(),
            vectors: serde_json::from_str(include_str!("../../../../proto/vectors/cards.json"))
                .unwrap(),
        };
        fuel.use_keys(&[0, 1]).await;
        fuel
    }

    /// By their index in the vectors.
    async fn use_keys(&self, indices: &[usize]) {
        let key = |index: &usize| {
            let bytes = HEXLOWER.decode(text(&self.vectors["gateway_keys"][*index]).as_bytes());
            <[u8; 32]>::try_from(bytes.unwrap()).unwrap().into()
        };
        let keys = RotatingKeys {
            card_keys: indices.iter().map(key).collect(),
            ..keys(&[4])
        };
        self.files.change(Ok(keys)).await;
    }

    /// Every holder has the row that this case of the vectors shows.
    fn set_row(&self, case: &Value) {
        let row = RegisterRow {
            entitlement: Entitlement {
                class: text(&case["class"]).parse().unwrap(),
                members: case["members"].as_u64().unwrap().try_into().unwrap(),
                ..Entitlement::default()
            },
            card_serial: case["serial"].as_u64().unwrap().try_into().unwrap(),
            ..RegisterRow::default()
        };
        self.cluster
            .script(1, move |received| match received.query() {
                Some(Query::Holder { .. }) => Reply::Answer(holder(Some(row))),
                _ => succeed(received),
            });
    }

    fn case(&self, index: usize) -> &Value {
        &self.vectors["cases"][index]
    }

    fn card(&self, case: usize) -> CitizenId {
        id(card::SCHEME, text(&self.case(case)["text"]))
    }

    async fn issue(&self, holders: Vec<CitizenId>) -> Result<Vec<IssuedCard>, Status> {
        let program = "fuel".into();
        let mut operator = self.cluster.operator().await;
        let issued = operator.issue_cards(IssueCardsRequest { program, holders });
        Ok(issued.await?.into_inner().cards)
    }

    /// Returns what the shard was asked to record.
    async fn sell(&self, citizen: CitizenId) -> Result<SaleRequest, Status> {
        let sale = RecordRequest {
            citizen: Some(citizen),
            program: "fuel".into(),
            ..record(REQUEST_ID)
        };
        self.cluster.ration().await.record(sale).await?;
        match self.cluster.node(1).commands().pop() {
            Some(CommandBody::RecordSale(record)) => Ok(record.sale),
            other => panic!("{other:?}"),
        }
    }

    /// As terminals get them.
    async fn public_keys(&self) -> Value {
        let session = self.cluster.log_in(false).await.unwrap();
        session
            .card_keys
            .iter()
            .map(|key| HEXLOWER.encode(key))
            .collect()
    }

    fn slip(&self, number: u8, card: &CitizenId) -> v1::Slip {
        let mut slip = slips::slip(&self.cluster, number);
        let (secret, request_id) = (SealingSecret::from_bytes(&[6; 32]), slip.request_id.parse());
        let sealed = secret.public().seal(
            &card.scheme,
            &card.number,
            request_id.unwrap(),
            &self.cluster.env,
        );
        (slip.program, slip.sealed_citizen) = ("fuel".into(), sealed.unwrap().into());
        slips::sign(&mut slip, &device_key());
        slip
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn serial(sale: &SaleRequest) -> Option<u32> {
    sale.terms.as_ref().unwrap().card_serial
}

#[tokio::test]
async fn the_cards_of_the_vectors_are_issued_and_name_their_holders() {
    let fuel = Fuel::start().await;
    assert_eq!(fuel.public_keys().await, fuel.vectors["public_keys"]);
    for (index, case) in fuel.vectors["cases"].as_array().unwrap().iter().enumerate() {
        fuel.use_keys(if case["key"] == 0 { &[0, 1] } else { &[1, 0] })
            .await;
        fuel.set_row(case);
        let holder = id(text(&case["scheme"]), text(&case["number"]));
        let issued = fuel.issue(vec![holder.clone()]).await.unwrap();
        assert_eq!(issued[0].text, case["text"], "{}", case["note"]);

        let typed = fuel.sell(holder).await.unwrap();
        let shown = fuel.sell(fuel.card(index)).await.unwrap();
        let holder = |sale: &SaleRequest| (sale.citizen, sale.claims, sale.id_scheme);
        assert_eq!(holder(&shown), holder(&typed));
        assert_eq!(serial(&typed), None);
        assert_eq!(serial(&shown), Some(issued[0].serial));
    }
    for typed in fuel.vectors["typed"].as_array().unwrap() {
        fuel.sell(id(card::SCHEME, text(typed))).await.unwrap();
    }
}

#[tokio::test]
async fn an_invalid_card_reaches_no_shard_and_its_fault_is_named() {
    let fuel = Fuel::start().await;
    for case in fuel.vectors["invalid"].as_array().unwrap() {
        let shown = id(card::SCHEME, text(&case["text"]));
        let sold = fuel.sell(shown).await;
        let refused = sold.refused(ErrorReason::InvalidCitizenId);
        let words = match text(&case["fault"]) {
            "not-a-card" => "not a ration card",
            "signature" => "damaged or forged",
            "unknown-key" => "not issued here",
            _ => "another program",
        };
        assert!(refused.message().contains(words), "{case}: {refused}");
    }
    let is_sale = |it: &CommandBody| matches!(it, CommandBody::RecordSale(_));
    assert!(!fuel.cluster.node(1).commands().iter().any(is_sale));
}

#[tokio::test]
async fn a_card_is_valid_until_its_key_is_retired() {
    let fuel = Fuel::start().await;
    let holder = fuel.sell(fuel.card(0)).await.unwrap().citizen;
    fuel.use_keys(&[1, 0]).await;
    assert_eq!(fuel.sell(fuel.card(0)).await.unwrap().citizen, holder);
    fuel.set_row(fuel.case(0));
    let reprinted = fuel.issue(vec![fuel.card(0)]).await.unwrap();
    assert_eq!(reprinted[0].text, fuel.card(2).number);

    fuel.use_keys(&[1]).await;
    assert_eq!(fuel.sell(fuel.card(2)).await.unwrap().citizen, holder);
    let refused = fuel.sell(fuel.card(0)).await.unwrap_err();
    assert!(refused.message().contains("retired"), "{refused}");
}

#[tokio::test]
async fn a_gateway_without_card_keys_says_so_and_sells_to_typed_ids() {
    let fuel = Fuel::start().await;
    fuel.use_keys(&[]).await;
    let plate = id("PLATE", "CAB1234");
    let issued = fuel.issue(vec![plate.clone()]).await.unwrap_err();
    for refused in [issued, fuel.sell(fuel.card(0)).await.unwrap_err()] {
        assert!(refused.message().contains("no card_keys"), "{refused}");
    }
    fuel.sell(plate).await.unwrap();
    assert_eq!(fuel.public_keys().await, Value::Array(Vec::new()));
}

#[tokio::test]
async fn a_slip_with_a_card_can_be_sent_again_once_its_key_is_back() {
    let fuel = Fuel::start().await;
    let slip = fuel.slip(1, &fuel.card(1));
    fuel.use_keys(&[1]).await;
    let answers = slips::upload(&fuel.cluster, vec![slip.clone()]).await;
    assert_eq!(answers[&1].rejection(), v1::SlipRejection::InvalidId);
    assert!(answers[&1].detail.contains("retired"), "{answers:?}");

    fuel.use_keys(&[1, 0]).await;
    let answers = slips::upload(&fuel.cluster, vec![slip]).await;
    assert_eq!(answers[&1].outcome(), v1::SlipOutcome::Accepted);
    let recorded = slips::recorded(&fuel.cluster).pop().unwrap().sale;
    let online = fuel.sell(id("PLATE", "cab-1234")).await.unwrap();
    assert_eq!(
        (recorded.citizen, serial(&recorded)),
        (online.citizen, Some(1))
    );
}

#[tokio::test]
async fn a_holder_who_gets_no_card_does_not_affect_the_others() {
    let fuel = Fuel::start().await;
    fuel.set_row(fuel.case(1));
    let before = fuel.cluster.node(1).audited().len();
    let holders = vec![
        id("PLATE", "CAB12"),
        id("TW-NID", "A123456789"),
        fuel.card(0),
        id("PLATE", "cab 1234"),
    ];
    let cards = fuel.issue(holders).await.unwrap();
    for (card, words) in cards.iter().zip(["", "does not accept", "is blocked"]) {
        assert!(card.text.is_empty() && !card.error.is_empty(), "{card:?}");
        assert!(
            card.error.contains(words) && !card.error.contains("CAB"),
            "{card:?}"
        );
    }
    assert_eq!(cards[3].text, fuel.card(1).number);

    fuel.issue(vec![id("PLATE", "CAB1234")]).await.unwrap();
    let audited = fuel.cluster.node(1).audited().split_off(before);
    assert!(audited.iter().all(|entry| entry.action == "issue-cards"));
    assert_eq!(audited[0].subject, "program fuel, holders: 4");
    assert!(audited[1].subject.starts_with("person "), "{audited:?}");

    let answer = fuel.issue(vec![id("PLATE", "CAB1234"); 1001]).await;
    answer.refused(ErrorReason::InvalidField);
}
