//! What only cluster version 7 and the terminals of release 1.1.0 store.

use std::fs;

use anyhow::ensure;
use quorate_harness::shelves::drained;
use quorate_released::scene::{CA_FILE, OPERATOR, TRUST_HISTORY};

use super::History;
use crate::cast::{Person::*, Vehicle::*, *};

/// A plate that no import has.
const NEW_PLATE: &str = "ZZC0001";

impl History {
    /// Gives the scene's `ca` file a history, whose end the cluster then remembers. The scene has no directory that `pki` could
    /// change, so the history is that of another one.
    pub(super) async fn write_trust_history(&self) -> anyhow::Result<()> {
        for command in [
            "init $DIR/inventory.toml",
            "pki issue operator night --roles auditor",
            "pki revoke night",
            "pki authority add",
            "pki key add token-keys",
        ] {
            self.operate(&format!("{command} --dir $DIR/other-cluster"))
                .await?;
        }
        let trust = fs::read_to_string(self.path("other-cluster").join(CA_FILE))?;
        let lines = trust.split_inclusive('\n');
        let history: String = lines.filter(|line| line.starts_with('#')).collect();
        ensure!(!history.is_empty(), "`pki` has written no history");
        fs::write(self.path(TRUST_HISTORY), history)?;
        self.scene.add_trust_history()
    }

    /// Leaves a sale that was dated back, and a note on the books. Afterwards, it is 10:00 on [`DAY`].
    pub(super) async fn sell_under_a_wrong_date(&mut self) -> anyhow::Result<()> {
        // Books take a single day for a change of the time zone, and would not open `DAY` again.
        self.restart_at(on("2020-06-05", "10:00")).await?;
        self.scene.cluster.await_whole().await?;
        self.run(MART, OK, &Redated.buys(1, 1)).await?;
        drained(&self.scene.cluster).await?;
        self.set_clocks_back(at("10:00")).await?;
        // This corrects the record even if the sweep has not reached it yet.
        self.run(MART, OK, &Redated.buys(1, 2)).await.map(|_| ())
    }

    pub(super) async fn at_seventh_version(&self) -> anyhow::Result<()> {
        self.share_a_product().await?;
        self.undo_an_earlier_import().await?;
        self.sell_at_the_pump().await?;
        self.work_at_the_help_desk().await
    }

    /// The journal then refuses to sell in an outage.
    pub(super) async fn sell_while_suspended(&self) -> anyhow::Result<()> {
        let sale = format!("terminal {}", New.buys(1, 6));
        self.run(MART, REFUSED, &sale).await.map(|_| ())
    }

    /// Two more programs have the product `water`: one is removed, and in the time zone of the other it is still yesterday.
    async fn share_a_product(&self) -> anyhow::Result<()> {
        for command in [
            "admin program apply $DIR/spring.yaml --now",
            "admin program remove spring --yes",
            "admin program apply $DIR/well.yaml --now --accept second-ration --accept time-zone",
        ] {
            self.operate(command).await?;
        }
        let sale = AtTheWell.buys(2, 1) + " --program well";
        self.run(PHARMACY, OK, &sale).await.map(|_| ())
    }

    /// Leaves a row that remembers three imports. Import 4 is undone, but import 5 covers it.
    async fn undo_an_earlier_import(&self) -> anyhow::Result<()> {
        for members in [4, 5] {
            let plate = Reimported.plate();
            let rows = format!("id,class,members,colour\n{plate},van,{members},red\n");
            fs::write(self.path("terminals/vans.csv"), rows)?;
            let columns = format!("--ignore-column colour --save-dialect {VANS_DIALECT}");
            self.operate(&format!("{IMPORT_VANS} {columns}")).await?;
        }
        self.operate("admin register undo 4 --program fuel").await
    }

    /// Leaves a journal with an acknowledged settlement, an acknowledged void and a refusal, and an update in the feed.
    async fn sell_at_the_pump(&self) -> anyhow::Result<()> {
        let plate = OnList.plate();
        let list = format!("date,time,id,product,quantity\n{DAY},10:00,{plate},petrol,6.5\n");
        fs::write(self.path("terminals/pumped.csv"), list)?;
        let terminal = |command: String| format!("terminal {command}");
        let (sale, request) = (Pumped.request(1), Pumped.request(2));
        let settle = format!("settle --sale {sale} --qty 4.5 --request-id {request}");
        let slip = Relieved.buys("--qty 5 --on-paper --override-stored-rule", 3);
        self.run_all(&[
            (PUMP, OK, terminal(Pumped.buys("--qty 10 --or-less", 1))),
            (PUMP, OK, terminal(settle)),
            (PUMP, OK, terminal(Undone.buys(2, 1))),
            (PUMP, OK, Undone.voids()),
            (PUMP, DENIED, terminal(Held.buys("--qty 1", 3))),
            (PUMP, OK, terminal(OnList.buys("--qty 10 --or-less", 1))),
            (PUMP, OK, format!("{UPLOAD_PUMPED} --settle")),
            // The whole slip is beyond the ration, until the settlement gives three litres back.
            (POST, OK, Relieved.buys("--qty 15 --or-less", 1)),
            (PUMP, OK, terminal(slip)),
            (PUMP, OK, "terminal hand-in".to_owned()),
            (POST, OK, Relieved.settles("12")),
        ])
        .await
    }

    /// Adds the kinds of work that the history lacks so far, and guards that stop a second grant.
    async fn work_at_the_help_desk(&self) -> anyhow::Result<()> {
        let plates = format!("id\n{}\n{}\n", Pumped.plate(), OnList.plate());
        fs::write(self.path("plates.csv"), plates)?;
        let holder = format!("{NEW_PLATE} --program fuel");
        let budgets =
            "--grants 1 --rows 20 --cards 30 --releases 40 --lookups 500 --corrections 60";
        for command in [
            "admin card issue --program fuel --from $DIR/plates.csv --csv $DIR/cards.csv",
            &format!("admin register set {holder} --class car"),
            &format!("admin register hold {holder} --reason stolen"),
            &format!("admin register release {holder} --reason found"),
            &format!("admin help-desk guards {budgets}"),
        ] {
            self.operate(command).await?;
        }
        self.run(OPERATOR, REFUSED, &grant(4)).await.map(|_| ())
    }
}
