//! What a holder has bought, as limits count it: steps by product and local day, and visits by day.
//!
//! Decisions read nothing else, so it does not matter to them whether a sale is in the record, in a row of its own, or erased.
//! Sums are kept as running totals, so the sum over a window takes two searches, however many days it has.

use std::ops::RangeInclusive;

use minicbor::{
    Decode, Decoder, Encode, Encoder, decode,
    encode::{self, Write},
};
use prost::encoding::{decode_varint, encode_varint};
use quorate_proto::{ids::ProductId, time::LocalDay};

/// The local days of a window.
pub(super) type Days = RangeInclusive<LocalDay>;

/// The sales of one holder that count. It names no site and no request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Usage {
    #[n(0)]
    visits: Series,
    /// `None`: the program's first product. No series is empty.
    #[n(1)]
    products: Vec<(Option<ProductId>, Series)>,
    /// Set once sums were erased: sales of earlier days are not counted, although they may still be stored.
    #[n(2)]
    first_day: Option<LocalDay>,
}

/// More was to be subtracted from a day than it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NotCounted;

/// Days in ascending order, each with the sum up to and including it. No day has 0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Series(Vec<(LocalDay, u64)>);

impl Usage {
    /// Adds the lines of one sale. Without any steps it is no visit.
    pub(crate) fn add(
        &mut self,
        day: LocalDay,
        lines: impl IntoIterator<Item = (Option<ProductId>, u64)>,
    ) {
        let mut visits = 1;
        for (product, steps) in lines.into_iter().filter(|(_, steps)| *steps > 0) {
            self.add_sum(day, product, steps, std::mem::take(&mut visits));
        }
    }

    /// Adds the sum of several sales.
    pub(crate) fn add_sum(
        &mut self,
        day: LocalDay,
        product: Option<ProductId>,
        steps: u64,
        visits: u64,
    ) {
        if !self.counts(day) {
            return;
        }
        self.visits.add(day, visits);
        if steps > 0 {
            self.series_mut(product).add(day, steps);
        }
    }

    /// Takes back what [`Self::add`] has added. After an error it must be discarded.
    pub(crate) fn subtract(
        &mut self,
        day: LocalDay,
        lines: impl IntoIterator<Item = (Option<ProductId>, u64)>,
    ) -> Result<(), NotCounted> {
        if !self.counts(day) {
            return Ok(());
        }
        let mut visits = 1;
        for (product, steps) in lines.into_iter().filter(|(_, steps)| *steps > 0) {
            self.series_mut(product).subtract(day, steps)?;
            self.visits.subtract(day, std::mem::take(&mut visits))?;
        }
        self.products.retain(|(_, series)| !series.0.is_empty());
        Ok(())
    }

    /// Raises each sum that is lower than in `least`.
    pub(crate) fn raise_to(&mut self, least: &Self) {
        let first_day = self.first_day;
        self.visits.raise_to(&least.visits, first_day);
        for (product, series) in &least.products {
            self.series_mut(*product).raise_to(series, first_day);
        }
        self.products.retain(|(_, series)| !series.0.is_empty());
    }

    pub(crate) fn visits(&self) -> &Series {
        &self.visits
    }

    /// `None`: the program's first product.
    pub(crate) fn products(&self) -> impl Iterator<Item = (Option<ProductId>, &Series)> {
        self.products.iter().map(|(product, it)| (*product, it))
    }

    /// The days on which anything counts, ascending.
    pub(crate) fn days(&self) -> impl DoubleEndedIterator<Item = LocalDay> {
        self.visits.0.iter().map(|(day, _)| *day)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.products.is_empty()
    }

    /// Adds the sums of later days to this one.
    pub(crate) fn move_back_to(&mut self, day: LocalDay) {
        for series in self
            .products
            .iter_mut()
            .map(|(_, it)| it)
            .chain([&mut self.visits])
        {
            let first = series.position(day);
            let last = series.0.drain(first..).next_back();
            series.0.extend(last.map(|(_, total)| (day, total)));
        }
        self.first_day = self.first_day.min(Some(day));
    }

    /// Erases the sums of earlier days.
    pub(crate) fn erase_before(&mut self, day: LocalDay) {
        if self.days().next().is_some_and(|first| first < day) {
            self.visits.erase_before(day);
            self.products.retain_mut(|(_, series)| {
                series.erase_before(day);
                !series.0.is_empty()
            });
            self.first_day = Some(day);
        }
    }

    /// Whether sales of this day are still counted.
    pub(crate) fn counts(&self, day: LocalDay) -> bool {
        self.first_day.is_none_or(|first| first <= day)
    }

    fn series_mut(&mut self, product: Option<ProductId>) -> &mut Series {
        let index = self.products.iter().position(|(id, _)| *id == product);
        let index = index.unwrap_or_else(|| {
            self.products.reserve_exact(1);
            self.products.push((product, Series::default()));
            self.products.len() - 1
        });
        &mut self.products[index].1
    }
}

impl Series {
    pub(crate) fn sum(&self, days: &Days) -> u64 {
        let end = self.0.partition_point(|(day, _)| day <= days.end());
        let start = self.position(*days.start()).min(end);
        self.total_before(end) - self.total_before(start)
    }

    fn add(&mut self, day: LocalDay, amount: u64) {
        if amount == 0 {
            return;
        }
        let index = self.position(day);
        if self.0.get(index).is_none_or(|(found, _)| *found != day) {
            self.0.insert(index, (day, self.total_before(index)));
        }
        // One sale has less than 2^32 steps, and no holder has 2^31 sales.
        self.0[index..].iter_mut().for_each(|it| it.1 += amount);
    }

    fn subtract(&mut self, day: LocalDay, amount: u64) -> Result<(), NotCounted> {
        if amount == 0 {
            return Ok(());
        }
        let left = self.sum(&(day..=day)).checked_sub(amount);
        let (left, index) = (left.ok_or(NotCounted)?, self.position(day));
        self.0[index..].iter_mut().for_each(|it| it.1 -= amount);
        if left == 0 {
            self.0.remove(index);
        }
        Ok(())
    }

    fn raise_to(&mut self, least: &Self, first_day: Option<LocalDay>) {
        for (day, amount) in least.amounts().filter(|(day, _)| Some(*day) >= first_day) {
            self.add(day, amount.saturating_sub(self.sum(&(day..=day))));
        }
    }

    fn erase_before(&mut self, day: LocalDay) {
        let index = self.position(day);
        let erased = self.total_before(index);
        self.0.drain(..index);
        self.0.iter_mut().for_each(|it| it.1 -= erased);
    }

    /// Each day with its own sum.
    fn amounts(&self) -> impl Iterator<Item = (LocalDay, u64)> {
        self.0.iter().scan(0, |before, (day, total)| {
            Some((*day, total - std::mem::replace(before, *total)))
        })
    }

    /// Of the first day that is not before this one.
    fn position(&self, day: LocalDay) -> usize {
        self.0.partition_point(|(other, _)| *other < day)
    }

    fn total_before(&self, index: usize) -> u64 {
        index.checked_sub(1).map_or(0, |last| self.0[last].1)
    }

    /// The day before the first of the calendar, from which the first distance is counted.
    fn origin() -> i32 {
        LocalDay::from(jiff::civil::Date::ZERO).number() - 1
    }

    fn unpack(mut bytes: &[u8]) -> Option<Self> {
        let mut series = Vec::with_capacity(bytes.len() / 2);
        let (mut number, mut total) = (Self::origin(), 0_i64);
        while !bytes.is_empty() {
            let mut next = || decode_varint(&mut bytes).ok().filter(|it| *it > 0);
            number = number.checked_add(next()?.try_into().ok()?)?;
            // With a bit to spare, so that adding to it cannot overflow.
            total = total.checked_add_unsigned(next()?)?;
            series.push((LocalDay::new(number)?, total.unsigned_abs()));
        }
        Some(Self(series))
    }
}

/// One string of bytes: for each day, two varints with its distance from the day before and its sum. A year of daily purchases
/// takes about a kilobyte, and a fifth of the time that as many numbers of CBOR would.
impl<C> Encode<C> for Series {
    fn encode<W: Write>(
        &self,
        e: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        let (mut bytes, mut before) = (Vec::with_capacity(4 * self.0.len() + 4), Self::origin());
        for (day, amount) in self.amounts() {
            encode_varint(day.number().abs_diff(before).into(), &mut bytes);
            encode_varint(amount, &mut bytes);
            before = day.number();
        }
        e.bytes(&bytes)?.ok()
    }
}

impl<'b, C> Decode<'b, C> for Series {
    fn decode(d: &mut Decoder<'b>, _: &mut C) -> Result<Self, decode::Error> {
        Self::unpack(d.bytes()?).ok_or_else(|| decode::Error::message("not a series of days"))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::encoding;

    use super::*;

    fn day(number: i32) -> LocalDay {
        LocalDay::new(number).unwrap()
    }

    fn steps(usage: &Usage, days: RangeInclusive<i32>) -> (u64, u64) {
        let days = day(*days.start())..=day(*days.end());
        let steps = usage.products().map(|(_, series)| series.sum(&days));
        (steps.sum(), usage.visits().sum(&days))
    }

    #[test]
    fn sales_are_added_in_any_order_and_taken_back() {
        let (mut usage, oil) = (Usage::default(), ProductId::parse("oil").ok());
        usage.add(day(9), [(None, 5), (oil, 1)]);
        usage.add(day(-3), [(None, 0), (oil, 2)]);
        usage.add(day(5), [(None, 0)]);
        usage.add(day(9), [(None, 10)]);
        assert_eq!(steps(&usage, -3..=9), (18, 3));
        assert_eq!(steps(&usage, -2..=8), (0, 0));
        let stored = encoding::encode(&usage);
        assert_eq!(encoding::decode("usage", &stored), Ok(usage.clone()));

        usage.subtract(day(9), [(None, 5), (oil, 1)]).unwrap();
        assert_eq!(steps(&usage, 9..=9), (10, 1));
        assert_eq!(usage.subtract(day(9), [(oil, 1)]), Err(NotCounted));
    }

    #[test]
    fn a_sale_of_an_erased_day_is_neither_added_nor_missed() {
        let mut usage = Usage::default();
        usage.add(day(1), [(None, 4)]);
        usage.add(day(8), [(None, 6)]);
        usage.erase_before(day(5));
        usage.add(day(2), [(None, 1)]);
        usage.subtract(day(1), [(None, 4)]).unwrap();
        assert_eq!(steps(&usage, 0..=9), (6, 1));
    }
}
