//! Own sites and next permits, from a file to a sale and back.

use super::*;

const HEADER: &str = "id,class,members,first_day,until,own_site\n";

impl Registrar {
    /// The own site, and the members and own site of the next permit.
    fn additions(&self, holder: u32) -> Result<Value> {
        let row = &self.show(holder)?["row"];
        let next = &row["next_permit"];
        Ok(json!([row["own_site"], next["members"], next["own_site"]]))
    }
}

#[test]
fn a_row_keeps_its_next_permit_and_own_site_until_they_are_withdrawn() {
    with_cluster(options(2), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        let site = cluster.terminal(0)?.site().to_string();
        let (moving, grown, lost) = (id(0), id(1), id(2));
        let running = format!("{moving},large,4,2020-01-01,2098-12-31,\n");
        let rows = [
            format!("{moving},large,5,2099-01-01,,{site}\n"),
            running.clone(),
            format!("{grown},large,2,2020-01-01,2020-05-01,{site}\n"),
            format!("{grown},large,3,2020-05-02,,{site}\n"),
            format!("{lost},large,1,2020-01-01,,NO-SUCH-SITE\n"),
        ];
        let content = format!("{HEADER}{}", rows.concat());
        let done =
            registrar.import_with(2, &content, &format!("--dated {EARLIER} --skip-bad-rows"))?;
        done["left_out"][0].has(json!({"line": 6, "column": "own_site"}))?;
        assert_eq!(changes(&done), [2, 0, 0, 0]);
        assert_eq!(registrar.row(2)?, "none");
        assert_eq!(registrar.additions(0)?, json!([null, 5, site]));

        // The next permit has begun since the date of the file.
        assert_eq!(registrar.row(1)?, "large 3");
        assert!(!sell(cluster, 1, 16).await? && sell(cluster, 1, 15).await?);
        let later =
            registrar.import_with(2, &content, &format!("--dated {LATER} --skip-bad-rows"))?;
        assert_eq!(changes(&later), [0, 0, 2, 0]);

        // A file without these columns keeps both, and one with first days withdraws the permit that it lacks.
        let plain = format!("id,class,members,site\n{moving},large,4,X\n{grown},large,3,X\n");
        let narrow = "--dated 2020-05-03 --ignore-column site --accept missing-columns";
        let kept = registrar.imported(&plain, narrow)?;
        assert_eq!(changes(&kept), [0, 0, 2, 0]);
        let shorter = format!("{HEADER}{running}{grown},large,3,2020-05-02,,\n");
        assert_eq!(registrar.import(&shorter, "2020-05-04")?, [0, 2, 0, 0]);
        for holder in [0, 1] {
            assert_eq!(registrar.additions(holder)?, json!([null, null, null]));
        }
        registrar.run("register undo 4 --program grain --reason wrong")?;
        assert_eq!(registrar.additions(1)?, json!([site, null, null]));

        registrar.set(0, &format!("--class large --members 3 --own-site {site}"))?;
        registrar.set(0, "--class large --members 2")?;
        assert_eq!(registrar.additions(0)?, json!([site, 5, site]));
        let set = format!("admin register set {moving} --program grain --class large");
        let refusal = cluster.refusal(&format!("{set} --own-site NO-SUCH-SITE"))?;
        refusal.says("no site has this code")?;
        registrar.set(0, "--class large --own-site= --no-next-permit")?;
        assert_eq!(registrar.additions(0)?, json!([null, null, null]));

        // A closed site keeps its holders, and gets no others.
        registrar.run(&format!("sites close {site}"))?;
        let staying = format!(
            "{HEADER}{grown},large,3,2020-05-02,,{site}\n{},other,1,,,{site}\n",
            id(3)
        );
        let joining = format!("{staying}{lost},large,1,,,{site}\n");
        let deadline = cluster.env.monotonic() + CALL_TIME_MAX;
        let plan = registrar.save("joining.csv", &joining)?;
        let plan = format!("register import {plan} --program grain --dated 2020-05-05 --dry-run");
        // The gateway learns of it from the shard's feed.
        while registrar.run_with(2, &plan).is_err() && cluster.env.monotonic() < deadline {}

        let expected = "1 row is bad, the first at line 4, own_site: this site is closed";
        registrar.stops(&joining, "--dated 2020-05-05", expected)?;
        assert_eq!(registrar.import(&staying, "2020-05-05")?, [1, 0, 1, 0]);
        Ok(())
    });
}
