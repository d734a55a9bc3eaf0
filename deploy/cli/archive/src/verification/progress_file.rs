//! The file from which a verification is continued.
//!
//! It has a first line, the parts that a gateway sent as length-delimited requests, and the SHA-256 of these.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    path::PathBuf,
};

use prost::Message as _;
use quorate_common::{exit::Failure, files};
use quorate_proto::admin::RunVerificationRequest;
use sha2::{Digest as _, Sha256};

const FIRST_LINE: &[u8] = b"quorate verification 1\n";

/// The path that the operator named. A file with other content is never replaced.
pub struct ProgressFile(PathBuf);

impl ProgressFile {
    /// Neither reads nor creates the file.
    pub const fn new(path: PathBuf) -> Self {
        Self(path)
    }

    /// The saved parts; none if the file is missing or empty.
    pub fn read(&self) -> Result<Vec<RunVerificationRequest>, Failure> {
        let refused = |why: &str| Failure::usage(format!("{}: {why}", self.0.display()));
        match self.content() {
            Ok(content) if content.is_empty() => Ok(Vec::new()),
            Ok(content) => match content.strip_prefix(FIRST_LINE).map(decode) {
                Some(Some(parts)) => Ok(parts),
                Some(None) => Err(refused("the saved verification is damaged")
                    .next("remove the file to start again")),
                None => Err(refused("this is not the progress of a verification")
                    .next("name another file; this one was not changed")),
            },
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(refused(&error.to_string())),
        }
    }

    /// Replaces the file whole.
    pub fn write(&self, parts: &[RunVerificationRequest]) -> Result<(), Failure> {
        let mut content = FIRST_LINE.to_vec();
        for part in parts {
            content.extend(part.encode_length_delimited_to_vec());
        }
        let checksum = Sha256::digest(&content[FIRST_LINE.len()..]);
        content.extend_from_slice(&checksum);
        files::replace(&self.0, &content)
    }

    /// Deletes the file, if it exists.
    pub fn remove(self) -> Result<(), Failure> {
        match fs::remove_file(&self.0) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let why = format!("cannot remove {}: {error}", self.0.display());
                Err(Failure::unexpected(why))
            }
            _ => Ok(()),
        }
    }

    /// Of a file that starts with another line, only the start.
    fn content(&self) -> io::Result<Vec<u8>> {
        if !fs::metadata(&self.0)?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        let (mut file, mut content) = (File::open(&self.0)?, Vec::new());
        let mut start = (&mut file).take(FIRST_LINE.len() as u64);
        start.read_to_end(&mut content)?;
        if content == FIRST_LINE {
            file.read_to_end(&mut content)?;
        }
        Ok(content)
    }
}

fn decode(content: &[u8]) -> Option<Vec<RunVerificationRequest>> {
    let (mut rest, checksum) = content.split_last_chunk::<32>()?;
    if Sha256::digest(rest)[..] != checksum[..] {
        return None;
    }
    let mut parts = Vec::new();
    while !rest.is_empty() {
        parts.push(RunVerificationRequest::decode_length_delimited(&mut rest).ok()?);
    }
    Some(parts)
}
