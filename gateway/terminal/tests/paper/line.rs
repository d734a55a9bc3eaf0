//! A slow line gets more time, and a program that waits for it holds up no other.

use std::time::Duration;

use quorate_terminal::{PointOfSale, SharedJournal, limits::ONLINE_PATIENCE};

use crate::support::*;

#[test]
fn the_wait_follows_the_round_trip_also_after_a_restart() {
    let (disk, ms) = (Disk::default(), Duration::from_millis);
    // What this program has measured, what its caller allows, and the resulting wait.
    let sales = [
        (None, ONLINE_PATIENCE, ms(4_000)),
        (Some(ms(700)), ONLINE_PATIENCE, ms(8_200)),
        (None, ONLINE_PATIENCE, ms(8_200)),
        (Some(ms(3_000)), ONLINE_PATIENCE, ms(15_000)),
        (None, PATIENCE, PATIENCE),
        (None, ms(20_000), ms(20_000)),
        (Some(ms(10)), ONLINE_PATIENCE, ms(4_060)),
    ];
    for ((round_trip, patience, expected), number) in sales.into_iter().zip(1..) {
        let ledger = Ledger {
            round_trip,
            ..Ledger::new()
        };
        run(point_of_sale(&ledger, &disk).sell(request_id(number), &sale(), patience)).unwrap();
        assert_eq!(*ledger.patience.lock(), [expected], "sale {number}");
    }
}

#[test]
fn another_program_sells_while_this_one_waits_and_both_keep_their_slips() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("slips.journal");
    let open =
        || SharedJournal::open(&path).map(|it| PointOfSale::new(Ledger::new(), it, None, env()));
    let sell = |shop: &Shop, number| write_slip(shop, number).unwrap().sequence;
    let first = open().unwrap();
    run(first.journal().released_while_waiting(async {
        assert_eq!(sell(&first, 1), 1);
        assert!(open().is_err());
        tokio::task::yield_now().await;
        assert_eq!(sell(&open().unwrap(), 2), 2);
        assert_eq!(sell(&first, 3), 3);
        assert!(open().is_err());

        tokio::task::yield_now().await;
        // As a compaction does.
        quorate_link::durable::replace(&path, &std::fs::read(&path).unwrap()).unwrap();
        assert_eq!(sell(&first, 4), 4);
    }));
    drop(first);
    assert_eq!(open().unwrap().journal().lock().slips().waiting(), 4);
}
