//! The audit log: what operators did.
//!
//! Entries form a chain: the hash of each covers its text and the hash before it. Nobody can change, remove or insert an
//! entry without changing every later hash, so whoever has noted one hash can check everything before it. The contract
//! (`AuditEntry` in `admin.proto`) says how, for programs in other languages.
//!
//! After [`limits::AUDIT_PEOPLE_KEPT_MS`], an entry about a person loses its subject and keeps its hash, which can then no longer
//! be computed. A new entry, a [`Seal`], covers the log up to there in its new form.

use data_encoding::HEXLOWER;
use minicbor::{Decode, Encode};
use sha2::{Digest as _, Sha256};

use crate::{
    ids::{CitizenKey, RingPosition},
    limits,
};

/// The shard that owns this position keeps the log.
pub const POSITION: RingPosition = RingPosition(0);

/// A SHA-256 hash.
pub type Hash = [u8; 32];

/// What is left of a subject that named a person.
pub const ERASED: &str = "(erased)";

/// Starts a pseudonym, and so every subject that is about a person.
const PERSON: &str = "person ";

/// What an operator is about to do. No text contains a control character.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct OperatorAction {
    /// Name in the operator's certificate.
    #[n(0)]
    pub operator: String,
    /// Such as `correct-sale`.
    #[n(1)]
    pub action: String,
    /// The site, person or program, and the operator's reason.
    #[n(2)]
    pub subject: String,
}

impl OperatorAction {
    /// An action. Control characters become spaces, and a subject that is too long is cut.
    #[must_use]
    pub fn new(operator: &str, action: &str, subject: &str) -> Self {
        let printable = |text: &str| text.replace(char::is_control, " ");
        let mut subject = printable(subject);
        subject.truncate(subject.floor_char_boundary(limits::AUDIT_SUBJECT_BYTES_MAX));
        Self {
            operator: printable(operator),
            action: printable(action),
            subject,
        }
    }

    /// Appends a note to the subject, which is cut if both do not fit.
    pub(crate) fn add_note(&mut self, note: &str) {
        let room = limits::AUDIT_SUBJECT_BYTES_MAX.saturating_sub(note.len());
        self.subject
            .truncate(self.subject.floor_char_boundary(room));
        self.subject.push_str(note);
    }
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct AuditEntry {
    /// 1 for the first entry.
    #[n(0)]
    pub number: u64,
    /// Time of the shard that keeps the log, Unix milliseconds.
    #[n(1)]
    pub at_ms: i64,
    /// What was about to be done.
    #[n(2)]
    pub action: OperatorAction,
    /// Covers all of the above and the hash of the entry before.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub hash: Hash,
}

impl AuditEntry {
    /// The entry after `last`; the first one if that is `None`.
    #[must_use]
    pub fn after(last: Option<&Self>, at_ms: i64, action: OperatorAction) -> Self {
        let mut entry = Self {
            number: last.map_or(1, |last| last.number + 1),
            at_ms,
            action,
            hash: Hash::default(),
        };
        entry.hash = entry.hash_after(&last.map_or_else(Hash::default, |last| last.hash));
        entry
    }

    /// The hash that this entry must have after an entry with the hash `previous`; zeros before the first one.
    #[must_use]
    pub fn hash_after(&self, previous: &Hash) -> Hash {
        let Self {
            number,
            at_ms,
            action:
                OperatorAction {
                    operator,
                    action,
                    subject,
                },
            ..
        } = self;
        Sha256::new()
            .chain_update(previous)
            .chain_update(format!(
                "{number}\t{at_ms}\t{operator}\t{action}\t{subject}"
            ))
            .finalize()
            .into()
    }

    /// The same entry with an erased subject; `None` if it names no person.
    #[must_use]
    pub fn without_person(&self) -> Option<Self> {
        self.action.subject.starts_with(PERSON).then(|| {
            let mut erased = self.clone();
            ERASED.clone_into(&mut erased.action.subject);
            erased
        })
    }
}

/// A hash over the first entries of the log, as they are once people are erased from them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Seal {
    /// The number of the last of them; 0: there is none.
    #[n(0)]
    pub through: u64,
    /// Covers their texts and their hashes.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub hash: Hash,
}

impl Seal {
    /// Covers the next entry too. The result is the same before and after its subject is erased.
    pub fn add(&mut self, entry: &AuditEntry) {
        let erased = entry.without_person();
        let text_hash = erased.as_ref().unwrap_or(entry).hash_after(&self.hash);
        self.through = entry.number;
        self.hash = Sha256::digest([text_hash, entry.hash].concat()).into();
    }

    /// What the log says when people were erased from these entries.
    #[must_use]
    pub fn action(&self) -> OperatorAction {
        let hash = HEXLOWER.encode(&self.hash);
        let subject = format!("entries to {}, seal {hash}", self.through);
        OperatorAction::new("quorate", "erase-people", &subject)
    }
}

/// Names a person in the audit log. It is always the same for one person, and reveals neither the ID nor the key of the
/// record.
#[must_use]
pub fn pseudonym(citizen: &CitizenKey) -> String {
    format!("{PERSON}{}", pseudonym_digits(citizen))
}

/// The 16 hexadecimal digits of a [`pseudonym`].
#[must_use]
pub fn pseudonym_digits(citizen: &CitizenKey) -> String {
    let hash = Sha256::new()
        .chain_update("quorate audit log v1")
        .chain_update(citizen.position().get().to_be_bytes())
        .chain_update(citizen.rest())
        .finalize();
    HEXLOWER.encode(&hash[..8])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn action(subject: &str) -> OperatorAction {
        OperatorAction::new("kim", "correct-sale", subject)
    }

    #[test]
    fn every_text_is_in_the_hash_of_all_later_entries() {
        let first = AuditEntry::after(None, 1_583_884_800_123, action("person 12: typo"));
        let second = AuditEntry::after(Some(&first), 1_583_884_800_200, action("site P-1"));
        assert_eq!((first.number, second.number), (1, 2));
        assert_eq!(first.hash_after(&Hash::default()), first.hash);
        assert_eq!(second.hash_after(&first.hash), second.hash);
        let changed = AuditEntry {
            at_ms: first.at_ms + 1,
            ..first.clone()
        };
        let changed = changed.hash_after(&Hash::default());
        assert_ne!(changed, first.hash);
        assert_ne!(second.hash_after(&changed), second.hash);
    }

    #[test]
    fn a_subject_is_short_and_has_no_control_characters() {
        let cut = action(&"번호\t".repeat(200)).subject;
        assert!(cut.len() <= limits::AUDIT_SUBJECT_BYTES_MAX);
        assert!(cut.starts_with("번호 번호 "), "{cut}");
    }

    #[test]
    fn a_person_has_one_pseudonym() {
        let one = pseudonym(&CitizenKey::new([1; 16]));
        assert_eq!(one, pseudonym(&CitizenKey::new([1; 16])));
        assert_ne!(one, pseudonym(&CitizenKey::new([2; 16])));
        assert!(!one.contains("01010101"), "{one}");
    }
}
