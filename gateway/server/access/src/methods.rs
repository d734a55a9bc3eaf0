//! What the gateway knows about a method before it reads a message: who may call it, in which lane it waits, which cluster version it
//! needs, and what the audit log calls it. The rows are in `table`.
//!
//! Metrics and traces take their names from here too, because a caller can write anything into the path of a request.

mod table;

use std::{collections::BTreeMap, sync::LazyLock};

use quorate_link::OperatorRole;

use crate::{admission::Kind, lockout::Purpose};

/// The names in the audit log that handlers use too.
pub mod actions {
    /// A holder's cards were blocked.
    pub const BLOCK_CARDS: &str = "block-cards";
    /// The holders whom an import lacks were ended.
    pub const END_LACKING: &str = "end-lacking";
    /// Rows of the register were imported.
    pub const IMPORT_REGISTER: &str = "import-register";
    /// Cards were issued.
    pub const ISSUE_CARDS: &str = "issue-cards";
    /// Rows of an import were compared with the register.
    pub const PLAN_IMPORT: &str = "plan-import";
    /// The replacement of the pepper was begun.
    pub const REPLACE_PEPPER: &str = "replace-pepper";
    /// An import was undone.
    pub const UNDO_IMPORT: &str = "undo-import";
    /// An operator lacked the role for a call. The subject is the action that was attempted.
    pub const REFUSED: &str = "refused";
}

/// One row of the table.
#[derive(Clone, Copy, Debug)]
pub struct Method {
    /// Its name within its service, such as `Record`.
    name: &'static str,
    /// Who may call it.
    pub callers: Callers,
    /// What it waits for a permit as. `None`: its handler applies a limit of its own.
    pub(crate) lane: Option<Kind>,
    /// It reads much and can wait, so a busy gateway refuses it.
    pub is_report: bool,
    /// The client sends any number of messages, some of them later.
    pub(crate) takes_a_stream: bool,
    /// It is refused until the gateway has found its cluster.
    pub needs_cluster: bool,
    /// A sale usually follows its answer, so the next call on its connection is read first.
    pub(crate) precedes_a_sale: bool,
    /// On request, its answer says which nodes the gateway reaches.
    pub(crate) reports_reach: bool,
}

/// Who may call a method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Callers {
    /// No credential is needed.
    Anyone,
    /// Devices that have no session yet.
    Devices,
    /// Devices with a session. The purpose decides whether a suspended site may call.
    Terminals(Purpose),
    /// Connected systems that call for one holder at a time: those with the role `holders` or `registration`.
    HolderApps,
    /// Connected systems with the role `feed`.
    FeedReaders,
    /// Every operator. Such calls are not audited.
    AnyOperator,
    /// Operators with a role.
    Operators {
        /// One of them is enough.
        roles: &'static [OperatorRole],
        /// The method's name in the audit log.
        action: &'static str,
    },
}

/// Stands for every path that is not in the table. No service has a handler for it.
static UNKNOWN: Method = anyone("");

/// The methods by their paths, such as `/quorate.v1.Ration/Record`.
pub(crate) static BY_PATH: LazyLock<BTreeMap<String, &Method>> = LazyLock::new(|| {
    let services = table::SERVICES.iter();
    let rows = services.flat_map(|(service, methods)| methods.iter().map(move |it| (service, it)));
    rows.map(|(service, it)| (format!("/{service}/{}", it.name), it))
        .collect()
});

/// The method at the path of a request.
pub(crate) fn find(path: &str) -> &'static Method {
    BY_PATH.get(path).copied().unwrap_or(&UNKNOWN)
}

impl Callers {
    /// Whether the method is one of `quorate.v1`, which a gateway serves only while it reaches the nodes.
    pub(crate) fn are_clients(self) -> bool {
        match self {
            Self::Devices | Self::Terminals(_) | Self::HolderApps | Self::FeedReaders => true,
            Self::Anyone | Self::AnyOperator | Self::Operators { .. } => false,
        }
    }

    /// Whether the method is one of the operators' API.
    pub(crate) fn are_operators(self) -> bool {
        matches!(self, Self::AnyOperator | Self::Operators { .. })
    }
}

const fn method(name: &'static str, callers: Callers) -> Method {
    Method {
        name,
        callers,
        lane: None,
        is_report: false,
        takes_a_stream: false,
        needs_cluster: true,
        precedes_a_sale: false,
        reports_reach: false,
    }
}

const fn anyone(name: &'static str) -> Method {
    method(name, Callers::Anyone).without_cluster()
}

const fn terminals(name: &'static str) -> Method {
    method(name, Callers::Terminals(Purpose::Other))
}

const fn any_operator(name: &'static str) -> Method {
    method(name, Callers::AnyOperator)
}

const fn operators(
    name: &'static str,
    roles: &'static [OperatorRole],
    action: &'static str,
) -> Method {
    method(name, Callers::Operators { roles, action })
}

impl Method {
    const fn lane(mut self, kind: Kind) -> Self {
        self.lane = Some(kind);
        self
    }

    const fn report(mut self) -> Self {
        self.is_report = true;
        self
    }

    const fn streaming(mut self) -> Self {
        self.takes_a_stream = true;
        self
    }

    const fn without_cluster(mut self) -> Self {
        self.needs_cluster = false;
        self
    }

    const fn preceding_a_sale(mut self) -> Self {
        self.precedes_a_sale = true;
        self
    }

    const fn reporting_reach(mut self) -> Self {
        self.reports_reach = true;
        self
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use prost_types::FileDescriptorSet;
    use quorate_proto::FILE_DESCRIPTOR_SET;

    use super::*;

    /// Whether each method is the operators', and whether it takes a stream.
    type Rows = BTreeMap<String, (bool, bool)>;

    #[test]
    fn the_table_has_exactly_the_methods_of_the_contract() {
        let contract = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("valid descriptors");
        let mut expected = Rows::new();
        for file in &contract.file {
            let is_admin = match file.package() {
                "quorate.v1" => false,
                "quorate.admin.v1" => true,
                _ => continue,
            };
            for service in &file.service {
                for rpc in &service.method {
                    let path = format!("/{}.{}/{}", file.package(), service.name(), rpc.name());
                    expected.insert(path, (is_admin, rpc.client_streaming()));
                }
            }
        }
        let ours = BY_PATH
            .iter()
            .filter(|(_, it)| it.callers != Callers::Anyone);
        let listed = ours.map(|(path, it)| {
            (
                path.clone(),
                (it.callers.are_operators(), it.takes_a_stream),
            )
        });
        assert_eq!(listed.collect::<Rows>(), expected);

        let rows: usize = table::SERVICES.iter().map(|(_, it)| it.len()).sum();
        assert_eq!(rows, BY_PATH.len(), "a method is listed twice");
    }
}
