//! Finds the program of a load, and invents holders for it.

use quorate_common::{
    context::CliContext,
    exit::Failure,
    quantity::Quantity,
    ui::{output::counted, progress},
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    ids::ProgramId,
    limits::RULE_LIMIT_MAX,
    program::{Program, ProgramDraft, sample},
};
use quorate_workload::{EnrolError, Holders};

use super::{
    args::{LoadArgs, Profile},
    morning::FAMILY_MAX,
};

/// Holders that are enrolled for each second of a closed loop. In a faster one, they come again.
const ENROLLED_PER_SECOND: f64 = 10_000.0;

/// The holders of a load.
pub(super) struct Customers {
    pub(super) holders: Holders,
    /// How many of them come.
    pub(super) count: u64,
    /// Why they are Korean people who ask for the first product, whatever the program is; `None`: they fit the program.
    pub(super) stand_ins: Option<String>,
    /// Holders who keep the row that an operator has given them.
    pub(super) registered_before: Vec<u64>,
}

impl Customers {
    /// Changes nothing in the cluster.
    pub(super) async fn invent(
        args: &LoadArgs,
        seed: u64,
        context: &CliContext,
    ) -> Result<Self, Failure> {
        let id = context.program(args.program)?;
        let now_ms = context.file.on_cluster_clock(&context.env).unix_ms();
        let (holders, stand_ins) = match find_program(id, context).await {
            Ok(program) => (Holders::of_the_day(program, seed, now_ms), None),
            Err(error) => (
                korean(id, seed),
                Some(format!(
                    "No holders were invented for the program, because it cannot be read: {error}"
                )),
            ),
        };
        if args.profile == Profile::Steady {
            ensure_they_take(args.qty, &holders, stand_ins.as_deref())?;
        }
        let ids = holders.count();
        if args.first_citizen >= ids {
            return Err(
                Failure::usage(format!("a seed has only {ids} holders of program {id}"))
                    .next("lower --first-citizen"),
            );
        }
        let holders = holders.skip(args.first_citizen);
        let mut count = args.citizens;
        if holders.need_enrolment() {
            count = count.min(reached_max(args));
        }
        if count > holders.count() {
            count = holders.count();
            tracing::warn!(
                "the IDs of program {id} are short, so the load has only {count} holders"
            );
        }
        Ok(Self {
            holders,
            count,
            stand_ins,
            registered_before: Vec::new(),
        })
    }

    /// Gives them the rows, cards or vouchers that they need.
    pub(super) async fn enrol(&mut self, context: &CliContext) -> Result<(), Failure> {
        if !self.holders.need_enrolment() {
            return Ok(());
        }
        context.output.print_progress(&format!(
            "enrolling {}",
            counted(self.count, "invented holder")
        ));
        let (operator, time_limit) = (context.operator()?, context.full_read_time_limit());
        let bar = progress::counter("holders", self.count, context.output);
        let enrolled = self
            .holders
            .enrol(0..self.count, &operator, time_limit, &|done| bar.inc(done))
            .await;
        bar.finish_and_clear();
        self.registered_before = enrolled.map_err(not_enrolled)?;
        Ok(())
    }
}

/// Refuses a quantity with more decimals than one of the holders' products has.
fn ensure_they_take(
    quantity: Quantity,
    holders: &Holders,
    stand_ins: Option<&str>,
) -> Result<(), Failure> {
    let Quantity::Decimal(amount) = quantity else {
        return Ok(());
    };
    if let Some(why) = stand_ins {
        return Err(Failure::usage(format!(
            "--qty must be a whole number. {why}"
        )));
    }
    holders.products().try_for_each(|product| {
        let steps = holders
            .program()
            .measure(Some(product))
            .decimals
            .steps(amount);
        steps
            .map(drop)
            .map_err(|error| Failure::usage(format!("for product {product}, --qty {error}")))
    })
}

/// The failure of a command whose invented holders were not enrolled.
pub(crate) fn not_enrolled(error: EnrolError) -> Failure {
    match error {
        EnrolError::Call(error) => error.into(),
        EnrolError::Refused(_) => Failure::unexpected(error.to_string()),
        EnrolError::ImportWaits(number) => Failure::usage(error.to_string()).next(format!(
            "approve it first, with `quorate admin register import FILE --approve {number}`"
        )),
        EnrolError::NeedsApproval => Failure::usage(error.to_string())
            .next("let two operators run `quorate admin register guards --second-operator off`"),
    }
}

/// Only operators get a program as a whole.
async fn find_program(id: ProgramId, context: &CliContext) -> Result<Program, Failure> {
    let found = Stored::read(context).await?.find(id).cloned();
    found.ok_or_else(|| Failure::usage(format!("the cluster has no program {id}")))
}

fn korean(id: ProgramId, seed: u64) -> Holders {
    let draft = sample::draft(vec![sample::rule("unknown", 0, RULE_LIMIT_MAX)]);
    let program = Program::new(ProgramDraft { id, ..draft });
    Holders::new(program.expect("the sample is valid"), seed, 0)
}

/// The most holders that the load can reach before it ends.
fn reached_max(args: &LoadArgs) -> u64 {
    let in_time = args.measured_time().map_or(u64::MAX, |time| {
        let seconds = (time + args.warmup.unwrap_or_default()).as_secs_f64();
        (seconds * args.rate.unwrap_or(ENROLLED_PER_SECOND)) as u64
    });
    let visits = args
        .count
        .map_or(in_time, |count| count.get().min(in_time))
        .max(1);
    match args.profile {
        Profile::Steady => visits,
        Profile::Morning => visits.saturating_mul(FAMILY_MAX),
    }
}
