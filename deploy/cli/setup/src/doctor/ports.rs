//! Whether a process can listen where it is told to.

use std::{
    ffi::OsStr,
    fs, io,
    net::{SocketAddr, TcpListener},
    os::unix::ffi::OsStrExt as _,
    path::Path,
};

use super::{Check, Finding, Verdict};

/// The addresses of the processes that were examined, of which no other may use one.
#[derive(Default)]
pub(crate) struct Ports(Vec<SocketAddr>);

impl Ports {
    /// `listeners`: keys of the file `config`, with their values.
    pub(crate) fn take(
        &mut self,
        config: &Path,
        listeners: &[(&str, Option<SocketAddr>)],
    ) -> Vec<Finding> {
        if let Some(process) = running(config) {
            let detail = format!("process {process} runs with this configuration, and has them");
            return vec![Check::Ports.found(Verdict::Ok, detail)];
        }
        // Only during this check: a gateway's seed may be among them.
        let mut taken: Vec<TcpListener> = self.0.iter().flat_map(TcpListener::bind).collect();
        let listeners = listeners.iter();
        let listeners = listeners.filter_map(|(key, address)| Some((key, (*address)?)));
        let bind = |(key, address)| match TcpListener::bind(address) {
            Ok(listener) => {
                taken.push(listener);
                self.0.push(address);
                Check::Ports.found(Verdict::Ok, format!("{address} is free"))
            }
            Err(error) => {
                let detail = format!("`{key}` = {address}: {}", remedy(&error));
                Check::Ports.found(Verdict::Failed, detail)
            }
        };
        listeners.map(bind).collect()
    }
}

fn remedy(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            "another program or setting uses it; choose another port, or stop that program"
                .to_owned()
        }
        io::ErrorKind::AddrNotAvailable => "this machine does not have that address".to_owned(),
        io::ErrorKind::PermissionDenied => "only root may use a port below 1024".to_owned(),
        _ => error.to_string(),
    }
}

/// The id of a server that was started with this file.
fn running(config: &Path) -> Option<String> {
    let config = config.canonicalize().ok()?;
    let mut processes = fs::read_dir("/proc").ok()?.flatten();
    let process = processes.find(|process| {
        let line = fs::read(process.path().join("cmdline")).unwrap_or_default();
        let directory = process.path().join("cwd");
        server_config(&line)
            .and_then(|path| directory.join(path).canonicalize().ok())
            .is_some_and(|path| path == config)
    })?;
    process.file_name().into_string().ok()
}

/// The value of `--config` in the command line of a server, whose words end with a zero.
fn server_config(line: &[u8]) -> Option<&OsStr> {
    let words = line.split(|byte| *byte == 0);
    let mut options =
        words.skip_while(|word| !matches!(*word, b"node" | b"gateway" | b"archiver" | b"console"));
    let value = match options.find_map(|word| word.strip_prefix(b"--config"))? {
        [b'=', value @ ..] => value,
        _ => options.next()?,
    };
    Some(OsStr::from_bytes(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_command_line_of_a_server_names_its_file() {
        let config = |line: &str| {
            let line = line.replace(' ', "\0");
            server_config(line.as_bytes()).map(|it| it.display().to_string())
        };
        let found = Some("a.toml".to_owned());
        assert_eq!(
            config("quorate node --low-priority --config a.toml "),
            found
        );
        assert_eq!(config("quorate -o json gateway --config=a.toml "), found);
        assert_eq!(config("quorate doctor --config a.toml "), None);
    }
}
