//! A holder and the corrections of their sales, as text for the help desk. Quantities are exact and have
//! their units; times are in the program's zone.

use quorate_proto::{
    admin::{DeniedSale, GetHolderResponse, GrantRefusal, GrantResponse, NextPermit},
    program::Program,
    v1::{
        Decision, DenialDetail, DenialReason, HolderBalance, HolderGrant, Line, LineBalance,
        ProgramSummary, Purchase, SettleResponse, Standing, VoidRefusal, VoidResponse,
    },
};

use crate::ui::{
    counter,
    output::{Painter, Style, facts, table},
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

/// The answer to `admin correct`.
pub fn undone(program: &Program, answer: &VoidResponse, painter: Painter) -> String {
    let headline = if answer.voided {
        let given_back = balances(program, &answer.lines, |it| &it.quantity);
        painter.paint(Style::Good, &format!("UNDONE: {given_back} given back"))
    } else {
        let refusal = answer.refusal().text();
        let advice = match answer.refusal() {
            VoidRefusal::SaleNotFound => {
                "; one that awaits confirmation is undone with `quorate admin large-sale reject`"
            }
            _ => "",
        };
        painter.paint(Style::Bad, &format!("NOT UNDONE: {refusal}{advice}"))
    };
    let about = [
        left_now(program, &answer.lines),
        ("request", answer.request_id.clone()),
        ("decided", time::short(answer.decided_at, program.zone())),
    ];
    outcome(&headline, answer.repeated_answer, about, painter)
}

/// The answer to `admin settle`.
pub fn settled(program: &Program, answer: &SettleResponse, painter: Painter) -> String {
    let headline = if answer.settled {
        painter.paint(Style::Good, "SETTLED")
    } else {
        let refusal = answer.refusal().text();
        painter.paint(Style::Bad, &format!("NOT SETTLED: {refusal}"))
    };
    let about = [
        ("sale", balances(program, &answer.lines, |it| &it.quantity)),
        left_now(program, &answer.lines),
        ("request", answer.request_id.clone()),
        ("decided", time::short(answer.decided_at, program.zone())),
    ];
    outcome(&headline, answer.repeated_answer, about, painter)
}

/// The answer to `admin grant`.
pub fn granted(program: &Program, answer: &GrantResponse, painter: Painter) -> String {
    let headline = if answer.granted {
        let given = balances(program, &answer.lines, |it| &it.quantity);
        painter.paint(Style::Good, &format!("GRANTED: {given} more"))
    } else {
        let why = match answer.refusal() {
            GrantRefusal::ProgramClosed => "no rule allows sales today",
            GrantRefusal::NotEntitled => {
                "the holder has no ration of this to raise; check the ID, their class, and whether they are on hold"
            }
            GrantRefusal::TooLarge => "it is more than one sale may have; give several grants",
            GrantRefusal::TooMany => "the holder has too many grants; give them another class",
            GrantRefusal::WouldLapse => {
                "it would lapse before the holder's next day; give it on that day"
            }
            GrantRefusal::Unspecified => "for a reason that this version does not know",
        };
        painter.paint(Style::Bad, &format!("NOT GRANTED: {why}"))
    };
    let about = [
        left_now(program, &answer.lines),
        ("request", answer.request_id.clone()),
        ("decided", time::short(answer.decided_at, program.zone())),
    ];
    outcome(&headline, answer.repeated_answer, about, painter)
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

/// Leaves out the facts that are empty.
fn outcome<const N: usize>(
    headline: &str,
    is_repeated: bool,
    about: [(&str, String); N],
    painter: Painter,
) -> String {
    let repeated = is_repeated.then(|| painter.paint(Style::Faint, "  (the answer given before)"));
    let about = facts(about.into_iter().filter(|(_, value)| !value.is_empty()));
    format!("{headline}{}\n{about}", repeated.unwrap_or_default())
}

fn left_now(program: &Program, lines: &[LineBalance]) -> (&'static str, String) {
    ("left now", balances(program, lines, |it| &it.remaining))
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
    let allowed = counter::with_unit(&standing.allowed, unit);
    let mut text = format!("{} of {allowed}", standing.remaining);
    if !limit.products.is_empty() {
        text.push_str(&format!(" ({})", limit.products.join(", ")));
    }
    if let Some(mut last) = standing.window_end {
        // The end is exclusive.
        last.seconds -= 1;
        let [first, last] = [standing.window_start, Some(last)];
        let [first, last] = [first, last].map(|at| time::day(at, program.zone()));
        text.push_str(&format!(", {first} to {last}"));
    }
    text
}

fn purchases(program: &Program, sales: &[Purchase]) -> String {
    let rows = sales.iter().map(|sale| {
        [
            time::short(sale.sold_at, program.zone()),
            lines(program, &sale.lines),
            sale.site_code.clone(),
            show::sale_kind(sale.kind()),
            sale.request_id.clone(),
            remarks(program, sale),
        ]
    });
    let head = ["bought", "goods", "site", "how", "request", "remarks"];
    table(head, &[], rows)
}

fn remarks(program: &Program, sale: &Purchase) -> String {
    let in_case = |text: String, case: &str| match case {
        "" => text,
        case => format!("{text}, case {case}"),
    };
    let named = |what: &str, name: &str| (!name.is_empty()).then(|| format!("{what} ({name})"));
    let is_open = sale.or_less && sale.settled_at.is_none() && sale.voided_at.is_none();
    let confirmed = &sale.confirmation_case_number;
    let remarks = [
        named("bought by another", &sale.proxy_ground),
        named("exception", &sale.exception),
        (sale.over_by > 0).then(|| {
            // The excess is a sum over the lines, so it has a unit only if they share one.
            let unit_of = |product: &str| program.measure(product.parse().ok()).unit;
            let has_one_unit = sale
                .lines
                .iter()
                .all(|it| unit_of(&it.product) == unit_of(&sale.product));
            let excess = if has_one_unit {
                with_unit(program, &sale.product, &sale.decimal_over_by)
            } else {
                sale.decimal_over_by.clone()
            };
            format!("{excess} over the ration")
        }),
        (sale.irregularity() != DenialReason::Unspecified)
            .then(|| why(sale.irregularity(), sale.irregularity_detail()).to_owned()),
        sale.awaits_confirmation
            .then(|| "does not count: an operator must confirm it".to_owned()),
        (!confirmed.is_empty()).then(|| in_case("confirmed".to_owned(), confirmed)),
        is_open.then(|| "not settled: counts in full".to_owned()),
        sale.settled_at.map(|_| {
            let granted = lines(program, &sale.granted_lines);
            let text = format!("settled from {granted}");
            in_case(text, &sale.settlement_case_number)
        }),
        sale.voided_at.map(|at| {
            let text = format!("undone {}", time::short(at, program.zone()));
            in_case(text, &sale.void_case_number)
        }),
    ];
    let remarks: Vec<_> = remarks.into_iter().flatten().collect();
    remarks.join("; ")
}

fn denials(program: &Program, denials: &[DeniedSale]) -> String {
    let zone = program.zone();
    let rows = denials.iter().take(DENIALS_SHOWN).map(|denial| {
        let verdict = denial.verdict.clone().unwrap_or_default();
        let mut why = why(verdict.reason(), verdict.detail()).to_owned();
        if verdict.reason() == DenialReason::OverLimit
            && verdict.detail() == DenialDetail::Unspecified
        {
            let left = balances(program, &verdict.lines, |it| &it.remaining);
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
    goods(program, lines.iter().map(|it| (&it.product, &it.quantity)))
}

fn balances(
    program: &Program,
    lines: &[LineBalance],
    quantity: impl Fn(&LineBalance) -> &String,
) -> String {
    goods(program, lines.iter().map(|it| (&it.product, quantity(it))))
}

/// Such as "rice 2.5 kg, sugar 1 kg", for pairs of a product and a quantity.
fn goods<'a>(program: &Program, lines: impl Iterator<Item = (&'a String, &'a String)>) -> String {
    let texts = lines
        .map(|(product, quantity)| format!("{product} {}", with_unit(program, product, quantity)));
    texts.collect::<Vec<_>>().join(", ")
}

fn with_unit(program: &Program, product: &str, quantity: &str) -> String {
    match program.measure(product.parse().ok()).unit {
        Some(unit) => format!("{quantity} {unit}"),
        None => quantity.to_owned(),
    }
}
