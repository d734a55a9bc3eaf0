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
        registrar.stops(&whole, &first, "whether to read `address`")?;
        let first = first + " --ignore-column address";
        assert_eq!(registrar.imported(&whole, &first)?["added"], 100);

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
            registrar.stops(content, &job, cause)?;
            assert_eq!(registrar.row(99)?, "large 4");
        }

        let shifted = whole.replace("\n735", "\n835");
        let refusal = registrar.stopped(&shifted, &format!("--dated {LATER}"))?;
        refusal.says("100 IDs are new")?.says("register undo 1")?;

        registrar.import_with(2, cut, &format!("{job} --dry-run --accept hidden-rows"))?;
        let accepted = registrar.imported(cut, &format!("{job} --accept cut-off"))?;
        assert_eq!(accepted["lacking"], 4);
        sound_files_pass_without_an_option(&registrar)
    });
}

/// A demo imports its holders as a load does.
#[test]
fn the_first_file_after_invented_holders_stops_at_an_unread_column() {
    with_cluster(options(1), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        quorate_harness::scheme::give_card_keys(cluster).await?;
        cluster.cli().exits(0, "load --program grain --count 5")?;
        let refusal = registrar.stopped(&export(4), &format!("--dated {EARLIER}"))?;
        refusal.says("whether to read `address`").map(drop)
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
    registrar.imported(&limited, &format!("{job} --allow-mass-change"))?;
    // Every permit is renewed, three households grow, and one holder has left.
    let renewed = renewal("2099-12-31");
    let done = registrar.imported(&renewed, job)?;
    assert_eq!(changes(&done), [0, 147, 0, 0]);
    assert_eq!(done["lacking"], 1);
    Ok(())
}
