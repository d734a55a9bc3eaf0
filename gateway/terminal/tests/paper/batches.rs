//! What waits is uploaded after online sales, in batches.

use std::time::Duration;

use quorate_client::NationalId;
use quorate_proto::v1::SlipRejection;
use quorate_terminal::{PointOfSale, limits::UPLOAD_BATCH};

use crate::{
    PATIENCE, point_of_sale, run,
    support::{Disk, Ledger, request_id, sale},
};

fn write_slips(shop: &PointOfSale<Ledger>, first: u8, count: usize) {
    for number in (first..).take(count) {
        shop.sell_on_paper(request_id(number), &sale(), String::new(), false)
            .unwrap();
    }
}

/// Sells to a customer without a slip, and returns how much waits after the upload.
fn sell_online(shop: &PointOfSale<Ledger>, number: u8) -> usize {
    let waiting = || shop.journal().lock().slips().all_waiting();
    let (before, mut other) = (waiting(), sale());
    other.citizen = NationalId::new(NationalId::KR_RRN, "850504-1991415");
    run(async {
        shop.sell(request_id(number), &other, PATIENCE)
            .await
            .unwrap();
        assert_eq!(waiting(), before, "the customer has waited for the upload");
        shop.finish_upload().await;
    });
    waiting()
}

#[test]
fn each_online_sale_uploads_a_batch_unless_uploads_are_paused() {
    let ledger = Ledger::new();
    let shop = point_of_sale(&ledger, &Disk::default());
    write_slips(&shop, 1, UPLOAD_BATCH + 2);
    shop.journal()
        .lock()
        .undo(request_id(1), request_id(100))
        .unwrap();
    *ledger.upload_delay.lock().unwrap() = Duration::from_secs(1);
    assert_eq!(sell_online(&shop, 101), UPLOAD_BATCH + 2);
    *ledger.upload_delay.lock().unwrap() = Duration::ZERO;
    assert_eq!([102, 103].map(|number| sell_online(&shop, number)), [2, 0]);
    assert!(!ledger.counts(request_id(1)) && ledger.counts(request_id(2)));
}

#[test]
fn rejected_slips_hold_up_no_others() {
    let ledger = Ledger::new();
    let shop = point_of_sale(&ledger, &Disk::default());
    write_slips(&shop, 1, UPLOAD_BATCH);
    *ledger.rejection.lock().unwrap() = SlipRejection::UnreadableId;
    assert_eq!(sell_online(&shop, 101), UPLOAD_BATCH);
    write_slips(&shop, 99, 1);
    *ledger.rejection.lock().unwrap() = SlipRejection::Unspecified;
    assert_eq!(sell_online(&shop, 102), 1);
    assert!(ledger.counts(request_id(99)));
}
