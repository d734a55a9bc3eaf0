//! Backups in an object store with the protocol of Amazon S3, which most other object stores speak as well.

use std::{error::Error as _, iter};

use futures_util::{
    FutureExt as _, StreamExt as _, TryStreamExt as _,
    future::{self, BoxFuture},
    stream,
};
use object_store::{Error, ObjectStore, ObjectStoreExt as _, PutPayload, path::Path};
use quorate_backup_format::{DatedFile, Store, StoreError};
use quorate_common::exit::Failure;
use quorate_link::{Env, client::cause_of};
use tokio::sync::OnceCell;

use super::{
    connection::{Connector, NoResponse},
    settings::{Settings, is_name_character},
    variables::Variables,
};

/// How the address of a bucket begins.
pub const SCHEME: &str = "s3://";

/// In the text of an error of a request that is not allowed.
const FORBIDDEN: &str = "403 Forbidden";

/// In the text of an error for an object that is in an archival storage class, such as Glacier.
const COLD: &str = "InvalidObjectState";

/// What an operator can do about an error, by a part of its text. The first parts are codes of the protocol.
const ADVICE: &[(&str, &str)] = &[
    (
        COLD,
        "it is in cold storage: restore the object with the store's own tools, and let no lifecycle rule move the archive there",
    ),
    (
        "NoSuchBucket",
        "there is no such bucket: create it, or correct its name or AWS_ENDPOINT_URL",
    ),
    (
        "InvalidAccessKeyId",
        "the store does not know this key: correct AWS_ACCESS_KEY_ID or AWS_ENDPOINT_URL",
    ),
    (
        "SignatureDoesNotMatch",
        "the secret does not belong to the key: correct AWS_SECRET_ACCESS_KEY",
    ),
    (
        "ExpiredToken",
        "the credentials have expired: get new ones and set AWS_SESSION_TOKEN",
    ),
    (
        "AuthorizationHeaderMalformed",
        "the bucket is in another region: set AWS_REGION",
    ),
    (
        "incorrectly configured region",
        "the bucket is in another region: set AWS_REGION",
    ),
    (
        "RequestTimeTooSkewed",
        "the store refuses the time of this machine: correct its clock",
    ),
    (
        "non-2xx status code: 30",
        "the store redirects to another address, which is not followed: correct AWS_ENDPOINT_URL or AWS_REGION",
    ),
    (
        "(code: AccessDenied)",
        "access is denied: the object is locked, or the key is not allowed to delete objects",
    ),
    (
        FORBIDDEN,
        "access is denied: the key must be allowed to list the bucket, to read and write objects in it, and for a prune to delete them",
    ),
];

/// A bucket, or the part of it whose names begin with a prefix.
pub(super) struct Bucket {
    objects: Box<dyn ObjectStore>,
    /// As the operator has written it.
    url: String,
    prefix: String,
    /// The prefix in the names of objects, once it is known.
    root: OnceCell<Path>,
}

/// The name of the bucket and the prefix in an address that begins with [`SCHEME`].
pub fn parse_address(url: &str) -> Result<(&str, &str), Failure> {
    let address = url.strip_prefix(SCHEME).unwrap_or_default();
    let (bucket, prefix) = address.split_once('/').unwrap_or((address, ""));
    if bucket.trim_matches('.').is_empty() || !bucket.chars().all(is_name_character) {
        return Err(Failure::usage(format!(
            "{url} names no bucket: write {SCHEME}BUCKET/PREFIX"
        )));
    }
    Ok((bucket, prefix))
}

impl Bucket {
    /// Reads the standard `AWS_*` variables from `variables`.
    pub(super) fn open(url: &str, variables: Variables, env: &Env) -> Result<Self, Failure> {
        let proxies = variables.proxies();
        let (bucket, prefix) = parse_address(url)?;
        let unusable = |why: &str| format!("cannot use {url}: {why}");
        let settings = Settings::read(bucket, variables.0).map_err(|failure| Failure {
            what: unusable(&failure.what),
            ..failure
        })?;
        let authorities = settings.authorities.as_deref();
        let connector = Connector::new(settings.endpoints, authorities, proxies, env)?;
        let objects = settings.builder.with_http_connector(connector).build();
        let objects = objects.map_err(|error| Failure::usage(unusable(&error.to_string())))?;
        Ok(Self::new(Box::new(objects), url, prefix))
    }

    fn new(objects: Box<dyn ObjectStore>, url: &str, prefix: &str) -> Self {
        Self {
            objects,
            url: url.trim_end_matches('/').to_owned(),
            prefix: prefix.to_owned(),
            root: OnceCell::new(),
        }
    }

    async fn path(&self, name: &str) -> Result<Path, Error> {
        let root = self.root.get_or_try_init(|| self.find_root()).await?;
        Ok(Path::parse(format!("{root}/{name}"))?)
    }

    /// The prefix as it is written, without empty parts. Earlier releases have percent-encoded it: if only that spelling has
    /// backups, it stays in use.
    async fn find_root(&self) -> Result<Path, Error> {
        let encoded = Path::from(&*self.prefix);
        let parts = self.prefix.split('/').filter(|part| !part.is_empty());
        let Ok(literal) = Path::parse(Vec::from_iter(parts).join("/")) else {
            return Ok(encoded);
        };
        let is_encoded = literal != encoded
            && !self.has_backups(&literal).await?
            && self.has_backups(&encoded).await?;
        Ok(if is_encoded { encoded } else { literal })
    }

    async fn has_backups(&self, root: &Path) -> Result<bool, Error> {
        let folder = root.clone().join("backups");
        match self.files_in(&folder, None).await {
            // The key may be restricted to the other spelling.
            Err(error) if error.to_string().contains(FORBIDDEN) => Ok(false),
            files => Ok(!files?.is_empty()),
        }
    }

    /// The objects directly in a folder, in order; without the marker that consoles create for the folder itself.
    async fn files_in(&self, folder: &Path, after: Option<&Path>) -> Result<Vec<DatedFile>, Error> {
        let objects = match after {
            Some(after) => self.objects.list_with_offset(Some(folder), after),
            None => self.objects.list(Some(folder)),
        };
        let mut files: Vec<DatedFile> = objects
            .try_filter(|object| future::ready(object.location.parent().as_ref() == Some(folder)))
            .map_ok(|object| DatedFile {
                name: object.location.filename().unwrap_or_default().to_owned(),
                written_at_ms: object.last_modified.timestamp_millis(),
            })
            .try_collect()
            .await?;
        files.sort();
        Ok(files)
    }

    /// Explains an error of `call`. `action` and `name` are as in [`StoreError::new`].
    fn explained<'s, T>(
        &'s self,
        action: &'static str,
        name: &'s str,
        call: impl Future<Output = Result<T, Error>> + Send + 's,
    ) -> BoxFuture<'s, Result<T, StoreError>> {
        let failed = move |error: Error| {
            let failed = StoreError::new(action, format!("{}/{name}", self.url), explain(&error));
            if cause_of(&error).contains(COLD) {
                failed.in_cold_storage()
            } else {
                failed
            }
        };
        async move { call.await.map_err(failed) }.boxed()
    }
}

/// `None` if there is no such object, but the bucket exists.
fn existing<T>(found: Result<T, Error>) -> Result<Option<T>, Error> {
    match found {
        Ok(found) => Ok(Some(found)),
        Err(error @ Error::NotFound { .. }) if !error.to_string().contains("NoSuchBucket") => {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

fn explain(error: &Error) -> String {
    let mut causes = iter::successors(error.source(), |cause| (*cause).source());
    if let Some(cause) = causes.find(|cause| cause.is::<NoResponse>()) {
        return cause.to_string();
    }
    let text = cause_of(error);
    let advice = ADVICE.iter().find(|(part, _)| text.contains(part));
    advice.map_or(text, |(_, advice)| (*advice).to_owned())
}

impl Store for Bucket {
    fn read<'s>(&'s self, name: &'s str) -> BoxFuture<'s, Result<Option<Vec<u8>>, StoreError>> {
        self.explained("read", name, async move {
            match existing(self.objects.get(&self.path(name).await?).await)? {
                Some(object) => Ok(Some(object.bytes().await?.into())),
                None => Ok(None),
            }
        })
    }

    fn write<'s>(
        &'s self,
        name: &'s str,
        content: &'s [u8],
    ) -> BoxFuture<'s, Result<(), StoreError>> {
        self.explained("write", name, async move {
            let (path, content) = (self.path(name).await?, PutPayload::from(content.to_vec()));
            self.objects.put(&path, content).await.map(drop)
        })
    }

    fn list<'s>(&'s self, folder: &'s str) -> BoxFuture<'s, Result<Vec<String>, StoreError>> {
        self.list_after(folder, "")
    }

    fn list_after<'s>(
        &'s self,
        folder: &'s str,
        after: &'s str,
    ) -> BoxFuture<'s, Result<Vec<String>, StoreError>> {
        self.explained("list", folder, async move {
            let path = self.path(folder).await?;
            let offset = Path::parse(format!("{path}/{after}"))?;
            let offset = (offset != path).then_some(&offset);
            let files = self.files_in(&path, offset).await?;
            Ok(files.into_iter().map(|file| file.name).collect())
        })
    }

    fn list_dated<'s>(
        &'s self,
        folder: &'s str,
    ) -> BoxFuture<'s, Result<Vec<DatedFile>, StoreError>> {
        self.explained("list", folder, async move {
            self.files_in(&self.path(folder).await?, None).await
        })
    }

    fn delete<'s>(
        &'s self,
        folder: &'s str,
        names: &'s [String],
    ) -> BoxFuture<'s, Result<(), StoreError>> {
        self.explained("delete files of", folder, async move {
            let mut paths = Vec::new();
            for name in names {
                paths.push(Ok(self.path(&format!("{folder}/{name}")).await?));
            }
            let mut deletions = self.objects.delete_stream(stream::iter(paths).boxed());
            while let Some(deleted) = deletions.next().await {
                existing(deleted)?;
            }
            Ok(())
        })
    }

    fn has_versions<'s>(&'s self, name: &'s str) -> BoxFuture<'s, Result<bool, StoreError>> {
        self.explained("read", name, async move {
            let object = self.objects.head(&self.path(name).await?).await?;
            // An object without versions may have this id.
            Ok(object.version.is_some_and(|id| id != "null"))
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use object_store::memory::InMemory;

    use super::*;

    type Pairs<'a> = &'a [(&'a str, &'a str)];

    fn opened(url: &str, variables: Pairs<'_>) -> Result<Bucket, String> {
        let variables = variables.iter();
        let variables = variables.map(|(name, value)| (name.to_string(), value.to_string()));
        let opened = Bucket::open(url, Variables(variables.collect()), &Env::system());
        opened.map_err(|failure| failure.to_string())
    }

    #[test]
    fn a_bucket_needs_a_name_and_credentials() {
        let key = ("AWS_ACCESS_KEY_ID", "key");
        let secret = ("AWS_SECRET_ACCESS_KEY", "secret");
        let refused: [(&str, Pairs<'_>, &str); 5] = [
            ("s3://my store", &[key, secret], "s3://BUCKET/PREFIX"),
            ("s3://", &[key, secret], "s3://BUCKET/PREFIX"),
            ("s3:///backups", &[key, secret], "s3://BUCKET/PREFIX"),
            ("s3://store/backups", &[], "set AWS_ACCESS_KEY_ID"),
            ("s3://store", &[key], "cannot use s3://store"),
        ];
        for (url, variables, expected) in refused {
            let refused = opened(url, variables).err().unwrap();
            assert!(refused.contains(expected), "{url}: {refused}");
        }
    }

    #[test]
    fn a_prefix_is_used_as_it_is_written() {
        for (prefix, expected) in [
            ("", "data/7"),
            ("a//b/", "a/b/data/7"),
            ("백업 100%", "백업 100%/data/7"),
            ("a/..", "a/%2E%2E/data/7"),
        ] {
            let bucket = Bucket::new(Box::new(InMemory::new()), "s3://store", prefix);
            let path = bucket.path("data/7").now_or_never().unwrap().unwrap();
            assert_eq!(path.as_ref(), expected);
        }
    }

    #[test]
    fn files_are_kept_under_the_prefix() {
        let bucket = Bucket::new(Box::new(InMemory::new()), "s3://store/a", "a");
        let now = |list: &str| bucket.list(list).now_or_never().unwrap().unwrap();
        assert_eq!(now("data"), [""; 0]);
        let files: [(&str, &[u8]); 3] = [("data/2", b"two"), ("data/1", b"one"), ("other/3", b"")];
        for (name, content) in files {
            let has = || bucket.has(name, content).now_or_never().unwrap().unwrap();
            assert!(!has(), "{name}");
            let written = bucket.write(name, content).now_or_never().unwrap();
            written.unwrap();
            assert!(has(), "{name}");
            let read = bucket.read(name).now_or_never().unwrap().unwrap();
            assert_eq!(read.as_deref(), Some(content));
        }
        assert_eq!(now("data"), ["1", "2"]);
        let later = bucket.list_after("data", "1").now_or_never().unwrap();
        assert_eq!(later.unwrap(), ["2"]);
        let changed = bucket.has("data/1", b"One").now_or_never().unwrap();
        assert!(!changed.unwrap(), "the size is not enough");
        let missing = bucket.read("data/3").now_or_never().unwrap();
        assert_eq!(missing.unwrap(), None);
    }
}
