//! Compiles the contract with `protox`: no protoc is needed.

use std::{collections::BTreeSet, env, error::Error, fs, path::PathBuf};

use prost::Message as _;
use protox::prost_reflect::{DescriptorPool, Kind};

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

/// The packages whose requests other people's programs build.
const PUBLIC_PACKAGES: [&str; 2] = ["quorate.v1", "quorate.admin.v1"];

const EXHAUSTIVE: &str = include_str!("exhaustive.txt");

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
    let pool = DescriptorPool::from_file_descriptor_set(descriptors.clone())?;
    for name in parts_of_requests(&pool) {
        if !EXHAUSTIVE.lines().any(|released| released == name) {
            config.message_attribute(format!(".{name}"), "#[non_exhaustive]");
        }
    }
    tonic_prost_build::configure()
        .bytes(".")
        .btree_map(".quorate.v1.Names")
        .btree_map(".quorate.v1.ListPurchasesResponse")
        // A derived `Debug` would print the national ID.
        .skip_debug(["quorate.v1.CitizenId"])
        // Callers rely on these traits, and prost derives them for no message with a list of messages.
        .message_attribute(".quorate.admin.v1.NodeStatus", "#[derive(Eq, Hash)]")
        .compile_fds_with_config(descriptors, config)?;
    Ok(())
}

/// The full names of the public requests, and of the messages in their fields.
fn parts_of_requests(pool: &DescriptorPool) -> BTreeSet<String> {
    let (mut open, mut found) = (Vec::new(), BTreeSet::new());
    for service in pool.services() {
        open.extend(service.methods().map(|method| method.input()));
    }
    while let Some(message) = open.pop() {
        if PUBLIC_PACKAGES.contains(&message.package_name())
            && found.insert(message.full_name().to_owned())
        {
            open.extend(message.fields().filter_map(|field| match field.kind() {
                Kind::Message(part) => Some(part),
                _ => None,
            }));
        }
    }
    found
}
