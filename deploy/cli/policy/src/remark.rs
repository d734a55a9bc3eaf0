//! What is wrong or doubtful in a program, and where.

use std::{fmt, path::Path};

use quorate_common::hazard::Hazard;
use quorate_proto::program::{LimitError, OwnSiteError, ProgramDraft, ProgramError, RuleError};
use serde::Serialize;

use crate::text::listed;

/// A fault or a doubt about one key of a program.
#[derive(Clone, Debug)]
pub(super) struct Remark {
    /// The path of the key, such as `rules.0.from`.
    pub(super) key: String,
    pub(super) message: String,
    pub(super) loss: Option<Loss>,
}

impl Remark {
    pub(super) fn new(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            key: key.into(),
            message: message.into(),
            loss: None,
        }
    }

    /// A remark on a clause that keeps people from a ration which the same rule gives them.
    pub(super) fn shut_out(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self::new(key, message).causing(Some(Loss::ShutOut))
    }

    pub(super) fn causing(self, loss: Option<Loss>) -> Self {
        Self { loss, ..self }
    }

    /// A remark on a key of a rule as one on the program.
    pub(super) fn in_rule(self, index: usize, id: impl fmt::Display) -> Self {
        self.within(format_args!("rules.{index}"), format_args!("rule {id}"))
    }

    /// A remark on a key of a section as one on what contains the section. `title` names the section for people.
    pub(super) fn within(self, path: impl fmt::Display, title: impl fmt::Display) -> Self {
        Self {
            key: format!("{path}.{}", self.key),
            message: format!("{title}: {}", self.message),
            loss: self.loss,
        }
    }

    /// Finds the key that an error of the cluster's validation is about.
    pub(super) fn of_error(error: ProgramError, draft: &ProgramDraft) -> Self {
        let rule_key = |id, key: &str| {
            let index = draft.rules.iter().rposition(|rule| rule.id == id);
            format!("rules.{}.{key}", index.unwrap_or_default())
        };
        let product_key = |id| {
            let index = draft.products.iter().rposition(|it| it.id == id);
            format!("products.{}", index.unwrap_or_default())
        };
        let key = match error {
            ProgramError::TimeZone | ProgramError::TimeZoneChanged => "time_zone".to_owned(),
            ProgramError::IdSchemes
            | ProgramError::Scheme { .. }
            | ProgramError::SchemesChanged => "id_schemes".to_owned(),
            ProgramError::ProductCount | ProgramError::ProductRemoved { .. } => {
                "products".to_owned()
            }
            ProgramError::FirstProductChanged => "products.0".to_owned(),
            ProgramError::ProductTwice { product }
            | ProgramError::ProductName { product }
            | ProgramError::MeasureChanged { product } => product_key(product),
            ProgramError::Weight { product } => product_key(product) + ".weight",
            ProgramError::Levels { product } => product_key(product) + ".levels",
            ProgramError::EraseAfterDays { .. } => "erase_after_days".to_owned(),
            ProgramError::Symbol | ProgramError::UnitChanged => "unit".to_owned(),
            ProgramError::Classes | ProgramError::ClassesChanged => "classes".to_owned(),
            ProgramError::Exceptions => "exceptions".to_owned(),
            ProgramError::Languages | ProgramError::TooManyNames => "languages".to_owned(),
            ProgramError::AllowChanged { rule } => rule_key(rule, "allow"),
            ProgramError::HolidayCount => "holidays".to_owned(),
            ProgramError::Holiday { date } => {
                let index = draft.holidays.iter().rposition(|it| *it == date);
                format!("holidays.{}", index.unwrap_or_default())
            }
            ProgramError::RuleCount | ProgramError::Removed { .. } => "rules".to_owned(),
            ProgramError::Order { rule } => rule_key(rule, "from"),
            ProgramError::Twice { rule } => rule_key(rule, "id"),
            ProgramError::WindowChanged { rule } => rule_key(rule, "window"),
            ProgramError::Rule { rule, error } => rule_key(rule, &key_of(error)),
        };
        let advice = match error {
            ProgramError::Rule {
                error: RuleError::Limit,
                ..
            } => "; a rule that stops sales says `closed: true`".to_owned(),
            ProgramError::Rule {
                error: RuleError::Entry { error, .. },
                ..
            } => advice_on_entry(error, draft),
            ProgramError::Rule {
                error: RuleError::OwnSite(OwnSiteError::UnknownClass { class }),
                ..
            } => advice_on_entry(LimitError::UnknownClass { class }, draft),
            ProgramError::Rule {
                error: RuleError::OwnSite(OwnSiteError::UnknownGround { .. }),
                ..
            } => "; list it under `exceptions`".to_owned(),
            _ => String::new(),
        };
        Self::new(key, format!("{error}{advice}"))
    }
}

fn advice_on_entry(error: LimitError, draft: &ProgramDraft) -> String {
    let products: Vec<_> = draft.products.iter().map(|it| it.id).collect();
    match error {
        LimitError::UnknownClass { .. } if draft.classes.is_empty() => {
            "; list it under `classes`".to_owned()
        }
        LimitError::UnknownClass { .. } => {
            format!(", which are {}", listed(&draft.classes, "and"))
        }
        LimitError::UnknownProduct { .. } if products.is_empty() => {
            "; list it under `products`".to_owned()
        }
        LimitError::UnknownProduct { .. } => format!(", which are {}", listed(&products, "and")),
        LimitError::Number => "; to give a class nothing, leave it out of every `for`".to_owned(),
        _ => String::new(),
    }
}

fn key_of(error: RuleError) -> String {
    let key = match error {
        RuleError::Limit => "limit",
        RuleError::SaleQuantity | RuleError::SaleTooLarge => "largest_sale",
        RuleError::TwoForms | RuleError::Allow => "allow",
        RuleError::Entry { index, error } => {
            return format!("allow.{index}.{}", key_in_entry(error));
        }
        RuleError::Rotation => "rotation",
        RuleError::Window => "window",
        RuleError::BirthYearLimits => "limits",
        RuleError::SiteTypes => "site_types",
        RuleError::OwnSite(OwnSiteError::UnknownClass { .. }) => "own_site.for",
        RuleError::OwnSite(OwnSiteError::UnknownGround { .. }) => "own_site.except_grounds",
        RuleError::OwnSite(_) => "own_site",
        RuleError::ProxyCount | RuleError::Proxy { .. } => "proxies",
    };
    key.to_owned()
}

/// A key that the entry lacks stands for the entry itself.
const fn key_in_entry(error: LimitError) -> &'static str {
    match error {
        LimitError::Number => "amount",
        LimitError::Period => "per",
        LimitError::MonthStart => "per.from",
        LimitError::Twice | LimitError::UnknownClass { .. } => "for",
        LimitError::VisitsOfProducts | LimitError::UnknownProduct { .. } => "of",
    }
}

/// A harm that a version of a program does once the cluster has it. An operator must accept it by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// A shorter period erases stored sales.
    ErasedSales,
    /// A longer period reaches back to sales that the cluster no longer has.
    UncountedSales,
    /// A new or changed rule keeps people from a ration that it gives them.
    ShutOut,
    /// A new program or product gives people goods that another program gives them too.
    SecondRation,
    /// A new program has a time zone in which its days begin at the wrong hour for good.
    TimeZone,
}

impl Loss {
    /// Every kind.
    pub const ALL: [Self; 5] = [
        Self::ErasedSales,
        Self::UncountedSales,
        Self::ShutOut,
        Self::SecondRation,
        Self::TimeZone,
    ];

    /// As `--accept` takes it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ErasedSales => "erased-sales",
            Self::UncountedSales => "uncounted-sales",
            Self::ShutOut => "shut-out",
            Self::SecondRation => "second-ration",
            Self::TimeZone => "time-zone",
        }
    }
}

/// What an operator must know before a version of a program is put in force.
#[derive(Default)]
#[must_use = "pass its hazards to `hazard::confirm`"]
pub struct Review {
    /// The doubts that are no losses.
    pub warnings: Vec<Warning>,
    /// One for each loss.
    pub hazards: Vec<Hazard>,
}

impl Review {
    /// `place` gives a remark its file and line. `accepted` has the [names](Loss::name) of the losses that the operator accepts.
    pub(super) fn of(
        remarks: Vec<Remark>,
        place: impl Fn(Remark) -> Warning,
        accepted: &[String],
    ) -> Self {
        let mut review = Self::default();
        for remark in remarks {
            let (loss, placed) = (remark.loss, place(remark));
            match loss.map(Loss::name) {
                None => review.warnings.push(placed),
                Some(name) => review.hazards.push(Hazard::new(
                    placed.to_string(),
                    format!("--accept {name}"),
                    accepted.iter().any(|given| given == name),
                )),
            }
        }
        review
    }
}

impl From<Vec<Warning>> for Review {
    fn from(warnings: Vec<Warning>) -> Self {
        let hazards = Vec::new();
        Self { warnings, hazards }
    }
}

/// Something that is valid, but probably not what its author meant.
#[derive(Clone, Debug, Serialize)]
pub struct Warning {
    /// `None`: it is about a program of the cluster, or about an option.
    file: Option<String>,
    /// The line in the file, from 1, if it is known.
    pub line: Option<usize>,
    message: String,
}

impl Warning {
    /// A warning that has no place in a file.
    pub fn new(message: impl Into<String>) -> Self {
        Self {
            file: None,
            line: None,
            message: message.into(),
        }
    }

    pub(super) fn of(doubt: Remark, file: Option<&Path>, line: Option<usize>) -> Self {
        Self {
            file: file.map(|path| path.display().to_string()),
            line,
            message: doubt.message,
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.file, self.line) {
            (Some(file), Some(line)) => write!(f, "{file}:{line}: ")?,
            (Some(file), None) => write!(f, "{file}: ")?,
            (None, _) => {}
        }
        f.write_str(&self.message)
    }
}
