//! The limit: the least work with which a sale is synced in two of three copies.
//!
//! Three processes write the sales to a file, sync it, and count them in a hash map. The first one leads for ever. There are no
//! elections, no recovery and no TLS between them, and the file is overwritten when it is full.

use std::{
    collections::HashMap,
    fs::File,
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream},
    os::unix::fs::FileExt as _,
    path::Path,
    thread,
};

use anyhow::Context as _;
use rustix::process::Signal;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::tcp::{OwnedReadHalf, OwnedWriteHalf},
    sync::{mpsc, oneshot},
};

use super::{Backend, HashedSale};
use crate::{
    sale::{LIMIT, SITES},
    servers::{Server, free_ports, this_program},
};

/// The citizen, the request id, the site, and whether it is a check.
const RECORD_BYTES: usize = 16 + 16 + 4 + 1;
type Record = [u8; RECORD_BYTES];

/// Most records of one write.
const BATCH_RECORDS_MAX: usize = 4096;

/// The file is filled in advance, so that a sync writes no metadata.
const FILE_BYTES: u64 = 8 << 20;
const PAGE_BYTES: usize = 4096;

type Answer = oneshot::Sender<bool>;

/// The front's connection to the leader.
pub(crate) struct Log(mpsc::UnboundedSender<(Record, Answer)>);

impl Backend for Log {
    type Servers = Vec<Server>;

    const COMMAND: &str = "log-front";

    async fn start(directory: &Path) -> anyhow::Result<(Vec<Server>, u16)> {
        let leader = free_ports(&[0, 1, 2])?;
        let mut servers = Vec::new();
        // Each process listens on the first port, and sends to the others.
        for ports in [
            &[leader + 1][..],
            &[leader + 2],
            &[leader, leader + 1, leader + 2],
        ] {
            let mut command = this_program("replica", directory)?;
            command.args(ports.iter().map(u16::to_string));
            let name = format!("replica-{}", ports[0]);
            let mut server = Server::start(command, &name, directory, Signal::KILL)?;
            // A replica accepts only one connection, so its port cannot be probed.
            server.await_ready(|| directory.join(ports[0].to_string()).exists())?;
            servers.push(server);
        }
        Ok((servers, leader))
    }

    async fn connect(port: u16) -> anyhow::Result<Self> {
        let leader = tokio::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
        leader.set_nodelay(true)?;
        let (verdicts, records) = leader.into_split();
        let (sales, queued) = mpsc::unbounded_channel();
        let (sent, unanswered) = mpsc::unbounded_channel();
        // If either fails, so do all sales.
        tokio::spawn(send(queued, records, sent));
        tokio::spawn(answer(verdicts, unanswered));
        Ok(Self(sales))
    }

    async fn decide(&self, sale: HashedSale) -> anyhow::Result<bool> {
        let mut record = [u8::from(sale.is_check); RECORD_BYTES];
        record[..16].copy_from_slice(&sale.citizen);
        record[16..32].copy_from_slice(sale.request.as_bytes());
        record[32..36].copy_from_slice(&sale.site.to_be_bytes());
        let (answer, verdict) = oneshot::channel();
        self.0.send((record, answer))?;
        verdict.await.context("the leader has gone")
    }
}

/// Sends all queued sales with one write.
async fn send(
    mut queued: mpsc::UnboundedReceiver<(Record, Answer)>,
    mut leader: OwnedWriteHalf,
    sent: mpsc::UnboundedSender<Vec<Answer>>,
) -> anyhow::Result<()> {
    let mut batch = Vec::new();
    while queued.recv_many(&mut batch, BATCH_RECORDS_MAX).await > 0 {
        let (records, answers): (Vec<_>, _) = batch.drain(..).unzip();
        sent.send(answers)?;
        leader.write_all(records.as_flattened()).await?;
    }
    Ok(())
}

/// The leader answers each sale with one byte, in their order.
async fn answer(
    leader: OwnedReadHalf,
    mut unanswered: mpsc::UnboundedReceiver<Vec<Answer>>,
) -> io::Result<()> {
    let mut leader = BufReader::new(leader);
    while let Some(answers) = unanswered.recv().await {
        for answer in answers {
            let _has_gone = answer.send(leader.read_u8().await? == 1);
        }
    }
    Ok(())
}

/// Runs a replica until the process is killed. The leader is the one with followers; it waits for the first of them.
pub(crate) fn replicate(directory: &Path, port: u16, followers: &[u16]) -> io::Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
    let mut file = Ring::create(&directory.join(port.to_string()))?;
    let mut followers = followers
        .iter()
        .map(|port| TcpStream::connect((Ipv4Addr::LOCALHOST, *port)))
        .collect::<io::Result<Vec<_>>>()?;
    let (mut source, _) = listener.accept()?;
    for stream in followers.iter().chain([&source]) {
        stream.set_nodelay(true)?;
    }
    for follower in followers.iter().skip(1) {
        let mut answers = follower.try_clone()?;
        thread::spawn(move || io::copy(&mut answers, &mut io::sink()));
    }
    let (mut counts, mut buffer) = (Counts::new(), vec![0; BATCH_RECORDS_MAX * RECORD_BYTES]);
    loop {
        let length = source.read(&mut buffer)?;
        if length == 0 {
            return Ok(());
        }
        let whole = length.next_multiple_of(RECORD_BYTES);
        source.read_exact(&mut buffer[length..whole])?;
        let batch = &buffer[..whole];
        for follower in &mut followers {
            follower.write_all(batch)?;
        }
        file.append(batch)?;
        let (records, _) = batch.as_chunks();
        let verdicts: Vec<u8> = records.iter().map(|it| counts.decide(it).into()).collect();
        if let Some(follower) = followers.first_mut() {
            follower.read_exact(&mut buffer[..verdicts.len()])?;
        }
        source.write_all(&verdicts)?;
    }
}

struct Ring {
    file: File,
    end: u64,
}

impl Ring {
    fn create(path: &Path) -> io::Result<Self> {
        let mut file = File::create(path)?;
        // Page by page: the kernel would write larger pieces back as a whole.
        for _ in 0..FILE_BYTES / PAGE_BYTES as u64 {
            file.write_all(&[0xff; PAGE_BYTES])?;
        }
        file.sync_all()?;
        Ok(Self { file, end: 0 })
    }

    /// Durable on return.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let length = bytes.len() as u64;
        let start = if self.end + length > FILE_BYTES {
            0
        } else {
            self.end
        };
        self.file.write_all_at(bytes, start)?;
        self.end = start + length;
        self.file.sync_data()
    }
}

struct Counts {
    /// The requests that were granted to each citizen.
    granted: HashMap<u128, [Option<u128>; LIMIT as usize]>,
    sold_by_site: Vec<u64>,
}

impl Counts {
    fn new() -> Self {
        Self {
            granted: HashMap::new(),
            sold_by_site: vec![0; SITES as usize],
        }
    }

    fn decide(&mut self, record: &Record) -> bool {
        let ([citizen, request], &[a, b, c, d, is_check]) = record.as_chunks() else {
            unreachable!("a record has two ids and five more bytes");
        };
        let requests = self
            .granted
            .entry(u128::from_be_bytes(*citizen))
            .or_default();
        let request = Some(u128::from_be_bytes(*request));
        if is_check == 1 {
            return requests.contains(&None);
        }
        if requests.contains(&request) {
            return true;
        }
        let Some(free) = requests.iter_mut().find(|it| it.is_none()) else {
            return false;
        };
        *free = request;
        self.sold_by_site[u32::from_be_bytes([a, b, c, d]) as usize] += 1;
        true
    }
}
