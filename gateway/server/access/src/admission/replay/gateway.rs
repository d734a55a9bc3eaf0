//! A gateway with the real [`Admission`] and its real intake. Only the sockets and the work of each step are models.

use std::{
    cell::{Cell, RefCell},
    future::poll_fn,
    iter::from_fn,
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use futures_util::{
    FutureExt as _, StreamExt as _,
    future::{Shared, join3},
    stream::{self, FuturesUnordered},
};
use quorate_link::{Env, intake::Inlet};
use quorate_proto::status::retry_after_of;
use tokio::sync::{Mutex, Notify, mpsc, oneshot};
use tonic::Status;

use super::cluster::Cluster;
use crate::{
    admission::{Admission, Caller, Kind},
    limits,
    overload::Lane,
};

/// Of the cost of a served call, the part that reading it takes. A rejection costs as much.
const READING_PERCENT: u32 = 76;
/// An upload sends so many slips before it is accepted, and reading each of them costs this part of a call.
const SLIPS_SENT_AHEAD: u32 = 8;
const SLIP_READING_PERCENT: u32 = 25;
/// The rest is spent in so many tasks before the shard decides, and in as many afterwards.
const STEPS: u32 = 2;
/// A TLS handshake costs as much as so many calls.
const CALLS_PER_HANDSHAKE: u32 = 3;

pub(super) struct Gateway {
    pub(super) admission: Arc<Admission>,
    process: usize,
    requests: mpsc::UnboundedSender<Task>,
    inbox: RefCell<mpsc::UnboundedReceiver<Task>>,
    /// The connections that wait for their handshake, oldest first. Sending opens one.
    backlog: RefCell<Vec<oneshot::Sender<()>>>,
    has_backlog: Notify,
}

/// A terminal's connection. It closes when the terminal drops it.
pub(super) struct Connection {
    pub(super) opened: Shared<oneshot::Receiver<()>>,
    pub(super) inlet: Inlet,
    is_deferrable: bool,
    /// When it was last read. A read takes all that has arrived.
    read_at: Mutex<Option<Duration>>,
}

/// A call, or an upload if its kind is that of slips.
pub(super) struct Request {
    pub(super) caller: Caller,
    pub(super) connection: Rc<Connection>,
    pub(super) holder: usize,
    /// `None`: it states no deadline.
    pub(super) timeout: Option<Duration>,
    /// The slips of its terminal. An upload subtracts those that are recorded.
    pub(super) slips: Rc<Cell<usize>>,
}

#[derive(Clone, Copy)]
pub(super) struct Answer {
    pub(super) is_served: bool,
    /// A pause if the call was served, and otherwise a retry-after delay.
    pub(super) delay: Duration,
    /// `None`: this kind of answer has none.
    pub(super) upload_pause: Option<Duration>,
}

enum Task {
    Handshake(oneshot::Sender<()>),
    Request(Request, oneshot::Sender<Answer>),
}

impl Gateway {
    pub(super) fn new(process: usize, env: &Env) -> Self {
        let (requests, inbox) = mpsc::unbounded_channel();
        Self {
            admission: Admission::new(env.clone()),
            process,
            requests,
            inbox: RefCell::new(inbox),
            backlog: RefCell::default(),
            has_backlog: Notify::new(),
        }
    }

    /// A new connection. One that `is_open` was made before the run, by a terminal of this lane.
    pub(super) fn connect(&self, is_deferrable: bool, open_for: Option<Lane>) -> Rc<Connection> {
        let (open, opened) = oneshot::channel();
        let connection = Connection {
            opened: opened.shared(),
            inlet: self.admission.intake.inlet(),
            is_deferrable,
            read_at: Mutex::default(),
        };
        if let Some(lane) = open_for {
            connection.identify(lane);
        } else {
            self.backlog.borrow_mut().push(open);
            self.has_backlog.notify_one();
        }
        Rc::new(connection)
    }

    /// The gateway reads the request even if its terminal gives up.
    pub(super) async fn send(&self, request: Request) -> Answer {
        let (answer, answered) = oneshot::channel();
        let _is_running = self.requests.send(Task::Request(request, answer));
        answered.await.expect("every request is answered")
    }

    /// Never returns.
    pub(super) async fn run(&self, cluster: &Cluster) {
        let rounds = (self.admission.intake).run_with(|| cluster.processors.round(self.process));
        let tasks = stream::poll_fn(|cx| self.inbox.borrow_mut().poll_recv(cx));
        let tasks = tasks.for_each_concurrent(None, async |task| match task {
            Task::Handshake(open) => {
                self.work(cluster, CALLS_PER_HANDSHAKE * 100).await;
                let _was_given_up = open.send(());
            }
            Task::Request(request, mut answer) => {
                let (caller, waited) = self.read(&request, cluster).await;
                let served = tokio::select! {
                    biased;
                    () = answer.closed() => return,
                    served = self.serve(&request, caller, waited, cluster) => served,
                };
                let _was_given_up = answer.send(served);
            }
        });
        join3(rounds, tasks, self.accept()).await;
    }

    /// Begins the handshakes of the newest connections, as the backlog of a listener does.
    async fn accept(&self) {
        let intake = &self.admission.intake;
        loop {
            for _ in 0..intake.handshake_turn().await {
                let newest = loop {
                    let newest =
                        from_fn(|| self.backlog.borrow_mut().pop()).find(|it| !it.is_closed());
                    intake.set_handshakes_waiting(self.backlog.borrow().len());
                    match newest {
                        Some(newest) => break newest,
                        None => self.has_backlog.notified().await,
                    }
                };
                let _is_running = self.requests.send(Task::Handshake(newest));
            }
        }
    }

    /// Returns the caller as the guard sees it, and how long its request was unread.
    async fn read(&self, request: &Request, cluster: &Cluster) -> (Caller, Duration) {
        let (connection, sent_at) = (&request.connection, cluster.env.monotonic());
        let mut read_at = connection.read_at.lock().await;
        if *read_at < Some(sent_at) {
            poll_fn(|cx| connection.inlet.poll_turn(1, cx)).await;
            *read_at = Some(cluster.env.monotonic());
        }
        drop(read_at);
        let waited = connection.inlet.waited();
        let slips = if request.caller.kind == Kind::Slip {
            request.slips.get()
        } else {
            0
        };
        self.work(
            cluster,
            READING_PERCENT + SLIP_READING_PERCENT * SLIPS_SENT_AHEAD.min(slips as u32),
        )
        .await;
        connection.identify(request.caller.class.into());
        let unread = waited.class;
        (
            Caller {
                unread,
                ..request.caller
            },
            waited.own,
        )
    }

    async fn serve(
        &self,
        request: &Request,
        caller: Caller,
        waited: Duration,
        cluster: &Cluster,
    ) -> Answer {
        let served = if caller.kind == Kind::Slip {
            self.upload(request, cluster).await
        } else {
            let time_left = request
                .timeout
                .unwrap_or(limits::CALL_TIMEOUT_DEFAULT)
                .saturating_sub(waited);
            self.call(request, caller, time_left, cluster).await
        };
        let ends_visit = caller.kind == Kind::Sale || served.is_err();
        Answer {
            is_served: served.is_ok(),
            delay: served
                .unwrap_or_else(|it| retry_after_of(&it).expect("a rejection has a delay")),
            upload_pause: ends_visit.then(|| self.admission.upload_pause().unwrap_or_default()),
        }
    }

    /// Returns the pause that the answer asks for.
    async fn call(
        &self,
        request: &Request,
        caller: Caller,
        time_left: Duration,
        cluster: &Cluster,
    ) -> Result<Duration, Status> {
        let permit = self.admission.admit(caller, time_left).await?;
        self.decide(request.holder, cluster).await;
        let pause = permit.pause().unwrap_or_default();
        permit.answered();
        if caller.kind == Kind::Check {
            request.connection.inlet.go_first();
        }
        Ok(pause)
    }

    async fn upload(&self, request: &Request, cluster: &Cluster) -> Result<Duration, Status> {
        let (caller, admission) = (request.caller, &self.admission);
        let _stream = admission.admit_slip_stream()?;
        // The keys of the device.
        self.decide(request.holder, cluster).await;
        let record = async |slip: usize, permit| {
            self.work(
                cluster,
                (limits::READS_PER_SLIP - 1) * 100 + READING_PERCENT,
            )
            .await;
            self.decide(request.holder + slip, cluster).await;
            request.slips.update(|it| it - 1);
            drop(permit);
        };
        let mut recording = FuturesUnordered::new();
        for slip in 0..request.slips.get() {
            let mut admitted = Box::pin(admission.admit_slip(caller));
            let permit = poll_fn(|cx| {
                while let std::task::Poll::Ready(Some(())) = recording.poll_next_unpin(cx) {}
                admitted.poll_unpin(cx)
            });
            let permit = permit.await?;
            recording.push(record(slip, permit));
        }
        recording.count().await;
        Ok(Duration::ZERO)
    }

    async fn decide(&self, holder: usize, cluster: &Cluster) {
        for step in 0..2 * STEPS {
            if step == STEPS {
                cluster.decide(holder).await;
            }
            self.work(cluster, (100 - READING_PERCENT) / (2 * STEPS))
                .await;
        }
    }

    /// Spends so many percent of the cost of a call.
    async fn work(&self, cluster: &Cluster, percent: u32) {
        let time = cluster.costs.call * percent / 100;
        cluster.processors.work(self.process, time).await;
    }
}

impl Connection {
    /// As the guard does with each call.
    fn identify(&self, lane: Lane) {
        if let Some(class) = lane.class_of_reads() {
            self.inlet.set_class(class);
            if self.is_deferrable {
                self.inlet.allow_deferral();
            }
        }
    }
}
