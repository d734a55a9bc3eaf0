//! The keys of a program that [`admin::Program`] lacks. They travel in a message beside it.

use super::{Field, FieldError};
use crate::{
    admin,
    ids::SiteType,
    program::{OwnSite, Program, Rule},
};

impl Program {
    /// What its [`admin::Program`] leaves out; `None`: nothing.
    #[must_use]
    pub fn supplement(&self) -> Option<admin::ProgramSupplement> {
        let rules = self.rules().iter().filter_map(|rule| {
            Some(admin::RuleSupplement {
                rule: rule.id.to_string(),
                own_site: Some(write_own_site(rule.own_site.as_ref()?)),
            })
        });
        self.requires_own_sites().then(|| admin::ProgramSupplement {
            program: self.id().to_string(),
            rules: rules.collect(),
        })
    }
}

impl admin::ListProgramsResponse {
    /// The supplement of the program with this id; `None`: it needs none.
    #[must_use]
    pub fn supplement_of(&self, program: &str) -> Option<&admin::ProgramSupplement> {
        self.supplements.iter().find(|it| it.program == program)
    }
}

/// Adds the supplement to the rules of the program with this id.
pub(super) fn add(
    supplement: &admin::ProgramSupplement,
    program: &str,
    rules: &mut [Rule],
) -> Result<(), FieldError> {
    if supplement.program != program {
        let field = Field("supplement".to_owned());
        return Err(field.wrong("program", "must be the id of the program"));
    }
    for (index, added) in supplement.rules.iter().enumerate() {
        let field = Field(format!("supplement.rules[{index}]"));
        let is_repeated = supplement.rules[..index]
            .iter()
            .any(|it| it.rule == added.rule);
        let rule = rules.iter_mut().find(|it| it.id.as_str() == added.rule);
        let rule = rule.filter(|_| !is_repeated).ok_or_else(|| {
            field.wrong(
                "rule",
                "must be the id of one of the program's rules, each listed once",
            )
        })?;
        let own_site = added.own_site.as_ref().map(|it| read_own_site(&field, it));
        rule.own_site = own_site.transpose()?;
    }
    Ok(())
}

fn read_own_site(field: &Field, own: &admin::OwnSite) -> Result<OwnSite, FieldError> {
    let site_types = own.except_site_types.iter().map(|text| {
        SiteType::parse(text).map_err(|why| field.wrong("own_site.except_site_types", why))
    });
    Ok(OwnSite::new(
        field.parse_all("own_site.classes", &own.classes)?,
        site_types.collect::<Result<_, _>>()?,
        field.parse_all("own_site.except_grounds", &own.except_grounds)?,
    ))
}

fn write_own_site(own: &OwnSite) -> admin::OwnSite {
    admin::OwnSite {
        classes: texts(&own.classes),
        except_site_types: texts(&own.except_site_types),
        except_grounds: texts(&own.except_grounds),
    }
}

fn texts(items: &[impl ToString]) -> Vec<String> {
    items.iter().map(ToString::to_string).collect()
}
