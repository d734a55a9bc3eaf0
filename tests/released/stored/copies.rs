//! Each release gets the copy for a backup that it can use.

use quorate_released::copies::{DEFAULT_PROGRAM, SHARDS, aged_cluster, copy};

use crate::PROGRAM;

#[tokio::test]
async fn only_a_copy_of_all_shards_avoids_later_fields() -> anyhow::Result<()> {
    let cluster = aged_cluster(PROGRAM.as_ref()).await?;
    let (_, mut exact) = copy(&cluster, &SHARDS[..1]).await?;
    assert_eq!(exact.chosen_default.take(), Some(DEFAULT_PROGRAM.parse()?));

    let (facts, standalone) = copy(&cluster, &SHARDS).await?;
    let erasures: Vec<_> = facts.into_iter().map(|it| it.erasure).collect();
    assert_eq!(erasures, [None, None]);
    assert_eq!(standalone.programs[0].id().as_str(), DEFAULT_PROGRAM);
    exact.programs.reverse();
    assert_eq!(standalone, exact);
    Ok(())
}
