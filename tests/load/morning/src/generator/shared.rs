//! What all terminals of a generator use: the cluster's addresses and keys, the clock, and the notes.

use std::{mem, sync::Arc};

use jiff::{Timestamp, civil::Date};
use parking_lot::Mutex;
use prost_reflect::DescriptorPool;
use quorate_link::{Env, SealingKey};
use quorate_workload::Holders;
use tokio::sync::{Semaphore, watch};

use super::slow_line;
use crate::{
    clock::Clock,
    messages::{Listeners, Notes, Part, SlipMode},
    mix,
};

/// Terminals that log in or hand in at once between measurements. More would overload the cluster again.
const UNTIMED_CALLS_MAX: usize = 192;

pub(super) struct Shared {
    pub(super) part: Part,
    pub(super) holders: Holders,
    pub(super) sealing_key: SealingKey,
    pub(super) contract: DescriptorPool,
    pub(super) slip_mode: watch::Sender<SlipMode>,
    /// Permits for calls between measurements.
    pub(super) untimed_calls: Semaphore,
    /// The permit to seal slips. More than one thread would take cores from the servers.
    pub(super) sealer: Semaphore,
    pub(super) notes: Arc<Mutex<Notes>>,
    pub(super) clock: Clock,
    pub(super) env: Env,
    /// The relays in front of the gateways.
    slow_listeners: Listeners,
}

impl Shared {
    pub(super) async fn new(part: Part) -> anyhow::Result<Self> {
        let (env, notes) = (Env::system(), Arc::default());
        Ok(Self {
            holders: part.ration.holders()?,
            sealing_key: SealingKey::from_public(part.sealing_key),
            contract: DescriptorPool::decode(quorate_proto::FILE_DESCRIPTOR_SET)?,
            slip_mode: watch::Sender::new(SlipMode::InRounds),
            untimed_calls: Semaphore::new(UNTIMED_CALLS_MAX),
            sealer: Semaphore::new(1),
            clock: Clock::starting_at(part.start_ms, &env),
            slow_listeners: Listeners {
                terminals: slow_line::relays(&part.listeners.terminals, &notes, &env).await?,
                tills: slow_line::relays(&part.listeners.tills, &notes, &env).await?,
            },
            part,
            notes,
            env,
        })
    }

    /// The addresses that this terminal dials.
    pub(super) fn listeners(&self, terminal: u32) -> Listeners {
        let all = if mix::has_slow_line(terminal) {
            &self.slow_listeners
        } else {
            &self.part.listeners
        };
        Listeners {
            terminals: mix::gateways(terminal, &all.terminals),
            tills: mix::gateways(terminal, &all.tills),
        }
    }

    /// Starts work that counts as unfinished until it ends. Its error is noted as a fault.
    pub(super) fn spawn(&self, work: impl Future<Output = anyhow::Result<()>> + Send + 'static) {
        let (notes, work) = (self.notes.clone(), Box::pin(work));
        notes.lock().unfinished += 1;
        self.env.spawn("terminal", async move {
            let fault = work.await.err().map(|error| format!("{error:#}"));
            let mut notes = notes.lock();
            notes.faults.extend(fault);
            notes.unfinished -= 1;
        });
    }

    pub(super) fn take_notes(&self) -> Notes {
        let mut notes = self.notes.lock();
        let taken = mem::take(&mut *notes);
        notes.unfinished = taken.unfinished;
        taken
    }

    pub(super) fn today(&self) -> anyhow::Result<Date> {
        let now = Timestamp::from_millisecond(self.env.unix_ms())?;
        Ok(self.holders.program().zone().to_datetime(now).date())
    }
}
