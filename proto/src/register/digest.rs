//! The digests by which a cluster recognises the rows of an import that was planned, or approved.

use sha2::{Digest as _, Sha256};

use crate::admin::{FileRow, RowValues};

/// Computes the digest of one batch of rows, as `BeginImportRequest` in `admin.proto` defines it.
#[derive(Clone, Debug, Default)]
pub struct BatchDigest(Sha256);

impl BatchDigest {
    /// The digest of these rows.
    #[must_use]
    pub fn of(rows: &[FileRow]) -> [u8; 32] {
        let mut digest = Self::default();
        for row in rows {
            let id = row.citizen.as_ref();
            let id = id.map(|id| (id.scheme.as_str(), id.number.as_str()));
            digest.add(row.line, id.unwrap_or_default(), row.values.as_ref());
        }
        digest.finish()
    }

    /// The digest of all batches of an import, from theirs in order.
    #[must_use]
    pub fn of_all(batches: &[impl AsRef<[u8]>]) -> [u8; 32] {
        let add = |all: Sha256, batch| all.chain_update(batch);
        batches.iter().fold(Sha256::new(), add).finalize().into()
    }

    /// Adds the next row. `id` is the scheme and the number.
    pub fn add(&mut self, line: u64, id: (&str, &str), values: Option<&RowValues>) {
        let none = RowValues::default();
        let values = values.unwrap_or(&none);
        let members = values.members.map(|members| members.to_string());
        self.0.update(line.to_be_bytes());
        for text in [
            Some(id.0),
            Some(id.1),
            Some(&values.class),
            members.as_deref(),
            values.first_day.as_deref(),
            values.until.as_deref(),
            values.then.as_deref(),
            values.feed_reference.as_deref(),
        ] {
            // Neither byte occurs in UTF-8.
            self.0.update(text.map_or(&b"\xfe"[..], str::as_bytes));
            self.0.update(b"\xff");
        }
    }

    /// The digest of the rows so far.
    #[must_use]
    pub fn finish(self) -> [u8; 32] {
        self.0.finalize().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::v1::CitizenId;

    #[test]
    fn a_digest_is_that_of_the_documented_bytes() {
        let row = FileRow {
            line: 2,
            citizen: Some(CitizenId {
                scheme: "BOOK".to_owned(),
                number: "17".to_owned(),
            }),
            values: Some(RowValues {
                class: "van".to_owned(),
                members: Some(12),
                until: Some(String::new()),
                ..RowValues::default()
            }),
        };
        let bytes = b"\0\0\0\0\0\0\0\x02BOOK\xff17\xffvan\xff12\xff\xfe\xff\xff\xfe\xff\xfe\xff";
        assert_eq!(BatchDigest::of(&[row])[..], Sha256::digest(bytes)[..]);
    }
}
