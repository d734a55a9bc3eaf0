//! Lets the clusters of several tests share a machine. Each slot has its own ports, and one cluster at a time.
//!
//! nextest gives each running test of its group `clusters` another slot. Everything else uses the first, so measurements do not distort each other.

use std::{
    fs::File,
    iter,
    net::{SocketAddr, TcpListener},
};

use anyhow::Context as _;
use quorate_link::Env;
use quorate_setup::local_files::loopback;

use super::POLL_INTERVAL;

/// The size of the group in `.config/nextest.toml`.
const SLOTS: u16 = 5;
/// The ports of all slots are below those of demos in tests, and those that the system gives to outgoing connections.
const FIRST_PORT: u16 = 10_000;
const SLOT_PORTS: u16 = 400;

/// Waits until no other cluster uses the slot of this process. Dropping the file releases it.
///
/// # Errors
/// The lock cannot be opened.
pub async fn take_turn(env: &Env) -> anyhow::Result<File> {
    let path = std::env::temp_dir().join(format!("quorate-cluster-tests-{}.lock", slot()));
    let file = File::options()
        .create(true)
        .write(true)
        .truncate(false)
        .open(path)?;
    while file.try_lock().is_err() {
        env.sleep(POLL_INTERVAL).await;
    }
    Ok(file)
}

/// Free ports in the slot of this process.
pub(super) struct FreePorts(Vec<u16>);

impl FreePorts {
    pub(super) fn new(env: &Env) -> anyhow::Result<Self> {
        let first = FIRST_PORT + slot() * SLOT_PORTS;
        let start = u16::try_from(env.random_u64() % u64::from(SLOT_PORTS))?;
        let ports = (0..SLOT_PORTS).map(|offset| first + (start + offset) % SLOT_PORTS);
        Ok(Self(ports.collect()))
    }

    pub(super) fn take(&mut self) -> anyhow::Result<u16> {
        iter::from_fn(|| self.0.pop())
            .find(|&port| TcpListener::bind(loopback(port)).is_ok())
            .context("not enough free ports on loopback")
    }

    /// The address for an optional listener.
    pub(super) fn address_if(&mut self, listens: bool) -> anyhow::Result<Option<SocketAddr>> {
        listens.then(|| self.take().map(loopback)).transpose()
    }
}

/// Whether this process's slot owns the resource with this number. No two slots own the same one.
#[must_use]
pub fn slot_owns(number: u16) -> bool {
    number % SLOTS == slot()
}

#[expect(clippy::disallowed_methods, reason = "the test runner sets it")]
fn slot() -> u16 {
    let given = std::env::var("NEXTEST_TEST_GROUP_SLOT").unwrap_or_default();
    given.parse().unwrap_or(0) % SLOTS
}
