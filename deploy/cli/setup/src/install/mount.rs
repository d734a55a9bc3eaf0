//! Makes the archiver's unit need the mount of its directory.
//!
//! The unit alone does not know of a mount that `/etc/fstab` lacks: after a restart of the machine, the archiver would begin a new
//! archive on the local disk. So the mount that the installation finds is recorded in a drop-in. That starts the mount with a command,
//! because systemd repeats a start only if a command has failed, and not after a failed dependency or assertion.

use std::{fs, path::Path};

use quorate_archive::place;
use quorate_common::{exit::Failure, files};

/// The drop-in of the archiver's unit.
pub(super) const DROP_IN: &str = "/etc/systemd/system/quorate-archiver.service.d/mount.conf";

/// Writes, keeps or removes the drop-in for this place. Returns whether it has changed.
pub(super) fn record(place: &Path, drop_in: &Path) -> Result<bool, Failure> {
    let heading = format!(
        "# Written by `quorate install` for the archive {place:?}.\n# Delete this file if that is no longer on a mount.\n"
    );
    let old = fs::read_to_string(drop_in).unwrap_or_default();
    let settings = match old.strip_prefix(&heading) {
        // The mount may be missing right now, which is what the drop-in is for.
        Some(recorded) => Some(renewed(recorded).unwrap_or_else(|| recorded.to_owned())),
        None => place::mount_point(place).as_deref().and_then(settings),
    };
    set_file(
        drop_in,
        settings.map(|settings| heading + &settings).as_deref(),
    )
}

/// Writes a file of systemd, or removes it if there is no `text`. Returns whether it has changed.
pub(super) fn set_file(path: &Path, text: Option<&str>) -> Result<bool, Failure> {
    if fs::read_to_string(path).ok().as_deref() == text {
        return Ok(false);
    }
    let write = |text| {
        fs::create_dir_all(path.parent().unwrap_or(path))?;
        fs::write(path, text)
    };
    let done = text.map_or_else(|| fs::remove_file(path), write);
    done.map(|()| true)
        .map_err(|error| files::cannot_write(path, &error))
}

/// `None`: the path would need escapes in a unit.
fn settings(mount: &Path) -> Option<String> {
    let needs_escape = |it: char| it.is_control() || "\"\\".contains(it);
    let mount = mount.to_str().filter(|it| !it.contains(needs_escape))?;
    let (unit, word) = (unit_of(mount), mount.replace('%', "%%").replace('$', "$$"));
    // For a mount that systemd has no unit for, the command succeeds only while it is mounted.
    Some(format!(
        "[Unit]\nAfter={unit}\n\n[Service]\nExecStartPre=+systemctl start \"{word}\"\n"
    ))
}

/// Today's settings for the mount in those of 1.1.0 or earlier. `None`: they are others, or were edited.
fn renewed(recorded: &str) -> Option<String> {
    let (_, mount) = recorded.split_once("AssertPathIsMountPoint=")?;
    let mount = mount.lines().next()?;
    let written =
        format!("[Unit]\nRequiresMountsFor=\"{mount}\"\nAssertPathIsMountPoint={mount}\n");
    settings(mount.replace("%%", "%").as_ref()).filter(|_| recorded == written)
}

/// As `systemd-escape --path --suffix=mount`.
fn unit_of(mount: &str) -> String {
    let bytes = mount.trim_start_matches('/').bytes().enumerate();
    let escaped = bytes.map(|(at, byte)| match byte {
        b'/' => "-".to_owned(),
        b'.' if at > 0 => ".".to_owned(),
        b':' | b'_' | b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' => char::from(byte).to_string(),
        _ => format!("\\x{byte:02x}"),
    });
    String::from_iter(escaped) + ".mount"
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
        assert!(text.ends_with("=+systemctl start \"/proc\"\n"), "{text}");
        fs::remove_file(&place).unwrap();
        assert!(!record(&place, &drop_in).unwrap());
        assert_eq!(fs::read_to_string(&drop_in).unwrap(), text);
        assert!(record("s3://backups/quorate".as_ref(), &drop_in).unwrap());
        assert!(!drop_in.exists());
    }

    #[test]
    fn a_drop_in_of_an_earlier_release_is_renewed_without_its_mount_unless_it_was_edited() {
        let dir = tempfile::tempdir().unwrap();
        let (place, drop_in) = (Path::new("/.no-such/5% a.b"), dir.path().join("mount.conf"));
        let heading = "# Written by `quorate install` for the archive \"/.no-such/5% a.b\".\n\
                       # Delete this file if that is no longer on a mount.\n";
        let old = "[Unit]\nRequiresMountsFor=\"/.no-such/5%% a.b\"\nAssertPathIsMountPoint=/.no-such/5%% a.b\n";
        fs::write(&drop_in, format!("{heading}{old}Wants=vpn.service\n")).unwrap();
        assert!(!record(place, &drop_in).unwrap());
        fs::write(&drop_in, format!("{heading}{old}")).unwrap();
        assert!(record(place, &drop_in).unwrap());
        let new = "[Unit]\nAfter=\\x2eno\\x2dsuch-5\\x25\\x20a.b.mount\n\n\
                   [Service]\nExecStartPre=+systemctl start \"/.no-such/5%% a.b\"\n";
        assert_eq!(
            fs::read_to_string(&drop_in).unwrap(),
            [heading, new].concat()
        );
        assert!(!record(place, &drop_in).unwrap());
    }
}
