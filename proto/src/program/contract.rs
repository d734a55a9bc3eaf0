//! Programs in the operators' contract: [`admin::Program`] from and to [`Program`].

mod parts;
mod supplement;

use jiff::civil::Date;
use thiserror::Error;

use super::{
    BirthYearLimit, BirthYears, Digits, Program, ProgramDraft, ProxyGround, Rotation,
    RotationDates, RotationDigit, Rule, RuleState, WindowKind,
};
use crate::{admin, id_scheme::IdScheme, ids::SiteType, time::parse_date};

/// A field that is missing or malformed, or an invariant that the program breaks.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{field}: {why}")]
pub struct FieldError {
    /// The field, such as `program.rules[2].site_types`.
    pub field: String,
    /// What it must be.
    pub why: String,
}

impl TryFrom<admin::Program> for Program {
    type Error = FieldError;

    /// As [`Program::from_contract`], for a program without a supplement.
    fn try_from(program: admin::Program) -> Result<Self, FieldError> {
        Self::from_contract(program, None)
    }
}

impl Program {
    /// Reads and checks a program. Its version is 0: the system shard assigns it.
    ///
    /// # Errors
    /// Names the field that is wrong.
    pub fn from_contract(
        program: admin::Program,
        supplement: Option<&admin::ProgramSupplement>,
    ) -> Result<Self, FieldError> {
        let products = program.products.into_iter().enumerate();
        let products = products.map(|(index, product)| {
            parts::read_product(&Field(format!("program.products[{index}]")), product)
        });
        let field = Field("program".to_owned());
        let holidays = program.holidays.iter();
        let schemes = program.id_schemes.iter();
        let rules = program.rules.into_iter().enumerate();
        let mut draft = ProgramDraft {
            id: field.parse("id", &program.id)?,
            version: 0,
            time_zone: program.time_zone,
            products: products.collect::<Result<_, _>>()?,
            holidays: holidays
                .map(|date| field.date("holidays", date))
                .collect::<Result<_, _>>()?,
            rules: rules
                .map(|(index, rule)| read_rule(&Field(format!("program.rules[{index}]")), rule))
                .collect::<Result<_, _>>()?,
            id_schemes: schemes
                .map(|scheme| field.parse("id_schemes", scheme))
                .collect::<Result<_, _>>()?,
            zone_rules: None,
            // The largest number is too large as well.
            erase_after_days: program
                .erase_after_days
                .map(|days| u16::try_from(days).unwrap_or(u16::MAX)),
            removed_at_ms: None,
            unit: optional(program.unit),
            decimals: field.decimals(program.decimals)?,
            classes: field.parse_all("classes", &program.classes)?,
            defined_schemes: parts::read_schemes(&field, &program.id_scheme_definitions)?,
            cards: parts::read_cards(&field, program.cards)?,
            exceptions: parts::read_exceptions(&field, &program.exceptions)?,
            languages: program.languages.into_iter().map(Into::into).collect(),
            icon: optional(program.icon),
        };
        if let Some(supplement) = supplement {
            supplement::add(supplement, &program.id, &mut draft.rules)?;
        }
        Self::new(draft).map_err(|why| FieldError {
            field: field.0,
            why: why.to_string(),
        })
    }
}

impl From<&Program> for admin::Program {
    /// Leaves out the [supplement](Program::supplement).
    fn from(program: &Program) -> Self {
        let products = program.products().iter().map(parts::write_product);
        Self {
            id: program.id().to_string(),
            time_zone: program.time_zone().to_owned(),
            rules: program.rules().iter().map(write_rule).collect(),
            products: products.collect(),
            holidays: program.holidays().iter().map(Date::to_string).collect(),
            version: program.version(),
            erase_after_days: program.erase_after_days().map(u32::from),
            id_schemes: program
                .id_schemes()
                .iter()
                .map(IdScheme::to_string)
                .collect(),
            unit: program.unit().unwrap_or_default().to_owned(),
            decimals: program.parts.decimals.map(|it| it.get().into()),
            classes: program.classes().iter().map(ToString::to_string).collect(),
            id_scheme_definitions: program.defined_schemes().iter().map(Into::into).collect(),
            cards: parts::write_cards(program.cards()),
            exceptions: program.exceptions().iter().map(Into::into).collect(),
            languages: program.languages().iter().map(Into::into).collect(),
            icon: program.icon().unwrap_or_default().to_owned(),
        }
    }
}

/// A message of the contract, by its path from the request.
struct Field(String);

impl Field {
    fn wrong(&self, part: &str, why: impl ToString) -> FieldError {
        FieldError {
            field: format!("{}.{part}", self.0),
            why: why.to_string(),
        }
    }

    fn parse<T: std::str::FromStr<Err: ToString>>(
        &self,
        part: &str,
        text: &str,
    ) -> Result<T, FieldError> {
        text.parse().map_err(|why: T::Err| self.wrong(part, why))
    }

    fn date(&self, part: &str, text: &str) -> Result<Date, FieldError> {
        parse_date(text).ok_or_else(|| self.wrong(part, "must be a date such as 2020-05-05"))
    }

    fn parse_all<T: std::str::FromStr<Err: ToString>>(
        &self,
        part: &str,
        texts: &[String],
    ) -> Result<Vec<T>, FieldError> {
        texts.iter().map(|text| self.parse(part, text)).collect()
    }

    fn years(&self, part: &str, first: u32, last: u32) -> Result<BirthYears, FieldError> {
        let year = |year: u32| match u16::try_from(year) {
            Ok(0) => Ok(None),
            Ok(year) => Ok(Some(year)),
            Err(_) => Err(self.wrong(part, "must be a calendar year")),
        };
        Ok(BirthYears {
            first: year(first)?,
            last: year(last)?,
        })
    }
}

/// `None` for an empty text.
fn optional(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}

fn read_rule(field: &Field, rule: admin::RuleVersion) -> Result<Rule, FieldError> {
    use admin::rule_version::Window;
    let state = admin::RuleState::try_from(rule.state)
        .map_err(|_| field.wrong("state", "must be active, shadow or withdrawn"))?;
    let limits = rule.birth_year_limits.iter().map(|other| {
        Ok(BirthYearLimit {
            born: field.years("birth_year_limits", other.born_first, other.born_last)?,
            limit: other.limit,
        })
    });
    let site_types = rule.site_types.iter().map(|text| {
        SiteType::parse(text)
            .map_err(|_| field.wrong("site_types", "a site type is two digits, such as \"01\""))
    });
    let proxies = rule.proxies.into_iter().map(|proxy| {
        Ok(ProxyGround {
            id: field.parse("proxies", &proxy.id)?,
            born: field.years("proxies", proxy.born_first, proxy.born_last)?,
            note: proxy.note,
        })
    });
    Ok(Rule {
        id: field.parse("id", &rule.id)?,
        effective_from_ms: rule.effective_from_ms,
        limit: rule.limit,
        sale_quantity_max: rule.sale_quantity_max,
        window: match rule.window {
            Some(Window::CalendarWeek(_)) => WindowKind::CalendarWeek,
            // 255 days are too many as well.
            Some(Window::RollingDays(rolling)) => {
                WindowKind::RollingDays(u8::try_from(rolling.days).unwrap_or(u8::MAX))
            }
            Some(Window::FixedDates(dates)) => WindowKind::FixedDates {
                first: field.date("window", &dates.first)?,
                last: field.date("window", &dates.last)?,
            },
            None if !rule.allow.is_empty() => WindowKind::CalendarWeek,
            None => return Err(field.wrong("window", "a window is required")),
        },
        birth_year_limits: limits.collect::<Result<_, _>>()?,
        rotation: match rule.rotation {
            Some(rotation) => Some(read_rotation(
                &Field(format!("{}.rotation", field.0)),
                &rotation,
            )?),
            None => None,
        },
        single_visit: rule.single_visit,
        site_types: site_types.collect::<Result<_, _>>()?,
        proxies: proxies.collect::<Result<_, _>>()?,
        proxy_either_day: rule.proxy_either_day,
        state: match state {
            admin::RuleState::Active => RuleState::Active,
            admin::RuleState::Shadow => RuleState::Shadow,
            admin::RuleState::Withdrawn => RuleState::Withdrawn,
        },
        closed: rule.closed,
        allow: (rule.allow.iter().enumerate())
            .map(|(index, limit)| {
                parts::read_limit(&Field(format!("{}.allow[{index}]", field.0)), limit)
            })
            .collect::<Result<_, _>>()?,
        own_site: None,
    })
}

/// Days that are not listed have no restriction.
fn read_rotation(field: &Field, rotation: &admin::Rotation) -> Result<Rotation, FieldError> {
    use admin::rotation::Digit;
    let digit = match rotation.digit() {
        Digit::BirthYear => RotationDigit::BirthYear,
        Digit::Id => RotationDigit::Id,
        Digit::Unspecified => return Err(field.wrong("digit", "a digit is required")),
    };
    let mut days = [None; 7];
    for day in &rotation.days {
        let index = (day.weekday as usize).wrapping_sub(1);
        let Some(slot @ None) = days.get_mut(index) else {
            return Err(field.wrong("days", "a weekday is 1 to 7, each listed once"));
        };
        let digits = Digits::new(day.digits.iter().copied());
        *slot = Some(digits.ok_or_else(|| {
            field.wrong(
                "days",
                "a day has one or more digits from 0 to 9, each listed once",
            )
        })?);
    }
    Ok(Rotation {
        digit,
        days: days.map(|digits| digits.unwrap_or(Digits::ALL)),
        holidays_open: rotation.holidays_open,
        dates: rotation.odd_even_dates.then_some(RotationDates::OddEven),
    })
}

fn write_rule(rule: &Rule) -> admin::RuleVersion {
    use admin::rule_version::Window;
    let number = |year: Option<u16>| year.map_or(0, u32::from);
    let limits = rule
        .birth_year_limits
        .iter()
        .map(|other| admin::BirthYearLimit {
            born_first: number(other.born.first),
            born_last: number(other.born.last),
            limit: other.limit,
        });
    let proxies = rule.proxies.iter().map(|proxy| admin::ProxyGround {
        id: proxy.id.to_string(),
        born_first: number(proxy.born.first),
        born_last: number(proxy.born.last),
        note: proxy.note.clone(),
    });
    admin::RuleVersion {
        id: rule.id.to_string(),
        effective_from_ms: rule.effective_from_ms,
        limit: rule.limit,
        sale_quantity_max: rule.sale_quantity_max,
        window: rule.allow.is_empty().then(|| match rule.window {
            WindowKind::CalendarWeek => Window::CalendarWeek(admin::CalendarWeek {}),
            WindowKind::RollingDays(days) => {
                Window::RollingDays(admin::RollingDays { days: days.into() })
            }
            WindowKind::FixedDates { first, last } => Window::FixedDates(admin::FixedDates {
                first: first.to_string(),
                last: last.to_string(),
            }),
        }),
        birth_year_limits: limits.collect(),
        rotation: rule.rotation.as_ref().map(write_rotation),
        single_visit: rule.single_visit,
        site_types: rule.site_types.iter().map(SiteType::to_string).collect(),
        proxies: proxies.collect(),
        proxy_either_day: rule.proxy_either_day,
        state: match rule.state {
            RuleState::Active => admin::RuleState::Active,
            RuleState::Shadow => admin::RuleState::Shadow,
            RuleState::Withdrawn => admin::RuleState::Withdrawn,
        }
        .into(),
        closed: rule.closed,
        allow: rule.allow.iter().map(Into::into).collect(),
    }
}

fn write_rotation(rotation: &Rotation) -> admin::Rotation {
    let days = (1..).zip(rotation.days);
    let restricted = days.filter(|(_, digits)| *digits != Digits::ALL);
    admin::Rotation {
        digit: match rotation.digit {
            RotationDigit::BirthYear => admin::rotation::Digit::BirthYear,
            RotationDigit::Id => admin::rotation::Digit::Id,
        }
        .into(),
        days: restricted
            .map(|(weekday, digits)| admin::RotationDay {
                weekday,
                digits: digits.iter().map(u32::from).collect(),
            })
            .collect(),
        holidays_open: rotation.holidays_open,
        odd_even_dates: rotation.dates == Some(RotationDates::OddEven),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::encoding;

    fn program() -> admin::Program {
        let rule = |id: &str, effective_from_ms, window| admin::RuleVersion {
            id: id.to_owned(),
            effective_from_ms,
            limit: 3,
            sale_quantity_max: 2,
            window: Some(window),
            birth_year_limits: vec![admin::BirthYearLimit {
                born_first: 2002,
                born_last: 0,
                limit: 5,
            }],
            rotation: Some(admin::Rotation {
                digit: admin::rotation::Digit::Id.into(),
                days: vec![admin::RotationDay {
                    weekday: 1,
                    digits: vec![1, 6],
                }],
                holidays_open: true,
                odd_even_dates: false,
            }),
            single_visit: true,
            site_types: vec!["01".to_owned(), "12".to_owned()],
            proxies: vec![admin::ProxyGround {
                id: "family".to_owned(),
                born_first: 0,
                born_last: 1940,
                note: "note".to_owned(),
            }],
            proxy_either_day: true,
            state: admin::RuleState::Shadow.into(),
            closed: true,
            allow: Vec::new(),
        };
        use admin::rule_version::Window;
        let dates = admin::FixedDates {
            first: "2020-03-06".to_owned(),
            last: "2020-03-08".to_owned(),
        };
        admin::Program {
            id: "mask".to_owned(),
            time_zone: "Asia/Seoul".to_owned(),
            rules: vec![
                rule("week", 1, Window::CalendarWeek(admin::CalendarWeek {})),
                rule(
                    "rolling",
                    2,
                    Window::RollingDays(admin::RollingDays { days: 7 }),
                ),
                rule("fixed", 3, Window::FixedDates(dates)),
            ],
            products: vec![admin::Product {
                id: "kf94".to_owned(),
                name: "KF94".to_owned(),
                ..admin::Product::default()
            }],
            holidays: vec!["2020-05-05".to_owned()],
            version: 0,
            id_schemes: vec!["KR-RRN".to_owned(), "VOUCHER".to_owned()],
            erase_after_days: Some(90),
            ..admin::Program::default()
        }
    }

    #[test]
    fn a_program_is_the_same_after_conversion_and_encoding() {
        let read = Program::try_from(program()).unwrap();
        assert_eq!(admin::Program::from(&read), program());
        let bytes = encoding::encode(&read);
        assert_eq!(encoding::decode("program", &bytes), Ok(read));
    }

    fn supplement() -> admin::ProgramSupplement {
        let own_site = admin::OwnSite {
            classes: vec!["other".to_owned()],
            except_site_types: vec!["12".to_owned()],
            except_grounds: Vec::new(),
        };
        admin::ProgramSupplement {
            program: "mask".to_owned(),
            rules: vec![admin::RuleSupplement {
                rule: "rolling".to_owned(),
                own_site: Some(own_site),
            }],
        }
    }

    #[test]
    fn a_supplement_is_the_same_after_conversion_and_encoding() {
        assert_eq!(Program::try_from(program()).unwrap().supplement(), None);
        let read = Program::from_contract(program(), Some(&supplement())).unwrap();
        assert!(read.is_extended());
        assert_eq!(admin::Program::from(&read), program());
        assert_eq!(read.supplement(), Some(supplement()));
        let bytes = encoding::encode(&read);
        assert_eq!(encoding::decode("program", &bytes), Ok(read));
    }

    #[test]
    fn a_supplement_that_does_not_fit_is_refused() {
        type Break = fn(&mut admin::ProgramSupplement);
        let cases: [(Break, &str); 4] = [
            (|it| it.program.clear(), "supplement.program"),
            (|it| it.rules[0].rule.push('x'), "supplement.rules[0].rule"),
            (
                |it| it.rules.push(it.rules[0].clone()),
                "supplement.rules[1].rule",
            ),
            (
                |it| it.rules[0].own_site.as_mut().unwrap().except_site_types[0].clear(),
                "supplement.rules[0].own_site.except_site_types",
            ),
        ];
        for (break_it, field) in cases {
            let mut supplement = supplement();
            break_it(&mut supplement);
            let error = Program::from_contract(program(), Some(&supplement)).unwrap_err();
            assert_eq!(error.field, field);
        }
    }

    #[test]
    fn the_wrong_field_is_named() {
        type Break = fn(&mut admin::RuleVersion);
        let cases: [(Break, &str); 4] = [
            (|rule| rule.window = None, "program.rules[1].window"),
            (
                |rule| rule.site_types.push("1".to_owned()),
                "program.rules[1].site_types",
            ),
            (|rule| rule.state = -1, "program.rules[1].state"),
            (
                |rule| rule.rotation.as_mut().unwrap().digit = -1,
                "program.rules[1].rotation.digit",
            ),
        ];
        for (break_it, field) in cases {
            let mut program = program();
            break_it(&mut program.rules[1]);
            assert_eq!(Program::try_from(program).unwrap_err().field, field);
        }
    }
}
