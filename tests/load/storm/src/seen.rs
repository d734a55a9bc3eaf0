//! How visits and calls ended, and the figures that follow from it. Pure.
//!
//! All times are monotonic. The latency of a visit counts from the moment at which the customer was due, so that neither a
//! slow service nor a slow generator can hide a delay.

use std::time::Duration;

/// The length of the intervals that decide whether a service is back to normal.
const INTERVAL: Duration = Duration::from_millis(500);
/// So many normal intervals in a row count as normal. Single intervals can be good by chance.
const NORMAL_IN_A_ROW: usize = 4;
/// Below this share of served customers an interval is not normal.
const NORMAL_SHARE: f64 = 0.99;
/// A p99 up to this is always normal: it is the one that defines the capacity.
const NORMAL_P99: Duration = Duration::from_millis(100);

/// How a customer left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VisitEnd {
    /// With an answer of the service.
    Sold,
    /// With a sale on paper. Nothing was recorded.
    OnPaper,
    /// With a sale on paper, although the service may have recorded it.
    Unknown,
}

/// One customer.
#[derive(Clone, Copy, Debug)]
pub struct Visit {
    /// When the customer was to arrive.
    pub due: Duration,
    /// When the generator started the visit.
    pub started: Duration,
    /// When the customer left.
    pub left: Duration,
    /// How.
    pub end: VisitEnd,
}

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallEnd {
    /// With a decision.
    Answered,
    /// The service had too much to do.
    Rejected,
    /// With any other error, or with none in time.
    Failed,
}

/// One attempt to record a sale.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    /// When it was to be sent.
    pub due: Duration,
    /// When the answer was there.
    pub ended: Duration,
    /// The answer.
    pub end: CallEnd,
}

/// Everything that one crowd met.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    /// In the order in which customers left.
    pub visits: Vec<Visit>,
    /// In the order in which calls ended.
    pub calls: Vec<Call>,
}

/// A span of time, without its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// Its start.
    pub from: Duration,
    /// Its end.
    pub to: Duration,
}

impl Window {
    /// Whether an instant is inside.
    #[must_use]
    pub fn has(self, at: Duration) -> bool {
        (self.from..self.to).contains(&at)
    }

    /// The same without its first part.
    #[must_use]
    pub fn after(self, settling: Duration) -> Self {
        let from = (self.from + settling).min(self.to);
        Self { from, ..self }
    }

    fn seconds(self) -> f64 {
        (self.to - self.from).as_secs_f64()
    }

    /// Consecutive parts of this length. A shorter rest is left out.
    pub fn parts(self, length: Duration) -> impl Iterator<Item = Self> {
        let starts = (0..).map(move |number| self.from + length * number);
        starts
            .map(move |from| Self {
                from,
                to: from + length,
            })
            .take_while(move |part| part.to <= self.to)
    }
}

/// What is normal for a crowd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usual {
    /// The highest p99 of any interval.
    pub p99: Duration,
}

impl Seen {
    /// Adds what was seen later.
    pub fn extend(&mut self, later: Self) {
        self.visits.extend(later.visits);
        self.calls.extend(later.calls);
    }

    /// Customers a second who left with an answer.
    #[must_use]
    pub fn sold_per_second(&self, window: Window) -> f64 {
        let sold = self
            .visits
            .iter()
            .filter(|visit| visit.end == VisitEnd::Sold && window.has(visit.left));
        sold.count() as f64 / window.seconds()
    }

    /// The share of customers with this end, among those who were due in the window. 0 if there were none.
    #[must_use]
    pub fn share(&self, end: VisitEnd, window: Window) -> f64 {
        self.share_of(window, |visit| visit.end == end)
    }

    /// The share of customers who left with an answer within this time.
    #[must_use]
    pub fn sold_within(&self, limit: Duration, window: Window) -> f64 {
        self.share_of(window, |visit| {
            visit.end == VisitEnd::Sold && visit.left - visit.due <= limit
        })
    }

    fn share_of(&self, window: Window, counts: impl Fn(&Visit) -> bool) -> f64 {
        let (mut all, mut counted) = (0_u64, 0_u64);
        for visit in self.visits.iter().filter(|visit| window.has(visit.due)) {
            all += 1;
            counted += u64::from(counts(visit));
        }
        counted as f64 / all.max(1) as f64
    }

    /// Times from a customer's arrival to the answer.
    #[must_use]
    pub fn sale_times(&self, window: Window) -> Times {
        let visits = self.visits.iter();
        let sold = visits.filter(|visit| visit.end == VisitEnd::Sold && window.has(visit.due));
        Times::of(sold.map(|visit| visit.left - visit.due))
    }

    /// How late the generator started visits.
    #[must_use]
    pub fn delays(&self, window: Window) -> Times {
        let visits = self.visits.iter().filter(|visit| window.has(visit.due));
        Times::of(visits.map(|visit| visit.started - visit.due))
    }

    /// Times of single calls with this end.
    #[must_use]
    pub fn call_times(&self, end: CallEnd, window: Window) -> Times {
        let calls = self.calls.iter();
        let chosen = calls.filter(|call| call.end == end && window.has(call.due));
        Times::of(chosen.map(|call| call.ended.saturating_sub(call.due)))
    }

    /// What was usual in this window.
    #[must_use]
    pub fn usual(&self, window: Window) -> Usual {
        let by_interval = self.by_interval(window);
        let p99 = by_interval.iter().map(|(_, times)| times.at(0.99));
        Usual {
            p99: p99.max().unwrap_or_default().max(NORMAL_P99),
        }
    }

    /// How long it took from the start of the window until customers were served as usual. `None`: they were not.
    #[must_use]
    pub fn normal_after(&self, usual: Usual, window: Window) -> Option<Duration> {
        let by_interval = self.by_interval(window);
        let is_normal =
            |(share, times): &(f64, Times)| *share >= NORMAL_SHARE && times.at(0.99) <= usual.p99;
        let mut runs = by_interval.windows(NORMAL_IN_A_ROW);
        let before = runs.position(|run| run.iter().all(is_normal))?;
        Some(INTERVAL * u32::try_from(before).expect("few intervals"))
    }

    /// The share of served customers and their times, for those who were due in each interval.
    fn by_interval(&self, window: Window) -> Vec<(f64, Times)> {
        let count = window.parts(INTERVAL).count();
        let mut due = vec![0_u64; count];
        let mut sold: Vec<Vec<Duration>> = vec![Vec::new(); count];
        for visit in self.visits.iter().filter(|visit| window.has(visit.due)) {
            let interval = (visit.due - window.from).as_millis() / INTERVAL.as_millis();
            let Some(due) = due.get_mut(interval as usize) else {
                continue;
            };
            *due += 1;
            if visit.end == VisitEnd::Sold {
                sold[interval as usize].push(visit.left - visit.due);
            }
        }
        due.into_iter()
            .zip(sold)
            .map(|(due, sold)| {
                let share = sold.len() as f64 / due.max(1) as f64;
                (share, Times::of(sold.into_iter()))
            })
            .collect()
    }
}

/// Times in ascending order.
#[derive(Clone, Debug)]
pub struct Times(Vec<Duration>);

impl Times {
    /// Collects times that are given in any order.
    pub fn of(times: impl Iterator<Item = Duration>) -> Self {
        let mut times: Vec<_> = times.collect();
        times.sort_unstable();
        Self(times)
    }

    /// How many there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// The time that this share of all does not exceed; zero if there are none.
    #[must_use]
    pub fn at(&self, share: f64) -> Duration {
        let rank = (self.0.len() as f64 * share).ceil() as usize;
        let at = rank.saturating_sub(1);
        self.0.get(at).copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// A hundred customers a second for ten seconds. `served` tells how long each takes, by the time at which it is due.
    fn seen(served: impl Fn(u32) -> Option<u32>) -> Seen {
        let visits = (0..1000).map(|number| {
            let due = 10 * number;
            let took = served(due);
            Visit {
                due: due * MS,
                started: (due + 1) * MS,
                left: (due + took.unwrap_or(3000)) * MS,
                end: took.map_or(VisitEnd::OnPaper, |_| VisitEnd::Sold),
            }
        });
        Seen {
            visits: visits.collect(),
            calls: Vec::new(),
        }
    }

    fn window(from: u32, to: u32) -> Window {
        Window {
            from: from * MS,
            to: to * MS,
        }
    }

    #[test]
    fn customers_without_an_answer_are_not_fast() {
        let seen = seen(|due| (due < 5000).then_some(20));
        let all = window(0, 10_000);
        assert_eq!(seen.sold_within(20 * MS, all), 0.5);
        assert_eq!(seen.sold_within(19 * MS, all), 0.0);
        assert_eq!(seen.share(VisitEnd::OnPaper, all), 0.5);
        assert_eq!(seen.sold_per_second(window(1000, 2000)), 100.0);
        assert_eq!(seen.sale_times(all).at(0.99), 20 * MS);
        assert_eq!(seen.delays(all).at(1.0), MS);
    }

    #[test]
    fn a_service_is_normal_when_it_stays_so() {
        // Slow for 2 s, good for half a second, slow until 4 s.
        let seen = seen(|due| match due {
            0..2000 | 2500..4000 => Some(400),
            _ => Some(20),
        });
        let usual = seen.usual(window(5000, 10_000));
        assert_eq!(usual.p99, NORMAL_P99);
        let all = window(0, 10_000);
        assert_eq!(seen.normal_after(usual, all), Some(4000 * MS));
        assert_eq!(
            seen.normal_after(usual, window(4000, 10_000)),
            Some(Duration::ZERO)
        );
        assert_eq!(seen.normal_after(usual, window(0, 4000)), None);
    }

    #[test]
    fn a_service_that_rejects_is_not_normal() {
        let seen = seen(|due| (due >= 3000 || !due.is_multiple_of(200)).then_some(20));
        let usual = Usual { p99: 100 * MS };
        let all = window(0, 10_000);
        assert_eq!(seen.normal_after(usual, all), Some(3000 * MS));
    }

    #[test]
    fn a_percentile_is_one_of_the_values() {
        let times = Times::of((1..=200).rev().map(|ms| ms * MS));
        assert_eq!((times.at(0.5), times.at(0.99)), (100 * MS, 198 * MS));
        assert_eq!(times.at(1.0), 200 * MS);
        assert_eq!(Times::of(std::iter::empty()).at(0.99), Duration::ZERO);
    }
}
