//! Sites and their devices.

use derive_more::Display;
use minicbor::{Decode, Encode};

use crate::{
    encoding::{added, field},
    fleet::SiteCodes,
    ids::{DeviceId, ProductId, RingPosition, SiteCode, SiteType, text::Inline},
    limits,
    sale::Window,
    stock::StockRecord,
};

/// Name and place of a site.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct SiteProfile {
    /// Code of the site.
    #[n(0)]
    pub code: SiteCode,
    /// Name on the sign.
    #[cbor(n(1), decode_with = "field::text::<_, {limits::SITE_TEXT_BYTES_MAX}>")]
    pub name: String,
    /// Postal address.
    #[cbor(n(2), decode_with = "field::text::<_, {limits::SITE_TEXT_BYTES_MAX}>")]
    pub address: String,
    /// Pharmacy, post office, mart, …
    #[n(3)]
    pub site_type: SiteType,
    /// Province or metropolitan city.
    #[n(4)]
    pub region: Region,
    /// Where on the map, if known.
    #[n(5)]
    pub coordinates: Option<Coordinates>,
}

/// A point on the map, WGS 84 degrees. Invariant: latitude -90 to 90, longitude -180 to 180.
#[derive(Clone, Copy, Debug, PartialEq, Encode)]
pub struct Coordinates {
    #[n(0)]
    latitude: f64,
    #[n(1)]
    longitude: f64,
}

impl Coordinates {
    /// The point, if there is one with these degrees.
    #[must_use]
    pub fn new(latitude: f64, longitude: f64) -> Option<Self> {
        let inside = (-90.0..=90.0).contains(&latitude) && (-180.0..=180.0).contains(&longitude);
        inside.then_some(Self {
            latitude,
            longitude,
        })
    }

    /// Degrees north.
    #[must_use]
    pub const fn latitude(self) -> f64 {
        self.latitude
    }

    /// Degrees east.
    #[must_use]
    pub const fn longitude(self) -> f64 {
        self.longitude
    }
}

impl<'b, C> Decode<'b, C> for Coordinates {
    fn decode(d: &mut minicbor::Decoder<'b>, ctx: &mut C) -> Result<Self, minicbor::decode::Error> {
        let [latitude, longitude] = <[f64; 2]>::decode(d, ctx)?;
        Self::new(latitude, longitude)
            .ok_or_else(|| minicbor::decode::Error::message("coordinates are not on the map"))
    }
}

/// Everything a shard stores about a site, except its stock.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct SiteRecord {
    /// Name and place.
    #[n(0)]
    pub profile: SiteProfile,
    /// Every key that was ever enrolled, in the order of enrolment. A device that was replaced is listed once for each of
    /// its keys, of which at most one is not revoked.
    #[n(1)]
    pub devices: Vec<Device>,
    /// Whether its sales are denied.
    #[n(2)]
    pub suspended: bool,
    /// A line for the public; empty: none.
    #[cbor(n(3), decode_with = "field::text::<_, {limits::STOCK_TEXT_BYTES_MAX}>")]
    pub notice: String,
    /// Last change of profile, suspension or notice, Unix milliseconds.
    #[cbor(n(4), decode_with = "field::time_ms")]
    pub updated_at_ms: i64,
    /// Whether it is closed for good: suspended, and no longer shown to the public.
    #[n(5)]
    pub closed: bool,
    /// When it was suspended, oldest first: the last [`limits::SUSPENSIONS_KEPT_MAX`] that began or ended under cluster
    /// version 6 or later. One that lasts ends at `i64::MAX`.
    #[cbor(n(6), with = "added", has_nil)]
    pub suspensions: Vec<Window>,
    /// `None`: no enrolment code was issued or withdrawn under cluster version 6 or later.
    #[n(7)]
    pub codes: Option<SiteCodes>,
}

impl SiteRecord {
    /// A site of which only the profile is known.
    #[must_use]
    pub fn new(profile: SiteProfile) -> Self {
        Self {
            profile,
            devices: Vec::new(),
            suspended: false,
            notice: String::new(),
            updated_at_ms: 0,
            closed: false,
            suspensions: Vec::new(),
            codes: None,
        }
    }

    /// The device of that id with the key that it may use; `None` if it has none or was revoked.
    #[must_use]
    pub fn device(&self, id: DeviceId) -> Option<&Device> {
        let mut usable = self.devices.iter().filter(|it| it.revoked.is_none());
        usable.find(|device| device.device_id == id)
    }

    /// The revoked keys of the device of that id, the latest last.
    pub fn revoked(&self, id: DeviceId) -> impl Iterator<Item = &Device> {
        let revoked = self.devices.iter().filter(|it| it.revoked.is_some());
        revoked.filter(move |device| device.device_id == id)
    }
}

/// An enrolled device and one of its keys.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Device {
    /// The device, unique within its site.
    #[n(0)]
    pub device_id: DeviceId,
    /// Ed25519 public key.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub public_key: [u8; 32],
    /// Unix milliseconds.
    #[n(2)]
    pub enrolled_at_ms: i64,
    /// `None`: the device may use this key.
    #[n(3)]
    pub revoked: Option<Revocation>,
    /// An operator has accepted the slips that the device sold before this time, Unix milliseconds: they are recorded even
    /// if it has sold more in a day than it may. Those of a revoked key need [`Revocation::slips_until_ms`].
    #[n(4)]
    pub slips_until_ms: Option<i64>,
}

/// Who revoked a device's key, and when. It is never undone.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Revocation {
    /// Unix milliseconds.
    #[cbor(n(0), decode_with = "field::time_ms")]
    pub at_ms: i64,
    /// Who, and why.
    #[n(1)]
    pub order: RevocationOrder,
    /// An operator has accepted the slips that the device signed with this key and sold before this time, Unix
    /// milliseconds. `None`: none of them are recorded yet.
    #[n(2)]
    pub slips_until_ms: Option<i64>,
}

/// An operator's order to revoke a key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RevocationOrder {
    /// Name in the operator's certificate.
    #[cbor(
        n(0),
        decode_with = "field::line::<_, {limits::CORRECTION_TEXT_BYTES_MAX}>"
    )]
    pub operator: String,
    /// Such as "stolen".
    #[cbor(
        n(1),
        decode_with = "field::line::<_, {limits::CORRECTION_TEXT_BYTES_MAX}>"
    )]
    pub reason: String,
}

/// Names a device's key in sessions and site feeds: the first eight bytes of the public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct KeyId(#[n(0)] pub u64);

impl KeyId {
    /// The id of this public key.
    #[must_use]
    pub fn of(public_key: &[u8; 32]) -> Self {
        let [a, b, c, d, e, f, g, h, ..] = *public_key;
        Self(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
    }

    /// Where the shard is that knows whether the key was revoked.
    #[must_use]
    pub const fn position(self) -> RingPosition {
        RingPosition(self.0)
    }
}

/// A site and its stock, as gateways follow them.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct SiteState {
    /// Name and place.
    #[n(0)]
    pub profile: SiteProfile,
    /// Whether its sales are denied.
    #[n(1)]
    pub suspended: bool,
    /// A line for the public; empty: none.
    #[n(2)]
    pub notice: String,
    /// Last change of profile, suspension or notice, Unix milliseconds.
    #[n(3)]
    pub updated_at_ms: i64,
    /// By product.
    #[n(4)]
    pub products: Vec<(ProductId, StockRecord)>,
    /// Whether it is closed for good: suspended, and no longer shown to the public.
    #[n(5)]
    pub closed: bool,
    /// Keys of its devices that were revoked within [`limits::REVOCATION_PUBLISHED_MS`]: older ones have no session.
    #[n(6)]
    pub revoked_keys: Vec<KeyId>,
}

/// Province or metropolitan city; empty where it is not known. Held inline: it is part of every sale.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Display, derive_more::Debug,
)]
#[cbor(transparent)]
#[display("{}", self.as_str())]
#[debug("{:?}", self.as_str())]
pub struct Region(#[n(0)] Inline<{ limits::REGION_BYTES_MAX }>);

impl Region {
    /// The region of that name; `None` if it is longer than [`limits::REGION_BYTES_MAX`].
    #[must_use]
    #[inline]
    pub fn new(name: &str) -> Option<Self> {
        Inline::new(name).map(Self)
    }

    /// The name.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl<'b, C> Decode<'b, C> for Region {
    fn decode(d: &mut minicbor::Decoder<'b>, _: &mut C) -> Result<Self, minicbor::decode::Error> {
        let region = Self::new(d.str()?);
        region.ok_or_else(|| minicbor::decode::Error::message("a region's name is too long"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn region_names_are_kept_and_bounded() {
        for name in ["", "서울특별시", &"x".repeat(limits::REGION_BYTES_MAX)] {
            let region = Region::new(name);
            assert_eq!(
                region.map(|region| region.to_string()).as_deref(),
                Some(name)
            );
        }
        assert_eq!(Region::new(&"x".repeat(limits::REGION_BYTES_MAX + 1)), None);
        assert_ne!(Region::new("a"), Region::new("a\0"));
    }

    #[test]
    fn coordinates_lie_on_the_map() {
        assert!(Coordinates::new(90.0, -180.0).is_some());
        assert!(Coordinates::new(90.1, 0.0).is_none());
        assert!(Coordinates::new(0.0, f64::NAN).is_none());
    }
}
