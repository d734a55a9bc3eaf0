//! Converts openraft's values to and from the messages on disk and between nodes. openraft's own serialization is not
//! used.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, VoteRequest, VoteResponse,
};
use quorate_core::codec;
use quorate_proto::encoding::DecodeError;
use quorate_proto::ids::ClusterVersion;
use quorate_proto::{internal, storage};

use super::types::{
    Entry, LeaderId, LogId, MemberAddress, Membership, Proposal, StoredMembership, TypeConfig, Vote,
};

/// The last entry applied to a replica's state, and the membership at that point.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AppliedPoint {
    pub(crate) log_id: Option<LogId>,
    pub(crate) membership: StoredMembership,
}

impl AppliedPoint {
    /// Index of the last applied entry; 0 if there is none.
    pub(crate) fn index(&self) -> u64 {
        self.log_id.map_or(0, |id| id.index)
    }
}

pub(crate) fn log_id_to_proto(id: &LogId) -> storage::LogId {
    storage::LogId {
        term: id.leader_id.term,
        leader_replica: id.leader_id.node_id,
        index: id.index,
    }
}

pub(crate) fn log_id_from_proto(id: &storage::LogId) -> LogId {
    let leader = LeaderId {
        term: id.term,
        node_id: id.leader_replica,
    };
    LogId::new(leader, id.index)
}

pub(crate) fn vote_to_proto(vote: &Vote) -> storage::Vote {
    storage::Vote {
        term: vote.leader_id.term,
        leader_replica: vote.leader_id.node_id,
        committed: vote.committed,
    }
}

pub(crate) fn vote_from_proto(vote: &storage::Vote) -> Vote {
    if vote.committed {
        Vote::new_committed(vote.term, vote.leader_replica)
    } else {
        Vote::new(vote.term, vote.leader_replica)
    }
}

/// A vote that must be present in a message.
pub(crate) fn required_vote(vote: Option<&storage::Vote>) -> Result<Vote, DecodeError> {
    vote.map(vote_from_proto)
        .ok_or_else(|| DecodeError::invalid("vote", "is missing"))
}

pub(crate) fn membership_to_proto(stored: &StoredMembership) -> storage::Membership {
    membership_parts(stored.log_id().as_ref(), stored.membership())
}

fn membership_parts(log_id: Option<&LogId>, membership: &Membership) -> storage::Membership {
    storage::Membership {
        log_id: log_id.map(log_id_to_proto),
        configs: membership
            .get_joint_config()
            .iter()
            .map(|voters| storage::VoterSet {
                replicas: voters.iter().copied().collect(),
            })
            .collect(),
        members: membership
            .nodes()
            .map(|(replica, address)| storage::Member {
                replica: *replica,
                node: address.0,
            })
            .collect(),
    }
}

pub(crate) fn membership_from_proto(
    message: &storage::Membership,
) -> Result<StoredMembership, DecodeError> {
    let log_id = message.log_id.as_ref().map(log_id_from_proto);
    Ok(StoredMembership::new(log_id, bare_membership(message)?))
}

fn bare_membership(message: &storage::Membership) -> Result<Membership, DecodeError> {
    if message.configs.is_empty() && message.members.is_empty() {
        return Ok(Membership::default());
    }
    let configs: Vec<BTreeSet<u64>> = message
        .configs
        .iter()
        .map(|set| set.replicas.iter().copied().collect())
        .collect();
    let nodes: BTreeMap<u64, MemberAddress> = message
        .members
        .iter()
        .map(|member| (member.replica, MemberAddress(member.node)))
        .collect();
    Membership::new(configs, nodes).map_err(|e| DecodeError::invalid("membership", e))
}

/// Encodes an entry for the log and for appends to other replicas.
pub(crate) fn encode_entry(entry: &Entry) -> Vec<u8> {
    let payload = match &entry.payload {
        EntryPayload::Blank => storage::log_entry::Payload::Blank(storage::Blank {}),
        EntryPayload::Normal(proposal) => storage::log_entry::Payload::Normal(storage::Command {
            version: proposal.version.get(),
            body: proposal.body.clone(),
        }),
        EntryPayload::Membership(membership) => {
            storage::log_entry::Payload::Membership(membership_parts(None, membership))
        }
    };
    codec::seal(&storage::LogEntry {
        log_id: Some(log_id_to_proto(&entry.log_id)),
        payload: Some(payload),
    })
}

pub(crate) fn decode_entry(bytes: impl Into<Bytes>) -> Result<Entry, DecodeError> {
    let message: storage::LogEntry = codec::open("log entry", bytes)?;
    let log_id = message
        .log_id
        .as_ref()
        .map(log_id_from_proto)
        .ok_or_else(|| DecodeError::invalid("log entry id", "is missing"))?;
    let payload = match message.payload {
        Some(storage::log_entry::Payload::Blank(_)) => EntryPayload::Blank,
        Some(storage::log_entry::Payload::Normal(command)) => EntryPayload::Normal(Proposal {
            version: ClusterVersion::new(command.version),
            body: command.body,
        }),
        Some(storage::log_entry::Payload::Membership(message)) => {
            EntryPayload::Membership(bare_membership(&message)?)
        }
        None => return Err(DecodeError::invalid("log entry payload", "is missing")),
    };
    Ok(Entry { log_id, payload })
}

pub(crate) fn applied_to_proto(point: &AppliedPoint) -> storage::AppliedPoint {
    storage::AppliedPoint {
        log_id: point.log_id.as_ref().map(log_id_to_proto),
        membership: Some(membership_to_proto(&point.membership)),
    }
}

pub(crate) fn applied_from_proto(
    message: &storage::AppliedPoint,
) -> Result<AppliedPoint, DecodeError> {
    let membership = match &message.membership {
        Some(membership) => membership_from_proto(membership)?,
        None => StoredMembership::default(),
    };
    Ok(AppliedPoint {
        log_id: message.log_id.as_ref().map(log_id_from_proto),
        membership,
    })
}

pub(crate) fn append_to_proto(
    request: &AppendEntriesRequest<TypeConfig>,
) -> internal::AppendRequest {
    internal::AppendRequest {
        vote: Some(vote_to_proto(&request.vote)),
        prev_log_id: request.prev_log_id.as_ref().map(log_id_to_proto),
        entries: request
            .entries
            .iter()
            .map(|entry| Bytes::from(encode_entry(entry)))
            .collect(),
        leader_commit: request.leader_commit.as_ref().map(log_id_to_proto),
    }
}

pub(crate) fn append_from_proto(
    message: &internal::AppendRequest,
) -> Result<AppendEntriesRequest<TypeConfig>, DecodeError> {
    let vote = required_vote(message.vote.as_ref())?;
    let entry = |bytes: &Bytes| match decode_entry(bytes.clone()) {
        Ok(entry) if entry.log_id.leader_id.term > vote.leader_id.term => {
            let term = "is higher than that of the leader";
            Err(DecodeError::invalid("term of a log entry", term))
        }
        decoded => decoded,
    };
    Ok(AppendEntriesRequest {
        vote,
        prev_log_id: message.prev_log_id.as_ref().map(log_id_from_proto),
        entries: message
            .entries
            .iter()
            .map(entry)
            .collect::<Result<_, _>>()?,
        leader_commit: message.leader_commit.as_ref().map(log_id_from_proto),
    })
}

/// A conflict says where the follower's log ends. Without that, the leader would search for the common part, and send entries again that
/// the follower has.
pub(crate) fn append_result_to_proto(result: &AppendResult<TypeConfig>) -> internal::AppendReply {
    use internal::append_reply::Result as Reply;
    let mut last_log_id = None;
    let reply = match result {
        Ok(matched) => Reply::Matched(internal::AppendMatched {
            log_id: matched.as_ref().map(log_id_to_proto),
        }),
        Err(AppendError::Conflict { log_id, hint }) => {
            last_log_id = hint.as_ref().and_then(|it| it.log_ids.last());
            Reply::Conflict(log_id_to_proto(log_id))
        }
        Err(AppendError::HigherVote(vote)) => Reply::HigherVote(vote_to_proto(vote)),
    };
    internal::AppendReply {
        result: Some(reply),
        last_log_id: last_log_id.map(log_id_to_proto),
    }
}

pub(crate) fn append_result_from_proto(
    message: &internal::AppendReply,
) -> Result<AppendResult<TypeConfig>, DecodeError> {
    use internal::append_reply::Result as Reply;
    match &message.result {
        Some(Reply::Matched(matched)) => Ok(Ok(matched.log_id.as_ref().map(log_id_from_proto))),
        Some(Reply::Conflict(log_id)) => Ok(Err(AppendError::Conflict {
            log_id: log_id_from_proto(log_id),
            hint: message
                .last_log_id
                .map(|last| ConflictHint::new(vec![log_id_from_proto(&last)])),
        })),
        Some(Reply::HigherVote(vote)) => Ok(Err(AppendError::HigherVote(vote_from_proto(vote)))),
        None => Err(DecodeError::invalid("append result", "is missing")),
    }
}

pub(crate) fn vote_request_to_proto(request: &VoteRequest<TypeConfig>) -> internal::VoteRequest {
    internal::VoteRequest {
        vote: Some(vote_to_proto(&request.vote)),
        last_log_id: request.last_log_id.as_ref().map(log_id_to_proto),
        leadership_transfer: request.leadership_transfer_from.is_some(),
    }
}

/// `own` is the vote of the receiver.
///
/// openraft lets a candidate replace a live leader only if the request names that leader as the one that hands over. The message
/// only says that there is a handover, as in every release. The successor campaigns in the term after its leader's, so that is the
/// receiver's leader if the terms fit. A late request from an earlier handover is an ordinary one.
pub(crate) fn vote_request_from_proto(
    message: &internal::VoteRequest,
    own: Option<Vote>,
) -> Result<VoteRequest<TypeConfig>, DecodeError> {
    let vote = required_vote(message.vote.as_ref())?;
    let mut request = VoteRequest::new(vote, message.last_log_id.as_ref().map(log_id_from_proto));
    let term_before = vote.leader_id.term.checked_sub(1);
    request.leadership_transfer_from = own.filter(|own| {
        message.leadership_transfer && own.committed && Some(own.leader_id.term) == term_before
    });
    Ok(request)
}

pub(crate) fn vote_reply_to_proto(reply: &VoteResponse<TypeConfig>) -> internal::VoteReply {
    internal::VoteReply {
        vote: Some(vote_to_proto(&reply.vote)),
        granted: reply.vote_granted,
        last_log_id: reply.last_log_id.as_ref().map(log_id_to_proto),
    }
}

pub(crate) fn vote_reply_from_proto(
    message: &internal::VoteReply,
) -> Result<VoteResponse<TypeConfig>, DecodeError> {
    Ok(VoteResponse::new(
        required_vote(message.vote.as_ref())?,
        message.last_log_id.as_ref().map(log_id_from_proto),
        message.granted,
    ))
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    /// Replica 2 asks for votes in term 8 because its leader hands over, as release 0.3.0 encodes it.
    const HANDOVER: [u8; 8] = [0x0a, 4, 0x08, 8, 0x10, 2, 0x18, 1];

    #[test]
    fn a_conflict_names_the_end_of_the_followers_log() {
        let id = |index| {
            log_id_from_proto(&storage::LogId {
                term: 3,
                leader_replica: 1,
                index,
            })
        };
        let conflict = |hinted: Option<Vec<_>>| {
            let hint = hinted.map(ConflictHint::new);
            Err(AppendError::Conflict {
                log_id: id(9),
                hint,
            })
        };
        let received =
            |sent| append_result_from_proto(&append_result_to_proto(&sent)).expect("a result");
        assert_eq!(
            received(conflict(Some(vec![id(5), id(7)]))),
            conflict(Some(vec![id(7)]))
        );
        assert_eq!(received(conflict(None)), conflict(None));
    }

    #[test]
    fn a_handover_is_sent_as_the_releases_expect_it() {
        let mut request = VoteRequest::new(Vote::new(8, 2), None);
        assert!(!vote_request_to_proto(&request).leadership_transfer);
        request.leadership_transfer_from = Some(Vote::new_committed(7, 1));
        assert_eq!(vote_request_to_proto(&request).encode_to_vec(), HANDOVER);
    }

    #[test]
    fn a_handover_replaces_only_the_leader_of_the_term_before() {
        let mut message = internal::VoteRequest::decode(&HANDOVER[..]).expect("a message");
        let handed_over_by = |message: &internal::VoteRequest, own| {
            let request = vote_request_from_proto(message, own).expect("it has a vote");
            request.leadership_transfer_from
        };
        let leader = Some(Vote::new_committed(7, 1));
        assert_eq!(handed_over_by(&message, leader), leader);
        let later_leader = Some(Vote::new_committed(8, 1));
        for other in [None, Some(Vote::new(7, 1)), later_leader] {
            assert_eq!(handed_over_by(&message, other), None, "{other:?}");
        }
        message.leadership_transfer = false;
        assert_eq!(handed_over_by(&message, leader), None);
    }
}
