#![allow(clippy::unwrap_used, reason = "tests")]

use std::fs;

use quorate_common::ui::output::Format;
use tempfile::TempDir;

use quorate_client::context::ContextFile;
use quorate_common::keys;

use super::*;
use crate::config::{
    archiver::{ArchiverFile, KeepDays},
    gateway::GatewayFile,
    node::NodeFile,
};

mod staff_console;

const SAMPLE: &str = include_str!("../../../../config/inventory.toml");

/// A place with the sample inventory, in which each first text is replaced by the second.
fn place(changes: &[(&str, &str)]) -> TempDir {
    let place = tempfile::tempdir().unwrap();
    write_inventory(place.path(), changes);
    let sites = include_str!("../../../../config/sites.csv");
    fs::write(place.path().join("sites.csv"), sites).unwrap();
    place
}

fn write_inventory(place: &Path, changes: &[(&str, &str)]) {
    let text = changes.iter().fold(SAMPLE.to_owned(), |text, (old, new)| {
        assert!(text.contains(old), "{old}");
        text.replacen(old, new, 1)
    });
    fs::write(place.join("inventory.toml"), text).unwrap();
}

fn init(place: &Path, dir: &str, add: bool, restoring: Option<&str>) -> Result<Exit, String> {
    let args = InitArgs {
        inventory: place.join("inventory.toml"),
        dir: DirArg {
            dir: place.join(dir),
        },
        add,
        restoring: restoring.map(|old| place.join(old)),
    };
    let ended = run(&args, Output::new(Format::Json, true), &Env::system());
    ended.map_err(|failure| failure.to_string())
}

fn plan(changes: &[(&str, &str)]) -> Plan {
    let place = place(changes);
    Plan::new(&config::load(&place.path().join("inventory.toml")).unwrap()).unwrap()
}

fn names(directory: &Path) -> String {
    let paths = files::list(directory).unwrap();
    Vec::from_iter(paths.iter().map(|path| files::name_of(path))).join(" ")
}

#[test]
fn every_gateway_gets_the_language_files_however_they_were_saved() {
    let text = "{\r\n\"language\": \"fr\",\r\n\"public\": {\"near_me\": \"Près d’ici\"}\r\n}\r\n";
    let marked = format!("\u{feff}{text}");
    let wide =
        |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
    let saved: [Vec<u8>; 3] = [
        marked.clone().into(),
        wide(&marked, u16::to_le_bytes),
        wide(&marked, u16::to_be_bytes),
    ];
    let place = place(&[(
        r#"# languages = ["fr.json"]"#,
        r#"languages = ["mon français.json"]"#,
    )]);
    let source = place.path().join("mon français.json");
    for (at, bytes) in saved.iter().enumerate() {
        fs::write(&source, bytes).unwrap();
        init(place.path(), &at.to_string(), false, None).unwrap();
        let machines = place.path().join(at.to_string()).join(MACHINES);
        assert!(!names(&machines.join("node-1")).contains("language"));
        for file in ["gateway-2/gateway.toml", "public-1/public-gateway.toml"] {
            let file = config::load::<GatewayFile>(&machines.join(file)).unwrap();
            assert_eq!(file.value.languages, [Path::new("language-fr.json")]);
            let french = json!(file.to_config(None).unwrap().languages.all().last());
            assert_eq!(french["public"]["near_me"], "Près d’ici");
        }
    }
    for (bytes, cause) in [
        (
            &b"{\n\"name\": \"Fran\xe7ais \xe9\"}"[..],
            "save the file as UTF-8",
        ),
        (b"{\n\"till\": {},\n}", "trailing comma"),
    ] {
        fs::write(&source, bytes).unwrap();
        let refused = init(place.path(), "refused", false, None).unwrap_err();
        assert!(
            refused.contains("mon français.json") && refused.contains(cause),
            "{refused}"
        );
        assert!(!place.path().join("refused").exists());
    }
}

#[test]
fn tills_leave_loopback_only_for_a_proxy_on_another_machine() {
    for (proxies, listen) in [
        ("[]", "127.0.0.1:7470"),
        ("['::1']", "[::1]:7470"),
        ("['10.0.0.0/24']", "0.0.0.0:7470"),
    ] {
        let section = format!("[tills]\nurl = 'https://example.org'\nproxies = {proxies}");
        let plan = plan(&[("# [tills]", &section)]);
        let gateways = plan.machines.iter().filter_map(|it| it.gateway.as_ref());
        let tills: Vec<_> = gateways
            .map(|it| it.value.tills.as_ref().unwrap())
            .collect();
        assert_eq!(tills.len(), 2);
        assert_eq!(tills[1].listen.to_string(), listen);
        assert!(!tills[1].behind_tls_proxy);
        assert!(plan.warnings.iter().any(|it| it.contains("proxies.md")));
    }
}

#[test]
fn the_keys_of_the_first_day_are_checked_before_anything_is_written() {
    let fuel = "program = 'lk-fuel-2026'\nregister = 'register.csv'";
    let (program, operators) = ("program = \"mask\"", "# operator = \"first\"");
    for (old, new, expected) in [
        (
            "# [tills]",
            "[tills]\nurl = 'http://example.org'",
            "https://",
        ),
        (
            "# [tills]",
            "[tills]\nurl = 'https://example.org'\nproxies = ['proxy']",
            "neither an IP address",
        ),
        (
            "# ports = {",
            "ports = { tills = 7471,",
            "no section [tills]",
        ),
        (
            operators,
            "operators = [{ names = ['a'], roles = ['help'] }]",
            "not one of the roles",
        ),
        (
            operators,
            "operators = [{ names = ['a'], roles = [] }]",
            "one role",
        ),
        (
            operators,
            "operators = [{ names = ['../a'], roles = ['support'] }]",
            "is no name",
        ),
        (
            operators,
            "operators = [{ names = ['First'], roles = ['support'] }]",
            "is taken",
        ),
        ("# register = ", "register = ", "has none"),
        (program, fuel, "line 3"),
        (
            program,
            &format!("{fuel}\nregister_id_scheme = 'X'"),
            "has LK-PLATE",
        ),
    ] {
        let place = place(&[(old, new)]);
        fs::write(
            place.path().join("register.csv"),
            "id,class\nCAB1234,car\nCAB1235,boat\n",
        )
        .unwrap();
        let error = init(place.path(), "new", false, None).unwrap_err();
        assert!(error.contains(expected), "{new}: {error}");
        assert!(!place.path().join("new").exists());
    }
}

#[test]
fn each_machine_gets_what_it_needs_and_no_other_secret() {
    let place = place(&[
        ("# sites =", "sites ="),
        (
            "# [settings.gateway]",
            "[settings.gateway.tills]\nlisten = '127.0.0.1:7470'",
        ),
    ]);
    init(place.path(), "new", false, None).unwrap();
    let bundle = |name| place.path().join("new/machines").join(name);
    for (name, files) in [
        (
            "node-2",
            "bundle.toml ca.pem cluster.toml node.key node.pem node.toml",
        ),
        (
            "gateway-1",
            "bundle.toml ca.pem card-keys gateway.key gateway.pem gateway.toml pepper sealing-keys token-keys voucher-keys",
        ),
        (
            "public-1",
            "bundle.toml ca.pem public-gateway.key public-gateway.pem public-gateway.toml",
        ),
    ] {
        assert_eq!(names(&bundle(name)), files);
    }
    let node = config::load::<NodeFile>(&bundle("node-2").join("node.toml")).unwrap();
    let node = node.to_config(false).unwrap();
    assert_eq!((node.node_id.get(), &*node.zone), (2, "daejeon"));
    assert!(node.metrics_listen.is_some());
    let gateway = config::load::<GatewayFile>(&bundle("gateway-2").join("gateway.toml")).unwrap();
    assert!(
        gateway
            .to_config(None)
            .unwrap()
            .terminals
            .unwrap()
            .tills
            .is_some()
    );

    let pepper = || fs::read(place.path().join("new/secrets/pepper")).unwrap();
    let before = pepper();
    assert!(
        init(place.path(), "new", false, None)
            .unwrap_err()
            .contains("nothing was overwritten")
    );
    assert_eq!(pepper(), before);
}

#[test]
fn a_bad_inventory_is_explained_and_leaves_nothing() {
    let node = "roles = [\"node\"]";
    for (old, new, words) in [
        (node, "roles = [\"gateway\"]", "and there are 2"),
        (node, "roles = [\"nodes\"]", "unknown value `nodes`"),
        (node, "roles = []", "`roles` is empty"),
        ("population", "populaton", "did you mean `population`?"),
        ("52_000_000", "0", "`population` is 0"),
        ("52_000_000", "1\nshards = 301", "take 1 to 300"),
        ("\"national\"", "\"our cluster\"", "`cluster_id` has"),
        (
            "program = \"mask\"",
            "program = \"masks\"",
            "neither a file nor",
        ),
        ("# sites = \"sites", "sites = \"shops", "cannot read"),
        ("type = \"01\"", "type = \"bakery\"", "01 for a pharmacy"),
        ("zone = \"seoul\"", "", "needs a `zone`"),
        ("\"busan\"", "\"Seoul\"", "spell them alike"),
        (
            "node-2.example.org",
            "node-1.example.org",
            "named node-1 too",
        ),
        (
            "node-2.example.org",
            "node-2.example.org:7501",
            "a port belongs in `ports`",
        ),
        ("node-2.example.org", "192.0.2.256", "`address` is"),
        ("node-2.example.org", "localhost", "loopback"),
        (
            "node-2.example.org\"",
            "node-1.example.org\"\nname = \"b\"",
            "port 7501 of node-1.example.org is used twice",
        ),
        (
            "node-2.example.org\"",
            "node-1.example.org\"\nname = \"b\"\nports = { node = 1, node_metrics = 2 }",
            "give each a `data_dir`",
        ),
        (
            "# ports = { node = 7501",
            "ports = { node = 7591",
            "used twice",
        ),
        ("# ssh = \"admin", "ssh = \"-admin", "`ssh` is"),
        (
            "# gateway_addresses = [\"sales.example.org:7400",
            "gateway_addresses = [\"sales",
            "not HOST:PORT",
        ),
        (
            "# [settings.gateway]",
            "[settings.node]\nzone = \"a\"",
            "cannot change `zone`",
        ),
        (
            "# [settings.gateway]",
            "[settings.node]\nlog_keep_second = 1",
            "did you mean `log_keep_seconds`?",
        ),
    ] {
        let place = place(&[(old, new)]);
        let error = init(place.path(), "new", false, None).unwrap_err();
        assert!(error.contains(words), "{new}: {error}");
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 2, "{new}");
    }
}

#[test]
fn a_weak_layout_gets_a_warning() {
    assert_eq!(plan(&[]).warnings, [""; 0]);
    for (old, new, words) in [
        ("\"busan\"", "\"seoul\"", "fewer than 3 zones"),
        (
            "[\"gateway\"]",
            "[\"public\"]",
            "only one machine has a gateway",
        ),
        ("52_000_000", "1_000_000_000", "needs 500 shards"),
    ] {
        let warnings = plan(&[(old, new)]).warnings;
        assert!(
            warnings.len() == 1 && warnings[0].contains(words),
            "{warnings:?}"
        );
    }
}

#[test]
fn the_placement_goal_is_written_only_if_the_nodes_can_reach_it() {
    assert!(!plan(&[]).cluster_text.contains("replicas"));
    let (five, leaders) = (
        ("# replicas = 3", "replicas = 5"),
        ("# leader_zones", "leader_zones"),
    );
    for (changes, words) in [
        (
            &[five][..],
            "needs 5 machines with the role node, and there are 3",
        ),
        (
            &[("# replicas = 3", "replicas = 4")],
            "3 or 5 replicas, not 4",
        ),
        (
            &[leaders, ("[\"seoul\",", "[\"Seoul\",")],
            "no node is in the zone \"Seoul\"",
        ),
    ] {
        let refused = init(place(changes).path(), "cluster", false, None).unwrap_err();
        assert!(refused.contains(words), "{refused}");
    }
    for (zone, warnings) in [("busan", 0), ("seoul", 1)] {
        let node = |id, zone| {
            format!(
                "[[machine]]\naddress = \"node-{id}.example.org\"\nzone = \"{zone}\"\nroles = [\"node\"]\n"
            )
        };
        let more = format!(
            "{}{}# At least three nodes",
            node(8, "seoul"),
            node(9, zone)
        );
        let plan = plan(&[five, leaders, ("# At least three nodes", &more)]);
        let goal = plan.cluster.goal();
        assert_eq!((goal.replicas, &*goal.leader_zones[0]), (5, "seoul"));
        assert_eq!(plan.warnings.len(), warnings, "{:?}", plan.warnings);
    }
}

#[test]
fn the_shards_follow_from_the_population() {
    for (people, shards) in [
        ("1000", 3),
        ("52_000_000", 26),
        ("1_000_000_000", 100),
        ("5\nshards = 1", 1),
    ] {
        assert_eq!(
            plan(&[("52_000_000", people)]).cluster.shards,
            shards,
            "{people}"
        );
    }
}

#[test]
fn an_added_node_needs_an_unused_id_and_changes_no_other_bundle() {
    let place = place(&[]);
    let place = place.path();
    init(place, "new", false, None).unwrap();
    let read = |path: &str| fs::read(place.join("new/machines").join(path)).unwrap();
    let before = read("node-1/node.pem");
    let add = |id: &str| {
        let machine = format!(
            "[[machine]]\naddress = 'node-4'\nzone = 'a'\nroles = ['node']\n{id}\n[[machine]]"
        );
        write_inventory(place, &[("[[machine]]", &machine)]);
        init(place, "new", true, None)
    };
    assert!(add("").unwrap_err().contains("above 3"));
    assert!(add("node_id = 3").is_err());
    add("node_id = 4").unwrap();
    assert_eq!(read("node-1/node.pem"), before);
    assert_eq!(read("node-4/cluster.toml"), read("node-1/cluster.toml"));
    assert!(
        add("node_id = 4")
            .unwrap_err()
            .contains("has a bundle already")
    );
}

#[test]
fn a_cluster_for_a_restore_needs_another_id() {
    let place = place(&[]);
    init(place.path(), "old", false, None).unwrap();
    let refused = init(place.path(), "new", false, Some("old"));
    assert!(refused.unwrap_err().contains("another cluster_id"));
}

/// Takes the archive from the sample.
const NO_ARCHIVE: (&str, &str) = (
    "[archive]\nplace = \"s3://quorate-archive/national\"\nkeep_days = 35\n\n\
     [[machine]]\naddress = \"archiver-1.example.org\"\nroles = [\"archiver\"]",
    "",
);
const DECLINED: (&str, &str) = ("# archive = ", "archive = ");
const NO_PERIOD: (&str, &str) = ("keep_days = 35", "");

#[test]
fn production_needs_an_archive_or_the_declaration_of_none() {
    let trial = ("population", "purpose = 'trial'\npopulation");
    let refused = place(&[NO_ARCHIVE]);
    let error = init(refused.path(), "new", false, None).unwrap_err();
    assert!(error.contains("add `archive = \"none\"`"), "{error}");
    assert!(!refused.path().join("new").exists());
    init(place(&[NO_ARCHIVE, trial]).path(), "new", false, None).unwrap();

    let declined = place(&[NO_ARCHIVE, DECLINED]);
    init(declined.path(), "new", false, None).unwrap();
    let dir = declined.path().join("new");
    assert!(dir.join(crate::cluster_dir::NO_ARCHIVE_FILE).exists());

    let mistyped = place(&[NO_ARCHIVE, DECLINED, ("\"none\"", "\"no\"")]);
    let error = init(mistyped.path(), "new", false, None).unwrap_err();
    assert!(error.contains("or \"none\""), "{error}");
}

#[test]
fn production_serves_the_public_beside_secrets_only_if_the_inventory_accepts_that() {
    let shared = ("[\"gateway\"]", "[\"gateway\", \"public\"]");
    let error = init(place(&[shared]).path(), "new", false, None).unwrap_err();
    assert!(error.contains("gateway-1 serves the public"), "{error}");
    let accepted = ("population", "public_beside_secrets = true\npopulation");
    let place = place(&[shared, accepted]);
    init(place.path(), "new", false, None).unwrap();
    // A machine that already runs does not stop the addition of another.
    fs::remove_dir_all(place.path().join("new/machines/gateway-2")).unwrap();
    write_inventory(place.path(), &[shared]);
    init(place.path(), "new", true, None).unwrap();
}

#[test]
fn only_an_archive_with_a_new_key_gets_a_period_unasked() {
    let place = place(&[NO_PERIOD]);
    let place = place.path();
    let bundle = |dir: &str| place.join(dir).join("machines/archiver-1");
    let period = |dir: &str, add: bool, restoring: Option<&str>| {
        init(place, dir, add, restoring).unwrap();
        let file = config::load::<ArchiverFile>(&bundle(dir).join("archiver.toml"));
        file.unwrap().value.keep_days
    };
    assert_eq!(period("old", false, None), Some(KeepDays::Days(35)));
    fs::remove_dir_all(bundle("old")).unwrap();
    assert_eq!(period("old", true, None), None);
    write_inventory(place, &[NO_PERIOD, ("\"national\"", "\"next\"")]);
    assert_eq!(period("next", false, Some("old")), None);

    write_inventory(place, &[NO_ARCHIVE, DECLINED]);
    init(place, "later", false, None).unwrap();
    write_inventory(place, &[NO_PERIOD]);
    assert_eq!(period("later", true, None), Some(KeepDays::Days(35)));
    write_inventory(place, &[("keep_days = 35", "keep_days = 'forever'")]);
    assert_eq!(period("kept", false, None), Some(KeepDays::Forever));
}

#[test]
fn the_archiver_gets_its_own_certificate_and_a_key_that_a_restore_inherits() {
    for is_added in [false, true] {
        let place = place(&[NO_ARCHIVE, DECLINED]);
        let place = place.path();
        if is_added {
            init(place, "old", false, None).unwrap();
        }
        write_inventory(place, &[]);
        init(place, "old", is_added, None).unwrap();
        let bundle = place.join("old/machines/archiver-1");
        assert_eq!(
            names(&bundle),
            "archiver.toml backup.key bundle.toml ca.pem context.toml operator.key operator.pem"
        );
        let file = config::load::<ArchiverFile>(&bundle.join("archiver.toml")).unwrap();
        assert_eq!(file.value.keep_days, Some(KeepDays::Days(35)));
        assert_eq!(file.value.metrics_listen.unwrap().port(), 7492);
        let context = config::load::<ContextFile>(&file.resolve(&file.value.context)).unwrap();
        assert_eq!(context.value.gateways.len(), 2);
        let certificate = authority::read(&bundle.join("operator.pem")).unwrap();
        let role = certificate.role("national").unwrap();
        assert_eq!(role.to_string(), "operator/archiver/cluster");
        assert!(
            place
                .join("old")
                .join(authority::record_path(&certificate))
                .exists()
        );

        write_inventory(place, &[("\"national\"", "\"next\"")]);
        init(place, "new", false, Some("old")).unwrap();
        let key = keys::read_key(&file.resolve(&file.value.key)).unwrap();
        for copy in ["old/secrets", "new/secrets", "new/machines/archiver-1"] {
            let copy = keys::read_key(&place.join(copy).join("backup.key")).unwrap();
            assert!(copy == key);
        }
    }
}

#[test]
fn the_archiver_may_have_other_gateways_than_the_terminals() {
    let own = "keep_days = 35\ngateway_addresses = [\"quorate-gateway:7400\"]";
    let place = place(&[("keep_days = 35", own)]);
    init(place.path(), "new", false, None).unwrap();
    let gateways = |file: &str| {
        let context = config::load::<ContextFile>(&place.path().join(file));
        context.unwrap().value.gateways
    };
    let of_archiver = gateways("new/machines/archiver-1/context.toml");
    assert_eq!(of_archiver, ["quorate-gateway:7400"]);
    assert_eq!(gateways("new/context.toml").len(), 2);
}

#[test]
fn a_bad_archive_is_explained() {
    let section = "[archive]\nplace = \"s3://quorate-archive/national\"\nkeep_days = 35";
    for (old, new, words) in [
        (section, "", "needs an [archive]"),
        ("[\"archiver\"]", "[\"public\"]", "and there are 0"),
        ("[\"public\"]", "[\"archiver\"]", "and there are 2"),
        ("s3://quorate-archive", "s3://", "names no bucket"),
        ("s3://quorate-archive", "backups", "an absolute path"),
        ("keep_days =", "keep_day =", "did you mean `keep_days`?"),
        ("keep_days = 35", "keep_days = 0", "inventory.toml:"),
        ("keep_days = 35", "gateway_addresses = [\"a\"]", "HOST:PORT"),
        (
            "# operator = \"first",
            "operator = \"archiver",
            "name of the archiver",
        ),
    ] {
        let place = place(&[(old, new)]);
        let error = init(place.path(), "new", false, None).unwrap_err();
        assert!(error.contains(words), "{new}: {error}");
    }
    let elsewhere = plan(&[("s3://quorate-archive", "/srv")]);
    assert!(elsewhere.warnings[0].contains("ReadWritePaths"));
}
