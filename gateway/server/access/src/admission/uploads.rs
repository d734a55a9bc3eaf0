//! Admits uploads of slips, and each of their slips. Both get only the time and the permits that customers leave.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

use super::{Admission, Caller, Permit};
use crate::{errors, limits};

/// The uploads and slips of one gateway.
pub(super) struct Uploads {
    streams: Arc<Semaphore>,
    slips: Arc<Semaphore>,
    /// Held by the slip that is next. It is fair, so it is also the queue. If many waited for permits after their turns, they would
    /// all begin at once.
    next: tokio::sync::Mutex<()>,
    /// When that slip arrived, by the monotonic clock.
    next_since: Mutex<Duration>,
}

/// The permits of a slip.
pub struct SlipPermit {
    _call: Permit,
    _under_way: OwnedSemaphorePermit,
}

impl Uploads {
    pub(super) fn new() -> Self {
        Self {
            streams: Arc::new(Semaphore::new(limits::SLIP_STREAMS_MAX)),
            slips: Arc::new(Semaphore::new(limits::SLIPS_UNDER_WAY_MAX)),
            next: tokio::sync::Mutex::default(),
            next_since: Mutex::default(),
        }
    }
}

impl Admission {
    /// Admits an upload of slips. While slips wait, a few uploads go on, instead of many that all time out.
    pub fn admit_slip_stream(&self) -> Result<OwnedSemaphorePermit, Status> {
        let (uploads, now) = (&self.uploads, self.env.monotonic());
        let has_room = uploads.next.try_lock().is_ok()
            || now <= *uploads.next_since.lock() + limits::SLIP_WAIT_MAX;
        if has_room && let Ok(permit) = uploads.streams.clone().try_acquire_owned() {
            return Ok(permit);
        }
        self.state().policy.reject_upload(self.env.monotonic());
        Err(errors::too_many(&self.env))
    }

    /// Admits a slip. It can wait as long as its upload does.
    pub async fn admit_slip(self: &Arc<Self>, caller: Caller) -> Result<SlipPermit, Status> {
        let (uploads, arrived_at) = (&self.uploads, self.env.monotonic());
        let _next = uploads.next.lock().await;
        *uploads.next_since.lock() = arrived_at;
        let interval = self
            .state()
            .policy
            .pressure
            .slip_interval(self.env.monotonic());
        if !interval.is_zero() {
            self.env.sleep(interval).await;
        }
        let under_way = uploads.slips.clone().acquire_owned().await.ok();
        // Permits do not bound its cost. A gateway that lacks processor time has free ones, because its customers wait unread.
        let class = caller.lane().class_of_reads();
        self.intake.turn(class, limits::READS_PER_SLIP).await;
        let permits = self.permit(caller, Duration::MAX).await.zip(under_way);
        let (call, under_way) = permits.ok_or_else(|| errors::too_many(&self.env))?;
        Ok(SlipPermit {
            _call: call,
            _under_way: under_way,
        })
    }

    /// The time for which a terminal should send no slips, if uploads are being rejected.
    pub(crate) fn upload_pause(&self) -> Option<Duration> {
        let (state, now) = (self.state(), self.env.monotonic());
        state.policy.upload_pause(now, || self.jitter())
    }
}
