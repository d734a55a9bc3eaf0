//! A shard without a majority does not stop the stock of sites in other shards.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_node::seams::{RunningNode, SystemError};
use quorate_proto::cluster::SettingChange;
use quorate_proto::command::{CommandBody, RecordSale};
use quorate_proto::id_scheme::IdScheme;
use quorate_proto::ids::{CitizenKey, ShardId, SiteCode, SiteKey, SiteType};
use quorate_proto::internal::{CommandFrame, ShardCommand, shard_command, shard_reply};
use quorate_proto::outcome::{Outcome, RecordOutcome};
use quorate_proto::program::Program;
use quorate_proto::query::{Answer, Query, StockAnswer};
use quorate_proto::ring::even_split;
use quorate_proto::sale::{Claims, Goods, SaleRequest, SaleSite};
use quorate_proto::site::{Region, SiteProfile};
use quorate_proto::{admin, encoding};
use quorate_sim::executor::DRIVER;
use quorate_sim::plan::START_UNIX_MS;
use quorate_sim::point_of_sale::{program, request_id, site_code};
use tokio::sync::oneshot;

use crate::snapshot_install::Cluster;
use crate::unknown_entry::{Nodes, add_unknown_entry};

const SHARDS: u32 = 2;
/// The shard of all citizens here.
const SOURCE: ShardId = ShardId::new(1);
const DEAD: ShardId = ShardId::new(2);

/// More than the outbox relay of a shard keeps in memory.
const SALES_IN_DEAD_SHARD: u64 = 9_000;
const SALES: u64 = 100;

/// Commands in one frame.
const FRAME: usize = 256;

pub(crate) fn leader(nodes: &Nodes, shard: ShardId) -> Option<&Arc<RunningNode>> {
    let leads = |node: &&Arc<RunningNode>| node.observe(shard).is_some_and(|seen| seen.leads);
    nodes.iter().find(leads)
}

fn site_in(shard: ShardId) -> SiteCode {
    let range = even_split(SHARDS)[shard.get() as usize - 1];
    let owns = |code: &SiteCode| range.contains(SiteKey::of(code).position());
    (0..).map(site_code).find(owns).unwrap()
}

/// Sells one unit to a citizen of [`SOURCE`], another one for each number.
pub(crate) fn sale(number: u64, site: SiteCode) -> CommandBody {
    let mut citizen = [0; 16];
    citizen[..8].copy_from_slice(&(number << 40).to_be_bytes());
    let sale = SaleRequest {
        citizen: CitizenKey::new(citizen),
        program: program(),
        goods: Goods::from(NonZeroU32::MIN),
        site: SaleSite {
            code: site,
            site_type: SiteType::PHARMACY,
            region: Region::new("Seoul").unwrap(),
        },
        claims: Claims::default(),
        proxy: None,
        site_suspended: false,
        id_scheme: IdScheme::KrRrn,
        id_mismatch: false,
        terms: None,
    };
    CommandBody::RecordSale(RecordSale {
        request_id: request_id(START_UNIX_MS, number),
        sale,
    })
}

pub(crate) fn write(command: &CommandBody) -> shard_command::Body {
    shard_command::Body::Write(encoding::encode(command).into())
}

/// Sends commands and queries to [`SOURCE`], or to the shard into which it was merged, until none is refused, and returns the answers in order.
pub(crate) fn ask(
    cluster: &mut Cluster,
    nodes: &Nodes,
    bodies: &[shard_command::Body],
) -> Vec<shard_reply::Body> {
    let shard = nodes[0].shards()[1];
    for _ in 0..1_000 {
        let commands = (0..).zip(bodies).map(|(correlation, body)| ShardCommand {
            correlation,
            shard: shard.get(),
            epoch: 0,
            time_left_ms: 10_000,
            body: Some(body.clone()),
            ..ShardCommand::default()
        });
        let frame = CommandFrame {
            cluster_id: "sim".to_owned(),
            commands: commands.collect(),
            keeps_alive: false,
            is_behind: false,
            cannot_sell: false,
        };
        let frames = stream::once(std::future::ready(frame)).boxed();
        let leader = leader(nodes, shard).expect("the shard has a leader");
        let replies = leader.serve_gateway(frames);
        let (done, mut answered) = oneshot::channel();
        let env = cluster.executor.tasks().env(DRIVER);
        env.spawn("gateway", async move {
            let frames: Vec<_> = replies.collect().await;
            let _ = done.send(frames);
        });
        let frames = loop {
            cluster.run(Duration::from_millis(5));
            if let Ok(frames) = answered.try_recv() {
                break frames;
            }
        };
        let mut replies: Vec<_> = frames.into_iter().flat_map(|frame| frame.replies).collect();
        replies.sort_by_key(|reply| reply.correlation);
        let answers = replies.into_iter().map(|reply| reply.body.unwrap());
        let answers: Vec<_> = answers.collect();
        let is_refused = |body: &_| matches!(body, shard_reply::Body::Refusal(_));
        if answers.len() == bodies.len() && !answers.iter().any(is_refused) {
            return answers;
        }
    }
    panic!("the shard refuses some commands");
}

pub(crate) fn sell(
    cluster: &mut Cluster,
    nodes: &Nodes,
    numbers: std::ops::Range<u64>,
    site: SiteCode,
) {
    let sales: Vec<_> = numbers.map(|number| write(&sale(number, site))).collect();
    for sales in sales.chunks(FRAME) {
        for answer in ask(cluster, nodes, sales) {
            let shard_reply::Body::Write(reply) = answer else {
                panic!("unexpected answer: {answer:?}");
            };
            let outcome: Outcome = encoding::decode("outcome", &reply.outcome).unwrap();
            let outcome = RecordOutcome::try_from(outcome).unwrap();
            assert_eq!(outcome.verdict.denied, None);
        }
    }
}

/// Units sold at a site of [`SOURCE`], according to its stock.
fn sold(cluster: &mut Cluster, nodes: &Nodes, site_code: SiteCode) -> u64 {
    let query = encoding::encode(&Query::Stock { site_code });
    let query = shard_command::Body::Query(query.into());
    match &ask(cluster, nodes, &[query])[..] {
        [shard_reply::Body::Query(reply)] => {
            let answer: Answer = encoding::decode("answer", &reply.answer).unwrap();
            let site = StockAnswer::try_from(answer).unwrap().site.unwrap();
            site.products.first().map_or(0, |(_, stock)| stock.sold)
        }
        other => panic!("unexpected answer: {other:?}"),
    }
}

/// Allows two units a week.
pub(crate) fn two_a_week() -> Program {
    let message = admin::Program {
        id: program().to_string(),
        time_zone: "Asia/Seoul".to_owned(),
        rules: vec![admin::RuleVersion {
            id: "two-a-week".to_owned(),
            limit: 2,
            sale_quantity_max: 2,
            window: Some(admin::rule_version::Window::CalendarWeek(
                admin::CalendarWeek {},
            )),
            ..admin::RuleVersion::default()
        }],
        id_schemes: vec!["KR-RRN".to_owned()],
        ..admin::Program::default()
    };
    Program::try_from(message).unwrap()
}

pub(crate) fn put_program(cluster: &mut Cluster, nodes: &Nodes) {
    let change = SettingChange::program(two_a_week(), true, "operator");
    assert_eq!(change_setting(cluster, nodes, change), None);
}

/// Changes a setting through the leader of the system shard, and returns why it was refused.
pub(crate) fn change_setting(
    cluster: &mut Cluster,
    nodes: &Nodes,
    change: SettingChange,
) -> Option<String> {
    let (answer, mut answered) = oneshot::channel();
    let nodes = nodes.clone();
    let env = cluster.executor.tasks().env(DRIVER);
    env.clone().spawn("operator", async move {
        for node in nodes.iter().cycle() {
            let decided = node.change_setting(change.clone()).await;
            if decided != Err(SystemError::NotLeader) {
                let _ = answer.send(decided);
                return;
            }
            env.sleep(Duration::from_millis(50)).await;
        }
    });
    cluster.run(Duration::from_secs(10));
    answered.try_recv().unwrap().unwrap().refused
}

#[test]
fn a_shard_without_a_majority_does_not_stop_the_stock_of_others() {
    let mut cluster = Cluster::new(SHARDS);
    let nodes: Nodes = (1..=3).map(|node| cluster.start(node, 1)).collect();
    cluster.run(Duration::from_secs(10));
    put_program(&mut cluster, &nodes);
    let (nodes, _) = add_unknown_entry(&mut cluster, nodes, DEAD);
    assert!(leader(&nodes, DEAD).is_none());

    let site = site_in(SOURCE);
    let profile = SiteProfile {
        code: site,
        name: "Pharmacy".to_owned(),
        address: "1 Example-ro".to_owned(),
        site_type: SiteType::PHARMACY,
        region: Region::new("Seoul").unwrap(),
        coordinates: None,
    };
    let put = write(&CommandBody::PutSites(vec![profile]));
    ask(&mut cluster, &nodes, &[put]);
    let last = SALES_IN_DEAD_SHARD + SALES;
    sell(&mut cluster, &nodes, 0..SALES_IN_DEAD_SHARD, site_in(DEAD));
    sell(&mut cluster, &nodes, SALES_IN_DEAD_SHARD..last, site);

    let deadline = cluster.executor.now() + Duration::from_secs(30);
    while sold(&mut cluster, &nodes, site) < SALES {
        assert!(
            cluster.executor.now() < deadline,
            "the sales are not in the site's stock"
        );
    }
    assert_eq!(sold(&mut cluster, &nodes, site), SALES);
}
