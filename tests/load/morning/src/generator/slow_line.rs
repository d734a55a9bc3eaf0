//! Relays on loopback that delay every byte by half of a slow round trip. They lose nothing.

use std::{io, sync::Arc};

use futures_util::future::try_join;
use parking_lot::Mutex;
use quorate_link::Env;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::mpsc,
};

use crate::{messages::Notes, mix::SLOW_ROUND_TRIP};

const READ_BYTES_MAX: usize = 4096;

/// Starts a relay to each target, and returns their addresses.
pub(super) async fn relays(
    targets: &[String],
    notes: &Arc<Mutex<Notes>>,
    env: &Env,
) -> io::Result<Vec<String>> {
    let mut addresses = Vec::new();
    for target in targets {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        addresses.push(listener.local_addr()?.to_string());
        env.spawn(
            "slow-line",
            accept(listener, target.clone(), notes.clone(), env.clone()),
        );
    }
    Ok(addresses)
}

async fn accept(listener: TcpListener, target: String, notes: Arc<Mutex<Notes>>, env: Env) {
    loop {
        let terminal = match listener.accept().await {
            Ok((terminal, _)) => terminal,
            Err(error) => {
                return notes
                    .lock()
                    .faults
                    .push(format!("a relay has failed: {error}"));
            }
        };
        notes.lock().counts.relayed_connections += 1;
        let relayed = relay(terminal, target.clone(), env.clone());
        env.spawn("slow-connection", async {
            let _terminal_sees_it_closed = relayed.await;
        });
    }
}

async fn relay(mut terminal: TcpStream, target: String, env: Env) -> io::Result<()> {
    // On a real line, the gateway accepts after one and a half round trips, and the first bytes arrive at the same time.
    env.sleep(SLOW_ROUND_TRIP * 3 / 2).await;
    let mut first = Vec::with_capacity(READ_BYTES_MAX);
    terminal.read_buf(&mut first).await?;
    let mut gateway = TcpStream::connect(target).await?;
    terminal.set_nodelay(true)?;
    gateway.set_nodelay(true)?;
    gateway.write_all(&first).await?;
    let ((from_terminal, to_terminal), (from_gateway, to_gateway)) =
        (terminal.split(), gateway.split());
    try_join(
        delay(from_terminal, to_gateway, &env),
        delay(from_gateway, to_terminal, &env),
    )
    .await
    .map(drop)
}

/// Copies one direction. It reads on while earlier bytes wait, so that delays do not add up.
async fn delay(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, env: &Env) -> io::Result<()> {
    let (sent, mut in_flight) = mpsc::unbounded_channel();
    let read = async move {
        let mut buffer = vec![0; READ_BYTES_MAX];
        while let Ok(length @ 1..) = from.read(&mut buffer).await {
            let due = env.monotonic() + SLOW_ROUND_TRIP / 2;
            sent.send((due, buffer[..length].to_vec()))
                .map_err(io::Error::other)?;
        }
        Ok(())
    };
    let write = async {
        while let Some((due, bytes)) = in_flight.recv().await {
            env.sleep(due.saturating_sub(env.monotonic())).await;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    try_join(read, write).await.map(drop)
}
