//! An archive that cannot be changed, whatever its credentials allow.

use futures_util::{FutureExt as _, future::BoxFuture};

use crate::{
    archive::Archive,
    store::{Store, StoreError},
};

type Answer<'s, T> = BoxFuture<'s, Result<T, StoreError>>;

/// Deletions are refused by default.
struct ReadOnly(Box<dyn Store>);

impl Archive {
    /// Refuses every write and deletion from now on.
    #[must_use]
    pub fn read_only(self) -> Self {
        Self {
            store: Box::new(ReadOnly(self.store)),
            key: self.key,
        }
    }
}

impl Store for ReadOnly {
    fn read<'s>(&'s self, name: &'s str) -> Answer<'s, Option<Vec<u8>>> {
        self.0.read(name)
    }

    fn write<'s>(&'s self, name: &'s str, _: &'s [u8]) -> Answer<'s, ()> {
        let refused = StoreError::new("write", name, "the archive was opened for reading");
        async { Err(refused) }.boxed()
    }

    fn list<'s>(&'s self, folder: &'s str) -> Answer<'s, Vec<String>> {
        self.0.list(folder)
    }

    fn list_after<'s>(&'s self, folder: &'s str, after: &'s str) -> Answer<'s, Vec<String>> {
        self.0.list_after(folder, after)
    }
}
