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

use quorate_meter::report;

use crate::{
    limit::{Cgroups, Confinement, confined_processor},
    speed::SpeedMeter,
};
use load::{Demand, Load, Subject};
pub(crate) use options::Options;
use recovery::Fault;
use results::{Results, Series};

/// One measurement, on a cluster of its own.
#[derive(Clone, Copy)]
enum Trial {
    /// In percent of the capacity.
    Load(u32),
    Recovery(Fault),
}

/// Returns whether all bars of the chosen limits are met.
pub(crate) async fn run(options: &Options) -> anyhow::Result<bool> {
    let (cgroups, mut results) = (
        Cgroups::enter()?,
        Results {
            curves: report::read(&options.report_dir, page::NAME)?,
        },
    );
    if options.search {
        results
            .curves
            .retain(|limit, _| !options.limits.contains(limit));
    }
    let speed = SpeedMeter::start(confined_processor()?);
    for &limit in &options.limits {
        for (binary, path) in options.binaries()? {
            let shares = options.setup(limit).shares;
            println!("== {binary}, {limit}: {shares}");
            let subject = Subject {
                options,
                binary,
                path: &path,
                confinement: Confinement {
                    shares,
                    cgroups: &cgroups,
                },
                speed: &speed,
            };
            measure(subject, &mut results).await?;
        }
    }
    results
        .curves
        .retain(|limit, _| options.limits.contains(limit));
    let targets = bars::of(&results.curves);
    println!("\n{targets}\nwritten to {}", options.report_dir.display());
    Ok(targets.unmet().is_empty())
}

/// Makes all runs of one binary under one limit, and saves the results after each trial.
async fn measure(subject: Subject<'_>, results: &mut Results) -> anyhow::Result<()> {
    let (options, binary, limit) = (
        subject.options,
        subject.binary,
        subject.confinement.shares.limit,
    );
    let setup = options.setup(limit);
    let capacity = match options.capacity.or(results.capacity(limit, &setup)) {
        Some(capacity) => capacity,
        None => step::search(subject, setup.timing).await?,
    };
    println!("capacity: {capacity} customers a second");
    results.begin(limit, setup, capacity);
    let loads = options.percents().into_iter().map(Trial::Load);
    let run = Vec::from_iter(loads.chain(options.recoveries.iter().copied().map(Trial::Recovery)));
    let mut trials = run.repeat(options.runs.into()).into_iter().peekable();
    let mut series = Series::default();
    while let Some(trial) = trials.next() {
        let mut load = Load::begin(subject).await?;
        let measured = trial.measure(&mut load, capacity, &mut series).await;
        let figures = measured.inspect_err(|_| load.stage.print_logs())?;
        println!("{binary} {limit}, {figures}");
        load.stage.check_slow_disk()?;
        if trials.peek().is_none() && !options.no_audit {
            println!("{}", series.audit.insert(load.audit().await?));
        }
        series.first_fault = series.first_fault.or(load.crowd.faults.drain(..).next());
        results.merge(limit, binary, &series)?;
        page::write(&results.curves, &options.report_dir)?;
    }
    Ok(())
}

impl Trial {
    /// Adds the result to `series`, and returns it as a line of text.
    async fn measure(
        self,
        load: &mut Load<'_>,
        capacity: u32,
        series: &mut Series,
    ) -> anyhow::Result<String> {
        Ok(match self {
            Self::Load(percent) => {
                let timing = load.subject.options.timing();
                let step = step::measure(load, Demand::of(capacity, percent), timing).await?;
                let line = format!("x{}: {step}", f64::from(percent) / 100.0);
                series.steps.entry(percent).or_default().push(step);
                line
            }
            Self::Recovery(fault) => {
                let recovery = recovery::measure(load, fault, capacity).await?;
                let line = format!("{fault}: {recovery}");
                series.recoveries.entry(fault).or_default().push(recovery);
                line
            }
        })
    }
}
