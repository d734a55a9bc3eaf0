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
        let (whole, job) = (export(4), format!("--dated {LATER} --complete"));
        let first = job.replace(LATER, EARLIER);
        let refusal = registrar.stopped(&whole, &first)?;
        assert!(refusal.contains("whether to read `address`"), "{refusal}");
        let first = first + " --ignore-column address";
        assert_eq!(registrar.import_with(0, &whole, &first)?["added"], 100);

        // A file that is made by hand has its own form, and does not replace that of the export.
        let by_hand = format!("id,class,members\n{},large,4", id(0));
        let by_hand = registrar.save("moved.csv", &by_hand)?;
        registrar.run(&format!(
            "register import {by_hand} --program grain --dated {EARLIER}"
        ))?;

        let cut = &whole[..whole.find(" Road 95").context("no such row")?];
        let widened = whole
            .replace('\n', ",soon\n")
            .replacen("soon", "lapses on", 1);
        for (content, cause) in [
            (cut, "cut off in line 97"),
            (&*export(48), "100 of 100 holders"),
            (&*widened, "whether to read `lapses on`"),
        ] {
            let refusal = registrar.stopped(content, &job)?;
            assert!(refusal.contains(cause), "{refusal}");
            assert_eq!(registrar.row(99)?, "large 4");
        }

        let shifted = whole.replace("\n735", "\n835");
        let refusal = registrar.stopped(&shifted, &format!("--dated {LATER}"))?;
        assert!(
            refusal.contains("100 IDs are new") && refusal.contains("register undo 1"),
            "{refusal}"
        );

        registrar.import_with(2, cut, &format!("{job} --dry-run --accept hidden-rows"))?;
        let accepted = registrar.import_with(0, cut, &format!("{job} --accept cut-off"))?;
        assert_eq!(accepted["lacking"], 4);
        sound_files_pass_without_an_option(&registrar)
    });
}

/// The register has the holders 0 to 95. These files never end with a line break.
fn sound_files_pass_without_an_option(registrar: &Registrar) -> Result<()> {
    let job = "--dated 2020-05-03 --complete";
    let renewal = |until: &str| {
        let row = |holder| {
            let members = match holder {
                ..6 => 5,
                149 => 12,
                _ => 4,
            };
            format!("\n{},large,{until},{members}", id(holder))
        };
        format!(
            "id,class,until,members{}",
            (3..150).map(row).collect::<String>()
        )
    };
    let limited = renewal("2098-12-31")
        .replace(",5\n", ",4\n")
        .replace("\n73500003,", "\n73500000,large,,4\n73500003,");
    registrar.import_with(0, &limited, &format!("{job} --allow-mass-change"))?;
    // Every permit is renewed, three households grow, and one holder has left.
    let renewed = renewal("2099-12-31");
    let done = registrar.import_with(0, &renewed, job)?;
    assert_eq!(
        (changes(&done), &done["lacking"]),
        ([0, 147, 0, 0], &json!(1))
    );
    Ok(())
}
