//! A theft in a demo of fuel: what the holder's app shows, and the grant that makes up for it.

use anyhow::{Context as _, Result, ensure};
use quorate_client::Context;
use quorate_link::{Env, TlsClient};
use quorate_proto::{
    status::{ErrorReason, reason_of},
    v1::{
        Decision, DenialDetail, DenialReason, GetBalanceRequest, HolderBalance,
        ListPurchasesRequest, ListPurchasesResponse, holders_client::HoldersClient,
    },
};
use tokio::runtime::Runtime;
use tonic::{Status, transport::Channel};

use crate::{
    cards::{FUEL, Place},
    checks::Text as _,
    commands::Commands as _,
    wire::{connect, id},
};

/// Monday 23 March 2026, 00:00 in Colombo, Unix seconds.
const NEXT_WEEK: i64 = 1_774_204_200;

/// An app with the demo's certificate for the role `holders`.
struct App {
    runtime: Runtime,
    client: HoldersClient<Channel>,
}

impl App {
    fn connect(place: &Place) -> Result<Self> {
        let runtime = Runtime::new()?;
        let context = Context::read(place.path("demo/integrations/holders/context.toml"))?;
        let channel = runtime.block_on(async {
            let tls = TlsClient::new(&context.operator()?, &Env::system())?;
            connect(&tls, &context.value.gateways[0]).await
        })?;
        let client = HoldersClient::new(channel);
        Ok(Self { runtime, client })
    }

    fn balance(&mut self, scheme: &str, number: &str) -> Result<HolderBalance> {
        let (citizen, program) = (Some(id(scheme, number)), FUEL[1].to_owned());
        let request = GetBalanceRequest { citizen, program };
        let call = self.client.get_balance(request);
        let answer = self.runtime.block_on(call)?.into_inner();
        answer.balance.context("no balance")
    }

    fn purchases(&mut self, scheme: &str, number: &str) -> Result<ListPurchasesResponse, Status> {
        let (citizen, program) = (Some(id(scheme, number)), FUEL[1].to_owned());
        let request = ListPurchasesRequest { citizen, program };
        let call = self.client.list_purchases(request);
        Ok(self.runtime.block_on(call)?.into_inner())
    }
}

#[test]
fn a_holder_sees_a_theft_and_a_grant_gives_the_ration_back_without_moving_stock() -> Result<()> {
    let place = Place::new()?;
    let demo = place.start(&FUEL)?;
    let ((plate, copied), mut app) = (place.car()?, App::connect(&place)?);
    ensure!(app.balance("LK-PLATE", &plate)?.decision() == Decision::Granted);
    place.ok(&format!("sell {copied} --qty 15"))?;

    let robbed = app.balance("CARD", &copied)?;
    ensure!(robbed.reason() == DenialReason::OverLimit, "{robbed:?}");
    // From then on, plates take turns.
    let next = robbed.next_eligible_time.context("no date")?.seconds;
    ensure!([NEXT_WEEK, NEXT_WEEK + 86_400].contains(&next), "{next}");
    let listed = app.purchases("LK-PLATE", &plate)?;
    ensure!(listed.purchases[0].lines[0].quantity == "15", "{listed:?}");
    let site = &listed.purchases[0].site_code;
    ensure!(listed.site_names.contains_key(site));
    let audit = place.ok("admin audit list")?.to_string();
    ensure!(!audit.contains("get-holder") && !audit.contains("list-citizen-sales"));

    let card = &*place.replace_card(&plate, "--reason=copied")?;
    let blocked = app.balance("CARD", &copied)?;
    ensure!(blocked.detail() == DenialDetail::CardNotValid && blocked.standings.is_empty());
    let refused = app.purchases("CARD", &copied).err();
    ensure!(refused.as_ref().and_then(reason_of) == Some(ErrorReason::InvalidCitizenId));

    let grant = |code, line: &str, id: u8| {
        let request = format!("--request-id 01890a5d-ac96-774b-bcce-b302099a870{id}");
        let grant = format!("admin grant {plate} --line {line} --reason=theft --case=T-1");
        place.exits(code, &format!("{grant} {request}"))
    };
    ensure!(grant(3, "petrol=1500", 1)?["refusal"] == "GRANT_REFUSAL_TOO_LARGE");
    for wrong in ["petrol=0", "petrol=1.0001", "rice=1"] {
        grant(2, wrong, 1)?;
    }
    ensure!(grant(0, "petrol=15", 2)?["repeated_answer"] == false);
    ensure!(grant(0, "petrol=15", 2)?["repeated_answer"] == true);
    grant(2, "petrol=16", 2)?;
    // Without a request id, the case number shows that it was given. No text may have the ID.
    for about in [
        "--reason=theft --case=T-1".to_owned(),
        format!("--reason={plate} --case=T-2"),
    ] {
        place.exits(2, &format!("admin grant {plate} --line petrol=15 {about}"))?;
    }
    place.ensure_litres_left(card, 15)?;
    let audit = place.ok("admin audit list")?.to_string();
    audit.says("of petrol=15, case T-1: theft")?;

    let restored = app.balance("CARD", card)?;
    ensure!(restored.decision() == Decision::Granted && restored.products[0].remaining == "15");
    ensure!(restored.standings[0].allowed == "30" && restored.grants[0].case_number == "T-1");
    place.ok(&format!("sell {card} --qty 15"))?;
    // It compares the stock with the sales, and each sale with its limits.
    place.ok("admin verify")?;
    demo.end()
}
