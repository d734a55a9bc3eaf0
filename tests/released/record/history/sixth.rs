//! What only cluster version 6 and journals of format 4 store.

use std::fs;

use quorate_released::scene::{FEED_READER, OPERATOR};

use super::History;
use crate::cast::{Person::*, Vehicle::*, *};

/// Longer than the 64 bytes that earlier versions allow.
const LONG_REGION: &str = "보기특별자치도 보기시 보기구 보기읍 보기리 바닷가 마을 일대";

impl History {
    /// The record of this holder is about to overflow, and then this void gets a row of its own.
    pub(super) async fn void_before_the_sale(&self) -> anyhow::Result<()> {
        let sale = Frequent.request(3);
        let void = format!("void {Frequent} --program water --sale {sale}");
        self.run(PHARMACY, DENIED, &void).await.map(|_| ())
    }

    pub(super) async fn at_sixth_version(&self) -> anyhow::Result<()> {
        self.change_register().await?;
        self.write_feed().await?;
        self.roll_out_tills().await?;

        let fuel = fs::read_to_string(self.path("fuel.yaml"))?;
        let fuel = fuel.replace("largest_sale: 100", "largest_sale: 120");
        fs::write(self.path("fuel.yaml"), fuel)?;
        self.operate("admin program apply $DIR/fuel.yaml --now")
            .await?;

        let open = format!("terminal {}", AtThePump.buys("--qty 9 --or-less", 1));
        self.run_all(&[
            (POST, OK, Helped.buys("--qty 15", 1)),
            (OPERATOR, OK, grant(2)),
            (PHARMACY, OK, open),
            // The slip is irregular, because its holder is on hold.
            (
                PHARMACY,
                OK,
                format!(
                    "terminal {} --on-paper --override-stored-rule",
                    Held.buys("--qty 2", 1)
                ),
            ),
            (PHARMACY, OK, "terminal hand-in".to_owned()),
        ])
        .await
    }

    /// Leaves an import that was undone, one that can still be undone, a hold and guards.
    async fn change_register(&self) -> anyhow::Result<()> {
        let plate = Reclassified.plate();
        let wrong = format!("id,class,members\n{plate},van,9\n");
        fs::write(self.path("terminals/wrong.csv"), wrong)?;
        let later = format!(
            "id;class;members;first_day\n{plate};van;2;\n{};car;1;15/06/2020\n",
            Upcoming.plate()
        );
        fs::write(self.path("terminals/later.csv"), later)?;
        for command in [
            "admin register import $DIR/terminals/wrong.csv --program fuel --dated 2020-06-02",
            "admin register undo 2 --program fuel --reason wrong-file",
            &format!("{IMPORT_LATER} --save-dialect {DIALECT}"),
            &format!("admin register hold {Held} --reason stolen"),
            "admin register guards --mass-change 50 --require-date on",
        ] {
            self.operate(command).await?;
        }
        Ok(())
    }

    /// Leaves a cursor in the middle of the feed, and a gap after it.
    async fn write_feed(&self) -> anyhow::Result<()> {
        let reference = "--feed-reference 5e1ea5ed-0000-4000-8000-0000000fffff";
        let set = format!("admin register set {InFeed} --class car {reference}");
        self.run_all(&[
            (OPERATOR, OK, set),
            (OPERATOR, OK, "admin feed on".to_owned()),
            (POST, OK, InFeed.buys("--qty 10 --or-less", 1)),
            (FEED_READER, OK, RESUME_FEED.to_owned()),
            (OPERATOR, OK, "admin feed off".to_owned()),
            (OPERATOR, OK, "admin feed on".to_owned()),
            (POST, OK, InFeed.settles("6.5")),
        ])
        .await
    }

    /// A new site with a withdrawn code and an open one.
    async fn roll_out_tills(&self) -> anyhow::Result<()> {
        let site = format!(
            "code,type,name,addr,latitude,longitude,region\n{NEW_SITE},01,바닷가약국,보기로 5,,,{LONG_REGION}\n"
        );
        fs::write(self.path("new-site.csv"), site)?;
        for command in [
            "admin sites import $DIR/new-site.csv",
            "admin device codes --from $DIR/new-site.csv --tills 2 --csv $DIR/codes.csv",
            &format!("admin device withdraw --site {NEW_SITE} --till 1 --reason misprinted"),
        ] {
            self.operate(command).await?;
        }
        Ok(())
    }
}
