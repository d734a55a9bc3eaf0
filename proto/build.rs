//! Compiles the contract with `protox`: no protoc is needed.

use std::{env, error::Error, fs, path::PathBuf};

use prost::Message as _;

const FILES: &[&str] = &[
    "quorate/v1/feed.proto",
    "quorate/v1/holders.proto",
    "quorate/v1/ration.proto",
    "quorate/v1/registration.proto",
    "quorate/v1/slips.proto",
    "quorate/v1/stock.proto",
    "quorate/admin/v1/admin.proto",
    "quorate/internal/v1/shard.proto",
    "quorate/internal/v1/cluster.proto",
    "quorate/internal/v1/peer.proto",
    "quorate/storage/v1/log.proto",
];

#[expect(
    clippy::disallowed_methods,
    reason = "Cargo passes the output directory in the environment"
)]
fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=quorate");
    let descriptors = protox::compile(FILES, ["."])?;
    let out_dir = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out_dir.join("descriptors.bin"), descriptors.encode_to_vec())?;
    let mut config = tonic_prost_build::Config::new();
    // The program prints messages as JSON, and finds their descriptors by name.
    config.enable_type_names();
    tonic_prost_build::configure()
        .bytes(".")
        .btree_map(".quorate.v1.Names")
        .btree_map(".quorate.v1.ListPurchasesResponse")
        // A derived `Debug` would print the national ID.
        .skip_debug(["quorate.v1.CitizenId"])
        .compile_fds_with_config(descriptors, config)?;
    Ok(())
}
