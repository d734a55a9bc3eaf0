//! Imports files and undoes them, with the commands that a gateway's service for operators sends. That service is not simulated.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_check::history::{Call, Outcome as Decided, Reply, answers};
use quorate_gateway::seams::{Dispatch, DispatchError};
use quorate_link::Env;
use quorate_proto::audit;
use quorate_proto::command::CommandBody;
use quorate_proto::ids::{CitizenKey, HistoryId, RequestId};
use quorate_proto::outcome::{CommandErrorKind, Outcome};
use quorate_proto::register::import::{
    AdvanceImport, Cursor, File, Import, ImportRows, Row, RowCounts, Stamp, State, Step,
};
use quorate_proto::register::scan::{Job, Scan};
use quorate_proto::register::update::RowUpdate;
use quorate_workload::Request;

use crate::cluster::Cluster;
use crate::point_of_sale::{Scheme, cause, citizen_key, entitlement, record_keys, replies};

/// The numbered imports that have begun, by their ids in the history.
pub(super) type Begun = Mutex<BTreeMap<RequestId, Import>>;

/// One attempt at an import or an undo, through one gateway.
pub(super) struct Attempt<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) gateway: &'a Dispatch,
    /// Has the gateway's clock.
    pub(super) env: &'a Env,
    pub(super) begun: &'a Begun,
}

impl Attempt<'_> {
    /// Returns a reply for each request. A failure can leave a part of the work done, so all outcomes are unknown then.
    pub(super) async fn send(&self, requests: &[Request]) -> Vec<Reply> {
        let replies = match requests[0].call {
            Call::Import {
                request, dated_ms, ..
            } => self.import(request, dated_ms, requests).await,
            Call::Undo { import, .. } => self.undo(import, requests).await,
            _ => unreachable!("only these calls are about files"),
        };
        replies.unwrap_or_else(|error| vec![Reply::unknown(cause(&error)); requests.len()])
    }

    async fn import(
        &self,
        id: RequestId,
        dated_ms: i64,
        rows: &[Request],
    ) -> Result<Vec<Reply>, DispatchError> {
        if !self.begun.lock().contains_key(&id) {
            let begun = self.take_step(0, Step::Begin(file(id, dated_ms))).await?;
            self.begun.lock().insert(id, begun);
        }
        let import = self.begun.lock()[&id].clone();
        let replies = self.write_rows(import.stamp(), rows).await?;
        let (batch, counts) = (0, RowCounts::default());
        self.advance(
            &import,
            Step::Wrote {
                batch,
                counts,
                scheme: None,
            },
        )
        .await?;
        Ok(replies)
    }

    /// Sends all rows to the shard of the first, and those that it skips one by one.
    async fn write_rows(
        &self,
        stamp: Stamp,
        rows: &[Request],
    ) -> Result<Vec<Reply>, DispatchError> {
        let write = async |rows: &[Request]| {
            let (keys, command) = (record_keys(Scheme::Grain, rows[0].holder), |key| {
                rows_command(stamp, rows, key)
            });
            self.gateway
                .write_about(&keys, command, self.deadline())
                .await
        };
        let (outcome, together) = write(rows).await?;
        let mut replies = Vec::new();
        for index in 0..rows.len() {
            let Outcome::RowEffects(effects) = &outcome else {
                panic!("rows are answered with {outcome:?}");
            };
            let at = if effects.rows[index].is_some() {
                together
            } else {
                write(&rows[index..=index]).await?.1
            };
            replies.push(replies::untimed(Decided::Done.into(), at));
        }
        Ok(replies)
    }

    async fn undo(&self, id: RequestId, holders: &[Request]) -> Result<Vec<Reply>, DispatchError> {
        let import = self.begun.lock()[&id].clone();
        match self.advance(&import, Step::Undo).await {
            // A late attempt to begin an earlier file has made another import the last one.
            Err(DispatchError::Rejected(error)) if error.kind == CommandErrorKind::ImportState => {
                return Ok(vec![answers::only(Decided::TooLate); holders.len()]);
            }
            begun => begun?,
        }
        let (program, job) = (Scheme::Grain.id(), Job::Undo(import.stamp()));
        let (mut next, mut pages) = (Some(Cursor::START), BTreeMap::new());
        while let Some(cursor) = next {
            let from = cursor.position;
            let scan = CommandBody::ScanRegister(Scan { program, from, job });
            let (Outcome::Scanned(page), at) =
                self.gateway.write(from, &scan, self.deadline()).await?
            else {
                panic!("{scan:?} is not answered with its page");
            };
            pages.insert(from, at);
            next = cursor.after(page.next, self.has_two_peppers()?);
        }
        let scanned = Step::Scanned {
            from: State::Undoing(Cursor::START),
            next,
            rows: 0,
            superseded: 0,
        };
        self.advance(&import, scanned).await?;
        // A holder with two keys is on two pages, and either may have undone their row.
        let has_one_key = !self.has_two_peppers()?;
        let reply = |request: &Request| match pages
            .range(..=citizen_key(request.holder).position())
            .next_back()
        {
            Some((_, at)) if has_one_key => replies::untimed(Decided::Done.into(), *at),
            _ => answers::only(Decided::Done),
        };
        Ok(holders.iter().map(reply).collect())
    }

    /// Notes a step in the list of imports. After a repair, that list refuses the import or lacks it, so only the lost commands about
    /// holders are repeated.
    async fn advance(&self, import: &Import, step: Step) -> Result<(), DispatchError> {
        if import.history == self.history()? {
            self.take_step(import.number, step).await?;
        }
        Ok(())
    }

    async fn take_step(&self, number: u32, step: Step) -> Result<Import, DispatchError> {
        let command = CommandBody::AdvanceImport(AdvanceImport {
            program: Scheme::Grain.id(),
            operator: "operator".to_owned(),
            history: self.history()?,
            number,
            step,
        });
        match self
            .gateway
            .write(audit::POSITION, &command, self.deadline())
            .await?
        {
            (Outcome::Import(import), _) => Ok(*import),
            (other, _) => panic!("{command:?} is answered with {other:?}"),
        }
    }

    fn history(&self) -> Result<HistoryId, DispatchError> {
        Ok(self.cluster.view().ok_or_else(no_view)?.history())
    }

    fn has_two_peppers(&self) -> Result<bool, DispatchError> {
        Ok(self
            .cluster
            .peppers()
            .ok_or_else(no_view)?
            .previous
            .is_some())
    }

    fn deadline(&self) -> Duration {
        self.env.monotonic() + self.cluster.plan().load.call_time_max
    }
}

fn no_view() -> DispatchError {
    DispatchError::NotDone("no node has a view".to_owned())
}

/// Its id stands in for its digests, which shards only compare.
fn file(id: RequestId, dated_ms: i64) -> File {
    let mut content = [0; 32];
    content[..16].copy_from_slice(&id.get());
    File {
        name: "register.csv".to_owned(),
        sha256: content,
        dated_ms,
        is_complete: false,
        batches: 1,
        content,
        dialect: None,
        ends_unlisted: None,
    }
}

/// The command with these rows, under the pepper that gives the first holder this key.
fn rows_command(stamp: Stamp, rows: &[Request], first: CitizenKey) -> CommandBody {
    let keys = |holder| {
        record_keys(Scheme::Grain, holder)
            .by_pepper
            .into_iter()
            .map(|(_, key)| key.in_epoch(first.epoch()))
    };
    let pepper = keys(rows[0].holder).position(|key| key == first);
    let row = |request: &Request| {
        let key = pepper.and_then(|pepper| keys(request.holder).nth(pepper));
        let (row, _) = request.imported().expect("a row of a file");
        Row {
            citizen: key.expect("the gateway takes one of the keys"),
            // Lines only order the rows of one holder, and each has one.
            line: 1,
            statement: RowUpdate::of(entitlement(row)),
        }
    };
    CommandBody::ImportRows(ImportRows {
        program: Scheme::Grain.id(),
        stamp,
        rows: rows.iter().map(row).collect(),
    })
}
