//! The model's things in the vocabulary of the ledger.

use std::num::NonZeroU32;

use quorate_proto::{
    id_scheme::IdScheme,
    ids::{
        CitizenKey, ClassId, GroundId, ProductId, ProgramId, RequestId, SiteCode, SiteKey, SiteType,
    },
    program::{
        Allowance, CardUse, Exception, Limit, OwnSite, Period, Product, Program, ProgramDraft,
        Rule, RuleState, WindowKind, ZoneRules, sample,
    },
    quantity::{Amount, Decimals},
    register::{Entitlement, NextPermit},
    sale::{Claims, Correction, DenialDetail, DenialReason, Goods, SaleRequest, SaleSite, Terms},
    site::{Region, SiteProfile},
};

use crate::model::{
    self, Class, Denial, HOUR_MS, Kind, OTHER, Per, Request, RequestNumber, Scheme, Zone, date_of,
};

/// The name of the time zone. Its rules are replaced by the model's.
pub(crate) const TIME_ZONE: &str = "Africa/Cairo";

/// The first half of every request id, by which they are found in stored rows.
pub(crate) const REQUEST_PREFIX: [u8; 8] = *b"REQUEST:";

pub(crate) const CLAIMS: Claims = Claims {
    birth_year: None,
    id_digit: None,
};

pub(crate) fn request_id(number: RequestNumber) -> RequestId {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&REQUEST_PREFIX);
    bytes[8..].copy_from_slice(&number.to_be_bytes());
    RequestId::from_bytes(bytes).expect("it is not nil")
}

pub(crate) fn request_number(id: RequestId) -> RequestNumber {
    u128::from_be_bytes(id.get()) as u64
}

pub(crate) fn program_id(program: usize) -> ProgramId {
    ProgramId::parse(&format!("ration-{program}")).expect("a valid id")
}

pub(crate) fn product_id(name: &str) -> ProductId {
    ProductId::parse(name).expect("a valid id")
}

pub(crate) fn site_code(site: usize) -> SiteCode {
    SiteCode::parse(&format!("S-{site}")).expect("a valid code")
}

pub(crate) fn site(site: usize) -> SaleSite {
    SaleSite {
        code: site_code(site),
        site_type: if site.is_multiple_of(2) {
            SiteType::PHARMACY
        } else {
            SiteType::MART
        },
        region: Region::new("North").expect("a valid region"),
    }
}

pub(crate) fn correction() -> Correction {
    Correction {
        case_number: "1".to_owned(),
        reason: "simulated".to_owned(),
        operator: "operator".to_owned(),
    }
}

/// `None`: no program file could say this.
pub(crate) fn program(number: usize, scheme: &Scheme) -> Option<Program> {
    let products = scheme.products.iter().map(|it| Product {
        decimals: Decimals::new(it.decimals).filter(|_| it.decimals > 0),
        weight: format!("{}.{}", it.weight / 10, it.weight % 10)
            .parse()
            .ok()
            .filter(|it| *it != Amount::ONE),
        ..Product::new(product_id(it.name), it.name)
    });
    let exception = Exception {
        ground: ground(),
        lifts_limits: true,
    };
    let draft = ProgramDraft {
        id: program_id(number),
        time_zone: TIME_ZONE.to_owned(),
        products: products.collect(),
        erase_after_days: Some(scheme.erase_after_days),
        classes: (1..=scheme.classes).map(class).collect(),
        cards: scheme.has_cards.then_some(CardUse::Optional),
        exceptions: Vec::from_iter(scheme.has_exception.then_some(exception)),
        ..sample::draft(scheme.rules.iter().map(|it| rule(scheme, it)).collect())
    };
    Program::new(draft).ok()
}

/// `has_terms`: whether the program takes lines.
pub(crate) fn sale_request(
    citizen: CitizenKey,
    (program, scheme, has_terms): (usize, &Scheme, bool),
    request: &Request,
) -> SaleRequest {
    let mut lines = request.lines.iter().map(|line| Goods {
        quantity: NonZeroU32::new(line.steps).expect("no line is empty"),
        product: Some(product_id(scheme.products[line.product].name)),
    });
    let goods = lines.next().expect("a request has a line");
    let terms = Terms {
        more: lines.collect(),
        or_less: request.or_less,
        exception: request.has_exception.then(ground),
        card_serial: request.card_serial,
    };
    SaleRequest {
        citizen,
        program: program_id(program),
        goods,
        site: site(request.site),
        claims: CLAIMS,
        proxy: None,
        site_suspended: request.is_site_suspended,
        id_scheme: IdScheme::KrRrn,
        id_mismatch: false,
        terms: (has_terms || terms != Terms::default()).then(|| terms.into()),
    }
}

pub(crate) fn entitlement(row: model::Entitlement) -> Entitlement {
    Entitlement {
        class: class(row.class),
        members: row.members,
        until: row.until.map(|(last, _)| date_of(last)),
        then: row
            .until
            .map(|(_, then)| then)
            .filter(|it| *it != OTHER)
            .map(class),
        from: row.first_day.map(date_of),
        reference: None,
        site: row.site.map(site_code),
        next: row.next.map(|permit| {
            let model::Given {
                class: of,
                members,
                site,
            } = permit.given;
            let mut next = NextPermit::new(date_of(permit.first_day), class(of), members);
            (next.until, next.site) = (permit.last_day.map(date_of), site.map(site_code));
            next
        }),
    }
}

/// `None` for a reason that the model never gives.
pub(crate) fn denial(reason: DenialReason, detail: Option<DenialDetail>) -> Option<Denial> {
    Some(match (reason, detail) {
        (_, Some(DenialDetail::CardNotValid)) => Denial::CardNotValid,
        (_, Some(DenialDetail::NotOwnSite)) => Denial::NotOwnSite,
        (_, Some(DenialDetail::NotEntitled)) => Denial::NotEntitled,
        (DenialReason::ProgramClosed, _) => Denial::Closed,
        (DenialReason::QuantityTooLarge, _) => Denial::TooLarge,
        (DenialReason::SiteSuspended, _) => Denial::SiteSuspended,
        (DenialReason::SiteTypeNotAllowed, _) => Denial::SiteType,
        (DenialReason::AlreadyVisited, _) => Denial::AlreadyVisited,
        (DenialReason::OverLimit, _) => Denial::OverLimit,
        _ => return None,
    })
}

/// The zone as a file of RFC 9636, version 1, which reaches to 2038.
pub(crate) fn zone_rules(zone: &Zone, release: u32) -> ZoneRules {
    const NAMES: &[u8] = b"WIN\0SUM\0";
    let seconds = |ms: i64| ((ms / 1000) as i32).to_be_bytes();
    let mut tzif = [&b"TZif"[..], &[0; 16]].concat();
    for count in [0, 0, 0, zone.changes_ms.len(), 2, NAMES.len()] {
        tzif.extend((count as u32).to_be_bytes());
    }
    tzif.extend(zone.changes_ms.iter().flat_map(|at_ms| seconds(*at_ms)));
    tzif.extend((0..zone.changes_ms.len()).map(|index| u8::from(index % 2 == 0)));
    for is_summer in [0, 1] {
        tzif.extend(seconds(zone.offset_ms + i64::from(is_summer) * HOUR_MS));
        tzif.extend([is_summer, 4 * is_summer]);
    }
    tzif.extend(NAMES);
    ZoneRules {
        release: format!("{release:06}"),
        tzif,
    }
}

fn rule(scheme: &Scheme, rule: &model::Rule) -> Rule {
    let mut written = Rule {
        sale_quantity_max: rule.largest_sale,
        site_types: Vec::from_iter(rule.only_pharmacies.then_some(SiteType::PHARMACY)),
        state: if rule.is_withdrawn {
            RuleState::Withdrawn
        } else {
            RuleState::Active
        },
        closed: rule.is_closed,
        own_site: rule.own_site.as_ref().map(|own| {
            OwnSite::new(
                own.classes.iter().copied().map(class).collect(),
                Vec::from_iter(own.exempts_pharmacies.then_some(SiteType::PHARMACY)),
                Vec::from_iter(own.exempts_exceptions.then(ground)),
            )
        }),
        ..sample::rule(&format!("rule-{}", rule.number), rule.from_ms, 0)
    };
    if rule.is_plain {
        written.limit = rule.limits[0].number;
        written.single_visit = rule.limits.len() > 1;
        if let Per::Rolling(days) = rule.limits[0].per {
            written.window = WindowKind::RollingDays(days as u8);
        }
    } else {
        written.allow = rule.limits.iter().map(|it| limit(scheme, it)).collect();
    }
    written
}

fn limit(scheme: &Scheme, limit: &model::Limit) -> Limit {
    Limit {
        allowance: match limit.kind {
            Kind::Amount => Allowance::Amount(Amount::whole(limit.number)),
            Kind::AmountPerMember => Allowance::AmountPerMember(Amount::whole(limit.number)),
            Kind::Visits => Allowance::Sales(limit.number),
        },
        per: match limit.per {
            Per::Rolling(days) => Period::Rolling(days),
            Per::Days { days, from } => Period::Days {
                days,
                from: date_of(from),
            },
            Per::Months { months, from } => Period::Months {
                months,
                from: date_of(from),
            },
        },
        classes: limit.classes.iter().copied().map(class).collect(),
        products: limit
            .products
            .iter()
            .map(|it| product_id(scheme.products[*it].name))
            .collect(),
    }
}

pub(crate) fn class(class: Class) -> ClassId {
    match class {
        OTHER => ClassId::other(),
        _ => ClassId::parse(&format!("class-{class}")).expect("a valid id"),
    }
}

fn ground() -> GroundId {
    GroundId::parse("emergency").expect("a valid id")
}

pub(crate) fn site_key(site: usize) -> SiteKey {
    SiteKey::of(&site_code(site))
}

/// Reports take only its code.
pub(crate) fn site_profile(site: usize) -> SiteProfile {
    SiteProfile {
        code: site_code(site),
        name: format!("Shop {site}"),
        address: String::new(),
        site_type: SiteType::PHARMACY,
        region: Region::new("north").expect("it is short"),
        coordinates: None,
    }
}
