//! `quorate admin history`: what a holder bought at any site. If the program takes lines, also their row of the register, what is
//! left, and why sales were denied.

use std::{cmp::Reverse, collections::BTreeSet, time::Duration};

use quorate_client::{AdminClient, Operator};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{case_file, json, show},
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{ListCitizenSalesRequest, ListCitizenSalesResponse},
    time::instant,
    v1::Purchase,
};

use crate::counter::args::PersonArgs;

pub(super) async fn run(args: PersonArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (citizen, program) = args.read(context).await?;
    let request = ListCitizenSalesRequest {
        citizen: Some(citizen.to_message()),
        program: program.to_string(),
    };
    let operator = context.operator()?;
    let purchases = sales_of_holder(&operator, request, context.time_limit).await?;
    let sales = ListCitizenSalesResponse { purchases };
    let stored = Stored::read(context).await?;
    let Some(with_lines) = stored.find(program).filter(|it| it.takes_lines()) else {
        return context.show(&sales, |painter| {
            let purchases = show::purchases_or_none(&sales.purchases, &context.time_zone, painter);
            format!("program {program}\n{purchases}")
        });
    };
    let holder = context.holder(&citizen, program).await?;
    let mut answer = json::value(&sales);
    // The JSON has the balance only if the holder has grants.
    let mut shown = holder.clone();
    shown.balance.take_if(|balance| balance.grants.is_empty());
    answer["holder"] = json::value(&shown);
    let own_site = holder.balance.as_ref().map_or("", |it| &it.own_site_code);
    let own_site_status = super::sites::unless_open(own_site, &operator, context).await;
    if let Some(status) = own_site_status {
        answer["own_site_status"] = status.into();
    }
    context.output.show(&answer, |painter| {
        case_file::holder(
            with_lines,
            &holder,
            own_site_status,
            &sales.purchases,
            painter,
        )
    })
}

/// Newest first, and each once, although a sale can be on two pages.
pub(crate) async fn sales_of_holder(
    operator: &Operator,
    request: ListCitizenSalesRequest,
    time_limit: Duration,
) -> Result<Vec<Purchase>, Failure> {
    let method = AdminClient::list_citizen_sales;
    let mut pages = operator.pages(request, method, time_limit).await?;
    let (mut sales, mut listed) = (Vec::new(), BTreeSet::new());
    while let Some(page) = pages.next().await? {
        sales.extend(page.purchases);
    }
    sales.retain(|sale| listed.insert((sale.request_id.clone(), instant(sale.sold_at))));
    sales.sort_by_key(|sale| Reverse(instant(sale.sold_at)));
    Ok(sales)
}
