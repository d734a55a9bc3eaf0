//! The context file: which cluster to call, and as whom. `quorate demo` and `quorate init` write one, and the command line
//! uses the same types.
//!
//! Invariants: an unknown key is an error; every error names its file; paths are relative to the context file; a file that
//! the context names is read only when it is needed.

mod file;

use std::path::{Path, PathBuf};

use jiff::tz::TimeZone;
use quorate_link::{Env, HttpProxy, SealingKey, TlsMaterial};
use quorate_proto::ids::{DeviceId, ProgramId, SiteCode};
use thiserror::Error;

pub use file::{ClockEntry, ContextFile, OperatorEntry, PurposeName, TerminalEntry};

use crate::{
    builder::TerminalBuilder,
    device_key::DeviceKey,
    key_file::{self, FileError},
    session::TerminalIdentity,
    terminal::Terminal,
};

/// A context file that was read.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Context {
    /// Its keys.
    pub value: ContextFile,
    /// Where it is.
    pub path: PathBuf,
    /// See [`ContextFile::proxy`].
    pub proxy: Option<HttpProxy>,
}

/// Why a context cannot be used.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ContextError {
    /// The context, or a file that it names, cannot be read or is invalid.
    #[error(transparent)]
    File(#[from] FileError),
    /// The context at this path describes no terminal.
    #[error("{}: there is no [terminal] in this context", .0.display())]
    NoTerminal(PathBuf),
    /// The context at this path describes no operator.
    #[error("{}: there is no [operator] in this context", .0.display())]
    NoOperator(PathBuf),
}

impl Context {
    /// Reads a context file.
    ///
    /// # Errors
    /// It cannot be read, is not TOML, lacks a key, or has an unknown one.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, ContextError> {
        let path = path.as_ref();
        let bytes = key_file::read(path)?;
        let text = str::from_utf8(&bytes)
            .map_err(|_| FileError::invalid(path, "this is not UTF-8: save the file as UTF-8"))?;
        let keys = toml::from_str(text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start));
            let message = match before.map(|before| before.split('\n').count()) {
                Some(line) => format!("line {line}: {}", error.message()),
                None => error.message().to_owned(),
            };
            FileError::invalid(path, message)
        })?;
        Self::new(keys, path)
    }

    /// The context of a file at `path` that has these keys. Their paths are relative to that file.
    ///
    /// # Errors
    /// The proxy is not valid.
    pub fn new(value: ContextFile, path: impl Into<PathBuf>) -> Result<Self, ContextError> {
        let (path, proxy) = (
            path.into(),
            value.proxy.as_deref().map(str::parse::<HttpProxy>),
        );
        let invalid = |error| FileError::invalid(&path, format!("`proxy`: {error}"));
        let proxy = proxy.transpose().map_err(invalid)?;
        Ok(Self { value, path, proxy })
    }

    /// The context's terminal. Must be called inside the runtime that will drive its calls.
    ///
    /// # Errors
    /// See [`ContextError`].
    pub fn open_terminal(&self) -> Result<Terminal, ContextError> {
        let terminal = self.builder()?.build(self.terminal()?);
        terminal.map_err(|error| self.invalid(error.to_string()))
    }

    /// A builder with the context's gateways, proxy, authority, program and scheme of IDs.
    ///
    /// # Errors
    /// See [`ContextError`].
    pub fn builder(&self) -> Result<TerminalBuilder, ContextError> {
        let builder = Terminal::builder(&self.value.gateways, self.ca_pem()?);
        let builder = builder
            .id_scheme(&self.value.id_scheme)
            .proxy(self.proxy.clone());
        if self.value.program.is_empty() {
            return Ok(builder);
        }
        Ok(builder.program(self.program()?))
    }

    /// The authority of the gateways' certificates.
    ///
    /// # Errors
    /// Its file cannot be read.
    pub fn ca_pem(&self) -> Result<Vec<u8>, ContextError> {
        Ok(key_file::read(&self.resolve(&self.value.ca))?)
    }

    /// The program to sell under.
    ///
    /// # Errors
    /// The context names none, or it is not the id of a program.
    pub fn program(&self) -> Result<ProgramId, ContextError> {
        if self.value.program.is_empty() {
            return Err(self.invalid("`program` is not set, and no other program was named"));
        }
        ProgramId::parse(&self.value.program)
            .map_err(|error| self.invalid(format!("`program`: {error}")))
    }

    /// The time zone in which times are shown.
    ///
    /// # Errors
    /// There is no such zone.
    pub fn time_zone(&self) -> Result<TimeZone, ContextError> {
        let name = &self.value.time_zone;
        TimeZone::get(name).map_err(|_| {
            self.invalid(format!(
                "`time_zone`: {name:?} is no IANA time zone, such as \"Asia/Seoul\""
            ))
        })
    }

    /// `env` with the clock that dates slips: that of the cluster, if it has a clock of its own.
    #[must_use]
    pub fn on_cluster_clock(&self, env: &Env) -> Env {
        match self.value.clock {
            Some(clock) => env.on_set_clock(clock.into()),
            None => env.clone(),
        }
    }

    /// The identity of the terminal.
    ///
    /// # Errors
    /// See [`ContextError`].
    pub fn terminal(&self) -> Result<TerminalIdentity, ContextError> {
        let entry = self.terminal_entry()?;
        let site = SiteCode::parse(&entry.site)
            .map_err(|error| self.invalid(format!("`terminal.site`: {error}")))?;
        let device = DeviceId::parse(&entry.device)
            .map_err(|error| self.invalid(format!("`terminal.device`: {error}")))?;
        let seed = key_file::read_key(&self.resolve(&entry.key))?;
        let key = DeviceKey::from_seed(&seed);
        Ok(TerminalIdentity { site, device, key })
    }

    /// The path of the terminal's journal.
    ///
    /// # Errors
    /// The context has no terminal.
    pub fn journal(&self) -> Result<PathBuf, ContextError> {
        let entry = self.terminal_entry()?;
        let beside_the_key = entry.key.with_file_name("slips.journal");
        Ok(self.resolve(entry.journal.as_ref().unwrap_or(&beside_the_key)))
    }

    /// The gateways' sealing key, if the context has one.
    ///
    /// # Errors
    /// Its file cannot be read, or has no key.
    pub fn sealing_key(&self) -> Result<Option<SealingKey>, ContextError> {
        let entry = self.value.terminal.as_ref();
        let Some(path) = entry.and_then(|entry| entry.sealing_key.as_ref()) else {
            return Ok(None);
        };
        let public = key_file::read_public_key(&self.resolve(path))?;
        Ok(Some(SealingKey::from_public(public)))
    }

    /// The operator's certificate and key.
    ///
    /// # Errors
    /// See [`ContextError`].
    pub fn operator(&self) -> Result<TlsMaterial, ContextError> {
        let entry = self.value.operator.as_ref();
        let entry = entry.ok_or_else(|| ContextError::NoOperator(self.path.clone()))?;
        Ok(TlsMaterial {
            ca_pem: self.ca_pem()?,
            cert_pem: key_file::read(&self.resolve(&entry.cert))?,
            key_pem: key_file::read_secret(&self.resolve(&entry.key))?,
        })
    }

    /// Resolves a path that is relative to the context file.
    #[must_use]
    pub fn resolve(&self, path: &Path) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("")).join(path)
    }

    /// An error in one of its values.
    #[must_use]
    pub fn invalid(&self, message: impl Into<String>) -> ContextError {
        FileError::invalid(&self.path, message).into()
    }

    fn terminal_entry(&self) -> Result<&TerminalEntry, ContextError> {
        let entry = self.value.terminal.as_ref();
        entry.ok_or_else(|| ContextError::NoTerminal(self.path.clone()))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::fs;

    use super::*;

    const TEXT: &str = "gateways = ['127.0.0.1:7400']\nca = 'ca.pem'\nprogram = 'mask'\ntime_zone = 'Asia/Seoul'\n\
                        [terminal]\nsite = '11000001'\ndevice = 'till-1'\nkey = 'keys/device.key'\n";

    fn read(bytes: impl AsRef<[u8]>) -> Result<Context, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("context.toml");
        fs::write(&path, bytes).unwrap();
        Context::read(path).map_err(|error| error.to_string())
    }

    #[test]
    fn a_context_is_read_as_editors_save_it() {
        let windows = format!("\u{feff}{}", TEXT.replace('\n', "\r\n"));
        for text in [TEXT, TEXT.trim_end(), &windows] {
            let context = read(text).unwrap();
            assert_eq!(context.program().unwrap().as_str(), "mask");
            assert_eq!(context.value.id_scheme, "KR-RRN");
            let journal = context.path.with_file_name("keys/slips.journal");
            assert_eq!(context.journal().unwrap(), journal);
        }
    }

    #[test]
    fn an_error_names_the_file_and_the_cause() {
        let utf16 = [0xfeff].into_iter().chain(TEXT.encode_utf16());
        let error = read(utf16.flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap_err();
        assert!(error.contains("context.toml: this is not UTF-8"), "{error}");
        let error = read(TEXT.replace("device =", "devise =")).unwrap_err();
        assert!(error.contains("line 7: unknown field `devise`"), "{error}");

        let context = read(TEXT).unwrap();
        let error = context.terminal().err().unwrap().to_string();
        assert!(error.contains("keys/device.key"), "{error}");
        let operator = context.operator();
        assert!(matches!(operator, Err(ContextError::NoOperator(_))));
    }
}
