//! `quorate admin register count`, and the counts that a complete file and an undo show first.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        output::{Style, counted, counted_as, table, thousands},
        progress,
    },
};
use quorate_proto::{
    admin::{ClassCount, CountRegisterRequest, FlaggedSlip},
    ids::ProgramId,
    limits::UNDO_SLIPS_LISTED_MAX,
};
use quorate_setup::register_import::Pass;
use serde::Serialize;

#[derive(Args, Debug)]
pub(crate) struct CountArgs {
    /// The program [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,
}

/// Rows of a whole register.
#[derive(Debug, Default, Serialize)]
pub(super) struct Counts {
    /// By name.
    classes: Vec<Class>,
    /// Rows that are still under the previous pepper, where they cannot be told from those that have moved: at most this many.
    not_moved: u64,
    /// Rows that an undo leaves, because they were written again.
    #[serde(skip)]
    pub(super) superseded: u64,
    /// Rows that are counted although they may be of another ID scheme.
    #[serde(skip)]
    pub(super) of_unknown_scheme: u64,
    /// The first slips that stay flagged after an undo.
    #[serde(skip)]
    pub(super) slips: Vec<FlaggedSlip>,
}

/// As a [`ClassCount`].
#[derive(Debug, Default, Serialize)]
struct Class {
    class: String,
    becomes: String,
    holders: u64,
    members: u64,
    held: u64,
    not_begun: u64,
}

pub(super) async fn run(args: CountArgs, context: &CliContext) -> Result<Exit, Failure> {
    let program = super::with_register(context.program(args.program)?, context).await?;
    let request = CountRegisterRequest {
        program: program.id().to_string(),
        ..CountRegisterRequest::default()
    };
    let counts = count(request, None, context).await?;
    context.output.show(&counts, |painter| {
        let holders = counted(counts.holders(), "holder");
        let headline = format!("the register of {} has {holders}", program.id());
        let rows = counts.classes.iter().map(|it| {
            let [holders, members, held, not_begun] =
                [it.holders, it.members, it.held, it.not_begun].map(thousands);
            [it.class.clone(), holders, members, held, not_begun]
        });
        let head = ["class today", "holders", "members", "on hold", "not begun"];
        let not_moved = (counts.not_moved > 0).then(|| {
            let rows = counted_as(counts.not_moved, "holder is", "holders are");
            format!("\n{rows} in no class here: their rows have not moved to the new pepper")
        });
        let (headline, rows) = (
            painter.paint(Style::Strong, &headline),
            table(head, &[1, 2, 3, 4], rows),
        );
        format!("{headline}\n{rows}{}", not_moved.unwrap_or_default())
    })
}

/// Reads the whole register. With a `scheme`, it leaves out the rows that are known to have another.
pub(super) async fn count(
    mut request: CountRegisterRequest,
    scheme: Option<&str>,
    context: &CliContext,
) -> Result<Counts, Failure> {
    let bar =
        progress::counter("counting, percent", 100, context.output).with_finish(progress::CLEAR);
    let (mut counts, mut previous, mut found, mut copied) = (Counts::default(), 0, 0, 0);
    loop {
        let part = context
            .admin(request.clone(), AdminClient::count_register)
            .await?;
        let is_wanted = |it: &ClassCount| {
            it.id_scheme.is_empty() || scheme.is_none_or(|own| own == it.id_scheme)
        };
        for class in part.classes_by_scheme.into_iter().filter(is_wanted) {
            counts.add(class);
        }
        for slip in part.flagged_slips {
            if counts.slips.len() < UNDO_SLIPS_LISTED_MAX && !counts.slips.contains(&slip) {
                counts.slips.push(slip);
            }
        }
        counts.superseded += part.superseded;
        previous += part.previous_rows;
        found += part.previous_found;
        copied += part.copied_rows;
        if part.next == 0 {
            counts.not_moved = found.min(previous.saturating_sub(copied));
            return Ok(counts);
        }
        request.from = part.next;
        bar.set_position(part.next / (u64::MAX / 100));
    }
}

/// Such as "van → car", or "van" if it stays.
pub(super) fn change_of_class(class: &str, becomes: &str) -> String {
    if class == becomes {
        class.to_owned()
    } else {
        format!("{class} → {becomes}")
    }
}

impl Counts {
    pub(super) fn holders(&self) -> u64 {
        self.classes.iter().map(|it| it.holders).sum::<u64>() + self.not_moved
    }

    /// For a table: the change of class, and the holders.
    pub(super) fn rows(&self) -> impl Iterator<Item = (String, u64)> {
        let classes = self.classes.iter();
        let classes = classes.map(|it| (change_of_class(&it.class, &it.becomes), it.holders));
        let not_moved = ("any, under the previous pepper".to_owned(), self.not_moved);
        classes
            .chain([not_moved])
            .filter(|(_, holders)| *holders > 0)
    }

    /// The holders that a file has no row for. Only their numbers are known.
    pub(super) fn without(&self, plan: &Pass) -> Self {
        let rest = |all: &Class| {
            let named = plan.effects.iter().filter(|it| it.class == all.class);
            Class {
                class: all.class.clone(),
                becomes: all.becomes.clone(),
                holders: all.holders.saturating_sub(named.map(|it| it.endable).sum()),
                ..Class::default()
            }
        };
        Self {
            classes: self
                .classes
                .iter()
                .map(rest)
                .filter(|it| it.holders > 0)
                .collect(),
            slips: Vec::new(),
            ..*self
        }
    }

    fn add(&mut self, part: ClassCount) {
        let order = |it: &Class| (&it.class, &it.becomes).cmp(&(&part.class, &part.becomes));
        let at = self.classes.binary_search_by(order).unwrap_or_else(|at| {
            let new = Class {
                class: part.class.clone(),
                becomes: part.becomes.clone(),
                ..Class::default()
            };
            self.classes.insert(at, new);
            at
        });
        if part.id_scheme.is_empty() {
            self.of_unknown_scheme += part.holders;
        }
        let sum = &mut self.classes[at];
        sum.holders += part.holders;
        sum.members += part.members;
        sum.held += part.held;
        sum.not_begun += part.not_begun;
    }
}
