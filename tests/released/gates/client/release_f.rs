//! A ministry's register and portal, and a shop's terminal, written against release 1.2.0. Never change this file.
//!
//! The register ties a holder to one shop, and the portal registers another holder and replaces a card. An operator reads the
//! placement. The requests that are new in this release are `#[non_exhaustive]`, so they are built from `default()`.

use std::{path::PathBuf, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::{
    AdminClient, Amount, Connection, Context, DeviceKey, Env, Operator, Order, ProgramId, Terminal,
    TlsClient, v1,
};
use quorate_link::{IntegrationRole, certs::GATEWAY_SERVER_NAME};
use quorate_proto::{
    admin, register::BatchDigest, time::LocalDay, v1::registration_client::RegistrationClient,
};
use quorate_terminal::{Online, PointOfSale, SharedJournal};

const PATIENCE: Duration = Duration::from_secs(60);
const SITE: &str = "vendor-5";
const OTHER_SITE: &str = "vendor-6";
const PROGRAM: &str = "rice";
const IMPORTED: &str = "20000001";
const REGISTERED: &str = "20000002";

/// Context files of a cluster with card keys and the program of `files/own-shop.yaml`: an operator's, and that of the portal `registration`.
pub struct Setup {
    pub operator: PathBuf,
    pub portal: PathBuf,
}

type Till = PointOfSale<Terminal>;

pub async fn run(setup: Setup) -> Result<()> {
    let context = Context::read(&setup.operator)?;
    let operator = connect(&context)?;
    read_supplement(&operator).await?;
    let till = open(&context, &operator).await?;

    import(&operator).await?;
    let elsewhere = check(&till, IMPORTED).await?;
    ensure!(
        elsewhere.detail() == v1::DenialDetail::NotOwnSite,
        "{elsewhere:?}"
    );
    move_here(&operator).await?;
    ensure!(check(&till, IMPORTED).await?.is_granted());

    allow_portal(&operator).await?;
    register(&Context::read(&setup.portal)?).await?;
    ensure!(check(&till, REGISTERED).await?.is_granted());
    read_placement(&operator).await
}

fn tls(context: &Context) -> Result<TlsClient> {
    Ok(TlsClient::new(&context.operator()?, &Env::system())?)
}

fn connect(context: &Context) -> Result<Operator> {
    let (gateways, tls) = (&context.value.gateways, tls(context)?);
    let connection = Connection::open(gateways, &tls, Default::default(), Env::system())?;
    Ok(Operator::new(connection))
}

fn book(number: &str) -> Option<v1::CitizenId> {
    let (scheme, number) = ("BOOK".to_owned(), number.to_owned());
    Some(v1::CitizenId { scheme, number })
}

fn small_household() -> Option<admin::RowValues> {
    Some(admin::RowValues {
        class: "small".into(),
        members: Some(1),
        first_day: None,
        until: None,
        then: None,
        feed_reference: None,
    })
}

async fn read_supplement(operator: &Operator) -> Result<()> {
    let request = admin::ListProgramsRequest {};
    let listed = operator
        .call(request, AdminClient::list_programs, PATIENCE)
        .await?;
    let supplement = listed.supplement_of(PROGRAM).context("no supplement")?;
    ensure!(supplement.rules[0].own_site.is_some(), "{supplement:?}");
    Ok(())
}

async fn open(context: &Context, operator: &Operator) -> Result<Till> {
    let sites = [SITE, OTHER_SITE].map(|code| admin::Site {
        code: code.into(),
        name: "A ration shop".into(),
        address: "unknown".into(),
        site_type: "01".into(),
        ..Default::default()
    });
    operator.import_sites(&sites, PATIENCE, |_| ()).await?;
    let request = admin::IssueEnrollmentCodeRequest {
        site_code: SITE.into(),
        number: 0,
    };
    let issued = operator
        .call(request, AdminClient::issue_enrollment_code, PATIENCE)
        .await?;
    let builder = Terminal::builder(&context.value.gateways, context.ca_pem()?);
    let key = DeviceKey::generate(&Env::system());
    let identity = builder.enroll(&issued.code, key, PATIENCE).await?;
    let journal = SharedJournal::open(context.path.with_file_name(format!("{SITE}.journal")))?;
    let till = PointOfSale::new(builder.build(identity)?, journal, None, Env::system());
    till.prepare(PROGRAM.parse()?, PATIENCE).await?;
    Ok(till)
}

async fn check(till: &Till, number: &str) -> Result<v1::Verdict> {
    let program = ProgramId::parse(PROGRAM)?;
    let holder = till.id_for(number, program, "BOOK");
    let order = Order::single(holder, program, Amount::whole(5));
    Ok(Online::check_order(till.online(), &order, PATIENCE).await?)
}

/// One holder, who belongs to the other shop, and will have a larger class in a month.
async fn import(operator: &Operator) -> Result<()> {
    let mut permit = admin::NextPermit::default();
    let first_day = LocalDay::of_utc(Env::system().unix_ms()).plus(30);
    permit.first_day = first_day.date().to_string();
    (permit.class, permit.members) = ("large".into(), 4);
    let mut additions = admin::RowAdditions::default();
    (additions.own_site, additions.next_permit) = (Some(OTHER_SITE.into()), Some(permit));
    let mut row = admin::HolderRow::default();
    (row.line, row.citizen) = (2, book(IMPORTED));
    (row.values, row.additions) = (small_household(), Some(additions));

    let mut start = admin::ImportHolderRowsRequest::default();
    (start.program, start.rows) = (PROGRAM.into(), vec![row]);
    start.batch_digests = vec![BatchDigest::of_holders(&start.rows).to_vec().into()];
    let request = admin::BeginImportRequest {
        program: PROGRAM.into(),
        dated: "2020-03-01".into(),
        file_name: "rice.csv".into(),
        file_sha256: "cd".repeat(32),
        is_complete: false,
        batch_digests: start.batch_digests.clone(),
        approves: 0,
    };
    let begun = operator
        .change(request, AdminClient::begin_import, PATIENCE)
        .await?;
    start.number = begun.import.context("no import")?.number;
    let (_, no_more) = tokio::sync::mpsc::channel(1);
    let imported = operator.import_holder_rows(start, no_more, PATIENCE, drop);
    Ok(imported.await?)
}

/// The holder keeps the next permit.
async fn move_here(operator: &Operator) -> Result<()> {
    let mut additions = admin::RowAdditions::default();
    additions.own_site = Some(SITE.into());
    let mut request = admin::CorrectHolderRowRequest::default();
    request.additions = Some(additions);
    request.correction = Some(admin::CorrectRegisterRowRequest {
        citizen: book(IMPORTED),
        program: PROGRAM.into(),
        values: small_household(),
        reason: "has moved".into(),
        decided_at: Some(quorate_proto::time::timestamp(Env::system().unix_ms())),
    });
    operator
        .change(request, AdminClient::correct_holder_row, PATIENCE)
        .await?;

    let request = admin::GetHolderRequest {
        citizen: book(IMPORTED),
        program: PROGRAM.into(),
    };
    let holder = operator
        .call(request, AdminClient::get_holder, PATIENCE)
        .await?;
    let row = holder.row.context("no row")?;
    ensure!(row.own_site.as_deref() == Some(SITE), "{row:?}");
    ensure!(row.next_permit.is_some_and(|it| it.class == "large"));
    Ok(())
}

async fn allow_portal(operator: &Operator) -> Result<()> {
    let mut portal = admin::Portal::default();
    (portal.name, portal.program) = ("registration".into(), PROGRAM.into());
    (portal.classes, portal.members_max) = (vec!["small".into()], 2);
    let mut request = admin::SetPortalRequest::default();
    request.portal = Some(portal.clone());
    operator
        .change(request, AdminClient::set_portal, PATIENCE)
        .await?;
    let request = admin::ListPortalsRequest::default();
    let listed = operator
        .call(request, AdminClient::list_portals, PATIENCE)
        .await?;
    ensure!(listed.portals == [portal], "{listed:?}");
    Ok(())
}

/// Registers a holder at this shop, who then loses the card.
async fn register(context: &Context) -> Result<()> {
    let (tls, gateway) = (tls(context)?, &context.value.gateways[0]);
    let channel = tls.connect(gateway, GATEWAY_SERVER_NAME, Default::default());
    let mut portal = RegistrationClient::new(channel.await?);

    let mut request = v1::RegisterHolderRequest::default();
    (request.citizen, request.program) = (book(REGISTERED), PROGRAM.into());
    (request.holder_class, request.members) = ("small".into(), 2);
    request.site_code = SITE.into();
    // A gateway learns of the permission a moment later.
    let mut attempts = 0;
    let registered = loop {
        attempts += 1;
        match portal.register_holder(request.clone()).await {
            Ok(answer) => break answer.into_inner(),
            Err(status) if attempts == 600 => bail!(status),
            Err(_) => Env::system().sleep(Duration::from_millis(100)).await,
        }
    };
    let first: v1::HolderCard = registered.card.context("no card")?;

    let mut request = v1::ReplaceLostCardRequest::default();
    (request.citizen, request.program) = (book(REGISTERED), PROGRAM.into());
    request.lost_serial = Some(first.serial);
    let replaced = portal.replace_lost_card(request).await?.into_inner();
    ensure!(replaced.result() == v1::RegistrationResult::Done);

    let mut request = v1::GetCardRequest::default();
    (request.citizen, request.program) = (book(REGISTERED), PROGRAM.into());
    let valid = portal.get_card(request).await?.into_inner().card;
    ensure!(valid == replaced.card && valid.is_some_and(|it| it.text != first.text));
    Ok(())
}

async fn read_placement(operator: &Operator) -> Result<()> {
    let mut request = admin::SetPlacementRequest::default();
    (request.replicas, request.dry_run) = (3, true);
    let plan = operator
        .change(request, AdminClient::set_placement, PATIENCE)
        .await?;
    let request = admin::GetStatusRequest {};
    let status = operator
        .call(request, AdminClient::get_status, PATIENCE)
        .await?;
    ensure!(status.placement == plan.placement && plan.operation.is_none());
    ensure!(status.placement.is_some_and(|it| it.replicas == 3));
    Ok(())
}

/// The other requests and answers. It only has to compile.
#[rustfmt::skip]
async fn other_uses(operator: &Operator, put: admin::PutProgramRequest, status: admin::GetStatusResponse, balance: v1::HolderBalance) -> Result<()> {
    let (mut own_site, mut rule) = (admin::OwnSite::default(), admin::RuleSupplement::default());
    (own_site.classes, own_site.except_site_types, own_site.except_grounds) = (Vec::new(), Vec::new(), Vec::new());
    (rule.rule, rule.own_site) = ("first".into(), Some(own_site));
    let (mut supplement, mut request) = (admin::ProgramSupplement::default(), admin::PutSupplementedProgramRequest::default());
    (supplement.program, supplement.rules) = (PROGRAM.into(), vec![rule]);
    (request.request, request.supplement) = (Some(put), Some(supplement));
    let _: u64 = operator.change(request, AdminClient::put_supplemented_program, PATIENCE).await?.version;

    let mut request = admin::MendRepairRequest::default();
    (request.dry_run, request.discard) = (true, false);
    let _: Vec<admin::KeptSale> = operator.change(request, AdminClient::mend_repair, PATIENCE).await?.sales;
    let _ = [admin::operation_kind::Kind::MergeShard(1), admin::operation_kind::Kind::MergeUntil(1)];

    let _: (bool, Vec<admin::ZoneLine>) = (status.gateway_cut_off, status.zone_lines);
    let _: admin::BottleneckKind = status.bottlenecks[0].kind();
    let _: (&[admin::LinkStatus], Option<admin::ShardLoad>) = (&status.nodes[0].links, status.shards[0].load);
    let _: (String, String) = (balance.own_site_code, balance.own_site_name);
    let _ = IntegrationRole::Registration;
    Ok(())
}
