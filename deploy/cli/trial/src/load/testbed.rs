//! Prepares the cluster for a load: imports the sites, enrols a device at each, opens the sessions, and spreads the
//! connections over the gateways.

use std::{collections::BTreeSet, time::Duration};

use futures_util::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use quorate_client::{
    AdminClient, Connection, DeviceKey, Operator, SessionError, SessionsClient, Terminal,
    TerminalIdentity,
};
use quorate_common::{
    context::CliContext,
    exit::Failure,
    sites_file,
    ui::{progress, time::Span},
};
use quorate_link::Env;
use quorate_proto::{
    admin::{ListSessionLimitsRequest, RevokeDeviceRequest},
    ids::{DeviceId, ProgramId, SiteCode},
    v1::GetChallengeRequest,
};
use quorate_workload::Sale;

use super::{
    args::{LoadArgs, Profile},
    customers::Customers,
    plan::Order,
};

/// Sites of the file that a steady load uses without `--site-count`.
const STEADY_SITES_DEFAULT: u32 = 100;

/// Concurrent enrolments: gateways accept few operator calls at a time.
const ENROLMENTS: usize = 8;

/// Concurrent logins, and handshakes.
const LOGINS: usize = 128;

/// How long terminals keep trying to log in while the gateways have too much to do.
const LOGIN_TIME_MAX: Duration = Duration::from_secs(60);

/// The terminals and people of a load.
pub(super) struct Testbed {
    /// By index of the site; `None` for a site without visits.
    terminals: Vec<Option<Terminal>>,
    connections: Vec<Connection>,
    pub(super) customers: Customers,
    pub(super) program: ProgramId,
    /// For one call, retries included.
    pub(super) time_limit: Span,
    pub(super) env: Env,
}

/// The sites of the file, imported; `None` without a file.
pub(super) async fn sites(
    args: &LoadArgs,
    operator: Option<&Operator>,
    context: &CliContext,
) -> Result<Option<Vec<SiteCode>>, Failure> {
    let (Some(path), Some(operator)) = (&args.sites, operator) else {
        return Ok(None);
    };
    let mut sites = sites_file::read_logged(path, &args.sheets)?.sites;
    let count_max = match (args.site_count, args.profile) {
        (Some(count), _) => count,
        (None, Profile::Steady) => STEADY_SITES_DEFAULT,
        (None, Profile::Morning) => u32::MAX,
    };
    sites.truncate(count_max as usize);
    if sites.is_empty() {
        return Err(Failure::usage(format!("{} holds no site", path.display())));
    }
    let bar = progress::counter("sites", sites.len() as u64, context.output);
    let imported = operator
        .import_sites(&sites, context.time_limit, |done| {
            bar.set_position(done as u64);
        })
        .await;
    bar.finish_and_clear();
    imported?;
    let codes = sites.iter().map(|site| SiteCode::parse(&site.code));
    let codes = codes.collect::<Result<_, _>>();
    Ok(Some(codes.expect("the file's codes are valid")))
}

impl Testbed {
    /// `sites`: those of the file; `used`: the indices of those that are needed, all if `None`.
    pub(super) async fn new(
        args: &LoadArgs,
        customers: Customers,
        sites: Option<Vec<SiteCode>>,
        used: Option<BTreeSet<usize>>,
        operator: Option<&Operator>,
        context: &CliContext,
    ) -> Result<Self, Failure> {
        let connections = context.connections(args.connections as usize)?;
        let terminals = match (sites, operator) {
            (Some(sites), Some(operator)) => {
                enroll(&sites, used, operator, &connections, context).await?
            }
            _ => vec![Some(context.terminal()?.over(connections[0].clone()))],
        };
        log_in(&terminals, context).await?;
        if let Some(terminal) = terminals.iter().flatten().next() {
            connect(terminal, &connections, context).await?;
        }
        Ok(Self {
            terminals,
            connections,
            program: customers.holders.program().id(),
            customers,
            time_limit: context.time_limit,
            env: context.env.clone(),
        })
    }

    /// The terminal of a site, as client number `client` uses it.
    ///
    /// # Panics
    /// The site is not among those that were said to be used.
    pub(super) fn terminal(&self, site: usize, client: u64) -> Terminal {
        let terminal = self.terminals[site]
            .as_ref()
            .expect("every site of the plan has a terminal");
        let connection = client % self.connections.len() as u64;
        terminal.over(self.connections[connection as usize].clone())
    }

    /// Any terminal that is used, as client number `client` uses it.
    ///
    /// # Panics
    /// None is.
    pub(super) fn any_terminal(&self, client: u64) -> Terminal {
        let used = self.terminals.iter().position(Option::is_some);
        self.terminal(used.expect("a load has a terminal"), client)
    }

    pub(super) fn sale(&self, order: Order) -> Sale {
        self.customers.holders.sale_of(order.person, order.quantity)
    }

    /// Revokes the devices that were enrolled for this load, if the number of terminals at some sites is limited. They would keep their
    /// places there for minutes. A failure is logged: the load itself has succeeded.
    pub(super) async fn free_places(&self, operator: &Operator, context: &CliContext) {
        let revoke = |terminal: &Terminal| {
            let request = RevokeDeviceRequest {
                site_code: terminal.site().to_string(),
                device_id: terminal.device().to_string(),
                reason: "the load has ended".to_owned(),
            };
            operator.change(request, AdminClient::revoke_device, context.time_limit)
        };
        let freed = async {
            let method = AdminClient::list_session_limits;
            let limits = context.admin(ListSessionLimitsRequest {}, method).await?;
            let mut terminals = self.terminals.iter().flatten();
            let Some(first) = terminals.next().filter(|_| !limits.limits.is_empty()) else {
                return Ok(());
            };
            // All have one key, so the first revocation is that of all, if the cluster can search its sites.
            let others = revoke(first).await?.other_sites;
            if others.is_none_or(|it| it.unsearched_shards > 0) {
                let revoked = stream::iter(terminals.map(|it| revoke(it).map_ok(drop)));
                let revoked = revoked.buffer_unordered(ENROLMENTS);
                revoked.try_collect::<()>().await?;
            }
            Ok::<(), Failure>(())
        };
        if let Err(error) = freed.await {
            tracing::warn!(%error, "the terminals of the load may still hold the places of their sites");
        }
    }

    /// Attempts beyond the first of their calls.
    pub(super) fn retries(&self) -> u64 {
        self.connections.iter().map(Connection::retries).sum()
    }
}

/// Enrols a new device, with one key, at every site that is used.
async fn enroll(
    sites: &[SiteCode],
    used: Option<BTreeSet<usize>>,
    operator: &Operator,
    connections: &[Connection],
    context: &CliContext,
) -> Result<Vec<Option<Terminal>>, Failure> {
    let key = DeviceKey::generate(&context.env);
    let device = device_of(&key);
    let used = used.unwrap_or_else(|| (0..sites.len()).collect());
    let identity = |index: usize| TerminalIdentity {
        site: sites[index],
        device,
        key: key.clone(),
    };
    let enrol = async |index: &usize| {
        let device = identity(*index).enrollment();
        operator
            .change(device, AdminClient::enroll_device, context.time_limit)
            .await?;
        Ok(())
    };
    for_each("devices", used.iter(), ENROLMENTS, enrol, context).await?;
    let terminal = |index: usize| {
        let connection = connections[index % connections.len()].clone();
        Terminal::new(connection, identity(index))
    };
    Ok((0..sites.len())
        .map(|index| used.contains(&index).then(|| terminal(index)))
        .collect())
}

/// Named by its key, so that concurrent generators have different devices.
fn device_of(key: &DeviceKey) -> DeviceId {
    let [a, b, c, d, e, f, g, h, ..] = key.public();
    let number = u64::from_be_bytes([a, b, c, d, e, f, g, h]);
    DeviceId::parse(&format!("load-{number:016x}")).expect("letters, digits and '-'")
}

/// Makes a call on every connection, so that the load does not measure the handshakes.
async fn connect(
    terminal: &Terminal,
    connections: &[Connection],
    context: &CliContext,
) -> Result<(), Failure> {
    let request = &GetChallengeRequest {
        site_code: terminal.site().to_string(),
        device_id: terminal.device().to_string(),
    };
    let call = async |connection: &Connection| {
        let (terminal, method) = (
            terminal.over(connection.clone()),
            SessionsClient::get_challenge,
        );
        // A connection that fails is dialled again by the load, which reports the failure.
        let _ = terminal
            .read(request.clone(), method, context.time_limit)
            .await;
        Ok(())
    };
    for_each("connections", connections.iter(), LOGINS, call, context).await
}

async fn log_in(terminals: &[Option<Terminal>], context: &CliContext) -> Result<(), Failure> {
    let (env, terminals) = (&context.env, Vec::from_iter(terminals.iter().flatten()));
    let give_up = env.monotonic() + LOGIN_TIME_MAX;
    let log_in = async |terminal: &Terminal| {
        while let Err(error) = terminal.log_in(context.time_limit).await {
            match &error {
                SessionError::Unavailable(outage)
                    if let Some(wait) = outage.retry_after
                        && env.monotonic() + wait < give_up =>
                {
                    env.sleep(wait).await
                }
                _ => return Err(error.into()),
            }
        }
        Ok(())
    };
    for_each("logins", terminals.into_iter(), LOGINS, log_in, context).await
}

/// Takes a step for each item, several at once, and shows the progress. The first failure ends all steps.
pub(super) async fn for_each<Item>(
    what: &'static str,
    items: impl ExactSizeIterator<Item = Item>,
    at_once: usize,
    step: impl AsyncFn(Item) -> Result<(), Failure>,
    context: &CliContext,
) -> Result<(), Failure> {
    let bar = progress::counter(what, items.len() as u64, context.output);
    let steps = stream::iter(items).map(|item| step(item).map_ok(|()| bar.inc(1)));
    let ended = steps.buffer_unordered(at_once).try_collect().await;
    bar.finish_and_clear();
    ended
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generators_have_different_devices() {
        let env = Env::system();
        let (one, two) = (DeviceKey::generate(&env), DeviceKey::generate(&env));
        assert_eq!(device_of(&one), device_of(&one));
        assert_ne!(device_of(&one), device_of(&two));
        assert!(device_of(&one).as_str().starts_with("load-"));
    }
}
