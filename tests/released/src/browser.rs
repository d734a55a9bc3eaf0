//! Runs a script of `tests/clients/web` with a browser on a scene.

use anyhow::{Context as _, ensure};
use quorate_harness::browser_script;

use crate::scene::Scene;

/// The terminal of the scripts' commands. The tills are at its site.
pub const TERMINAL: &str = "pharmacy";

/// Has a till in a browser use the storage of a fixture.
pub const STORAGE_TEST: &str = "released/till.test.mjs";

/// The same for a fixture whose till has an open grant.
pub const PUMP_TEST: &str = "released/pump.test.mjs";

/// Has a till send the settlements and voids again that the till of a fixture has kept.
pub const CORRECTIONS_TEST: &str = "released/corrections.test.mjs";

/// Runs a script, named relative to `tests/clients/web`.
///
/// # Errors
/// There is no browser, or the script fails; its output is that of this process.
pub fn run(scene: &Scene, script: &str) -> anyhow::Result<()> {
    let cluster = &scene.cluster;
    let tills = cluster.tills_address(1).context("no tills are served")?;
    let offset_ms = scene.clock.offset_ms();
    let status = browser_script(script)?
        .env("QUORATE", cluster.program())
        .env("QUORATE_CONTEXT", scene.context(TERMINAL)?)
        .env("QUORATE_TILLS", format!("http://{tills}"))
        .env("QUORATE_SCENE", cluster.path(""))
        .env("QUORATE_CLOCK_OFFSET_MS", offset_ms.to_string())
        .status()
        .context("cannot start node")?;
    ensure!(status.success(), "{script} ended with {status}");
    Ok(())
}
