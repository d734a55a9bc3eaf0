use std::iter::from_fn;

use super::*;

const TARGET: Duration = Duration::from_millis(60);
const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// Serves crowds that always have another call, in batches: each takes `fixed`, and `each` for each of its calls. Returns the
/// calls in a second, and their mean time.
fn overload(
    limits: &mut [ConcurrencyLimit],
    (fixed, each): (Duration, Duration),
    seconds: u32,
) -> (u32, Duration) {
    let (mut now, mut served, mut took) = (Duration::ZERO, 0, Duration::ZERO);
    let mut queues = vec![Vec::new(); limits.len()];
    while now < seconds * SECOND {
        for (limit, queue) in limits.iter_mut().zip(&mut queues) {
            queue.extend(from_fn(|| limit.start(now)));
        }
        // While one batch is served, the next one waits.
        now += fixed + each * queues.iter().map(|it| it.len().div_ceil(2) as u32).sum();
        for (limit, queue) in limits.iter_mut().zip(&mut queues) {
            for call in queue.drain(..queue.len().div_ceil(2)) {
                (served, took) = (served + 1, took + now - call.at);
                limit.finish(call, now);
            }
        }
    }
    (served / seconds, took / served)
}

#[test]
fn a_fast_cluster_works_at_full_speed_from_the_first_second_on() {
    for seconds in [1, 60] {
        let limits = &mut [ConcurrencyLimit::new(TARGET)];
        let (per_second, took) = overload(limits, (3 * MS, MS / 10), seconds);
        // 10,000 a second with endless batches.
        assert!(
            per_second > 9000 && took < 150 * MS,
            "{per_second} {took:?}"
        );
    }
}

#[test]
fn a_slow_cluster_gets_few_calls_and_keeps_its_batches() {
    let limits = &mut [ConcurrencyLimit::new(TARGET)];
    let (per_second, took) = overload(limits, (20 * MS, 5 * MS), 60);
    assert!(per_second > 180 && took < 500 * MS, "{per_second} {took:?}");
}

#[test]
fn a_cluster_whose_batches_are_large_enough_answers_quickly() {
    let limits = &mut [ConcurrencyLimit::new(TARGET)];
    let (per_second, took) = overload(limits, (5 * MS, MS), 60);
    assert!(per_second > 900 && took < 160 * MS, "{per_second} {took:?}");
}

#[test]
fn a_delay_that_no_load_causes_does_not_close_the_limit() {
    let limits = &mut [ConcurrencyLimit::new(TARGET)];
    let (per_second, _) = overload(limits, (300 * MS, MS / 10), 60);
    // The first limit alone allows 260.
    assert!(per_second > 500, "{per_second}");
}

#[test]
fn processes_that_share_a_cluster_arrive_at_the_same_limit() {
    let mut limits = [PLACES_MIN, 1000.0].map(|places| ConcurrencyLimit {
        places,
        ..ConcurrencyLimit::new(TARGET)
    });
    overload(&mut limits, (5 * MS, MS), 20);
    let [one, other] = limits.map(|it| it.places());
    assert!(one.abs_diff(other) < one / 10, "{one} {other}");
}

#[test]
fn calls_that_stall_or_are_cancelled_keep_no_other_out() {
    let mut limit = ConcurrencyLimit::new(TARGET);
    let stuck: Vec<_> = from_fn(|| limit.start(Duration::ZERO)).collect();
    assert!(limit.start(500 * MS).is_none());
    assert!(limit.start(600 * MS).is_some());
    stuck.iter().for_each(|it| limit.abandon(*it, 700 * MS));
    assert_eq!(limit.taken(700 * MS), 1);
    assert!(
        limit.can_end_within(MS, 2 * SECOND),
        "failed calls have no time"
    );
}

#[test]
fn slow_calls_count_while_all_are_slow() {
    let mut limit = ConcurrencyLimit::new(TARGET);
    let first = limit.start_anyway(Duration::ZERO);
    limit.finish(first, SECOND);
    limit.start_anyway(SECOND);
    assert_eq!(limit.taken(1900 * MS), 1);
}

#[test]
fn an_old_estimate_is_forgotten() {
    let mut limit = ConcurrencyLimit::new(TARGET);
    let call = limit.start_anyway(Duration::ZERO);
    limit.finish(call, 400 * MS);
    assert!(!limit.can_end_within(300 * MS, 500 * MS));
    assert!(limit.can_end_within(10 * MS, 5 * SECOND));
}
