//! Tasks of the public API beside requests: they keep the snapshot and its indexes up to date and publish changes.

use std::sync::Arc;

use futures_util::future::join;

use super::{app::App, v1};
use crate::limits;

/// Never returns.
pub(super) async fn run(app: Arc<App>) {
    join(follow_programs(&app), follow_sites(&app)).await;
}

async fn follow_programs(app: &App) {
    loop {
        let seen = app.directory.revision();
        app.follow_programs();
        app.directory.changed_since(seen).await;
    }
}

async fn follow_sites(app: &App) {
    let env = &app.env;
    let mut next_rebuild = env.monotonic();
    loop {
        if !app.snapshot.is_outdated() {
            app.snapshot.changed().await;
        }
        // Collects further changes.
        env.sleep(limits::DELTA_INTERVAL).await;
        let started = env.monotonic();
        if app.snapshot.is_outdated() && started >= next_rebuild {
            app.snapshot.rebuild_index();
            let ended = env.monotonic();
            next_rebuild = ended + (ended - started) * limits::INDEX_PAUSE_FACTOR;
        }
        publish_changes(app);
    }
}

fn publish_changes(app: &App) {
    let changes = app.snapshot.take_changes();
    if changes.is_empty() {
        return;
    }
    if changes.len() > limits::DELTA_BATCH_MAX {
        app.deltas.reset();
        return;
    }
    let shown = app.snapshot.shown();
    app.deltas
        .publish(changes.iter().map(|(code, site)| match site {
            Some(site) => ("site", v1::rows::to_json(site, &shown)),
            None => ("gone", v1::rows::gone(code)),
        }));
}
