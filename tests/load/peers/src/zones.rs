//! The distance between zones: a proxy in front of each server that stores sales, which delays all bytes in both directions.
//!
//! The front and the other replicas reach such a server only through its proxy. So a sale crosses between zones twice, in every
//! system: from the front to the leader, and from there to a follower.

use std::{io, net::Ipv4Addr, os::fd::OwnedFd, path::Path, time::Duration};

use anyhow::ensure;
use rustix::{
    process::Signal,
    time::{
        ClockId, Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec,
        clock_gettime, timerfd_create, timerfd_settime,
    },
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, unix::AsyncFd},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::mpsc,
    task::JoinSet,
};

use crate::{
    generator::Round,
    servers::{Server, this_program},
};

/// From one zone to another and back.
pub(crate) const ROUND_TRIP: Duration = Duration::from_millis(2);

/// The subcommand that serves the proxies.
pub(crate) const COMMAND: &str = "zone-proxies";

const CHUNK_BYTES: usize = 64 << 10;

/// Chunks under way in one direction of a connection. No load comes near it, so it delays nothing further.
const CHUNKS_MAX: usize = 1024;

/// Starts a process that forwards `count` ports from `first` on to as many from `first_target` on.
pub(crate) fn start(
    directory: &Path,
    first: u16,
    first_target: u16,
    count: u16,
) -> anyhow::Result<Server> {
    let mut command = this_program(COMMAND, directory)?;
    command.arg(first.to_string());
    command.args((first_target..first_target + count).map(|port| port.to_string()));
    let mut server = Server::start(command, COMMAND, directory, Signal::KILL)?;
    server.await_port(first + count - 1)?;
    Ok(server)
}

/// Fails if sales were too fast to have crossed between zones twice.
pub(crate) fn verify(round: &Round) -> anyhow::Result<()> {
    let (measured, least) = (round.p50_ms, 2.0 * ROUND_TRIP.as_secs_f64() * 1e3);
    ensure!(
        measured >= least,
        "a sale took {measured:.1} ms, so it has bypassed a proxy"
    );
    Ok(())
}

/// Forwards the ports from `first` on to `targets`, until the process is killed.
pub(crate) async fn serve(first: u16, targets: &[u16]) -> anyhow::Result<()> {
    let mut proxies = JoinSet::new();
    for (port, &target) in (first..).zip(targets) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
        proxies.spawn(accept(listener, target));
    }
    while let Some(ended) = proxies.join_next().await {
        ended??;
    }
    Ok(())
}

async fn accept(listener: TcpListener, target: u16) -> io::Result<()> {
    loop {
        // An error closes the connection, and its ends report that.
        tokio::spawn(forward(listener.accept().await?.0, target));
    }
}

async fn forward(mut client: TcpStream, target: u16) -> io::Result<()> {
    let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, target)).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    tokio::try_join!(delay(from_client, to_server), delay(from_server, to_client)).map(drop)
}

/// Writes each chunk half a round trip after it has arrived. It reads on meanwhile, so the delays do not add up.
async fn delay(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> io::Result<()> {
    let one_way = Timespec::try_from(ROUND_TRIP / 2).map_err(io::Error::other)?;
    let (sent, mut under_way) = mpsc::channel(CHUNKS_MAX);
    let read = async move {
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let bytes = from.read(&mut buffer).await?;
            let due = clock_gettime(ClockId::Monotonic) + one_way;
            if bytes == 0 || sent.send((due, buffer[..bytes].to_vec())).await.is_err() {
                return Ok(());
            }
        }
    };
    let write = async {
        let timer = Timer::new()?;
        while let Some((due, chunk)) = under_way.recv().await {
            timer.sleep_until(due).await?;
            to.write_all(&chunk).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(drop)
}

/// A timer of the kernel. Tokio's timers round up to whole milliseconds, which would nearly double the delay.
struct Timer(AsyncFd<OwnedFd>);

impl Timer {
    fn new() -> io::Result<Self> {
        let timer = timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::NONBLOCK)?;
        // SAFETY: an `OwnedFd` keeps its descriptor open until it is dropped.
        Ok(Self(unsafe { AsyncFd::register(timer) }?))
    }

    async fn sleep_until(&self, due: Timespec) -> io::Result<()> {
        while clock_gettime(ClockId::Monotonic) < due {
            let once = Itimerspec {
                it_interval: Timespec::default(),
                it_value: due,
            };
            // This also resets the count of expirations, so it need not be read.
            timerfd_settime(self.0.get_ref(), TimerfdTimerFlags::ABSTIME, &once)?;
            self.0.readable().await?.clear_ready();
        }
        Ok(())
    }
}
