//! Extended programs: what is sent for an order and for decimal stock, and how IDs and cards are read.

use quorate_client::{HolderError, NationalId, Order, SaleLine, StockQuantity, new_request_id};
use quorate_proto::v1::{
    AdjustmentReason, IdCheck, IdSchemeDefinition, ProgramSummary, id_check::Kind,
};

use crate::{
    TIME_LIMIT,
    gateway::{Act, Testbed},
    sale,
};

fn line(product: &str, quantity: &str) -> SaleLine {
    SaleLine::parse(product, quantity).unwrap()
}

fn fuel() -> ProgramSummary {
    let luhn = IdCheck {
        kind: Kind::Luhn.into(),
        ..IdCheck::default()
    };
    ProgramSummary {
        id: "fuel".to_owned(),
        extended: true,
        id_schemes: vec!["PASS".to_owned()],
        id_scheme_definitions: vec![IdSchemeDefinition {
            name: "PASS".to_owned(),
            shapes: vec!["9{11}".to_owned()],
            checks: vec![luhn],
        }],
        ..ProgramSummary::default()
    }
}

#[tokio::test]
async fn an_order_is_sent_with_its_lines_and_without_the_whole_quantity() {
    let testbed = Testbed::new();
    let (gateway, terminal) = testbed.counter(vec![], Act::Grant).await;
    let lines = vec![line("rice", "2.500"), line("", "1")];
    let mut order = Order::new(sale().citizen, sale().program, lines.clone());
    (order.or_less, order.exception) = (true, "threat".parse().ok());
    let verdict = terminal.check_order(&order, TIME_LIMIT).await.unwrap();
    assert_eq!(SaleLine::of_answer(&verdict.lines), lines);

    let id = new_request_id(&testbed.env);
    let recorded = terminal.record_order(id, &order, TIME_LIMIT).await.unwrap();
    assert_eq!(recorded.verdict.unwrap().lines[0].quantity, "2.5");
    terminal
        .check_order(&sale().into(), TIME_LIMIT)
        .await
        .unwrap();
    assert_eq!(
        gateway.seen(),
        [
            "0 or less threat".to_owned(),
            format!("{id} or less threat"),
            "1".to_owned()
        ]
    );
}

#[tokio::test]
async fn decimal_stock_is_sent_as_text_alone() {
    let testbed = Testbed::new();
    let (_gateway, terminal) = testbed.counter(vec![], Act::Grant).await;
    let (id, petrol) = (new_request_id(&testbed.env), "petrol".parse().unwrap());
    let received = terminal.receive_stock(id, petrol, line("", "6600.50").quantity, TIME_LIMIT);
    let stock = received.await.unwrap().stock.unwrap();
    assert_eq!(
        (stock.received, &*stock.decimal.unwrap().received),
        (0, "6600.5")
    );
    for (typed, sent) in [("-0.25", "-0.25"), ("+1.5", "1.5")] {
        let (delta, reason) = (
            StockQuantity::parse(typed).unwrap(),
            AdjustmentReason::Counted,
        );
        let adjusted = terminal.adjust_stock(id, petrol, delta, reason, "", TIME_LIMIT);
        let stock = adjusted.await.unwrap().stock.unwrap();
        assert_eq!(
            (stock.adjusted, &*stock.decimal.unwrap().adjusted),
            (0, sent)
        );
    }
}

#[test]
fn the_only_scheme_of_an_extended_program_is_the_default_and_is_checked() {
    let read = |typed| {
        let id = NationalId::for_program(typed, NationalId::KR_RRN, Some(&fuel()));
        assert_eq!(id.scheme(), "PASS");
        let holder = id.read_for(&fuel(), &[], 0)?;
        Ok((
            id.to_message().number,
            holder.reading.unwrap().claims.id_digit,
        ))
    };
    assert_eq!(
        read("7992.7398/713"),
        Ok(("79927398713".to_owned(), Some(3)))
    );
    assert_eq!(read("79927398714"), Err(HolderError::CheckDigit));
    assert_eq!(read("7992739871"), Err(HolderError::Form));
    let released = ProgramSummary {
        extended: false,
        ..fuel()
    };
    let id = NationalId::for_program("1", NationalId::KR_RRN, Some(&released));
    assert_eq!(id.scheme(), NationalId::KR_RRN);
}
