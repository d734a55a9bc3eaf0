//! Makes the archiver's unit need the mount of its directory.
//!
//! `RequiresMountsFor` alone does nothing for a mount that `/etc/fstab` lacks: after a restart of the machine, the archiver would
//! begin a new archive on the local disk. So the mount that the installation finds is recorded in a drop-in.

use std::{fs, path::Path};

use quorate_archive::place;
use quorate_shell::{exit::Failure, files};

/// The drop-in of the archiver's unit.
pub(super) const DROP_IN: &str = "/etc/systemd/system/quorate-archiver.service.d/mount.conf";

/// Writes, keeps or removes the drop-in for this place. Returns whether it has changed.
pub(super) fn record(place: &Path, drop_in: &Path) -> Result<bool, Failure> {
    let heading = format!(
        "# Written by `quorate install` for the archive {place:?}.\n# Delete this file if that is no longer on a mount.\n"
    );
    let old = fs::read_to_string(drop_in).ok();
    // The mount may be missing right now, which is what the drop-in is for.
    if old.as_ref().is_some_and(|old| old.starts_with(&heading)) {
        return Ok(false);
    }
    let failed = |error| files::cannot_write(drop_in, &error);
    let mount = place::mount_point(place);
    let Some(settings) = mount.as_deref().and_then(settings) else {
        if old.is_some() {
            fs::remove_file(drop_in).map_err(failed)?;
        }
        return Ok(old.is_some());
    };
    fs::create_dir_all(drop_in.parent().unwrap_or(drop_in)).map_err(failed)?;
    fs::write(drop_in, heading + &settings).map_err(failed)?;
    Ok(true)
}

/// `None`: the path would need escapes in a unit.
fn settings(mount: &Path) -> Option<String> {
    let needs_escape = |it: char| it.is_control() || "\"\\".contains(it);
    let mount = mount.to_str().filter(|it| !it.contains(needs_escape))?;
    let mount = mount.replace('%', "%%");
    Some(format!(
        "[Unit]\nRequiresMountsFor=\"{mount}\"\nAssertPathIsMountPoint={mount}\n"
    ))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_mount_stays_needed_while_it_is_missing_and_until_the_place_changes() {
        let dir = tempfile::tempdir().unwrap();
        let (place, drop_in) = (dir.path().join("archive"), dir.path().join("d/mount.conf"));
        assert!(!record("/no-such-mount".as_ref(), &drop_in).unwrap());
        // It stands for any mount, and is only looked at.
        symlink("/proc", &place).unwrap();
        assert!(record(&place, &drop_in).unwrap());
        let text = fs::read_to_string(&drop_in).unwrap();
        assert!(text.ends_with("\nAssertPathIsMountPoint=/proc\n"), "{text}");
        fs::remove_file(&place).unwrap();
        assert!(!record(&place, &drop_in).unwrap());
        assert_eq!(fs::read_to_string(&drop_in).unwrap(), text);
        assert!(record("s3://backups/quorate".as_ref(), &drop_in).unwrap());
        assert!(!drop_in.exists());
    }
}
