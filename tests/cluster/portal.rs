//! Registration at a portal: what its role allows, and its cards through a failover and a restore.

use std::{cell::Cell, time::Duration};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{
    archive::Archive,
    cluster::{self, Cluster, ClusterOptions},
    portal::{Portal, plate, registration},
    scheme::give_card_keys,
};
use quorate_proto::{
    status::{ErrorReason, reason_of},
    v1::{RegisterHolderRequest, RegistrationResponse, RegistrationResult},
};

use crate::{
    PROGRAM,
    checks::{Text as _, soon},
    commands::Commands as _,
    station::rows,
    wire::id,
};

type Mistake<'a> = &'a dyn Fn(&mut RegisterHolderRequest);

/// The portal's registrations, replacements, other cards and refusals, of all days.
fn counted(cluster: &Cluster) -> Result<[u64; 4]> {
    let report = cluster.ok("admin report help-desk")?;
    let own = || rows(&report).filter(|day| day["operator"] == "portal:registration");
    let sum = |field| own().filter_map(|it| it[field].as_u64()).sum();
    Ok(["new_rows", "cards", "lookups", "refused"].map(sum))
}

#[tokio::test]
async fn a_portal_adds_holders_and_neither_changes_nor_revives_one() -> Result<()> {
    use RegistrationResult::{Done, HelpDeskNeeded, NotRegistered, OtherValues, Unchanged};
    let options = ClusterOptions::new(PROGRAM).clock("2026-03-04T10:00+09:00".parse()?, 1);
    let mut cluster = Cluster::start(options).await?;
    let portal = Portal::open(&mut cluster).await?;
    // These bind operators, and no portal.
    cluster.ok("admin help-desk guards --cards 0")?;

    ensure!(portal.card(1).await?.result() == NotRegistered);
    let first = portal.register(1, "car").await?;
    let again = portal.register(1, "car").await?;
    ensure!((first.result(), again.result()) == (Done, Unchanged));
    ensure!(first.card.is_some() && first.card == again.card);
    let other = portal.register(1, "van").await?;
    ensure!(other.result() == OtherValues && other.card.is_none());

    let (next, late) = (portal.replace(1, 0).await?, portal.replace(1, 0).await?);
    ensure!((next.result(), late.result()) == (Done, Unchanged));
    ensure!(next.card == late.card && next.card != first.card);
    let unissued = portal.replace(1, 2).await.err();
    ensure!(unissued.as_ref().and_then(reason_of) == Some(ErrorReason::InvalidField));

    let about = |holder| format!("{} --program pass --reason=test", plate(holder));
    cluster.ok(&format!("admin register set {} --class other", about(1)))?;
    cluster.ok(&format!("admin register set {} --class bus", about(2)))?;
    cluster.ok(&format!("admin register hold {}", about(3)))?;
    for holder in 1..=3 {
        for answer in [
            portal.register(holder, "car").await?,
            portal.card(holder).await?,
            portal.replace(holder, 0).await?,
        ] {
            ensure!(answer.result() == HelpDeskNeeded, "{holder}: {answer:?}");
            ensure!(answer.card.is_none());
        }
    }
    ensure!(counted(&cluster)? == [1, 1, 2, 11]);

    let card = first.card.context("no card")?.text;
    let wrong: [(Mistake<'_>, &str); 6] = [
        (&|it| it.holder_class = "bus".to_owned(), "only car, van"),
        (&|it| it.members = 2, "at most 1"),
        (&|it| it.last_day = "2001-01-31".to_owned(), "has passed"),
        (&|it| it.site_code = "99999999".to_owned(), "no site"),
        (
            &|it| it.program = cluster::PROGRAM.to_owned(),
            "portal allow",
        ),
        (&|it| it.citizen = Some(id("CARD", &card)), "by their ID"),
    ];
    for (change, words) in wrong {
        let mut request = registration(4, "car");
        change(&mut request);
        let refused = portal.client.clone().register_holder(request).await.err();
        let refused = refused.with_context(|| format!("accepted: {words}"))?;
        ensure!(refused.message().contains(words), "{refused}");
    }

    a_closed_site_gets_no_new_holder(&cluster, &portal).await?;

    let allow = "admin portal allow registration --program pass --classes lorry";
    cluster.exits(2, allow)?;
    cluster.exits(2, "admin portal withdraw regist --program pass")?;
    cluster.ok("admin portal withdraw registration --program pass")?;
    let refused = portal.register(4, "car").await.err();
    ensure!(refused.as_ref().and_then(reason_of) == Some(ErrorReason::RoleRequired));
    let audit = cluster.ok("admin audit list")?.to_string();
    ensure!(audit.contains("registration in program pass: withdrawn"));
    Ok(())
}

async fn a_closed_site_gets_no_new_holder(cluster: &Cluster, portal: &Portal) -> Result<()> {
    let site = cluster::SITES[1];
    let register = async |holder| {
        let mut request = registration(holder, "car");
        request.site_code = site.to_owned();
        // This day has passed by the machine's clock, but not by the ledger's.
        request.last_day = "2026-12-31".to_owned();
        let answer = portal.client.clone().register_holder(request).await;
        answer.map(|answer| answer.into_inner().result())
    };
    ensure!(register(5).await? == RegistrationResult::Done);
    cluster.ok(&format!("admin sites close {site}"))?;
    // The gateway learns of it a moment later.
    let sites = || cluster.ok("admin sites list");
    soon(|| sites()?.says(r#""closed":true"#).map(drop)).await?;
    let refused = register(6).await.err();
    let refused = refused.context("registered at a closed site")?;
    ensure!(refused.message().contains("closed"), "{refused}");
    ensure!(register(5).await? == RegistrationResult::Unchanged);
    Ok(())
}

#[tokio::test]
async fn after_a_restore_a_repeated_replacement_keeps_its_card_and_a_new_one_blocks_all()
-> Result<()> {
    let mut cluster = Cluster::start(ClusterOptions::new(PROGRAM)).await?;
    let portal = Portal::open(&mut cluster).await?;
    let text = |answer: RegistrationResponse| answer.card.map(|card| card.text).context("no card");
    let lost = text(portal.register(1, "car").await?)?;
    portal.register(2, "car").await?;
    let archive = Archive::new(&cluster)?;
    archive.create(&cluster)?;
    let repeated = text(portal.replace(1, 0).await?)?;
    let forgotten = text(portal.replace(2, 0).await?)?;

    let mut successor = cluster.successor(1).await?;
    give_card_keys(&mut successor).await?;
    archive.restore(&successor, None, 0)?;
    let portal = Portal::connect(&successor).await?;
    let check = |code, card: &str| successor.exits(code, &format!("check {card} --program=pass"));
    ensure!(text(portal.replace(1, 0).await?)? == repeated);
    check(0, &repeated)?;
    check(3, &lost)?;

    // Nobody repeats the other replacement, and its card is lost too.
    let shown = portal.card(2).await?.card.context("no card")?;
    cluster.env.sleep(Duration::from_millis(1100)).await;
    ensure!(portal.card(2).await?.card.as_ref() == Some(&shown));
    let next = text(portal.replace(2, shown.serial).await?)?;
    ensure!(text(portal.replace(2, shown.serial).await?)? == next);
    check(0, &next)?;
    check(3, &shown.text)?;
    check(3, &forgotten).map(drop)
}

#[tokio::test]
async fn each_holder_has_one_valid_card_after_a_node_was_killed() -> Result<()> {
    const HOLDERS: u64 = 1_000;
    let mut cluster = Cluster::start(ClusterOptions::new(PROGRAM)).await?;
    let portal = Portal::open(&mut cluster).await?;
    let (victim, was_killed) = (cluster.busiest_leader().await?, Cell::new(false));
    let holders = (0..HOLDERS).inspect(|holder| {
        if *holder == HOLDERS / 2 {
            was_killed.set(cluster.node(victim).kill().is_some());
        }
    });
    let given = portal.serve(holders).await?;
    ensure!(was_killed.get());
    cluster.node(victim).start(&[])?;
    cluster.await_whole().await?;

    portal.check(&given, &cluster.terminal(0)?).await?;
    ensure!(counted(&cluster)?[..2] == [HOLDERS, HOLDERS / 10]);
    cluster.ok("admin verify").map(drop)
}
