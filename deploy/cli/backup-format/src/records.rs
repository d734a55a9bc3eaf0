//! Small files that replace each other without being changed: each has the next number in its folder, and the last one counts.

use minicbor::{Decode, Encode};
use quorate_proto::encoding;

use crate::{
    archive::{Archive, is_hexadecimal},
    error::BackupError,
    seal::Kind,
    store::StoreError,
};

/// What such a file contains.
pub(crate) trait Record: Encode<()> + for<'b> Decode<'b, ()> {
    const FOLDER: &'static str;
    const KIND: Kind;
}

impl Archive {
    pub(crate) async fn append<R: Record>(&self, record: &R) -> Result<(), StoreError> {
        let last = self.record_names::<R>().await?.pop();
        let number = last.as_deref().and_then(number_of).map_or(1, |it| it + 1);
        // With the number inside, an old record cannot be copied to the end.
        let (id, bytes) = self.key.seal(R::KIND, &encoding::encode(&(number, record)));
        let tag = &id.to_string()[..8];
        let file = format!("{}/{number:012}-{tag}", R::FOLDER);
        self.store.write(&file, &bytes).await
    }

    /// The last record that `is_wanted`. One that cannot be read is an error: it might be the right one.
    pub(crate) async fn last_record<R: Record>(
        &self,
        is_wanted: impl Fn(&R) -> bool,
    ) -> Result<Option<R>, BackupError> {
        for name in self.record_names::<R>().await?.into_iter().rev() {
            let file = format!("{}/{name}", R::FOLDER);
            let bytes = self.needed(&file).await?;
            let (_, content) = self.open(R::KIND, &file, &bytes)?;
            match encoding::decode::<(u64, R)>("record", &content) {
                Err(fault) => return Err(BackupError::Unreadable { file, fault }),
                Ok((number, _)) if Some(number) != number_of(&name) => {
                    return Err(BackupError::Damaged { file });
                }
                Ok((_, record)) if is_wanted(&record) => return Ok(Some(record)),
                Ok(_) => {}
            }
        }
        Ok(None)
    }

    async fn record_names<R: Record>(&self) -> Result<Vec<String>, StoreError> {
        let mut names = self.store.list(R::FOLDER).await?;
        names.retain(|name| number_of(name).is_some());
        Ok(names)
    }
}

/// `None`: the file is not a record.
fn number_of(name: &str) -> Option<u64> {
    let (number, tag) = name.split_once('-')?;
    let is_ours = number.len() == 12 && is_hexadecimal(tag, 8);
    number.parse().ok().filter(|_| is_ours)
}
