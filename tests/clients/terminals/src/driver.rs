//! Plays scenarios on one cluster.
//!
//! Time, backups and restores concern the whole cluster. So the scenarios that have the same such events form a group. A group starts on
//! a Monday, and its scenarios run side by side from one of these events to the next.

use std::{collections::BTreeSet, path::PathBuf, thread};

use anyhow::bail;
use parking_lot::Mutex;

use crate::{
    process::Adapter,
    programs,
    scenario::{Event, Scenario},
    shop::Shop,
    stage::Stage,
};

/// What is examined.
#[derive(Clone, Debug)]
pub struct Options {
    /// The binary of the cluster.
    pub binary: PathBuf,
    /// That of the terminal.
    pub adapter: Adapter,
    /// Scenarios that run at the same time.
    pub parallel: usize,
}

/// One scenario of a group.
struct Run<'a> {
    scenario: &'a Scenario,
    shop: Option<Shop<'a>>,
    /// The index of its next step.
    next: usize,
    failure: Option<String>,
}

/// Plays the scenarios, and prints a line for each.
///
/// # Errors
/// The cluster has failed, or a scenario has. The message has all steps of those that did.
pub fn play(scenarios: &[Scenario], options: &Options) -> anyhow::Result<()> {
    let mut groups: Vec<Vec<&Scenario>> = Vec::new();
    for scenario in scenarios {
        let events = scenario.shared_events();
        match groups.iter_mut().find(|it| it[0].shared_events() == events) {
            Some(group) => group.push(scenario),
            None => groups.push(vec![scenario]),
        }
    }
    let ids: BTreeSet<_> = scenarios.iter().map(|it| it.program.as_str()).collect();
    let programs: anyhow::Result<Vec<_>> = ids.into_iter().map(programs::named).collect();
    let mut stage = Stage::start(&options.binary, &programs?)?;
    let mut failures = Vec::new();
    for group in &groups {
        // Without a shared event, no terminal has to stay switched on while others work.
        let is_free = group[0].shared_events().is_empty();
        for part in group.chunks(if is_free {
            group.len()
        } else {
            options.parallel
        }) {
            match play_group(part, &mut stage, options) {
                Ok(failed) => failures.extend(failed),
                Err(error) => {
                    failures.push(stage.keep());
                    return Err(error.context(failures.join("\n\n")));
                }
            }
        }
    }
    if !failures.is_empty() {
        let (count, kept) = (failures.len(), stage.keep());
        bail!(
            "{}\n\n{count} of {} scenarios failed; {kept}",
            failures.join("\n\n"),
            scenarios.len()
        );
    }
    Ok(())
}

/// Returns the failures.
fn play_group(
    group: &[&Scenario],
    stage: &mut Stage,
    options: &Options,
) -> anyhow::Result<Vec<String>> {
    let runs = group.iter().map(|scenario| Run {
        scenario,
        shop: None,
        next: 0,
        failure: None,
    });
    let mut runs: Vec<_> = runs.collect();
    stage.begin_week()?;
    for event in group[0].shared_events().into_iter().map(Some).chain([None]) {
        let waiting = Mutex::new(runs.iter_mut().filter(|it| it.failure.is_none()));
        let next = || waiting.lock().next();
        thread::scope(|scope| {
            for _ in 0..options.parallel {
                scope.spawn(|| {
                    while let Some(run) = next() {
                        run.advance(stage, &options.adapter);
                    }
                });
            }
        });
        match event {
            Some(Event::HoursPass { hours }) => stage.pass_hours(*hours)?,
            Some(Event::Backup) => stage.back_up()?,
            Some(Event::Restore) => stage.restore()?,
            _ => {}
        }
    }
    Ok(runs.into_iter().filter_map(|it| it.failure).collect())
}

impl Run<'_> {
    fn advance(&mut self, stage: &Stage, adapter: &Adapter) {
        let Scenario { name, rule, .. } = self.scenario;
        match self.play_until_shared_event(stage, adapter) {
            Ok(false) => {}
            Ok(true) => {
                println!("passed  {name}");
                self.shop.take().into_iter().for_each(Shop::switch_off);
            }
            Err(error) => {
                println!("FAILED  {name}");
                let steps = self.shop.take().map(|it| it.transcript.join("\n  "));
                let steps = steps.unwrap_or_default();
                self.failure = Some(format!("{name}: {rule}\n  {steps}\n  FAILED: {error:#}"));
            }
        }
    }

    /// Returns whether the scenario has ended.
    fn play_until_shared_event(
        &mut self,
        stage: &Stage,
        adapter: &Adapter,
    ) -> anyhow::Result<bool> {
        let is_resumed = self.shop.is_some();
        let shop = match &mut self.shop {
            Some(shop) => shop,
            none => none.insert(Shop::open(self.scenario, stage, adapter)?),
        };
        let first = self.next;
        while let Some(step) = self.scenario.steps.get(self.next) {
            let has_happened = is_resumed && self.next == first;
            if step.event.is_shared() && !has_happened {
                return Ok(false);
            }
            shop.play(stage, step)?;
            self.next += 1;
        }
        shop.judge(stage).map(|()| true)
    }
}
