//! The keys that all gateways of a cluster share and that are replaced while they run.
//!
//! Of each kind, the first key is used for everything new, and all are accepted. So a new key is accepted everywhere before
//! any gateway uses it, and an old one for as long as something depends on it. Which pepper is used is decided by the cluster
//! view instead, because all gateways must change together.

use hmac::Mac as _;
use quorate_link::{SealingKey, SealingSecret};
use quorate_proto::{
    admin::KeyFile,
    ids::{CitizenKey, SiteCode},
    pepper::{PepperName, Peppers},
};
use zeroize::Zeroizing;

use super::{
    Cards, Challenger, CitizenHasher, NationalId, Tokens, Vouchers, enrollment::EnrollmentCodes,
    mac,
};
use crate::{config::RotatingKeys, limits};

/// The replaceable keys that all gateways of a cluster share.
pub struct Keys {
    pub challenger: Challenger,
    pub tokens: Tokens,
    pub enrollment_codes: EnrollmentCodes,
    pub vouchers: Vouchers,
    pub cards: Cards,
    peppers: Vec<Pepper>,
    /// The first is published.
    sealing: Vec<SealingSecret>,
    token_names: Vec<String>,
    voucher_names: Vec<String>,
    card_names: Vec<String>,
}

/// What is derived from one pepper.
struct Pepper {
    name: PepperName,
    hasher: CitizenHasher,
    /// From which each site's key for paper lists is derived.
    paper_lists: Zeroizing<[u8; 32]>,
    /// Keys the digests of imported files.
    imports: mac::KeyedMac,
}

impl Pepper {
    fn keyed_digest(&self, plain: &[u8; 32]) -> [u8; 32] {
        let mac = self.imports.clone().chain_update(plain);
        mac.finalize().into_bytes().into()
    }
}

impl Keys {
    pub(crate) fn new(keys: &RotatingKeys, cluster_id: &str) -> Result<Keys, InvalidKeys> {
        check("token_keys", &keys.token_keys)?;
        check("sealing_keys", &keys.sealing_keys)?;
        if !keys.voucher_keys.is_empty() {
            check("voucher_keys", &keys.voucher_keys)?;
        }
        if !keys.card_keys.is_empty() {
            check("card_keys", &keys.card_keys)?;
        }
        check("pepper", &keys.peppers)?;
        let peppers = keys.peppers.iter().map(|pepper| Pepper {
            name: pepper_name(pepper),
            hasher: CitizenHasher::new(pepper),
            paper_lists: mac::derive(pepper, "quorate paper lists v1"),
            imports: mac::keyed(&mac::derive(pepper, "quorate imports v1")),
        });
        let sealing = keys.sealing_keys.iter();
        Ok(Keys {
            challenger: Challenger::new(&keys.token_keys, cluster_id),
            tokens: Tokens::new(&keys.token_keys, cluster_id),
            enrollment_codes: EnrollmentCodes::new(&keys.token_keys),
            sealing: sealing.map(|key| SealingSecret::from_bytes(key)).collect(),
            vouchers: Vouchers::new(&keys.voucher_keys),
            cards: Cards::new(&keys.card_keys),
            peppers: peppers.collect(),
            token_names: names(&keys.token_keys),
            voucher_names: names(&keys.voucher_keys),
            card_names: names(&keys.card_keys),
        })
    }

    /// In the order of the file.
    pub fn pepper_names(&self) -> impl Iterator<Item = PepperName> {
        self.peppers.iter().map(|pepper| pepper.name)
    }

    /// The pepper for a new cluster.
    pub fn first_pepper(&self) -> PepperName {
        self.peppers[0].name
    }

    pub fn has_pepper(&self, name: PepperName) -> bool {
        self.pepper_names().any(|own| own == name)
    }

    /// A pepper of the cluster that is not among these keys.
    pub(super) fn missing_pepper(&self, needed: Option<Peppers>) -> Option<PepperName> {
        needed?.names().find(|name| !self.has_pepper(*name))
    }

    /// The key of an ID under each pepper.
    pub(super) fn citizen_keys(&self, id: &NationalId) -> Vec<(PepperName, CitizenKey)> {
        let key = |pepper: &Pepper| (pepper.name, pepper.hasher.key(id));
        self.peppers.iter().map(key).collect()
    }

    /// The key from which the terminals of a site derive the request ids of paper lists; `None`: there is no such pepper.
    pub fn paper_list_key(&self, name: PepperName, site: &SiteCode) -> Option<Zeroizing<[u8; 32]>> {
        let pepper = self.peppers.iter().find(|pepper| pepper.name == name)?;
        Some(mac::derive(&pepper.paper_lists, site.as_str()))
    }

    /// The form in which the digest of an imported file is stored; `None`: there is no such pepper. Anybody could test IDs against the
    /// plain digest of a short file.
    pub fn keyed_digest(&self, name: PepperName, plain: &[u8; 32]) -> Option<[u8; 32]> {
        let pepper = self.peppers.iter().find(|pepper| pepper.name == name)?;
        Some(pepper.keyed_digest(plain))
    }

    /// Whether a stored digest is this one under any pepper. Releases up to 1.2.0 stored the plain digest.
    pub fn is_same_digest(&self, stored: &[u8; 32], plain: &[u8; 32]) -> bool {
        stored == plain
            || self
                .peppers
                .iter()
                .any(|pepper| pepper.keyed_digest(plain) == *stored)
    }

    /// The key to which new slips are sealed.
    pub fn published(&self) -> &SealingKey {
        self.sealing[0].public()
    }

    /// The secret half of the sealing key of this id.
    pub(crate) fn find_sealing(&self, id: &str) -> Option<&SealingSecret> {
        self.sealing
            .iter()
            .find(|secret| secret.public().id() == id)
    }

    /// The names of the keys in each file.
    pub fn files(&self) -> [KeyFile; 5] {
        let peppers = self.pepper_names().map(|name| name.to_string());
        let sealing = self.sealing.iter().map(|it| it.public().id().to_owned());
        [
            ("pepper", peppers.collect()),
            ("token-keys", self.token_names.clone()),
            ("voucher-keys", self.voucher_names.clone()),
            ("sealing-keys", sealing.collect()),
            ("card-keys", self.card_names.clone()),
        ]
        .map(|(file, names)| KeyFile {
            file: file.to_owned(),
            names,
        })
    }

    /// Logs the names of the keys, so that operators can compare gateways.
    pub(crate) fn log(&self) {
        let [peppers, token_keys, voucher_keys, sealing_keys, card_keys] =
            self.files().map(|file| file.names.join(","));
        tracing::info!(
            peppers,
            token_keys,
            voucher_keys,
            sealing_keys,
            card_keys,
            "keys in use"
        );
    }
}

/// A list of [`RotatingKeys`] is empty, too long, or has a key twice.
#[derive(Debug, thiserror::Error)]
#[error("{field} {}", Self::WHY)]
pub struct InvalidKeys {
    /// The name of the list.
    pub field: &'static str,
}

impl InvalidKeys {
    /// What the list must be.
    pub const WHY: &str = "must hold 1 to 8 keys, and none twice";
}

fn check(field: &'static str, keys: &[Zeroizing<[u8; 32]>]) -> Result<(), InvalidKeys> {
    let twice = (1..keys.len()).any(|index| keys[..index].contains(&keys[index]));
    match (1..=limits::KEYS_MAX).contains(&keys.len()) && !twice {
        true => Ok(()),
        false => Err(InvalidKeys { field }),
    }
}

/// The name of a pepper in the cluster view, in backups and in the log.
#[must_use]
pub fn pepper_name(pepper: &[u8; 32]) -> PepperName {
    PepperName(name(pepper))
}

fn names(keys: &[Zeroizing<[u8; 32]>]) -> Vec<String> {
    keys.iter().map(|key| key_name(key)).collect()
}

/// The name of a token key, a voucher key, a card key or a pepper, as the log and `ListKeys` show it.
#[must_use]
pub fn key_name(key: &[u8; 32]) -> String {
    format!("{:016x}", name(key))
}

/// A name for a secret key, from which the key cannot be found out.
fn name(key: &[u8; 32]) -> u64 {
    let digest = mac::derive(key, "quorate key name v1");
    u64::from_be_bytes(std::array::from_fn(|index| digest[index]))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn keys(token: &[u8], sealing: &[u8]) -> Result<Keys, InvalidKeys> {
        let keys = |bytes: &[u8]| bytes.iter().map(|byte| [*byte; 32].into()).collect();
        let keys = RotatingKeys {
            peppers: keys(&[1]),
            voucher_keys: keys(&[1]),
            card_keys: Vec::new(),
            token_keys: keys(token),
            sealing_keys: keys(sealing),
        };
        Keys::new(&keys, "demo")
    }

    #[test]
    fn the_first_sealing_key_is_published_and_all_are_found() {
        let keys = keys(&[1], &[1, 2]).unwrap();
        let sealing = |byte| SealingSecret::from_bytes(&[byte; 32]).public().clone();
        assert_eq!(*keys.published(), sealing(1));
        assert!(keys.find_sealing(sealing(2).id()).is_some());
        assert!(keys.find_sealing(sealing(3).id()).is_none());
    }

    #[test]
    fn a_stored_digest_is_recognised_under_every_pepper_and_without_one() {
        let with_peppers = |bytes: &[u8]| {
            let keys = RotatingKeys {
                peppers: bytes.iter().map(|byte| [*byte; 32].into()).collect(),
                voucher_keys: Vec::new(),
                card_keys: Vec::new(),
                token_keys: vec![[1; 32].into()],
                sealing_keys: vec![[1; 32].into()],
            };
            Keys::new(&keys, "demo").unwrap()
        };
        let (before, plain) = (with_peppers(&[1]), [9; 32]);
        let stored = before.keyed_digest(before.first_pepper(), &plain).unwrap();
        let during = with_peppers(&[2, 1]);
        assert!(during.is_same_digest(&stored, &plain) && during.is_same_digest(&plain, &plain));
        assert!(!during.is_same_digest(&stored, &[8; 32]));
        assert!(!with_peppers(&[2]).is_same_digest(&stored, &plain));
    }

    #[test]
    fn there_are_one_to_eight_different_keys_of_each_kind() {
        let eight: Vec<u8> = (1..=8).collect();
        assert!(keys(&eight, &eight).is_ok());
        let nine: Vec<u8> = (1..=9).collect();
        for wrong in [&[][..], &[1, 2, 1], &nine] {
            let in_token_keys = keys(wrong, &[1]).err().unwrap().to_string();
            assert!(in_token_keys.starts_with("token_keys"), "{in_token_keys}");
            let in_sealing_keys = keys(&[1], wrong).err().unwrap().to_string();
            assert!(in_sealing_keys.starts_with("sealing_keys"));
        }
    }
}
