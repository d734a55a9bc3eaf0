//! A void that overtakes its sale.

use crate::common::*;

#[test]
fn the_delayed_sale_is_not_granted() {
    let mut shard = Shard::new(2, 2);
    assert_eq!(shard.void(2, 7, 1).refused, Some(VoidRefusal::SaleNotFound));
    shard.assert_error(sale(1, 7, 2, 1), CommandErrorKind::RequestIdConflict);
    assert_eq!(shard.sell(3, 7, 2).denied, None, "the ration is whole");
    assert_eq!(shard.summary().contradictions(), [""; 0]);
}

#[test]
fn before_the_third_version_it_is_granted() {
    use_version(ClusterVersion::SECOND);
    let mut shard = Shard::new(2, 2);
    shard.void(2, 7, 1);
    assert_eq!(shard.sell(1, 7, 2).denied, None);
}

#[test]
fn only_the_site_of_the_sale_can_stop_it() {
    let mut shard = Shard::new(2, 2);
    shard.apply(void(2, 7, 1, 9));
    shard.apply(correct(3, 7, 1));
    assert_eq!(shard.sell(1, 7, 2).denied, None);
}

#[test]
fn a_slip_is_still_recorded_and_the_same_void_then_undoes_it() {
    let mut shard = Shard::new(2, 2);
    shard.void(2, 7, 1);
    shard.record_slip(slip(1, 7, 2, NINE_MS));
    assert_eq!(shard.check(7, 1).remaining, 0);
    assert_eq!(shard.void(2, 7, 1).refused, None);
    assert_eq!(shard.check(7, 1).remaining, 2);
}

#[test]
fn before_the_sixth_version_only_the_last_ones_are_kept() {
    use_version(ClusterVersion::FIFTH);
    let mut shard = Shard::new(2, 2);
    for sale_id in 0..=limits::EARLY_VOIDS_KEPT_MAX as u64 {
        // A repeat takes no room.
        shard.void(100 + sale_id, 7, sale_id);
        shard.void(100 + sale_id, 7, sale_id);
    }
    shard.assert_error(sale(1, 7, 1, 1), CommandErrorKind::RequestIdConflict);
    assert_eq!(shard.sell(0, 7, 1).denied, None);
}

#[test]
fn no_number_of_later_voids_and_denials_lets_it_be_granted() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    assert!(shard.sell(2, 7, 1).denied.is_some());
    shard.void(3, 7, 2);
    shard.void(5, 7, 4);
    for id in (10..).step_by(3).take(2 * limits::DENIALS_KEPT_MAX) {
        shard.sell(id, 7, 1);
        shard.void(id + 1, 7, id + 2);
    }
    shard.now_ms += 7 * limits::DAY_MS;
    for id in [2, 4, 12] {
        shard.assert_error(sale(id, 7, 1, 1), CommandErrorKind::RequestIdConflict);
    }
}
