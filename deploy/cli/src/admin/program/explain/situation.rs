//! The sale that the options of `explain` describe.

use std::num::NonZeroU32;

use clap::{Args, ValueEnum};
use jiff::civil::Date;
use quorate_common::{
    exit::Failure,
    quantity::Quantity,
    ui::{moment::Moment, time},
};
use quorate_core::ledger::Situation;
use quorate_policy::{YEARS_OF_BIRTH, gives_birth_year, gives_last_digit, text::listed};
use quorate_proto::{
    admin,
    id_scheme::IdScheme,
    ids::{ClassId, GroundId, ProductId, SiteType},
    limits::{LINES_MAX, MEMBERS_MAX},
    program::{BirthYears, Program, RotationDigit, Rule},
    quantity::Decimals,
    register::{Entitlement, RegisterRow},
    sale::{Claims, Goods, Proxy},
};

#[derive(Args, Debug)]
pub(super) struct SituationArgs {
    /// The scheme of the ID, such as KR-RRN; left out: the program's first
    #[arg(long)]
    id_scheme: Option<String>,
    /// Full year of birth; left out: not known from the ID
    #[arg(long)]
    birth_year: Option<u16>,
    /// Last digit of the ID
    #[arg(long, value_parser = clap::value_parser!(u8).range(0..=9))]
    id_digit: Option<u8>,
    /// When, in the program's time zone: 2020-03-12T10:00; or with an offset
    #[arg(long, value_parser = Moment::parse)]
    at: Moment,
    /// Type of the site, such as "01"; left out: one that may sell
    #[arg(long, value_parser = SiteType::parse)]
    site_type: Option<SiteType>,
    /// The register names another site for the holder; left out: this site, or none
    #[arg(long)]
    elsewhere: bool,
    /// Units, with decimals if the product has any
    #[arg(long, default_value = "1", value_parser = parse_quantity)]
    quantity: Quantity,
    /// The product; left out: the program's first
    #[arg(long, value_name = "ID")]
    product: Option<ProductId>,
    /// One line of a basket, such as `rice=2.5`; repeat it for each product
    #[arg(long, value_name = "PRODUCT=N", value_parser = parse_line, conflicts_with_all = ["quantity", "product"])]
    line: Vec<Line>,
    /// Ask for as much of the quantity as the ration allows
    #[arg(long)]
    or_less: bool,
    /// An earlier sale, which counts as one visit: 2020-03-09T10:00=2, or 2020-03-09T10:00=rice=2.5
    #[arg(long, value_parser = parse_bought)]
    bought: Vec<(Moment, Line)>,
    /// A grant to the holder, written like an earlier sale
    #[arg(long, value_parser = parse_bought)]
    granted: Vec<(Moment, Line)>,
    /// The ground on which another person buys
    #[arg(long)]
    proxy: Option<GroundId>,
    /// Full year of birth of the buyer, with --proxy
    #[arg(long, requires = "proxy")]
    buyer_birth_year: Option<u16>,
    /// The holder's class; left out: not in the register
    #[arg(long)]
    class: Option<ClassId>,
    /// Members of the household; left out: 1
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=i64::from(MEMBERS_MAX)))]
    members: Option<u16>,
    /// The last day of --class
    #[arg(long, value_name = "DATE", requires = "class", value_parser = time::parse_date)]
    until: Option<Date>,
    /// The class after --until; left out: other
    #[arg(long, value_name = "CLASS", requires = "until")]
    then: Option<ClassId>,
    /// The card that is shown; left out: a valid one, if the program has cards
    #[arg(long)]
    card: Option<Card>,
    /// The ground for an exception that the clerk states
    #[arg(long, value_name = "GROUND")]
    exception: Option<GroundId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Card {
    /// The holder's newest card
    Valid,
    /// One that was blocked
    Blocked,
    /// The ID is typed
    None,
}

#[derive(Clone, Copy, Debug)]
struct Line {
    /// `None`: the program's first.
    product: Option<ProductId>,
    quantity: Quantity,
}

fn parse_quantity(text: &str) -> Result<Quantity, &'static str> {
    match Quantity::parse(text)? {
        Quantity::Whole(0) => Err("a quantity is above 0"),
        quantity => Ok(quantity),
    }
}

fn parse_line(text: &str) -> Result<Line, String> {
    let parts = text.split_once('=');
    let (product, quantity) =
        parts.ok_or("a line is a product and a quantity, such as rice=2.5")?;
    let product = ProductId::parse(product).map_err(|error| format!("the product: {error}"))?;
    Ok(Line {
        product: Some(product),
        quantity: parse_quantity(quantity)?,
    })
}

fn parse_bought(text: &str) -> Result<(Moment, Line), &'static str> {
    let read = text.split_once('=').and_then(|(at, goods)| {
        let line = parse_line(goods).ok().or_else(|| {
            Some(Line {
                product: None,
                quantity: parse_quantity(goods).ok()?,
            })
        });
        Moment::parse(at).ok().zip(line)
    });
    read.ok_or("an earlier sale or grant is written as 2020-03-09T10:00=2, or as 2020-03-09T10:00=rice=2.5")
}

impl Line {
    fn goods(self, program: &Program) -> Result<Goods, Failure> {
        let product = self.product.unwrap_or_else(|| program.first_product());
        if !program.has_product(product) {
            let known: Vec<_> = program.product_ids().collect();
            return Err(unknown("product", product, &known));
        }
        let steps = match (program.measure(Some(product)).decimals, self.quantity) {
            // A quantity above every bound is explained too.
            (Decimals::NONE, Quantity::Whole(units)) => Ok(units),
            (decimals, quantity) => decimals.steps(quantity.amount()),
        };
        let steps =
            steps.map_err(|error| Failure::usage(format!("a quantity of {product} {error}")))?;
        let quantity = NonZeroU32::new(steps);
        Ok(Goods {
            quantity: quantity.ok_or_else(|| Failure::usage("a quantity is above 0"))?,
            product: self.product,
        })
    }
}

fn unknown(kind: &str, id: impl std::fmt::Display, known: &[impl std::fmt::Display]) -> Failure {
    let failure = Failure::usage(format!("the program has no {kind} {id}"));
    if known.is_empty() {
        return failure;
    }
    failure.next(format!("use {}", listed(known, "or")))
}

impl SituationArgs {
    pub(super) fn situation(&self, program: &Program) -> Result<Situation, Failure> {
        let instant = |at: &Moment| {
            let at = at.instant(program.zone()).map_err(Failure::usage)?;
            Ok::<_, Failure>(at.as_millisecond())
        };
        let earlier = |(at, line): &(Moment, Line)| {
            let goods = line.goods(program)?;
            Ok((instant(at)?, goods.product, goods.quantity.get()))
        };
        let (bought, granted) = (self.bought.iter(), self.granted.iter());
        let buyer = self.buyer_birth_year.map(|year| Claims {
            birth_year: Some(year),
            id_digit: None,
        });
        let grounds: Vec<_> = program.exceptions().iter().map(|it| it.ground).collect();
        if let Some(ground) = self.exception.filter(|it| !grounds.contains(it)) {
            return Err(unknown("exception", ground, &grounds));
        }
        let (at_ms, id_scheme) = (instant(&self.at)?, self.id_scheme(program)?);
        let selling = program.rule_at(at_ms).and_then(|it| it.site_types.first());
        let usual_card = program.cards().map_or(Card::None, |_| Card::Valid);
        let card = self.card.unwrap_or(usual_card);
        Ok(Situation {
            at_ms,
            id_scheme,
            claims: Claims {
                birth_year: self.birth_year.filter(|_| gives_birth_year(id_scheme)),
                id_digit: self.id_digit.filter(|_| gives_last_digit(id_scheme)),
            },
            site_type: (self.site_type.or(selling.copied())).unwrap_or(SiteType::PHARMACY),
            is_elsewhere: self.elsewhere,
            proxy: self.proxy.map(|ground| Proxy { ground, buyer }),
            lines: self.lines(program)?,
            or_less: self.or_less,
            exception: self.exception,
            card_serial: (card != Card::None).then_some(0),
            row: RegisterRow {
                entitlement: self.entitlement(program)?,
                card_serial: u32::from(card == Card::Blocked),
                ..RegisterRow::default()
            },
            bought: bought.map(earlier).collect::<Result<_, Failure>>()?,
            granted: granted.map(earlier).collect::<Result<_, Failure>>()?,
        })
    }

    fn scheme_name<'a>(&'a self, program: &'a Program) -> &'a str {
        let first = || program.id_scheme_names().next();
        self.id_scheme.as_deref().or_else(first).unwrap_or_default()
    }

    /// A built-in scheme that the program does not accept is a denial, not an error.
    fn id_scheme(&self, program: &Program) -> Result<IdScheme, Failure> {
        let name = self.scheme_name(program);
        if program.defined_scheme(name).is_some() {
            return Ok(IdScheme::Defined);
        }
        let known: Vec<_> = program.id_scheme_names().collect();
        name.parse().map_err(|_| unknown("ID scheme", name, &known))
    }

    fn lines(&self, program: &Program) -> Result<Vec<Goods>, Failure> {
        let only = [Line {
            product: self.product,
            quantity: self.quantity,
        }];
        let lines = if self.line.is_empty() {
            &only[..]
        } else {
            &self.line
        };
        let repeats =
            |index: usize| (lines[..index].iter()).any(|it| it.product == lines[index].product);
        if lines.len() > LINES_MAX || (0..lines.len()).any(repeats) {
            let what = format!("a sale has 1 to {LINES_MAX} lines, each of another product");
            return Err(Failure::usage(what));
        }
        if self.or_less && lines.len() > 1 {
            return Err(Failure::usage("--or-less is for a sale with one line"));
        }
        if !program.takes_lines() && (self.or_less || lines.len() > 1) {
            let what =
                "the program is in the older form, so it takes neither baskets nor --or-less";
            return Err(Failure::usage(what).next("write a rule with `allow`"));
        }
        lines.iter().map(|line| line.goods(program)).collect()
    }

    fn entitlement(&self, program: &Program) -> Result<Entitlement, Failure> {
        let row = admin::Entitlement {
            class: self.class.unwrap_or_else(ClassId::other).to_string(),
            members: self.members.unwrap_or(1).into(),
            until: self.until.map(|it| it.to_string()).unwrap_or_default(),
            then: self.then.map(|it| it.to_string()).unwrap_or_default(),
        };
        Entitlement::read(&row, program)
            .map_err(|error| Failure::usage(format!("--{} {}", error.field, error.why)))
    }

    /// The options that make the answer differ from that of a real sale.
    pub(super) fn doubts(&self, program: &Program, situation: &Situation) -> Vec<String> {
        let times = self.bought.iter().map(|(at, _)| at).chain([&self.at]);
        let mut doubts: Vec<_> = times
            .filter_map(|at| at.ambiguity(program.zone()))
            .collect();
        let years = self.birth_year.into_iter().chain(self.buyer_birth_year);
        let short = years.filter(|year| !YEARS_OF_BIRTH.contains(year));
        doubts.extend(short.map(|year| {
            format!("{year} is read as the year {year}; write the full year of birth")
        }));

        let (scheme, rule) = (self.scheme_name(program), program.rule_at(situation.at_ms));
        let needs_year = rule.is_some_and(|rule| self.depends_on_birth_year(rule));
        let needs_digit = rule.is_some_and(|rule| rotates_by(rule, RotationDigit::Id));
        for (option, is_given, is_in_id, is_needed) in [
            (
                "--birth-year",
                self.birth_year.is_some(),
                gives_birth_year(situation.id_scheme),
                needs_year,
            ),
            (
                "--id-digit",
                self.id_digit.is_some(),
                gives_last_digit(situation.id_scheme),
                needs_digit,
            ),
        ] {
            if is_given && !is_in_id {
                doubts.push(format!(
                    "{option} is ignored: an ID of {scheme} does not give it"
                ));
            } else if !is_given && is_in_id && is_needed {
                doubts.push(format!("without {option}, the clauses that depend on it are skipped; a real ID of {scheme} gives it"));
            }
        }
        if self.class.is_none() && !program.classes().is_empty() {
            let doubt =
                "without --class, the holder is not in the register, and so of the class other";
            doubts.push(doubt.to_owned());
        }
        doubts
    }

    fn depends_on_birth_year(&self, rule: &Rule) -> bool {
        let mut grounds = rule.proxies.iter().filter(|it| Some(it.id) == self.proxy);
        rotates_by(rule, RotationDigit::BirthYear)
            || !rule.birth_year_limits.is_empty()
            || grounds.any(|ground| ground.born != BirthYears::default())
    }
}

fn rotates_by(rule: &Rule, digit: RotationDigit) -> bool {
    rule.rotation
        .is_some_and(|rotation| rotation.digit == digit)
}
