//! How the types of `quorate-proto` are encoded: every value reads back, an unknown field and a second encoding of the
//! same value are refused, bounds are checked, and no input causes a panic.

use std::{collections::BTreeSet, fmt::Debug};

use minicbor::{Decode, Encode, Encoder, bytes::ByteArray};
use quorate_core::{
    codec::Stored,
    ledger::{ShardMeta, StockJournal},
};
use quorate_proto::{
    counts::ShadowCounts,
    encoding::{DecodeError, decode, decode_lenient, encode},
    sale::{Correction, Goods, VoidBy},
    stock::{AdjustmentReason, StockAdjustment},
};

use crate::{common::*, samples, story::Story};

/// A value that can be encoded, decoded and compared.
trait Value: Debug + PartialEq + Encode<()> + for<'b> Decode<'b, ()> {}

impl<T: Debug + PartialEq + Encode<()> + for<'b> Decode<'b, ()>> Value for T {}

/// Checks that a value reads back, that [`decode`] accepts no other encoding of it and no unknown field anywhere in it,
/// that [`decode_lenient`] accepts both, and that changed bytes are an error or the encoding of another value.
fn check<T: Value>(value: &T) {
    let bytes = encode(value);
    assert_eq!(decode::<T>("value", &bytes).as_ref(), Ok(value));

    for refused in [with_unknown_field(&bytes), not_canonical(&bytes)] {
        let mut lenient = 0;
        for other in refused {
            // A null at the end of a list of optional items is one more item.
            if decode::<T>("value", &other)
                .is_ok_and(|read| read != *value && encode(&read) == other)
            {
                continue;
            }
            assert!(decode::<T>("value", &other).is_err(), "{other:02x?}");
            if let Ok(read) = decode_lenient::<T>("value", &other) {
                assert_eq!(read, *value);
                lenient += 1;
            }
        }
        assert!(lenient > 0, "no other bytes encode {value:?}");
    }

    for at in 0..bytes.len() {
        for bit in 0..8 {
            let mut changed = bytes.clone();
            changed[at] ^= 1 << bit;
            if let Ok(other) = decode::<T>("value", &changed) {
                assert_eq!(encode(&other), changed);
            }
        }
    }
}

/// Checks a value that is stored or logged: what [`check`] does, and that the log and the state are read as strictly.
fn check_stored<T: Value + Stored>(value: &T) {
    check(value);
    let bytes = encode(value);
    assert_eq!(in_envelope(&bytes), codec::encode(value));
    for refused in with_unknown_field(&bytes)
        .iter()
        .chain(&not_canonical(&bytes))
    {
        let read = codec::decode::<T>(&in_envelope(refused));
        assert!(
            matches!(read, Err(DecodeError::Invalid { .. })),
            "{refused:02x?}"
        );
    }
}

/// The bytes with the version and the checksum of a stored value.
fn in_envelope(bytes: &[u8]) -> Vec<u8> {
    let mut sealed = vec![1];
    sealed.extend_from_slice(bytes);
    let checksum = crc32c::crc32c(&sealed);
    sealed.extend_from_slice(&checksum.to_le_bytes());
    sealed
}

/// The encoded value with one more element in one of its arrays, for each of them: a struct of a newer version. The
/// element is an empty map or null; no list has such elements.
fn with_unknown_field(bytes: &[u8]) -> Vec<Vec<u8>> {
    let arrays = items(bytes).into_iter().filter(|item| item.major == ARRAY);
    let extended = arrays.flat_map(|array| {
        [0xa0, 0xf6].map(|element| {
            let mut newer = Encoder::new(bytes[..array.start].to_vec());
            newer.array(array.argument + 1).unwrap();
            let content = &bytes[array.content..array.end];
            [newer.writer(), content, &[element], &bytes[array.end..]].concat()
        })
    });
    extended.collect()
}

/// Other encodings of the same value: a number or a length in more bytes than it needs, an array or a map without a
/// length, and a byte after the end.
fn not_canonical(bytes: &[u8]) -> Vec<Vec<u8>> {
    let mut others = vec![[bytes, &[0]].concat()];
    for item in items(bytes) {
        let Item {
            start,
            content,
            end,
            major,
            argument,
        } = item;
        let replaced = |head: &[u8], end_mark: &[u8]| {
            [
                &bytes[..start],
                head,
                &bytes[content..end],
                end_mark,
                &bytes[end..],
            ]
            .concat()
        };
        if major != SIMPLE {
            // The next of 0, 1, 2, 4 and 8 bytes after the first.
            let (info, len) = match content - start {
                1 => (24, 1),
                2 => (25, 2),
                3 => (26, 4),
                5 => (27, 8),
                _ => continue,
            };
            let longer = argument.to_be_bytes();
            others.push(replaced(
                &[&[major << 5 | info], &longer[8 - len..]].concat(),
                &[],
            ));
        }
        if major == ARRAY || major == MAP {
            others.push(replaced(&[major << 5 | 31], &[0xff]));
        }
    }
    others
}

/// A number, text, array or other item of encoded bytes. Nested items are listed, too.
struct Item {
    start: usize,
    /// Where the head ends.
    content: usize,
    end: usize,
    /// Type of the item, as in RFC 8949, section 3.1.
    major: u8,
    /// The number itself, or the length.
    argument: u64,
}

const BYTES: u8 = 2;
const TEXT: u8 = 3;
const ARRAY: u8 = 4;
const MAP: u8 = 5;
/// False, true, null and floating-point numbers.
const SIMPLE: u8 = 7;

fn items(bytes: &[u8]) -> Vec<Item> {
    let mut items = Vec::new();
    assert_eq!(add_item(bytes, 0, &mut items), bytes.len());
    items
}

/// Lists the item that starts here and those inside it. Returns where it ends.
fn add_item(bytes: &[u8], start: usize, items: &mut Vec<Item>) -> usize {
    let (major, info) = (bytes[start] >> 5, bytes[start] & 31);
    let content = match info {
        24..=27 => start + 1 + (1 << (info - 24)),
        _ => start + 1,
    };
    let argument = match info {
        24..=27 => {
            let number = bytes[start + 1..content].iter();
            number.fold(0, |number, byte| number << 8 | u64::from(*byte))
        }
        _ => u64::from(info),
    };
    let end = match major {
        BYTES | TEXT => content + argument as usize,
        ARRAY => (0..argument).fold(content, |at, _| add_item(bytes, at, items)),
        MAP => (0..2 * argument).fold(content, |at, _| add_item(bytes, at, items)),
        _ => content,
    };
    items.push(Item {
        start,
        content,
        end,
        major,
        argument,
    });
    end
}

/// Checks samples of an enum, and that there is one of each variant. Variants are numbered from 0.
fn check_variants<T: Value>(samples: &[T]) {
    samples.iter().for_each(check);
    // An enum is an array of the variant's number and its fields.
    let number = |sample| minicbor::decode::<u8>(&encode(sample)[1..]).unwrap();
    let numbers: BTreeSet<u8> = samples.iter().map(number).collect();
    let next = numbers.len() as u8;
    assert!(
        numbers.iter().copied().eq(0..next),
        "samples of {numbers:?}"
    );
    let error = decode_lenient::<T>("value", &encode(&(next, [0_u8; 0]))).unwrap_err();
    let error = error.to_string();
    assert!(error.contains("unknown enum variant"), "{next}: {error}");
}

fn stories() -> [Story; 6] {
    [
        Story::of_fifth(),
        Story::of_sixth(),
        Story::of_imports(),
        Story::of_feed(),
        Story::of_payments(),
        Story::of_grants(),
    ]
}

/// Of all cluster versions.
fn every_command() -> Vec<CommandBody> {
    let later = [samples::third_commands(), samples::fourth_commands()].concat();
    samples::commands()
        .into_iter()
        .chain(later.into_iter().map(|(_, body)| body))
        .chain(stories().into_iter().flat_map(|it| it.commands))
        .chain(crate::merge_samples::commands())
        .chain(crate::portal::commands())
        .collect()
}

#[test]
fn logged_commands_are_decoded_strictly() {
    check_stored(&samples::batch());
    check_variants(&every_command());
    let commands: Vec<_> = samples::system_commands()
        .into_iter()
        .chain(samples::second_system_commands())
        .chain(samples::fourth_system_commands())
        .chain(samples::eighth_system_commands())
        .map(|(_, command)| command)
        .chain([
            crate::portal::DATE_LOSS,
            quorate_proto::cluster::SystemCommand::Migrate,
        ])
        .collect();
    commands.iter().for_each(check_stored);
    check_variants(&commands);
}

#[test]
fn a_gateway_may_not_send_the_commands_of_nodes() {
    for command in every_command() {
        let of_nodes = matches!(
            command,
            CommandBody::AdoptRange { .. }
                | CommandBody::PutProgram(_)
                | CommandBody::FollowPeppers(_)
                | CommandBody::DeliverStock(_)
                | CommandBody::AcknowledgeOutbox { .. }
                | CommandBody::Split(_)
                | CommandBody::Sweep { .. }
                | CommandBody::CountChecks(_)
                | CommandBody::Reopen(_)
                | CommandBody::RewindOutbox { .. }
                | CommandBody::Freeze(_)
                | CommandBody::AcknowledgeInherited { .. }
        );
        assert_eq!(command.gateways_may_send(), !of_nodes, "{command:?}");
    }
}

#[test]
fn stored_values_are_decoded_strictly() {
    check_stored(&samples::citizen_record());
    check_stored(&samples::site_record());
    check_stored(&samples::stock_record());
    check_stored(&samples::stock_journal());
    check_stored(&samples::site_sale());
    check_stored(&samples::outbox_row(OutboxKind::Sold));
    check_stored(&samples::outbox_row(OutboxKind::Voided));
    check_stored(&samples::day_counts());
    check_stored(&samples::shadow_counts());
    check_stored(&samples::sold_units());
    check_stored(&samples::shard_facts());
    check_stored(&crate::merge_samples::watermark());
    check_stored(&crate::merge_samples::facts());
    check_stored(&crate::merge_samples::view());
    check_stored(&samples::site_sessions());
    check_stored(&samples::revoked_key());
    check_stored(&samples::program());
    check_stored(&samples::program_with_everything());
    check_stored(&samples::view());
    check_stored(&samples::second_view());
    check_stored(&samples::repaired_view());
    check_stored(&samples::repaired_facts());
    check_stored(&samples::program_with_zone_rules());
}

#[test]
fn queries_answers_and_outcomes_survive_encoding() {
    let (mut queries, mut answers, mut outcomes) =
        (samples::queries(), samples::answers(), samples::outcomes());
    for story in stories() {
        queries.extend(story.queries);
        answers.extend(story.answers);
        outcomes.extend(story.outcomes);
    }
    queries.push(crate::merge_samples::query());
    queries.push(crate::portal::days(crate::common::first_page(10)));
    outcomes.push(crate::portal::outcome());
    check_variants(&queries);
    check_variants(&answers);
    check_variants(&outcomes);
}

#[test]
fn counts_in_another_order_are_refused() {
    let counts = |reasons: [(u32, u64); 2]| {
        let mut e = Encoder::new(Vec::new());
        e.array(3).unwrap().u64(9).unwrap().map(2).unwrap();
        for (reason, count) in reasons {
            e.u32(reason).unwrap().u64(count).unwrap();
        }
        e.u64(0).unwrap();
        decode::<ShadowCounts>("counts", e.writer())
    };
    assert!(counts([(1, 5), (2, 6)]).is_ok());
    assert!(counts([(2, 6), (1, 5)]).is_err());
    assert!(counts([(1, 5), (1, 5)]).is_err());
}

#[test]
fn records_that_break_an_invariant_are_refused() {
    let mut record = samples::citizen_record();
    record.sales.reverse();
    assert!(codec::decode::<CitizenRecord>(&codec::encode(&record)).is_err());
    let mut journal = samples::stock_journal();
    journal.changes[0].at_ms += 1;
    assert!(codec::decode::<StockJournal>(&codec::encode(&journal)).is_err());
    let facts = ShardMeta {
        outbox_acknowledged: 2,
        outbox_rows: 1,
        ..ShardMeta::default()
    };
    assert!(codec::decode::<ShardMeta>(&codec::encode(&facts)).is_err());
}

/// The bytes with one encoded value replaced by another.
fn replace(bytes: &[u8], old: &[u8], new: &[u8]) -> Vec<u8> {
    let positions = 0..bytes.len();
    let found: Vec<_> = positions
        .filter(|at| bytes[*at..].starts_with(old))
        .collect();
    let [at] = found[..] else {
        panic!("{old:02x?} occurs {} times", found.len());
    };
    [&bytes[..at], new, &bytes[at + old.len()..]].concat()
}

#[test]
fn a_sale_with_an_invalid_field_is_refused() {
    let body = sale(1, 7, 200, 1);
    let bytes = encode(&body);
    let goods = Goods::from(std::num::NonZeroU32::new(200).unwrap());
    let long = "x".repeat(limits::REGION_BYTES_MAX + 1);
    let cases = [
        (encode(&request(1)), encode(&ByteArray::from([0; 16]))),
        (encode(&request(1)), encode(&ByteArray::from([1; 15]))),
        (encode(&citizen(7)), encode(&ByteArray::from([1; 15]))),
        (encode(&mask()), encode(&"Mask")),
        (encode(&goods), encode(&(0, "kf94"))),
        (encode(&goods), encode(&(200, "KF94"))),
        (encode(&site(1)), encode(&("", 1, "Seoul"))),
        (encode(&site(1)), encode(&("P-1", 100, "Seoul"))),
        (encode(&site(1)), encode(&("P-1", 1, long.as_str()))),
        (encode(&CLAIMS), encode(&(70_000, 7))),
        (encode(&CLAIMS), encode(&(1980, 10))),
    ];
    for (old, new) in cases {
        let changed = replace(&bytes, &old, &new);
        assert!(
            decode::<CommandBody>("sale", &changed).is_err(),
            "{new:02x?}"
        );
    }
    let valid = replace(&bytes, &encode(&CLAIMS), &encode(&(1980, 9)));
    assert!(decode::<CommandBody>("sale", &valid).is_ok());
}

fn is_valid(body: CommandBody) -> bool {
    codec::decode::<Batch>(&codec::encode(&batch_of(0, body))).is_ok()
}

#[test]
fn commands_are_bounded() {
    let adopt = |epoch| CommandBody::AdoptRange {
        range: RingRange::FULL,
        epoch: Epoch(epoch),
    };
    assert!(is_valid(adopt(1)) && !is_valid(adopt(0)));
    // A range that ends before it starts.
    let bytes = encode(&adopt(1));
    let reversed = replace(&bytes, &encode(&RingRange::FULL), &encode(&(9, 0)));
    assert!(decode::<CommandBody>("range", &reversed).is_err());

    let put_sites = |count| CommandBody::PutSites(vec![profile(1, ""); count]);
    assert!(is_valid(put_sites(limits::SITES_PER_COMMAND_MAX)));
    assert!(!is_valid(put_sites(limits::SITES_PER_COMMAND_MAX + 1)));
    let put_site = |len| put_site(1, &"x".repeat(len));
    assert!(is_valid(put_site(limits::SITE_TEXT_BYTES_MAX)));
    assert!(!is_valid(put_site(limits::SITE_TEXT_BYTES_MAX + 1)));

    let corrected = |case_number: &str| {
        let mut body = correct(1, 7, 1);
        if let CommandBody::VoidSale(void) = &mut body {
            void.by = VoidBy::Administrator(Correction {
                case_number: case_number.to_owned(),
                ..correction()
            });
        }
        body
    };
    assert!(is_valid(corrected("2020-117")));
    for case_number in [
        "",
        "two\nlines",
        &"x".repeat(limits::CASE_NUMBER_BYTES_MAX + 1),
    ] {
        assert!(!is_valid(corrected(case_number)), "{case_number:?}");
    }
}

#[test]
fn changes_of_stock_are_bounded() {
    use StockChangeKind::{Adjusted, Held, Notice, Received};
    let product = samples::product();
    let adjusted = |delta| {
        let adjustment = StockAdjustment {
            delta,
            reason: AdjustmentReason::Counted,
            note: String::new(),
        };
        Adjusted(product, adjustment)
    };
    let is_valid = |kind| is_valid(change_stock(1, 1, kind));
    let most = limits::STOCK_STEPS_MAX;
    let longest = limits::STOCK_TEXT_BYTES_MAX;
    for valid in [
        Received(product, most),
        Held(product, 0),
        adjusted(-(most as i32)),
        Notice("x".repeat(longest)),
    ] {
        assert!(is_valid(valid.clone()), "{valid:?}");
    }
    for invalid in [
        Received(product, 0),
        Received(product, most + 1),
        Held(product, most + 1),
        adjusted(0),
        adjusted(i32::MIN),
        Notice("x".repeat(longest + 1)),
    ] {
        assert!(!is_valid(invalid.clone()), "{invalid:?}");
    }
}

#[test]
fn batches_and_pages_are_bounded() {
    let batch = |time_ms, count| {
        let checkpoint = command(CommandBody::Checkpoint { id: 1 });
        let batch = Batch {
            time_ms,
            commands: vec![checkpoint; count],
        };
        codec::decode::<Batch>(&codec::encode(&batch))
    };
    assert!(
        batch(0, limits::BATCH_COMMANDS_MAX)
            .unwrap()
            .has_checkpoint()
    );
    assert!(!batch(limits::TIME_MS_MAX, 0).unwrap().has_checkpoint());
    assert!(batch(0, limits::BATCH_COMMANDS_MAX + 1).is_err());
    assert!(batch(-1, 1).is_err());
    assert!(batch(limits::TIME_MS_MAX + 1, 1).is_err());

    for (rows_max, valid) in [(0, false), (1, true), (500, true), (501, false)] {
        let query = daily(0, 0, first_page(rows_max));
        let read = decode::<Query>("query", &encode(&query));
        assert_eq!(read.is_ok(), valid, "{rows_max} rows");
    }
}
