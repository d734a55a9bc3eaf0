//! Names the file of card keys in the configuration of gateways. Directories of earlier releases lack both.

use quorate_common::{exit::Failure, files};

use super::{
    ClusterDir,
    bundle::GATEWAY_FILE,
    secrets::{Key, Secret, text_of},
};
use crate::config::gateway::GatewayFile;

/// The text of a gateway's configuration, with `card_keys` if it has secrets. Comments and all other lines stay. `None`: the text is
/// not valid, or has no line `[secrets]`.
pub(crate) fn named_in(text: &str) -> Option<String> {
    let is_complete = |text: &str| {
        let file = toml::from_str::<GatewayFile>(text);
        file.is_ok_and(|file| file.secrets.is_none_or(|it| it.card_keys.is_some()))
    };
    if is_complete(text) {
        return Some(text.to_owned());
    }
    let mut changed = String::new();
    for line in text.split_inclusive('\n') {
        changed.push_str(line);
        if line.trim_start().starts_with("[secrets]") {
            changed.push_str(&format!("card_keys = \"{}\"\n", Secret::CardKeys.file()));
        }
    }
    is_complete(&changed).then_some(changed)
}

/// Gives the first card keys to every bundle that has the gateways' secrets. It can be repeated until the original is written.
pub(crate) fn add_to_bundles(dir: &ClusterDir, keys: &[Key]) -> Result<(), Failure> {
    let mut changes = Vec::new();
    for pepper in dir.in_bundles(Secret::Pepper.file())? {
        let path = pepper.with_file_name(GATEWAY_FILE);
        let text = std::fs::read_to_string(&path);
        let text = text.map_err(|error| files::cannot_read(&path, &error))?;
        let text = named_in(&text).ok_or_else(|| {
            let what = format!("{} is not valid, or has no line [secrets]", path.display());
            Failure::usage(what).next("correct it, or add card_keys = \"card-keys\" to its secrets")
        })?;
        changes.push((path.with_file_name(Secret::CardKeys.file()), path, text));
    }
    for (keys_path, path, text) in changes {
        files::replace(&keys_path, text_of(keys).as_bytes())?;
        files::replace(&path, text.as_bytes())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_configuration_gains_one_line_once() {
        let complete = include_str!("../../../../config/gateway.toml");
        let earlier = complete.replace("card_keys = \"card-keys\"\n", "");
        for text in [earlier.clone(), earlier.replace('\n', "\r\n")] {
            let named = named_in(&text).unwrap();
            assert_eq!(named.replace("card_keys = \"card-keys\"\n", ""), text);
            assert_ne!(named, text);
            assert_eq!(named_in(&named), Some(named));
        }
        assert_eq!(named_in("[secrets]\n"), None);
    }
}
