//! Slips.

use prost::Message as _;
use quorate_proto::{
    ids::{DeviceId, GroundId, RequestId, SiteCode},
    time::unix_ms,
    v1,
};

use crate::limits::SLIP_BYTES_MAX;

/// A slip whose signature has not been checked.
pub struct ParsedSlip {
    pub(crate) site: SiteCode,
    pub(crate) device: DeviceId,
    pub(crate) request_id: RequestId,
    pub(crate) proxy_ground: Option<GroundId>,
    /// Unix milliseconds.
    pub(crate) sold_at_ms: i64,
    /// Unix milliseconds.
    pub(crate) answered_at_ms: Option<i64>,
}

/// Reads the fields that are needed to check the signature. An error starts with the name of the field.
pub fn parse(slip: &v1::Slip) -> Result<ParsedSlip, String> {
    if slip.encoded_len() > SLIP_BYTES_MAX {
        return Err(format!("slip: has more than {SLIP_BYTES_MAX} bytes"));
    }
    let sold_at = slip.sold_at.ok_or("sold_at: is missing")?;
    let proxy_ground = match slip.proxy_ground.as_str() {
        "" => None,
        ground => Some(GroundId::parse(ground).map_err(|error| format!("proxy_ground: {error}"))?),
    };
    Ok(ParsedSlip {
        request_id: RequestId::parse(&slip.request_id)
            .map_err(|error| format!("request_id: {error}"))?,
        site: SiteCode::parse(&slip.site_code).map_err(|error| format!("site_code: {error}"))?,
        device: DeviceId::parse(&slip.device_id).map_err(|error| format!("device_id: {error}"))?,
        sold_at_ms: unix_ms(&sold_at).ok_or("sold_at: is not a valid time")?,
        answered_at_ms: match &slip.answered_at {
            Some(at) => Some(unix_ms(at).ok_or("answered_at: is not a valid time")?),
            None => None,
        },
        proxy_ground,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use prost_types::Timestamp;

    use super::*;

    fn slip() -> v1::Slip {
        v1::Slip {
            site_code: "P-0001".into(),
            device_id: "till-1".into(),
            sequence: 1,
            request_id: "0190f3a2-7c1b-7d4e-8f00-1234567890ab".into(),
            program: "mask".into(),
            quantity: 2,
            sold_at: Some(Timestamp {
                seconds: 1_583_886_300,
                nanos: 250_999_999,
            }),
            ..v1::Slip::default()
        }
    }

    #[test]
    fn a_valid_slip_is_read() {
        let parsed = parse(&slip()).unwrap_or_else(|error| panic!("{error:?}"));
        assert_eq!(parsed.sold_at_ms, 1_583_886_300_250);
        assert_eq!(parsed.proxy_ground, None);
    }

    #[test]
    fn errors_name_the_field() {
        type Fault = fn(&mut v1::Slip);
        let faults: [(&str, Fault); 10] = [
            ("site_code", |slip| slip.site_code.clear()),
            ("device_id", |slip| slip.device_id = "a b".into()),
            ("request_id", |slip| slip.request_id = "7".into()),
            ("proxy_ground", |slip| slip.proxy_ground = "AGE".into()),
            ("sold_at", |slip| slip.sold_at = None),
            ("sold_at", |slip| slip.sold_at.as_mut().unwrap().nanos = -1),
            ("sold_at", |slip| {
                slip.sold_at.as_mut().unwrap().nanos = 1_000_000_000;
            }),
            ("sold_at", |slip| {
                slip.sold_at.as_mut().unwrap().seconds = i64::MAX;
            }),
            ("sold_at", |slip| {
                slip.sold_at.as_mut().unwrap().seconds = i64::MIN;
            }),
            ("answered_at", |slip| {
                slip.answered_at = Some(Timestamp {
                    seconds: i64::MAX,
                    nanos: 0,
                });
            }),
        ];
        for (field, spoil) in faults {
            let mut slip = slip();
            spoil(&mut slip);
            let fault = parse(&slip).err().unwrap();
            assert!(fault.starts_with(&format!("{field}: ")), "{fault}");
        }
    }
}
