//! Which peppers the gateways must have.
//!
//! Invariants: there are at most two; the previous one stays until the sales under it are erased or abandoned, and a gateway has
//! counted the rows of registers that were not copied; repeating a command changes nothing.

use quorate_proto::{
    cluster::ClusterView,
    ids::PepperEpoch,
    pepper::{PepperName, Peppers, PreviousPepper},
};

use super::Decided;
use crate::{ledger::versions, limits::DAY_MS};

/// Names the pepper of a new cluster; `None` if it has one.
pub(super) fn name(mut view: ClusterView, name: PepperName) -> Option<ClusterView> {
    view.peppers.is_none().then(|| {
        view.peppers = Some(Peppers::first(name));
        view
    })
}

/// Begins the next epoch.
pub(super) fn replace(mut view: ClusterView, name: PepperName, now_ms: i64) -> Decided {
    let peppers = view.peppers.ok_or(
        "the cluster has no pepper before its first program: change the gateways' files instead",
    )?;
    if peppers.current == name {
        return Ok(None);
    }
    if let Some(PreviousPepper { name, .. }) = peppers.previous {
        return Err(format!("the previous pepper {name} must be retired first"));
    }
    let epoch = peppers.epoch.get().checked_add(1);
    view.peppers = Some(Peppers {
        epoch: PepperEpoch(epoch.ok_or("the cluster has had as many peppers as it may")?),
        current: name,
        previous: Some(PreviousPepper {
            name: peppers.current,
            replaced_at_ms: now_ms,
        }),
    });
    Ok(Some(view))
}

/// Gives up the previous pepper, unless there may be a register. Extended programs exist only from cluster version 5 on.
pub(super) fn retire(view: ClusterView, now_ms: i64) -> Decided {
    let Some(previous) = view.peppers.and_then(|it| it.previous) else {
        return Ok(None);
    };
    if let Some(program) = view.programs.iter().find(|it| it.is_extended()) {
        return Err(format!(
            "program {} may have a register, whose rows this gateway has not counted: use a gateway of the newest release",
            program.id()
        ));
    }
    retire_counted(view, previous.name, false, now_ms)
}

/// Gives up the previous pepper, if it is the one whose rows a gateway has counted.
pub(super) fn retire_counted(
    mut view: ClusterView,
    counted: PepperName,
    abandon_sales: bool,
    now_ms: i64,
) -> Decided {
    let previous = view.peppers.and_then(|it| it.previous);
    let previous = previous.filter(|it| it.name == counted);
    let Some((previous, needed_ms)) = previous.zip(view.pepper_needed_until_ms()) else {
        return Ok(None);
    };
    let (earliest_ms, can_abandon) = (
        previous.needed_until_ms(),
        versions::can_abandon_sales(&view),
    );
    let until_ms = if abandon_sales {
        earliest_ms
    } else {
        needed_ms
    };
    if now_ms < until_ms {
        let days = (until_ms - now_ms - 1) / DAY_MS + 1;
        let mut why =
            format!("sales under pepper {counted} still count: it can be retired in {days} days");
        if can_abandon && now_ms >= earliest_ms {
            why += ", or now with `quorate admin pepper retire --abandon-sales`, which erases the sales of holders who have not returned since it was replaced";
        }
        return Err(why);
    }
    if can_abandon && now_ms < needed_ms {
        view.sales_abandoned_before_ms = Some(previous.replaced_at_ms);
    }
    if let Some(peppers) = &mut view.peppers {
        peppers.previous = None;
    }
    Ok(Some(view))
}
