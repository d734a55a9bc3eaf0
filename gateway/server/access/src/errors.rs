//! Errors as gRPC statuses of the error table. None of them contains any part of a national ID.

use std::{borrow::Cow, num::NonZeroU32, time::Duration};

use prost::decode_length_delimiter;
use quorate_gateway_router::{dispatch::CallError, retry::Failure};
use quorate_link::{Env, OperatorRole};
use quorate_proto::{
    ids::{DeviceId, RequestId, ShardId},
    outcome::{CommandError, CommandErrorKind},
    pepper::PepperName,
    status::{
        ErrorReason, METADATA_FIELD, METADATA_GATEWAY_NOT_READY, METADATA_REQUEST_ID, reason_of,
        retry_after_of, to_status,
    },
};
use tonic::Status;

use crate::{limits, readiness::NotReady};

/// The message of [`ErrorReason::RecordSetAside`].
pub const SET_ASIDE: &str = "this holder's record contradicts itself and was set aside, so nothing was done; other holders \
    are not affected; an operator must run `quorate admin record rebuild`";

/// As [`reason_of`], for an error of this gateway. It allocates nothing, because every rejected call is counted by its reason.
pub fn own_reason(status: &Status) -> Option<ErrorReason> {
    // `Status.details`, `Any.value`, `ErrorInfo.reason`.
    let details = fields(status.details(), 3).flat_map(|any| fields(any, 2));
    let mut names = details.flat_map(|detail| fields(detail, 1));
    names.find_map(|name| ErrorReason::from_name(str::from_utf8(name).ok()?))
}

/// The length-delimited fields with this number in a protobuf message that has only such fields and integers.
fn fields(mut message: &[u8], number: usize) -> impl Iterator<Item = &[u8]> {
    const LENGTH_DELIMITED: usize = 2;
    std::iter::from_fn(move || {
        loop {
            let key = decode_length_delimiter(&mut message).ok()?;
            let length_or_value = decode_length_delimiter(&mut message).ok()?;
            if key & 7 == LENGTH_DELIMITED {
                let field = message.split_off(..length_or_value)?;
                if key >> 3 == number {
                    return Some(field);
                }
            }
        }
    })
}

/// A field of the request is wrong. The message is a sentence for people, who do not know the names of fields.
pub fn wrong_field(
    reason: ErrorReason,
    field: &str,
    message: impl Into<Cow<'static, str>>,
) -> Status {
    to_status(reason, message.into(), &[(METADATA_FIELD, field)], None)
}

/// A field without a reason of its own is wrong.
pub fn invalid(field: &str, message: impl Into<Cow<'static, str>>) -> Status {
    wrong_field(ErrorReason::InvalidField, field, message)
}

/// No site has this code.
pub fn site_unknown() -> Status {
    let message = "there is no such site";
    wrong_field(ErrorReason::UnknownSite, "site_code", message)
}

/// No program has this id.
pub fn program_unknown() -> Status {
    let message = "there is no such program";
    wrong_field(ErrorReason::UnknownProgram, "program", message)
}

/// An error that has only a reason and a message.
pub fn plain(reason: ErrorReason, message: &'static str) -> Status {
    to_status(reason, message, &[], None)
}

pub(crate) fn deadline_passed() -> Status {
    plain(
        ErrorReason::DeadlinePassed,
        "the deadline passed before anything was done",
    )
}

/// The request exceeds the size that its service accepts.
pub fn message_too_large() -> Status {
    plain(
        ErrorReason::MessageTooLarge,
        "the message is larger than this service accepts",
    )
}

/// The client did not send its message in time.
pub(crate) fn message_late() -> Status {
    plain(
        ErrorReason::DeadlinePassed,
        "the request did not arrive in time; nothing was done",
    )
}

/// `device` is one of the terminals that are logged in; its session ends first.
pub fn too_many_terminals(
    terminals_max: NonZeroU32,
    device: DeviceId,
    ends_in: Duration,
) -> Status {
    let minutes = ends_in.as_secs() / 60 + 1;
    let message = format!(
        "at most {terminals_max} of this site's terminals may be logged in at the same time, and \"{device}\" is logged in: \
         use it, or stop it and log in again in {minutes} minutes, or ask an operator to free its place now"
    );
    to_status(ErrorReason::TooManyTerminals, message, &[], None)
}

/// The caller's certificate has none of these roles of operators.
pub fn operator_role(needed: &[OperatorRole]) -> Status {
    let names: Vec<_> = needed.iter().map(|role| role.name()).collect();
    let names = names.join(" or ");
    let message = format!("this call needs the certificate of an operator with the role {names}");
    to_status(ErrorReason::RoleRequired, message, &[], None)
}

/// There are more calls than the cluster can decide.
pub(crate) fn overloaded(wait: Duration) -> Status {
    let message = "too many calls at once; nothing was done";
    to_status(ErrorReason::Overloaded, message, &[], Some(wait))
}

/// A device has looked up too many people.
pub fn too_many_lookups(retry_after: Duration) -> Status {
    let message =
        "this device has asked about too many people without selling to them; nothing was done";
    to_status(ErrorReason::TooManyLookups, message, &[], Some(retry_after))
}

/// A connected system, or the page for cards, has used up its budget.
pub(crate) fn too_many_holders(retry_after: Duration) -> Status {
    let message = "this caller has asked about too many holders in a short time; nothing was done";
    to_status(ErrorReason::TooManyLookups, message, &[], Some(retry_after))
}

/// A fixed limit is reached.
pub fn too_many(env: &Env) -> Status {
    overloaded(spread(limits::RETRY_AFTER_OVERLOADED, env))
}

/// A report must wait, because the gateway rejects terminals.
pub(crate) fn busy_with_terminals(env: &Env) -> Status {
    let message = "terminals send more calls than the cluster can decide, and they come before reports; nothing was done";
    let wait = spread(limits::RETRY_AFTER_OVERLOADED, env);
    to_status(ErrorReason::Overloaded, message, &[], Some(wait))
}

/// The call cannot be served now, for example because its shard has no leader. Nothing was done.
pub fn unavailable(env: &Env) -> Status {
    let message = "the shard has no reachable leader; nothing was done";
    let wait = spread(limits::RETRY_AFTER_UNAVAILABLE, env);
    to_status(ErrorReason::ShardUnavailable, message, &[], Some(wait))
}

/// A device is revoked, but the shard of its key does not answer, and neither does the system shard.
pub fn key_not_blocked(env: &Env) -> Status {
    let message = "the device is revoked, and its site refuses it; other sites may still accept its key, because a shard \
        does not answer: repeat this when that shard is back";
    let wait = spread(limits::RETRY_AFTER_UNAVAILABLE, env);
    to_status(ErrorReason::OutcomeUnknown, message, &[], Some(wait))
}

/// Some shards have rebuilt their records, and others have not answered.
pub fn partly_rebuilt(rebuilt: u64) -> Status {
    let message = format!(
        "not every shard has answered, so records may still be set aside (rebuilt so far: {rebuilt}); sending it again is safe"
    );
    to_status(ErrorReason::OutcomeUnknown, message, &[], None)
}

/// The cluster does not have its data yet.
pub fn being_restored(env: &Env) -> Status {
    let message = "a backup is being restored into this cluster, and nobody can buy before it is complete; nothing was done";
    let wait = spread(limits::RETRY_AFTER_UNAVAILABLE, env);
    to_status(ErrorReason::ShardUnavailable, message, &[], Some(wait))
}

/// This gateway lacks a pepper that the cluster uses.
pub fn pepper_missing(needed: PepperName, env: &Env) -> Status {
    not_ready(NotReady::Pepper(needed), env)
}

/// Clients try another gateway.
pub fn not_ready(why: NotReady, env: &Env) -> Status {
    let message = format!("this gateway cannot sell, because {why}; nothing was done");
    try_another_gateway(message, env)
}

/// The caller has asked for a gateway that reaches a majority.
pub(crate) fn no_majority(env: &Env) -> Status {
    let message = "this gateway reaches no majority of the nodes; nothing was done";
    try_another_gateway(message.to_owned(), env)
}

fn try_another_gateway(message: String, env: &Env) -> Status {
    let wait = spread(limits::RETRY_AFTER_UNAVAILABLE, env);
    let metadata = [(METADATA_GATEWAY_NOT_READY, "true")];
    to_status(
        ErrorReason::ShardUnavailable,
        message,
        &metadata,
        Some(wait),
    )
}

/// Between `wait` and twice that, so that clients that were refused together do not retry together.
fn spread(wait: Duration, env: &Env) -> Duration {
    wait + env.random_up_to(wait)
}

/// A call that was not answered. `request_id` is that of a write, which can be repeated with it.
pub fn call(error: CallError, request_id: Option<RequestId>, env: &Env) -> Status {
    match error {
        CallError::Rejected(error) => rejected(error, request_id),
        CallError::Failed(Failure::OutcomeUnknown) => outcome_unknown(request_id),
        CallError::Failed(Failure::Unavailable) => unavailable(env),
        CallError::Failed(Failure::Overloaded) => too_many(env),
        CallError::Failed(Failure::DeadlinePassed) => deadline_passed(),
        CallError::Failed(Failure::Internal) => plain(
            ErrorReason::Internal,
            "the gateway and a node disagree; nothing was done",
        ),
    }
}

/// A shard without which the answer would be incomplete.
pub fn at_shard(error: CallError, shard: ShardId, env: &Env) -> Status {
    let status = call(error, None, env);
    let reason = reason_of(&status).unwrap_or(ErrorReason::Internal);
    let message = format!("shard {shard} could not be read: {}", status.message());
    to_status(reason, message, &[], retry_after_of(&status))
}

/// A shard that is missing in a backup.
pub fn not_copied(shard: ShardId, why: &str, env: &Env) -> Status {
    let message = format!("shard {shard} could not be copied: {why}");
    let wait = spread(limits::RETRY_AFTER_UNAVAILABLE, env);
    to_status(ErrorReason::ShardUnavailable, message, &[], Some(wait))
}

/// The write may have been recorded. The caller must repeat it, with the same request id if it has one.
pub fn outcome_unknown(request_id: Option<RequestId>) -> Status {
    let message = match request_id {
        Some(_) => {
            "it may or may not have been recorded; send it again with the same request id to find out"
        }
        None => "it may or may not have been recorded; sending it again is safe",
    };
    with_request_id(ErrorReason::OutcomeUnknown, message, request_id)
}

fn rejected(error: CommandError, request_id: Option<RequestId>) -> Status {
    match error.kind {
        CommandErrorKind::RequestIdConflict => with_request_id(
            ErrorReason::RequestIdConflict,
            "this request id was used before, with other content, or its sale was undone before it arrived",
            request_id,
        ),
        CommandErrorKind::UnknownProgram => program_unknown(),
        CommandErrorKind::UnknownProduct => invalid("product", "there is no such product"),
        CommandErrorKind::UnknownException => {
            invalid("exception", "the program has no such exception")
        }
        CommandErrorKind::UnknownSlip => invalid("request_id", error.detail),
        CommandErrorKind::QuantityTooLarge => wrong_field(
            ErrorReason::InvalidQuantity,
            "quantity",
            "the quantity is above the largest single sale of the rule in force",
        ),
        CommandErrorKind::TooMany => invalid(
            "site",
            "the site has as many devices or products as it may have",
        ),
        CommandErrorKind::SetAside => plain(ErrorReason::RecordSetAside, SET_ASIDE),
        CommandErrorKind::ImportState => invalid("number", error.detail),
        CommandErrorKind::InTheFuture => invalid("decided_at", error.detail),
        CommandErrorKind::NotRestored => invalid("shard", error.detail),
        // The dispatcher tries again instead.
        CommandErrorKind::WrongShard
        | CommandErrorKind::WrongPepper
        | CommandErrorKind::NotCopied => {
            plain(ErrorReason::Internal, "the shard map is out of date")
        }
    }
}

fn with_request_id(
    reason: ErrorReason,
    message: &'static str,
    request_id: Option<RequestId>,
) -> Status {
    let id = request_id.map(|id| id.to_string());
    let metadata = id.as_deref().map(|id| (METADATA_REQUEST_ID, id));
    to_status(reason, message, metadata.as_slice(), None)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::status::metadata_of;

    use super::*;

    #[test]
    fn each_failure_has_its_reason_and_unknown_outcomes_the_request_id() {
        let env = Env::system();
        let id = RequestId::parse("0190f3a2-7c1b-7d4e-8f00-1234567890ab").unwrap();
        let failed = |failure| call(CallError::Failed(failure), Some(id), &env);
        let cases = [
            (Failure::OutcomeUnknown, ErrorReason::OutcomeUnknown, true),
            (Failure::Unavailable, ErrorReason::ShardUnavailable, false),
            (Failure::Overloaded, ErrorReason::Overloaded, false),
            (Failure::DeadlinePassed, ErrorReason::DeadlinePassed, false),
            (Failure::Internal, ErrorReason::Internal, false),
        ];
        for (failure, reason, names_request) in cases {
            let status = failed(failure);
            assert_eq!(reason_of(&status), Some(reason));
            let named = metadata_of(&status, METADATA_REQUEST_ID);
            assert_eq!(named, names_request.then(|| id.to_string()), "{failure:?}");
        }
        let conflict =
            CallError::Rejected(CommandError::new(CommandErrorKind::RequestIdConflict, ""));
        let status = call(conflict, Some(id), &env);
        assert_eq!(reason_of(&status), Some(ErrorReason::RequestIdConflict));
        assert_eq!(
            metadata_of(&status, METADATA_REQUEST_ID),
            Some(id.to_string())
        );
    }

    #[test]
    fn overloaded_clients_get_a_random_time_to_wait() {
        let env = Env::system();
        for _ in 0..100 {
            let wait = retry_after_of(&too_many(&env)).unwrap();
            let least = limits::RETRY_AFTER_OVERLOADED;
            assert!((least..=least * 2).contains(&wait), "{wait:?}");
        }
    }
}
