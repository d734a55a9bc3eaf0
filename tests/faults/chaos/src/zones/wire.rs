//! Carries IP packets between the devices of the hosts, as the [`Lines`] decide. It needs no `netem` in the kernel.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{Read as _, Write as _},
    net::Ipv4Addr,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use quorate_link::{Env, TaskHandle};
use tokio::{
    io::{Interest, unix::AsyncFd},
    sync::Notify,
};

use super::{
    condition::Condition,
    hosts::{self, Hosts},
    lines::{Lines, PacketCounts},
};
use crate::links::Endpoint;

/// The MTU of the devices.
const PACKET_BYTES_MAX: usize = 1_500;

/// The network between the hosts. Dropping it cuts all lines.
pub(super) struct Wire {
    shared: Arc<Shared>,
    tasks: Vec<TaskHandle>,
}

struct Shared {
    env: Env,
    devices: BTreeMap<Endpoint, AsyncFd<File>>,
    state: Mutex<State>,
    has_new_packet: Notify,
}

struct State {
    lines: Lines,
    /// By arrival and then by number, which keeps the order of a route. The windows of TCP bound it.
    under_way: BTreeMap<(Duration, u64), (Endpoint, Vec<u8>)>,
    packets: u64,
}

impl Wire {
    /// Connects the hosts with sound lines.
    pub(super) fn connect(hosts: &Hosts, env: &Env, seed: u64) -> anyhow::Result<Self> {
        let mut devices = BTreeMap::new();
        for host in hosts::endpoints() {
            #[expect(
                deprecated,
                reason = "sound for a `File`, which owns its descriptor; the successor is unsafe"
            )]
            let device = AsyncFd::with_interest(hosts.device(host)?, Interest::READABLE)?;
            devices.insert(host, device);
        }
        let shared = Arc::new(Shared {
            env: env.clone(),
            devices,
            state: Mutex::new(State {
                lines: Lines::new(seed),
                under_way: BTreeMap::new(),
                packets: 0,
            }),
            has_new_packet: Notify::new(),
        });
        let mut tasks = vec![env.spawn("deliver", shared.clone().deliver())];
        tasks.extend(
            hosts::endpoints().map(|host| env.spawn("collect", shared.clone().collect(host))),
        );
        Ok(Self { shared, tasks })
    }

    /// See [`Lines::set`].
    pub(super) fn set(&self, condition: Condition) -> PacketCounts {
        self.shared.state.lock().lines.set(condition)
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.tasks.iter().for_each(TaskHandle::abort);
    }
}

impl Shared {
    /// Takes the packets that a host sends.
    async fn collect(self: Arc<Self>, from: Endpoint) {
        let (device, mut buffer) = (&self.devices[&from], [0; PACKET_BYTES_MAX]);
        loop {
            let read = device.async_io(Interest::READABLE, |mut device| device.read(&mut buffer));
            let bytes = read.await.expect("the device exists while it is open");
            self.send(from, &buffer[..bytes]);
        }
    }

    fn send(&self, from: Endpoint, packet: &[u8]) {
        let Some(to) = receiver(packet) else {
            return;
        };
        let mut state = self.state.lock();
        let now = self.env.monotonic();
        if let Some(arrival) = state.lines.carry(from, to, packet.len(), now) {
            state.packets += 1;
            let key = (arrival, state.packets);
            state.under_way.insert(key, (to, packet.to_vec()));
            self.has_new_packet.notify_one();
        }
    }

    /// Hands each packet to its host when it is due.
    async fn deliver(self: Arc<Self>) {
        loop {
            let next = self
                .state
                .lock()
                .under_way
                .first_key_value()
                .map(|((at, _), _)| *at);
            match next.map(|at| at.saturating_sub(self.env.monotonic())) {
                Some(Duration::ZERO) => self.deliver_first(),
                Some(wait) => {
                    let _is_due = self.env.timeout(wait, self.has_new_packet.notified()).await;
                }
                None => self.has_new_packet.notified().await,
            }
        }
    }

    fn deliver_first(&self) {
        let first = self.state.lock().under_way.pop_first();
        if let Some((_, (to, packet))) = first {
            // A host that has no room for a packet loses it.
            let _lost = self.devices[&to].get_ref().write(&packet);
        }
    }
}

/// The host to which an IPv4 packet is addressed. `None` for anything else, such as the router solicitations of IPv6.
fn receiver(packet: &[u8]) -> Option<Endpoint> {
    let header: &[u8; 20] = packet.first_chunk().filter(|header| header[0] >> 4 == 4)?;
    let [.., a, b, c, d] = *header;
    hosts::endpoints().find(|host| hosts::address(*host) == Ipv4Addr::new(a, b, c, d))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(version: u8, to: Ipv4Addr) -> Vec<u8> {
        [&[version << 4][..], &[0; 15], &to.octets(), b"data"].concat()
    }

    #[test]
    fn only_packets_for_a_host_are_carried() {
        for host in hosts::endpoints() {
            let to = hosts::address(host);
            assert_eq!(receiver(&packet(4, to)), Some(host));
            assert_eq!(receiver(&packet(6, to)), None);
            assert_eq!(receiver(&packet(4, to)[..19]), None);
        }
        assert_eq!(receiver(&packet(4, Ipv4Addr::new(192, 0, 2, 99))), None);
    }
}
