//! A cluster whose vehicles have bought fuel in every week of a year, with a register and cards.
//!
//! The year consists of real sales. No clock runs fast enough for it, so the cluster is founded a year ago and restarted for each
//! week, under libfaketime. The measurement then runs on the machine's own clock.

use std::{fs, path::Path, process};

use anyhow::ensure;
use jiff::{
    ToSpan as _,
    civil::{Date, DateTime, date},
};
use tokio::process::Command;

use super::{
    cluster::{self, Cluster},
    json,
};
use crate::servers::{find, run};

const PROGRAM: &str = include_str!("../../../../../deploy/programs/lk-fuel-2026.yaml");

/// Without it, a program erases its sales after 70 days.
const KEEP_THE_YEAR: &str = "erase_after_days: 400";

/// A Tuesday under the program's last rule.
const FIRST_DAY: Date = date(2026, 4, 7);
const WEEKS: i32 = 52;

/// Litres of the weekly sale, and of a measured one. The smallest ration is 5, so no vehicle is denied however often it comes.
const WEEKLY_LITRES: &str = "4";
const MEASURED_LITRES: &str = "0.001";

/// Hours of the day, UTC: of the weekly sales, and of the measurement, which follows the last of them.
const WEEKLY_HOUR: i8 = 2;
const MEASURED_HOUR: i8 = 4;

/// The stopped cluster at the end of the year. Each measurement gets a copy.
pub(crate) struct FuelYear<'a> {
    pub(crate) directory: &'a Path,
    pub(crate) vehicles: u32,
}

impl FuelYear<'_> {
    /// Plays the year in the directory, which must be empty.
    pub(crate) async fn play(&self, program: &Path) -> anyhow::Result<()> {
        ensure!(find("faketime").is_some(), "it needs the package faketime");
        let file = self.directory.join("fuel.yaml");
        fs::write(&file, format!("{PROGRAM}\n{KEEP_THE_YEAR}\n"))?;
        drop(Cluster::demo(program, self.directory, |demo| {
            demo.arg("--program").arg(&file);
            demo.args(["--clock", &format!("{}Z", time_in(0, 0))]);
            demo.envs(clock_at(time_in(0, 0)));
            Ok(())
        })?);
        for week in 0..WEEKS {
            let clock = clock_at(time_in(week, WEEKLY_HOUR));
            let cluster = Cluster::restart(program, self.directory, &clock)?;
            let mut load = Command::new(program);
            load.envs(clock);
            load.args(["load", "--context"]).arg(&cluster.context);
            load.args(self.customers(WEEKLY_LITRES).split(' '));
            load.args(["--count", &self.vehicles.to_string()]);
            load.args(["--clients", "128", "--duration", "1h", "--timeout", "1m"]);
            let report = json(load).await?;
            ensure!(
                report["sales"]["granted"] == self.vehicles,
                "not every sale of week {week} was granted: {report}"
            );
        }
        Ok(())
    }

    /// Starts a copy in another directory.
    pub(super) fn start(&self, program: &Path, directory: &Path) -> anyhow::Result<Cluster> {
        let mut copy = process::Command::new("cp");
        copy.arg("--archive").arg(cluster::files(self.directory));
        run(copy.arg(directory))?;
        // Otherwise the copy would be written to the disk during the measurement.
        run(process::Command::new("sync")
            .arg("--file-system")
            .arg(directory))?;
        Cluster::restart(program, directory, &[])
    }

    /// The arguments of a measured load.
    pub(super) fn measured_customers(&self) -> String {
        self.customers(MEASURED_LITRES)
    }

    fn customers(&self, litres: &str) -> String {
        format!("--seed 1 --citizens {} --qty {litres}", self.vehicles)
    }
}

/// An hour of the Tuesday or Wednesday of a week. The date is odd, because a load invents the plates that may buy on its day.
fn time_in(week: i32, hour: i8) -> DateTime {
    let tuesday = FIRST_DAY + week.weeks();
    let day = tuesday + (1 - tuesday.day() % 2).days();
    day.at(hour, 0, 0, 0)
}

/// The variables that set a process's clock back by as much as this time is before the measurement.
fn clock_at(time: DateTime) -> [(&'static str, String); 4] {
    let back = time.duration_until(time_in(WEEKS - 1, MEASURED_HOUR));
    [
        // The dynamic linker expands `$LIB`.
        ("LD_PRELOAD", "/usr/$LIB/faketime/libfaketimeMT.so.1".into()),
        ("FAKETIME", format!("-{}", back.as_secs())),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1".into()),
        ("NO_FAKE_STAT", "1".into()),
    ]
}
