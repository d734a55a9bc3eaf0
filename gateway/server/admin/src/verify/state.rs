//! What a verification has found so far, and its saved form.
//!
//! The saved form is a series of parts: a header, the shards, the stock, and an end that counts them. Each part is the
//! byte [`FORMAT`] and CBOR. Callers keep it for an hour at most, so a gateway reads only its own format.

use std::{collections::BTreeMap, iter::once};

use bytes::Bytes;
use minicbor::{Decode, Encode};
use quorate_proto::{
    admin::{Health, ShardVerification, VerifyResponse},
    cluster::ShardInfo,
    counts::ShardSummary,
    encoding::{self, DecodeError},
    ids::{FoundingId, RingPosition, ShardId},
    internal::ShardCheckpoint,
    ring::RingRange,
    shard_map::ShardMap,
};

use super::{
    programs_digest,
    stock::{self, Comparison},
    sum, worst,
};
use crate::limits;

/// Rises with every change of the saved form, or of its meaning.
const FORMAT: u8 = 1;

/// A verification whose checkpoints are written.
#[derive(Debug, PartialEq)]
pub(super) struct Verification {
    pub(super) header: Header,
    /// As they were at the checkpoints; the system shard first.
    pub(super) shards: Vec<Shard>,
    pub(super) stock: Comparison,
}

/// The cluster at the checkpoints.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct Header {
    #[n(0)]
    cluster_id: String,
    #[n(1)]
    founding: Option<FoundingId>,
    /// See [`programs_digest`].
    #[cbor(n(2), with = "minicbor::bytes")]
    pub(super) programs: [u8; 32],
}

/// One shard, and how far it was read.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct Shard {
    #[n(0)]
    pub(super) id: ShardId,
    /// `None` for the system shard.
    #[n(1)]
    pub(super) range: Option<RingRange>,
    /// `None` if they could not be written; `compared` then says why.
    #[n(2)]
    pub(super) checkpoints: Option<Checkpoints>,
    /// Whether the stock of its sites is part of the comparison.
    #[n(3)]
    pub(super) has_sites_added: bool,
    /// Set when its citizens are part of the comparison, too.
    #[n(4)]
    pub(super) compared: Option<Compared>,
}

/// The log indexes at which the two sides of a shard are read.
#[derive(Clone, Copy, Debug, PartialEq, Encode, Decode)]
pub(super) struct Checkpoints {
    #[n(0)]
    pub(super) sites: u64,
    #[n(1)]
    pub(super) citizens: u64,
}

/// The result of comparing the replicas of a shard.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub(super) struct Compared {
    #[cbor(n(0), with = "protobuf")]
    pub(super) verification: ShardVerification,
    /// What most replicas hold, without the programs.
    #[n(1)]
    summary: Option<ShardSummary>,
}

#[derive(Debug, Encode, Decode)]
enum Part {
    #[n(0)]
    Header(#[n(0)] Header),
    #[n(1)]
    Shards(#[n(0)] Vec<Shard>),
    #[n(2)]
    Stock(#[n(0)] stock::Part),
    /// With the number of parts before it.
    #[n(3)]
    End(#[n(0)] usize),
}

/// Puts a saved verification together.
#[derive(Debug, Default)]
pub(super) struct Loader {
    header: Option<Header>,
    shards: Vec<Shard>,
    stock: Comparison,
    parts: usize,
    bytes: usize,
    is_complete: bool,
}

/// Why a saved verification cannot be continued.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoadError {
    #[error("it was saved by a gateway of another release")]
    OtherFormat,
    #[error("the saved verification is of another cluster")]
    OtherCluster,
    #[error("the saved verification is too large")]
    TooLarge,
    #[error("the saved verification is incomplete")]
    Incomplete,
    #[error(transparent)]
    Malformed(#[from] DecodeError),
}

impl Verification {
    /// Starts with the checkpoints of the system shard and of `map.shards()`, or why a shard has none.
    pub(super) fn new(
        map: &ShardMap,
        system: Result<Checkpoints, String>,
        data: Vec<Result<Checkpoints, String>>,
    ) -> Self {
        let mut stock = Comparison::default();
        let mut shards = vec![Shard::new(map.system(), system)];
        for (info, checkpoints) in map.shards().iter().zip(data) {
            if let Err(why) = &checkpoints {
                stock.add_missing(info.shard, why);
            }
            shards.push(Shard::new(info, checkpoints));
        }
        let header = Header {
            cluster_id: map.cluster_id().to_owned(),
            founding: map.view().founding,
            programs: programs_digest(map.programs()),
        };
        Self {
            header,
            shards,
            stock,
        }
    }

    /// All of its checkpoints.
    pub(super) fn checkpoints(&self) -> Vec<ShardCheckpoint> {
        let mut all = Vec::new();
        for shard in &self.shards {
            let indexes = shard.checkpoints.iter();
            let indexes = indexes.flat_map(|both| [both.sites, both.citizens]);
            all.extend(indexes.map(|log_index| ShardCheckpoint {
                shard: shard.id.get(),
                log_index,
            }));
        }
        all
    }

    /// The data shards, by the start of their ranges.
    pub(super) fn owners(&self) -> BTreeMap<RingPosition, ShardId> {
        let start = |shard: &Shard| Some((shard.range?.first(), shard.id));
        self.shards.iter().filter_map(start).collect()
    }

    /// The saved form, which [`Loader`] reads.
    pub(super) fn parts(&self) -> impl Iterator<Item = Bytes> {
        // A shard takes as much room as dozens of sites.
        let shards = self.shards.chunks(limits::VERIFY_ROWS_PER_PART / 16);
        let parts = once(Part::Header(self.header.clone()))
            .chain(shards.map(|shards| Part::Shards(shards.to_vec())))
            .chain(self.stock.parts().map(Part::Stock));
        let parts = parts.map(Some).chain([None]).enumerate();
        parts.map(|(before, part)| {
            let mut bytes = vec![FORMAT];
            encoding::encode_into(&mut bytes, &part.unwrap_or(Part::End(before)));
            bytes.into()
        })
    }

    /// The result, with every difference, once all shards are compared.
    pub(super) fn finish(self) -> VerifyResponse {
        let compared = self.shards.into_iter().filter_map(|shard| shard.compared);
        let (verified, summaries): (Vec<_>, Vec<_>) =
            compared.map(|it| (it.verification, it.summary)).unzip();
        let data: Option<Vec<_>> = summaries.iter().skip(1).map(Option::as_ref).collect();
        let faults = data.map_or_else(Vec::new, |data| ShardSummary::contradictions_of_all(&data));
        let sums = if faults.is_empty() {
            Health::Ok
        } else {
            Health::Bad
        };
        let stock = self.stock.result();
        let totals = verified.iter().filter_map(|shard| shard.totals.as_ref());
        let healths = verified.iter().map(ShardVerification::health);
        VerifyResponse {
            health: worst(healths.chain([stock.health(), sums])).into(),
            detail: faults.join("; "),
            totals: Some(sum(totals)),
            shards: verified,
            stock: Some(stock),
        }
    }
}

impl Shard {
    fn new(info: &ShardInfo, checkpoints: Result<Checkpoints, String>) -> Self {
        Self {
            id: info.shard,
            range: info.range,
            checkpoints: checkpoints.as_ref().ok().copied(),
            has_sites_added: false,
            compared: checkpoints
                .err()
                .map(|why| Compared::unknown(info.shard, why)),
        }
    }
}

impl Compared {
    pub(super) fn new(verification: ShardVerification, held: Option<ShardSummary>) -> Self {
        let summary = held.map(|held| ShardSummary {
            programs: Vec::new(),
            ..held
        });
        Self {
            verification,
            summary,
        }
    }

    /// For a shard whose replicas could not be asked.
    pub(super) fn unknown(shard: ShardId, detail: String) -> Self {
        let verification = ShardVerification {
            shard: shard.get(),
            health: Health::Unknown.into(),
            detail,
            ..ShardVerification::default()
        };
        Self::new(verification, None)
    }
}

impl Loader {
    /// Adds the next part.
    pub(super) fn add(&mut self, part: &[u8]) -> Result<(), LoadError> {
        self.bytes += part.len();
        if self.bytes > limits::VERIFY_SAVED_BYTES_MAX {
            return Err(LoadError::TooLarge);
        }
        let part = match part.split_first() {
            Some((&FORMAT, part)) => encoding::decode_lenient("saved verification", part)?,
            Some(_) => return Err(LoadError::OtherFormat),
            None => return Err(LoadError::Incomplete),
        };
        self.is_complete = matches!(part, Part::End(before) if before == self.parts);
        self.parts += 1;
        match part {
            Part::Header(header) => self.header = Some(header),
            Part::Shards(shards) => self.shards.extend(shards),
            Part::Stock(part) => self.stock.add_part(part),
            Part::End(_) => {}
        }
        Ok(())
    }

    /// The verification, which must be of the cluster of `map`; `None` if there was no part.
    pub(super) fn finish(self, map: &ShardMap) -> Result<Option<Verification>, LoadError> {
        if self.parts == 0 {
            return Ok(None);
        }
        let header = self.header.filter(|_| self.is_complete);
        let header = header.ok_or(LoadError::Incomplete)?;
        if header.cluster_id != map.cluster_id() || header.founding != map.view().founding {
            return Err(LoadError::OtherCluster);
        }
        Ok(Some(Verification {
            header,
            shards: self.shards,
            stock: self.stock,
        }))
    }
}

/// A protobuf message as a byte string in CBOR.
mod protobuf {
    use minicbor::{
        Decoder, Encoder,
        decode::Error as DecodeError,
        encode::{Error as EncodeError, Write},
    };
    use prost::Message;

    pub(super) fn encode<Context, Writer: Write>(
        message: &impl Message,
        encoder: &mut Encoder<Writer>,
        _: &mut Context,
    ) -> Result<(), EncodeError<Writer::Error>> {
        encoder.bytes(&message.encode_to_vec())?.ok()
    }

    pub(super) fn decode<Context, Decoded: Message + Default>(
        decoder: &mut Decoder<'_>,
        _: &mut Context,
    ) -> Result<Decoded, DecodeError> {
        Decoded::decode(decoder.bytes()?).map_err(DecodeError::message)
    }
}
