//! One connection through a link: two flows, each with a reader that timestamps chunks and a writer that sends them
//! when they are due, so that a delay costs no throughput.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use rand::RngExt as _;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::{mpsc, watch},
};

use super::{Endpoint, Shared};

/// Size of a chunk.
const CHUNK_BYTES: usize = 16 << 10;
/// Chunks in transit in one direction: four megabytes, more than a TCP window.
const CHUNKS_MAX: usize = 256;

/// The two ends of a flow.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ends {
    pub(crate) from: Endpoint,
    pub(crate) to: Endpoint,
}

/// Why a flow ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// Its sender closed it, and the end was passed on.
    Closed,
    /// It is closed in this direction only.
    HalfClosed,
    /// It failed, and the connection is to be reset.
    Broken,
}

/// Resets a connection and drops the data in transit.
pub(crate) fn reset(stream: &TcpStream) {
    // Fails only on a closed socket.
    let _closed_before = stream.set_zero_linger();
}

/// Forwards both directions until they end.
pub(crate) async fn carry(shared: Arc<Shared>, ends: Ends, from: TcpStream, to: TcpStream) {
    for stream in [&from, &to] {
        // Disable Nagle's algorithm: only the rules may delay.
        let _refused = stream.set_nodelay(true);
    }
    let (from_read, from_write) = from.into_split();
    let (to_read, to_write) = to.into_split();
    let back = Ends {
        from: ends.to,
        to: ends.from,
    };
    let (cancel, cancelled) = watch::channel(false);
    let there = flow(&shared, ends, from_read, to_write, cancelled.clone());
    let and_back = flow(&shared, back, to_read, from_write, cancelled);
    let (mut there, mut and_back) = (Box::pin(there), Box::pin(and_back));
    let mut broken = shared.breaks();
    let first = tokio::select! {
        (end, write) = &mut there => (end, write, false),
        (end, write) = &mut and_back => (end, write, true),
        _ = broken.changed() => {
            shared.counters.lock().broken += 1;
            // Fails only if both flows have ended.
            let _ended = cancel.send(true);
            let ((_, one), (_, other)) = tokio::join!(there, and_back);
            return reset_halves(&one, &other);
        }
    };
    let (end, write, was_back) = first;
    let rest = async {
        if was_back {
            there.await
        } else {
            and_back.await
        }
    };
    if end == End::Broken {
        let _ended = cancel.send(true);
        let (_, other) = rest.await;
        return reset_halves(&write, &other);
    }
    let rest = tokio::select! {
        (end, other) = rest => Some((end, other)),
        _ = broken.changed() => None,
    };
    match rest {
        Some((End::Broken, other)) => reset_halves(&write, &other),
        Some(_) => {}
        None => {
            shared.counters.lock().broken += 1;
            reset(write.as_ref());
        }
    }
}

fn reset_halves(one: &OwnedWriteHalf, other: &OwnedWriteHalf) {
    reset(one.as_ref());
    reset(other.as_ref());
}

/// Forwards one direction. Returns the write half, so that the connection can be reset.
async fn flow(
    shared: &Arc<Shared>,
    ends: Ends,
    mut read: OwnedReadHalf,
    mut write: OwnedWriteHalf,
    mut cancelled: watch::Receiver<bool>,
) -> (End, OwnedWriteHalf) {
    let (queue, mut due) = mpsc::channel::<(Duration, Vec<u8>)>(CHUNKS_MAX);
    // Owns the queue, so that the writer ends when the reader does.
    let reader = async move {
        let mut chunk = vec![0; CHUNK_BYTES];
        let mut last_due = Duration::ZERO;
        loop {
            let count = match read.read(&mut chunk).await {
                Ok(0) => return End::Closed,
                Ok(count) => count,
                Err(_) => return End::Broken,
            };
            let quality = shared.quality(ends.from, ends.to);
            let jitter = quality.jitter.mul_f64(shared.random.lock().random());
            let wait = quality.delay + jitter;
            if !wait.is_zero() {
                shared.counters.lock().chunks_delayed += 1;
            }
            last_due = last_due.max(shared.env.monotonic() + wait);
            let chunk = chunk[..count].to_vec();
            if queue.send((last_due, chunk)).await.is_err() {
                return End::Broken;
            }
        }
    };
    let forgotten = || shared.forgotten.load(Ordering::Relaxed);
    let forgotten_before = forgotten();
    let writer = async {
        while let Some((at, chunk)) = due.recv().await {
            let early = at.saturating_sub(shared.env.monotonic());
            if !early.is_zero() {
                shared.env.sleep(early).await;
            }
            shared.until_open(ends.from, ends.to).await;
            if forgotten() != forgotten_before {
                continue;
            }
            match fate(shared, ends) {
                Fate::Arrives => {}
                Fate::HalfCloses => {
                    shared.counters.lock().half_closes += 1;
                    let _closed_before = write.shutdown().await;
                    return End::HalfClosed;
                }
                Fate::Resets => {
                    shared.counters.lock().resets += 1;
                    return End::Broken;
                }
            }
            let quality = shared.quality(ends.from, ends.to);
            if let Some(rate) = quality.bytes_per_second {
                let takes = Duration::from_secs_f64(chunk.len() as f64 / rate as f64);
                shared
                    .env
                    .sleep(if quality.is_access_line {
                        behind_others(shared, ends, takes)
                    } else {
                        takes
                    })
                    .await;
            }
            if write.write_all(&chunk).await.is_err() {
                return End::Broken;
            }
        }
        if forgotten() != forgotten_before {
            return End::Closed;
        }
        // The sender has closed its side: pass that on.
        match write.shutdown().await {
            Ok(()) => End::Closed,
            Err(_) => End::Broken,
        }
    };
    let both = async {
        let (mut reader, mut writer) = (Box::pin(reader), Box::pin(writer));
        tokio::select! {
            end = &mut writer => end,
            end = &mut reader => if end == End::Broken { end } else { writer.await },
        }
    };
    let end = tokio::select! {
        end = both => end,
        _ = cancelled.wait_for(|cancelled| *cancelled) => End::Broken,
    };
    (end, write)
}

/// Reserves an access line for this time. Returns how long it is until the end of that.
fn behind_others(shared: &Shared, ends: Ends, time: Duration) -> Duration {
    let (mut lines, now) = (shared.busy_until.lock(), shared.env.monotonic());
    let until = lines.entry((ends.from, ends.to)).or_default();
    *until = now.max(*until) + time;
    *until - now
}

enum Fate {
    Arrives,
    Resets,
    HalfCloses,
}

/// One break in four is a half close.
fn fate(shared: &Shared, ends: Ends) -> Fate {
    let breaks = shared.quality(ends.from, ends.to).breaks;
    if breaks == 0 {
        return Fate::Arrives;
    }
    let mut rng = shared.random.lock();
    let (drawn, how) = (rng.random_range(0..1000), rng.random_range(0..4));
    match (drawn < breaks, how) {
        (false, _) => Fate::Arrives,
        (true, 0) => Fate::HalfCloses,
        (true, _) => Fate::Resets,
    }
}
