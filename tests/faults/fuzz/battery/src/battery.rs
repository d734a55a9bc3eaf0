//! Runs a decoder on many inputs.

use std::panic::{AssertUnwindSafe, catch_unwind};

use data_encoding::HEXLOWER;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use crate::{memory, mutate};

/// A decoder of untrusted bytes.
#[derive(Clone, Debug)]
pub struct Decoder {
    /// Its name.
    pub name: &'static str,
    /// Decodes the bytes and drops the result.
    pub read: fn(&[u8]),
    /// Valid inputs.
    pub seeds: Vec<Vec<u8>>,
}

/// Decodes every valid input, `cases` mutated ones and as many random ones.
///
/// # Panics
/// The decoder panicked, or used more memory than [`memory::allowed`]. The message contains the input.
pub fn battery(decoder: &Decoder, seed: u64, cases: usize) {
    // Tables that a process builds once, such as the descriptors of the contract, are not the cost of an input.
    if let Some(first) = decoder.seeds.first() {
        (decoder.read)(first);
    }
    for valid in &decoder.seeds {
        run(decoder, valid);
    }
    let mut random = StdRng::seed_from_u64(seed);
    for _ in 0..cases {
        run(decoder, &mutate::arbitrary(&mut random));
        if !decoder.seeds.is_empty() {
            let any = |random: &mut StdRng| random.random_range(0..decoder.seeds.len());
            let (one, other) = (any(&mut random), any(&mut random));
            let (one, other) = (&decoder.seeds[one], &decoder.seeds[other]);
            run(decoder, &mutate::changed(&mut random, one, other));
        }
    }
}

/// Decodes one input.
fn run(decoder: &Decoder, bytes: &[u8]) {
    let mut panicked = false;
    let used = memory::peak(|| {
        panicked = catch_unwind(AssertUnwindSafe(|| (decoder.read)(bytes))).is_err();
    });
    assert!(
        !panicked,
        "{} panicked on {}",
        decoder.name,
        HEXLOWER.encode(bytes)
    );
    let allowed = memory::allowed(bytes.len());
    assert!(
        used <= allowed,
        "{} used {used} bytes, {allowed} are allowed, for {}",
        decoder.name,
        HEXLOWER.encode(bytes)
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fails(read: fn(&[u8])) -> bool {
        let decoder = Decoder {
            name: "test",
            read,
            seeds: vec![b"\x08valid".to_vec()],
        };
        catch_unwind(AssertUnwindSafe(|| battery(&decoder, 1, 300))).is_err()
    }

    #[test]
    fn a_panic_fails() {
        assert!(fails(|bytes| assert!(bytes.first() != Some(&0xff))));
        assert!(!fails(|_| {}));
    }

    /// The decoder allocates the length given in its input.
    #[test]
    fn too_much_memory_fails() {
        assert!(fails(|bytes| {
            let length = usize::from(bytes.first().copied().unwrap_or(0));
            drop(std::hint::black_box(vec![0_u8; length << 18]));
        }));
    }
}
