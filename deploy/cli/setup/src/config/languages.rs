//! The language files that a gateway's configuration or an inventory names.

use std::path::{Path, PathBuf};

use quorate_common::config_file::{ConfigError, read_text};
use quorate_gateway::{LanguageError, LanguageFile, Languages};

use super::Loaded;

/// A language file that could be read.
#[derive(Clone)]
pub(crate) struct Source {
    /// Decoded.
    pub(crate) text: String,
    pub(crate) file: LanguageFile,
}

impl Source {
    /// Its name in a bundle, which is also valid as a key of a Kubernetes Secret.
    pub(crate) fn name_in_bundle(&self) -> String {
        format!("language-{}.json", self.file.tag())
    }

    /// `path` names the file in errors.
    pub(crate) fn parse(path: &Path, text: String) -> Result<Self, ConfigError> {
        let file = LanguageFile::parse(&text).map_err(|error| match error {
            LanguageError::Syntax { line, why } => ConfigError::syntax(path, Some(line), &why),
            other => ConfigError::Invalid {
                path: path.to_owned(),
                message: other.to_string(),
            },
        })?;
        Ok(Self { text, file })
    }
}

impl<T> Loaded<T> {
    /// Reads the files of the key `languages`. Returns them, and all languages that a gateway then has.
    pub(crate) fn languages(
        &self,
        paths: &[PathBuf],
    ) -> Result<(Vec<Source>, Languages), ConfigError> {
        let sources = paths.iter().map(|path| self.resolve(path));
        let sources = sources.map(|path| Source::parse(&path, read_text(&path)?));
        let sources = sources.collect::<Result<Vec<_>, _>>()?;
        let languages = Languages::with(sources.iter().map(|it| it.file.clone()).collect());
        let languages = languages.map_err(|error| self.invalid(format!("languages: {error}")))?;
        Ok((sources, languages))
    }
}
