//! Where the events of the feed go, and the cursor that says how far they have come.
//!
//! Invariant: events are synced before their cursor is. A file can therefore be ahead of its cursor after a crash, never behind it.
//! What it has beyond the cursor is not written again.

use std::{
    collections::HashSet,
    fs::{self, File, TryLockError},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Write as _},
    path::{Path, PathBuf},
};

use quorate_common::{
    exit::Failure,
    files::{self, cannot_read, cannot_write},
    ui::{
        json,
        output::{Output, counted},
    },
};
use quorate_proto::v1::ReadFeedResponse;
use serde::{Deserialize, Serialize};

/// What a file may have beyond its cursor, bytes: many pages. With more, the cursor is that of another file.
const AHEAD_BYTES_MAX: u64 = 64 << 20;

/// The longest line that is read, bytes. An event has about 500.
const LINE_BYTES_MAX: u64 = 1 << 20;

/// The content of a cursor file.
#[derive(Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Progress {
    cursor: String,
    /// The length of the file of events at that point.
    bytes: u64,
}

/// A line of the file, as far as resuming needs it.
#[derive(Deserialize)]
struct Line {
    id: String,
}

pub(super) struct Sink {
    /// `None`: the standard output.
    out: Option<PathBuf>,
    /// `None`: the cursor is not kept.
    progress_file: Option<PathBuf>,
    progress: Progress,
    /// The [`fingerprint`] of each event that the file has beyond the cursor.
    ahead: HashSet<[u64; 2]>,
    _lock: Option<File>,
}

impl Sink {
    pub(super) fn open(out: Option<PathBuf>, cursor: Option<PathBuf>) -> Result<Self, Failure> {
        let progress_file = cursor.or_else(|| Some(out.as_ref()?.with_added_extension("cursor")));
        if progress_file.is_some() && progress_file == out {
            return Err(Failure::usage("the events and the cursor need a file each"));
        }
        let lock = progress_file.as_deref().map(lock).transpose()?;
        let progress = progress_file.as_deref().map(read_progress).transpose()?;
        let progress = progress.unwrap_or_default();
        let ahead = out.as_deref().map(|out| recover(out, progress.bytes));
        Ok(Self {
            ahead: ahead.transpose()?.unwrap_or_default(),
            out,
            progress_file,
            progress,
            _lock: lock,
        })
    }

    pub(super) fn cursor(&self) -> &str {
        &self.progress.cursor
    }

    /// Stores the events of a page, and then its cursor. Returns how many were new; `None`: the reader has closed the pipe.
    pub(super) fn store(&mut self, page: &ReadFeedResponse) -> Result<Option<usize>, Failure> {
        let new = page
            .events
            .iter()
            .filter(|it| !self.ahead.remove(&fingerprint(&it.id)));
        let lines: Vec<String> = new.map(|event| json::text(event) + "\n").collect();
        if !page.has_more && page.shards_unavailable.is_empty() {
            // The rest has left the feed meanwhile.
            self.ahead = HashSet::new();
        }
        if lines.is_empty() && page.cursor == self.progress.cursor {
            return Ok(Some(0));
        }
        let text = lines.concat();
        if let Some(out) = self.out.clone() {
            self.append(&out, &text)?;
        } else {
            let mut stdout = io::stdout();
            match stdout
                .write_all(text.as_bytes())
                .and_then(|()| stdout.flush())
            {
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(None),
                written => written
                    .map_err(|error| Failure::unexpected(format!("cannot print: {error}")))?,
            }
        }
        self.progress.cursor.clone_from(&page.cursor);
        self.save()?;
        Ok(Some(lines.len()))
    }

    /// Says what was written to a file.
    pub(super) fn report(&self, events: usize, output: Output) -> Result<(), Failure> {
        let Some(out) = &self.out else {
            return Ok(());
        };
        let summary = serde_json::json!({ "events": events, "file": out });
        output.print(&summary, |_| {
            format!("added {} to {}", counted(events, "event"), out.display())
        })
    }

    /// The file is opened for each page, so it can be moved away at any time.
    fn append(&mut self, out: &Path, text: &str) -> Result<(), Failure> {
        let failed = |error| cannot_write(out, &error);
        let mut file = File::options()
            .create(true)
            .append(true)
            .open(out)
            .map_err(failed)?;
        let bytes = file.metadata().map_err(failed)?.len();
        check_length(out, bytes, self.progress.bytes)?;
        if bytes == 0 {
            // It is a new file. Its name must be durable before a cursor says that it has events.
            let directory = out.parent().filter(|it| !it.as_os_str().is_empty());
            File::open(directory.unwrap_or(Path::new(".")))
                .and_then(|it| it.sync_all())
                .map_err(failed)?;
            self.progress.bytes = bytes;
            self.save()?;
        }
        file.write_all(text.as_bytes())
            .and_then(|()| file.sync_data())
            .map_err(failed)?;
        // Events that the cursor has yet to reach must be found again after another crash.
        if self.ahead.is_empty() {
            self.progress.bytes = bytes + text.len() as u64;
        }
        Ok(())
    }

    fn save(&self) -> Result<(), Failure> {
        let Some(path) = &self.progress_file else {
            return Ok(());
        };
        let text = serde_json::to_string(&self.progress).expect("a text and a number are JSON");
        files::replace(path, (text + "\n").as_bytes())
    }
}

/// Keeps a second reader away from a cursor. The cursor's own file is replaced with each page, so it cannot hold the lock.
fn lock(progress_file: &Path) -> Result<File, Failure> {
    let path = progress_file.with_added_extension("lock");
    let file = File::create(&path).map_err(|error| cannot_write(&path, &error))?;
    if matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
        let what = format!(
            "another command is reading the feed with {}",
            progress_file.display()
        );
        return Err(Failure::usage(what).next("give each reader files of its own"));
    }
    Ok(file)
}

fn read_progress(path: &Path) -> Result<Progress, Failure> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Progress::default()),
        Err(error) => Err(cannot_read(path, &error)),
        Ok(bytes) => serde_json::from_slice(&bytes).map_err(|_| {
            Failure::usage(format!("{} is not a cursor of the feed", path.display()))
                .next("name another file; without a cursor, the feed is read from its oldest event")
        }),
    }
}

/// An empty file follows one that was moved away. Any other that is shorter than its cursor says is cut off, or is another file.
fn check_length(out: &Path, bytes: u64, expected_bytes: u64) -> Result<(), Failure> {
    if (1..expected_bytes).contains(&bytes) {
        let what = format!(
            "{} has {bytes} bytes, but its cursor is at {expected_bytes}",
            out.display()
        );
        return Err(Failure::usage(what)
            .next("name a new file; to fill an older copy again, delete its cursor"));
    }
    Ok(())
}

/// Returns the fingerprints of the events after so many bytes, and removes a last line that a crash has cut off.
fn recover(out: &Path, bytes: u64) -> Result<HashSet<[u64; 2]>, Failure> {
    let mut file = match File::options().read(true).write(true).open(out) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(HashSet::new()),
        opened => opened.map_err(|error| cannot_write(out, &error))?,
    };
    let metadata = file.metadata().map_err(|error| cannot_read(out, &error))?;
    check_length(out, metadata.len(), bytes)?;
    // A new cursor stays at 0 until it has caught up with the file, which may have any length.
    if bytes > 0 && metadata.len().saturating_sub(bytes) >= AHEAD_BYTES_MAX {
        return Err(unaccounted(out));
    }
    file.seek(SeekFrom::Start(bytes))
        .map_err(|error| cannot_read(out, &error))?;
    let (mut reader, mut line) = (BufReader::new(&file), Vec::new());
    let (mut events, mut whole_bytes) = (HashSet::new(), bytes);
    loop {
        line.clear();
        let read = reader
            .by_ref()
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line);
        read.map_err(|error| cannot_read(out, &error))?;
        if !line.ends_with(b"\n") {
            break;
        }
        let Line { id } = serde_json::from_slice(&line).map_err(|_| unaccounted(out))?;
        events.insert(fingerprint(&id));
        whole_bytes += line.len() as u64;
    }
    let starts_as_event = line
        .iter()
        .zip(b"{\"id\":\"")
        .all(|(found, expected)| found == expected);
    if !starts_as_event || line.len() as u64 == LINE_BYTES_MAX {
        return Err(unaccounted(out));
    }
    if !line.is_empty() {
        file.set_len(whole_bytes)
            .map_err(|error| cannot_write(out, &error))?;
    }
    Ok(events)
}

/// 128 bits that stand for an event's id, in a quarter of the memory. A file without a cursor may have millions of events.
fn fingerprint(id: &str) -> [u64; 2] {
    [0_u8, 1].map(|half| {
        let mut hasher = DefaultHasher::new();
        (half, id).hash(&mut hasher);
        hasher.finish()
    })
}

fn unaccounted(out: &Path) -> Failure {
    let what = format!(
        "{} has content that its cursor does not account for",
        out.display()
    );
    Failure::usage(what).next("name a new file, or the cursor that belongs to this one")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::v1::FeedEvent;

    use super::*;

    /// With one event for each letter. The letters are also its cursor.
    fn page(letters: &str) -> ReadFeedResponse {
        let event = |id: char| FeedEvent {
            id: id.to_string(),
            ..FeedEvent::default()
        };
        ReadFeedResponse {
            events: letters.chars().map(event).collect(),
            cursor: letters.to_owned(),
            has_more: true,
            ..ReadFeedResponse::default()
        }
    }

    fn ids(out: &Path) -> String {
        let text = fs::read_to_string(out).unwrap();
        let id = |line| serde_json::from_str::<Line>(line).unwrap().id;
        text.lines().map(id).collect()
    }

    #[test]
    fn a_crash_at_any_byte_neither_loses_nor_repeats_an_event() {
        let dir = tempfile::tempdir().unwrap();
        let (out, cursor) = (
            dir.path().join("feed.jsonl"),
            dir.path().join("feed.jsonl.cursor"),
        );
        let open = || Sink::open(Some(out.clone()), None).unwrap();
        open().store(&page("ab")).unwrap();
        let (first, progress) = (fs::read(&out).unwrap(), fs::read(&cursor).unwrap());
        open().store(&page("cd")).unwrap();
        let all = fs::read(&out).unwrap();
        for length in (first.len()..=all.len())
            .rev()
            .step_by(37)
            .chain([first.len() + 1])
        {
            fs::write(&out, &all[..length]).unwrap();
            fs::write(&cursor, &progress).unwrap();
            assert_eq!(open().cursor(), "ab");
            // The shard of `d` answers only after another restart.
            open().store(&page("ce")).unwrap();
            open().store(&page("d")).unwrap();
            let mut found: Vec<_> = ids(&out).chars().collect();
            found.sort_unstable();
            assert_eq!(String::from_iter(found), "abcde", "{length}");
        }
    }

    #[test]
    fn a_file_that_was_moved_away_is_continued_in_a_new_one() {
        let dir = tempfile::tempdir().unwrap();
        let (out, moved) = (
            dir.path().join("feed.jsonl"),
            dir.path().join("monday.jsonl"),
        );
        let mut sink = Sink::open(Some(out.clone()), None).unwrap();
        sink.store(&page("abc")).unwrap();
        fs::rename(&out, &moved).unwrap();
        sink.store(&page("d")).unwrap();
        assert!(
            Sink::open(Some(out.clone()), None).is_err(),
            "a second reader"
        );
        drop(sink);
        Sink::open(Some(out.clone()), None)
            .unwrap()
            .store(&page("e"))
            .unwrap();
        assert_eq!([ids(&moved), ids(&out)], ["abc", "de"]);
    }

    #[test]
    fn an_older_copy_is_refused_until_its_cursor_is_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let out = dir.path().join("feed.jsonl");
        let open = || Sink::open(Some(out.clone()), None);
        open().unwrap().store(&page("abc")).unwrap();
        let all = fs::read(&out).unwrap();
        fs::write(&out, &all[..all.len() / 2]).unwrap();
        assert!(open().err().unwrap().what.contains("but its cursor is at"));
        fs::remove_file(out.with_added_extension("cursor")).unwrap();
        open().unwrap().store(&page("abc")).unwrap();
        assert_eq!(ids(&out), "abc");
    }

    #[test]
    fn a_long_file_is_continued_without_its_cursor_but_not_with_that_of_another() {
        let dir = tempfile::tempdir().unwrap();
        let out = dir.path().join("feed.jsonl");
        let open = || Sink::open(Some(out.clone()), None);
        open().unwrap().store(&page("a")).unwrap();
        let old = format!("{{\"id\":\"\",\"note\":\"{}\"}}\n", "x".repeat(1 << 16));
        let text =
            fs::read_to_string(&out).unwrap() + &old.repeat((AHEAD_BYTES_MAX >> 16) as usize);
        fs::write(&out, text + "{\"id\":\"b\"}\n{\"id").unwrap();
        assert!(open().err().unwrap().what.contains("does not account for"));
        fs::remove_file(out.with_added_extension("cursor")).unwrap();
        // It is interrupted before it has caught up.
        open().unwrap().store(&page("a")).unwrap();
        open().unwrap().store(&page("bc")).unwrap();
        assert_eq!(ids(&out), "abc");
    }

    #[test]
    fn another_file_is_refused_and_stays_as_it_is() {
        let dir = tempfile::tempdir().unwrap();
        let out = dir.path().join("notes.txt");
        for content in ["site,sold\n1,2\n", "one line without an end"] {
            fs::write(&out, content).unwrap();
            let failure = Sink::open(Some(out.clone()), None).err().unwrap();
            assert!(failure.what.contains("does not account for"), "{failure}");
            assert_eq!(fs::read_to_string(&out).unwrap(), content);
        }
    }
}
