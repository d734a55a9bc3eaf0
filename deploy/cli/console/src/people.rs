//! From what the provider claims about a person to their name and roles. Pure.

use quorate_link::{OperatorRole, Staff, StaffError};
use serde_json::Value;

/// Which claims count, and what each group may do.
#[derive(Clone, Debug)]
pub struct People {
    /// The claim with the name.
    pub name_claim: String,
    /// The claim with the groups.
    pub groups_claim: String,
    /// Each role with a group that has it.
    pub roles: Vec<(OperatorRole, String)>,
}

/// Why a person whom the provider has confirmed is not let in.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PersonError {
    #[error("the provider sends no text in the claim `{0}`: see `name_claim` and `scopes`")]
    NoName(String),
    #[error("the provider has not verified their e-mail address")]
    Unverified,
    #[error(
        "none of the {groups} groups in the claim `{claim}` has a role: see [roles], `groups_claim` and `scopes`"
    )]
    NoRole { claim: String, groups: usize },
    #[error(
        "they are in too many groups for a token, so the provider has left out `{0}`: let it send only the groups of this application"
    )]
    TooManyGroups(String),
    #[error(transparent)]
    Invalid(#[from] StaffError),
}

impl People {
    /// The claims that it reads.
    pub(crate) fn claims(&self) -> [&str; 2] {
        [&self.name_claim, &self.groups_claim]
    }

    pub(crate) fn person(&self, claims: &Value) -> Result<Staff, PersonError> {
        let name = claim(claims, &self.name_claim).and_then(Value::as_str);
        let name = name.ok_or_else(|| PersonError::NoName(self.name_claim.clone()))?;
        let verified = &claims["email_verified"];
        if self.name_claim == "email" && (*verified == false || *verified == "false") {
            return Err(PersonError::Unverified);
        }
        let groups: Vec<&str> = match claim(claims, &self.groups_claim) {
            Some(Value::Array(groups)) => groups.iter().filter_map(Value::as_str).collect(),
            // Some providers send a single group without a list.
            one => one.and_then(Value::as_str).into_iter().collect(),
        };
        let held = self
            .roles
            .iter()
            .filter(|(_, group)| groups.contains(&group.as_str()));
        let roles = held.map(|(role, _)| *role).collect();
        // Some providers repeat a login as it was typed. The audit log should have one spelling.
        let name = match &*self.name_claim {
            "sub" => name.to_owned(),
            _ => name.to_lowercase(),
        };
        Staff::new(&name, roles).map_err(|error| match error {
            StaffError::Roles if claims["_claim_names"].get(&self.groups_claim).is_some() => {
                PersonError::TooManyGroups(self.groups_claim.clone())
            }
            StaffError::Roles => PersonError::NoRole {
                claim: self.groups_claim.clone(),
                groups: groups.len(),
            },
            other => other.into(),
        })
    }
}

/// The claim with this name, or else at this path, such as `realm_access.roles`.
pub(crate) fn claim<'c>(claims: &'c Value, name: &str) -> Option<&'c Value> {
    let nested = || {
        name.split('.')
            .try_fold(claims, |within, key| within.get(key))
    };
    claims.get(name).or_else(nested)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(name_claim: &str, groups_claim: &str, claims: &Value) -> Result<String, PersonError> {
        let people = People {
            name_claim: name_claim.to_owned(),
            groups_claim: groups_claim.to_owned(),
            roles: vec![
                (OperatorRole::Support, "desk".to_owned()),
                (OperatorRole::Auditor, "audit".to_owned()),
            ],
        };
        Ok(people.person(claims)?.to_operator().to_string())
    }

    #[test]
    fn groups_give_roles_wherever_the_provider_puts_them() {
        let claims = json!({
            "sub": "Ab1",
            "email": "Desk@Example.org",
            "groups": ["audit", "cluster", "registrar", 7, "desk"],
            "one": "desk",
            "realm_access": { "roles": ["audit"] },
            "https://example.org/groups": ["desk"],
        });
        for (name, groups, expected) in [
            ("email", "groups", "staff:desk@example.org/auditor+support"),
            ("sub", "one", "staff:Ab1/support"),
            ("sub", "realm_access.roles", "staff:Ab1/auditor"),
            ("sub", "https://example.org/groups", "staff:Ab1/support"),
        ] {
            assert_eq!(read(name, groups, &claims).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn a_person_needs_a_group_and_a_name_that_is_theirs() {
        let claims = json!({
            "sub": "1",
            "name": "two\nlines",
            "email": "desk@example.org",
            "email_verified": false,
            "groups": ["desk"],
            "similar": ["Desk", "desk-2"],
        });
        let no_role = |claim: &str, groups| PersonError::NoRole {
            claim: claim.to_owned(),
            groups,
        };
        for (name, groups, error) in [
            ("sub", "similar", no_role("similar", 2)),
            ("sub", "missing", no_role("missing", 0)),
            ("upn", "groups", PersonError::NoName("upn".to_owned())),
            ("email", "groups", PersonError::Unverified),
            ("name", "groups", StaffError::Name.into()),
        ] {
            assert_eq!(read(name, groups, &claims), Err(error));
        }
    }
}
