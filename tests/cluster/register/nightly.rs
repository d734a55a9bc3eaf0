//! The nightly job of the guide, with sound and with damaged files.

use super::*;

/// 100 households of this size.
fn export(members: u32) -> String {
    let row = |holder| format!("{},large,{members},Example Road {holder}\n", id(holder));
    let rows: Vec<_> = (0..100).map(row).collect();
    format!("id,class,members,address\n{}", rows.concat())
}

#[test]
fn the_nightly_job_writes_nothing_from_a_file_that_seems_wrong() {
    with_cluster(options(1), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        let dialect = registrar.dir.path().join("holders.toml");
        let (dialect, whole) = (dialect.display(), export(4));
        let save = format!(
            "--dry-run --refuse-unknown-columns --ignore-column address --save-dialect {dialect}"
        );
        registrar.import_with(0, &whole, &save)?;
        let job = format!("--dialect {dialect} --dated {LATER} --complete --strict --count-gains");
        let first = job.replace(LATER, EARLIER);
        assert_eq!(registrar.import_with(0, &whole, &first)?["added"], 100);

        let cut = &whole[..whole.find(" Road 95").context("no such row")?];
        let widened = whole
            .replace('\n', ",soon\n")
            .replacen("soon", "lapses on", 1);
        for (content, cause) in [
            (cut, "cut off in line 97"),
            (&*export(48), "add or change 100 holders"),
            (&*widened, "whether to read `lapses on`"),
        ] {
            let file = registrar.save("register.csv", content)?;
            let import = ["admin", "register", "import", &file, "--program", "grain"];
            let words: Vec<_> = import.into_iter().chain(job.split_whitespace()).collect();
            let refusal = registrar.cli.error(2, &words)?;
            assert!(refusal.contains(cause), "{refusal}");
            assert_eq!(registrar.row(99)?, "large 4");
        }

        // Without the dialect, nothing says that the export ends with a line break.
        let plain = format!("--dated {LATER} --complete --strict --dry-run");
        assert_eq!(registrar.import_with(0, cut, &plain)?["lacking"], 4);
        let lenient = format!("--dialect {dialect} --dated {LATER} --dry-run");
        let planned = registrar.import_with(0, cut, &lenient)?;
        assert!(
            planned["would_stop"].is_null() && planned["notes"].to_string().contains("cut off")
        );
        registrar.import_with(2, cut, &format!("{job} --dry-run --accept hidden-rows"))?;
        let accepted = registrar.import_with(0, cut, &format!("{job} --accept cut-off"))?;
        assert_eq!(accepted["lacking"], 4);
        Ok(())
    });
}
