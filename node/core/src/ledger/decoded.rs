//! Decodes each stored program once.
//!
//! Every batch and every query reads its programs, and decoding one with its translations costs as much as several sales. The result
//! depends only on the bytes, so replicas cannot come to differ by what they remember.

use std::{cell::RefCell, collections::VecDeque, rc::Rc};

use quorate_proto::{encoding::DecodeError, program::Program};

use crate::{codec, limits};

thread_local! {
    /// The programs that this thread has last decoded, newest first, each with its bytes.
    static DECODED: RefCell<VecDeque<(Vec<u8>, Rc<Program>)>> = RefCell::default();
}

/// As [`codec::decode`].
pub(super) fn program(bytes: &[u8]) -> Result<Rc<Program>, DecodeError> {
    DECODED.with_borrow_mut(|decoded| {
        if let Some((_, program)) = decoded.iter().find(|(known, _)| known == bytes) {
            return Ok(Rc::clone(program));
        }
        let program = Rc::new(codec::decode(bytes)?);
        decoded.truncate(limits::DECODED_PROGRAMS_MAX - 1);
        decoded.push_front((bytes.to_vec(), Rc::clone(&program)));
        Ok(program)
    })
}
