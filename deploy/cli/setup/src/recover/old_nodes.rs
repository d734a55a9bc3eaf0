//! Asks the old nodes that still run whether they have more than the archive, as they do if the archiver has died before the gateways.

use futures_util::future::join_all;
use quorate_backup_format::Recovery;
use quorate_common::{exit::Failure, hazard::Hazard};
use quorate_gateway::seams::{Dial as _, GrpcDial};
use quorate_link::{TlsClient, TlsMaterial};
use quorate_proto::{
    encoding,
    repair::{HeldReplica, Inventory},
};

use super::{PROBE_TIME, Recoverer};
use crate::{
    cluster_dir::{
        ClusterDir,
        bundle::{self, Bundle, GATEWAY_FILE},
    },
    config::gateway::GatewayFile,
};

/// Whose nodes may answer at the old addresses.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Asked {
    OldNodes,
    /// The recovery has begun. A new node refuses the old cluster's certificates, so a refusal shows nothing.
    OldOrNewNodes,
}

/// The hazard of the nodes at these addresses; `None`: `recovery` has all their sales.
pub(super) async fn later_sales(
    recoverer: &Recoverer<'_>,
    old: &ClusterDir,
    addresses: &[String],
    recovery: &Recovery,
    whose: Asked,
) -> Result<Option<Hazard>, Failure> {
    let env = &recoverer.env;
    let tls = gateway_certificate(old)?.and_then(|material| TlsClient::new(&material, env).ok());
    let dial = tls.map(|tls| GrpcDial { tls });
    let asked = addresses
        .iter()
        .map(|address| env.timeout(PROBE_TIME, inventory(dial.as_ref(), address)));
    let is_ahead = |replica: &HeldReplica| {
        replica.range.is_some()
            && recovery.ends_before(replica.shard, replica.last_index, replica.last_time_ms)
    };
    let (mut ahead, mut unasked) = (Vec::new(), Vec::new());
    for (address, answer) in addresses.iter().zip(join_all(asked).await) {
        match answer {
            Ok(Some(inventory)) if inventory.replicas.iter().any(is_ahead) => {
                ahead.push(address.as_str())
            }
            Ok(Some(_)) => {}
            _ => unasked.push(address.as_str()),
        }
    }
    let effect = if !ahead.is_empty() {
        format!(
            "the old nodes at {} have later writes than the archive, and any sales among them would be lost",
            ahead.join(", ")
        )
    } else if !unasked.is_empty() && whose == Asked::OldNodes {
        format!(
            "the nodes at {} do not say what they have, and may have sales that the archive lacks",
            unasked.join(", ")
        )
    } else {
        return Ok(None);
    };
    let remedy = "if most nodes run, start a gateway and the archiver instead; otherwise add their disks to the archive with `quorate admin backup extract`";
    Ok(Some(
        recoverer.args.accept.lost_sales(effect).remedy(remedy),
    ))
}

/// `None`: the node refuses, or is of a release that has no such call.
async fn inventory(dial: Option<&GrpcDial>, address: &str) -> Option<Inventory> {
    let connection = dial?.dial(None, address).await.ok()?;
    let answer = connection.inventory().await.ok()?;
    encoding::decode_lenient("inventory", &answer.inventory).ok()
}

/// That of the first gateway's bundle, because nodes do not answer operators.
fn gateway_certificate(old: &ClusterDir) -> Result<Option<TlsMaterial>, Failure> {
    let of_bundle = |bundle: Bundle| {
        let tls = bundle.config::<GatewayFile>(GATEWAY_FILE).ok()??.tls;
        let [ca, cert, key] = [tls.ca, tls.cert, tls.key]
            .map(|path| bundle.files.get(&bundle::name_in_bundle(&path)));
        Some(TlsMaterial {
            ca_pem: ca?.to_vec(),
            cert_pem: cert?.to_vec(),
            key_pem: key?.to_vec().into(),
        })
    };
    let mut paths = old.bundles()?.into_iter();
    Ok(paths.find_map(|path| of_bundle(Bundle::from_directory(&path).ok()?)))
}
