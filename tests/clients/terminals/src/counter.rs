//! One terminal: its disk, its adapter, and its link to the gateway.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use anyhow::Context as _;
use quorate_chaos::links::{Endpoint, Links, Quality};
use quorate_client::{
    Context, DeviceKey, TerminalIdentity,
    context::{ContextFile, TerminalEntry},
    key_file,
};
use quorate_proto::{ids::ProductId, program::Program};

use crate::{
    process::{Adapter, Process},
    protocol::{Answer, Command, Request},
    scenario::Link,
    stage::{CALL_TIME_MAX, Stage},
    wrong_clock::WrongClock,
};

/// How long a slow link holds the answers back. A till stops waiting earlier; a library gives up a silent connection after 4 s.
const SLOW_BY: Duration = Duration::from_millis(2_500);
/// The time between a decision and its answer, in which the power is cut.
const ANSWER_TAKES: Duration = Duration::from_millis(1_200);
/// For one command, such as the start of a browser on a busy machine.
const COMMAND_TIME_MAX: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

const TERMINAL: Endpoint = Endpoint::Other;
const GATEWAY: Endpoint = Endpoint::Gateway(1);

/// That of [`Link::Far`]. A slower one would make the scenarios long.
const FAR: Line = Line::new(300, 256);

/// A shop's line. Its bandwidth is for each direction.
#[derive(Clone, Copy)]
pub(crate) struct Line {
    pub(crate) round_trip_ms: u64,
    pub(crate) kbits: u64,
}

impl Line {
    pub(crate) const fn new(round_trip_ms: u64, kbits: u64) -> Self {
        Self {
            round_trip_ms,
            kbits,
        }
    }

    fn quality(self) -> Quality {
        Quality {
            delay: Duration::from_millis(self.round_trip_ms / 2),
            bytes_per_second: Some(self.kbits * 1000 / 8),
            is_access_line: true,
            ..Quality::default()
        }
    }
}

pub(crate) struct Counter {
    directory: PathBuf,
    identity: TerminalIdentity,
    program: Program,
    product: ProductId,
    adapter: Adapter,
    /// `None`: the terminal is lost.
    process: Option<Process>,
    links: Links,
    pub(crate) link: Link,
    /// What [`Link::Up`] means. On such a line, the terminal has its default time limits.
    line: Option<Line>,
    /// The link works, and the terminal has looked for a gateway since it last did not.
    pub(crate) has_recovered: bool,
    pub(crate) knows_suspension: bool,
    pub(crate) takes_request_ids: bool,
    pub(crate) clock: WrongClock,
    /// Where the terminal reaches the listeners for terminals and for tills, and where those were at first.
    relays: [SocketAddr; 2],
    first_listeners: [SocketAddr; 2],
}

impl Counter {
    /// Enrols a terminal and switches it on.
    pub(crate) fn install(
        stage: &Stage,
        adapter: &Adapter,
        (site, number): (&str, u8),
        (program, product): (&Program, ProductId),
        directory: PathBuf,
    ) -> anyhow::Result<Self> {
        let identity = TerminalIdentity {
            site: site.parse()?,
            device: format!("terminal-{number}").parse()?,
            key: DeviceKey::generate(stage.env()),
        };
        let code = stage.enrol(&identity)?;
        fs::create_dir_all(&directory)?;
        key_file::write_key(&directory.join("device.key"), &identity.key.seed())?;
        let (mut links, first_listeners) = (Links::new(stage.env().clone(), 0), stage.listeners()?);
        let mut relays = [SocketAddr::from((Ipv4Addr::LOCALHOST, 0)); 2];
        for (relay, listener) in relays.iter_mut().zip(first_listeners) {
            *relay = stage
                .runtime
                .block_on(links.lay(GATEWAY, *relay, listener))?;
        }
        let mut counter = Self {
            directory,
            identity,
            program: program.clone(),
            product,
            adapter: adapter.clone(),
            process: None,
            links,
            link: Link::Up,
            line: None,
            has_recovered: true,
            knows_suspension: false,
            takes_request_ids: false,
            clock: WrongClock::new(stage.now_ms(), 0),
            relays,
            first_listeners,
        };
        counter.switch_on(stage, Some(code))?;
        Ok(counter)
    }

    pub(crate) fn ask(&mut self, stage: &Stage, command: Command) -> anyhow::Result<Answer> {
        self.has_recovered |= self.link.works() && matches!(command, Command::HandIn);
        let is_late = self.link == Link::Slow && !matches!(command, Command::Look);
        if is_late {
            self.set_answers(|it| it.cut = true);
        }
        self.send(stage, command)?;
        let mut answer = None;
        if is_late {
            answer = self.process()?.receive(SLOW_BY)?;
            self.links.heal();
        }
        if answer.is_none() {
            answer = self.process()?.receive(COMMAND_TIME_MAX)?;
        }
        answer.context("the adapter does not answer")
    }

    /// Cuts the power as soon as `is_recorded`. Returns the answer if that has come first.
    pub(crate) fn ask_until_power_cut(
        &mut self,
        stage: &Stage,
        command: Command,
        is_recorded: impl Fn() -> anyhow::Result<bool>,
    ) -> anyhow::Result<Option<Answer>> {
        self.set_answers(|it| it.delay = ANSWER_TAKES);
        self.send(stage, command)?;
        let deadline = stage.env().monotonic() + COMMAND_TIME_MAX;
        let mut answer = None;
        while answer.is_none() && !is_recorded()? {
            anyhow::ensure!(
                stage.env().monotonic() < deadline,
                "the adapter does not answer"
            );
            answer = self.process()?.receive(POLL_INTERVAL)?;
        }
        self.lose();
        self.links.heal();
        self.switch_on(stage, None)?;
        Ok(answer)
    }

    pub(crate) fn move_to(&mut self, line: Line) {
        self.line = Some(line);
        self.set_link(Link::Up);
    }

    pub(crate) fn set_link(&mut self, link: Link) {
        // What a deaf link has held back is lost.
        if self.link == Link::Deaf || link == Link::Down {
            self.links.break_all();
        }
        self.link = link;
        self.has_recovered &= link.works();
        let mut quality = Quality::default();
        match link {
            Link::Up => quality = self.line.map_or(quality, Line::quality),
            Link::Far => quality = FAR.quality(),
            Link::Slow | Link::Deaf => {}
            Link::Silent => {
                self.links.forget_all();
                quality.cut = true;
            }
            Link::Down => quality.breaks = 1000,
        }
        self.links.set(TERMINAL, GATEWAY, quality);
        quality.cut |= link == Link::Deaf;
        self.links.set(GATEWAY, TERMINAL, quality);
    }

    pub(crate) fn cut_power(&mut self, stage: &Stage) -> anyhow::Result<()> {
        self.lose();
        self.switch_on(stage, None)
    }

    pub(crate) fn lose(&mut self) {
        self.process = None;
        self.links.break_all();
    }

    pub(crate) const fn is_lost(&self) -> bool {
        self.process.is_none()
    }

    pub(crate) fn switch_off(self) {
        self.process.into_iter().for_each(Process::end);
    }

    /// The cluster may have been replaced since the last start.
    fn switch_on(&mut self, stage: &Stage, code: Option<String>) -> anyhow::Result<()> {
        for (first, now) in self.first_listeners.into_iter().zip(stage.listeners()?) {
            self.links.redirect(first, now);
        }
        let program = self.program.id().to_string();
        let file = ContextFile {
            gateways: vec![self.relays[0].to_string()],
            ca: "ca.pem".into(),
            program: program.clone(),
            time_zone: self.program.time_zone().to_owned(),
            id_scheme: self
                .program
                .id_scheme_names()
                .next()
                .context("no scheme")?
                .to_owned(),
            terminal: Some(TerminalEntry {
                site: self.identity.site.to_string(),
                device: self.identity.device.to_string(),
                key: "device.key".into(),
                ..TerminalEntry::default()
            }),
            ..ContextFile::default()
        };
        let (context, ca) = (
            self.directory.join("context.toml"),
            self.directory.join("ca.pem"),
        );
        fs::write(&context, toml::to_string(&file)?)?;
        fs::write(ca, Context::read(stage.context())?.ca_pem()?)?;
        let log = self.directory.with_extension("log");
        self.process = Some(Process::start(&self.adapter, &log)?);
        let open = Command::Open {
            directory: self.directory.clone(),
            context,
            page: format!("http://localhost:{}", self.relays[1].port()),
            code,
            program,
            product: self.product.to_string(),
        };
        self.takes_request_ids = self.ask(stage, open)?.takes_request_ids;
        Ok(())
    }

    fn send(&mut self, stage: &Stage, command: Command) -> anyhow::Result<()> {
        let timeout = match self.link {
            Link::Up | Link::Far | Link::Slow => CALL_TIME_MAX,
            // Long enough for the request to arrive.
            Link::Deaf => Duration::from_millis(800),
            Link::Down | Link::Silent => Duration::from_millis(300),
        };
        let timeout_ms = self.line.is_none().then_some(timeout.as_millis() as u64);
        let clock_ahead_ms = stage.clock_ahead_ms + self.clock.error_ms;
        self.process()?.send(&Request {
            clock_ahead_ms,
            skipped_ms: stage.clock_ahead_ms,
            timeout_ms,
            command,
        })
    }

    fn process(&mut self) -> anyhow::Result<&mut Process> {
        self.process.as_mut().context("the terminal is lost")
    }

    fn set_answers(&self, change: impl FnOnce(&mut Quality)) {
        let mut quality = Quality::default();
        change(&mut quality);
        self.links.set(GATEWAY, TERMINAL, quality);
    }
}
