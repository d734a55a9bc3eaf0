//! Encryption of files with XChaCha20-Poly1305.
//!
//! ```text
//! "QBACKUP1" ‖ id of the key (8) ‖ nonce (24) ‖ ciphertext ‖ tag (16)
//! ```
//! The nonce is an HMAC of the content, under a key of its own. Equal contents therefore give equal files, which is how
//! unchanged ones are recognised, and no nonce is used for two contents. The kind of the file is authenticated with it,
//! and the name of a data file contains its nonce: no file can take the place of another one.
//!
//! An archive may have several keys. The first one seals, and a file's heading says which one opens it.

use std::{fmt, iter};

use chacha20poly1305::{
    KeyInit as _, XChaCha20Poly1305,
    aead::{Aead as _, Payload},
};
use data_encoding::HEXLOWER;
use hmac::{Hmac, Mac as _};
use minicbor::{Decode, Encode};
use sha2::Sha256;
use zeroize::Zeroizing;

const HEADING: &[u8; 8] = b"QBACKUP1";

pub(crate) const NONCE_BYTES: usize = 24;

/// What a file is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Rows of a shard.
    Data,
    /// The contents of a backup.
    Manifest,
    /// The data files that a prune is deleting.
    Notice,
    /// Where the log of a backup begins.
    LogStart,
    /// A segment of the log.
    Segment,
    /// A part of the temporary file of a restore.
    Spool,
    /// The names of a cluster's keys.
    KeyNames,
    /// To which cluster an operator has given the archive.
    HandOver,
}

impl Kind {
    const fn label(self) -> &'static [u8] {
        match self {
            Self::Data => b"data",
            Self::Manifest => b"manifest",
            Self::Notice => b"notice",
            Self::LogStart => b"log start",
            Self::Segment => b"segment",
            Self::Spool => b"spool",
            Self::KeyNames => b"key names",
            Self::HandOver => b"hand-over",
        }
    }
}

/// Identifies the content of a file.
#[derive(Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub(crate) struct ContentId(#[cbor(n(0), with = "minicbor::bytes")] [u8; NONCE_BYTES]);

impl ContentId {
    pub(crate) const fn bytes(&self) -> &[u8; NONCE_BYTES] {
        &self.0
    }
}

/// 48 hexadecimal digits.
impl fmt::Display for ContentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&HEXLOWER.encode_display(&self.0), f)
    }
}

impl fmt::Debug for ContentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Why a file cannot be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpenError {
    /// It names this key, which is not among ours.
    WrongKey(KeyName),
    Damaged,
}

/// Names a key without revealing it. Every file begins with the name of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyName([u8; 8]);

impl KeyName {
    /// The name of this key.
    #[must_use]
    pub fn of(key: &[u8; 32]) -> Self {
        let [a, b, c, d, e, f, g, h, ..] = *derive(key, b"id");
        Self([a, b, c, d, e, f, g, h])
    }

    /// The key that a file names; `None`: it has no heading. It is authentic only if the file opens.
    pub(crate) fn in_file(file: &[u8]) -> Option<Self> {
        file.strip_prefix(HEADING)?.first_chunk().copied().map(Self)
    }
}

/// 16 hexadecimal digits.
impl fmt::Display for KeyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&HEXLOWER.encode_display(&self.0), f)
    }
}

/// The keys of an archive.
pub(crate) struct BackupKey {
    /// Of the key that seals.
    name: KeyName,
    cipher: XChaCha20Poly1305,
    nonces: Zeroizing<[u8; 32]>,
    /// The keys that only open.
    others: Vec<Self>,
}

impl BackupKey {
    pub(crate) fn new(key: &[u8; 32]) -> Self {
        Self {
            name: KeyName::of(key),
            cipher: XChaCha20Poly1305::new((&*derive(key, b"encryption")).into()),
            nonces: derive(key, b"nonces"),
            others: Vec::new(),
        }
    }

    /// Adds a key that only opens.
    pub(crate) fn add(&mut self, key: &[u8; 32]) {
        self.others.push(Self::new(key));
    }

    /// The name of the key that seals.
    pub(crate) const fn name(&self) -> KeyName {
        self.name
    }

    /// The file with this content, and what identifies it.
    pub(crate) fn seal(&self, kind: Kind, content: &[u8]) -> (ContentId, Vec<u8>) {
        let digest = mac(&self.nonces, &[kind.label(), &[0], content]);
        let mut nonce = [0; NONCE_BYTES];
        nonce.copy_from_slice(&digest[..NONCE_BYTES]);
        let payload = Payload {
            msg: content,
            aad: kind.label(),
        };
        let sealed = self.cipher.encrypt(&nonce.into(), payload);
        let sealed = sealed.expect("the content is far below the cipher's limit of 256 GiB");
        let file = [HEADING, &self.name.0[..], &nonce, &sealed].concat();
        (ContentId(nonce), file)
    }

    /// The content of a file, and what identifies it.
    pub(crate) fn open(&self, kind: Kind, file: &[u8]) -> Result<(ContentId, Vec<u8>), OpenError> {
        let parts = file.strip_prefix(HEADING).and_then(|rest| {
            let (id, rest) = rest.split_first_chunk::<8>()?;
            let (nonce, sealed) = rest.split_first_chunk::<NONCE_BYTES>()?;
            Some((id, nonce, sealed))
        });
        let (id, nonce, sealed) = parts.ok_or(OpenError::Damaged)?;
        let name = KeyName(*id);
        let key = iter::once(self)
            .chain(&self.others)
            .find(|it| it.name == name);
        let key = key.ok_or(OpenError::WrongKey(name))?;
        let payload = Payload {
            msg: sealed,
            aad: kind.label(),
        };
        let opened = key.cipher.decrypt(&(*nonce).into(), payload);
        let content = opened.map_err(|_| OpenError::Damaged)?;
        Ok((ContentId(*nonce), content))
    }
}

fn derive(key: &[u8; 32], purpose: &[u8]) -> Zeroizing<[u8; 32]> {
    mac(key, &[b"quorate backup v1 ", purpose])
}

/// HMAC-SHA256 over the parts. The key is padded with zeros to the block size, as in RFC 2104.
fn mac(key: &[u8; 32], parts: &[&[u8]]) -> Zeroizing<[u8; 32]> {
    let mut block = Zeroizing::new([0; 64]);
    block[..32].copy_from_slice(key);
    let mut mac = <Hmac<Sha256> as hmac::KeyInit>::new((&*block).into());
    parts.iter().for_each(|part| mac.update(part));
    Zeroizing::new(mac.finalize().into_bytes().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_changed_or_missing_byte_is_found() {
        let key = BackupKey::new(&[7; 32]);
        let (id, file) = key.seal(Kind::Data, b"some rows");
        assert_eq!(key.open(Kind::Data, &file), Ok((id, b"some rows".to_vec())));
        for at in 0..file.len() {
            let mut changed = file.clone();
            changed[at] ^= 1;
            assert!(key.open(Kind::Data, &changed).is_err(), "byte {at}");
            assert!(key.open(Kind::Data, &file[..at]).is_err(), "{at} bytes");
        }
        let longer = [&file[..], &[0]].concat();
        assert_eq!(key.open(Kind::Data, &longer), Err(OpenError::Damaged));
        assert_eq!(key.open(Kind::Manifest, &file), Err(OpenError::Damaged));
    }

    #[test]
    fn another_key_is_told_from_damage() {
        let (_, file) = BackupKey::new(&[7; 32]).seal(Kind::Data, b"some rows");
        let other = BackupKey::new(&[8; 32]);
        let missing = OpenError::WrongKey(KeyName::of(&[7; 32]));
        assert_eq!(other.open(Kind::Data, &file), Err(missing));
    }

    #[test]
    fn equal_contents_of_one_kind_give_equal_files() {
        let key = BackupKey::new(&[7; 32]);
        let file = key.seal(Kind::Data, b"some rows");
        assert_eq!(key.seal(Kind::Data, b"some rows"), file);
        assert_ne!(key.seal(Kind::Data, b"other rows").0, file.0);
        assert_ne!(key.seal(Kind::Manifest, b"some rows").0, file.0);
        let rows = file.1.windows(9).any(|bytes| bytes == b"some rows");
        assert!(!rows, "the content is readable");
    }
}
