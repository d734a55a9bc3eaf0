//! Checks that no entry of the audit log was changed, removed or inserted. Pure.

use data_encoding::HEXLOWER;
use quorate_proto::{
    admin::AuditEntry,
    audit::{self, ERASED, Hash, OperatorAction, Seal},
    limits::AUDIT_PEOPLE_KEPT_MS,
};

/// An entry that the log is known to contain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Known {
    number: u64,
    /// Hexadecimal.
    hash: String,
}

impl Known {
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let parts = text.split_once(':').and_then(|(number, hash)| {
            Some(Self {
                number: number.parse().ok()?,
                hash: hash.to_ascii_lowercase(),
            })
        });
        let is_hash =
            |hash: &str| hash.len() == 64 && hash.bytes().all(|it| it.is_ascii_hexdigit());
        parts.filter(|known| is_hash(&known.hash)).ok_or(
            "a number, a colon and 64 hexadecimal digits, as an earlier check has printed them",
        )
    }
}

/// Checks entries in order.
pub(crate) struct Chain {
    known: Option<Known>,
    last: Hash,
    number: u64,
    /// The first fault.
    broken: Option<String>,
    /// Of all entries so far.
    seal: Seal,
    /// The last entry with an erased subject, until a later entry has sealed it.
    unsealed: Option<Unsealed>,
    /// Entries with an erased subject.
    erased: u64,
}

/// An entry whose hash cannot be computed any more.
struct Unsealed {
    /// What a later entry must say.
    action: OperatorAction,
    number: u64,
    /// The earliest time of this entry or a later one, Unix milliseconds. A wrong clock may have dated the entry itself.
    written_by_ms: i64,
}

impl Chain {
    pub(crate) fn new(known: Option<Known>) -> Self {
        Self {
            known,
            last: Hash::default(),
            number: 0,
            broken: None,
            seal: Seal::default(),
            unsealed: None,
            erased: 0,
        }
    }

    /// Adds the next entry.
    pub(crate) fn add(&mut self, entry: &AuditEntry) {
        let stored = stored(entry);
        self.follow_erasure(&stored);
        let hash = if entry.subject == ERASED {
            stored.hash
        } else {
            stored.hash_after(&self.last)
        };
        if self.broken.is_none() && (entry.number != self.number + 1 || entry.hash != hash[..]) {
            let number = entry.number;
            self.broken = Some(format!(
                "entry {number}, or one before it, was changed or removed"
            ));
        }
        (self.last, self.number) = (hash, entry.number);
        if self.known.as_ref().is_some_and(|known| {
            known.number == entry.number && known.hash == HEXLOWER.encode(&hash)
        }) {
            self.known = None;
        }
    }

    /// Checks that erased entries are sealed, and were old enough. The last seal covers all entries before it.
    fn follow_erasure(&mut self, entry: &audit::AuditEntry) {
        self.seal.add(entry);
        if entry.action.subject == ERASED {
            self.erased += 1;
            self.unsealed = Some(Unsealed {
                action: self.seal.action(),
                number: entry.number,
                written_by_ms: entry.at_ms,
            });
        }
        self.unsealed.take_if(|erased| {
            erased.written_by_ms = erased.written_by_ms.min(entry.at_ms);
            let age_ms = entry.at_ms.saturating_sub(erased.written_by_ms);
            erased.action == entry.action && age_ms >= AUDIT_PEOPLE_KEPT_MS
        });
    }

    /// How many entries no longer name their person.
    pub(crate) const fn erased(&self) -> u64 {
        self.erased
    }

    /// The number of the last entry.
    pub(crate) const fn number(&self) -> u64 {
        self.number
    }

    /// The last entry, to be known to a later check.
    pub(crate) fn last(&self) -> String {
        format!("{}:{}", self.number, HEXLOWER.encode(&self.last))
    }

    /// Why the entries so far are not the log as it was written.
    pub(crate) fn fault(&self) -> Option<String> {
        let missing = self.known.as_ref().map(|known| {
            format!(
                "entry {} is not the one that was known: the log was replaced or cut",
                known.number
            )
        });
        let unsealed = self.unsealed.as_ref().map(|erased| {
            format!(
                "entry {} was erased too early, or it or one before it was changed",
                erased.number
            )
        });
        self.broken.clone().or(unsealed).or(missing)
    }
}

fn stored(entry: &AuditEntry) -> audit::AuditEntry {
    audit::AuditEntry {
        number: entry.number,
        at_ms: entry.at_ms,
        action: OperatorAction {
            operator: entry.operator.clone(),
            action: entry.action.clone(),
            subject: entry.subject.clone(),
        },
        hash: entry.hash[..].try_into().unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three entries with right hashes.
    fn entries() -> Vec<AuditEntry> {
        let mut last = None;
        let numbers = 1..=3;
        let entries = numbers.map(|number| {
            let action = OperatorAction::new("kim", "suspend-site", &format!("site {number}"));
            let entry = audit::AuditEntry::after(last.as_ref(), number, action);
            last = Some(entry.clone());
            listed(entry)
        });
        entries.collect()
    }

    fn listed(entry: audit::AuditEntry) -> AuditEntry {
        AuditEntry {
            number: entry.number,
            at_ms: entry.at_ms,
            operator: entry.action.operator,
            action: entry.action.action,
            subject: entry.action.subject,
            hash: entry.hash.to_vec().into(),
        }
    }

    /// A site, a person, a site, and the entry that has erased the person at this age.
    fn erased_at(age_ms: i64) -> Vec<AuditEntry> {
        let mut log: Vec<audit::AuditEntry> = Vec::new();
        for subject in ["site 1", "person 12", "site 3"] {
            let action = OperatorAction::new("kim", "look", subject);
            log.push(audit::AuditEntry::after(log.last(), 0, action));
        }
        let mut seal = Seal::default();
        log[..2].iter().for_each(|entry| seal.add(entry));
        log.push(audit::AuditEntry::after(log.last(), age_ms, seal.action()));
        let erase = |entry: audit::AuditEntry| listed(entry.without_person().unwrap_or(entry));
        log.into_iter().map(erase).collect()
    }

    #[test]
    fn every_noted_entry_is_still_found_after_an_erasure() {
        let log = erased_at(AUDIT_PEOPLE_KEPT_MS);
        assert_eq!(log[1].subject, ERASED);
        for entry in &log {
            let noted = format!("{}:{}", entry.number, HEXLOWER.encode(&entry.hash));
            assert_eq!(fault(&log, Known::parse(&noted).ok()), None, "{noted}");
        }
    }

    #[test]
    fn an_erasure_hides_no_other_change() {
        assert!(fault(&erased_at(AUDIT_PEOPLE_KEPT_MS - 1), None).is_some());
        let changes: [fn(&mut Vec<AuditEntry>); 4] = [
            |log| log[1].operator = "lee".to_owned(),
            |log| log[2].subject = ERASED.to_owned(),
            |log| log.truncate(3),
            |log| {
                let action = OperatorAction::new("kim", "look", "site 9");
                log[0] = listed(audit::AuditEntry::after(None, 0, action));
            },
        ];
        for (index, change) in changes.iter().enumerate() {
            let mut log = erased_at(AUDIT_PEOPLE_KEPT_MS);
            change(&mut log);
            assert!(fault(&log, None).is_some(), "change {index}");
        }
    }

    fn fault(entries: &[AuditEntry], known: Option<Known>) -> Option<String> {
        let mut chain = Chain::new(known);
        entries.iter().for_each(|entry| chain.add(entry));
        chain.fault()
    }

    #[test]
    fn a_changed_or_removed_entry_is_found() {
        let whole = entries();
        assert_eq!(fault(&whole, None), None);
        assert_eq!(fault(&[], None), None);

        let mut changed = whole.clone();
        changed[1].subject = "site 9".to_owned();
        assert!(fault(&changed, None).is_some_and(|fault| fault.contains("entry 2")));
        let removed = [whole[0].clone(), whole[2].clone()];
        assert!(fault(&removed, None).is_some_and(|fault| fault.contains("entry 3")));
    }

    #[test]
    fn an_earlier_check_shows_that_the_end_was_cut() {
        let whole = entries();
        let known = Known::parse(&format!("3:{}", HEXLOWER.encode(&whole[2].hash))).ok();
        assert!(known.is_some());
        assert_eq!(fault(&whole, known.clone()), None);
        assert!(fault(&whole[..2], known).is_some());
        for wrong in ["3", "3:12", "x:", &format!("3:{}", "g".repeat(64))] {
            assert!(Known::parse(wrong).is_err(), "{wrong}");
        }
    }
}
