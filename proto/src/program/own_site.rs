//! The clause of a rule that ties holders to the site in their row of the register.

use derive_more::Constructor;
use minicbor::{Decode, Encode};

use super::{OwnSiteError, Program, ProgramDraft, Rule, RuleState, checks::has_no_repeats};
use crate::{
    ids::{ClassId, GroundId, SiteType},
    limits,
};

/// Holders must buy at the site that their row of the register names. A holder without a site may buy anywhere, so a gap in the
/// register denies nobody. From cluster version 8 on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct OwnSite {
    /// The classes to which it applies; empty: all.
    #[n(0)]
    pub classes: Vec<ClassId>,
    /// Sites of these types may sell to every holder.
    #[n(1)]
    pub except_site_types: Vec<SiteType>,
    /// Any site may sell if the clerk states one of these exceptions.
    #[n(2)]
    pub except_grounds: Vec<GroundId>,
}

impl OwnSite {
    /// Whether it applies to holders of this class.
    #[must_use]
    pub fn is_for(&self, class: ClassId) -> bool {
        self.classes.is_empty() || self.classes.contains(&class)
    }

    /// Whether a site of this type may sell to the holders of other sites, if the clerk states this exception.
    #[must_use]
    pub fn exempts(&self, site_type: SiteType, ground: Option<GroundId>) -> bool {
        self.except_site_types.contains(&site_type)
            || ground.is_some_and(|it| self.except_grounds.contains(&it))
    }
}

impl Program {
    /// Whether any listed rule has [`Rule::own_site`].
    #[must_use]
    pub fn requires_own_sites(&self) -> bool {
        self.rules().iter().any(|rule| rule.own_site.is_some())
    }
}

pub(super) fn check(rule: &Rule, program: &ProgramDraft) -> Result<(), OwnSiteError> {
    let Some(own) = &rule.own_site else {
        return Ok(());
    };
    let is_listed_once = has_no_repeats(&own.classes)
        && has_no_repeats(&own.except_site_types)
        && has_no_repeats(&own.except_grounds);
    if !is_listed_once {
        return Err(OwnSiteError::Twice);
    }
    let is_class = |class: &ClassId| *class == ClassId::other() || program.classes.contains(class);
    if let Some(class) = own.classes.iter().copied().find(|it| !is_class(it)) {
        return Err(OwnSiteError::UnknownClass { class });
    }
    if own.except_grounds.len() > limits::EXCEPTIONS_MAX {
        return Err(OwnSiteError::GroundCount);
    }
    // A revert withdraws the rules that were added, and drops the exceptions that came with them.
    let is_ground = |ground: &GroundId| {
        rule.state == RuleState::Withdrawn
            || program.exceptions.iter().any(|it| it.ground == *ground)
    };
    match own.except_grounds.iter().copied().find(|it| !is_ground(it)) {
        Some(ground) => Err(OwnSiteError::UnknownGround { ground }),
        None => Ok(()),
    }
}
