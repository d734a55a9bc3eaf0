//! Portals: connected systems at which people register themselves, and replace their cards.

use minicbor::{Decode, Encode};

use crate::{
    encoding::field,
    ids::{CitizenKey, ClassId, ProgramId},
    register::{Entitlement, RegisterRow, update::SchemeTag},
};

/// What an operator allows one portal to do in one program.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Portal {
    /// The name in the portal's certificate.
    #[n(0)]
    pub name: String,
    /// The program whose register it may add to.
    #[n(1)]
    pub program: ProgramId,
    /// The classes of the holders whom it may register and give cards. Without any, the permission is withdrawn.
    #[n(2)]
    pub classes: Vec<ClassId>,
    /// The largest household that it may register.
    #[cbor(n(3), decode_with = "field::members")]
    pub members_max: u16,
}

impl Portal {
    /// What is left of this permission among later ones, which may have withdrawn or narrowed it. It never grows.
    #[must_use]
    pub fn within(&self, later: &[Self]) -> Option<Self> {
        let is_same = |it: &&Self| (&it.name, it.program) == (&self.name, self.program);
        let later = later.iter().find(is_same)?;
        let mut left = self.clone();
        left.classes.retain(|class| later.classes.contains(class));
        left.members_max = left.members_max.min(later.members_max);
        (!left.classes.is_empty()).then_some(left)
    }
}

/// One call of a portal about one holder. It is idempotent. From cluster version 8 on.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PortalCall {
    /// The holder.
    #[n(0)]
    pub citizen: CitizenKey,
    /// In which program.
    #[n(1)]
    pub program: ProgramId,
    /// See [`Portal::name`]. The call is counted under this name.
    #[n(2)]
    pub portal: String,
    /// See [`Portal::classes`].
    #[n(3)]
    pub classes: Vec<ClassId>,
    /// What the portal asks for.
    #[n(4)]
    pub job: PortalJob,
}

/// What a portal asks for.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum PortalJob {
    /// Gives a holder who has no row these values. The gateway has checked them.
    #[n(0)]
    Register(#[n(0)] Box<Entitlement>, #[n(1)] SchemeTag),
    /// Reads the row, so that the gateway can issue the card again.
    #[n(1)]
    GetCard,
    /// Blocks cards, unless the lost one is blocked already.
    #[n(2)]
    ReplaceCard {
        /// The serial of the lost card.
        #[n(0)]
        lost_serial: u32,
        /// The serial of the next card.
        #[n(1)]
        below_serial: u32,
    },
}

/// The result of a [`PortalCall`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PortalOutcome {
    /// What the call did.
    #[n(0)]
    pub result: PortalResult,
    /// The holder's class today.
    #[n(1)]
    pub class: ClassId,
    /// The size of the household today.
    #[n(2)]
    pub members: u16,
    /// The serial of the holder's valid card.
    #[n(3)]
    pub card_serial: u32,
}

/// What a [`PortalCall`] did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PortalResult {
    /// It has registered the holder, or blocked the card.
    #[n(0)]
    Done,
    /// The row was already as asked.
    #[n(1)]
    Unchanged,
    /// The holder is registered with other values.
    #[n(2)]
    OtherValues,
    /// The holder has no row.
    #[n(3)]
    NotRegistered,
    /// The holder was ended, is on hold, or has a class that the portal may not serve.
    #[n(4)]
    HelpDeskNeeded,
}

impl PortalResult {
    /// Why a portal with these classes gets no card for a holder who has this row and, today, this class.
    #[must_use]
    pub fn refusal(row: &RegisterRow, class: ClassId, classes: &[ClassId]) -> Option<Self> {
        if row.is_held() {
            Some(Self::HelpDeskNeeded)
        } else if row.dated_ms.is_none() {
            // A blocked card alone does not put a holder into the register.
            Some(Self::NotRegistered)
        } else {
            (!classes.contains(&class)).then_some(Self::HelpDeskNeeded)
        }
    }

    /// Whether the portal gets the holder's card.
    #[must_use]
    pub const fn has_card(self) -> bool {
        matches!(self, Self::Done | Self::Unchanged)
    }
}
