//! The public API over real sockets, with the site feeds of scripted nodes.

use quorate_link::{Env, Role, certs::CertificateAuthority};
use quorate_proto::{
    admin,
    command::CommandBody,
    ids::{ProductId, SiteCode},
    internal::SiteFrame,
    program::Program,
    site::{Coordinates, SiteProfile, SiteState},
    stock::StockRecord,
    v1,
};
use tokio::sync::oneshot;

use crate::{
    http_client::{Events, get, request},
    support::{
        CLUSTER_ID, Gateway, SITE, TestCluster, gateway_config, listening_with,
        node::{product, site, site_frame, site_state},
        program, public_material,
    },
};

/// A site with this number of masks.
fn site_with(code: &str, on_hand: u64) -> SiteState {
    let stock = StockRecord {
        received: 250,
        sold: 250 - on_hand,
        last_received_ms: Some(1_583_800_000_000),
        updated_at_ms: 1_583_800_000_000,
        ..StockRecord::default()
    };
    SiteState {
        profile: SiteProfile {
            code: SiteCode::parse(code).unwrap(),
            coordinates: Coordinates::new(37.5312488, 126.9990657),
            ..site()
        },
        products: vec![(product(), stock)],
        ..site_state()
    }
}

/// A change of shard 1.
fn change(term: u64, site: &SiteState) -> SiteFrame {
    site_frame(term, false, std::slice::from_ref(site))
}

/// All sites of shard 1.
fn snapshot(term: u64, sites: &[SiteState]) -> Vec<SiteFrame> {
    vec![site_frame(term, true, sites)]
}

/// A cluster whose only site has plenty of masks.
async fn with_full_site() -> TestCluster {
    let cluster = TestCluster::start().await;
    let sites = snapshot(1, &[site_with(SITE, 250)]);
    cluster.node(1).set_site_snapshot(sites);
    cluster
}

const BY_PLACE: &str = "/corona19-masks/v1/storesByGeo/json?lat=37.5312&lng=126.9990&m=500";

/// Requests the path until the answer contains this text.
async fn get_until(cluster: &TestCluster, path: &str, text: &str) -> String {
    let mut body = String::new();
    let has_text = async || {
        body = get(cluster.public, path).await.body;
        body.contains(text)
    };
    cluster.until(&format!("{text} in {path}"), has_text).await;
    body
}

#[tokio::test]
async fn stock_reported_by_the_leader_is_served() {
    let cluster = with_full_site().await;
    let leader = cluster.node(1);
    let body = get_until(&cluster, BY_PLACE, "plenty").await;
    assert!(
        body.starts_with(r#"{"count":1,"stores":[{"addr":"서울특별시 용산구"#),
        "{body}"
    );
    leader.send_sites(&change(1, &site_with(SITE, 29)));
    get_until(&cluster, BY_PLACE, "\"few\"").await;
    get_until(&cluster, "/v1/status", "\"complete\":true").await;
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn a_public_gateway_reads_the_sites_and_sends_no_commands() {
    let cluster = with_full_site().await;
    get_until(&cluster, BY_PLACE, "plenty").await;
    for node in &cluster.nodes {
        node.connected().await;
    }
    let streams: Vec<_> = cluster.nodes.iter().map(|it| it.streams()).collect();

    let mut config = gateway_config(&cluster.authority, cluster.addresses());
    config.terminals = None;
    config.tls = public_material(&cluster.authority).into();
    let (listening, gateway) = Gateway::start(config, &cluster.env).await;
    let public = listening.public.unwrap();
    let has_site = async || get(public, BY_PLACE).await.body.contains("plenty");
    cluster
        .until("the site at the public gateway", has_site)
        .await;
    gateway.stop().await.unwrap();
    let streams_after: Vec<_> = cluster.nodes.iter().map(|it| it.streams()).collect();
    assert_eq!(streams_after, streams);
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn a_gateway_refuses_a_certificate_of_another_role() {
    let authority = CertificateAuthority::new(CLUSTER_ID).unwrap();
    let terminals = gateway_config(&authority, Vec::new()).tls.first;
    let public = public_material(&authority);
    let operator = authority.material(&authority.issue(&Role::operator("kim"), &[]).unwrap());
    for (is_public, tls, needed, found) in [
        (true, terminals, "public/one", "gateway/one"),
        (false, public, "gateway/one", "public/web"),
        (false, operator, "gateway/one", "operator/kim"),
    ] {
        let mut config = gateway_config(&authority, vec!["127.0.0.1:1".to_owned()]);
        config.tls = tls.into();
        if is_public {
            config.terminals = None;
        }
        let (ready, _) = oneshot::channel();
        let run = quorate_gateway::run(config, Env::system(), ready, Box::pin(async {}));
        let error = run.await.expect_err("the role does not fit").to_string();
        for identity in [needed, found] {
            let uri = format!("quorate://{CLUSTER_ID}/{identity}");
            assert!(error.contains(&uri), "{error}");
        }
    }
}

#[tokio::test]
async fn a_new_leader_replaces_the_sites_of_the_old_one() {
    let cluster = TestCluster::start().await;
    let (old, new) = (cluster.node(1), cluster.node(2));
    old.set_site_snapshot(snapshot(1, &[site_with(SITE, 250), site_with("2", 250)]));
    get_until(&cluster, BY_PLACE, "\"count\":2").await;

    new.set_site_snapshot(snapshot(2, &[site_with(SITE, 50)]));
    let body = get_until(&cluster, BY_PLACE, "\"count\":1").await;
    assert!(body.contains("\"some\""), "{body}");

    // The old leader does not know yet that it was replaced.
    old.send_sites(&change(1, &site_with(SITE, 1)));
    new.send_sites(&change(2, &site_with("3", 1)));
    let body = get_until(&cluster, BY_PLACE, "\"count\":2").await;
    assert!(body.contains("\"some\""), "{body}");
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn an_interrupted_feed_is_opened_again() {
    let cluster = with_full_site().await;
    let leader = cluster.node(1);
    get_until(&cluster, BY_PLACE, "plenty").await;
    leader.end_site_feeds();
    leader.set_site_snapshot(snapshot(1, &[site_with(SITE, 5)]));
    get_until(&cluster, BY_PLACE, "\"few\"").await;
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn sales_of_a_suspended_site_are_marked() {
    let cluster = TestCluster::start().await;
    let suspended = SiteState {
        suspended: true,
        ..site_with(SITE, 9)
    };
    cluster.node(1).set_site_snapshot(snapshot(1, &[suspended]));
    get_until(&cluster, &format!("/v1/sites/{SITE}"), "\"suspended\":true").await;
    let terminal = cluster.ration().await;
    terminal.sell().await.unwrap();
    let commands = cluster.node(1).commands();
    let [CommandBody::RecordSale(sale)] = &commands[..] else {
        panic!("not one sale: {commands:?}");
    };
    assert!(sale.sale.site_suspended);
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn changes_are_streamed_and_a_stream_can_be_resumed() {
    let cluster = with_full_site().await;
    let leader = cluster.node(1);
    let body = get_until(&cluster, "/v1/sites", "\"total\":1").await;
    let (_, rest) = body.split_once("\"version\":\"").unwrap();
    let version = rest.split('"').next().unwrap();

    let since = format!("/v1/deltas?since={version}");
    let mut events = Events::open(cluster.public, &since, None).await;
    assert_eq!(events.next_of("status").await.id, None);
    leader.send_sites(&change(1, &site_with(SITE, 29)));
    let first = loop {
        let event = events.next_of("site").await;
        if event.data.contains("\"available\":20") {
            break event;
        }
    };
    drop(events);
    leader.send_sites(&change(1, &site_with(SITE, 19)));
    let mut events = Events::open(cluster.public, "/v1/deltas", first.id.as_deref()).await;
    let second = events.next_of("site").await;
    assert!(second.data.contains("\"available\":10"), "{}", second.data);
    drop(events);

    let unknown = Some("00000000-1");
    let mut events = Events::open(cluster.public, "/v1/deltas", unknown).await;
    events.next_of("reset").await;
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn a_changed_program_changes_numbers_levels_and_the_page_without_a_restart() {
    let cluster = TestCluster::start().await;
    let leader = cluster.node(1);
    let mut station = site_with(SITE, 250);
    let petrol = StockRecord {
        received: 12_750,
        ..station.products[0].1
    };
    station
        .products
        .push((ProductId::parse("petrol").unwrap(), petrol));
    leader.set_site_snapshot(snapshot(1, &[station]));
    let body = get_until(&cluster, &format!("/v1/sites/{SITE}"), "plenty").await;
    assert!(
        !body.contains("petrol"),
        "no program says what its steps are: {body}"
    );

    let publish = |version, some| {
        let fuel = admin::Program {
            id: "petrol".into(),
            unit: "L".into(),
            decimals: Some(3),
            products: vec![admin::Product {
                id: "petrol".into(),
                levels: Some(admin::StockLevels {
                    few: 1,
                    some,
                    plenty: 1000,
                }),
                ..admin::Product::default()
            }],
            rules: vec![admin::RuleVersion {
                id: "r1".into(),
                effective_from_ms: 1,
                sale_quantity_max: 20,
                allow: vec![v1::Limit {
                    amount: "7.5".into(),
                    per: Some(v1::Period {
                        days: 7,
                        ..v1::Period::default()
                    }),
                    ..v1::Limit::default()
                }],
                ..admin::RuleVersion::default()
            }],
            ..program()
        };
        let mut view = cluster.view(version);
        view.programs
            .push(Program::try_from(fuel).unwrap().with_version(version));
        leader.publish(Some(view), Vec::new());
    };
    publish(2, 10);
    let exact = r#""level":"some","available":10,"held":0,"decimal_available":"10","decimal_held":"0","unit":"L""#;
    get_until(&cluster, "/v1/sites?product=petrol", exact).await;
    let limit = r#""limit":7,"birth_year_limits":[],"period":{"days":7}"#;
    get_until(&cluster, "/v1/today?product=petrol", limit).await;

    let mut events = Events::open(cluster.public, "/v1/deltas", None).await;
    events.next_of("status").await;
    publish(3, 20);
    let few = r#""level":"few","available":1,"#;
    while !events.next_of("site").await.data.contains(few) {}
    let spanish = "Accept-Language: es-PE\r\n";
    let page = request(cluster.public, "GET", "/?product=petrol", spanish).await;
    assert!(
        page.body.contains("<strong>7,5 L</strong> en 7 días"),
        "{}",
        page.body
    );
    assert!(page.header("vary").unwrap().contains("Accept-Language"));
    drop(events);
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn browsers_may_read_from_every_origin() {
    let cluster = TestCluster::start().await;
    let address = cluster.public;
    for path in [BY_PLACE, "/v1/sites"] {
        let origin = "Origin: http://elsewhere\r\n";
        let preflight = request(address, "OPTIONS", path, origin).await;
        assert_eq!(preflight.status, 204);
        assert_eq!(preflight.header("access-control-allow-origin"), Some("*"));
        let allowed = preflight.header("access-control-allow-headers").unwrap();
        assert!(allowed.contains("Content-Type"), "{allowed}");

        let json = "Content-Type: application/json\r\n";
        let answer = request(address, "GET", path, json).await;
        assert_eq!(answer.status, 200);
        assert_eq!(answer.header("access-control-allow-origin"), Some("*"));
    }
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn each_path_answers_or_reports_an_error() {
    let cluster = TestCluster::start().await;
    let address = cluster.public;
    for path in ["/", "/page.js", "/v1/openapi.json"] {
        assert_eq!(get(address, path).await.status, 200, "{path}");
    }
    for (path, content_type) in [
        ("/corona19-masks/v1/none", "application/json"),
        ("/none", "application/problem+json"),
    ] {
        let missing = get(address, path).await;
        assert_eq!(missing.status, 404, "{path}");
        assert_eq!(missing.header("content-type"), Some(content_type));
    }
    for path in [BY_PLACE, "/v1/sites"] {
        assert_eq!(request(address, "POST", path, "").await.status, 405);
    }
    let long = format!("/v1/sites?address={}", "a".repeat(40_000));
    assert!(matches!(get(address, &long).await.status, 414 | 431));
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn an_address_with_raw_spaces_or_in_euc_kr_is_found() {
    let cluster = with_full_site().await;
    for address in ["서울특별시 용산구", "%BF%EB%BB%EA%B1%B8"] {
        let path = format!("/corona19-masks/v1/storesByAddr/json?address={address}");
        get_until(&cluster, &path, "\"count\":1").await;
    }
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn a_gateway_listens_only_for_what_is_configured() {
    let listening = listening_with(|config| config.terminals = None).await;
    assert!(listening.terminals.is_none() && listening.public.is_some());
    let listening = listening_with(|config| config.public = None).await;
    assert!(listening.terminals.is_some() && listening.public.is_none());
}
