//! HMAC-SHA256 under a 32-byte key.

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;
use zeroize::Zeroizing;

/// An HMAC with a key and no input yet. Cloning it is cheaper than setting the key again.
pub(crate) type KeyedMac = Hmac<Sha256>;

/// An HMAC with this key. The key is padded with zeros to the block size, as in RFC 2104, so this cannot fail.
pub(crate) fn keyed(key: &[u8; 32]) -> KeyedMac {
    let mut block = Zeroizing::new([0; 64]);
    block[..32].copy_from_slice(key);
    Hmac::new((&*block).into())
}

/// Derives a key for one purpose.
pub(crate) fn derive(key: &[u8; 32], purpose: &str) -> Zeroizing<[u8; 32]> {
    let mut mac = keyed(key);
    mac.update(purpose.as_bytes());
    Zeroizing::new(mac.finalize().into_bytes().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 4231, test case 1. Its key is padded to 32 bytes, which does not change the result.
    #[test]
    fn the_published_test_vector_matches() {
        let mut key = [0; 32];
        key[..20].fill(0x0b);
        let mut mac = keyed(&key);
        mac.update(b"Hi There");
        let tag = mac.finalize().into_bytes();
        assert_eq!(tag[..4], [0xb0, 0x34, 0x4c, 0x61]);
        assert_eq!(tag[28..], [0x2e, 0x32, 0xcf, 0xf7]);
    }

    #[test]
    fn each_purpose_has_its_own_key() {
        assert_ne!(*derive(&[1; 32], "a"), *derive(&[1; 32], "b"));
        assert_ne!(*derive(&[1; 32], "a"), *derive(&[2; 32], "a"));
    }
}
