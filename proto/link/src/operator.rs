//! Operators and their roles.

use std::{collections::BTreeSet, fmt};

/// A kind of work. The certificate of an operator names one or more, separated by '+'.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OperatorRole {
    /// Reads reports and the audit log.
    Auditor,
    /// Runs the cluster: verification, clocks, limits.
    Cluster,
    /// Keeps the list of sites and their devices, and issues vouchers.
    Registrar,
    /// Changes programs.
    RuleMaker,
    /// Looks at the sales of a person, and corrects them.
    Support,
}

impl OperatorRole {
    /// Every role.
    pub const ALL: [Self; 5] = [
        Self::Auditor,
        Self::Cluster,
        Self::Registrar,
        Self::RuleMaker,
        Self::Support,
    ];

    /// Its name in certificates.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Auditor => "auditor",
            Self::Cluster => "cluster",
            Self::Registrar => "registrar",
            Self::RuleMaker => "rule-maker",
            Self::Support => "support",
        }
    }

    /// The role with this name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.name() == name)
    }
}

/// A person or tool that operates the cluster. Formatted as in certificates: `kim/auditor+support`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Operator {
    /// Appears in logs and in the audit log.
    pub name: String,
    /// At least one.
    pub roles: BTreeSet<OperatorRole>,
}

impl Operator {
    /// An operator who may do everything.
    pub fn with_all_roles(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            roles: OperatorRole::ALL.into(),
        }
    }

    /// Reads `kim/auditor+support`. The name is not checked.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (name, roles) = text.split_once('/')?;
        let roles = roles.split('+').map(OperatorRole::parse);
        Some(Self {
            name: name.to_owned(),
            roles: roles.collect::<Option<_>>()?,
        })
    }
}

impl fmt::Display for Operator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let roles: Vec<_> = self.roles.iter().map(|role| role.name()).collect();
        write!(f, "{}/{}", self.name, roles.join("+"))
    }
}
