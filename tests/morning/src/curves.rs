//! Sales against offered load, for each limit and binary.
//!
//! * [`options`]: the flags. [`load`]: a steady stream of customers to terminals that stay connected.
//! * [`step`]: one rate, and the search for the capacity. [`recovery`]: a fault under load.
//! * [`results`]: what is kept of all runs; [`bars`] judges it, and [`page`] shows it.

mod bars;
mod load;
mod options;
mod page;
mod recovery;
mod results;
mod step;

use std::path::Path;

use crate::{
    audit,
    crowd::Crowd,
    limit::{Cgroups, Confinement, Limit},
    messages::SlipMode,
    ration::Ration,
    stage::{self, Stage},
};
use load::{Demand, Load};
pub(crate) use options::Options;
use results::{Binary, Results, Series};

/// Returns whether all bars of the chosen limits are met.
pub(crate) async fn run(options: &Options) -> anyhow::Result<bool> {
    let (cgroups, mut results) = (Cgroups::enter()?, Results::load(&options.report_dir)?);
    if options.search {
        results
            .curves
            .retain(|limit, _| !options.limits.contains(limit));
    }
    for (binary, path) in options.binaries()? {
        println!("== {binary}: {}", path.display());
        let mut stage = prepare(options, binary, &path).await?;
        let measured = measure(options, binary, &mut stage, &cgroups, &mut results).await;
        measured.inspect_err(|_| stage.print_logs())?;
    }
    results
        .curves
        .retain(|limit, _| options.limits.contains(limit));
    println!(
        "\n{}\nwritten to {}",
        page::targets(&results),
        options.report_dir.display()
    );
    Ok(results
        .curves
        .values()
        .flat_map(bars::of)
        .all(|it| it.is_met))
}

async fn prepare(options: &Options, binary: Binary, path: &Path) -> anyhow::Result<Stage> {
    let mut stage = Stage::prepare(
        path,
        options.data_dir.clone(),
        Ration::Masks,
        options.size(),
        &options.limits,
    )
    .await?;
    if binary == Binary::Control {
        stage.remove_admission(path).await?;
    }
    Ok(stage)
}

/// Measures one binary under all limits, and saves the results after each measurement.
async fn measure(
    options: &Options,
    binary: Binary,
    stage: &mut Stage,
    cgroups: &Cgroups,
    results: &mut Results,
) -> anyhow::Result<()> {
    let mut crowd = Crowd::start(stage, &options.generator()?).await?;
    let slips = if options.no_audit {
        SlipMode::Discard
    } else {
        SlipMode::AtOnce
    };
    for &limit in &options.limits {
        let setup = options.setup(limit);
        let confinement = Confinement {
            shares: setup.shares,
            cgroups,
        };
        println!("== {binary}, {limit}: {}", setup.shares);
        let capacity = match options.capacity.or(results.capacity(limit, &setup)) {
            Some(capacity) => capacity,
            None => {
                let mut load = Load::begin(stage, &mut crowd, confinement, slips).await?;
                let capacity = step::search(&mut load, options.search_from, setup.timing).await?;
                load.end().await?;
                capacity
            }
        };
        println!("capacity: {capacity} customers a second");
        results.begin(limit, setup, capacity);
        let mut series = Series::default();
        for run in (1..=options.runs).filter(|_| !options.multiples.is_empty()) {
            let mut load = Load::begin(stage, &mut crowd, confinement, slips).await?;
            for percent in options.percents() {
                let step =
                    step::measure(&mut load, Demand::of(capacity, percent), setup.timing).await?;
                println!(
                    "{binary} {limit} run {run} x{}: {step}",
                    f64::from(percent) / 100.0
                );
                series.steps.entry(percent).or_default().push(step);
                results.save(limit, binary, &series)?;
            }
            load.end().await?;
        }
        for &fault in &options.recoveries {
            for run in 1..=options.runs {
                let mut load = Load::begin(stage, &mut crowd, confinement, slips).await?;
                let recovery = recovery::measure(&mut load, fault, capacity, options).await?;
                println!("{binary} {limit} run {run}, {fault}: {recovery}");
                series.recoveries.entry(fault).or_default().push(recovery);
                results.save(limit, binary, &series)?;
                load.end().await?;
            }
        }
        if let Some(disk) = stage.slow_disk.as_ref().filter(|_| limit == Limit::Disks) {
            disk.check_effect()?;
        }
        if !options.no_audit {
            let audit = stage::step(&stage.cluster.env, "the audit", audit::audit(stage)).await?;
            println!("{audit}");
            series.audit = Some(audit);
        }
        series.first_fault = crowd.faults.drain(..).next();
        results.save(limit, binary, &series)?;
    }
    Ok(())
}
