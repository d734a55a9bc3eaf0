//! The lines of paper lists that this terminal has uploaded, in a file beside its journal.
//!
//! They show that a list is uploaded again with a corrected line. If the ID was corrected, nothing else does: for the
//! cluster, the new line is a sale to another person. The file holds no IDs.
//!
//! During an upload, lines are appended to a second file, which is merged into the first at the end. An upload that was
//! interrupted therefore continues without looking anybody up again.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use quorate_client::PaperSale;
use quorate_common::{context::CliContext, exit::Failure};
use quorate_core::limits::RETENTION_MS;
use quorate_link::durable;
use serde::{Deserialize, Serialize};

const FILE_NAME: &str = "uploaded-lines.json";

/// One line that was recorded.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct UploadedLine {
    pub(super) request_id: String,
    /// Unix milliseconds.
    pub(super) sold_at_ms: i64,
    pub(super) quantity: u32,
    /// The request id of the open sale that it has settled, and under which the ledger has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) settles: Option<String>,
    /// The request id of the basket in which the ledger has it. Earlier releases refuse this field, and then look every line up.
    /// They would otherwise take the line for a sale of its own, and send it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) basket: Option<String>,
}

impl UploadedLine {
    /// The request id by which its sale is undone.
    pub(super) fn sale_id(&self) -> &str {
        let other = self.basket.as_ref().or(self.settles.as_ref());
        other.unwrap_or(&self.request_id)
    }
}

impl From<&PaperSale> for UploadedLine {
    fn from(sale: &PaperSale) -> Self {
        Self {
            request_id: sale.request_id.to_string(),
            sold_at_ms: sale.sold_at_ms,
            quantity: sale.sale.quantity,
            settles: None,
            basket: None,
        }
    }
}

/// Where the lines are kept.
pub(super) fn path(context: &CliContext) -> Result<PathBuf, Failure> {
    Ok(context.file.journal()?.with_file_name(FILE_NAME))
}

/// The lines of earlier uploads, each as it was last recorded. The error says why some may be missing.
pub(super) fn read(path: &Path) -> (Vec<UploadedLine>, Option<io::Error>) {
    let appended = fs::read_to_string(appended_path(path)).unwrap_or_default();
    let appended = appended
        .lines()
        .flat_map(serde_json::from_str::<UploadedLine>);
    let (mut lines, error) = match read_merged(path) {
        Ok(lines) => (lines, None),
        Err(error) => (Vec::new(), Some(error)),
    };
    lines.extend(appended);
    // A line of an undone basket may have been recorded again in another sale.
    let mut known = BTreeSet::new();
    lines.reverse();
    lines.retain(|line| known.insert(line.request_id.clone()));
    lines.reverse();
    (lines, error)
}

fn read_merged(path: &Path) -> io::Result<Vec<UploadedLine>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        bytes => Ok(serde_json::from_slice(&bytes?)?),
    }
}

/// Notes lines that were recorded just now.
pub(super) fn append(path: &Path, recorded: &[UploadedLine]) {
    let lines = recorded.iter().flat_map(serde_json::to_string);
    // The line end comes first, so that a write that was cut off damages no later one.
    let text: String = lines.map(|line| format!("\n{line}")).collect();
    let file = fs::File::options()
        .create(true)
        .append(true)
        .open(appended_path(path));
    if let Err(error) = file.and_then(|mut file| file.write_all(text.as_bytes())) {
        tracing::debug!(path = %path.display(), %error, "uploaded lines are not noted");
    }
}

fn appended_path(path: &Path) -> PathBuf {
    path.with_extension("part")
}

/// Keeps each line once, and drops those that the cluster has forgotten. This machine's clock may be wrong, so their age is
/// counted from the newest line.
pub(super) fn merge(path: &Path) {
    // The user has accepted the loss of a damaged file before the upload.
    let (mut lines, _) = read(path);
    let newest_ms = lines.iter().map(|line| line.sold_at_ms).max().unwrap_or(0);
    lines.retain(|line| line.sold_at_ms > newest_ms.saturating_sub(RETENTION_MS));
    let written = serde_json::to_vec(&lines)
        .map_err(io::Error::from)
        .and_then(|bytes| durable::replace(path, &bytes));
    match written {
        // If it stays, its lines are merged again.
        Ok(()) => drop(fs::remove_file(appended_path(path))),
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "the uploaded lines cannot be saved, so a later correction may not be noticed");
        }
    }
}

/// The new lines of a list that was uploaded before, each with the line that it seems to correct: one of the same time
/// that the list no longer has. `list` is by line number.
pub(super) fn corrections<'a>(
    before: &'a [UploadedLine],
    list: &[(u64, UploadedLine)],
) -> BTreeMap<u64, &'a UploadedLine> {
    let known = ids(before.iter());
    let listed = ids(list.iter().map(|(_, line)| line));
    // Another list may have a sale of the same minute.
    if known.is_disjoint(&listed) {
        return BTreeMap::new();
    }
    let gone: BTreeMap<_, _> = before
        .iter()
        .filter(|line| !listed.contains(&*line.request_id))
        .map(|line| (line.sold_at_ms, line))
        .collect();
    let new = list
        .iter()
        .filter(|(_, line)| !known.contains(&*line.request_id));
    new.filter_map(|(number, line)| Some((*number, *gone.get(&line.sold_at_ms)?)))
        .collect()
}

fn ids<'a>(lines: impl Iterator<Item = &'a UploadedLine>) -> BTreeSet<&'a str> {
    lines.map(|line| &*line.request_id).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn line(request_id: &str, sold_at_ms: i64) -> UploadedLine {
        UploadedLine {
            request_id: request_id.to_owned(),
            sold_at_ms,
            quantity: 1,
            settles: None,
            basket: None,
        }
    }

    #[test]
    fn a_corrected_id_is_noticed_and_another_list_is_not_mistaken() {
        let before = [line("a", 1), line("b", 2), line("c", 3)];
        let corrected = [
            (2, line("a", 1)),
            (3, line("x", 2)),
            (4, line("c", 3)),
            (5, line("y", 4)),
        ];
        let found = corrections(&before, &corrected);
        assert_eq!(found, BTreeMap::from([(3, &before[1])]));
        let other_list = [(2, line("x", 1)), (3, line("y", 2))];
        assert!(corrections(&before, &other_list).is_empty());
        assert!(corrections(&[], &corrected).is_empty());
    }

    #[test]
    fn lines_are_kept_once_and_not_for_ever() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(FILE_NAME);
        assert_eq!(read(&path).0, []);
        let (old, new) = (line("old", 5), line("new", RETENTION_MS));
        append(&path, &[old.clone(), new.clone()]);
        assert_eq!(read(&path).0.len(), 2, "also if the upload is interrupted");
        append(&path, std::slice::from_ref(&new));
        merge(&path);
        assert_eq!(read(&path).0, [old, new.clone()]);
        let newest = line("newest", RETENTION_MS + 5);
        append(&path, std::slice::from_ref(&newest));
        merge(&path);
        assert_eq!(read(&path).0, [new, newest]);
        fs::write(&path, "[{").unwrap();
        assert!(read(&path).1.is_some());
    }
}
