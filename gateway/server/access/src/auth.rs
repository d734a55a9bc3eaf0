//! Who is calling, and about whom.
//!
//! A terminal proves the key of its device once and then sends a session token, which any gateway of the cluster can
//! open. An operator has a client certificate. The site and the role of a caller come from there, never from the
//! request. A national ID becomes a [`CitizenKey`] here and is overwritten.
//!
//! There is no list of sessions: a token is valid until it expires. A signed challenge can be used again within its two
//! minutes by anyone who has it, to open the same session; it is only sent over TLS.

mod challenge;
mod enrollment;
mod keys;
mod letters;
mod mac;
mod national_id;
mod token;

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream::BoxStream};
use http::{HeaderMap, header::AUTHORIZATION};
use quorate_link::{
    ClearId, Env, Integration, IntegrationRole, Operator, Role, Staff, peer_integration, peer_role,
};
use quorate_proto::{
    audit,
    balance::HolderQuery,
    card::{self, Card},
    id_scheme::IdScheme,
    ids::{CitizenKey, DeviceId, GroundId, ProgramId, RequestId},
    national_id::IdFault,
    pepper::{PepperName, Peppers},
    program::Program,
    register::update::SchemeTag,
    sale::{Claims, Proxy, SaleSite},
    site::KeyId,
    status::{ErrorReason, to_status},
    v1,
};
use tokio::sync::watch;
use tonic::{Request, Status};
use zeroize::Zeroizing;

pub use challenge::{Challenger, public_key, signed_by, signed_challenge};
pub use enrollment::TypedCode;
pub use keys::{InvalidKeys, key_name, pepper_name};
pub use national_id::korean_check_digit;
pub use national_id::{Cards, CitizenHasher, NationalId, Printed, Vouchers};
pub use token::{Tokens, session_of};

use quorate_gateway_router::dispatch::RecordKeys;
use quorate_gateway_view::directory::Directory;

use crate::{
    config::{RotatingKeys, TerminalsConfig},
    errors,
    metrics::Metrics,
    trust::ExpiringClients,
};
use keys::Keys;
use national_id::{CardError, NationalIdError};
use token::TokenError;

/// A device that has logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Session {
    /// As at the time of login.
    pub site: SaleSite,
    /// Its id within the site.
    pub device: DeviceId,
    /// The key with which it logged in.
    pub key: KeyId,
    /// Unix milliseconds.
    pub expires_ms: i64,
}

/// The person of a request, in one program.
pub struct Person {
    /// Under the pepper that was current when the call began.
    pub citizen: CitizenKey,
    /// The keys of their record in one program, under each pepper.
    pub record: RecordKeys,
    /// Of the ID.
    pub id_scheme: IdScheme,
    /// Also tells the schemes apart that the program defines.
    pub scheme_tag: SchemeTag,
    /// What their ID says about them.
    pub claims: Claims,
    /// Of the card that was shown; `None`: the ID was typed.
    pub card_serial: Option<u32>,
    /// What the clerk should look at.
    pub warnings: Vec<v1::Warning>,
}

impl Person {
    /// Refuses a number that nobody can have, which would otherwise get a ration of its own. Every call that gives or offers a ration
    /// asks this. Slips, voids and corrections do not, because they concern goods that were already handed over.
    pub fn refuse_mistyped(&self) -> Result<(), Status> {
        let fits = !self.warnings.contains(&v1::Warning::IdChecksumMismatch);
        require_check_digit("citizen", self.id_scheme, fits)
    }

    /// The person with this key, as a shard is asked about them.
    pub const fn query(&self, citizen: CitizenKey) -> HolderQuery {
        let (program, claims) = (self.record.program, self.claims);
        HolderQuery::new(citizen, program, claims, self.id_scheme, self.card_serial)
    }
}

/// Takes a national ID out of its message. Must be the first thing that is done with a request, so that the ID is
/// overwritten however the call ends.
pub fn take_id(field: &mut Option<v1::CitizenId>) -> Option<ClearId> {
    let id = field.take()?;
    Some(ClearId {
        scheme: id.scheme,
        number: Zeroizing::new(id.number),
    })
}

/// Authenticates callers, and identifies the holders that they ask about.
pub struct Auth {
    cluster_id: String,
    former_cluster_ids: Vec<String>,
    keys: watch::Sender<Arc<Keys>>,
    /// How long a new session lasts.
    pub session_lifetime: Duration,
    /// The connected systems and archivers whose certificates end soon.
    pub expiring: ExpiringClients,
    directory: Arc<Directory>,
    env: Env,
}

impl Auth {
    /// Derives the keys of the configuration.
    pub fn new(
        config: &TerminalsConfig,
        cluster_id: String,
        directory: Arc<Directory>,
        env: Env,
    ) -> Result<Auth, InvalidKeys> {
        let keys = Keys::new(&config.keys.first, &cluster_id)?;
        keys.log();
        Ok(Auth {
            keys: watch::Sender::new(Arc::new(keys)),
            session_lifetime: config.session_lifetime,
            expiring: ExpiringClients::default(),
            former_cluster_ids: config.former_cluster_ids.clone(),
            cluster_id,
            directory,
            env,
        })
    }

    /// The newest keys.
    pub fn keys(&self) -> Arc<Keys> {
        self.keys.borrow().clone()
    }

    /// Is notified when the keys change.
    pub(crate) fn watch_keys(&self) -> watch::Receiver<Arc<Keys>> {
        self.keys.subscribe()
    }

    /// Uses each change of the keys. One that cannot be used changes nothing.
    pub async fn follow_keys(
        self: Arc<Self>,
        mut changes: BoxStream<'static, Result<RotatingKeys, String>>,
        metrics: Arc<Metrics>,
    ) {
        while let Some(change) = changes.next().await {
            let keys = change.and_then(|keys| {
                let keys = Keys::new(&keys, &self.cluster_id);
                let keys = keys.map_err(|error| error.to_string())?;
                match keys.missing_pepper(self.directory.peppers()) {
                    Some(missing) => Err(format!("the cluster's pepper {missing} is missing")),
                    None => Ok(keys),
                }
            });
            metrics.key_files_refused.set(keys.is_err().into());
            match keys {
                Ok(keys) => {
                    keys.log();
                    self.keys.send_replace(Arc::new(keys));
                }
                Err(error) => tracing::warn!(error, "the changed key files are not used"),
            }
        }
    }

    /// Refuses a call if this gateway lacks a pepper of the cluster: it would find no earlier sale.
    pub fn check_peppers(&self) -> Result<(), Status> {
        match self.missing_pepper() {
            Some(missing) => Err(errors::pepper_missing(missing, &self.env)),
            None => Ok(()),
        }
    }

    /// A pepper of the cluster that this gateway lacks.
    pub(crate) fn missing_pepper(&self) -> Option<PepperName> {
        let needed = self.directory.peppers();
        self.keys.borrow().missing_pepper(needed)
    }

    /// The session of a terminal's call.
    pub(crate) fn session(&self, headers: &HeaderMap) -> Result<Session, Status> {
        let token = headers
            .get(AUTHORIZATION)
            .and_then(|header| header.to_str().ok())
            .and_then(bearer_token)
            .ok_or_else(|| {
                let message = "this call needs a session token";
                errors::plain(ErrorReason::SessionMissing, message)
            })?;
        let now_ms = self.env.unix_ms();
        let session = self.keys().tokens.verify(token, now_ms);
        session.map_err(invalid_token)
    }

    /// Refuses a session that has ended since it was verified.
    pub fn check_end(&self, session: &Session) -> Result<(), Status> {
        match self.env.unix_ms() < session.expires_ms {
            true => Ok(()),
            false => Err(invalid_token(TokenError::Expired)),
        }
    }

    /// The operator who calls, or the person for whom a console does; refuses everybody else.
    pub fn operator<T>(&self, request: &Request<T>) -> Result<Operator, Status> {
        let refused = |why: String| to_status(ErrorReason::RoleRequired, why, &[], None);
        if let Some(staff) = Staff::stated_in(request).map_err(|it| refused(it.to_string()))? {
            // With an operator's certificate it is refused, and not ignored: the person would get that operator's roles.
            self.integration(request, IntegrationRole::Console)?;
            return Ok(staff.to_operator());
        }
        match self.in_any_cluster(|id| peer_role(request, id))? {
            Role::Operator(operator) => Ok(operator),
            Role::Node(_) | Role::Gateway(_) | Role::PublicGateway(_) => {
                let message = "this call needs the certificate of an operator";
                Err(to_status(ErrorReason::RoleRequired, message, &[], None))
            }
        }
    }

    /// The connected system that calls; refuses everybody who lacks this role.
    pub fn integration<T>(
        &self,
        request: &Request<T>,
        role: IntegrationRole,
    ) -> Result<Integration, Status> {
        let system = self.in_any_cluster(|id| peer_integration(request, id))?;
        if system.role != role {
            let message = format!(
                "this call needs a certificate with the role `{}`",
                role.name()
            );
            return Err(to_status(ErrorReason::RoleRequired, message, &[], None));
        }
        self.expiring
            .note(&system.name, request.extensions().get(), &self.env);
        Ok(system)
    }

    /// Reads an identity in this cluster, or else in one that it was restored from.
    fn in_any_cluster<T>(&self, read: impl Fn(&str) -> Result<T, Status>) -> Result<T, Status> {
        read(&self.cluster_id).or_else(|refusal| {
            let mut former = self.former_cluster_ids.iter();
            former.find_map(|id| read(id).ok()).ok_or(refusal)
        })
    }

    /// Turns the ID of a request into a key.
    pub fn person(
        &self,
        id: Option<ClearId>,
        program: &str,
        peppers: Peppers,
    ) -> Result<Person, Status> {
        let Some(ClearId { scheme, number }) = id else {
            return Err(errors::wrong_field(
                ErrorReason::InvalidCitizenId,
                "citizen",
                "a citizen is required",
            ));
        };
        // First, because only its program can read a card or an ID of a scheme that is not built in.
        let program = ProgramId::parse(program).map_err(|error| {
            let message = format!("a program's id {error}");
            errors::wrong_field(ErrorReason::UnknownProgram, "program", message)
        })?;
        let (id, card_serial) = self.read_id("citizen", &scheme, number, Some(program))?;
        let warnings = match id.checksum_matches {
            true => Vec::new(),
            false => vec![v1::Warning::IdChecksumMismatch],
        };
        let by_pepper = self.keys.borrow().citizen_keys(&id);
        let record = RecordKeys { program, by_pepper };
        let missing = || errors::pepper_missing(peppers.current, &self.env);
        Ok(Person {
            citizen: record.current(peppers).ok_or_else(missing)?,
            record,
            id_scheme: id.scheme,
            scheme_tag: SchemeTag::of(id.scheme_name()),
            claims: id.claims,
            card_serial,
            warnings,
        })
    }

    /// The names in the audit log of the person with this ID: one for each pepper of this gateway.
    pub fn pseudonyms(&self, ClearId { scheme, number }: ClearId) -> Result<Vec<String>, Status> {
        let map = self.directory.view();
        let mut programs = map.iter().flat_map(|map| map.programs());
        let program = programs.find(|program| program.defined_scheme(&scheme).is_some());
        let card = Card::read(&number).ok().filter(|_| scheme == card::SCHEME);
        let program = card.map(|card| card.program).or(program.map(Program::id));
        let (id, _) = self.read_id("citizen", &scheme, number, program)?;
        let keys = self.keys().citizen_keys(&id);
        Ok(keys.iter().map(|(_, key)| audit::pseudonym(key)).collect())
    }

    /// Refuses a field whose text has this ID, or the ID on this card. An invalid ID is left to [`Self::person`].
    pub fn refuse_mention(
        &self,
        id: &ClearId,
        program: &str,
        field: &str,
        text: &str,
    ) -> Result<(), Status> {
        let read = self.read_id(
            "citizen",
            &id.scheme,
            id.number.clone(),
            ProgramId::parse(program).ok(),
        );
        if read.is_ok_and(|(id, _)| id.is_mentioned_in(text)) {
            let why = "the reason or the case number contains the holder's ID, and would be stored: write it without the ID";
            return Err(errors::invalid(field, why));
        }
        Ok(())
    }

    /// Signs a card for the holder of an ID, or of another card.
    pub fn issue_card(
        &self,
        ClearId { scheme, number }: ClearId,
        program: &Program,
        printed: Printed,
    ) -> Result<Card, Status> {
        let (id, _) = self.read_id("citizen", &scheme, number, Some(program.id()))?;
        let card = self.keys().cards.issue(&id, program, printed);
        card.map_err(|error| invalid_id("citizen", error.into()))
    }

    /// Reads the ID in a field, or the ID on the card in it together with the card's serial.
    fn read_id(
        &self,
        field: &str,
        scheme: &str,
        number: Zeroizing<String>,
        program: Option<ProgramId>,
    ) -> Result<(NationalId, Option<u32>), Status> {
        if scheme != card::SCHEME {
            return Ok((self.parse_id(field, scheme, number, program)?, None));
        }
        let invalid = |error: CardError| invalid_id(field, error.into());
        let card = Card::read(&number).map_err(|error| invalid(error.into()))?;
        let map = self.directory.view();
        let known = program.and_then(|id| map.as_ref()?.program(&id));
        let known = known.ok_or_else(errors::program_unknown)?;
        let ClearId { scheme, number } = self.keys().cards.open(&card, known).map_err(invalid)?;
        let id = self.parse_id(field, &scheme, number, program)?;
        Ok((id, Some(card.serial)))
    }

    /// Reads the ID in a field, by a built-in scheme or by one of the program.
    fn parse_id(
        &self,
        field: &str,
        scheme: &str,
        number: Zeroizing<String>,
        program: Option<ProgramId>,
    ) -> Result<NationalId, Status> {
        let parsed = if let (Err(unknown), Some(id)) = (scheme.parse::<IdScheme>(), program) {
            let map = self.directory.view();
            let program = map.as_ref().and_then(|map| map.program(&id));
            let program = program.ok_or_else(errors::program_unknown)?;
            match program.defined_scheme(scheme) {
                Some(defined) => NationalId::parse_defined(defined, number),
                None if !program.defined_schemes().is_empty() => Err(NationalIdError::NotOfProgram),
                None => Err(NationalIdError::Scheme(unknown)),
            }
        } else {
            NationalId::parse(
                scheme,
                number,
                self.env.unix_ms(),
                &self.keys.borrow().vouchers,
            )
        };
        parsed.map_err(|error| invalid_id(field, error))
    }

    /// Who buys for the person. Only what the buyer's ID says about their day is kept.
    pub fn proxy(
        &self,
        proxy: Option<&v1::Proxy>,
        buyer: Option<ClearId>,
        program: ProgramId,
    ) -> Result<Option<Proxy>, Status> {
        let Some(proxy) = proxy else {
            return Ok(None);
        };
        let ground = GroundId::parse(&proxy.ground).map_err(|error| {
            errors::invalid("proxy.ground", format!("the ground of a proxy {error}"))
        })?;
        let claims = buyer.map(|ClearId { scheme, number }| {
            let (id, _) = self.read_id("proxy.buyer", &scheme, number, Some(program))?;
            require_check_digit("proxy.buyer", id.scheme, id.checksum_matches).map(|()| id.claims)
        });
        Ok(Some(Proxy {
            ground,
            buyer: claims.transpose()?,
        }))
    }

    /// Opens the sealed ID of a slip.
    pub fn open_sealed(
        &self,
        key_id: &str,
        sealed: &[u8],
        request_id: RequestId,
    ) -> Result<ClearId, String> {
        let keys = self.keys();
        let secret = keys.find_sealing(key_id);
        let secret = secret.ok_or("it was sealed to a key that this gateway does not have")?;
        let opened = secret.open(sealed, request_id);
        opened.map_err(|error| error.to_string())
    }
}

fn invalid_token(error: TokenError) -> Status {
    let reason = match error {
        TokenError::Invalid => ErrorReason::SessionInvalid,
        TokenError::Expired => ErrorReason::SessionExpired,
    };
    to_status(reason, error.to_string(), &[], None)
}

/// Only Korea issues numbers without a check digit, and they look like those that have one.
fn require_check_digit(message: &str, scheme: IdScheme, fits: bool) -> Result<(), Status> {
    if fits || scheme == IdScheme::KrRrn {
        Ok(())
    } else if scheme == IdScheme::Voucher {
        Err(invalid_id(message, NationalIdError::VoucherUnsigned))
    } else {
        Err(invalid_id(message, IdFault::CheckDigit.into()))
    }
}

/// `message` is the path of the field that contains the ID.
fn invalid_id(message: &str, error: NationalIdError) -> Status {
    let field = format!("{message}.{}", error.field());
    errors::wrong_field(ErrorReason::InvalidCitizenId, &field, error.to_string())
}

/// The token of an `authorization` header.
fn bearer_token(header: &str) -> Option<&str> {
    let (scheme, token) = header.split_once(' ')?;
    let token = token.trim_start_matches(' ');
    (scheme.eq_ignore_ascii_case("bearer") && !token.is_empty()).then_some(token)
}

#[cfg(test)]
mod tests {
    use quorate_proto::status::{METADATA_FIELD, metadata_of, reason_of};

    use super::*;

    #[test]
    fn tokens_are_read_from_the_header() {
        let cases = [
            ("Bearer abc", Some("abc")),
            ("bearer abc", Some("abc")),
            ("BEARER   abc", Some("abc")),
            ("Bearer ", None),
            ("Bearer", None),
            ("Basic abc", None),
            ("abc", None),
            ("", None),
        ];
        for (header, token) in cases {
            assert_eq!(bearer_token(header), token, "{header:?}");
        }
    }

    #[test]
    fn an_invalid_id_is_reported_by_field() {
        let status = invalid_id("citizen", IdFault::KoreanLength.into());
        assert_eq!(reason_of(&status), Some(ErrorReason::InvalidCitizenId));
        let field = metadata_of(&status, METADATA_FIELD);
        assert_eq!(field.as_deref(), Some("citizen.number"));
    }
}
