//! Errors in configuration files, and the sample files.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::path::{Path, PathBuf};

use quorate_client::context::ContextFile;
use quorate_common::{config_file::parse_toml, keys};
use quorate_node::StorageTuning;
use serde::de::DeserializeOwned;

use super::{
    Loaded,
    cluster::ClusterFile,
    gateway::{GatewayFile, RoleName},
    node::{CachesFile, NodeFile},
};

fn error_of<T: DeserializeOwned>(name: &str, text: &str) -> String {
    let parsed = parse_toml::<T>(Path::new(name), text);
    parsed.map(|_| ()).unwrap_err().to_string()
}

#[test]
fn an_unknown_key_is_named_with_its_line_and_the_nearest_key() {
    let text = "cluster_id = \"demo\"\nshard = 8\ninitial_nodes = []\n";
    assert_eq!(
        error_of::<ClusterFile>("cluster.toml", text),
        "cluster.toml:2: unknown key `shard`; did you mean `shards`?"
    );
}

#[test]
fn a_key_that_resembles_none_is_answered_with_all() {
    let text = "cluster_id = \"demo\"\nshards = 8\ninitial_nodes = []\nfavourite_colour = 1\n";
    assert_eq!(
        error_of::<ClusterFile>("cluster.toml", text),
        "cluster.toml:4: unknown key `favourite_colour`; valid here: `cluster_id`, `shards`, `purpose`, `initial_nodes`, `replicas`, `leader_zones`, `replace_silent_nodes_minutes`, `step_pause_ms`, `split_above_mib`, `split_above_sales_per_second`, `clock`"
    );
}

#[test]
fn a_key_deep_inside_is_found() {
    let text =
        "cluster_id = \"demo\"\nshards = 8\n\n[[initial_nodes]]\nnode_id = 1\nadress = \"a:1\"\n";
    assert_eq!(
        error_of::<ClusterFile>("cluster.toml", text),
        "cluster.toml:6: unknown key `adress`; did you mean `address`?"
    );
}

#[test]
fn missing_and_mistyped_values_are_named_with_their_line() {
    let text = "cluster_id = \"demo\"\nshards = \"many\"\ninitial_nodes = []\n";
    let text_of_error = error_of::<ClusterFile>("cluster.toml", text);
    assert!(
        text_of_error.starts_with("cluster.toml:2: expected a whole number"),
        "{text_of_error}"
    );
    let text_of_error = error_of::<ClusterFile>("cluster.toml", "shards = 8\ninitial_nodes = []\n");
    assert!(text_of_error.contains("`cluster_id`"), "{text_of_error}");
}

/// The keys of the sample gateway with other lines in `[secrets]`. Each of the files `1` to `4` holds a key of such bytes.
fn keys_with(secrets: &str) -> Result<[Vec<u8>; 3], String> {
    let dir = tempfile::tempdir().unwrap();
    for byte in 1..=4 {
        keys::write_key(&dir.path().join(byte.to_string()), &[byte; 32]).unwrap();
    }
    let (start, _) = include_str!("../../../../config/gateway.toml")
        .split_once("\n[secrets]")
        .unwrap();
    let path = dir.path().join("gateway.toml");
    std::fs::write(
        &path,
        format!("{start}\n[secrets]\npepper = '1'\n{secrets}"),
    )
    .unwrap();
    let keys = super::load::<GatewayFile>(&path).and_then(|file| file.keys());
    let keys = keys.map_err(|error| error.to_string())?;
    Ok([keys.token_keys, keys.sealing_keys, keys.voucher_keys]
        .map(|keys| keys.iter().map(|key| key[0]).collect()))
}

#[test]
fn a_proxy_that_would_send_ids_over_the_network_without_tls_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("gateway.toml");
    let sample = include_str!("../../../../config/gateway.toml");
    for section in ["tills", "holders.page"] {
        for (listen, is_plain, is_refused) in [
            ("0.0.0.0:7470", true, true),
            ("0.0.0.0:7470", false, false),
            ("127.0.0.1:7470", true, false),
        ] {
            let keys = format!("listen = '{listen}'\nbehind_tls_proxy = {is_plain}");
            std::fs::write(&path, format!("{sample}\n[{section}]\n{keys}")).unwrap();
            let file = super::load::<GatewayFile>(&path).unwrap();
            // The sample's keys do not exist, so the other files fail later.
            let error = file.to_config(None).map(drop).unwrap_err().to_string();
            let step = format!("remove {section}.behind_tls_proxy");
            assert_eq!(error.contains(&step), is_refused, "{error}");
        }
    }
}

#[test]
fn the_secrets_of_the_first_release_are_read() {
    let keys = keys_with("token_key = '2'\nsealing_key = '3'\nolder_sealing_keys = ['4', '3']");
    assert_eq!(keys, Ok([vec![2], vec![3, 4], vec![]]));
    let keys = keys_with("token_key = '2'\nsealing_key = '3'\nvoucher_keys = '4'");
    assert_eq!(keys, Ok([vec![2], vec![3], vec![4]]));
}

#[test]
fn secrets_that_are_missing_or_named_twice_are_refused() {
    for (secrets, words) in [
        (
            "token_keys = '2'\nsealing_keys = '3'",
            "voucher_keys is missing",
        ),
        ("sealing_keys = '3'", "token_keys is missing"),
        (
            "token_key = '2'\ntoken_keys = '2'\nsealing_key = '3'",
            "both",
        ),
    ] {
        let error = keys_with(secrets).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn a_public_section_needs_a_role() {
    let sample = include_str!("../../../../config/gateway.toml");
    let without_role = sample.lines().filter(|line| !line.starts_with("role"));
    let text = Vec::from_iter(without_role).join("\n") + "\n[public]\nlisten = '127.0.0.1:7450'";
    let path = PathBuf::from("gateway.toml");
    let value: GatewayFile = parse_toml(&path, &text).unwrap();
    let file = Loaded { value, path };
    // The sample's keys do not exist, so a gateway with a role fails later.
    for (role, is_refused) in [(None, true), (Some(RoleName::Terminals), false)] {
        let error = file.to_config(role).map(drop).unwrap_err().to_string();
        assert_eq!(
            error.contains("[public] needs a role"),
            is_refused,
            "{error}"
        );
    }
}

#[test]
fn landmarks_take_a_dialect() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("public-gateway.toml");
    std::fs::write(
        &path,
        include_str!("../../../../config/public-gateway.toml"),
    )
    .unwrap();
    let gateway = super::load::<GatewayFile>(&path).unwrap();
    let names = |header: &str, dialect: &str| {
        let rows = b",lat,lon\nLima,-12.0,-77.0\nPe\xf1a,-12.1,-77.1\n";
        let path = dir.path().join("places.csv");
        std::fs::write(&path, [header.as_bytes(), rows].concat()).unwrap();
        let places = gateway.landmarks(&path, dialect.parse().unwrap());
        let places = places.map_err(|error| error.to_string())?;
        Ok::<Vec<_>, String>(places.into_iter().map(|it| it.name).collect())
    };
    assert_eq!(names("name", "").unwrap(), ["Lima", "Peña"]);
    let refusal = names("paradero", "").unwrap_err();
    assert!(refusal.contains("[public.landmarks_dialect]"), "{refusal}");
    let dialect = "encoding = 'cp1252'\ncolumns.name = 'paradero'";
    assert_eq!(names("paradero", dialect).unwrap(), ["Lima", "Peña"]);
    assert!(
        names("name", "encodng = 'x'")
            .unwrap_err()
            .contains("encodng")
    );
}

#[test]
fn the_sample_files_are_valid() {
    fn sample<T: DeserializeOwned>(name: &str, text: &str) -> Loaded<T> {
        let path = PathBuf::from(name);
        Loaded {
            value: parse_toml(&path, text).unwrap_or_else(|error| panic!("{error}")),
            path,
        }
    }
    let cluster: Loaded<ClusterFile> = sample(
        "cluster.toml",
        include_str!("../../../../config/cluster.toml"),
    );
    let node: Loaded<NodeFile> = sample("node.toml", include_str!("../../../../config/node.toml"));
    let itself = cluster
        .value
        .initial_nodes
        .iter()
        .find(|entry| entry.node_id == node.value.node_id)
        .unwrap();
    assert_eq!(itself.address, node.value.advertise);
    let gateway: Loaded<GatewayFile> = sample(
        "gateway.toml",
        include_str!("../../../../config/gateway.toml"),
    );
    assert_eq!(gateway.value.cluster_id, cluster.value.cluster_id);
    assert!(gateway.value.public.is_none(), "it has the secrets");
    let public: Loaded<GatewayFile> = sample(
        "public-gateway.toml",
        include_str!("../../../../config/public-gateway.toml"),
    );
    assert_eq!(public.value.role, Some(RoleName::Public));
    assert!(public.value.secrets.is_none());
    let archiver: Loaded<super::archiver::ArchiverFile> = sample(
        "archiver.toml",
        include_str!("../../../../config/archiver.toml"),
    );
    assert_eq!(archiver.place(), Path::new("s3://backups/quorate"));
    let console: Loaded<super::console::ConsoleFile> = sample(
        "console.toml",
        include_str!("../../../../config/console.toml"),
    );
    console.provider(&quorate_link::Env::system()).unwrap();
    let text = include_str!("../../../../config/program.yaml");
    let program = quorate_policy::parse(Path::new("program.yaml"), text).unwrap();
    let context: Loaded<ContextFile> = sample(
        "context.toml",
        include_str!("../../../../config/context.toml"),
    );
    let context = quorate_client::Context::new(context.value, context.path).unwrap();
    assert_eq!(context.program().unwrap(), program.id());
    context.time_zone().unwrap();
}

#[test]
fn a_configured_cache_keeps_its_size_with_little_memory() {
    let caches: CachesFile = parse_toml(Path::new("node.toml"), "block_cache_mib = 300").unwrap();
    let expected = StorageTuning {
        block_cache_bytes: 300 << 20,
        ..StorageTuning::for_memory(1 << 30)
    };
    assert_eq!(caches.to_tuning(Some(1 << 30)), expected);
    let unknown_memory = CachesFile::default().to_tuning(None);
    assert_eq!(unknown_memory, StorageTuning::default());
    let error = error_of::<CachesFile>("node.toml", "log_buffer_mib = 0");
    assert!(error.starts_with("node.toml:1: "), "{error}");
}

#[test]
fn a_file_is_read_as_windows_saves_it() {
    let decode = |bytes: &[u8]| {
        quorate_common::config_file::decode(Path::new("p.yaml"), bytes).map_err(|it| it.to_string())
    };
    let wide = "\u{feff}a\r\n약국"
        .encode_utf16()
        .flat_map(u16::to_le_bytes);
    for bytes in [
        "\u{feff}a\r\n약국\x1a".as_bytes(),
        &wide.collect::<Vec<_>>(),
        b"a\r\n\xbe\xe0\xb1\xb9",
    ] {
        assert_eq!(decode(bytes).as_deref(), Ok("a\n약국"));
    }
    for bytes in [&b"a\ncaf\xe9\n"[..], b"Com\xc3\xban\nAz\xc3car\n"] {
        let error = decode(bytes).unwrap_err();
        assert!(
            error.starts_with("p.yaml:2: this is no text in UTF-8"),
            "{error}"
        );
    }
}

#[test]
fn a_huge_file_is_refused_unread() {
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(5 << 30).unwrap();
    let of_toml = super::load::<NodeFile>(file.path()).map(drop).unwrap_err();
    for error in [of_toml, quorate_policy::load(file.path()).unwrap_err()] {
        assert!(error.to_string().contains("larger than 4 MiB"), "{error}");
    }
}

#[test]
fn paths_start_at_the_file() {
    let loaded = Loaded {
        value: (),
        path: PathBuf::from("/etc/quorate/node.toml"),
    };
    assert_eq!(
        loaded.resolve(Path::new("../ca.pem")),
        Path::new("/etc/quorate/../ca.pem")
    );
    assert_eq!(loaded.resolve(Path::new("/ca.pem")), Path::new("/ca.pem"));
}
