//! On which file system the directory of an archive is.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{self, Path, PathBuf},
};

use super::is_bucket;

/// Directories of the machine itself. The second may be a partition of its own, and a missing mount is usually below it.
const OWN: [&str; 2] = ["/", "/var/lib"];

/// Whether the place is a directory on this machine's root file system, as it is when its mount is missing. The directory need not
/// exist yet. It blocks while the file system hangs.
pub fn is_on_root_file_system(place: &Path) -> bool {
    let is_own = |own: u64| OWN.iter().any(|it| device(Path::new(it)) == Some(own));
    nearest_existing(place).is_some_and(|path| device(&path).is_some_and(is_own))
}

/// Where the file system of a directory is mounted. `None`: it is a bucket, or on the root file system.
pub fn mount_point(place: &Path) -> Option<PathBuf> {
    let path = nearest_existing(place).filter(|_| !is_on_root_file_system(place))?;
    let own = device(&path)?;
    let on_it = path.ancestors().take_while(|it| device(it) == Some(own));
    on_it.last().map(Path::to_owned)
}

/// The directory itself or the nearest one above it, without symbolic links.
fn nearest_existing(place: &Path) -> Option<PathBuf> {
    let place = path::absolute(place).ok().filter(|_| !is_bucket(place))?;
    place.ancestors().find_map(|it| it.canonicalize().ok())
}

fn device(path: &Path) -> Option<u64> {
    Some(fs::metadata(path).ok()?.dev())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_directory_without_a_mount_is_on_the_root_file_system() {
        for (place, is_on_root, mount) in [
            ("/", true, None),
            ("/no-such-mount/archive", true, None),
            ("/proc/self/archive", false, Some("/proc")),
            ("s3://backups/quorate", false, None),
        ] {
            let path = Path::new(place);
            assert_eq!(is_on_root_file_system(path), is_on_root, "{place}");
            assert_eq!(mount_point(path), mount.map(PathBuf::from), "{place}");
        }
    }
}
