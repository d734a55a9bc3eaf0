//! The register: what a program knows about a holder besides their sales. A holder is a person, a vehicle or a household.

// Only nodes, gateways and the binary use these three, so they may change between releases.
#[doc(hidden)]
pub mod import;
#[doc(hidden)]
pub mod scan;
#[doc(hidden)]
pub mod update;

mod additions;
mod digest;
mod permit;

use derive_more::Constructor;
use jiff::civil::Date;
use minicbor::{Decode, Encode};

use crate::{
    admin,
    encoding::field,
    feed::FeedReference,
    ids::{CitizenKey, ClassId, ProgramId, RequestId, RuleId, SiteCode},
    limits,
    program::{Program, contract::FieldError, optional_date},
    sale::{Goods, Standing, Verdict},
    time::timestamp,
};

pub use digest::BatchDigest;
pub use permit::NextPermit;

/// A holder's row. It is a part of their record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct RegisterRow {
    /// What the holder may get.
    #[n(0)]
    pub entitlement: Entitlement,
    /// The start of the day of its file, or the time at which an operator set it, Unix milliseconds. `None`: neither has happened,
    /// and only a card was blocked.
    #[n(1)]
    pub dated_ms: Option<i64>,
    /// Cards with a lower serial are blocked.
    #[n(2)]
    pub card_serial: u32,
    /// The last hold or release. No import changes it. From cluster version 6 on.
    #[n(3)]
    pub hold: Option<Hold>,
}

/// An operator's order that a holder gets nothing, or the end of such an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct Hold {
    /// False: the holder was released.
    #[n(0)]
    pub is_held: bool,
    /// When it was ordered, Unix milliseconds. Only a later order replaces it.
    #[cbor(n(1), decode_with = "field::time_ms")]
    pub ordered_ms: i64,
}

/// A holder's class and household. The default is that of a holder without a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Entitlement {
    /// From the start of `from` to the end of `until`.
    #[n(0)]
    pub class: ClassId,
    /// 1 to [`limits::MEMBERS_MAX`].
    #[cbor(n(1), decode_with = "field::members")]
    pub members: u16,
    /// The last local day of `class`.
    #[cbor(n(2), with = "optional_date", has_nil)]
    pub until: Option<Date>,
    /// The class after that day; `None`: [`ClassId::other`].
    #[n(3)]
    pub then: Option<ClassId>,
    /// The first local day of `class`. Before it, the class is [`ClassId::other`]. From cluster version 6 on.
    #[cbor(n(4), with = "optional_date", has_nil)]
    pub from: Option<Date>,
    /// What the feed says of the holder. No decision depends on it. From cluster version 6 on.
    #[n(5)]
    pub reference: Option<FeedReference>,
    /// The holder's own site. From cluster version 8 on.
    #[n(6)]
    pub site: Option<SiteCode>,
    /// The permit that follows. On its days it replaces all other fields, so a decision asks [`Self::class_on`],
    /// [`Self::members_on`] and [`Self::site_on`]. From cluster version 8 on.
    #[n(7)]
    pub next: Option<NextPermit>,
}

/// Sets one holder's row, but not the serial of their card.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SetRegisterRow {
    /// The holder.
    #[n(0)]
    pub citizen: CitizenKey,
    /// In which program.
    #[n(1)]
    pub program: ProgramId,
    /// The new values.
    #[n(2)]
    pub entitlement: Entitlement,
    /// As in [`ImportRegisterRows`]; `None`: an operator's correction, which replaces any row.
    #[n(3)]
    pub dated_ms: Option<i64>,
}

/// Sets the rows of many holders from a file.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ImportRegisterRows {
    /// In which program.
    #[n(0)]
    pub program: ProgramId,
    /// The date of the file, Unix milliseconds. Rows of a later date stay.
    #[cbor(n(1), decode_with = "field::time_ms")]
    pub dated_ms: i64,
    /// At most [`limits::REGISTER_ROWS_PER_COMMAND_MAX`].
    #[n(2)]
    pub rows: Vec<(CitizenKey, Entitlement)>,
}

/// Blocks the cards of a holder below a serial. Repeating it changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct BlockCards {
    /// The holder.
    #[n(0)]
    pub citizen: CitizenKey,
    /// In which program.
    #[n(1)]
    pub program: ProgramId,
    /// The lowest serial that stays valid.
    #[n(2)]
    pub below_serial: u32,
}

/// What a command did to a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum RowChange {
    /// The holder was not in the register.
    #[n(0)]
    Added,
    /// The row had other values.
    #[n(1)]
    Replaced,
    /// The row had the same values.
    #[n(2)]
    Unchanged,
    /// The row has other values of a later date, and keeps them.
    #[n(3)]
    Outdated,
}

/// The result of a command about one row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RowOutcome {
    /// What happened.
    #[n(0)]
    pub change: RowChange,
    /// As it is now.
    #[n(1)]
    pub row: RegisterRow,
}

/// The result of an import.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ImportOutcome {
    /// One for each row of the command. `None`: the holder belongs to another shard or pepper, or their record has to be copied
    /// first or is set aside. A [`SetRegisterRow`] says which.
    #[n(0)]
    pub changes: Vec<Option<RowChange>>,
}

/// What the help desk sees of a holder.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HolderAnswer {
    /// `None`: the holder has no row.
    #[n(0)]
    pub row: Option<RegisterRow>,
    /// The class on this day.
    #[n(1)]
    pub class: ClassId,
    /// The rule in force.
    #[n(2)]
    pub rule: Option<RuleId>,
    /// Its limits that apply to the holder.
    #[n(3)]
    pub standings: Vec<Standing>,
    /// Inside the retention time, newest first.
    #[n(4)]
    pub denials: Vec<DeniedSale>,
    /// The shard's time, Unix milliseconds.
    #[n(5)]
    pub now_ms: i64,
}

/// A sale that was denied.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DeniedSale {
    /// Identifies the request.
    #[n(0)]
    pub request_id: RequestId,
    /// Where.
    #[n(1)]
    pub site_code: SiteCode,
    /// What was asked for.
    #[n(2)]
    pub lines: Vec<Goods>,
    /// As it was answered, without sales.
    #[n(3)]
    pub verdict: Verdict,
}

impl RegisterRow {
    /// Whether an operator has put the holder on hold.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.hold.is_some_and(|hold| hold.is_held)
    }

    /// See [`Entitlement::as_of`].
    #[must_use]
    pub fn as_of(&self, date: Date) -> Self {
        Self {
            entitlement: self.entitlement.as_of(date),
            ..*self
        }
    }
}

impl Default for Entitlement {
    fn default() -> Self {
        Self {
            class: ClassId::other(),
            members: 1,
            until: None,
            then: None,
            from: None,
            reference: None,
            site: None,
            next: None,
        }
    }
}

impl Entitlement {
    /// Reads and checks the values of a row of this program.
    ///
    /// # Errors
    /// Names the field, and never repeats its text: a misplaced column could hold an ID.
    pub fn read(message: &admin::Entitlement, program: &Program) -> Result<Self, FieldError> {
        let wrong = |field: &str, why: String| FieldError {
            field: field.to_owned(),
            why,
        };
        let class = |field: &str, text: &str| {
            let class = ClassId::parse(text).ok();
            class.filter(|it| program.has_class(*it)).ok_or_else(|| {
                let listed = program.classes().iter().map(|it| format!("{it}, "));
                let listed: String = listed.collect();
                wrong(field, format!("must be one of the classes {listed}other"))
            })
        };
        let members = u16::try_from(message.members.max(1)).ok();
        let members = members.filter(|members| *members <= limits::MEMBERS_MAX);
        let members = members
            .ok_or_else(|| wrong("members", format!("must be 1 to {}", limits::MEMBERS_MAX)))?;
        let until =
            match message.until.as_str() {
                "" => None,
                text => Some(crate::time::parse_date(text).ok_or_else(|| {
                    wrong("until", "must be a date such as 2026-05-14".to_owned())
                })?),
            };
        let then = match (message.then.as_str(), until) {
            ("", _) => None,
            (text, Some(_)) => Some(class("then", text)?),
            (_, None) => return Err(wrong("then", "needs a date in `until`".to_owned())),
        };
        Ok(Self {
            class: class("class", &message.class)?,
            members,
            until,
            then,
            ..Self::default()
        })
    }
}

impl From<&RegisterRow> for admin::RegisterRow {
    fn from(row: &RegisterRow) -> Self {
        let entitlement = &row.entitlement;
        Self {
            entitlement: Some(admin::Entitlement {
                class: entitlement.class.to_string(),
                members: entitlement.members.into(),
                until: entitlement
                    .until
                    .map(|it| it.to_string())
                    .unwrap_or_default(),
                then: entitlement
                    .then
                    .map(|it| it.to_string())
                    .unwrap_or_default(),
            }),
            dated_at: row.dated_ms.map(timestamp),
            card_serial: row.card_serial,
            first_day: entitlement
                .from
                .map(|it| it.to_string())
                .unwrap_or_default(),
            is_held: row.is_held(),
            feed_reference: entitlement.reference.map(|it| it.to_string()),
            own_site: entitlement.site.map(|it| it.to_string()),
            next_permit: entitlement.next.as_ref().map(Into::into),
            hold_changed_at: row.hold.map(|hold| timestamp(hold.ordered_ms)),
        }
    }
}
