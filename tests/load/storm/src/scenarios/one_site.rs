//! One site with 50 terminals has far more customers than can be served. The 50 sites with one terminal have few, and must
//! not notice.

use quorate_proto::ids::SiteType;
use quorate_storm::crowd::Manner;

use super::Plan;
use crate::{
    report::{Bar, Outcome},
    stage::{PATIENCE, Stage},
};

const TERMINALS: usize = 50;
/// Customers of the large site and of all small ones, as multiples of the capacity.
const LARGE: f64 = 3.5;
const SMALL: f64 = 0.5;

pub(crate) async fn one_site(stage: &mut Stage, plan: Plan) -> anyhow::Result<Outcome> {
    let manner = Manner::Waits(PATIENCE);
    let large = stage.tills("large", SiteType::MART, 1, TERMINALS).await?;
    let small = stage
        .tills("small", SiteType::MART, TERMINALS, TERMINALS)
        .await?;
    let large = stage.crowd("one site with 50 terminals", large, manner);
    let small = stage.crowd("50 sites with one terminal", small, manner);
    let loads = [
        (&large, LARGE * plan.capacity),
        (&small, SMALL * plan.capacity),
    ];
    let steps = stage.step("4 x", &loads, plan.time).await?;
    let valid = steps.iter().all(|step| step.row.is_valid());
    let what = "served at sites with one terminal, beside a site with 50 that is overloaded";
    let served = steps[1].row.served_percent;
    Ok(Outcome {
        bars: vec![Bar::at_least(what, 99.0, "%", served, valid)],
        rows: steps.into_iter().map(|step| step.row).collect(),
        ..Outcome::default()
    })
}
