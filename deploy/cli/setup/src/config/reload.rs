//! Reads files again when they change, and on SIGHUP.
//!
//! Contents are compared, so it does not matter how a file is replaced.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_common::{config_file::ConfigError, exit::Failure, process};
use quorate_link::{Env, Reloadable};

/// How often the files are read.
const INTERVAL: Duration = Duration::from_secs(10);

/// Keeps a value up to date with its files, which `read` reads.
pub fn follow_files<T: Clone + PartialEq + Send + 'static>(
    value: &mut Reloadable<T>,
    read: impl Fn() -> Result<T, ConfigError> + Send + 'static,
    env: &Env,
) -> Result<(), Failure> {
    let last = Ok(value.first.clone());
    let state = (Files { read, last }, process::hangups()?, env.clone());
    let changes = stream::unfold(state, |(mut files, mut hangups, env)| async move {
        loop {
            let asked = env.timeout(INTERVAL, hangups.recv()).await.is_ok();
            if let Some(change) = files.look(asked) {
                return Some((change, (files, hangups, env)));
            }
        }
    });
    value.changes = changes.boxed();
    Ok(())
}

struct Files<T, R> {
    read: R,
    /// What was read last, or why nothing could be read.
    last: Result<T, String>,
}

impl<T: Clone + PartialEq, R: Fn() -> Result<T, ConfigError>> Files<T, R> {
    /// Reads the files. Returns the result if it is new, or if somebody `asked` for it.
    fn look(&mut self, asked: bool) -> Option<Result<T, String>> {
        let now = (self.read)().map_err(|error| error.to_string());
        let is_new = now != self.last;
        self.last = now;
        (is_new || asked).then(|| self.last.clone())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::{fs, path::Path};

    use quorate_common::keys::{read_keys, write_secret};
    use rustix::process::{Signal, getpid, kill_process};

    use super::*;

    fn replace(path: &Path, text: &str) {
        fs::remove_file(path).unwrap();
        write_secret(path, text.as_bytes()).unwrap();
    }

    #[test]
    fn each_change_and_each_fault_of_a_file_is_noticed_once() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("token-keys");
        let (old, new) = ("1".repeat(64), "2".repeat(64));
        write_secret(&path, old.as_bytes()).unwrap();
        let mut files = Files {
            last: Ok(read_keys(&path).unwrap()),
            read: || read_keys(&path).map_err(ConfigError::from),
        };
        let mut noticed = |text: &str| {
            replace(&path, text);
            let change = files.look(false);
            assert!(files.look(false).is_none(), "noticed again");
            change
        };
        assert!(noticed(&old).is_none());
        let keys = noticed(&format!("{new}\n{old}\n")).unwrap().unwrap();
        assert_eq!(keys, [[0x22; 32].into(), [0x11; 32].into()]);
        let fault = noticed(&new[1..]).unwrap().unwrap_err();
        assert!(fault.contains("token-keys"), "{fault}");
        assert_eq!(noticed(&new).unwrap().unwrap(), [[0x22; 32].into()]);

        fs::remove_file(&path).unwrap();
        let fault = files.look(false).unwrap().unwrap_err();
        assert!(fault.contains("cannot read"), "{fault}");
    }

    #[tokio::test]
    async fn a_hangup_has_the_files_read_at_once() {
        let mut value = Reloadable::from(7);
        follow_files(&mut value, || Ok(7), &Env::system()).unwrap();
        kill_process(getpid(), Signal::HUP).unwrap();
        assert_eq!(value.changes.next().await, Some(Ok(7)));
    }
}
