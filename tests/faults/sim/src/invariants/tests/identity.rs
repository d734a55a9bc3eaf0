//! Replica ids.

use super::*;

const INVARIANT: &[&str] = &["replica ids"];

#[test]
fn a_replica_id_is_used_on_one_disk() {
    let on = |node, disk, start| {
        let run = NodeRun { node, disk, start };
        Look(run, replica(1), Vec::new())
    };
    check([
        ("a restart", vec![on(1, 1, 1), on(1, 1, 2)], &[]),
        ("another disk", vec![on(1, 1, 1), on(1, 2, 2)], INVARIANT),
        ("another node", vec![on(1, 1, 1), on(2, 1, 2)], INVARIANT),
        (
            "another replica on another disk",
            vec![
                on(1, 1, 1),
                Look(
                    NodeRun {
                        disk: 2,
                        ..run(1, 2)
                    },
                    replica(4),
                    Vec::new(),
                ),
            ],
            &[],
        ),
    ]);
}
