//! Whether a text without a final line break was cut off, if no dialect says how it ends.
//!
//! Many programs write no final line break, so that alone is no sign. It becomes one if the file also does what a cut would do.

use quorate_common::{exit::Failure, ui::output::counted};
use quorate_proto::admin::{EffectExample, EffectKind, RowAdditions, RowValues};
use quorate_setup::{
    register_file::RegisterFile,
    register_import::{Importer, Pass},
};
use quorate_tables::Damage;

/// The share of the holders that a sound file may lack, percent. Deaths and moves take a few percent in a year.
const LACKING_PERCENT_MAX: u64 = 1;

/// So many holders may leave a small register at once.
const FEW_LACKING: u64 = 10;

/// `lacking`: the holders that a complete file would end. `holders`: all who have a ration.
pub(super) async fn sign(
    importer: &Importer<'_>,
    plan: &Pass,
    lacking: u64,
    holders: u64,
) -> Result<Option<String>, Failure> {
    let findings = &plan.findings;
    let is_known = findings.suspicions.contains_key(&Damage::CutOff);
    let Some(line) = findings.open_line.filter(|_| !is_known) else {
        return Ok(None);
    };
    let sign = |what: String| {
        format!(
            "the file seems to be cut off in line {line}, because no line break ends it and {what}: get all of it again"
        )
    };
    if lacking > FEW_LACKING && lacking * 100 > holders * LACKING_PERCENT_MAX {
        return Ok(Some(sign(format!(
            "it lacks {}",
            counted(lacking, "holder")
        ))));
    }
    let changed = plan.count(&[EffectKind::Ended, EffectKind::Reduced, EffectKind::Changed]);
    let Some(column) = findings.open_column.filter(|_| changed > 0) else {
        return Ok(None);
    };
    // A plan has examples only of its first rows.
    let last_row = Importer {
        file: RegisterFile {
            from_line: line,
            ..importer.file.clone()
        },
        dated: importer.dated.clone(),
        ..*importer
    };
    let effects = last_row.plan().await?.effects;
    let applied = effects
        .iter()
        .filter(|it| it.kind() != EffectKind::Outdated);
    let is_cut = applied
        .flat_map(|it| &it.examples)
        .any(|it| is_shortened(it, column));
    Ok(is_cut.then(|| {
        sign(format!(
            "its last `{column}` is only the beginning of the stored one"
        ))
    }))
}

fn is_shortened(row: &EffectExample, column: &str) -> bool {
    let stored = cell(row.stored.as_ref(), row.stored_additions.as_ref(), column);
    let in_file = cell(row.in_file.as_ref(), row.additions_in_file.as_ref(), column);
    stored != in_file && stored.starts_with(&in_file)
}

/// A value as an export would write it. A day has no leading zero, because `2027-01-1` is read as `2027-01-01`.
fn cell(values: Option<&RowValues>, additions: Option<&RowAdditions>, column: &str) -> String {
    let Some(values) = values else {
        return String::new();
    };
    let day = |date: &str| match date.rsplit_once('-') {
        Some((month, day)) => format!("{month}-{}", day.trim_start_matches('0')),
        None => String::new(),
    };
    match column {
        "class" => values.class.clone(),
        "members" => values.members().to_string(),
        "first_day" => day(values.first_day()),
        "until" => day(values.until()),
        "then" => values.then().to_owned(),
        "feed_reference" => values.feed_reference().to_owned(),
        "own_site" => additions.map_or("", |it| it.own_site()).to_owned(),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_beginning_of_a_stored_value_is_a_shortened_one() {
        let values = |(members, until): (u32, &str)| RowValues {
            members: Some(members),
            until: Some(until.to_owned()),
            ..RowValues::default()
        };
        for (column, in_file, expected) in [
            ("members", (1, "2027-01-15"), true),
            ("members", (11, "2027-01-15"), false),
            ("members", (12, ""), false),
            ("until", (12, ""), true),
            ("until", (12, "2027-01-01"), true),
            ("until", (1, "2028-01-15"), false),
        ] {
            let row = EffectExample {
                stored: Some(values((12, "2027-01-15"))),
                in_file: Some(values(in_file)),
                ..EffectExample::default()
            };
            assert_eq!(is_shortened(&row, column), expected, "{column} {in_file:?}");
        }
    }
}
