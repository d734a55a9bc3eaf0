//! Finds the lines of a list that correct a line which this terminal has uploaded, in this file or in another. Pure.
//!
//! If the ID was corrected, the ledger takes the new line for a sale to another person. The same time and goods are not enough to
//! hold a line back, because a list without times gives them to all of its customers.

use std::collections::{BTreeMap, HashMap, HashSet};

use jiff::{Timestamp, tz::TimeZone};
use quorate_tables::paper_list::{Line, Typos};

use crate::counter::terminal::uploaded_lines::UploadedLine;

/// The new lines by their numbers, each with the line of the same time that it seems to correct. That line is no longer listed, and
///
/// - was uploaded together with a line that is still listed; or
/// - differs only by a typing error in the ID; or
/// - is the only one with those goods, and the list has nothing but such pairs on that day.
///
/// `list` has each line with what an upload notes of it.
pub(super) fn find<'a>(
    before: &'a [UploadedLine],
    list: &[(&Line, UploadedLine)],
    typos: &Typos,
    zone: &TimeZone,
) -> BTreeMap<u64, &'a UploadedLine> {
    let listed: HashSet<_> = list.iter().map(|(_, noted)| &noted.request_id).collect();
    let is_listed = |old: &&UploadedLine| listed.contains(&old.request_id);
    let (kept, gone): (Vec<_>, Vec<_>) = before.iter().partition(is_listed);
    let known: HashSet<_> = kept.iter().map(|old| &old.request_id).collect();
    let own_lists: HashSet<_> = kept.iter().map(|old| &old.list).collect();
    let replaced = gone.iter().filter(|old| own_lists.contains(&old.list));
    let replaced: HashMap<_, _> = replaced.map(|old| (old.sold_at_ms, *old)).collect();

    let gone_times: HashSet<_> = gone.iter().map(|old| old.sold_at_ms).collect();
    let gone_by_id: HashMap<_, _> = gone.iter().map(|old| (&old.request_id, *old)).collect();
    let mut by_time = HashMap::<_, Vec<_>>::new();
    for (line, noted) in list {
        by_time.entry(noted.sold_at_ms).or_default().push(*line);
    }
    by_time.retain(|time, lines| {
        gone_times.contains(time) && !Typos::are_usual(lines.iter().copied())
    });
    let mistyped = |line: &Line| {
        by_time.get(&line.sale.sold_at_ms)?;
        let mut ids = typos.request_ids(line).into_iter();
        ids.find_map(|id| gone_by_id.get(&id.to_string()).copied())
    };

    let (only_gone, only_listed) = (
        unique(gone.iter().copied()),
        unique(list.iter().map(|(_, noted)| noted)),
    );
    let twin = |noted: &UploadedLine| {
        let key = time_and_goods(noted);
        only_gone
            .get(&key)
            .copied()
            .filter(|_| only_listed.contains_key(&key))
    };
    let day = |noted: &UploadedLine| {
        let sold_at = Timestamp::from_millisecond(noted.sold_at_ms).ok()?;
        Some(zone.to_datetime(sold_at).date())
    };
    let unpaired = list.iter().filter(|(_, noted)| twin(noted).is_none());
    let days_with_sales: HashSet<_> = unpaired.map(|(_, noted)| day(noted)).collect();

    let new = list
        .iter()
        .filter(|(_, noted)| !known.contains(&noted.request_id));
    new.filter_map(|(line, noted)| {
        let old = replaced.get(&noted.sold_at_ms).copied();
        let paired = || twin(noted).filter(|_| !days_with_sales.contains(&day(noted)));
        Some((line.number, old.or_else(|| mistyped(line)).or_else(paired)?))
    })
    .collect()
}

type TimeAndGoods = (i64, u32, Option<String>);

fn time_and_goods(line: &UploadedLine) -> TimeAndGoods {
    (line.sold_at_ms, line.quantity, line.product.clone())
}

/// The lines that share their time and goods with no other line.
fn unique<'a>(
    lines: impl Iterator<Item = &'a UploadedLine>,
) -> HashMap<TimeAndGoods, &'a UploadedLine> {
    let mut found = HashMap::new();
    for line in lines {
        let entry = found.entry(time_and_goods(line));
        entry.and_modify(|only| *only = None).or_insert(Some(line));
    }
    let found = found.into_iter();
    found.filter_map(|(key, only)| Some((key, only?))).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_client::PaperListKey;
    use quorate_proto::v1::{IdSchemeDefinition, ProductSummary, ProgramSummary};
    use quorate_tables::paper_list::{self, ListContext};

    use super::*;

    /// The numbers of the lines of the last file that are held back. A row is `DAY TIME ID PRODUCT`.
    fn held_back(files: &[&[&str]]) -> Vec<u64> {
        let products = ["rice", "oil"].map(|id| ProductSummary {
            id: id.to_owned(),
            ..ProductSummary::default()
        });
        let program = ProgramSummary {
            id: "food".to_owned(),
            extended: true,
            products: products.to_vec(),
            id_scheme_definitions: vec![IdSchemeDefinition {
                name: "HEAD".to_owned(),
                shapes: vec!["9{8}".to_owned()],
                checks: Vec::new(),
            }],
            ..ProgramSummary::default()
        };
        let context = ListContext {
            site: "11000001".parse().unwrap(),
            key: &PaperListKey::from_bytes(&[5; 32]).unwrap(),
            program: "food".parse().unwrap(),
            summary: &program,
            card_keys: &[],
            product: None,
            unnamed_product: None,
            scheme: "HEAD",
            zone: &TimeZone::UTC,
            now_ms: 1_584_241_200_000,
        };
        let (mut before, mut held) = (Vec::new(), Vec::new());
        for (index, rows) in files.iter().enumerate() {
            let mut text = "date,time,id,product,quantity\n".to_owned();
            text.extend(rows.iter().flat_map(|row| ["2020-03-", row, ",2\n"]));
            let read = paper_list::read(text.replace(' ', ",").as_bytes(), &context).unwrap();
            assert_eq!(read.lines.len(), rows.len());
            let noted = |line: &Line| UploadedLine {
                list: Some(index.to_string()),
                ..UploadedLine::from(&line.sale)
            };
            let list: Vec<_> = read.lines.iter().map(|it| (it, noted(it))).collect();
            let found = find(&before, &list, &Typos::new(&context), context.zone);
            held = found.into_keys().collect();
            before.extend(list.into_iter().map(|(_, noted)| noted));
        }
        held
    }

    const WITH_TIMES: &[&str] = &["11 09:10 31415926 rice", "11 09:12 27182818 rice"];
    const ONE_TIME: &[&str] = &["11 09:00 31415926 rice", "11 09:00 27182818 rice"];

    #[test]
    fn a_corrected_id_is_noticed_in_any_file() {
        let cases: [(&[&str], &[&str], &[u64]); 6] = [
            (ONE_TIME, &[ONE_TIME[0], "11 09:00 55555555 oil"], &[3]),
            (ONE_TIME, &["11 09:00 27182819 rice"], &[2]),
            (
                ONE_TIME,
                &["11 09:00 16180339 rice", "11 09:00 34115926 rice"],
                &[3],
            ),
            (WITH_TIMES, &["11 09:12 55555555 rice"], &[2]),
            (
                WITH_TIMES,
                &["11 09:10 31415927 rice", "11 09:12 31415928 rice"],
                &[2, 3],
            ),
            (
                WITH_TIMES,
                &["12 09:10 16180339 rice", "11 09:12 55555555 rice"],
                &[3],
            ),
        ];
        for (first, second, expected) in cases {
            assert_eq!(held_back(&[first, second]), expected, "{second:?}");
        }
    }

    #[test]
    fn other_customers_of_the_same_time_pass() {
        let page = ["11 09:00 16180339 rice", "11 09:00 14142135 rice"];
        let cases: [&[&[&str]]; 7] = [
            &[ONE_TIME, ONE_TIME],
            &[ONE_TIME, &page],
            &[ONE_TIME, &page[..1]],
            &[ONE_TIME, &page[..1], &page],
            // IDs in sequence.
            &[
                ONE_TIME,
                &["11 09:00 31415927 rice", "11 09:00 31415928 rice"],
            ],
            // A second counter, and a file for each product.
            &[
                WITH_TIMES,
                &["11 09:10 16180339 rice", "11 09:11 14142135 rice"],
            ],
            &[WITH_TIMES, &["11 09:10 31415926 oil"]],
        ];
        for files in cases {
            assert!(held_back(files).is_empty(), "{files:?}");
        }
    }
}
