//! Who proposes, approves, or spends a budget, as the text that commands carry.
//!
//! For a certificate it is the name. A person who has signed in can have several names, so from cluster version 7 on their account
//! follows after a space. No name has a space, so all earlier log entries are decided as before.

/// The text for a person with this name and account.
#[must_use]
pub fn with_account(name: &str, account: &str) -> String {
    format!("{name} {account}")
}

/// The name, as people are shown it.
#[must_use]
pub fn name(actor: &str) -> &str {
    actor.split_once(' ').map_or(actor, |(name, _)| name)
}

/// The part that stays the same under every name of the actor.
#[must_use]
pub fn identity(actor: &str) -> &str {
    // With its space, an account differs from every name.
    actor.find(' ').map_or(actor, |at| &actor[at..])
}

/// Whether both count as one person. Equal names do too: a proposal from before an upgrade has no account, and the audit log could not
/// show that two people have agreed.
#[must_use]
pub fn is_same(one: &str, other: &str) -> bool {
    identity(one) == identity(other) || name(one) == name(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_name_makes_no_other_person() {
        for (one, other, expected) in [
            ("staff:desk 1", "staff:alias 1", true),
            ("staff:desk 1", "staff:other 2", false),
            ("staff:desk", "staff:desk 1", true),
            ("1", "staff:desk 1", false),
            ("night", "day", false),
        ] {
            assert_eq!(
                [is_same(one, other), is_same(other, one)],
                [expected; 2],
                "{one}, {other}"
            );
        }
        assert_ne!(identity("1"), identity("staff:desk 1"));
    }
}
