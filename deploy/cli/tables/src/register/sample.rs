//! A program with a register, for tests and fuzzers.

use quorate_proto::{
    id_scheme::DefinedScheme,
    program::{Allowance, Limit, Names, Period, Program, ProgramDraft, sample},
    quantity::Amount,
};

use super::RegisterContext;

/// The name of the scheme that it defines.
const SCHEME: &str = "BOOK";

/// For that scheme, on 4 March 2026 at 15:00 UTC.
pub(crate) const fn context(program: &Program) -> RegisterContext<'_> {
    RegisterContext {
        program,
        scheme: SCHEME,
        now_ms: 1_772_636_400_000,
    }
}

/// With the classes `small` and `large`, and IDs of these shapes.
pub(crate) fn program(shapes: &[&str], counts_members: bool) -> Program {
    let allowance = if counts_members {
        Allowance::AmountPerMember(Amount::ONE)
    } else {
        Allowance::Amount(Amount::ONE)
    };
    let rule = sample::allowing(
        "r1",
        1_577_836_800_000,
        vec![Limit::new(allowance, Period::WEEK)],
    );
    let shapes = shapes.iter().map(|it| it.parse().expect("a valid shape"));
    let draft = ProgramDraft {
        classes: ["small", "large"]
            .map(|it| it.parse().expect("a valid id"))
            .into(),
        defined_schemes: vec![DefinedScheme {
            name: SCHEME.to_owned(),
            shapes: shapes.collect(),
            checks: Vec::new(),
        }],
        languages: vec![Names {
            language: "en".to_owned(),
            classes: [("large".to_owned(), "Large household".to_owned())].into(),
            ..Names::default()
        }],
        ..sample::draft(vec![rule])
    };
    Program::new(draft).expect("a valid program")
}
