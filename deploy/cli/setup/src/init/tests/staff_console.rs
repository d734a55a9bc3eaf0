//! The console of an inventory.

use quorate_link::certs::Trust;

use super::*;
use crate::config::console::{ConsoleFile, check_certificate};

/// Writes the sample with its section `[console]`, and then these changes.
fn with_console(place: &Path, changes: &[(&str, &str)]) {
    let section = &SAMPLE[SAMPLE.find("# [console]").unwrap()..];
    let section = section.split("\n\n").next().unwrap();
    let active = section.replace("# ", "");
    write_inventory(place, &[&[(section, &*active)], changes].concat());
    if !place.join("client-secret").exists() {
        keys::write_secret(&place.join("client-secret"), b"shared\n").unwrap();
    }
}

#[test]
fn a_console_gets_its_files_and_a_restore_revokes_its_certificate() {
    for is_added in [false, true] {
        let place = place(&[]);
        let place = place.path();
        if is_added {
            init(place, "old", false, None).unwrap();
        }
        with_console(place, &[]);
        init(place, "old", is_added, None).unwrap();
        let bundle = place.join("old/machines/console-1");
        assert_eq!(
            names(&bundle),
            "bundle.toml ca.pem console-client-secret console-context.toml console.toml integration.key integration.pem"
        );
        let file = config::load::<ConsoleFile>(&bundle.join("console.toml")).unwrap();
        let front = file.front().unwrap();
        assert_eq!(front.listen.to_string(), "127.0.0.1:7460");
        assert_eq!(front.proxies.forwarded_for.len(), 1);
        assert_eq!(file.value.people().roles.len(), 2);
        file.provider(&Env::system()).unwrap();
        let context = quorate_common::context_file::load(&file.resolve(&file.value.context));
        check_certificate(&context.unwrap()).unwrap();
        let first = quorate_common::context_file::load(&place.join("old/context.toml"));
        assert!(check_certificate(&first.unwrap()).is_err());

        with_console(place, &[("\"national\"", "\"next\"")]);
        init(place, "new", false, Some("old")).unwrap();
        let trust = Trust::from_pem(&fs::read(place.join("new/ca/ca.pem")).unwrap()).unwrap();
        let is_revoked = |dir: &str| {
            let path = place.join(dir).join("machines/console-1/integration.pem");
            trust.is_revoked(&authority::read(&path).unwrap())
        };
        assert_eq!((is_revoked("old"), is_revoked("new")), (true, false));
    }
}

#[test]
fn a_bad_console_is_explained() {
    let (url, roles) = (
        "\"https://console.example.org\"",
        "support = [\"ration-help-desk\"], auditor = [\"ration-audit\"]",
    );
    for (old, new, words) in [
        ("[\"console\"]", "[\"public\"]", "and there are 0"),
        ("[\"public\"]", "[\"console\"]", "and there are 2"),
        (roles, "cluster = [\"admins\"]", "cluster"),
        (roles, "", "nobody could sign in"),
        (
            url,
            "\"http://console.example.org\"",
            "begins with https://",
        ),
        (url, "\"https://example.org/console\"", "has no path"),
        (
            url,
            "\"http://localhost:7460\"\nproxies = [\"192.0.2.1\"]",
            "without TLS",
        ),
        (
            url,
            "\"https://console.example.org\"\nproxies = [\"192.0.2.1\"]",
            "without TLS",
        ),
        ("https://login", "http://login", "`issuer`"),
        ("\"client-secret\"", "\"missing\"", "missing"),
        (
            "# operator = \"first",
            "operator = \"console",
            "name of the console",
        ),
    ] {
        let place = place(&[]);
        with_console(place.path(), &[(old, new)]);
        let error = init(place.path(), "new", false, None).unwrap_err();
        assert!(error.contains(words), "{new}: {error}");
        assert!(!place.path().join("new").exists());
    }
}

#[test]
fn a_restore_brings_back_no_group_or_secret_that_the_bundle_has_dropped() {
    let place = place(&[]);
    let place = place.path();
    with_console(place, &[]);
    init(place, "old", false, None).unwrap();
    let path = |dir: &str, name: &str| place.join(dir).join("machines/console-1").join(name);
    let edits = [
        ("console.toml", "ration-audit"),
        ("console-client-secret", "shared"),
    ];
    for (name, dropped) in edits {
        let text = fs::read_to_string(path("old", name)).unwrap();
        fs::write(path("old", name), text.replace(dropped, "edited")).unwrap();
    }
    with_console(place, &[("\"national\"", "\"next\"")]);
    init(place, "new", false, Some("old")).unwrap();
    for (name, dropped) in edits {
        let text = fs::read_to_string(path("new", name)).unwrap();
        assert!(text.contains("edited") && !text.contains(dropped), "{text}");
    }
}
