//! Imports files and undoes them, with the commands that a gateway's service for operators sends. That service is not simulated.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_check::extended::answers;
use quorate_check::extended::history::{Call, Outcome as Decided, Reply};
use quorate_gateway::seams::{Dispatch, DispatchError};
use quorate_link::Env;
use quorate_proto::audit;
use quorate_proto::command::GatewayCommand;
use quorate_proto::ids::{CitizenKey, HistoryId, RequestId};
use quorate_proto::outcome::{CommandErrorKind, Outcome};
use quorate_proto::register::ImportRegisterRows;
use quorate_proto::register::import::{
    AdvanceImport, Cursor, File, Import, ImportRows, Row, RowCounts, Stamp, State, Step,
};
use quorate_proto::register::scan::{Job, Scan};
use quorate_proto::register::statement::Statement;
use quorate_workload::Request;

use super::calls::{self, entitlement, record_keys};
use super::{program, replies};
use crate::cluster::Cluster;
use crate::point_of_sale::{cause, citizen_key};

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
            _ => self.write_rows(None, requests).await,
        };
        replies.unwrap_or_else(|error| {
            let cause = cause(&error);
            vec![Reply::Unknown { cause }; requests.len()]
        })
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
        let replies = self.write_rows(Some(import.stamp()), rows).await?;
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
        stamp: Option<Stamp>,
        rows: &[Request],
    ) -> Result<Vec<Reply>, DispatchError> {
        let write = async |rows: &[Request]| {
            let (keys, command) = (record_keys(rows[0].holder), |key| {
                rows_command(stamp, rows, key)
            });
            self.gateway
                .write_about(&keys, command, self.deadline())
                .await
        };
        let (outcome, together) = write(rows).await?;
        let mut replies = Vec::new();
        for index in 0..rows.len() {
            let is_written = match &outcome {
                Outcome::RowEffects(effects) => effects.rows[index].is_some(),
                Outcome::RegisterImport(import) => import.changes[index].is_some(),
                Outcome::RegisterRow(_) => true,
                other => panic!("rows are answered with {other:?}"),
            };
            let at = if is_written {
                together
            } else {
                write(&rows[index..=index]).await?.1
            };
            replies.push(replies::plain(Decided::Done.into(), at));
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
        let (program, job) = (program::id(), Job::Undo(import.stamp()));
        let (mut next, mut pages) = (Some(Cursor::START), BTreeMap::new());
        while let Some(cursor) = next {
            let from = cursor.position;
            let scan = GatewayCommand::ScanRegister(Scan { program, from, job });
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
            Some((_, at)) if has_one_key => replies::plain(Decided::Done.into(), *at),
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
        let command = GatewayCommand::AdvanceImport(AdvanceImport {
            program: program::id(),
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

/// The command with these rows, under the pepper that gives the first holder this key. Without a stamp, the import has no number.
fn rows_command(stamp: Option<Stamp>, rows: &[Request], first: CitizenKey) -> GatewayCommand {
    let keys = |holder| {
        record_keys(holder)
            .by_pepper
            .into_iter()
            .map(|(_, key)| key.in_epoch(first.epoch()))
    };
    let pepper = keys(rows[0].holder).position(|key| key == first);
    let values = rows.iter().map(|request| {
        let key = pepper.and_then(|pepper| keys(request.holder).nth(pepper));
        let (row, _) = request.imported().expect("a row of a file");
        (
            key.expect("the gateway takes one of the keys"),
            entitlement(row),
        )
    });
    let program = program::id();
    match (stamp, rows) {
        (Some(stamp), _) => {
            // Lines only order the rows of one holder, and each has one.
            let row = |(citizen, values)| Row {
                citizen,
                line: 1,
                statement: Statement::of(values),
            };
            GatewayCommand::ImportRows(ImportRows {
                program,
                stamp,
                rows: values.map(row).collect(),
            })
        }
        (None, [only]) => calls::command(only, first),
        (None, _) => {
            let (_, dated_ms) = rows[0].imported().expect("a row of a file");
            GatewayCommand::ImportRegisterRows(ImportRegisterRows {
                program,
                dated_ms,
                rows: values.collect(),
            })
        }
    }
}
