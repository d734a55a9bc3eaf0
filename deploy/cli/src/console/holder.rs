//! What the help desk reads: one holder, and the paper sales that await review.
//!
//! Invariant: an ID goes to the gateway and nowhere else. No answer and no error repeats it.

use quorate_client::{AdminClient, NationalId};
use quorate_common::{exit::Failure, ui::json};
use quorate_proto::{
    admin::{
        GetHolderRequest, ListCitizenSalesRequest, ReportOverQuotaRequest, ReportOverQuotaResponse,
    },
    card::{self, Card},
    status::ErrorReason,
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Desk, limits, pages};
use crate::admin::{sales_of_holder, sites::unless_open};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Lookup {
    /// A card names its own.
    program: String,
    /// Unless the number is the text of a card.
    scheme: String,
    number: String,
    /// They need the role `support`.
    with_sales: bool,
    /// Whether the answer has what the holder can buy now.
    #[serde(default)]
    with_balance: bool,
}

impl Desk {
    pub(super) async fn holder(&self, request: Value) -> Result<Value, Failure> {
        let lookup: Lookup = serde_json::from_value(request)
            .map_err(|_| Failure::usage("the request cannot be read"))?;
        let card = Card::is_meant(&lookup.number).then(|| Card::read(&lookup.number));
        let card = card.transpose().map_err(|error| Failure {
            reason: Some(ErrorReason::InvalidCitizenId),
            ..Failure::usage(error.to_string())
        })?;
        let (program, scheme) = match &card {
            Some(card) => (card.program.to_string(), card::SCHEME.to_owned()),
            None => (lookup.program, lookup.scheme),
        };
        let citizen = Some(NationalId::new(&scheme, lookup.number).to_message());
        let request = GetHolderRequest {
            citizen: citizen.clone(),
            program: program.clone(),
        };
        let (method, time_limit) = (AdminClient::get_holder, self.context.time_limit);
        let mut holder = self.operator.call(request, method, time_limit).await?;
        holder.balance.take_if(|_| !lookup.with_balance);
        let mut sales = None;
        if lookup.with_sales {
            let program = program.clone();
            let request = ListCitizenSalesRequest { citizen, program };
            sales = Some(sales_of_holder(&self.operator, request, time_limit).await?);
        }
        let denials = holder.denials.iter();
        let sold_at = sales.iter().flatten().map(|sale| sale.site_code.clone());
        let codes = sold_at.chain(denials.map(|denial| denial.site_code.clone()));
        let row = holder.row.as_ref();
        let codes = codes.chain(row.and_then(|row| row.own_site.clone()));
        let sites = self.site_names(codes.collect()).await?;
        let balance = holder.balance.as_ref();
        let own_site = balance.map_or("", |balance| &balance.own_site_code);
        let own_site_status = unless_open(own_site, &self.operator, &self.context).await;
        Ok(json!({
            "program": program,
            "scheme": scheme,
            "card_serial": card.map(|card| card.serial),
            "holder": json::value(&holder),
            "sales": sales.map(|sales| sales.iter().map(json::value).collect::<Vec<_>>()),
            "sites": sites,
            "own_site_status": own_site_status,
        }))
    }

    /// The oldest paper sales that await review, and how many there are.
    pub(super) async fn awaiting(&self) -> Result<Value, Failure> {
        let request = ReportOverQuotaRequest::default();
        let pages = self.pages(request, AdminClient::report_over_quota).await?;
        let sales = |page: ReportOverQuotaResponse| {
            page.sales
                .into_iter()
                .filter(|sale| sale.awaits_confirmation)
        };
        let most = limits::AWAITING_SHOWN_MAX;
        let (mut sales, total) = pages::oldest(pages, sales, |sale| sale.sold_at, most).await?;
        let codes = sales.iter().map(|sale| sale.site_code.clone()).collect();
        let names = self.site_names(codes).await?;
        for sale in &mut sales {
            sale.site_name = names.get(&sale.site_code).cloned().unwrap_or_default();
        }
        Ok(json!({ "sales": sales.iter().map(json::value).collect::<Vec<_>>(), "total": total }))
    }
}
