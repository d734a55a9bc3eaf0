//! What only cluster version 8 stores.

use std::fs;

use anyhow::Context as _;
use quorate_harness::{portal::Portal, shelves::drained};
use quorate_proto::v1::{CitizenId, RegisterHolderRequest, ReplaceLostCardRequest};

use super::History;
use crate::cast::{Household::*, *};

impl History {
    /// Returns the card that a holder has lost, and the one that a portal has replaced it with.
    pub(super) async fn at_eighth_version(&self) -> anyhow::Result<[String; 2]> {
        self.operate("admin program apply $DIR/rice.yaml --now")
            .await?;
        self.import_households().await?;
        let cards = self.register_at_a_portal().await?;
        self.merge_and_place().await?;
        Ok(cards)
    }

    /// Leaves an own site, a slip from another site, and a next permit.
    async fn import_households(&self) -> anyhow::Result<()> {
        let (tied, growing) = (Tied.book(), Growing.book());
        let rows = format!(
            "id,class,first_day,until,own_site\n{tied},small,,,{POST_SITE}\n\
             {growing},small,2020-01-01,2020-06-14,\n{growing},large,2020-06-15,,{POST_SITE}\n"
        );
        fs::write(self.path("terminals/households.csv"), rows)?;
        self.operate(IMPORT_HOUSEHOLDS).await?;
        self.run_all(&[
            (POST, OK, Tied.buys(2, 1)),
            (PHARMACY, DENIED, Tied.buys(1, 2)),
            // The journal learns of the program with an online sale.
            (PUMP, OK, format!("terminal {}", Growing.buys(5, 1))),
            (
                PUMP,
                OK,
                format!(
                    "terminal {} --on-paper --override-stored-rule",
                    Tied.buys(1, 3)
                ),
            ),
            (PUMP, OK, "terminal hand-in".to_owned()),
        ])
        .await
    }

    /// No command makes these calls, so this program does.
    async fn register_at_a_portal(&self) -> anyhow::Result<[String; 2]> {
        self.operate("admin portal allow registration --program rice --classes small")
            .await?;
        let portal = Portal::connect(&self.scene.cluster).await?;
        let citizen = Some(CitizenId {
            scheme: "BOOK".to_owned(),
            number: Registered.book(),
        });
        let request = RegisterHolderRequest {
            citizen: citizen.clone(),
            program: "rice".to_owned(),
            holder_class: "small".to_owned(),
            ..RegisterHolderRequest::default()
        };
        let first = portal
            .repeat(async |mut client| client.register_holder(request.clone()).await)
            .await?;
        let lost = first.card.context("no card")?;

        let request = ReplaceLostCardRequest {
            citizen,
            program: "rice".to_owned(),
            lost_serial: Some(lost.serial),
        };
        let second = portal
            .repeat(async |mut client| client.replace_lost_card(request.clone()).await)
            .await?;
        Ok([lost.text, second.card.context("no new card")?.text])
    }

    /// The merged shard inherits counts and a part of the feed, and the merge is in the log of the archive.
    async fn merge_and_place(&self) -> anyhow::Result<()> {
        drained(&self.scene.cluster).await?;
        for command in [
            "admin shard merge --shard 2 --watch",
            "admin placement --leader-zones zone-2,zone-1 --watch",
        ] {
            self.operate(command).await?;
        }
        self.scene.cluster.await_whole().await.map(|_| ())
    }
}
