//! The memory allocator of the binary.
//!
//! Every allocation passes through code that is compiled in the crate which names the allocator. The binary's own crate is not
//! optimised, so this one names it.

#![forbid(unsafe_code)]

/// Faster than the C library's allocator. RocksDB uses it too.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
