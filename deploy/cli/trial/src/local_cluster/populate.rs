//! Makes a started cluster ready to sell: waits for the leaders, then adds a program, sites, a device, stock and holders.
//!
//! Invariant: idempotent, because it runs at every start.

use std::time::Duration;

use quorate_client::{ReadError, SessionError, Terminal, TerminalIdentity};
use quorate_common::{
    context::CliContext,
    exit::Failure,
    files, sites_file,
    ui::output::{counted, counted_as},
};
use quorate_link::Env;
use quorate_proto::{
    admin::{GetStatusResponse, Health, ProgramStatus, ShardStatus},
    ids::SiteCode,
    program::Program,
    status::ErrorReason,
};
use quorate_setup::founding::Founder;
use quorate_workload::{Holder, examples};

use super::{
    checklist::Checklist,
    example, invented,
    layout::{Layout, ProcessId},
    register,
};

/// For one call.
pub(super) const CALL_TIME_MAX: Duration = Duration::from_secs(10);

/// How long each step waits for the cluster.
const STEP_TIME_MAX: Duration = Duration::from_secs(90);

/// The first stock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpeningStock {
    AtSomeSites,
    None,
}

/// A cluster that can sell.
pub(crate) struct Populated {
    pub(crate) status: GetStatusResponse,
    /// `None`: it has the Korean example.
    pub(crate) invented: Option<Invented>,
}

/// The holders of a program that is not the Korean example.
pub(crate) struct Invented {
    pub(crate) program: Program,
    pub(crate) holders: Vec<Holder>,
    /// The text of each holder's card; empty if the program has none.
    pub(crate) cards: Vec<String>,
    /// The cluster's time, Unix milliseconds.
    pub(crate) now_ms: i64,
}

/// Founds the cluster as `quorate open` does, unless the directory has founded it before.
pub(super) async fn found_once(
    layout: &Layout,
    checklist: &Checklist,
    env: &Env,
) -> Result<(), Failure> {
    let markers = || layout.nodes().map(|node| layout.founded_marker(node));
    if !markers().any(|marker| marker.exists()) {
        let context = context(layout, checklist, env)?;
        Founder::of_context(&context, STEP_TIME_MAX)?
            .found()
            .await?;
    }
    // From now on, a node with an empty disk joins as a replacement.
    let note = b"This cluster is founded; its nodes never found another.\n";
    markers().try_for_each(|marker| files::replace(&marker, note))
}

pub(crate) async fn populate(
    layout: &Layout,
    stock: OpeningStock,
    checklist: &Checklist,
    env: &Env,
) -> Result<Populated, Failure> {
    let other = layout.shape.other_program.as_ref();
    let other = other.map(|_| layout.program());
    let other = other.transpose()?;
    let context = context(layout, checklist, env)?;
    let founder = Founder::of_context(&context, STEP_TIME_MAX)?;
    let status = await_health(&founder, checklist).await?;
    founder.finish_upgrade().await?;
    put_program(layout, &founder, &status, checklist).await?;
    let step = checklist.begin("sites");
    let sites = sites_file::read(&layout.sites_file())?.sites;
    founder.import_sites(&sites).await?;
    step.done(&match other {
        Some(_) => format!("{} invented sites", sites.len()),
        None => format!("{} sites, of all three kinds", sites.len()),
    });
    let step = checklist.begin("terminal");
    let terminal = context.terminal()?;
    // The directory's list may be that of an earlier release, which has only the first few of the example's sites.
    let stocked = sites.iter().zip(example::site_codes());
    let stocked = stocked
        .take_while(|(site, code)| site.code == *code)
        .count();
    let at_sites = match stock {
        OpeningStock::AtSomeSites if other.is_some() => &sites[..],
        OpeningStock::AtSomeSites => &sites[..stocked.min(example::OPENING_STOCK.len())],
        OpeningStock::None => &sites[..1],
    };
    let identities = at_sites.iter().map(|site| TerminalIdentity {
        site: SiteCode::parse(&site.code).expect("the file's codes are valid"),
        ..terminal.identity().clone()
    });
    let mut usable = Vec::new();
    for (index, identity) in identities.enumerate() {
        match founder.enrol(&identity).await {
            Ok(()) => usable.push((identity, index)),
            Err(failure) if failure.reason == Some(ErrorReason::DeviceKeyConflict) => {
                tracing::warn!(site = %identity.site, "the demo's terminal was revoked or replaced here");
            }
            Err(failure) => return Err(failure),
        }
    }
    step.done(&format!(
        "terminal {} at site {}",
        terminal.device(),
        terminal.site()
    ));
    if stock == OpeningStock::None {
        return Ok(Populated {
            status: founder.status().await?,
            invented: None,
        });
    }
    let step = checklist.begin("goods");
    let connection = context.connection()?;
    let masks = layout.shape.program.program().first_product();
    for ((identity, index), number) in usable.into_iter().zip(1..) {
        // The same at every start, so that each change is made once.
        let site = identity.site;
        let key = identity.key.clone();
        let request_id = |what: &[u8]| key.request_id(&[what, site.as_bytes()]);
        let terminal = Terminal::new(connection.clone(), identity);
        if !awaits_goods(&terminal).await? {
            continue;
        }
        if let Some(program) = &other {
            for (product, units) in invented::sites::opening_stock(program, index) {
                let id = request_id(format!("opening stock of {product}").as_bytes());
                terminal
                    .receive_stock(id, product, units, CALL_TIME_MAX)
                    .await?;
            }
            continue;
        }
        let (id, units) = (request_id(b"opening stock"), example::OPENING_STOCK[index]);
        terminal
            .receive_stock(id, masks, units, CALL_TIME_MAX)
            .await?;
        if number == 6 {
            let id = request_id(b"notice");
            terminal
                .set_notice(id, example::NOTICE, CALL_TIME_MAX)
                .await?;
        }
        if number == 8 {
            let id = request_id(b"tickets");
            terminal
                .set_held(id, masks, example::HELD, CALL_TIME_MAX)
                .await?;
        }
    }
    step.done(&format!(
        "goods at {} sites; the public sees them at http://{}",
        at_sites.len(),
        layout.public_address(ProcessId::Gateway(1))
    ));
    let mut invented = None;
    if let Some(program) = other {
        let now_ms = layout.shape.time_ms(env.unix_ms());
        let holders = examples::holders(&program, now_ms);
        let cards = register::fill(
            layout,
            &program,
            &holders,
            &founder.operator,
            checklist,
            now_ms,
        )
        .await?;
        invented = Some(Invented {
            program,
            holders,
            cards,
            now_ms,
        });
    }
    let status = founder.status().await?;
    Ok(Populated { status, invented })
}

/// Whether the terminal's site is open and has never received goods. A request id alone would not prevent a second delivery
/// once it has expired.
async fn awaits_goods(terminal: &Terminal) -> Result<bool, ReadError> {
    match terminal.stock(CALL_TIME_MAX).await {
        Ok(stock) => Ok(stock.products.iter().all(|product| product.received == 0)),
        // An operator has suspended the site, or limited its terminals.
        Err(ReadError::Rejected(_) | ReadError::Session(SessionError::Rejected(_))) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Waits until every shard has a leader and the cluster is healthy.
async fn await_health(
    founder: &Founder,
    checklist: &Checklist,
) -> Result<GetStatusResponse, Failure> {
    let step = checklist.begin("shards elect their leaders");
    let status = founder.await_status(|status| (!is_healthy(status)).then(|| describe(status)));
    let status = status.await.map_err(|failure| {
        Failure::unexpected(format!(
            "the cluster did not become healthy: {}",
            failure.what
        ))
        .next("see the logs of the nodes")
    })?;
    let shards = status.shards.iter().filter(|shard| shard.shard != 0);
    step.done(&counted_as(
        shards.count(),
        "shard has a leader",
        "shards have leaders",
    ));
    Ok(status)
}

fn is_healthy(status: &GetStatusResponse) -> bool {
    let led = |shard: &ShardStatus| shard.leader().is_some();
    status.health() == Health::Ok && !status.shards.is_empty() && status.shards.iter().all(led)
}

fn describe(status: &GetStatusResponse) -> String {
    let nodes = status
        .nodes
        .iter()
        .filter(|node| node.health() != Health::Ok)
        .map(|node| format!("node {}: {}", node.node_id, node.detail));
    let shards = status
        .shards
        .iter()
        .filter(|shard| shard.health() != Health::Ok || shard.leader().is_none())
        .map(|shard| format!("shard {}: {}", shard.shard, shard.detail));
    let all: Vec<_> = nodes.chain(shards).take(3).collect();
    if all.is_empty() {
        "no shard is known".to_owned()
    } else {
        all.join(", ")
    }
}

async fn put_program(
    layout: &Layout,
    founder: &Founder,
    status: &GetStatusResponse,
    checklist: &Checklist,
) -> Result<(), Failure> {
    let step = checklist.begin("program");
    let name = layout.shape.program_id();
    let is_it = |program: &&ProgramStatus| program.program == name;
    if let Some(program) = status.programs.iter().find(is_it) {
        step.done(&format!(
            "program {}, version {}",
            program.program, program.version
        ));
        return Ok(());
    }
    let program = layout.program()?;
    founder.apply_program(&program).await?;
    let rules = counted(program.rules().len(), "rule");
    step.done(&format!("program {}: {rules}", program.id()));
    Ok(())
}

fn context(layout: &Layout, checklist: &Checklist, env: &Env) -> Result<CliContext, Failure> {
    let file = layout.context_file();
    CliContext::from_file(&file, CALL_TIME_MAX, checklist.output, env.clone())
}
