//! The configuration of a gateway process, and its validation.

mod proxies;

use std::{fmt, mem::discriminant, net::SocketAddr};

use quorate_gateway_access::config::TerminalsConfig;
use quorate_gateway_public::config::PublicConfig;
use quorate_link::{
    Reloadable, Role, TlsMaterial,
    identity::{is_cluster_id, is_peer_name},
    trace::Tracer,
};

pub use proxies::ProxiesConfig;

use quorate_gateway_http::languages::{Language, Languages, Page, Review};

use crate::{GatewayError, limits};

/// One gateway process.
pub struct GatewayConfig {
    /// The cluster it belongs to.
    pub cluster_id: String,
    /// Its name in its own certificate and in the log.
    pub name: String,
    /// The service for terminals and operators; `None`: not served, and no secret is needed.
    pub terminals: Option<TerminalsConfig>,
    /// The public API; `None`: not served.
    pub public: Option<PublicConfig>,
    /// The texts of the public page and the till.
    pub languages: Languages,
    /// Where metrics are served over plain HTTP; `None`: nowhere.
    pub metrics_listen: Option<SocketAddr>,
    /// Largest number of open connections of terminals and operators, 1 to 262,144.
    pub connections_max: usize,
    /// Addresses (`host:port`) of nodes from which the cluster view is read; one that answers is enough.
    pub seeds: Vec<String>,
    /// Its certificate and the cluster's authorities. The certificate's role is `gateway`, or `public` if `terminals` is
    /// `None`.
    pub tls: Reloadable<TlsMaterial>,
    /// Whom its listeners believe about the addresses of clients.
    pub proxies: ProxiesConfig,
    /// Samples and traces the calls of terminals.
    pub tracer: Tracer,
}

impl GatewayConfig {
    /// The files that this gateway may have open at the same time: each connection is one.
    #[must_use]
    pub fn open_files(&self) -> usize {
        self.connections() + limits::OTHER_OPEN_FILES
    }

    /// Lowers the numbers of connections if this process may open fewer files. Without it, a gateway with too many
    /// clients could not connect to nodes any more.
    pub fn fit_open_files(&mut self, open_files_max: usize) {
        self.fit_connections(open_files_max.saturating_sub(limits::OTHER_OPEN_FILES));
    }

    /// The memory that this gateway needs if all its connections are open, bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.connections()
            .saturating_mul(limits::MEMORY_BYTES_PER_CONNECTION)
    }

    /// Lowers the numbers of connections to what this much memory holds.
    pub fn fit_memory(&mut self, memory_bytes: usize) {
        self.fit_connections(memory_bytes / limits::MEMORY_BYTES_PER_CONNECTION);
    }

    /// The tag of each language that has a file of the operator, and what is wrong with its texts for the pages that are served.
    #[must_use]
    pub fn language_warnings(&self) -> Vec<(&str, Vec<String>)> {
        // The page for cards has the texts of the till.
        let terminals = self.terminals.as_ref();
        let tills = terminals.and_then(|it| it.tills.as_ref().or(it.holders.page.as_ref()));
        let pages = [
            self.public.as_ref().map(|_| Page::Public),
            tills.map(|_| Page::Till),
        ];
        let warnings = |language: &Language| {
            let reviews = pages.iter().filter_map(|page| language.review((*page)?));
            reviews.flat_map(Review::warnings).collect()
        };
        let added = self.languages.all().iter().filter(|it| it.is_added());
        added.map(|it| (it.tag(), warnings(it))).collect()
    }

    fn fit_connections(&mut self, possible: usize) {
        let wanted = self.connections();
        if possible < wanted {
            let fit = |connections: &mut usize| {
                *connections = (*connections * possible / wanted).max(1);
            };
            fit(&mut self.connections_max);
            self.public
                .iter_mut()
                .for_each(|public| fit(&mut public.connections_max));
        }
    }

    fn connections(&self) -> usize {
        let terminals = self.terminals.as_ref().map_or(0, |_| self.connections_max);
        let public = self.public.as_ref().map_or(0, |it| it.connections_max);
        terminals + public
    }
}

/// Prints no secret.
impl fmt::Debug for GatewayConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GatewayConfig")
            .field("cluster_id", &self.cluster_id)
            .field("name", &self.name)
            .field(
                "terminals",
                &self.terminals.as_ref().map(|terminals| terminals.listen),
            )
            .field("public", &self.public)
            .field("seeds", &self.seeds)
            .finish_non_exhaustive()
    }
}

/// The role of the gateway's certificate. A public gateway must not hold a key that may do more than it needs, and
/// terminals only connect to the others.
pub(crate) fn check_role(config: &GatewayConfig) -> Result<Role, GatewayError> {
    let name = config.name.clone();
    let (clients, needed) = match config.terminals {
        Some(_) => ("terminals and operators", Role::Gateway(name)),
        None => ("only the public", Role::PublicGateway(name)),
    };
    let found = match config.tls.first.role(&config.cluster_id) {
        Ok(found) if discriminant(&found) == discriminant(&needed) => return Ok(found),
        Ok(found) => format!("its certificate has {}", found.uri(&config.cluster_id)),
        Err(error) => error.to_string(),
    };
    Err(GatewayError::Role {
        clients,
        needed: needed.uri(&config.cluster_id),
        found,
    })
}

pub(crate) fn check(config: &GatewayConfig) -> Result<(), GatewayError> {
    let require = |holds: bool, field, why| match holds {
        true => Ok(()),
        false => Err(GatewayError::Config { field, why }),
    };
    require(
        is_cluster_id(&config.cluster_id),
        "cluster_id",
        "must be 1 to 64 ASCII letters, digits and '-'",
    )?;
    require(
        is_peer_name(&config.name),
        "name",
        "must be 1 to 64 ASCII letters, digits and '-'",
    )?;
    require(
        !config.seeds.is_empty(),
        "seeds",
        "must name at least one node",
    )?;
    require(
        config.terminals.is_some() || config.public.is_some(),
        "public",
        "must say where to listen when terminals are not served",
    )?;
    require(
        (1..=limits::CONNECTIONS_MAX).contains(&config.connections_max),
        "connections_max",
        "must be 1 to 262144",
    )?;
    let connections = config.public.as_ref().map(|public| public.connections_max);
    require(
        connections.is_none_or(|count| (1..=limits::PUBLIC_CONNECTIONS_MAX).contains(&count)),
        "public.connections_max",
        "must be 1 to 65536",
    )?;
    let terminals = config.terminals.as_ref();
    let lifetimes = limits::SESSION_LIFETIME_MIN..=limits::SESSION_LIFETIME_MAX;
    require(
        terminals.is_none_or(|terminals| lifetimes.contains(&terminals.session_lifetime)),
        "session_lifetime",
        "must be one minute to seven days",
    )?;
    let reads = 1..=limits::HOLDER_READS_PER_SECOND_MAX;
    require(
        terminals.is_none_or(|it| reads.contains(&it.holders.reads_per_second)),
        "holders.reads_per_second",
        "must be 1 to 1000000",
    )?;
    require(
        terminals.is_none_or(|it| reads.contains(&it.holders.registrations_per_second)),
        "holders.registrations_per_second",
        "must be 1 to 1000000",
    )?;
    let lookups = 1..=limits::LOOKUPS_PER_MINUTE_MAX;
    require(
        terminals.is_none_or(|terminals| lookups.contains(&terminals.lookups_per_minute)),
        "lookups_per_minute",
        "must be 1 to 60000000",
    )?;
    let paper_sales = 1..=limits::PAPER_SALES_PER_DAY_MAX;
    require(
        terminals.is_none_or(|terminals| paper_sales.contains(&terminals.paper_sales_per_day)),
        "paper_sales_per_day",
        "must be 1 to 1000000000",
    )
}
