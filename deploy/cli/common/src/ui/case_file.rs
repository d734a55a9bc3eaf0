//! A holder as text for the help desk. Quantities are exact and have their units; times are in the program's zone.

use quorate_client::SaleLine;
use quorate_proto::{
    admin::{DeniedSale, GetHolderResponse, NextPermit},
    program::Program,
    v1::{
        Decision, DenialDetail, DenialReason, HolderBalance, HolderGrant, Line, ProgramSummary,
        Purchase, Standing,
    },
};

use crate::ui::{
    counter,
    output::{Painter, Style, facts, table, with_unit},
    show, time,
};

/// Denials that are listed. The JSON has all.
const DENIALS_SHOWN: usize = 10;

/// The row of the register, what is left, the sales and the last denials. `own_site_status` is that of the site at which the holder
/// must buy, unless it is open.
pub fn holder(
    program: &Program,
    holder: &GetHolderResponse,
    own_site_status: Option<&str>,
    sales: &[Purchase],
    painter: Painter,
) -> String {
    let balance = holder.balance.as_ref();
    let mut about =
        Vec::from_iter(balance.map(|it| ("may buy", may_buy(program, it, own_site_status))));
    about.extend(register(program, holder));
    about.push(match &*holder.rule_version {
        "" => ("rule", "none is in force".to_owned()),
        rule => ("rule", rule.to_owned()),
    });
    let left = holder.standings.iter();
    about.extend(left.map(|it| ("left", standing(program, it))));
    if holder.standings.is_empty() {
        about.push(("left", "no ration".to_owned()));
    }
    let grants = balance.iter().flat_map(|it| &it.grants);
    about.extend(grants.map(|it| ("grant", grant(program, it))));
    let (id, zone) = (program.id(), program.time_zone());
    let mut parts = vec![format!("program {id}, times in {zone}\n{}", facts(about))];
    parts.push(if sales.is_empty() {
        painter.paint(Style::Faint, "nothing bought")
    } else {
        purchases(program, sales)
    });
    if !holder.denials.is_empty() {
        parts.push(denials(program, &holder.denials));
    }
    parts.join("\n\n")
}

/// "yes", or why not and from when.
fn may_buy(program: &Program, balance: &HolderBalance, own_site_status: Option<&str>) -> String {
    if balance.decision() == Decision::Granted {
        return match (&*balance.own_site_code, own_site_status) {
            ("", _) => "yes".to_owned(),
            (site, None) => format!("yes, at their own site {site}"),
            (site, Some(status)) => {
                format!("only at their own site {site}, whose status is {status}")
            }
        };
    }
    let why = if balance.is_held {
        "the holder is on hold"
    } else {
        why(balance.reason(), balance.detail())
    };
    match balance.next_eligible_time {
        Some(at) => format!("from {}: {why}", time::short(at, program.zone())),
        None => format!("no: {why}"),
    }
}

fn grant(program: &Program, grant: &HolderGrant) -> String {
    let text = format!("{} on {}", lines(program, &grant.lines), grant.date);
    match &*grant.case_number {
        "" => text,
        case => format!("{text}, case {case}"),
    }
}

/// Such as "large, 5 members, from 2026-06-01, until 2026-12-31, own site S-2".
#[must_use]
pub fn next_permit(next: &NextPermit) -> String {
    let labelled =
        |label: &str, text: &str| (!text.is_empty()).then(|| format!(", {label} {text}"));
    let parts = [
        (next.members > 1).then(|| format!(", {} members", next.members)),
        labelled("from", &next.first_day),
        labelled("until", &next.until),
        labelled("own site", &next.own_site),
    ];
    let parts: String = parts.into_iter().flatten().collect();
    format!("{}{parts}", next.class)
}

fn register(program: &Program, holder: &GetHolderResponse) -> Vec<(&'static str, String)> {
    let row = holder.row.clone().unwrap_or_default();
    let mut about = vec![("class", holder.holder_class.clone())];
    // A row without a date only has a block or a hold.
    let listed = row.entitlement.filter(|_| row.dated_at.is_some());
    let listed = listed.map(|it| {
        let end = match (&*it.until, &*it.then) {
            ("", _) => String::new(),
            (until, "") => format!(" until {until}"),
            (until, then) => format!(" until {until}, then {then}"),
        };
        let dated = time::day(row.dated_at, program.zone());
        let start = match &*row.first_day {
            "" => String::new(),
            first_day => format!(" from {first_day}"),
        };
        format!(
            "{}{start}{end}; members: {}; dated {dated}",
            it.class, it.members
        )
    });
    about.push(("register", listed.unwrap_or_else(|| "no row".to_owned())));
    about.extend(row.own_site.map(|site| ("own site", site)));
    about.extend(
        row.next_permit
            .map(|next| ("next permit", next_permit(&next))),
    );
    if row.is_held {
        let since = time::day(row.hold_changed_at, program.zone());
        about.push(("on hold", format!("since {since}: nothing is sold")));
    }
    if program.cards().is_some() {
        about.push(match row.card_serial {
            0 => ("cards", "none is blocked".to_owned()),
            serial => ("cards", format!("those below serial {serial} are blocked")),
        });
    }
    about
}

/// Such as "2.5 of 15 kg (rice, wheat), Sun 1 Mar 2026 to Tue 31 Mar 2026".
fn standing(program: &Program, standing: &Standing) -> String {
    let limit = standing.limit.clone().unwrap_or_default();
    let summary = ProgramSummary::from(program);
    let unit = match limit.sales {
        0 => summary.amount_unit(&limit),
        _ => "visits",
    };
    let allowed = with_unit(&standing.allowed, unit);
    let mut text = format!("{} of {allowed}", standing.remaining);
    if !limit.products.is_empty() {
        text.push_str(&format!(" ({})", limit.products.join(", ")));
    }
    let days = show::days(standing.window_start, standing.window_end, program.zone());
    text.extend(days.map(|days| format!(", {days}")));
    text
}

fn purchases(program: &Program, sales: &[Purchase]) -> String {
    let rows = sales.iter().map(|sale| {
        // The excess is a sum over the lines, so it has a unit only if they share one.
        let unit_of = |product: &str| program.measure(product.parse().ok()).unit;
        let is_shared = |unit: &&str| {
            sale.lines
                .iter()
                .all(|it| unit_of(&it.product) == Some(unit))
        };
        let unit = unit_of(&sale.product).filter(is_shared).unwrap_or_default();
        [
            time::short(sale.sold_at, program.zone()),
            lines(program, &sale.lines),
            sale.site_code.clone(),
            show::sale_kind(sale.kind()),
            sale.request_id.clone(),
            show::remarks(sale, program.zone(), unit, |granted| {
                lines(program, granted)
            }),
        ]
    });
    let head = ["bought", "goods", "site", "how", "request", "remarks"];
    table(head, &[], rows)
}

fn denials(program: &Program, denials: &[DeniedSale]) -> String {
    let zone = program.zone();
    let rows = denials.iter().take(DENIALS_SHOWN).map(|denial| {
        let verdict = denial.verdict.clone().unwrap_or_default();
        let mut why = why(verdict.reason(), verdict.detail()).to_owned();
        if verdict.reason() == DenialReason::OverLimit
            && verdict.detail() == DenialDetail::Unspecified
        {
            let left = counter::remaining(&program.into(), &verdict.lines);
            why.push_str(&format!("; left: {left}"));
        }
        [
            time::short(verdict.decided_at, zone),
            lines(program, &denial.lines),
            denial.site_code.clone(),
            why,
            time::short(verdict.next_eligible_time, zone),
        ]
    });
    let listed = table(
        ["denied", "asked for", "site", "why", "next sale"],
        &[],
        rows,
    );
    match denials.len().saturating_sub(DENIALS_SHOWN) {
        0 => listed,
        earlier => format!("{listed}\nand {earlier} earlier; `-o json` lists them"),
    }
}

fn why(reason: DenialReason, detail: DenialDetail) -> &'static str {
    match detail {
        DenialDetail::Unspecified => reason.text(),
        detail => detail.text(),
    }
}

fn lines(program: &Program, lines: &[Line]) -> String {
    counter::goods(&program.into(), &SaleLine::of_messages(lines))
}
