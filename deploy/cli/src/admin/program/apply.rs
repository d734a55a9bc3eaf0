//! Puts a program and waits until every shard decides by it.

use std::time::Duration;

use quorate_client::{AdminClient, Operator};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard,
    ui::{json, output::Style, progress},
};
use quorate_policy::{
    Review,
    stored::{self, Stored},
};
use quorate_proto::{
    admin::{GetStatusRequest, ProgramStatus},
    program::Program,
};

use super::{approval::awaits, effect::Preview};

/// How often the status is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A program for the cluster.
pub(super) struct Put<'a> {
    pub(super) program: &'a Program,
    /// The version that the change is based on; 0: any.
    pub(super) expected_version: u64,
    /// The operator accepts that decisions change at once.
    pub(super) now: bool,
    pub(super) is_dry_run: bool,
}

impl<'a> Put<'a> {
    /// Is refused if the cluster no longer has the `current` version.
    pub(super) fn replacing(current: &Program, program: &'a Program, now: bool) -> Self {
        Self {
            program,
            expected_version: current.version(),
            now,
            is_dry_run: false,
        }
    }

    /// Shows the effect and the warnings, and puts the program unless a hazard stops that. `before`: the programs that the cluster has.
    pub(super) async fn apply(
        self,
        before: &Stored,
        mut review: Review,
        context: &CliContext,
    ) -> Result<Exit, Failure> {
        let (id, operator) = (self.program.id(), context.operator()?);
        let preview = Preview::new(before.find(id), self.program, context);
        review.hazards.splice(..0, preview.effect.hazard(self.now));
        if self.is_dry_run {
            return preview.print(review, context.output);
        }
        let mut warnings = preview.announce(review.warnings, context.output);
        hazard::confirm(review.hazards)?;
        if let Some(at_once) = preview.effect.warning() {
            warnings.add(at_once);
        }
        let put = stored::put(
            self.program,
            self.expected_version,
            self.now || preview.effect.needs_now(),
            &operator,
            context.time_limit,
        );
        let put = put.await?;
        if put.awaits_approval != 0 {
            let result = warnings.added_to(preview.added_to(json::value(&put)));
            return context.output.show(&result, |painter| {
                painter.paint(Style::Warning, &awaits(put.awaits_approval))
            });
        }

        let status = await_shards(id.as_str(), put.version, &operator, context).await?;
        let is_new = before.find(id).is_none();
        let mut default = before.default;
        if is_new {
            default = Stored::read(context).await?.default;
        }
        let mut result = warnings.added_to(preview.added_to(json::value(&status)));
        result["unchanged"] = put.unchanged.into();
        result["default_program"] = default.map(|id| id.to_string()).into();
        context.output.show(&result, |painter| {
            let version = put.version;
            let headline = if put.unchanged {
                format!("program {id} is as it was: version {version}")
            } else {
                format!("program {id} has version {version}")
            };
            let shards = format!("{} of {}", status.shards_current, status.shards_total);
            let mut text = painter.paint(Style::Good, &headline);
            text += &format!("\n  {shards} shards have version {version}");
            if let Some(default) = default.filter(|default| is_new && *default != id) {
                text += &format!(
                    "\n  it is a new program; {default} stays the default until `quorate admin program default {id}`"
                );
            }
            text
        })
    }
}

/// Waits until every shard has this version.
async fn await_shards(
    id: &str,
    version: u64,
    operator: &Operator,
    context: &CliContext,
) -> Result<ProgramStatus, Failure> {
    let until = context.env.monotonic() + context.time_limit;
    let bar = progress::counter("shards", 0, context.output);
    let status = loop {
        let method = AdminClient::get_status;
        let status = operator.call(GetStatusRequest {}, method, context.time_limit);
        let status = status.await?;
        let found = status.programs.into_iter().find(|p| p.program == id);
        let status = found.filter(|found| found.version >= version);
        if let Some(status) = &status {
            bar.set_length(status.shards_total.into());
            bar.set_position(status.shards_current.into());
        }
        match status {
            Some(status) if status.shards_current == status.shards_total => break status,
            status if context.env.monotonic() >= until => {
                bar.finish_and_clear();
                return Err(incomplete(id, version, status.as_ref()));
            }
            _ => context.env.sleep(POLL_INTERVAL).await,
        }
    };
    bar.finish_and_clear();
    Ok(status)
}

fn incomplete(id: &str, version: u64, status: Option<&ProgramStatus>) -> Failure {
    let (current, total) = status.map_or((0, 0), |status| {
        (status.shards_current, status.shards_total)
    });
    let what = format!(
        "program {id} has version {version}, and {current} of {total} shards are known to have it"
    );
    Failure::new(Exit::Unavailable, what)
        .next("it reaches the others as they answer: see `quorate admin status`")
}
