//! A sale on paper as its device signs it: sealed, signed, and encoded so that a journal can keep it.
//!
//! Invariants: a [`SignedSlip`] holds the ID in sealed form only; decoding returns exactly the slip that was encoded,
//! so that every upload sends the same bytes.

use prost::Message as _;
use quorate_link::{Env, SealError, SealingKey};
use quorate_proto::{
    ids::{GroundId, ProgramId, RequestId},
    slip::signed_bytes,
    time::timestamp,
    v1,
};
use thiserror::Error;

use crate::{
    order::{SaleLine, text_of},
    sale::SaleRequest,
    session::TerminalIdentity,
};

/// A sale that was made without an answer from a gateway.
#[derive(Clone, Debug)]
pub struct PaperSale {
    /// Names the sale for good. If an online sale was tried first and its outcome is unknown: the id of that request.
    pub request_id: RequestId,
    /// Counts the device's slips from 1; 0: typed in from a list on paper.
    pub sequence: u64,
    /// Unix milliseconds, by the device's clock.
    pub sold_at_ms: i64,
    /// The time of the last answer that the device had before, by the clock of a shard, Unix milliseconds.
    pub answered_at_ms: Option<i64>,
    /// What was sold to whom.
    pub sale: SaleRequest,
}

/// A slip that can be uploaded. Holds no ID in the clear.
#[derive(Clone, PartialEq, derive_more::Debug)]
#[debug("SignedSlip {{ sequence: {}, request_id: {request_id}, .. }}", slip.sequence)]
pub struct SignedSlip {
    slip: v1::Slip,
    request_id: RequestId,
}

/// The bytes are not a slip.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("these bytes are not a slip")]
pub struct NotASlip;

impl SignedSlip {
    /// Seals the ID and signs the slip. Sealing is randomised: two slips of one sale differ in their sealed ID.
    /// `lines`, if there are any, replace the product and quantity of the sale.
    ///
    /// # Errors
    /// See [`SealError`].
    pub fn write_lines(
        paper: &PaperSale,
        lines: &[SaleLine],
        exception: Option<GroundId>,
        by: &TerminalIdentity,
        key: &SealingKey,
        env: &Env,
    ) -> Result<Self, SealError> {
        let PaperSale {
            request_id, sale, ..
        } = paper;
        let citizen = sale.citizen.sealed(key, *request_id, env)?;
        let slip = v1::Slip {
            product: text_of(sale.product),
            quantity: sale.quantity,
            proxy_ground: text_of(sale.proxy.as_ref().map(|proxy| proxy.ground)),
            answered_at: paper.answered_at_ms.map(timestamp),
            exception: text_of(exception),
            site_code: by.site.to_string(),
            device_id: by.device.to_string(),
            sequence: paper.sequence,
            request_id: request_id.to_string(),
            program: sale.program.to_string(),
            sold_at: Some(timestamp(paper.sold_at_ms)),
            sealing_key_id: citizen.sealing_key_id,
            sealed_citizen: citizen.sealed,
            ..v1::Slip::default()
        };
        let request_id = *request_id;
        Ok(Self { slip, request_id }.with_lines(lines, by))
    }

    /// The slip that says what was handed over of the online sale `sale`, which has `or_less`. `citizen` is
    /// [sealed](crate::NationalId::sealed) for that sale, and `sold_at_ms` is the time of its grant.
    #[must_use]
    pub fn settling(
        sale: RequestId,
        program: ProgramId,
        citizen: v1::SealedCitizen,
        lines: &[SaleLine],
        sequence: u64,
        sold_at_ms: i64,
        by: &TerminalIdentity,
    ) -> Self {
        let slip = v1::Slip {
            site_code: by.site.to_string(),
            device_id: by.device.to_string(),
            sequence,
            request_id: sale.to_string(),
            program: program.to_string(),
            sold_at: Some(timestamp(sold_at_ms)),
            sealing_key_id: citizen.sealing_key_id,
            sealed_citizen: citizen.sealed,
            ..v1::Slip::default()
        };
        let request_id = sale;
        Self { slip, request_id }.with_lines(lines, by)
    }

    /// The same sale with these lines, signed anew. A slip that a gateway may have seen must not be changed.
    #[must_use]
    pub fn with_lines(mut self, lines: &[SaleLine], by: &TerminalIdentity) -> Self {
        // The contract requires the product and the quantity to repeat the first line.
        if let Some(first) = lines.first() {
            self.slip.product = first.to_message().product;
            self.slip.quantity = first.quantity.whole_up();
        }
        self.slip.lines = SaleLine::to_messages(lines);
        self.slip.signature = by.key.sign(&signed_bytes(&self.slip)).to_vec().into();
        self
    }

    /// What was handed over: its lines, or else its product and quantity as one line.
    #[must_use]
    pub fn lines(&self) -> Vec<SaleLine> {
        SaleLine::of_sale(&self.slip.lines, &self.slip.product, self.slip.quantity)
    }

    /// The ID, as a void or a settlement of this sale names it.
    #[must_use]
    pub fn sealed_citizen(&self) -> v1::SealedCitizen {
        v1::SealedCitizen {
            sealing_key_id: self.slip.sealing_key_id.clone(),
            sealed: self.slip.sealed_citizen.clone(),
        }
    }

    /// The same sale at another time, signed anew: the clock was wrong when the slip was written, and somebody knows better.
    #[must_use]
    pub fn sold_at(&self, sold_at_ms: i64, by: &TerminalIdentity) -> Self {
        let mut changed = self.clone();
        changed.slip.sold_at = Some(timestamp(sold_at_ms));
        changed.slip.answered_at = None;
        changed.slip.signature = by.key.sign(&signed_bytes(&changed.slip)).to_vec().into();
        changed
    }

    /// The bytes to keep.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.slip.encode_to_vec()
    }

    /// Decodes kept bytes. The signature is not checked: the journal's checksum covers them.
    ///
    /// # Errors
    /// They are not a slip.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, NotASlip> {
        let slip = v1::Slip::decode(bytes).map_err(|_| NotASlip)?;
        let request_id = RequestId::parse(&slip.request_id).map_err(|_| NotASlip)?;
        if slip.sold_at.is_none() {
            return Err(NotASlip);
        }
        Ok(Self { slip, request_id })
    }

    /// Names the sale.
    #[must_use]
    pub const fn request_id(&self) -> RequestId {
        self.request_id
    }

    /// The slip as it is uploaded.
    #[must_use]
    pub const fn message(&self) -> &v1::Slip {
        &self.slip
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_link::SealingSecret;
    use quorate_proto::ids::{DeviceId, ProgramId, SiteCode};

    use super::*;
    use crate::{DeviceKey, NationalId};

    #[test]
    fn a_slip_survives_its_bytes_and_hides_its_id() {
        let env = Env::system();
        let identity = TerminalIdentity {
            site: SiteCode::parse("P-0001").unwrap(),
            device: DeviceId::parse("till-1").unwrap(),
            key: DeviceKey::generate(&env),
        };
        let secret = SealingSecret::from_bytes(&[7; 32]);
        let citizen = NationalId::new(NationalId::KR_RRN, "900101-1234568");
        let paper = PaperSale {
            request_id: RequestId::from_bytes([3; 16]).unwrap(),
            sequence: 9,
            sold_at_ms: -1,
            answered_at_ms: Some(7),
            sale: SaleRequest::new(citizen, ProgramId::parse("mask").unwrap(), 2),
        };
        let slip =
            SignedSlip::write_lines(&paper, &[], None, &identity, secret.public(), &env).unwrap();
        let bytes = slip.to_bytes();
        assert!(!bytes.windows(6).any(|bytes| bytes == b"900101"));
        assert_eq!(SignedSlip::from_bytes(&bytes).unwrap(), slip);
        assert_eq!(slip.message().sold_at, Some(timestamp(-1)));
        assert_eq!(slip.message().answered_at, Some(timestamp(7)));
        let clear = secret
            .open(&slip.message().sealed_citizen, paper.request_id)
            .unwrap();
        assert_eq!(*clear.number, "9001011234568");
        let corrected = slip.sold_at(5, &identity);
        assert_eq!(corrected.message().sold_at, Some(timestamp(5)));
        assert_eq!(corrected.message().answered_at, None);
        assert_eq!(corrected.request_id(), slip.request_id());
        assert_ne!(corrected.message().signature, slip.message().signature);
        for cut in [0, 1, bytes.len() / 2] {
            assert!(SignedSlip::from_bytes(&bytes[..cut]).is_err());
        }
    }
}
