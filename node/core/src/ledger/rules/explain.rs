//! Explains in words which clause of a rule decides a sale, using the function that decides sales.

use jiff::{Timestamp, civil::Date};
use quorate_proto::{
    grant::Grant,
    id_scheme::IdScheme,
    ids::{GroundId, ProductId, RuleId, SiteType},
    program::{BirthYears, Digits, Program, Rotation, RotationDigit, Rule, WindowKind},
    quantity::Amount,
    register::RegisterRow,
    sale::{Balance, Claims, DenialDetail, DenialReason, Goods, Proxy, Window},
};

use super::{
    eligible,
    judge::{self, Asked, Judgement, Place},
    ration::{self, Holder, Line, Ration},
};
use crate::{error::CoreError, ledger::rows::KnownProgram};

const WEEKDAYS: [&str; 7] = [
    "Monday",
    "Tuesday",
    "Wednesday",
    "Thursday",
    "Friday",
    "Saturday",
    "Sunday",
];

/// A hypothetical sale.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Situation {
    /// When, Unix milliseconds.
    pub at_ms: i64,
    /// The scheme of the person's ID.
    pub id_scheme: IdScheme,
    /// What the person's ID says.
    pub claims: Claims,
    /// Where.
    pub site_type: SiteType,
    /// Whether the register names another site for the person. The site in `row` is ignored.
    pub is_elsewhere: bool,
    /// Who buys for the person, if it is a proxy.
    pub proxy: Option<Proxy>,
    /// One or more, each of a product of the program, in its steps.
    pub lines: Vec<Goods>,
    /// As much of the only line as fits.
    pub or_less: bool,
    /// The ground that the clerk states.
    pub exception: Option<GroundId>,
    /// Of the card that is shown; `None`: the ID is typed.
    pub card_serial: Option<u32>,
    /// The default if the holder is not in the register.
    pub row: RegisterRow,
    /// Earlier sales that were not undone: time in Unix milliseconds, product and steps. `None`: the first product.
    pub bought: Vec<(i64, Option<ProductId>, u32)>,
    /// Grants, in the same form.
    pub granted: Vec<(i64, Option<ProductId>, u32)>,
}

/// What would be decided, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// Why it would be denied; `None`: granted.
    pub denied: Option<DenialReason>,
    /// The rule in force.
    pub rule: Option<RuleId>,
    /// The span of time over which sales add up.
    pub window: Option<Window>,
    /// Steps of the first line that the tightest amount allows this person in the window.
    pub limit: u32,
    /// Steps of the first line that are available before this sale.
    pub remaining: u32,
    /// Steps of the first line that were judged: fewer than were asked for with `or_less`.
    pub quantity: u32,
    /// Says more than `denied`.
    pub detail: Option<DenialDetail>,
    /// Before this sale; `None`: the program is closed, or the card is not valid.
    pub balance: Option<Balance>,
    /// Denials: when such a sale could be granted, Unix milliseconds.
    pub next_eligible_ms: Option<i64>,
    /// The clause that decided, with its data.
    pub clause: String,
}

/// What the program would decide, and the clause that decides.
///
/// # Errors
/// The instant lies outside the calendar.
///
/// # Panics
/// The situation has no line.
pub fn explain(program: &Program, situation: &Situation) -> Result<Explanation, CoreError> {
    let known = KnownProgram::new(program.clone());
    let exception = situation.exception.and_then(|it| program.exception(it));
    let lines = situation.lines.iter();
    let asked = Asked {
        id_scheme: situation.id_scheme,
        card_serial: situation.card_serial,
        site_type: Some(situation.site_type),
        place: if situation.is_elsewhere {
            Place::Elsewhere
        } else {
            Place::Own
        },
        site_suspended: false,
        proxy: situation.proxy,
        lines: lines
            .map(|it| Line::new(program, it.product, it.quantity.get().into()))
            .collect(),
        or_less: situation.or_less,
        lifts_limits: exception.is_some_and(|it| it.lifts_limits),
        exception: exception.map(|it| it.ground),
    };
    let mut grants = Vec::new();
    for &(at_ms, product, steps) in &situation.granted {
        let product = product.unwrap_or_else(|| program.first_product());
        let day = known.calendar.day(at_ms)?.number;
        grants.push(Grant::new(day, vec![(product, steps)]));
    }
    let mut holder = Holder {
        grants: &grants,
        claims: situation.claims,
        row: situation.row,
        ..Holder::default()
    };
    for &(sold_at_ms, product, steps) in &situation.bought {
        let day = known.calendar.day(sold_at_ms)?.number;
        holder.add(day, [Line::new(program, product, steps.into())]);
    }
    let at_ms = situation.at_ms;
    let judged = judge::judge(&known, &asked, &holder, at_ms)?;
    let next_eligible_ms = match judged.denied {
        // A sale that is too large gets an error and no verdict, and waiting does not help.
        None | Some(DenialReason::QuantityTooLarge) => None,
        Some(_) => eligible::after_denial(&known, &asked, &holder, &judged, at_ms)?,
    };
    let date = known.calendar.day(at_ms)?.date;
    Ok(Explanation {
        denied: judged.denied,
        rule: judged.rule.map(|rule| rule.id),
        window: judged.window(),
        limit: judged.limit(),
        remaining: judged.remaining(),
        quantity: u32::try_from(judged.lines[0].steps).unwrap_or(u32::MAX),
        detail: judged.detail,
        balance: judged.ration.as_ref().map(|it| it.balance(&judged.lines)),
        next_eligible_ms,
        clause: clause(program, &judged, &asked, situation, date),
    })
}

fn clause(
    program: &Program,
    judged: &Judgement<'_>,
    asked: &Asked,
    situation: &Situation,
    date: Date,
) -> String {
    let claims = situation.claims;
    let Some(rule) = judged.rule else {
        return "program: no rule is in force yet".to_owned();
    };
    match judged.denied {
        Some(DenialReason::ProgramClosed) => closed(rule),
        Some(DenialReason::QuantityTooLarge) => {
            format!(
                "largest sale: one sale holds at most {}",
                rule.sale_quantity_max
            )
        }
        Some(DenialReason::SiteSuspended) => "site: it is suspended".to_owned(),
        Some(DenialReason::IdSchemeNotAccepted) if judged.detail.is_some() => {
            match asked.card_serial {
                Some(_) if program.cards().is_none() => "cards: the program has none".to_owned(),
                Some(_) => "cards: this one is blocked".to_owned(),
                None => "cards: one is required, and the ID was typed".to_owned(),
            }
        }
        Some(DenialReason::IdSchemeNotAccepted) => {
            let accepted: Vec<_> = program.id_scheme_names().collect();
            format!(
                "ID schemes: {} are accepted, and this is {}",
                accepted.join(", "),
                asked.id_scheme
            )
        }
        Some(DenialReason::SiteTypeNotAllowed) if judged.detail.is_some() => {
            "own site: the register names another site for this holder".to_owned()
        }
        Some(DenialReason::SiteTypeNotAllowed) => {
            let allowed: Vec<_> = rule.site_types.iter().map(ToString::to_string).collect();
            format!(
                "site types: {} may sell, and this is {}",
                allowed.join(", "),
                situation.site_type
            )
        }
        Some(DenialReason::ProxyNotAllowed) => proxy(rule, asked, claims),
        Some(DenialReason::NotYourDay) => {
            rule.rotation.as_ref().map_or_else(String::new, |rotation| {
                not_their_day(rotation, claims, date)
            })
        }
        Some(DenialReason::AlreadyVisited | DenialReason::OverLimit) | None => {
            let ration = judged.ration.as_ref();
            ration.map_or_else(String::new, |it| limit(program, rule, it, judged))
        }
    }
}

/// The limit that denies the sale, or else the tightest one.
fn limit(program: &Program, rule: &Rule, ration: &Ration<'_>, judged: &Judgement<'_>) -> String {
    let lines = &judged.lines;
    if let Some(line) = lines.iter().find(|line| !ration.covers(line.product)) {
        return format!(
            "allow: no amount for the class {} covers {}",
            ration.entitled.class, line.product
        );
    }
    let exceeded = ration.exceeded(lines).map(|(_, share, _)| share).next();
    let deciding = ration
        .spent_visits()
        .or(exceeded)
        .or(ration.tightest(lines[0].product));
    let mut shares = ration.shares();
    let Some((limit, share)) = shares.find(|(_, it)| Some(it.index) == deciding.map(|it| it.index))
    else {
        return String::new();
    };
    let during = during(program, share.window);
    let (allowed, taken) = (
        share.allowed.to_amount(),
        share.allowed.minus(share.left).to_amount(),
    );
    let name = match (rule.allow.is_empty(), limit.counts_visits()) {
        (true, true) if allowed == Amount::ONE => {
            return format!("visits: one in a window, and it was made{during}");
        }
        (true, true) => "visits".to_owned(),
        (true, false) => "limit".to_owned(),
        (false, _) => format!("entry {} of allow", share.index + 1),
    };
    let lifted = if judged.denied.is_none() && exceeded.is_some() {
        "; the exception lifts it"
    } else {
        ""
    };
    if limit.counts_visits() {
        return format!("{name}: {taken} of {allowed} visits made{during}{lifted}");
    }
    let unit = program
        .amount_unit(limit)
        .map(|unit| format!(" {unit}"))
        .unwrap_or_default();
    let asked = ration::counted_by(limit, lines).to_amount();
    format!("{name}: {taken} of {allowed}{unit} taken{during}, {asked} asked for{lifted}")
}

fn closed(rule: &Rule) -> String {
    match rule.window {
        WindowKind::FixedDates { first, last } if !rule.closed => {
            format!("program: sales are from {first} to {last} only")
        }
        _ => "program: it is closed".to_owned(),
    }
}

fn proxy(rule: &Rule, asked: &Asked, claims: Claims) -> String {
    let Some(proxy) = asked.proxy else {
        return String::new();
    };
    if rule.proxies.is_empty() {
        return "proxies: buying for another person is not allowed".to_owned();
    }
    let same: Vec<_> = rule
        .proxies
        .iter()
        .filter(|p| p.id == proxy.ground)
        .collect();
    if same.is_empty() {
        let mut grounds: Vec<_> = rule.proxies.iter().map(|p| p.id.as_str()).collect();
        grounds.dedup();
        return format!(
            "proxies: {} is no ground; {}",
            proxy.ground,
            match grounds.len() {
                1 => format!("{} is", grounds[0]),
                _ => format!("{} are", grounds.join(", ")),
            }
        );
    }
    let born: Vec<_> = same.iter().map(|listed| years(listed.born)).collect();
    let year = claims.birth_year.unwrap_or_default();
    format!(
        "proxies: {} holds for persons born {}, and this one was born in {year}",
        proxy.ground,
        born.join(" or ")
    )
}

/// "on Monday persons born in years ending in 1 or 6; 1987 ends in 7 → Tuesday".
fn not_their_day(rotation: &Rotation, claims: Claims, date: Date) -> String {
    let weekday = usize::from(date.weekday().to_monday_zero_offset().unsigned_abs());
    let digits = |digits: Digits| {
        let digits: Vec<_> = digits.iter().map(|digit| digit.to_string()).collect();
        digits.join(" or ")
    };
    let digit = judge::digit_of(rotation, claims).unwrap_or_default();
    if rotation.dates.is_some() {
        let parity = if date.day() % 2 == 0 { "even" } else { "odd" };
        return format!("rotation: {date} is for {parity} digits, and this holder's is {digit}");
    }
    // Days without a restriction are omitted.
    let theirs = (0..7)
        .filter(|day| rotation.days[*day] != Digits::ALL && rotation.days[*day].contains(digit));
    let theirs: Vec<_> = theirs.map(|day| WEEKDAYS[day]).collect();
    let theirs = if !theirs.is_empty() {
        theirs.join(", ")
    } else if rotation.days.contains(&Digits::ALL) {
        "only the days that are open to all".to_owned()
    } else {
        "no weekday".to_owned()
    };
    let (whose, person) = match rotation.digit {
        RotationDigit::BirthYear => (
            "born in years ending in",
            format!("{} ends in {digit}", claims.birth_year.unwrap_or_default()),
        ),
        RotationDigit::Id => ("whose ID ends in", format!("this one ends in {digit}")),
    };
    format!(
        "rotation: on {} persons {whose} {}; {person} → {theirs}",
        WEEKDAYS[weekday],
        digits(rotation.days[weekday]),
    )
}

fn years(born: BirthYears) -> String {
    match (born.first, born.last) {
        (Some(first), Some(last)) => format!("from {first} to {last}"),
        (Some(first), None) => format!("in {first} or later"),
        (None, Some(last)) => format!("in {last} or earlier"),
        (None, None) => "in any year".to_owned(),
    }
}

/// " from 2020-03-09 to 2020-03-15", both inclusive.
fn during(program: &Program, window: Window) -> String {
    let date = |at_ms: i64| {
        let at = Timestamp::from_millisecond(at_ms).ok()?;
        Some(at.to_zoned_datetime(program.zone().clone()).date())
    };
    let dates = date(window.start_ms).zip(date(window.end_ms - 1));
    dates.map_or_else(String::new, |(first, last)| {
        format!(" from {first} to {last}")
    })
}
