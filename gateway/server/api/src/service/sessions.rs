//! Login: a challenge, a signature, a session token.
//!
//! A login reads the key of the device from the shard of its site, which costs as much as a check. It writes nothing,
//! except where an operator has limited the number of terminals of a site: these are counted in that shard. While it has no
//! leader, any replica knows the key, and terminals are let in without being counted.
//!
//! Keys are not cached. A session lasts for hours, so a gateway would rarely need a key twice, and a key that is withdrawn
//! must not open another session.

use std::time::Duration;

use bytes::Bytes;
use quorate_gateway_access::{
    admission,
    auth::{Session, signed_challenge},
    errors,
    lockout::{Access, Purpose},
};
use quorate_proto::{
    command::{CommandBody, CountSession},
    ids::{DeviceId, SiteCode, SiteType},
    outcome::SessionOutcome,
    query::DeviceAnswer,
    sale::SaleSite,
    site::KeyId,
    status::ErrorReason,
    time::timestamp,
    v1::{
        EnrollWithCodeRequest, EnrollWithCodeResponse, GetChallengeRequest, GetChallengeResponse,
        OpenSessionRequest, OpenSessionResponse, ProgramSummary, SealingKey,
        sessions_server::Sessions,
    },
};
use tonic::{Request, Response, Status};

use super::{Services, Shared};
use crate::{limits, parse};

#[tonic::async_trait]
impl Sessions for Services {
    async fn get_challenge(
        &self,
        request: Request<GetChallengeRequest>,
    ) -> Result<Response<GetChallengeResponse>, Status> {
        let shared = &*self.shared;
        let request = request.into_inner();
        let site_code = parse::site_code(&request.site_code)?;
        let device_id = parse::device_id(&request.device_id)?;
        let keys = shared.auth.keys();
        let challenge = keys.challenger.issue(&site_code, &device_id, shared.env());
        Ok(Response::new(GetChallengeResponse {
            challenge: Bytes::copy_from_slice(&challenge.bytes),
            expires_at: Some(timestamp(challenge.expires_ms)),
            history_id: shared.history_id(),
        }))
    }

    async fn open_session(
        &self,
        request: Request<OpenSessionRequest>,
    ) -> Result<Response<OpenSessionResponse>, Status> {
        let shared = &*self.shared;
        let auth = &shared.auth;
        let deadline = shared.admission.deadline(&request, admission::TERMINAL)?;
        let request = request.into_inner();
        let site_code = parse::site_code(&request.site_code)?;
        let device_id = parse::device_id(&request.device_id)?;
        let now_ms = shared.env().unix_ms();
        auth.keys()
            .challenger
            .check(&request.challenge, &site_code, &device_id, now_ms)
            .map_err(|error| errors::invalid("challenge", error.to_string()))?;

        let has_signed =
            |key: &[u8; 32]| signed_challenge(key, &request.challenge, &request.signature);
        let asked_at = shared.env().monotonic();
        let device =
            shared
                .lockout
                .device(&shared.shards, site_code, device_id, has_signed, deadline);
        let device = device
            .await
            .map_err(|error| errors::call(error, None, shared.env()))?;

        let DeviceAnswer {
            site,
            public_key,
            suspended,
            revoked,
            ..
        } = device.answer;
        let site = site.ok_or_else(errors::site_unknown)?;
        // The same error for an unknown device and a wrong signature, so that callers cannot find out which devices
        // exist.
        let Some(key) = public_key.filter(|key| has_signed(key)) else {
            if revoked.iter().any(|device| has_signed(&device.public_key)) {
                Access::Revoked.check(Purpose::Other)?;
            }
            let message = "the device is not enrolled at this site, or the signature is wrong";
            return Err(errors::plain(ErrorReason::UnknownDevice, message));
        };
        let access = match suspended {
            true => Access::SlipsOnly,
            false => Access::Full,
        };
        access.check(match request.for_slips {
            true => Purpose::Slips,
            false => Purpose::Other,
        })?;

        // Taken before the session is counted, so that it does not count for less time than it lasts.
        let now_ms = shared.env().unix_ms();
        let lifetime_ms = shared
            .count_session(
                site_code,
                site.site_type,
                device_id,
                device.is_current,
                deadline,
            )
            .await?;
        let session = Session {
            site: SaleSite {
                code: site_code,
                site_type: site.site_type,
                region: site.region,
            },
            device: device_id,
            key: KeyId::of(&key),
            expires_ms: now_ms.saturating_add(i64::from(lifetime_ms)),
        };
        shared.lockout.learn(&session, access, asked_at);
        let keys = auth.keys();
        let token = keys.tokens.seal(&session, now_ms).ok_or_else(|| {
            errors::plain(ErrorReason::Internal, "the session token cannot be made")
        })?;
        let sealing_key = keys.published();
        let card_keys = keys.cards.public_keys();
        let card_keys = card_keys.map(|key| Bytes::copy_from_slice(&key));
        let (paper_list_key, previous_paper_list_key) = shared.paper_list_keys(&site_code)?;
        shared.admission.note_login(&session);
        shared.metrics.sessions_opened.add(site.site_type);
        Ok(Response::new(OpenSessionResponse {
            token,
            expires_at: Some(timestamp(session.expires_ms)),
            site_name: site.name,
            site_type: site.site_type.to_string(),
            sealing_key: Some(SealingKey {
                id: sealing_key.id().to_owned(),
                public_key: Bytes::copy_from_slice(sealing_key.public()),
            }),
            paper_list_key,
            previous_paper_list_key,
            programs: shared.programs(),
            history_id: shared.history_id(),
            card_keys: card_keys.collect(),
            trial: shared.shards.directory.is_trial(),
        }))
    }

    async fn enroll_with_code(
        &self,
        request: Request<EnrollWithCodeRequest>,
    ) -> Result<Response<EnrollWithCodeResponse>, Status> {
        let shared = &*self.shared;
        let deadline = shared.admission.deadline(&request, admission::TERMINAL)?;
        let response = shared.enroll_with_code(request.get_ref(), deadline).await?;
        Ok(Response::new(response))
    }
}

impl Shared {
    /// Empty while this gateway knows no cluster.
    fn history_id(&self) -> String {
        let map = self.shards.directory.view();
        map.map_or_else(String::new, |map| map.view().history().to_string())
    }

    fn programs(&self) -> Vec<ProgramSummary> {
        let map = self.shards.directory.view();
        let programs = map.iter().flat_map(|map| map.programs_default_first());
        programs.map(ProgramSummary::from).collect()
    }

    /// Counts a session if sites of this type may have only so many. Returns its lifetime, milliseconds.
    async fn count_session(
        &self,
        site_code: SiteCode,
        site_type: SiteType,
        device_id: DeviceId,
        has_leader: bool,
        deadline: Duration,
    ) -> Result<u32, Status> {
        let in_ms = |lifetime: Duration| u32::try_from(lifetime.as_millis()).unwrap_or(u32::MAX);
        let lifetime = self.auth.session_lifetime;
        let map = self.shards.directory.view();
        let terminals_max = map.and_then(|map| map.view().terminals_max(site_type));
        let Some(terminals_max) = terminals_max else {
            return Ok(in_ms(lifetime));
        };
        let lifetime_ms = in_ms(lifetime.min(limits::COUNTED_SESSION_LIFETIME));
        let command = CommandBody::CountSession(CountSession {
            site_code,
            device_id,
            terminals_max,
            lifetime_ms,
        });
        let soon = self.env().monotonic() + limits::ACCESS_ANSWER_TIMEOUT;
        let deadline = if has_leader {
            deadline
        } else {
            deadline.min(soon)
        };
        let counted = match self.write(site_code, command, None, deadline).await {
            Err(_) if !has_leader => return Ok(lifetime_ms),
            counted => counted?,
        };
        match counted.answer {
            SessionOutcome::Full {
                device_id,
                ends_in_ms,
            } => Err(errors::too_many_terminals(
                terminals_max,
                device_id,
                Duration::from_millis(ends_in_ms.into()),
            )),
            SessionOutcome::Counted | SessionOutcome::Forgotten(_) => Ok(lifetime_ms),
        }
    }
}
