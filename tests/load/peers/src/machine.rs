//! The machine of the measurements.

use std::{fs, io::Write as _, path::Path, time::Instant};

use serde::Serialize;

/// How often a sync is measured.
const SYNCS: usize = 200;

#[derive(Debug, Serialize)]
pub(crate) struct Machine {
    cores: usize,
    processor: String,
    memory_gib: u64,
    kernel: String,
    /// Median time to append 4 KiB to a file and sync it.
    sync_ms: f64,
}

impl Machine {
    /// Measures syncs in `directory`.
    pub(crate) fn describe(directory: &Path) -> anyhow::Result<Self> {
        let field = |path: &str, name: &str| {
            let text = fs::read_to_string(path).unwrap_or_default();
            let line = text.lines().find_map(|line| line.strip_prefix(name));
            line.map(|rest| rest.trim_matches([':', ' ', '\t']).to_owned())
        };
        let memory = field("/proc/meminfo", "MemTotal").unwrap_or_default();
        let memory_kib = memory.trim_end_matches(" kB").parse::<u64>();
        let kernel = fs::read_to_string("/proc/sys/kernel/osrelease")?;
        Ok(Self {
            cores: std::thread::available_parallelism()?.into(),
            processor: field("/proc/cpuinfo", "model name").unwrap_or_default(),
            memory_gib: memory_kib.unwrap_or_default() >> 20,
            kernel: kernel.trim().to_owned(),
            sync_ms: sync_ms(directory)?,
        })
    }

    /// For people.
    pub(crate) fn text(&self) -> String {
        format!(
            "{} cores ({}), {} GiB of memory, Linux {}; appending 4 KiB to a file and syncing it takes {:.2} ms",
            self.cores, self.processor, self.memory_gib, self.kernel, self.sync_ms
        )
    }
}

fn sync_ms(directory: &Path) -> anyhow::Result<f64> {
    let path = directory.join("sync");
    let mut file = fs::File::create(&path)?;
    let mut times = Vec::new();
    for _ in 0..SYNCS {
        let start = Instant::now();
        file.write_all(&[1; 4096])?;
        file.sync_data()?;
        times.push(start.elapsed().as_secs_f64() * 1e3);
    }
    fs::remove_file(path)?;
    Ok(crate::median::median(times))
}
