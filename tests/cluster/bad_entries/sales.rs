//! Invalid sales of a terminal: products, proxies, IDs of every scheme.

use anyhow::ensure;
use quorate_harness::{
    citizens,
    cluster::{Cluster, PROGRAM as RATION},
};
use quorate_proto::{
    admin::IssueVouchersRequest,
    status::ErrorReason::{InvalidCitizenId, InvalidField},
    v1::{
        CheckRequest, CitizenId, Decision, DenialReason, ListSalesRequest, Proxy, RecordRequest,
        Verdict,
    },
};
use tonic::Status;

use super::{NO_ID, admin, new_id};
use crate::wire::{Raw, citizen, expect};

const CITIZEN: u64 = 91_001;

struct Entry {
    product: &'static str,
    proxy: Option<Proxy>,
}

fn by_proxy(ground: &str, buyer: Option<CitizenId>) -> Entry {
    Entry {
        product: "",
        proxy: Some(Proxy {
            ground: ground.to_owned(),
            buyer,
        }),
    }
}

/// Checks and records the same entry.
async fn both(raw: &Raw, cluster: &Cluster, entry: &Entry) -> [Result<Verdict, Status>; 2] {
    let check = CheckRequest {
        citizen: Some(citizen(&citizens::number(CITIZEN))),
        program: RATION.to_owned(),
        quantity: 1,
        product: entry.product.to_owned(),
        proxy: entry.proxy.clone(),
        ..Default::default()
    };
    let record = RecordRequest {
        request_id: new_id(cluster),
        citizen: check.citizen.clone(),
        program: check.program.clone(),
        quantity: 1,
        product: check.product.clone(),
        proxy: check.proxy.clone(),
        ..Default::default()
    };
    let mut client = raw.ration();
    let checked = client.check(raw.request(check)).await;
    let recorded = client.record(raw.request(record)).await;
    [
        checked.map(|answer| answer.into_inner().verdict.expect("a verdict")),
        recorded.map(|answer| answer.into_inner().verdict.expect("a verdict")),
    ]
}

pub(crate) async fn wrong_products_and_proxies(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    for product in ["soap", "NO PRODUCT!", "마스크", "-"] {
        let entry = Entry {
            product,
            proxy: None,
        };
        for error in both(raw, cluster, &entry).await {
            let error = error.expect_err(product);
            expect(&error, InvalidField, Some("product"), product);
        }
    }
    let long = "x".repeat(33);
    for ground in ["", "AGE", "my aunt", &*long, "나이"] {
        for error in both(raw, cluster, &by_proxy(ground, None)).await {
            let error = error.expect_err(ground);
            expect(&error, InvalidField, Some("proxy.ground"), ground);
        }
    }
    let foreign = CitizenId {
        scheme: "XX-SSN".to_owned(),
        number: NO_ID.to_owned(),
    };
    for (buyer, field) in [
        (citizen(NO_ID), "proxy.buyer.number"),
        (citizen(""), "proxy.buyer.number"),
        (foreign, "proxy.buyer.scheme"),
    ] {
        let entry = by_proxy("family", Some(buyer));
        for error in both(raw, cluster, &entry).await {
            let error = error.expect_err("a buyer");
            expect(&error, InvalidCitizenId, Some(field), NO_ID);
        }
    }
    // A ground that the rule does not list is a denial.
    let buyer = citizen(&citizens::number(CITIZEN + 1));
    for denied in both(raw, cluster, &by_proxy("family", Some(buyer))).await {
        let verdict = denied?;
        ensure!(
            verdict.decision() == Decision::Denied
                && verdict.reason() == DenialReason::ProxyNotAllowed,
            "{verdict:?}"
        );
    }

    let list = ListSalesRequest {
        citizen: Some(citizen(&citizens::number(CITIZEN))),
        program: RATION.to_owned(),
        for_paper_list: false,
    };
    let sales = raw.ration().list_sales(raw.request(list)).await?;
    let sales = sales.into_inner().purchases;
    ensure!(sales.is_empty(), "an invalid sale was recorded: {sales:?}");
    Ok(())
}

pub(crate) async fn wrong_ids_of_other_schemes(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    let check = |scheme: &str, number: &str| {
        raw.request(CheckRequest {
            citizen: Some(CitizenId {
                scheme: scheme.to_owned(),
                number: number.to_owned(),
            }),
            program: RATION.to_owned(),
            quantity: 1,
            ..CheckRequest::default()
        })
    };
    for (scheme, number, field) in [
        ("TW-NID", "", "citizen.number"),
        ("TW-NID", "A12345678", "citizen.number"),
        ("TW-NID", "A1234567890", "citizen.number"),
        ("TW-NID", "A123456780", "citizen.number"),
        ("TW-NID", "1123456789", "citizen.number"),
        ("TW-NID", "AE23456789", "citizen.number"),
        ("TW-NID", "Å123456789", "citizen.number"),
        ("VOUCHER", "", "citizen.number"),
        ("VOUCHER", "ABC123", "citizen.number"),
        ("VOUCHER", "9001011234568", "citizen.number"),
        ("VOUCHER", "01234-56789-ABCDE-FGHJK", "citizen.number"),
        ("VOUCHER", "교환권123456", "citizen.number"),
        ("", "A123456789", "citizen.scheme"),
        ("kr-rrn", "9001011234568", "citizen.scheme"),
        ("TW-NID ", "A123456789", "citizen.scheme"),
    ] {
        let error = raw.ration().check(check(scheme, number)).await;
        let error = error.expect_err(number);
        expect(&error, InvalidCitizenId, Some(field), number);
    }
    let issue = IssueVouchersRequest { count: 1 };
    let mut operator = admin::operator(cluster).await?;
    let issued = operator.issue_vouchers(issue).await?.into_inner();
    let voucher = &issued.vouchers[0].number;
    // Valid, but the program accepts Korean numbers only.
    for (scheme, number) in [("TW-NID", "a123456789"), ("VOUCHER", voucher)] {
        let answer = raw.ration().check(check(scheme, number)).await?;
        let verdict = answer.into_inner().verdict.unwrap_or_default();
        ensure!(
            verdict.decision() == Decision::Denied
                && verdict.reason() == DenialReason::IdSchemeNotAccepted,
            "{scheme}: {verdict:?}"
        );
    }
    Ok(())
}
