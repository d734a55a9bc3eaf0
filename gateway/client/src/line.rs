//! The calls of one terminal that wait to be made, one after the other, the newest first.
//!
//! If the oldest came first, every call of an overloaded terminal would be made just before its deadline. A short delay would then leave
//! its outcome unknown, and new calls would still wait behind old ones when the overload has ended.

use std::{
    collections::BTreeMap,
    future::poll_fn,
    task::{Poll, Waker},
};

use parking_lot::{Mutex, MutexGuard};

/// The waiting calls of one terminal, served newest first.
#[derive(Debug, Default)]
pub(crate) struct Line(Mutex<Calls>);

/// Calls are numbered in the order in which they join. While any waits, there is a first one.
#[derive(Debug, Default)]
struct Calls {
    joined: u64,
    first: Option<u64>,
    waiting: BTreeMap<u64, Option<Waker>>,
}

/// A call's place in the line, until it is dropped.
pub(crate) struct Place<'a> {
    line: &'a Line,
    number: u64,
}

impl Line {
    pub(crate) fn join(&self) -> Place<'_> {
        let mut calls = self.calls();
        calls.joined += 1;
        let number = calls.joined;
        calls.waiting.insert(number, None);
        if calls.first.is_none() {
            calls.advance();
        }
        Place { line: self, number }
    }

    fn calls(&self) -> MutexGuard<'_, Calls> {
        self.0.lock()
    }
}

impl Calls {
    /// Makes the newest waiting call the first.
    fn advance(&mut self) {
        let (first, waker) = self.waiting.pop_last().unzip();
        self.first = first;
        if let Some(waker) = waker.flatten() {
            waker.wake();
        }
    }
}

impl Place<'_> {
    pub(crate) fn until_first(&self) -> impl Future<Output = ()> {
        poll_fn(
            |context| match self.line.calls().waiting.get_mut(&self.number) {
                Some(waker) => {
                    *waker = Some(context.waker().clone());
                    Poll::Pending
                }
                None => Poll::Ready(()),
            },
        )
    }

    /// Lets a call go ahead of the first one if it has joined later. Returns whether there was one.
    pub(crate) fn let_newer_pass(&self) -> bool {
        let mut calls = self.line.calls();
        calls.waiting.insert(self.number, None);
        calls.advance();
        calls.first != Some(self.number)
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut calls = self.line.calls();
        calls.waiting.remove(&self.number);
        if calls.first == Some(self.number) {
            calls.advance();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn is_first(place: &Place<'_>) -> bool {
        place.until_first().now_or_never().is_some()
    }

    #[test]
    fn the_newest_call_is_next() {
        let line = Line::default();
        let [oldest, middle, newer, gone] = [(); 4].map(|()| line.join());
        assert!(is_first(&oldest) && !is_first(&gone));
        drop(gone);
        assert!(oldest.let_newer_pass());
        assert!(is_first(&newer) && !is_first(&oldest));
        assert!(!newer.let_newer_pass() && is_first(&newer));
        drop(newer);
        assert!(is_first(&middle) && !is_first(&oldest));
        drop(middle);
        assert!(is_first(&oldest));
    }
}
