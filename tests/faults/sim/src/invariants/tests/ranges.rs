//! Ranges in views and on replicas.

use quorate_proto::cluster::ShardInfo;

use super::*;

const INVARIANT: &[&str] = &["ranges"];
const MIDDLE: u64 = 1 << 63;

/// Id, epoch, first and last position of a shard.
type Part = (u32, u64, u64, u64);

/// The ring in two halves.
const WHOLE: [Part; 2] = [(1, 1, 0, MIDDLE - 1), (2, 1, MIDDLE, u64::MAX)];

fn view(version: u64, parts: &[Part]) -> ClusterView {
    let shard = |(id, epoch, range)| ShardInfo::new(ShardId(id), range, Epoch(epoch), Vec::new());
    let data = parts.iter().map(|&(id, epoch, first, last)| {
        let range = RingRange::new(RingPosition::new(first), RingPosition::new(last));
        (id, epoch, range)
    });
    // The system shard has no range.
    let shards = [(0, 0, None)].into_iter().chain(data);
    ClusterView {
        version,
        shards: shards.map(shard).collect(),
        ..ClusterView::default()
    }
}

#[test]
fn a_view_covers_the_ring() {
    let one = |parts: &[Part]| vec![Views(1, view(1, parts))];
    let [first, second] = WHOLE;
    check([
        ("two halves", one(&WHOLE), &[]),
        ("in another order", one(&[second, first]), &[]),
        ("a gap", one(&[(1, 1, 0, MIDDLE - 2), second]), INVARIANT),
        ("an overlap", one(&[(1, 1, 0, MIDDLE), second]), INVARIANT),
        (
            "the start is missing",
            one(&[(1, 1, 1, u64::MAX)]),
            INVARIANT,
        ),
        (
            "the end is missing",
            one(&[(1, 1, 0, u64::MAX - 1)]),
            INVARIANT,
        ),
    ]);
}

#[test]
fn ranges_change_with_their_epoch() {
    let then = |node, next| vec![Views(1, view(1, &WHOLE)), Views(node, next)];
    let moved = |epoch| [(1, epoch, 0, MIDDLE), (2, epoch, MIDDLE + 1, u64::MAX)];
    let later = |epoch| WHOLE.map(|(shard, _, first, last)| (shard, epoch, first, last));
    check([
        ("the same on another node", then(2, view(1, &WHOLE)), &[]),
        (
            "another view with the same version",
            then(2, view(1, &later(2))),
            INVARIANT,
        ),
        (
            "new ranges in a new epoch",
            then(1, view(2, &moved(2))),
            &[],
        ),
        (
            "new ranges in the same epoch",
            then(1, view(2, &moved(1))),
            &["ranges", "ranges"],
        ),
        (
            "an epoch decreases",
            vec![
                Views(1, view(1, &later(2))),
                Views(1, view(2, &[(1, 1, 0, MIDDLE - 1), later(2)[1]])),
            ],
            INVARIANT,
        ),
        (
            "another node is behind",
            vec![Views(1, view(2, &later(2))), Views(2, view(1, &later(1)))],
            &[],
        ),
    ]);
}

#[test]
fn replicas_have_the_range_of_the_view() {
    let then = |epoch, range| vec![Views(1, view(1, &WHOLE)), Owns(2, epoch, range)];
    let before = |range| vec![Owns(2, 1, range), Views(1, view(1, &WHOLE))];
    check([
        ("the same", then(1, (0, MIDDLE - 1)), &[]),
        ("another in the same epoch", then(1, (0, MIDDLE)), INVARIANT),
        ("another in the next epoch", then(2, (0, MIDDLE)), &[]),
        ("the same, observed first", before((0, MIDDLE - 1)), &[]),
        ("another, observed first", before((0, MIDDLE)), INVARIANT),
    ]);
}
