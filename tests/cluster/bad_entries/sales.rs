//! Invalid sales of a terminal: products, proxies, IDs of every scheme.

use anyhow::{Context as _, ensure};
use quorate_harness::{citizens, cluster::Cluster};
use quorate_proto::{
    admin::IssueVouchersRequest,
    status::ErrorReason::{InvalidCitizenId, InvalidField},
    v1::{CitizenId, Decision, DenialReason, Proxy, Verdict},
};
use tonic::Status;

use super::{NO_ID, admin};
use crate::wire::{Answer as _, Raw, check_of, citizen, id, sale_of};

const CITIZEN: u64 = 91_001;

fn by_proxy(ground: &str, buyer: Option<CitizenId>) -> Option<Proxy> {
    let ground = ground.to_owned();
    Some(Proxy { ground, buyer })
}

fn ensure_denied(verdict: &Verdict, reason: DenialReason) -> anyhow::Result<()> {
    let found = (verdict.decision(), verdict.reason());
    ensure!(found == (Decision::Denied, reason), "{verdict:?}");
    Ok(())
}

/// Checks and records the same entry.
async fn both(
    raw: &Raw,
    cluster: &Cluster,
    product: &str,
    proxy: Option<Proxy>,
) -> [Result<Verdict, Status>; 2] {
    let mut check = check_of(citizen(&citizens::number(CITIZEN)));
    (check.product, check.proxy) = (product.to_owned(), proxy.clone());
    let mut sale = sale_of(cluster, CITIZEN);
    (sale.product, sale.proxy) = (product.to_owned(), proxy);
    let (checked, sold) = (raw.check(check).await, raw.record(sale).await);
    [checked, sold.map(|sold| sold.verdict.expect("a verdict"))]
}

pub(crate) async fn wrong_products_and_proxies(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    for product in ["soap", "NO PRODUCT!", "마스크", "-"] {
        for answer in both(raw, cluster, product, None).await {
            answer.refuses(InvalidField, "product", product);
        }
    }
    let long = "x".repeat(33);
    for ground in ["", "AGE", "my aunt", &*long, "나이"] {
        for answer in both(raw, cluster, "", by_proxy(ground, None)).await {
            answer.refuses(InvalidField, "proxy.ground", ground);
        }
    }
    let foreign = id("XX-SSN", NO_ID);
    for (buyer, field) in [
        (citizen(NO_ID), "proxy.buyer.number"),
        (citizen(""), "proxy.buyer.number"),
        (foreign, "proxy.buyer.scheme"),
    ] {
        for answer in both(raw, cluster, "", by_proxy("family", Some(buyer))).await {
            answer.refuses(InvalidCitizenId, field, NO_ID);
        }
    }
    // A ground that the rule does not list is a denial.
    let buyer = citizen(&citizens::number(CITIZEN + 1));
    for denied in both(raw, cluster, "", by_proxy("family", Some(buyer))).await {
        ensure_denied(&denied?, DenialReason::ProxyNotAllowed)?;
    }

    let sales = raw.bought(CITIZEN).await?;
    ensure!(sales.is_empty(), "an invalid sale was recorded: {sales:?}");
    Ok(())
}

pub(crate) async fn wrong_ids_of_other_schemes(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    let check = |scheme: &str, number: &str| raw.check(check_of(id(scheme, number)));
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
        let answer = check(scheme, number).await;
        answer.refuses(InvalidCitizenId, field, number);
    }
    let issue = IssueVouchersRequest { count: 1 };
    let mut operator = admin::operator(cluster).await?;
    let issued = operator.issue_vouchers(issue).await?.into_inner();
    let voucher = &issued.vouchers[0].number;
    // Valid, but the program accepts Korean numbers only.
    for (scheme, number) in [("TW-NID", "a123456789"), ("VOUCHER", voucher)] {
        let verdict = check(scheme, number).await?;
        ensure_denied(&verdict, DenialReason::IdSchemeNotAccepted).context(scheme)?;
    }
    Ok(())
}
