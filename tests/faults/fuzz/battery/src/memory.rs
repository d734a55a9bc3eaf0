//! Measures the memory that one thread uses.
//!
//! A decoder may use [`allowed`]`(n)` bytes at a time for an input of `n` bytes. A message of two bytes can become a
//! structure of a few hundred; but a number in the input must never decide how much is allocated.

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
};

/// Allowed bytes for each byte of input: an empty nested message has two bytes, and the largest structure about five
/// hundred in memory, doubled while its list grows.
const PER_INPUT_BYTE: usize = 1024;

/// Allowed bytes for any input: mostly the tables of time zones.
const BASE: usize = 4 << 20;

/// The system's allocator, counting.
struct Counting;

thread_local! {
    /// Bytes allocated less bytes freed by this thread; negative if it frees other threads' memory.
    static HELD: Cell<isize> = const { Cell::new(0) };
    static PEAK: Cell<isize> = const { Cell::new(0) };
}

fn count(bytes: isize) {
    // The counters are gone while a thread ends.
    let _ = HELD.try_with(|held| {
        held.set(held.get() + bytes);
        let _ = PEAK.try_with(|peak| peak.set(peak.get().max(held.get())));
    });
}

// SAFETY: every call is passed to the system's allocator unchanged; counting does not allocate.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size() as isize);
        // SAFETY: the caller keeps the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        count(-(layout.size() as isize));
        // SAFETY: the caller keeps the contract of `dealloc`, and `System` allocated the memory.
        unsafe { System.dealloc(memory, layout) }
    }
}

#[global_allocator]
static COUNTING: Counting = Counting;

/// Bytes that a decoder may use for an input of this length.
#[must_use]
pub const fn allowed(input_bytes: usize) -> usize {
    BASE + PER_INPUT_BYTE * input_bytes
}

/// Runs `work` and returns the peak of this thread's memory during it, in bytes above the start.
pub fn peak(work: impl FnOnce()) -> usize {
    let before = HELD.get();
    PEAK.set(before);
    work();
    usize::try_from(PEAK.get() - before).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freed_memory_does_not_count() {
        let once = peak(|| drop(std::hint::black_box(vec![0_u8; 100_000])));
        assert!((100_000..110_000).contains(&once), "{once}");
        let twice = peak(|| {
            for _ in 0..2 {
                drop(std::hint::black_box(vec![0_u8; 100_000]));
            }
        });
        assert!((100_000..110_000).contains(&twice), "{twice}");
    }
}
