//! The tills of all sites: their enrolment codes, and who has which key. From cluster version 6 on.
//!
//! The text of a code is stored nowhere. Gateways make it from the site, the till's number, the last day and a *series*, and accept
//! it only in the series that the site's record has for that till. A withdrawal raises the series, so it also stops codes that the
//! record does not list: those of earlier releases, and those that a restore has forgotten. Series only rise.

use derive_more::Constructor;
use minicbor::{Decode, Encode};

use crate::{
    ids::{DeviceId, SiteCode},
    limits::{DAY_MS, ENROLLED_WITH_CODE_MAX, TILL_NUMBER_MAX},
    site::{Device, SiteProfile, SiteRecord},
};

/// What a site's record says about its enrolment codes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SiteCodes {
    /// The series of every till that has no higher one; 0 until all codes are withdrawn.
    #[n(0)]
    pub series: u64,
    /// By number, each once. None has a lower series than the site.
    #[n(1)]
    pub tills: Vec<TillCode>,
}

/// The latest code of one till.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct TillCode {
    /// From 1.
    #[n(0)]
    pub number: u16,
    /// Codes of other series are refused.
    #[n(1)]
    pub series: u64,
    /// The last day on which it is valid, in days since 1970 in UTC; 0: none was issued in this series.
    #[n(2)]
    pub last_day: i64,
}

/// Which tills of a site need codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[non_exhaustive]
pub enum WantedTills {
    /// One that has no open code. This is not idempotent.
    #[n(0)]
    Next,
    /// The one with this number.
    #[n(1)]
    Number(#[n(0)] u16),
    /// As many as the site lacks to have this number of usable devices; none if it is closed.
    #[n(2)]
    Total(#[n(0)] u16),
}

/// Notes codes for tills of a site. A till that has an open code keeps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct IssueCodes {
    /// The site.
    #[n(0)]
    pub site_code: SiteCode,
    /// Its tills.
    #[n(1)]
    pub wanted: WantedTills,
    /// By the gateway's clock, which also decides when codes expire; see [`day_of`].
    #[n(2)]
    pub today: i64,
    /// The last day of new codes.
    #[n(3)]
    pub last_day: i64,
}

/// Stops the codes of lower series. Withdrawals are idempotent, and their order does not matter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct WithdrawCodes {
    /// The site. Nothing happens if it is unknown.
    #[n(0)]
    pub site_code: SiteCode,
    /// The till; `None`: all of them.
    #[n(1)]
    pub number: Option<u16>,
    /// The lowest series that stays valid.
    #[n(2)]
    pub series: u64,
}

/// The result of [`IssueCodes`] at a site that exists.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct IssuedCodes {
    /// Of the site.
    #[n(0)]
    pub name: String,
    /// Of the site.
    #[n(1)]
    pub address: String,
    /// Whether the site is closed for good.
    #[n(2)]
    pub closed: bool,
    /// By number, each with whether it is new. A till that cannot have a code is left out.
    #[n(3)]
    pub codes: Vec<(TillCode, bool)>,
}

/// A device that has or had a certain key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct KeyHolder {
    /// Its site.
    #[n(0)]
    pub site_code: SiteCode,
    /// The device.
    #[n(1)]
    pub device_id: DeviceId,
    /// Whether the site has revoked the key.
    #[n(2)]
    pub is_revoked: bool,
}

/// How far a site is equipped.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct SiteFleet {
    /// Name and place.
    #[n(0)]
    pub profile: SiteProfile,
    /// Whether its sales are denied.
    #[n(1)]
    pub suspended: bool,
    /// Whether it is closed for good.
    #[n(2)]
    pub closed: bool,
    /// Devices that may log in.
    #[n(3)]
    pub usable: u32,
    /// Keys that were revoked.
    #[n(4)]
    pub revoked: u32,
    /// Codes that were neither used nor withdrawn. They may have expired.
    #[n(5)]
    pub unused: Vec<TillCode>,
}

/// The day of an instant as codes count it: days since 1970 in UTC.
#[must_use]
pub const fn day_of(unix_ms: i64) -> i64 {
    unix_ms.div_euclid(DAY_MS)
}

/// The name of the till with this number.
#[must_use]
pub fn till(number: u16) -> Option<DeviceId> {
    DeviceId::parse(&format!("till-{number}")).ok()
}

/// Whether one of the devices is or was the till with this number.
#[must_use]
pub fn is_used(devices: &[Device], number: u16) -> bool {
    let till = till(number);
    devices.iter().any(|it| Some(it.device_id) == till)
}

/// The next lower number whose code begins with the same character, unless the site has used it. Until then, this number has no code.
#[must_use]
pub fn unused_predecessor(devices: &[Device], number: u16) -> Option<u16> {
    let lower = number.checked_sub(ENROLLED_WITH_CODE_MAX.into());
    lower.filter(|lower| *lower > 0 && !is_used(devices, *lower))
}

/// Whether the till with this number may register with a code.
#[must_use]
pub fn is_free(devices: &[Device], number: u16) -> bool {
    (1..=TILL_NUMBER_MAX).contains(&number)
        && !is_used(devices, number)
        && unused_predecessor(devices, number).is_none()
}

impl TillCode {
    /// The first instant at which it is no longer valid, Unix milliseconds.
    #[must_use]
    pub const fn expires_ms(&self) -> i64 {
        self.last_day.saturating_add(1).saturating_mul(DAY_MS)
    }
}

impl SiteCodes {
    /// The series in which the codes of this till are valid.
    #[must_use]
    pub fn series_of(&self, number: u16) -> u64 {
        let own = self.tills.iter().find(|it| it.number == number);
        own.map_or(self.series, |it| it.series)
    }

    /// The codes that can be used on this day, by number.
    pub fn open<'a>(
        &'a self,
        devices: &'a [Device],
        today: i64,
    ) -> impl Iterator<Item = &'a TillCode> {
        let is_open = move |it: &&TillCode| it.last_day >= today && is_free(devices, it.number);
        self.tills.iter().filter(is_open)
    }

    /// Notes a code in the till's present series.
    pub fn issue(&mut self, number: u16, last_day: i64) -> TillCode {
        let code = TillCode::new(number, self.series_of(number), last_day);
        self.put(code);
        code
    }

    /// Applies a withdrawal.
    pub fn withdraw(&mut self, withdrawal: &WithdrawCodes) {
        let series = withdrawal.series;
        match withdrawal.number {
            None => {
                self.series = self.series.max(series);
                self.tills.retain(|it| it.series >= series);
            }
            Some(number) if self.series_of(number) < series => {
                self.put(TillCode::new(number, series, 0));
            }
            Some(_) => {}
        }
    }

    /// The withdrawal of every code that exists now for one till, or for all. Its series is at least the time, so that it is also
    /// above one that a restore has forgotten.
    #[must_use]
    pub fn withdrawal(
        &self,
        site_code: SiteCode,
        number: Option<u16>,
        now_ms: i64,
    ) -> WithdrawCodes {
        let series = self.tills.iter().map(|it| it.series);
        let next = series.fold(self.series, u64::max).saturating_add(1);
        WithdrawCodes {
            site_code,
            number,
            series: next.max(u64::try_from(now_ms).unwrap_or_default()),
        }
    }

    /// The commands that bring an earlier record of the site up to all withdrawals that this one has seen.
    #[must_use]
    pub fn withdrawals(&self, site_code: SiteCode) -> Vec<WithdrawCodes> {
        let all = (self.series > 0).then_some((None, self.series));
        let tills = self.tills.iter().filter(|it| it.series > self.series);
        let tills = tills.map(|it| (Some(it.number), it.series));
        let command = |(number, series)| WithdrawCodes {
            site_code,
            number,
            series,
        };
        all.into_iter().chain(tills).map(command).collect()
    }

    fn put(&mut self, code: TillCode) {
        match self
            .tills
            .binary_search_by_key(&code.number, |it| it.number)
        {
            Ok(at) => self.tills[at] = code,
            Err(at) => self.tills.insert(at, code),
        }
    }
}

impl IssueCodes {
    /// For codes that are valid on `days` days, that of `now_ms` included.
    #[must_use]
    pub fn new(site_code: SiteCode, wanted: WantedTills, now_ms: i64, days: u16) -> Self {
        let today = day_of(now_ms);
        Self {
            site_code,
            wanted,
            today,
            last_day: today + i64::from(days) - 1,
        }
    }
}

impl IssuedCodes {
    /// These codes at this site.
    #[must_use]
    pub fn new(site: &SiteRecord, codes: Vec<(TillCode, bool)>) -> Self {
        Self {
            name: site.profile.name.clone(),
            address: site.profile.address.clone(),
            closed: site.closed,
            codes,
        }
    }
}

impl KeyHolder {
    /// The devices of a site that have or had this key.
    #[must_use]
    pub fn all_at(site: &SiteRecord, public_key: &[u8; 32]) -> Vec<Self> {
        let devices = site.devices.iter();
        let devices = devices.filter(|it| it.public_key == *public_key);
        let holder = |device: &Device| Self {
            site_code: site.profile.code,
            device_id: device.device_id,
            is_revoked: device.revoked.is_some(),
        };
        devices.map(holder).collect()
    }
}

impl From<SiteRecord> for SiteFleet {
    fn from(site: SiteRecord) -> Self {
        let revoked = site.devices.iter().filter(|it| it.revoked.is_some());
        let revoked = revoked.count();
        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        let codes = site.codes.unwrap_or_default();
        Self {
            suspended: site.suspended,
            closed: site.closed,
            usable: count(site.devices.len() - revoked),
            revoked: count(revoked),
            unused: codes.open(&site.devices, 1).copied().collect(),
            profile: site.profile,
        }
    }
}
