//! The old data directory that a converted one was made from.
//!
//! If the old release runs again after a conversion, the converted directory lacks its sales. Raft cannot notice this: a
//! majority of such disks elects a leader that overwrites acknowledged entries. So the file `ORIGIN` notes the old database's id,
//! the name of its manifest, and its place. RocksDB starts a new manifest whenever it opens a database for writing.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::files;

const FILE: &str = "ORIGIN";

/// The old directory was used after the conversion.
#[derive(Debug, thiserror::Error)]
#[error(
    "{dir} may lack sales, because release 2891c27 has run on {old} after it was converted: every node needs a conversion \
     from after that run, as docs/operating/old-data.md describes"
)]
pub(crate) struct Outdated {
    dir: PathBuf,
    old: PathBuf,
}

/// Notes that `dir` is made from `old`, an absolute path, as that is now. Durable on return.
pub(crate) fn record(dir: &Path, old: &Path) -> io::Result<()> {
    let (id, manifest) = database(old)?;
    files::replace(dir, FILE, &format!("{id}\n{manifest}\n{}", old.display()))
}

/// Accepts a directory whose origin is unchanged, or no longer in its place. Writes nothing.
pub(crate) fn check(dir: &Path) -> Result<(), Outdated> {
    let noted = fs::read_to_string(dir.join(FILE)).unwrap_or_default();
    let [id, manifest, old] = noted.splitn(3, '\n').collect::<Vec<_>>()[..] else {
        return Ok(());
    };
    match database(Path::new(old)) {
        Ok((found_id, found_manifest)) if found_id == id && found_manifest != manifest => {
            Err(Outdated {
                dir: dir.to_owned(),
                old: old.into(),
            })
        }
        _ => Ok(()),
    }
}

/// The id of the database in a directory of format 1, and the name of its manifest.
fn database(dir: &Path) -> io::Result<(String, String)> {
    let line = |name| fs::read_to_string(dir.join(name)).map(|text| text.trim_end().to_owned());
    Ok((line("db/IDENTITY")?, line("db/CURRENT")?))
}
