//! The own site and the next permit of a row, as the operators' API has them.

use super::{Entitlement, NextPermit, update::RowUpdate};
use crate::{
    admin::{self, RowAdditions, RowValues},
    ids::SiteCode,
    program::{Program, contract::FieldError},
};

impl RowUpdate {
    /// Reads and checks the values of a row of this program, with its additions. The caller checks that the sites exist.
    ///
    /// # Errors
    /// As [`Entitlement::read`].
    pub fn read_with(
        values: &RowValues,
        additions: Option<&RowAdditions>,
        program: &Program,
    ) -> Result<Self, FieldError> {
        let mut statement = Self::read(values, program)?;
        if let Some(text) = additions.and_then(|it| it.own_site.as_deref()) {
            statement.omitted &= !Self::SITE;
            statement.values.site = read_site(text)?;
        }
        if let Some(next) = additions.and_then(|it| it.next_permit.as_ref()) {
            statement.omitted &= !Self::NEXT;
            if *next != admin::NextPermit::default() {
                let read = statement.read_next(next, program);
                statement.values.next = Some(read.map_err(|error| FieldError {
                    field: "next_permit".to_owned(),
                    why: format!("its `{}` {}", error.field, error.why),
                })?);
            }
        }
        Ok(statement)
    }

    /// The same as a row of a file. A file with first days lists all permits of a holder, so it withdraws one that it lacks.
    #[must_use]
    pub const fn in_file(mut self) -> Self {
        if !self.omits(Self::FROM) {
            self.omitted &= !Self::NEXT;
        }
        self
    }

    /// The sites that it names.
    pub fn sites(&self) -> impl Iterator<Item = SiteCode> + use<> {
        let next = self.values.next.and_then(|next| next.site);
        self.values.site.into_iter().chain(next)
    }

    fn read_next(
        &self,
        message: &admin::NextPermit,
        program: &Program,
    ) -> Result<NextPermit, FieldError> {
        let values = RowValues {
            class: message.class.clone(),
            members: Some(message.members),
            first_day: Some(message.first_day.clone()),
            until: Some(message.until.clone()),
            then: None,
            feed_reference: Some(message.feed_reference.clone()),
        };
        let (read, site) = (
            Self::read(&values, program)?.values,
            read_site(&message.own_site)?,
        );
        let given = [
            ("members", Self::MEMBERS, message.members > 0),
            ("own_site", Self::SITE, site.is_some()),
            ("feed_reference", Self::REFERENCE, read.reference.is_some()),
        ];
        for (field, flag, is_given) in given {
            if is_given && self.omits(flag) {
                return Err(wrong(field, "needs the same field in the row"));
            }
        }
        let from = read.from.filter(|from| Some(*from) > self.values.from);
        let from = from.ok_or_else(|| wrong("first_day", "must be after that of the row"))?;
        Ok(NextPermit {
            until: read.until,
            site,
            reference: read.reference,
            ..NextPermit::new(from, read.class, read.members)
        })
    }
}

impl Entitlement {
    /// Its own site and next permit. `None`: it has neither.
    #[must_use]
    pub fn additions(&self) -> Option<RowAdditions> {
        (self.site.is_some() || self.next.is_some()).then(|| RowAdditions {
            own_site: self.site.map(|it| it.to_string()),
            next_permit: self.next.as_ref().map(Into::into),
        })
    }
}

impl From<&NextPermit> for admin::NextPermit {
    fn from(next: &NextPermit) -> Self {
        Self {
            first_day: next.from.to_string(),
            class: next.class.to_string(),
            until: next.until.map(|it| it.to_string()).unwrap_or_default(),
            members: next.members.into(),
            own_site: next.site.map(|it| it.to_string()).unwrap_or_default(),
            feed_reference: next.reference.map(|it| it.to_string()).unwrap_or_default(),
        }
    }
}

fn read_site(text: &str) -> Result<Option<SiteCode>, FieldError> {
    let site = (!text.is_empty()).then(|| SiteCode::parse(text));
    let why = "must be the code of a site: at most 32 letters, digits and hyphens";
    site.transpose().map_err(|_| wrong("own_site", why))
}

fn wrong(field: &str, why: &str) -> FieldError {
    FieldError {
        field: field.to_owned(),
        why: why.to_owned(),
    }
}
