//! What waits is uploaded after online sales, in batches.

use std::time::Duration;

use quorate_proto::v1::SlipRejection;
use quorate_terminal::limits::UPLOAD_BATCH;

use crate::support::*;

fn write_slips(shop: &Shop, first: u8, count: usize) {
    for number in (first..).take(count) {
        write_slip(shop, number).unwrap();
    }
}

/// Sells to a customer without a slip, and returns how much waits after the upload.
fn sell_online(shop: &Shop, number: u8) -> usize {
    let waiting = || shop.journal().lock().slips().all_waiting();
    let (before, id) = (waiting(), request_id(number));
    run(async {
        shop.sell_order(id, &newcomer(), PATIENCE).await.unwrap();
        assert_eq!(waiting(), before, "the customer has waited for the upload");
        shop.finish_upload().await;
    });
    waiting()
}

#[test]
fn each_online_sale_uploads_a_batch_unless_uploads_are_paused() {
    let (ledger, _, shop) = new_shop(Ledger::new());
    write_slips(&shop, 1, UPLOAD_BATCH + 2);
    shop.journal()
        .lock()
        .undo(request_id(1), request_id(100))
        .unwrap();
    *ledger.upload_delay.lock() = Duration::from_secs(1);
    assert_eq!(sell_online(&shop, 101), UPLOAD_BATCH + 2);
    *ledger.upload_delay.lock() = Duration::ZERO;
    assert_eq!([102, 103].map(|number| sell_online(&shop, number)), [2, 0]);
    assert!(!ledger.counts(request_id(1)) && ledger.counts(request_id(2)));
}

#[test]
fn rejected_slips_hold_up_no_others() {
    let (ledger, _, shop) = new_shop(Ledger::new());
    write_slips(&shop, 1, UPLOAD_BATCH);
    *ledger.rejection.lock() = SlipRejection::UnreadableId;
    assert_eq!(sell_online(&shop, 101), UPLOAD_BATCH);
    write_slips(&shop, 99, 1);
    *ledger.rejection.lock() = SlipRejection::Unspecified;
    assert_eq!(sell_online(&shop, 102), 1);
    assert!(ledger.counts(request_id(99)));
}
