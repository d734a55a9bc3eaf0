//! The further operators of an inventory.

use std::collections::BTreeSet;

use quorate_link::{Operator, OperatorRole, identity::is_peer_name};

use crate::config::inventory::InventoryFile;

/// Fails with what is wrong.
pub(super) fn of(inventory: &InventoryFile) -> Result<Vec<Operator>, String> {
    // Each gets a directory, and some file systems ignore case.
    let mut taken = BTreeSet::from([
        inventory.operator.to_ascii_lowercase(),
        "archiver".to_owned(),
    ]);
    let mut operators = Vec::new();
    for entry in &inventory.operators {
        let roles = entry.roles.iter().map(|role| {
            OperatorRole::parse(role).ok_or_else(|| {
                let known = OperatorRole::ALL.map(OperatorRole::name).join(", ");
                format!("`operators`: {role:?} is not one of the roles {known}")
            })
        });
        let roles: Vec<_> = roles.collect::<Result<_, _>>()?;
        if roles.is_empty() || entry.names.is_empty() {
            return Err("`operators`: each entry needs at least one name and one role".to_owned());
        }
        for name in &entry.names {
            if !is_peer_name(name) {
                return Err(format!(
                    "`operators`: {name:?} is no name of 1 to 64 ASCII letters, digits and '-'"
                ));
            }
            if !taken.insert(name.to_ascii_lowercase()) {
                return Err(format!(
                    "`operators`: the name {name} is taken; list each operator once, with all their roles"
                ));
            }
            operators.push(Operator {
                name: name.clone(),
                roles: roles.iter().copied().collect(),
            });
        }
    }
    Ok(operators)
}
