//! The lines of paper lists that this terminal has uploaded, in a file beside its journal.
//!
//! They show that a line is uploaded again after a correction. If the ID was corrected, nothing else does: for the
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
use quorate_tables::paper_list::Line;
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
    /// As `program/product`. Earlier releases have not noted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) product: Option<String>,
    /// The same for the lines that were first uploaded in one file, or added to it later. Earlier releases have not noted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) list: Option<String>,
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
        let (program, product) = (sale.sale.program, sale.sale.product);
        Self {
            request_id: sale.request_id.to_string(),
            sold_at_ms: sale.sold_at_ms,
            quantity: sale.sale.quantity,
            product: product.map(|product| format!("{program}/{product}")),
            list: None,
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
    // A line stays with its first list, so that the lines that were removed from that list are still found.
    let mut lists = BTreeMap::new();
    for line in &mut lines {
        let first = lists.entry(line.request_id.clone());
        line.list = first.or_insert_with(|| line.list.take()).clone();
    }
    // A line of an undone basket may have been recorded again in another sale.
    let mut known = BTreeSet::new();
    lines.reverse();
    lines.retain(|line| known.insert(line.request_id.clone()));
    lines.reverse();
    (lines, error)
}

/// What the new ones of these lines get as their [`UploadedLine::list`]: that of a line that was uploaded before, or else a new name.
pub(super) fn list_of(before: &[UploadedLine], lines: &[Line]) -> Option<String> {
    let ids: BTreeSet<_> = lines
        .iter()
        .map(|it| it.sale.request_id.to_string())
        .collect();
    let known = before.iter().find(|old| ids.contains(&old.request_id));
    known.map_or_else(|| ids.first().cloned(), |old| old.list.clone())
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn line(request_id: &str, sold_at_ms: i64) -> UploadedLine {
        UploadedLine {
            request_id: request_id.to_owned(),
            sold_at_ms,
            quantity: 1,
            product: None,
            list: None,
            settles: None,
            basket: None,
        }
    }

    #[test]
    fn lines_are_kept_once_and_not_for_ever() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(FILE_NAME);
        assert_eq!(read(&path).0, []);
        let (old, new) = (line("old", 5), line("new", RETENTION_MS));
        append(&path, &[old.clone(), new.clone()]);
        assert_eq!(read(&path).0.len(), 2, "also if the upload is interrupted");
        let list = Some("a later list".to_owned());
        append(
            &path,
            &[UploadedLine {
                list,
                ..new.clone()
            }],
        );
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
