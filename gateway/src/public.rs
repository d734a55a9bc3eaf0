//! The public API: where rationed goods are sold, and how much is left.
//!
//! It consists of the stock API of March 2020, which never changes (`legacy`), our own (`v1`), and a page for browsers.
//! All of them answer from a [`Snapshot`] in memory, which the site feeds of the nodes fill; no request reaches a
//! shard. Requests change nothing and need no key. TLS can be added by a proxy.

pub(crate) mod answer;
mod app;
mod background;
mod deltas;
mod etag;
mod freshness;
pub(crate) mod gzip;
pub(crate) mod legacy;
mod openapi;
pub(crate) mod page;
pub(crate) mod region;
mod romanize;
mod routes;
mod search;
mod snapshot;
pub(crate) mod v1;

#[cfg(test)]
mod tests;

use std::{
    future::{Future, ready},
    net::SocketAddr,
    sync::Arc,
};

use futures_util::FutureExt as _;
use quorate_link::Env;
use quorate_proto::ids::ProductId;
use tokio::net::TcpListener;

pub use page::MapTiles;
pub use search::Landmark;
pub(crate) use snapshot::{Snapshot, read_sites};

use crate::{
    directory::Directory,
    http1::{self, Handler, TimeShare},
    limits,
};
use answer::Body;
use app::App;

/// The public API of a gateway.
#[derive(Clone, Debug)]
pub struct PublicConfig {
    /// Where it listens, with plain HTTP.
    pub listen: SocketAddr,
    /// The product that is shown if a request names none; `None`: the first program's first one.
    pub product: Option<ProductId>,
    /// Largest number of open connections, 1 to 65,536.
    pub connections_max: usize,
    /// Places that visitors search for and no address names, such as stations.
    pub landmarks: Vec<Landmark>,
    /// The tiles of the large map; `None`: a sketch of the streets that the sites' addresses name.
    pub tiles: Option<MapTiles>,
    /// Whether the public sees only levels of stock, and no numbers.
    pub levels_only: bool,
}

impl PublicConfig {
    /// The default configuration with this address.
    #[must_use]
    pub fn new(listen: SocketAddr) -> PublicConfig {
        PublicConfig {
            listen,
            product: None,
            connections_max: limits::PUBLIC_CONNECTIONS_DEFAULT,
            landmarks: Vec::new(),
            tiles: None,
            levels_only: false,
        }
    }
}

/// Serves until `shutdown`, then finishes the requests in progress. `share`: `None` if this process serves nobody else.
pub(crate) async fn serve(
    config: PublicConfig,
    directory: Arc<Directory>,
    snapshot: Arc<Snapshot>,
    share: Option<TimeShare>,
    env: Env,
    listener: TcpListener,
    shutdown: impl Future<Output = ()> + Send,
) {
    let connections_max = config.connections_max;
    let app = Arc::new(App::new(config, directory, snapshot, env.clone()));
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
    http1::serve(handler, listener, connections_max, env, shutdown).await;
    background.abort();
}
