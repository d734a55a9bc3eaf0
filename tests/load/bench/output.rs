//! What every benchmark is told: which binary it measures, and where its report goes.

use std::{fs, path::PathBuf};

use clap::Args;
use serde::Serialize;

#[derive(Args, Debug)]
pub(crate) struct Output {
    /// The binary to measure
    #[arg(long, value_name = "FILE", default_value = env!("CARGO_BIN_EXE_quorate"))]
    pub(crate) program: String,

    /// Where the report is written
    #[arg(long, default_value = "dist/results")]
    pub(crate) report_dir: PathBuf,

    /// Passed by `cargo bench`; ignored
    #[arg(long, hide = true)]
    bench: bool,
}

impl Output {
    /// Prints a report, and writes its page to `<name>.md` and its raw data to `<name>.json`.
    pub(crate) fn write(
        &self,
        name: &str,
        markdown: &str,
        report: &impl Serialize,
    ) -> anyhow::Result<()> {
        println!("\n{markdown}");
        fs::create_dir_all(&self.report_dir)?;
        let path = self.report_dir.join(name);
        let page = format!(
            "{markdown}\nWritten by `make bench`; `docs/internals/benchmarks.md` describes the method.\n"
        );
        quorate_harness::results::write_page(&path.with_extension("md"), &page)?;
        let json = serde_json::to_string_pretty(report)?;
        fs::write(path.with_extension("json"), json + "\n")?;
        println!("written to {}", self.report_dir.display());
        Ok(())
    }
}
