//! Tasks of the public API beside requests: they keep the rows and the index up to date and publish changes.

use std::sync::Arc;

use futures_util::future::join3;

use super::{app::App, v1};
use crate::limits;

/// Never returns.
pub(super) async fn run(app: Arc<App>) {
    join3(follow_programs(&app), follow_edits(&app), publish(&app)).await;
}

async fn follow_programs(app: &App) {
    loop {
        let seen = app.directory.revision();
        let mut unrendered = app.follow_programs();
        while let Some(rest) = unrendered {
            tokio::task::yield_now().await;
            unrendered = app.snapshot.render_more(rest);
        }
        app.directory.changed_since(seen).await;
    }
}

/// Builds each index on a thread of low priority.
async fn follow_edits(app: &App) {
    let env = &app.env;
    loop {
        app.snapshot.listing.outdated().await;
        let (started, snapshot, own_env) = (env.monotonic(), app.snapshot.clone(), env.clone());
        let build = async move {
            own_env.lower_priority();
            snapshot.listing.rebuild_index();
        };
        if let Err(error) = env.on_own_thread("site index", build).await {
            tracing::error!(%error, "cannot build the index of sites");
        }
        let took = env.monotonic() - started;
        env.sleep(took.clamp(limits::DELTA_INTERVAL, limits::INDEX_PAUSE_MAX))
            .await;
    }
}

async fn publish(app: &App) {
    loop {
        app.snapshot.listing.changed().await;
        // Collects further changes.
        app.env.sleep(limits::DELTA_INTERVAL).await;
        let Some(changes) = app.snapshot.listing.take_changes() else {
            app.deltas.reset();
            continue;
        };
        if changes.is_empty() {
            continue;
        }
        let shown = app.snapshot.shown();
        app.deltas
            .publish(changes.iter().map(|(code, site)| match site {
                Some(site) => ("site", v1::rows::to_json(site, &shown)),
                None => ("gone", v1::rows::gone(code)),
            }));
    }
}
