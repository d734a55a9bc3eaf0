//! Imports of two ID schemes and their undos, in any order.

use proptest::{collection, prelude::*};
use quorate_proto::{limits::IMPORTS_REMEMBERED, register::update::SchemeTag};

use super::*;

/// Odd holders have one scheme, and even ones the other.
const HOLDERS: [u64; 6] = [11, 12, 13, 14, 15, 16];

#[derive(Clone, Debug)]
enum Event {
    Import(Listing),
    /// Of one of the last imports; 0 is the newest.
    Undo(usize),
    Correct(u64, &'static str),
}

#[derive(Clone, Debug)]
struct Listing {
    scheme: u64,
    rows: Vec<(u64, &'static str)>,
    is_complete: bool,
}

fn tag(holder: u64) -> SchemeTag {
    SchemeTag::of(["PERMIT", "REFUGEE"][holder as usize % 2])
}

fn about(who: u64, class: &str) -> RowUpdate {
    whole(class, 1).about(tag(who), ClusterVersion::SEVENTH)
}

impl Listing {
    fn of(rows: &[(u64, &'static str)]) -> Self {
        Self {
            scheme: rows[0].0 % 2,
            rows: rows.to_vec(),
            is_complete: false,
        }
    }

    /// The commands that write it for an import that has begun.
    fn commands(&self, number: u32, stamp: Stamp) -> Vec<CommandBody> {
        let row = |&(who, class): &(u64, &str)| Row {
            citizen: citizen(who),
            line: who,
            statement: about(who, class),
        };
        let rows = ImportRows {
            program: mask(),
            stamp,
            rows: self.rows.iter().map(row).collect(),
        };
        let wrote = Step::Wrote {
            batch: 0,
            counts: RowCounts::default(),
            scheme: Some(tag(self.scheme)),
        };
        vec![
            CommandBody::ImportRows(rows),
            advance("first", number, wrote),
        ]
    }
}

impl Shard {
    fn import_listing(&mut self, listing: &Listing) -> Import {
        self.now_ms += 1000;
        let begun = self.advanced(
            "first",
            0,
            Step::Begin(File {
                ends_unlisted: is_latest().then_some(true),
                ..file(self.now_ms, 1, listing.is_complete)
            }),
        );
        let written = self
            .batch(listing.commands(begun.number, begun.stamp()))
            .pop();
        let import = *Box::<Import>::try_from(written.unwrap()).unwrap();
        if listing.is_complete {
            self.walk(Job::EndLacking(import.stamp()));
        }
        import
    }

    fn undo_import(&mut self, import: &Import) -> Scanned {
        self.advanced("first", import.number, Step::Undo);
        self.walk(Job::Undo(import.stamp())).0
    }
}

fn event() -> impl Strategy<Value = Event> {
    let class = || prop::sample::select(vec!["small", "large", "other"]);
    let import = (
        0..2_u64,
        collection::btree_map(0..3_u64, class(), 1..=3),
        prop::bool::weighted(0.3),
    );
    let import = import.prop_map(|(scheme, rows, is_complete)| {
        let rows = rows
            .into_iter()
            .map(|(index, class)| (12 - scheme + 2 * index, class));
        Event::Import(Listing {
            scheme,
            rows: rows.collect(),
            is_complete,
        })
    });
    prop_oneof![
        5 => import,
        4 => (0..6_usize).prop_map(Event::Undo),
        1 => (11..17_u64, class()).prop_map(|(who, class)| Event::Correct(who, class)),
    ]
}

/// All that was ever said of a holder, with the number of the import that said it. The last that stands is their class.
#[derive(Default)]
struct Model {
    said: Vec<(u64, Option<u32>, &'static str)>,
    undone: Vec<u32>,
    /// A holder and an import that their row had forgotten before it could be taken back.
    kept: Vec<(u64, u32)>,
}

impl Model {
    fn class(&self, who: u64) -> &'static str {
        let stands =
            |number: u32| !self.undone.contains(&number) || self.kept.contains(&(who, number));
        let last = self
            .said
            .iter()
            .rfind(|(holder, number, _)| *holder == who && number.is_none_or(stands));
        last.map_or("-", |(.., class)| class)
    }

    fn import(&mut self, number: u32, listing: &Listing) {
        for who in HOLDERS {
            let listed = listing.rows.iter().find(|it| it.0 == who).map(|it| it.1);
            let is_ended = listing.is_complete
                && who % 2 == listing.scheme
                && !["-", "other"].contains(&self.class(who));
            if let Some(class) = listed.or(is_ended.then_some("other")) {
                self.said.push((who, Some(number), class));
                let marks = self.said.iter().rev().filter(|it| it.0 == who);
                let forgotten = marks.filter(|it| it.1.is_some()).nth(IMPORTS_REMEMBERED);
                self.kept.extend(
                    forgotten
                        .filter(|it| !it.2.is_empty())
                        .and_then(|it| Some((who, it.1?))),
                );
            }
        }
    }

    fn undo(&mut self, number: u32) {
        self.undone.push(number);
        // What nothing covers is taken back for good.
        for who in HOLDERS {
            let is_gone =
                |number: u32| self.undone.contains(&number) && !self.kept.contains(&(who, number));
            let own = self.said.iter_mut().rev().filter(|it| it.0 == who);
            own.take_while(|it| it.1.is_some_and(is_gone))
                .for_each(|it| it.2 = "");
        }
    }
}

proptest! {
    #[test]
    fn a_holder_has_the_last_class_that_was_stated_and_not_undone(events in collection::vec(event(), 1..16)) {
        let (mut shard, mut model) = (Shard::extended(), Model::default());
        let mut imports: Vec<(Import, Listing)> = Vec::new();
        for event in events {
            match event {
                Event::Import(listing) => {
                    let import = shard.import_listing(&listing);
                    model.import(import.number, &listing);
                    imports.push((import, listing));
                }
                Event::Undo(back) => {
                    let Some((import, listing)) = imports.iter().rev().nth(back) else { continue };
                    let [first, again] = [(); 2].map(|()| shard.undo_import(import));
                    prop_assert_eq!((first.holders(), first.superseded), (again.holders(), again.superseded));
                    model.undo(import.number);
                    if back < IMPORTS_REMEMBERED {
                        // Its rows arrive once more.
                        shard.apply(listing.commands(import.number, import.stamp()).remove(0));
                    }
                }
                Event::Correct(who, class) => {
                    shard.now_ms += 1000;
                    shard.apply(correct(who, about(who, class), shard.now_ms));
                    model.said.push((who, None, class));
                }
            }
            prop_assert_eq!(shard.classes(HOLDERS), HOLDERS.map(|who| model.class(who)).join(" "));
        }
    }
}

#[test]
fn the_count_of_an_undo_names_the_slips_that_its_rows_have_flagged() {
    let mut shard = Shard::extended();
    shard.import_listing(&Listing::of(&[(11, "small"), (13, "other")]));
    let wrong = shard.import_listing(&Listing::of(&[(11, "other"), (13, "other")]));
    shard.now_ms += 10_000;
    // So many that most get rows of their own.
    for id in 1..=40 {
        shard.uploaded(rice(11, 1).slip(id, shard.now_ms));
    }
    // The first was sold under the right row, and the second would have been flagged anyway.
    shard.uploaded(rice(11, 1).slip(41, wrong.file.dated_ms - 1));
    shard.uploaded(rice(13, 1).slip(42, shard.now_ms));
    let query = Query::ScanRegister(scan(RingPosition(0), Job::Undo(wrong.stamp())));
    let slips = |shard: &Shard| shard.ask::<Scanned>(&query).slips;
    let before = slips(&shard);
    assert_eq!(before.len(), 40);
    shard.undo_import(&wrong);
    assert_eq!(slips(&shard), before);
}

impl Story {
    /// What cluster version 7 has added to the register.
    pub(crate) fn of_undos() -> Self {
        use_version(ClusterVersion::SEVENTH);
        let mut shard = Shard::extended();
        let first = shard.import_listing(&Listing::of(&[(11, "other"), (13, "small")]));
        shard.apply(register(1, "small", 1));
        shard.uploaded(rice(11, 1).slip(1, shard.now_ms));
        let second = shard.advanced("first", 0, Step::Begin(file(shard.now_ms, 2, false)));
        let undo = scan(RingPosition(0), Job::Undo(first.stamp()));
        let mut commands = Listing::of(&[(11, "large")]).commands(second.number, second.stamp());
        commands.extend([
            CommandBody::ScanRegister(undo),
            correct(12, about(12, "small"), shard.now_ms),
        ]);
        let outcomes = shard.batch(commands.clone());
        let queries = [undo, scan(RingPosition(0), Job::Count)]
            .map(Query::ScanRegister)
            .to_vec();
        Self::asking(queries, shard, commands, outcomes)
    }
}
