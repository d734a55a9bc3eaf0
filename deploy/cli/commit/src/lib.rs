//! Tells the binary which commit it is built from.
//!
//! With a build script, Cargo would compile every test and benchmark of the package again after each commit. With a macro, it
//! compiles only the target that calls it.

#![forbid(unsafe_code)]

mod checkout;

use std::path::Path;

use proc_macro::TokenStream;

/// The commit of this workspace as an `Option<&'static str>`: 12 digits, and `-dirty` if tracked files were changed.
/// It is `None` without git, and for sources that are not a checkout.
#[proc_macro]
pub fn commit(_: TokenStream) -> TokenStream {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    // Cargo watches included files. These constants are unused, so the binary does not contain the files.
    let files = checkout::files_to_watch(&root).into_iter();
    let includes: String = files
        .map(|file| format!("const _: &[u8] = include_bytes!({file:?});"))
        .collect();
    let code = format!("{{ {includes} {:?} }}", checkout::commit(&root));
    code.parse().expect("the code is valid Rust")
}
