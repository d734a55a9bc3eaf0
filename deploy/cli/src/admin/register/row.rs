//! One holder's row: `quorate admin register set`, `show`, `hold` and `release`.

use clap::Args;
use jiff::civil::Date;
use prost_types::Timestamp;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        case_file::next_permit,
        output::{Style, facts},
        time,
    },
};
use quorate_proto::{
    admin::{
        CorrectRegisterRowRequest, GetHolderResponse, NextPermit, RegisterRow, RowAdditions,
        RowValues, SetHoldRequest,
    },
    limits::MEMBERS_MAX,
    program::Program,
    time::{timestamp, unix_ms},
};

use super::with_register;
use crate::counter::args::PersonArgs;

#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    #[command(flatten)]
    holder: PersonArgs,

    #[command(flatten)]
    row: RowArgs,

    /// Why; for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

#[derive(Args, Debug)]
struct RowArgs {
    /// One of the program's classes, or `other`
    #[arg(long, value_name = "CLASS")]
    class: String,

    /// The size of the household [default: as in the holder's row, or 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(MEMBERS_MAX)))]
    members: Option<u32>,

    /// The last day of the class [default: as in the holder's row if the class stays the same, or else no end]
    #[arg(long, value_name = "DATE", value_parser = time::parse_date)]
    until: Option<Date>,

    /// The class after that day [default: as in the holder's row if the class stays the same, or else other]
    #[arg(long, value_name = "CLASS", requires = "until")]
    then: Option<String>,

    /// Remove the end of the class
    #[arg(long, conflicts_with = "until")]
    no_end: bool,

    /// The first day of the class [default: as in the holder's row if the class stays the same, or else none]
    #[arg(long, value_name = "DATE", value_parser = time::parse_date)]
    first_day: Option<Date>,

    /// Remove the first day of the class
    #[arg(long, conflicts_with = "first_day")]
    no_first_day: bool,

    /// A random UUID that the feed repeats with the holder's sales; an empty text removes it [default: as in the holder's row]
    #[arg(long, value_name = "UUID")]
    feed_reference: Option<String>,

    /// The code of the holder's own site; an empty text removes it [default: as in the holder's row]
    #[arg(long, value_name = "CODE")]
    own_site: Option<String>,

    /// Remove the next permit [default: it stays if it has yet to begin, and the class and dates stay the same]
    #[arg(long)]
    no_next_permit: bool,
}

#[derive(Args, Debug)]
pub(crate) struct HoldArgs {
    #[command(flatten)]
    holder: PersonArgs,

    /// Why; for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

pub(super) async fn set(args: SetArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (id, program) = args.holder.read(context).await?;
    let program = with_register(program, context).await?;
    let GetHolderResponse { row, read_at, .. } = context.holder(&id, program.id()).await?;
    let before = match row.as_ref().filter(|row| row.dated_at.is_some()) {
        Some(row) => format!("before, it was:\n{}", facts(describe(Some(row), &program))),
        None => "note: the holder had no row before; if they should have had one, check the ID"
            .to_owned(),
    };
    let (row, today) = (
        row.unwrap_or_default(),
        time::format(read_at, program.zone(), "%Y-%m-%d"),
    );
    let request = CorrectRegisterRowRequest {
        citizen: Some(id.to_message()),
        program: program.id().to_string(),
        values: Some(args.row.applied_to(&row)),
        reason: args.reason.unwrap_or_default(),
        decided_at: Some(decided_at(read_at, row.dated_at)),
        additions: args.row.additions(&row),
    };
    if request.additions.is_some() {
        let operator = context.operator()?;
        operator
            .require_upgraded_gateways(context.time_limit)
            .await?;
    }
    let answer = context
        .change(request, AdminClient::correct_register_row)
        .await?;
    if answer.is_outdated {
        return Err(changed_meanwhile());
    }
    let idle = answer.row.as_ref().and_then(|row| why_idle(row, &today));
    context.show(&answer, |painter| {
        let headline = format!("the row is in the register of {}", program.id());
        let row = facts(describe(answer.row.as_ref(), &program));
        let idle = idle.map(|why| format!("\n{}", painter.paint(Style::Warning, why)));
        format!(
            "{}\n{row}{}\n\n{before}",
            painter.paint(Style::Good, &headline),
            idle.unwrap_or_default()
        )
    })
}

/// A note if the holder does not have the row's class today. Dates in this form sort as texts.
fn why_idle(row: &RegisterRow, today: &str) -> Option<&'static str> {
    let until = row.entitlement.as_ref().map_or("", |it| &it.until);
    if row.is_held {
        Some("note: the holder is on hold, and gets nothing until they are released")
    } else if !until.is_empty() && until < today && row.next_permit.is_none() {
        Some("note: the last day of this class is past; --until or --no-end renews it")
    } else {
        (*row.first_day > *today).then_some("note: the first day of this class is still to come")
    }
}

pub(super) async fn hold(
    args: HoldArgs,
    is_held: bool,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let (id, program) = args.holder.read(context).await?;
    let program = with_register(program, context).await?;
    let (before, decided_at) = match context.holder(&id, program.id()).await {
        Ok(GetHolderResponse { row, read_at, .. }) => {
            let before = row.unwrap_or_default();
            let time = decided_at(read_at, before.hold_changed_at);
            (before, Some(time))
        }
        // No budget may stop a hold. The gateway then chooses its time.
        Err(failure) if is_held && failure.is_from_guard() => (RegisterRow::default(), None),
        Err(failure) => return Err(failure),
    };
    let request = SetHoldRequest {
        citizen: Some(id.to_message()),
        program: program.id().to_string(),
        is_held,
        reason: args.reason,
        decided_at,
    };
    let answer = context.change(request, AdminClient::set_hold).await?;
    if answer.is_outdated {
        return Err(changed_meanwhile());
    }
    context.show(&answer, |painter| {
        let headline = match (is_held, before.is_held) {
            (true, _) => format!(
                "the holder gets nothing under {} until they are released",
                program.id()
            ),
            (false, true) => "the holder is released".to_owned(),
            (false, false) => "the holder was not on hold".to_owned(),
        };
        let row = facts(describe(answer.row.as_ref(), &program));
        let unlisted = answer.row.as_ref().is_none_or(|row| row.dated_at.is_none());
        let note = unlisted
            .then_some("\nnote: the holder has no row; if they should have one, check the ID");
        format!(
            "{}\n{row}{}",
            painter.paint(Style::Good, &headline),
            note.unwrap_or_default()
        )
    })
}

/// The ledger's time when the row was read, so that this machine's clock does not matter, and in any case after the stored time.
fn decided_at(read_at: Option<Timestamp>, stored: Option<Timestamp>) -> Timestamp {
    let ms = |time: Option<Timestamp>| time.as_ref().and_then(unix_ms).unwrap_or(0);
    timestamp(ms(read_at).max(ms(stored) + 1))
}

fn changed_meanwhile() -> Failure {
    Failure::usage("somebody has changed this holder at the same time, and that change stays")
        .next("look at it with `quorate admin register show`")
}

impl RowArgs {
    /// The corrected row. It keeps what the options do not name; dates belong to their class.
    fn applied_to(&self, row: &RegisterRow) -> RowValues {
        let stored = row.entitlement.clone().unwrap_or_default();
        let is_same_class = stored.class == self.class;
        let kept = |text: String, is_removed: bool| {
            if is_same_class && !is_removed {
                text
            } else {
                String::new()
            }
        };
        let text = |date: Date| date.to_string();
        let first_day = kept(row.first_day.clone(), self.no_first_day);
        RowValues {
            class: self.class.clone(),
            members: Some(self.members.unwrap_or(stored.members.max(1))),
            first_day: Some(self.first_day.map_or(first_day, text)),
            until: Some(self.until.map_or(kept(stored.until, self.no_end), text)),
            then: Some(self.then.clone().unwrap_or(kept(stored.then, self.no_end))),
            feed_reference: self.feed_reference.clone(),
        }
    }

    /// `None`: the options change neither the own site nor the next permit.
    fn additions(&self, row: &RegisterRow) -> Option<RowAdditions> {
        let removes_next = self.no_next_permit && row.next_permit.is_some();
        let additions = RowAdditions {
            own_site: self.own_site.clone(),
            next_permit: removes_next.then(NextPermit::default),
        };
        Some(additions).filter(|it| *it != RowAdditions::default())
    }
}

pub(super) async fn show(args: PersonArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (id, program) = args.read(context).await?;
    let program = with_register(program, context).await?;
    let mut answer = context.holder(&id, program.id()).await?;
    // It is about the row; `admin history` shows the rest.
    answer.balance = None;
    context.show(&answer, |_| {
        let row = answer.row.as_ref();
        let is_listed = row.is_some_and(|row| row.dated_at.is_some());
        let not = if is_listed { "" } else { "not " };
        let mut about = describe(row, &program);
        about.push(("class today", answer.holder_class.clone()));
        format!("{not}in the register of {}\n{}", program.id(), facts(about))
    })
}

/// Leaves out what the row does not have.
fn describe(row: Option<&RegisterRow>, program: &Program) -> Vec<(&'static str, String)> {
    let row = row.cloned().unwrap_or_default();
    let mut about = Vec::new();
    // A row without a date only has a block or a hold.
    if let Some(entitlement) = row.entitlement.filter(|_| row.dated_at.is_some()) {
        about.extend([
            ("class", entitlement.class),
            ("members", entitlement.members.to_string()),
            ("first day", row.first_day),
            ("until", entitlement.until),
            ("then", entitlement.then),
            ("own site", row.own_site.unwrap_or_default()),
            (
                "next permit",
                row.next_permit
                    .as_ref()
                    .map(next_permit)
                    .unwrap_or_default(),
            ),
            ("feed reference", row.feed_reference.unwrap_or_default()),
            (
                "dated",
                time::format(row.dated_at, program.zone(), "%Y-%m-%d"),
            ),
        ]);
    }
    if row.is_held {
        let since = time::day_and_time(row.hold_changed_at, program.zone());
        about.push(("on hold", format!("since {since}")));
    }
    if row.card_serial > 0 {
        let serial = row.card_serial;
        about.push(("cards", format!("those below serial {serial} are blocked")));
    }
    about.retain(|(_, value)| !value.is_empty());
    about
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use quorate_proto::admin::Entitlement;

    use super::*;

    #[derive(Parser)]
    struct Set {
        #[command(flatten)]
        args: RowArgs,
    }

    #[test]
    fn a_correction_keeps_what_it_does_not_name() {
        let row = RegisterRow {
            entitlement: Some(Entitlement {
                class: "relief".to_owned(),
                members: 4,
                until: "2026-03-31".to_owned(),
                then: "basic".to_owned(),
            }),
            first_day: "2026-03-01".to_owned(),
            ..RegisterRow::default()
        };
        for (options, expected) in [
            (
                "--class relief --members 3",
                "3 2026-03-01 2026-03-31 basic",
            ),
            (
                "--class relief --until 2026-04-30",
                "4 2026-03-01 2026-04-30 basic",
            ),
            ("--class relief --no-end", "4 2026-03-01"),
            ("--class relief --no-first-day", "4  2026-03-31 basic"),
            ("--class basic", "4"),
        ] {
            let Set { args } = Set::parse_from(["set"].into_iter().chain(options.split(' ')));
            let it = args.applied_to(&row);
            let (members, from, until, then) =
                (it.members(), it.first_day(), it.until(), it.then());
            assert_eq!(format!("{members} {from} {until} {then}").trim(), expected);
        }
    }
}
