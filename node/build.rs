//! Compiles the stored values of disk format 1, which only the migration reads.

use std::error::Error;

const DIRECTORY: &str = "src/migrate/format1";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={DIRECTORY}/stored.proto");
    let descriptors = protox::compile(["stored.proto"], [DIRECTORY])?;
    tonic_prost_build::Config::new().compile_fds(descriptors)?;
    Ok(())
}
