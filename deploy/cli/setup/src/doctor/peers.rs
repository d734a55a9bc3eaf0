//! Whether names are found, and whether the nodes behind them accept this process.

use std::{
    io,
    net::{SocketAddr, UdpSocket},
    time::Duration,
};

use futures_util::future::join_all;
use jiff::fmt::rfc2822::DateTimeParser;
use quorate_common::process;
use quorate_link::{
    Env, TlsClient,
    client::cause_of,
    env::host_name,
    identity::{NODE_SERVER_NAME, node_server_name},
};
use quorate_node::NodeConfig;
use quorate_proto::ids::NodeId;
use tokio::net::{TcpStream, lookup_host};

use super::{Check, Finding, Verdict};

/// For a look-up, a connection, or an answer.
const STEP_TIME_MAX: Duration = Duration::from_secs(5);

/// A node that the process connects to.
pub(super) struct Peer {
    address: String,
    /// In its certificate.
    server_name: String,
}

/// The result of trying one peer.
pub(super) struct Visit {
    pub(super) finding: Finding,
    /// By how much its clock is ahead of this machine's, milliseconds. It says whole seconds only.
    pub(super) ahead_ms: Option<i64>,
}

impl Peer {
    pub(super) fn node(id: NodeId, address: &str) -> Self {
        Self {
            address: address.to_owned(),
            server_name: node_server_name(id),
        }
    }

    pub(super) fn seed(address: &str) -> Self {
        Self {
            address: address.to_owned(),
            server_name: NODE_SERVER_NAME.to_owned(),
        }
    }

    /// Returns the peer's time, Unix milliseconds, if it says one.
    async fn greet(&self, client: Option<&TlsClient>, env: &Env) -> Result<Option<i64>, Finding> {
        let address = &self.address;
        let found = |verdict, what: &str| Check::Peers.found(verdict, format!("{address}: {what}"));
        let addresses = resolve(address, env).await?;
        let connected = env.timeout(STEP_TIME_MAX, TcpStream::connect(&*addresses));
        match connected.await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
                return Err(found(Verdict::Unknown, "no node listens there yet"));
            }
            _ => {
                let what = "no answer; is that machine up, and its port open in the firewalls?";
                return Err(found(Verdict::Warning, what));
            }
        }
        let client = client.ok_or_else(|| found(Verdict::Unknown, "the port is open"))?;
        let greeted = env.timeout(STEP_TIME_MAX, client.greet(address, &self.server_name));
        let date = match greeted.await {
            Ok(Ok(date)) => date,
            Ok(Err(error)) => return Err(Check::Peers.found(Verdict::Failed, cause_of(&error))),
            Err(_) => {
                return Err(found(
                    Verdict::Warning,
                    "it accepts connections, but does not answer",
                ));
            }
        };
        let time = date.and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
        Ok(time.map(|time| time.as_millisecond()))
    }
}

/// Tries all peers at once. Without a `client`, it only finds out whether their ports are open.
pub(super) async fn visit(peers: &[Peer], client: Option<&TlsClient>, env: &Env) -> Vec<Visit> {
    let visit = async |peer: &Peer| match peer.greet(client, env).await {
        Ok(time_ms) => Visit {
            finding: Check::Peers.found(
                Verdict::Ok,
                format!("{} accepts this process", peer.address),
            ),
            ahead_ms: time_ms.map(|time_ms| time_ms - env.unix_ms()),
        },
        Err(finding) => Visit {
            finding,
            ahead_ms: None,
        },
    };
    join_all(peers.iter().map(visit)).await
}

/// Whether `advertise` leads to this node.
pub(super) async fn own_name(config: &NodeConfig, env: &Env) -> Finding {
    let advertise = &config.advertise;
    let addresses = match resolve(advertise, env).await {
        Ok(addresses) => addresses,
        Err(finding) => return finding,
    };
    // The chart names a node's pod after its Service, whose address is on no interface.
    let service = advertise.split(['.', ':']).next().unwrap_or_default();
    let is_in_pod = process::variables().any(|(name, _)| name == "KUBERNETES_SERVICE_HOST");
    if is_in_pod && host_name() == format!("{service}-0") {
        return Check::Names.found(
            Verdict::Ok,
            format!("`advertise` = {advertise} is the Service of this pod"),
        );
    }
    let is_own = |address: &SocketAddr| UdpSocket::bind((address.ip(), 0)).is_ok();
    let (verdict, what) = judge_own(&addresses, config.listen, is_own);
    Check::Names.found(verdict, format!("`advertise` = {advertise} {what}"))
}

/// A warning may be wrong: an address can be translated on its way, and a name can mean something else on other machines.
fn judge_own(
    addresses: &[SocketAddr],
    listen: SocketAddr,
    is_own: impl Fn(&SocketAddr) -> bool,
) -> (Verdict, String) {
    let is_served = |address: &SocketAddr| {
        address.port() == listen.port()
            && (listen.ip().is_unspecified() || address.ip() == listen.ip())
    };
    let all: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    let all = all.join(", ");
    if addresses.iter().any(|it| it.ip().is_unspecified()) {
        (
            Verdict::Failed,
            "is no address that others can dial".to_owned(),
        )
    } else if !addresses.iter().any(&is_own) {
        (
            Verdict::Warning,
            format!("is {all}, which is not this machine"),
        )
    } else if !addresses.iter().any(|it| is_own(it) && is_served(it)) {
        (
            Verdict::Warning,
            format!("is {all}, but the node listens at {listen}"),
        )
    } else if addresses.iter().all(|it| it.ip().is_loopback()) {
        (
            Verdict::Warning,
            format!("is {all} here, which no other machine reaches"),
        )
    } else {
        (Verdict::Ok, "is this machine".to_owned())
    }
}

async fn resolve(address: &str, env: &Env) -> Result<Vec<SocketAddr>, Finding> {
    let failed = |why: String| Check::Names.found(Verdict::Failed, format!("{address}: {why}"));
    match env.timeout(STEP_TIME_MAX, lookup_host(address)).await {
        Ok(Ok(found)) => Ok(found.collect()),
        Ok(Err(error)) if error.kind() == io::ErrorKind::InvalidInput => {
            Err(failed("an address is `host:port`".to_owned()))
        }
        Ok(Err(error)) => Err(failed(error.to_string())),
        Err(_) => Err(failed("the name server does not answer".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_advertised_address_must_lead_to_the_listener() {
        let address = |text: &str| text.parse::<SocketAddr>().expect("an address");
        let is_own = |it: &SocketAddr| it.ip() != address("192.0.2.9:1").ip();
        for (advertised, listen, verdict, words) in [
            (
                "192.0.2.1:7501",
                "0.0.0.0:7501",
                Verdict::Ok,
                "is this machine",
            ),
            (
                "192.0.2.1:7501",
                "192.0.2.1:7501",
                Verdict::Ok,
                "is this machine",
            ),
            (
                "0.0.0.0:7501",
                "0.0.0.0:7501",
                Verdict::Failed,
                "others can dial",
            ),
            (
                "192.0.2.9:7501",
                "0.0.0.0:7501",
                Verdict::Warning,
                "not this machine",
            ),
            (
                "192.0.2.1:7510",
                "0.0.0.0:7501",
                Verdict::Warning,
                "listens at",
            ),
            (
                "192.0.2.1:7501",
                "127.0.0.1:7501",
                Verdict::Warning,
                "listens at",
            ),
            (
                "127.0.1.1:7501",
                "0.0.0.0:7501",
                Verdict::Warning,
                "no other machine",
            ),
        ] {
            let (found, what) = judge_own(&[address(advertised)], address(listen), is_own);
            assert!(
                found == verdict && what.contains(words),
                "{advertised}: {what}"
            );
        }
    }
}
