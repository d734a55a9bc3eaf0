//! Says what the rows of a file would do, or writes them for an import that has begun.
//!
//! Invariants: only a batch whose digest the import has named is written; a batch is counted once, after its rows are in place.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use futures_util::{
    StreamExt as _,
    stream::{try_unfold, unfold},
};
use jiff::civil::Date;
use quorate_gateway_access::methods::actions;
use quorate_gateway_access::{admission, errors};
use quorate_gateway_api::service::Shared;
use quorate_link::Env;
use quorate_proto::{
    admin::{
        EffectExample, EffectKind, ImportEffect, ImportRowsRequest, ImportRowsResponse, RowValues,
    },
    ids::{ClassId, ProgramId},
    program::contract::FieldError,
    register::{
        BatchDigest, RowChange,
        import::{Import, RowCounts, Stamp, Step},
        update::{RowEffect, RowUpdate},
    },
    time::parse_date,
};
use tonic::{Status, Streaming};

use super::{
    batch::{self, Checked, Sent},
    imports, own_sites,
    sender::{Job, Sender, Written},
};
use crate::{Admitted, Responses, Unrecorded, holder_in, limits};

/// The rows of a request, and which batch they are.
type Batch = (u32, Vec<Sent>);

/// A stream whose first request was valid.
struct Stream {
    shared: Arc<Shared>,
    program: ProgramId,
    purpose: Purpose,
    /// The ledger's time when it was opened, Unix milliseconds. A plan has one day for all its rows.
    opened_ms: i64,
    admitted: Admitted,
}

enum Purpose {
    Plan(Stamp),
    /// The import as of its last step, and the digests of its batches.
    Write(Box<Import>, Vec<Bytes>),
}

/// Returns a response for each request. A plan enters the audit log here, and an import did when it began.
pub(crate) async fn import(
    shared: &Arc<Shared>,
    mut request: Streaming<ImportRowsRequest>,
    call: Unrecorded,
) -> Result<Responses<ImportRowsResponse>, Status> {
    let first = request.message().await.map_err(admission::with_reason)?;
    let mut first = first.unwrap_or_default();
    let batch = take_rows(&mut first);
    let map = shared.shard_map(call.admitted.deadline).await?;
    let program = super::program(&map, &first.program)?;
    let env = shared.env().clone();
    let (purpose, admitted) = if first.number == 0 {
        let latest_ms = imports::latest_ms(shared, &call.admitted).await?;
        let dated_ms = super::start_ms(parse_date(&first.dated), program, latest_ms)?;
        let subject = format!("program {}, a file of {}", program.id(), first.dated);
        let admitted = call.record(shared, &subject).await?;
        let ends_unlisted = super::ends_unlisted(first.ends_unlisted, &map);
        (
            Purpose::Plan(Stamp::planned(dated_ms, ends_unlisted)),
            admitted,
        )
    } else {
        let import = imports::find(shared, program.id(), first.number, &call.admitted).await?;
        let content = BatchDigest::of_all(&first.batch_digests);
        if !shared
            .auth
            .keys()
            .is_same_digest(&import.file.content, &content)
        {
            let why = format!("these are not the digests of import {}", first.number);
            return Err(errors::invalid("batch_digests", why));
        }
        let purpose = Purpose::Write(Box::new(import), first.batch_digests);
        (purpose, call.admitted)
    };
    let stream = Stream {
        program: program.id(),
        opened_ms: imports::ledger_ms(shared, &admitted).await?,
        shared: shared.clone(),
        purpose,
        admitted,
    };
    let start = (stream, request, Some(batch));
    let responses = try_unfold(start, |(mut stream, mut requests, first)| async move {
        let batch = match first {
            Some(batch) => batch,
            None => match requests.message().await.map_err(admission::with_reason)? {
                Some(mut request) => take_rows(&mut request),
                None => return Ok(None),
            },
        };
        let response = stream.answer(batch).await?;
        Ok(Some((response, (stream, requests, None))))
    });
    Ok(with_heartbeats(responses.boxed(), env))
}

fn with_heartbeats(
    responses: Responses<ImportRowsResponse>,
    env: Env,
) -> Responses<ImportRowsResponse> {
    let responses = unfold((responses, env), move |(mut responses, env)| async move {
        let interval = limits::REGISTER_HEARTBEAT_INTERVAL;
        let response = match env.timeout(interval, responses.next()).await {
            Ok(response) => response?,
            Err(_silent) => Ok(ImportRowsResponse {
                is_heartbeat: true,
                ..ImportRowsResponse::default()
            }),
        };
        Some((response, (responses, env)))
    });
    responses.boxed()
}

fn take_rows(request: &mut ImportRowsRequest) -> Batch {
    let rows = std::mem::take(&mut request.rows).into_iter();
    (request.batch, rows.map(Sent::from).collect())
}

impl Stream {
    async fn answer(&mut self, (index, sent): Batch) -> Result<ImportRowsResponse, Status> {
        if sent.is_empty() {
            return Ok(ImportRowsResponse::default());
        }
        let (shared, program) = (&*self.shared, self.program);
        let (mut digest, is_write) = (
            BatchDigest::default(),
            matches!(self.purpose, Purpose::Write(..)),
        );
        let checked = batch::check(shared, program, sent, |sent, program| {
            let (values, additions) = (sent.values.as_ref(), sent.additions.as_ref());
            if is_write {
                let id = sent.id.as_ref().map(|id| (&*id.scheme, id.number.as_str()));
                digest.add(sent.line, id.unwrap_or_default(), values, additions);
            }
            if sent.line == 0 {
                let (field, why) = (String::new(), "lines count from 1".to_owned());
                return Err(FieldError { field, why });
            }
            let none = RowValues::default();
            RowUpdate::read_with(values.unwrap_or(&none), additions, program)
                .map(RowUpdate::in_file)
        });
        let Checked {
            map,
            mut rows,
            mut refused,
        } = checked.await?;
        let now_ms = self.opened_ms;
        let (job, dated_ms, is_counted) = match &self.purpose {
            Purpose::Plan(stamp) => (Job::Plan(*stamp), stamp.dated_ms, false),
            Purpose::Write(import, digests) => {
                let open = import.check_open(map.view().history(), now_ms);
                open.map_err(|why| errors::invalid("number", why))?;
                check_batch(import, digests, index, &digest.finish())?;
                let stamp = import.stamp();
                (
                    Job::Write(stamp),
                    stamp.dated_ms,
                    index < import.batches_done,
                )
            }
        };
        // The answer shows stored rows. A short batch after the first is only the end of a large file.
        if index == 0 {
            let holders: Vec<_> = rows
                .iter()
                .map(|it| holder_in(&it.row.citizen, program))
                .collect();
            let action = if is_write {
                actions::IMPORT_REGISTER
            } else {
                actions::PLAN_IMPORT
            };
            self.admitted.deadline = shared.env().monotonic() + limits::REGISTER_COMMAND_TIMEOUT;
            self.admitted.record_each(shared, action, &holders).await?;
        }
        let sender = Sender {
            shared,
            program,
            job,
        };
        let schemes = rows.iter().map(|it| it.row.statement.scheme);
        let scheme = schemes
            .reduce(|all, next| all.filter(|_| all == next))
            .flatten();
        let definition = super::program(&map, program.as_str())?;
        let today = super::day(definition, now_ms);
        let planner = Sender {
            job: Job::Plan(Stamp::planned(dated_ms, None)),
            ..sender
        };
        let closed = own_sites::refuse_closed(planner, (&map, definition), today, &mut rows);
        refused.extend(closed.await?);
        let mut written = sender.send(&map, rows).await?;
        written.sort_by_key(|it| it.line);
        let mut effects = Effects::on(today);
        for Written { line, effect } in written {
            match effect {
                // The caller repeats a whole file, and learns that nothing has changed.
                Some(effect) if effect.is_repeated && is_counted => {
                    effects.add(line, &unchanged(&effect))
                }
                Some(effect) => effects.add(line, &effect),
                None => refused.push(batch::set_aside(line)),
            }
        }
        let response = ImportRowsResponse {
            is_heartbeat: false,
            effects: effects.by_kind.into_values().collect(),
            refused,
        };
        if let Purpose::Write(import, _) = &mut self.purpose {
            let step = Step::Wrote {
                batch: index,
                counts: counts(&response),
                scheme,
            };
            self.admitted.deadline = shared.env().monotonic() + limits::REGISTER_COMMAND_TIMEOUT;
            **import =
                imports::advance(shared, program, import.number, step, &self.admitted).await?;
        }
        Ok(response)
    }
}

fn check_batch(
    import: &Import,
    digests: &[Bytes],
    index: u32,
    digest: &[u8],
) -> Result<(), Status> {
    let number = import.number;
    if index > import.batches_done {
        let why = format!("import {number} lacks batch {}", import.batches_done);
        return Err(errors::invalid("batch", why));
    }
    if digests.get(index as usize).is_none_or(|it| it != digest) {
        let why = format!(
            "these are not the rows with which import {number} began: has the file changed?"
        );
        return Err(errors::invalid("rows", why));
    }
    Ok(())
}

fn unchanged(effect: &RowEffect) -> RowEffect {
    RowEffect {
        change: RowChange::Unchanged,
        before: effect.after(),
        stated: None,
        ..*effect
    }
}

fn counts(response: &ImportRowsResponse) -> RowCounts {
    let mut counts = RowCounts {
        refused: response.refused.len() as u64,
        ..RowCounts::default()
    };
    for effect in &response.effects {
        *match effect.kind() {
            EffectKind::Added => &mut counts.added,
            EffectKind::Ended => &mut counts.ended,
            EffectKind::Changed | EffectKind::Reduced => &mut counts.changed,
            EffectKind::Outdated => &mut counts.outdated,
            EffectKind::Unchanged | EffectKind::Unspecified => &mut counts.unchanged,
        } += effect.holders;
    }
    counts
}

/// The rows of a batch, by their effect and today's classes.
struct Effects {
    today: Date,
    by_kind: BTreeMap<(EffectKind, ClassId, ClassId), ImportEffect>,
}

impl Effects {
    const fn on(today: Date) -> Self {
        Self {
            today,
            by_kind: BTreeMap::new(),
        }
    }

    fn add(&mut self, line: u64, row: &RowEffect) {
        let (kind, today) = (row.kind(self.today), self.today);
        let (class, becomes) = (row.before.class_on(today), row.after().class_on(today));
        let new = || ImportEffect {
            kind: kind.into(),
            class: class.to_string(),
            becomes: becomes.to_string(),
            ..ImportEffect::default()
        };
        let effect = self
            .by_kind
            .entry((kind, class, becomes))
            .or_insert_with(new);
        effect.holders += 1;
        effect.endable += u64::from(row.was_endable);
        effect.made_permanent += u64::from(row.becomes_permanent());
        let keeps_class = kind == EffectKind::Changed && class == becomes;
        let grows = row.after().members > row.before.members;
        effect.grown += u64::from(keeps_class && grows && !row.becomes_permanent());
        if kind != EffectKind::Unchanged && effect.examples.len() < limits::REGISTER_EXAMPLES_MAX {
            let in_file = row.stated.unwrap_or(row.before);
            effect.examples.push(EffectExample {
                line,
                stored: (kind != EffectKind::Added).then(|| (&row.before).into()),
                in_file: Some((&in_file).into()),
                stored_additions: row.before.additions(),
                additions_in_file: in_file.additions(),
            });
        }
    }
}
