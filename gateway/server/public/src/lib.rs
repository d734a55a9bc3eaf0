//! The public API: where rationed goods are sold, and how much is left.
//!
//! It consists of the stock API of March 2020, which never changes (`legacy`), our own (`v1`), and a page for browsers.
//! All of them answer from a [`Snapshot`] in memory, which the site feeds of the nodes fill; no request reaches a
//! shard, because this crate does not depend on the router. Requests change nothing and need no key. TLS can be added by a proxy.

#![forbid(unsafe_code)]

mod app;
mod background;
pub mod config;
mod deltas;
mod euc_kr;
mod freshness;
pub mod legacy;
pub mod limits;
mod offers;
mod openapi;
pub mod page;
mod response;
mod routes;
mod search;
mod today;
pub mod v1;

#[cfg(test)]
mod tests;

use std::{
    future::{Future, ready},
    io,
    pin::pin,
    sync::Arc,
    time::Duration,
};

use futures_util::{FutureExt as _, future::select};
use quorate_gateway_http::http1::{self, Handler, TimeShare};
use quorate_gateway_view::{directory::Directory, sites::Snapshot};
use quorate_link::proxies::{Listener, Proxies};
use tokio::{net::TcpListener, runtime::Builder, sync::oneshot};

pub use app::App;
use freshness::Freshness;
use response::Body;

/// Upper bound of the age of what the public sees; `None` until the sites of every shard are known. `now` is by the monotonic clock.
pub fn data_age(directory: &Directory, snapshot: &Snapshot, now: Duration) -> Option<Duration> {
    let freshness = Freshness::of_cluster(directory, &snapshot.feeds(), now);
    freshness.lag_ms.map(Duration::from_millis)
}

/// As [`serve`], in a process that also serves terminals: on a thread of its own, and with a share of its time. A search can take as
/// long as reading every site.
pub async fn serve_apart(
    app: App,
    connections_max: usize,
    (socket, proxies): (TcpListener, Arc<Proxies>),
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> io::Result<()> {
    let (env, socket) = (app.env.clone(), socket.into_std()?);
    // Ends the thread if this future is dropped.
    let (_alive, dropped) = oneshot::channel::<()>();
    let served = async move {
        let env = app.env.clone();
        let listener = Listener::new(TcpListener::from_std(socket)?, proxies, env.clone());
        let share = Some(TimeShare::new(env));
        let serving = serve(app, connections_max, share, listener, shutdown);
        select(dropped, pin!(serving)).await;
        Ok(())
    };
    let thread = async move {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(served)
    };
    env.on_own_thread("public", thread).await?
}

/// Serves until `shutdown`, then finishes the requests in progress. `share`: `None` if this process serves nobody else.
pub async fn serve(
    app: App,
    connections_max: usize,
    share: Option<TimeShare>,
    listener: Listener,
    shutdown: impl Future<Output = ()> + Send,
) {
    let (env, app) = (app.env.clone(), Arc::new(app));
    let background = env.spawn("public-background", background::run(app.clone()));
    let shutdown = {
        let app = app.clone();
        async move {
            shutdown.await;
            // Subscribers do not disconnect by themselves.
            app.deltas.close();
        }
    };
    let share = share.map(Arc::new);
    let handler: Handler<Body> = Arc::new(move |client, request| {
        let app = app.clone();
        let respond = move || routes::respond(&app, client, &request);
        match share.clone() {
            Some(share) => async move { share.run(client, respond).await }.boxed(),
            None => ready(respond()).boxed(),
        }
    });
    let options = http1::Options::new(connections_max, None);
    http1::serve(handler, listener, options, env, shutdown).await;
    background.abort();
}
