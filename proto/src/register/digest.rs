//! The digests by which a cluster recognises the rows of an import that was planned, or approved.

use sha2::{Digest as _, Sha256};

use crate::admin::{FileRow, RowAdditions, RowValues};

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
            let (values, additions) = (row.values.as_ref(), row.additions.as_ref());
            digest.add(row.line, id.unwrap_or_default(), values, additions);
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
    pub fn add(
        &mut self,
        line: u64,
        id: (&str, &str),
        values: Option<&RowValues>,
        additions: Option<&RowAdditions>,
    ) {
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
        ] {
            self.add_text(text, 0xff);
        }
        let additions = additions.filter(|it| **it != RowAdditions::default());
        // The mark ends a text, so that additions can never be taken for the start of another row.
        let end = if additions.is_some() { 0xfd } else { 0xff };
        self.add_text(values.feed_reference.as_deref(), end);
        let Some(additions) = additions else {
            return;
        };
        let next = additions.next_permit.as_ref();
        let members = next.map(|it| it.members.to_string());
        for text in [
            additions.own_site.as_deref(),
            next.map(|it| &*it.first_day),
            next.map(|it| &*it.class),
            next.map(|it| &*it.until),
            members.as_deref(),
            next.map(|it| &*it.own_site),
            next.map(|it| &*it.feed_reference),
        ] {
            self.add_text(text, 0xff);
        }
    }

    /// The bytes from 0xFD on do not occur in UTF-8.
    fn add_text(&mut self, text: Option<&str>, end: u8) {
        self.0.update(text.map_or(&b"\xfe"[..], str::as_bytes));
        self.0.update([end]);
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
            additions: None,
        };
        let bytes = b"\0\0\0\0\0\0\0\x02BOOK\xff17\xffvan\xff12\xff\xfe\xff\xff\xfe\xff\xfe\xff";
        let mut rows = [row];
        assert_eq!(BatchDigest::of(&rows)[..], Sha256::digest(bytes)[..]);

        rows[0].additions = Some(RowAdditions {
            own_site: Some("S1".to_owned()),
            next_permit: Some(crate::admin::NextPermit {
                first_day: "2026-06-01".to_owned(),
                class: "car".to_owned(),
                members: 3,
                ..Default::default()
            }),
        });
        let more = b"\xfdS1\xff2026-06-01\xffcar\xff\xff3\xff\xff\xff";
        let bytes = [&bytes[..bytes.len() - 1], more].concat();
        assert_eq!(BatchDigest::of(&rows)[..], Sha256::digest(bytes)[..]);
    }
}
