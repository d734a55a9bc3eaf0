//! Runs the decoder named by `FUZZ_DECODER` under libFuzzer. With `FUZZ_CORPUS` it only writes the valid inputs of each
//! decoder into a subdirectory with the decoder's name, and prints the names.
#![no_main]

use std::{env, ffi::OsString, fs, io, path::Path, process, sync::OnceLock};

use libfuzzer_sys::fuzz_target;
use quorate_fuzz::{Decoder, decoders, memory};

static DECODER: OnceLock<Decoder> = OnceLock::new();

fn decoder() -> &'static Decoder {
    DECODER.get_or_init(|| {
        if let Some(root) = env::var_os("FUZZ_CORPUS") {
            write_corpus(root).expect("the corpus directory is writable");
            process::exit(0);
        }
        let name = env::var("FUZZ_DECODER").expect("FUZZ_DECODER names a decoder");
        let decoder =
            decoders::named(&name).unwrap_or_else(|| panic!("there is no decoder {name}"));
        // Tables that a process builds once must not count as the memory of the first input.
        if let Some(first) = decoder.seeds.first() {
            (decoder.read)(first);
        }
        decoder
    })
}

fn write_corpus(root: OsString) -> io::Result<()> {
    for decoder in decoders::all() {
        let directory = Path::new(&root).join(decoder.name);
        fs::create_dir_all(&directory)?;
        for (number, seed) in decoder.seeds.iter().enumerate() {
            fs::write(directory.join(format!("seed-{number}")), seed)?;
        }
        println!("{}", decoder.name);
    }
    Ok(())
}

fuzz_target!(init: { decoder(); }, |bytes: &[u8]| {
    let decoder = decoder();
    let used = memory::peak(|| (decoder.read)(bytes));
    let allowed = memory::allowed(bytes.len());
    assert!(used <= allowed, "used {used} bytes, {allowed} are allowed");
});
