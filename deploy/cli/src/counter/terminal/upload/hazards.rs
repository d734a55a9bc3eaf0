//! The doubts about who has bought what and when, which stop a list before any of its lines is recorded.

use std::io;

use jiff::{Timestamp, tz::TimeZone};
use quorate_common::{context::CliContext, hazard::Hazard, ui::output::counted_as};
use quorate_proto::v1::ProgramSummary;
use quorate_tables::{
    Findings,
    paper_list::{Line, PaperList},
};

use super::UploadArgs;

/// Invalid lines that a stop describes. A dry run lists all of them.
const NAMED_LINES_MAX: usize = 10;

/// `unreadable`: why the lines of earlier uploads are not known.
pub(super) fn of_list(
    list: &PaperList,
    unreadable: Option<io::Error>,
    args: &UploadArgs,
    program: &ProgramSummary,
    context: &CliContext,
) -> Vec<Hazard> {
    let mut hazards = args.table.hazards(&list.findings.suspicions);
    let times_ms = list.lines.iter().map(|line| line.sale.sold_at_ms);
    if differs(&context.time_zone, &program.time_zone, times_ms) {
        let (own, other) = (&context.file.value.time_zone, &program.time_zone);
        let effect = format!(
            "the times would be read in {own}, the context's time zone, and the program's is {other}"
        );
        let hazard = Hazard::new(effect, "--other-time-zone", args.other_time_zone);
        hazards.push(hazard.remedy("give the context the time zone of the shop"));
    }
    hazards.extend(foreign_scheme(&list.lines, program).map(|scheme| {
        let effect =
            format!("the IDs would be read as {scheme}, which the program does not accept");
        let hazard = Hazard::new(
            effect,
            format!("--id-scheme {scheme}"),
            args.id_scheme.is_some(),
        );
        hazard.remedy(format!(
            "the program accepts {}",
            program.id_schemes.join(", ")
        ))
    }));
    hazards.extend(unreadable.map(|error| {
        let effect = format!("the lines of earlier uploads cannot be read ({error}), so a line with a corrected ID would count twice");
        Hazard::new(effect, "--without-earlier-uploads", args.without_earlier_uploads)
    }));
    hazards
}

/// If the valid lines were recorded first, every further edit of the file could make a second sale of one of them.
pub(super) fn of_invalid_lines(findings: &Findings, args: &UploadArgs) -> Option<Hazard> {
    let named = findings.bad_lines.iter().take(NAMED_LINES_MAX);
    let named: Vec<_> = named.map(|bad| findings.sheets.describe(bad)).collect();
    let lines = counted_as(findings.bad_count, "invalid line", "invalid lines");
    let effect = format!("{lines} would not be recorded ({})", named.join("; "));
    let hazard = Hazard::new(effect, "--skip-bad-rows", args.skip_bad_rows);
    (findings.bad_count > 0).then(|| hazard.remedy("correct the file; --dry-run lists every line"))
}

/// Whether the clocks of the two zones differ at one of these times. Two names may stand for the same clocks.
fn differs(own: &TimeZone, other: &str, times_ms: impl Iterator<Item = i64>) -> bool {
    // This build may not know a zone that a later gateway does.
    let Ok(other) = TimeZone::get(other) else {
        return false;
    };
    let mut times = times_ms.flat_map(Timestamp::from_millisecond);
    times.any(|time| own.to_offset(time) != other.to_offset(time))
}

fn foreign_scheme<'a>(lines: &'a [Line], program: &ProgramSummary) -> Option<&'a str> {
    let mut ids = lines.iter().map(|line| &line.sale.sale.citizen);
    let (scheme, accepted) = (ids.find(|id| !id.is_card())?.scheme(), &program.id_schemes);
    accepted.iter().all(|it| it != scheme).then_some(scheme)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_zone_with_another_time_differs() {
        let times_ms = || [1_772_636_400_000].into_iter();
        for (other, expected) in [("Asia/Seoul", true), ("Africa/Accra", false), ("", false)] {
            assert_eq!(
                differs(&TimeZone::UTC, other, times_ms()),
                expected,
                "{other}"
            );
        }
    }
}
