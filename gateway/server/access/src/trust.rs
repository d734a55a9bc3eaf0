//! Reports how new this gateway's keys and revocations are, and lets the cluster remember the newest.
//!
//! `quorate install` refuses an older bundle, but nothing runs it for the Secret of a pod. A gateway with older files goes on selling,
//! and the status names it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_gateway_router::dispatch::Dispatcher;
use quorate_link::{Env, limits::EXPIRY_WARNING, rotation::Certificates, tls::PeerInfo};
use quorate_proto::{cluster::SettingChange, time::LocalDay};

use crate::{activity::Activity, auth::Auth, limits};

/// Never returns.
pub async fn follow(
    certificates: Arc<Certificates>,
    auth: Arc<Auth>,
    activity: Arc<Activity>,
    shards: Dispatcher,
) {
    let env = &shards.env;
    loop {
        let (history, map) = (certificates.history(), shards.directory.view());
        let from = map.as_ref().and_then(|map| map.view().trust);
        let mut status = history.status(from.map(|it| it.last));
        let own = certificates.state().warnings(env.wall_time().machine_ms);
        status.certificate_detail = [own, auth.expiring.warnings(env)].concat().join("; ");
        let is_ahead = status.missing_change.is_empty() && history.mark() != from;
        activity.note_trust(status, auth.keys().files().into());

        if let Some(to) = history.mark().filter(|_| is_ahead && map.is_some()) {
            let change = SettingChange::AdvanceTrust { from, to };
            let _repeated_if_it_fails = shards.nodes.propose(&change, limits::TRUST_INTERVAL).await;
        }
        env.sleep(limits::TRUST_INTERVAL).await;
    }
}

/// The archivers and connected systems that call with a certificate which ends soon. No person reads their own warnings.
#[derive(Default)]
pub struct ExpiringClients(Mutex<BTreeMap<String, Expiring>>);

struct Expiring {
    /// Unix milliseconds.
    expires_ms: i64,
    /// By the monotonic clock.
    called_at: Duration,
}

impl ExpiringClients {
    /// Notes the certificate of an authenticated call.
    pub fn note(&self, name: &str, peer: Option<&PeerInfo>, env: &Env) {
        let soon_ms = env.wall_time().machine_ms + EXPIRY_WARNING.as_millis() as i64;
        let expires_ms = peer.and_then(PeerInfo::certificate_expires_ms);
        let mut all = self.0.lock();
        all.remove(name);
        if let Some(expires_ms) = expires_ms.filter(|it| *it <= soon_ms)
            && all.len() < limits::EXPIRING_CLIENTS_MAX
        {
            all.insert(
                name.to_owned(),
                Expiring {
                    expires_ms,
                    called_at: env.monotonic(),
                },
            );
        }
    }

    fn warnings(&self, env: &Env) -> Vec<String> {
        let mut all = self.0.lock();
        all.retain(|_, it| env.monotonic() < it.called_at + limits::EXPIRING_CLIENT_KEPT);
        let warning = |(name, it): (&String, &Expiring)| {
            format!(
                "the certificate of its client {name} expires on {}",
                LocalDay::of_utc(it.expires_ms).date()
            )
        };
        all.iter().map(warning).collect()
    }
}
