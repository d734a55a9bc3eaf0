//! Histories and records of either format, for callers that run under any program.

use std::{
    fs::File,
    io::{self, BufWriter, Write},
    path::Path,
};

use serde::Serialize;

use crate::{
    Report,
    extended::{self, history as second},
    facts::{Fact, Replica, Totals},
    history::{self as first, Position, Writer},
    limits,
};

/// A history of either format.
#[derive(Clone, Debug, PartialEq)]
pub enum AnyHistory {
    /// Format 1.
    Plain(first::History),
    /// Format 2.
    Extended(second::History),
}

/// A record of either format. Its JSON is its line in a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum AnyRecord {
    /// Format 1.
    Plain(first::Record),
    /// Format 2.
    Extended(second::Record),
}

/// What the records of both formats say about a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary<'h> {
    /// Index into the run's population.
    pub holder: u64,
    /// When the call started.
    pub start_us: u64,
    /// When the reply arrived.
    pub end_us: u64,
    /// Where it was decided, if the reply says so.
    pub position: Option<Position>,
    /// Why it was not answered; `None`: it was.
    pub failure: Option<&'h str>,
    /// It was not answered, and may have been done.
    pub is_unknown: bool,
    /// The answer repeats an earlier one.
    pub is_repeated: bool,
    /// It asks for a sale.
    pub is_sale: bool,
    /// It asks for a sale, which is granted.
    pub is_grant: bool,
    /// It uploads a slip.
    pub is_slip: bool,
    /// An operator has made it, so it has also written to the audit log.
    pub is_by_operator: bool,
}

impl AnyHistory {
    /// Runs every check.
    #[must_use]
    pub fn check(&self) -> Report {
        self.check_on(limits::THREADS_DEFAULT)
    }

    /// Runs every check. Format 1 is checked on this many threads.
    #[must_use]
    pub fn check_on(&self, threads: usize) -> Report {
        match self {
            Self::Plain(history) => crate::check_on(history, threads),
            Self::Extended(history) => extended::check(history),
        }
    }

    /// A summary of each record.
    pub fn calls(&self) -> impl Iterator<Item = Summary<'_>> {
        let (plain, extended) = match self {
            Self::Plain(history) => (&history.records[..], &[][..]),
            Self::Extended(history) => (&[][..], &history.records[..]),
        };
        plain
            .iter()
            .map(Summary::from)
            .chain(extended.iter().map(Summary::from))
    }

    /// Adds a record.
    ///
    /// # Panics
    /// It has the other format.
    pub fn push(&mut self, record: AnyRecord) {
        match (self, record) {
            (Self::Plain(history), AnyRecord::Plain(record)) => history.records.push(record),
            (Self::Extended(history), AnyRecord::Extended(record)) => history.records.push(record),
            (_, record) => panic!("the history has another format than {record:?}"),
        }
    }

    /// Adds the records and facts of another history.
    ///
    /// # Panics
    /// It has the other format.
    pub fn append(&mut self, other: Self) {
        match (self, other) {
            (Self::Plain(history), Self::Plain(other)) => {
                history.records.extend(other.records);
                history.facts.extend(other.facts);
            }
            (Self::Extended(history), Self::Extended(other)) => {
                history.records.extend(other.records);
                history.facts.extend(other.facts);
            }
            _ => panic!("the two histories have different formats"),
        }
    }

    /// Adds the cluster's counts.
    pub fn add_totals(&mut self, totals: Totals) {
        self.add_fact(Fact::Totals(totals), second::Fact::Totals(totals));
    }

    /// Adds the digest of a replica.
    pub fn add_replica(&mut self, replica: Replica) {
        self.add_fact(
            Fact::Replica(replica.clone()),
            second::Fact::Replica(replica),
        );
    }

    /// Notes that the cluster knew a holder before the run.
    pub fn add_known_before(&mut self, holder: u64) {
        self.add_fact(
            Fact::KnownBefore { citizen: holder },
            second::Fact::KnownBefore { holder },
        );
    }

    /// Notes that the pepper was replaced during the run.
    pub fn add_pepper_replaced(&mut self) {
        self.add_fact(Fact::PepperReplaced {}, second::Fact::PepperReplaced {});
    }

    /// Notes that the cluster was below version 6 for some of the run. Format 1 has no sale that the versions flag differently.
    pub fn add_earlier_version(&mut self) {
        if let Self::Extended(history) = self {
            history.facts.push(second::Fact::EarlierVersion {});
        }
    }

    /// Notes that the cluster was at version 6, at the latest until this Unix time. Format 1 has no grants, which that version decides
    /// differently.
    pub fn add_sixth_version(&mut self, until_ms: i64) {
        if let Self::Extended(history) = self {
            history.facts.push(second::Fact::SixthVersion { until_ms });
        }
    }

    /// Writes a file, replacing what was there.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn save(&self, path: &Path) -> io::Result<()> {
        let mut file = BufWriter::new(File::create(path)?);
        self.write(&mut file)?;
        file.flush()
    }

    /// Writes the text of its file.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn write(&self, to: impl Write) -> io::Result<()> {
        match self {
            Self::Plain(history) => history.write(Writer::new(to, &history.rules)?).map(drop),
            Self::Extended(history) => history.write(to),
        }
    }

    /// Writes only its facts, which end a file whose records were [written one by one](AnyRecord::write).
    ///
    /// # Errors
    /// They cannot be written.
    pub fn write_facts(&self, to: &mut dyn Write) -> io::Result<()> {
        match self {
            Self::Plain(history) => history.facts.iter().try_for_each(|it| write_line(to, it)),
            Self::Extended(history) => history.facts.iter().try_for_each(|it| write_line(to, it)),
        }
    }

    fn add_fact(&mut self, plain: Fact, extended: second::Fact) {
        match self {
            Self::Plain(history) => history.facts.push(plain),
            Self::Extended(history) => history.facts.push(extended),
        }
    }
}

impl AnyRecord {
    /// What both formats say.
    #[must_use]
    pub fn summary(&self) -> Summary<'_> {
        match self {
            Self::Plain(record) => record.into(),
            Self::Extended(record) => record.into(),
        }
    }

    /// Writes its line.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn write(&self, to: &mut BufWriter<File>) -> io::Result<()> {
        write_line(to, self)
    }
}

impl<'h> From<&'h first::Record> for Summary<'h> {
    fn from(record: &'h first::Record) -> Self {
        use first::{Call, Reply};
        let is_sale = matches!(record.call, Call::Sell { .. });
        Self {
            holder: record.citizen,
            start_us: record.start_us,
            end_us: record.end_us,
            position: record.reply.position(),
            failure: match &record.reply {
                Reply::NotDone { cause } | Reply::Unknown { cause } => Some(cause),
                _ => None,
            },
            is_unknown: matches!(record.reply, Reply::Unknown { .. }),
            is_repeated: record.reply.repeated(),
            is_sale,
            is_grant: is_sale && matches!(&record.reply, Reply::Verdict(it) if it.granted()),
            is_slip: matches!(record.call, Call::Slip { .. }),
            is_by_operator: matches!(record.call, Call::Correct { .. }),
        }
    }
}

impl<'h> From<&'h second::Record> for Summary<'h> {
    fn from(record: &'h second::Record) -> Self {
        use second::{Call, Outcome, Reply};
        let answer = record.reply.answer();
        let outcome = answer.map(|it| it.decision.outcome);
        let is_sale = matches!(record.call, Call::Sell { .. });
        Self {
            holder: record.holder,
            start_us: record.start_us,
            end_us: record.end_us,
            position: record.reply.position(),
            failure: match &record.reply {
                Reply::NotDone { cause } | Reply::Unknown { cause } => Some(cause),
                Reply::Answer(_) => None,
            },
            is_unknown: matches!(record.reply, Reply::Unknown { .. }),
            is_repeated: answer.is_some_and(|it| it.repeated)
                || outcome == Some(Outcome::Duplicate),
            is_sale,
            is_grant: is_sale && outcome == Some(Outcome::Granted),
            is_slip: matches!(record.call, Call::Slip { .. }),
            is_by_operator: record.site.is_none() && record.call != Call::List,
        }
    }
}

pub(crate) fn write_line(to: &mut (impl Write + ?Sized), value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *to, value)?;
    to.write_all(b"\n")
}
