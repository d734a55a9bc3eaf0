//! Checks a slip and records its sale.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_gateway_access::{
    admission::{Caller, Kind},
    auth::{Person, Session, signed_by},
    errors,
    lockout::Purpose,
    quota::{DeviceDay, LookupKind, TooMany},
};
use quorate_gateway_router::dispatch::{Answered, CallError};
use quorate_link::ClearId;
use quorate_proto::{
    command::{CommandBody, RecordSlip},
    ids::DeviceId,
    limits::LATE_SLIPS_ACCEPTED_MS,
    outcome::{CommandErrorKind, SlipOutcome, SlipResult},
    sale::{Proxy, SlipRejection},
    site::Device,
    slip::signed_bytes,
    status::{ErrorReason, reason_of},
    time::timestamp,
    v1::{self, UploadSlipsResponse},
};
use tonic::Status;

use super::suspensions::Suspensions;
use crate::{
    answers::Reader,
    limits,
    parse::slip::{ParsedSlip, parse},
    service::Shared,
};

/// Records the slips of one stream.
pub(super) struct Recorder {
    shared: Arc<Shared>,
    session: Session,
    /// Keys of the site's devices. At most [`limits::SLIP_DEVICES_MAX`] are kept, each for [`limits::SLIP_KEYS_KEPT`],
    /// and no failed queries.
    keys: Mutex<BTreeMap<DeviceId, Arc<DeviceKeys>>>,
    /// Of the stream, if it has one; by the monotonic clock.
    deadline: Option<Duration>,
}

/// The keys with which a device has signed slips, and when its site was suspended.
struct DeviceKeys {
    /// `None`: the site has no such device, or it is revoked.
    usable: Option<[u8; 32]>,
    /// See [`Device::slips_until_ms`].
    slips_until_ms: Option<i64>,
    revoked: Vec<Device>,
    suspensions: Suspensions,
    /// By the monotonic clock.
    read_at: Duration,
}

/// Why a slip was not recorded.
enum NotRecorded {
    /// For this reason, which may be final.
    Rejected(SlipRejection, String),
    /// It can be uploaded again.
    NotDecided(String),
}

use NotRecorded::{NotDecided, Rejected};

impl Recorder {
    pub(super) fn new(shared: Arc<Shared>, session: Session, deadline: Option<Duration>) -> Self {
        Recorder {
            shared,
            session,
            keys: Mutex::default(),
            deadline,
        }
    }

    /// Refuses to go on if the session has ended or the device was revoked.
    pub(super) async fn check_access(&self) -> Result<(), Status> {
        let shared = &*self.shared;
        shared.auth.check_end(&self.session)?;
        let deadline = self.slip_deadline();
        let checked = shared.check_access(&self.session, Purpose::Slips, deadline);
        checked.await
    }

    /// By the monotonic clock.
    fn slip_deadline(&self) -> Duration {
        let own_deadline = self.shared.env().monotonic() + limits::SLIP_TIMEOUT;
        self.deadline
            .map_or(own_deadline, |stream| stream.min(own_deadline))
    }

    /// Waits for the slip's turn. Returns the job that records it.
    pub(super) async fn admit(
        self: Arc<Self>,
        slip: Option<v1::Slip>,
    ) -> Result<impl Future<Output = UploadSlipsResponse>, Status> {
        // The stream may have been open for hours.
        self.check_access().await?;
        let caller = Caller::new(&self.session, Kind::Slip);
        let permit = self.shared.admission.admit_slip(caller).await?;
        Ok(async move {
            let _permit = permit;
            let response = self.respond(slip).await;
            let metrics = &self.shared.metrics;
            metrics.slip_outcomes.add(response.outcome);
            metrics.slip_rejections.add(response.rejection);
            response
        })
    }

    /// Records a slip and reports the result.
    async fn respond(&self, slip: Option<v1::Slip>) -> UploadSlipsResponse {
        let Some(slip) = slip else {
            let detail = "the message has no slip".to_owned();
            let response = UploadSlipsResponse::default();
            return not_recorded(response, Rejected(SlipRejection::Malformed, detail));
        };
        let response = UploadSlipsResponse {
            sequence: slip.sequence,
            request_id: slip
                .request_id
                .chars()
                .take(limits::ECHOED_CHARS_MAX)
                .collect(),
            ..UploadSlipsResponse::default()
        };
        match self.record(slip).await {
            Ok((recorded, person)) => {
                let reader = self
                    .shared
                    .reader(person.record.program, Some(self.session.site.code));
                self::recorded(response, recorded, person.warnings, &reader)
            }
            Err(error) => not_recorded(response, error),
        }
    }

    async fn record(&self, slip: v1::Slip) -> Result<(Answered<SlipOutcome>, Person), NotRecorded> {
        let shared = &*self.shared;
        let parsed = parse(&slip).map_err(|why| Rejected(SlipRejection::Malformed, why))?;
        let deadline = self.slip_deadline();

        let keys = self.keys_for(&slip, &parsed, deadline).await?;
        let accepted_until_ms = check_signature(&slip, &parsed, &keys)?;
        let is_confirmed = accepted_until_ms.is_some();
        let id = shared
            .auth
            .open_sealed(
                &slip.sealing_key_id,
                &slip.sealed_citizen,
                parsed.request_id,
            )
            .map_err(|why| Rejected(SlipRejection::UnreadableId, why))?;
        let person = self.person(id, &slip.program, deadline).await?;
        // The buyer's ID is not on a slip.
        let proxy = parsed.proxy_ground.map(|ground| Proxy {
            ground,
            buyer: None,
        });
        let sale = shared.sale_request(&person, (&slip).into(), proxy, self.session.site);
        let mut sale = sale.map_err(|error| Rejected(error.into(), error.to_string()))?;
        sale.site_suspended = keys.suspensions.cover(parsed.sold_at_ms);
        let of = |citizen| RecordSlip {
            request_id: parsed.request_id,
            sale: sale.of(citizen),
            sold_at_ms: parsed.sold_at_ms,
            device_id: parsed.device,
            sequence: slip.sequence,
            answered_at_ms: parsed.answered_at_ms,
        };
        let command = |citizen| CommandBody::RecordSlip(of(citizen));
        let day = DeviceDay::new(parsed.site, parsed.device, parsed.sold_at_ms);
        if !is_confirmed {
            let taken = shared.paper_sales.take(day);
            taken.map_err(|too_many| self.beyond_limit(parsed.device, too_many))?;
        }
        let recorded = shared
            .shards
            .write_about(&person.record, command, deadline)
            .await;
        if !is_confirmed && !recorded.as_ref().is_ok_and(is_new) {
            shared.paper_sales.give_back(day);
        }
        let mut recorded = recorded.map_err(|error| self.call_failed(error))?;
        if recorded.answer.result == SlipResult::Rejected(SlipRejection::TooOld)
            && accepted_until_ms.is_some_and(|until_ms| self.covers_late_slips(until_ms))
        {
            let late = |citizen| CommandBody::RecordLateSlip(of(citizen));
            let again = shared.shards.write_about(&person.record, late, deadline);
            recorded = again.await.map_err(|error| self.call_failed(error))?;
        }
        // The lines of a paper list have no sequence.
        if slip.sequence == 0 && is_new(&recorded) {
            let (session, kind) = (&self.session, LookupKind::PaperList);
            shared.lookups.give_back(session, kind, person.citizen);
        }
        Ok((recorded, person))
    }

    /// Whether an operator who has accepted the slips from before this time has also accepted those that are too old.
    fn covers_late_slips(&self, until_ms: i64) -> bool {
        until_ms > self.shared.env().unix_ms() - LATE_SLIPS_ACCEPTED_MS
    }

    fn beyond_limit(&self, device: DeviceId, too_many: TooMany) -> NotRecorded {
        let TooMany {
            per_day_max,
            is_first,
        } = too_many;
        if is_first {
            let site = self.session.site.code;
            tracing::warn!(
                %site, %device, per_day_max,
                "this device has recorded as many paper sales of one day as it may; others wait for an operator"
            );
        }
        NotDecided(format!(
            "device \"{device}\" has recorded {per_day_max} paper sales of that day, the most that it may, so this one was not \
             looked up and may be among them: keep it until an operator has run `quorate admin device accept-slips`"
        ))
    }

    /// The keys of the slip's device, if it belongs to the session's site.
    async fn keys_for(
        &self,
        slip: &v1::Slip,
        parsed: &ParsedSlip,
        deadline: Duration,
    ) -> Result<Arc<DeviceKeys>, NotRecorded> {
        let foreign = || {
            let detail = "the device that wrote it does not belong to this site".to_owned();
            Rejected(SlipRejection::ForeignDevice, detail)
        };
        if parsed.site != self.session.site.code {
            return Err(foreign());
        }
        let has_signed = |key: &[u8; 32]| signed_by(key, &signed_bytes(slip), &slip.signature);
        let keys = self.device_keys(parsed.device, has_signed, deadline).await;
        let keys = keys.map_err(|error| self.call_failed(error))?;
        if keys.usable.is_none() && keys.revoked.is_empty() {
            return Err(foreign());
        }
        Ok(keys)
    }

    /// The keys of a device of the session's site.
    async fn device_keys(
        &self,
        device_id: DeviceId,
        has_signed: impl Fn(&[u8; 32]) -> bool,
        deadline: Duration,
    ) -> Result<Arc<DeviceKeys>, CallError> {
        let known = || self.keys.lock();
        let read_at = self.shared.env().monotonic();
        let is_suspended = self.shared.snapshot.is_suspended(&self.session.site.code);
        let is_new = |keys: &&Arc<DeviceKeys>| {
            read_at.saturating_sub(keys.read_at) < limits::SLIP_KEYS_KEPT
                && keys.suspensions.is_suspended == is_suspended
        };
        if let Some(keys) = known().get(&device_id).filter(is_new) {
            return Ok(keys.clone());
        }
        let (
            site_code,
            Shared {
                lockout, shards, ..
            },
        ) = (self.session.site.code, &*self.shared);
        let found = lockout
            .device(shards, site_code, device_id, has_signed, deadline)
            .await?;
        let keys = Arc::new(DeviceKeys {
            usable: found.answer.public_key.map(Into::into),
            slips_until_ms: found.answer.slips_until_ms,
            revoked: found.answer.revoked,
            suspensions: Suspensions {
                known: found.answer.suspensions,
                is_suspended: found.answer.suspended,
            },
            read_at,
        });
        let mut known = known();
        let has_room = known.len() < limits::SLIP_DEVICES_MAX || known.contains_key(&device_id);
        // A replica may lack the key of the next slip, which would then be rejected for good.
        if has_room && found.is_current {
            known.insert(device_id, keys.clone());
        }
        Ok(keys)
    }

    async fn person(
        &self,
        id: ClearId,
        program: &str,
        deadline: Duration,
    ) -> Result<Person, NotRecorded> {
        let person = self.shared.person(Some(id), program, deadline).await;
        person.map_err(|status| {
            let rejection = match reason_of(&status) {
                Some(ErrorReason::UnknownProgram) => SlipRejection::UnknownProgram,
                Some(ErrorReason::InvalidCitizenId) => SlipRejection::InvalidId,
                _ => return NotDecided(status.message().to_owned()),
            };
            Rejected(rejection, status.message().to_owned())
        })
    }

    fn call_failed(&self, error: CallError) -> NotRecorded {
        let rejection = match &error {
            CallError::Failed(_) => None,
            CallError::Rejected(error) => match error.kind {
                CommandErrorKind::RequestIdConflict => Some(SlipRejection::RequestIdConflict),
                CommandErrorKind::UnknownProgram => Some(SlipRejection::UnknownProgram),
                CommandErrorKind::UnknownProduct => Some(SlipRejection::UnknownProduct),
                // Rules change, there is room again once old records are dropped, and an operator rebuilds a record.
                CommandErrorKind::QuantityTooLarge
                | CommandErrorKind::TooMany
                | CommandErrorKind::WrongShard
                | CommandErrorKind::WrongPepper
                | CommandErrorKind::NotCopied
                | CommandErrorKind::UnknownSlip
                | CommandErrorKind::UnknownException
                | CommandErrorKind::SetAside
                | CommandErrorKind::ImportState
                | CommandErrorKind::InTheFuture
                | CommandErrorKind::NotRestored => None,
            },
        };
        let status = errors::call(error, None, self.shared.env());
        let detail = status.message().to_owned();
        match rejection {
            Some(rejection) => Rejected(rejection, detail),
            None => NotDecided(detail),
        }
    }
}

/// Checks that the device signed exactly this slip. If its key is revoked, an operator must have accepted the slip. If one has,
/// returns the time up to which they accepted slips, Unix milliseconds.
fn check_signature(
    slip: &v1::Slip,
    parsed: &ParsedSlip,
    keys: &DeviceKeys,
) -> Result<Option<i64>, NotRecorded> {
    let signed = signed_bytes(slip);
    let has_signed = |key: &[u8; 32]| signed_by(key, &signed, &slip.signature);
    let is_before = |until_ms: &i64| parsed.sold_at_ms < *until_ms;
    if keys.usable.as_ref().is_some_and(has_signed) {
        return Ok(keys.slips_until_ms.filter(is_before));
    }
    let revoked = keys.revoked.iter().find(|it| has_signed(&it.public_key));
    let Some(revoked) = revoked else {
        let detail = "the signature does not match the slip and its device".to_owned();
        return Err(Rejected(SlipRejection::BadSignature, detail));
    };
    let revocation = revoked.revoked.as_ref();
    let accepted_until_ms = revocation.and_then(|revocation| revocation.slips_until_ms);
    if !accepted_until_ms.as_ref().is_some_and(is_before) {
        let device = parsed.device;
        return Err(NotDecided(format!(
            "device \"{device}\" was revoked: keep the slip until an operator has accepted its slips"
        )));
    }
    Ok(accepted_until_ms)
}

/// Whether the slip was recorded or kept now.
fn is_new(recorded: &Answered<SlipOutcome>) -> bool {
    match recorded.answer.result {
        SlipResult::Accepted | SlipResult::OverQuotaRecorded | SlipResult::AwaitsConfirmation => {
            true
        }
        SlipResult::Duplicate | SlipResult::Rejected(_) => false,
    }
}

/// The shard's answer, added to what identifies the slip. A terminal needs to know whether the sale exceeded the ration, and
/// not by how much, nor what the person has left: with slips, a device could look up anybody.
pub fn recorded(
    response: UploadSlipsResponse,
    recorded: Answered<SlipOutcome>,
    warnings: Vec<v1::Warning>,
    reader: &Reader,
) -> UploadSlipsResponse {
    let slip = recorded.answer;
    let in_full = reader.in_full || reader.own_site.is_none();
    let decimals = reader.decimals(slip.product);
    let exactly =
        |steps: u32| (in_full && reader.with_lines.is_some()).then(|| decimals.text(steps));
    let (outcome, rejection) = match slip.result {
        SlipResult::Accepted => (v1::SlipOutcome::Accepted, None),
        SlipResult::Duplicate => (v1::SlipOutcome::Duplicate, None),
        SlipResult::OverQuotaRecorded => (v1::SlipOutcome::OverQuotaRecorded, None),
        SlipResult::Rejected(rejection) => (v1::SlipOutcome::Rejected, Some(rejection)),
        SlipResult::AwaitsConfirmation => (v1::SlipOutcome::AwaitsConfirmation, None),
    };
    let is_recorded = !matches!(
        slip.result,
        SlipResult::Rejected(_) | SlipResult::AwaitsConfirmation
    );
    let remaining = if is_recorded { slip.remaining } else { 0 };
    UploadSlipsResponse {
        outcome: outcome.into(),
        rejection: rejection.map_or(0, i32::from),
        detail: rejection.map_or_else(String::new, |rejection| rejection.text().to_owned()),
        irregularity: slip.irregularity.map_or(0, i32::from),
        irregularity_detail: slip.irregularity_detail.map_or(0, i32::from),
        over_by: if in_full {
            decimals.whole_up(slip.over_by)
        } else {
            0
        },
        remaining: if in_full {
            decimals.whole_down(remaining)
        } else {
            0
        },
        decimal_over_by: exactly(slip.over_by).unwrap_or_default(),
        decimal_remaining: exactly(remaining).unwrap_or_default(),
        undone_at: slip.undone_at_ms.map(timestamp),
        position: Some(recorded.position),
        warnings: warnings.into_iter().map(i32::from).collect(),
        ..response
    }
}

fn not_recorded(response: UploadSlipsResponse, error: NotRecorded) -> UploadSlipsResponse {
    let (outcome, rejection, detail) = match error {
        Rejected(rejection, detail) => (v1::SlipOutcome::Rejected, rejection.into(), detail),
        NotDecided(detail) => (v1::SlipOutcome::NotDecided, 0, detail),
    };
    UploadSlipsResponse {
        outcome: outcome.into(),
        rejection,
        detail,
        ..response
    }
}
