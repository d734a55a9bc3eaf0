//! Follows a verification to its end: shows its progress, saves it, and continues it when a gateway is lost.

mod progress_file;

use std::{mem, time::Duration};

use indicatif::ProgressBar;
use quorate_client::{AdminError, Operator, Verification};
use quorate_common::{context::CliContext, exit::Failure, ui::progress};
use quorate_proto::admin::{
    RunVerificationRequest, StockDifference, VerificationProgress, VerifyResponse,
    run_verification_response::Event,
};

pub use self::progress_file::ProgressFile;

/// Interruptions in a row, with no further shard compared, after which the command gives up.
const INTERRUPTIONS_MAX: u32 = 10;
const INTERRUPTION_PAUSE: Duration = Duration::from_secs(1);

/// The progress file is written at most this often.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

/// Where no bar is shown, a line is printed this often.
const LINE_INTERVAL: Duration = Duration::from_secs(30);

const STILL_COMPARING: &str =
    "still comparing: every replica reads all its rows, and those that are behind are waited for";

/// What a verification has found.
pub struct Found {
    /// The gateway's final report.
    pub result: VerifyResponse,
    /// Those that the result does not list.
    pub more_differences: Vec<StockDifference>,
}

struct Follower<'a> {
    context: &'a CliContext,
    file: Option<&'a ProgressFile>,
    /// The last complete series of parts.
    saved: Vec<RunVerificationRequest>,
    /// Whether the file lacks it.
    is_unwritten: bool,
    progress: VerificationProgress,
    bar: ProgressBar,
    /// These two by the monotonic clock.
    next_write_at: Duration,
    next_line_at: Duration,
}

/// Continues the verification in the file, or begins one.
pub async fn to_the_end(
    operator: &Operator,
    context: &CliContext,
    file: Option<&ProgressFile>,
) -> Result<Found, Failure> {
    let saved = file
        .map(ProgressFile::read)
        .transpose()?
        .unwrap_or_default();
    if !saved.is_empty() {
        context
            .output
            .print_progress("continuing the saved verification");
    }
    let mut follower = Follower {
        context,
        file,
        saved,
        is_unwritten: false,
        progress: VerificationProgress::default(),
        bar: progress::counter("comparing shards", 0, context.output),
        next_write_at: Duration::ZERO,
        next_line_at: context.env.monotonic() + progress::STALL_TIME,
    };
    let found = follower.follow(operator).await;
    follower.bar.finish_and_clear();
    found
}

impl Follower<'_> {
    async fn follow(&mut self, operator: &Operator) -> Result<Found, Failure> {
        let time_limit = self.context.full_read_time_limit();
        let (mut interruptions, mut furthest) = (0, 0);
        loop {
            let verification = operator.verification(&self.saved, time_limit).await?;
            let error = match self.read(verification).await? {
                Ok(found) => return Ok(found),
                Err(error) => error,
            };
            self.write()?;
            if self.progress.shards_compared > furthest {
                (interruptions, furthest) = (0, self.progress.shards_compared);
            }
            interruptions += 1;
            if matches!(error, AdminError::Rejected(_)) || interruptions == INTERRUPTIONS_MAX {
                return Err(self.failure(error));
            }
            self.print(&format!(
                "the verification was interrupted, and continues: {error}"
            ));
            self.context.env.sleep(INTERRUPTION_PAUSE).await;
        }
    }

    /// Reads one stream to its end. The inner error is that of the stream.
    async fn read(
        &mut self,
        mut verification: Verification,
    ) -> Result<Result<Found, AdminError>, Failure> {
        let (mut parts, mut more_differences) = (Vec::new(), Vec::new());
        loop {
            match verification.next().await {
                Ok(Event::Progress(progress)) => self.show(progress),
                Ok(Event::Saved(saved)) => {
                    parts.push(RunVerificationRequest { saved: saved.part });
                    if saved.last {
                        (self.saved, self.is_unwritten) = (mem::take(&mut parts), true);
                    }
                }
                Ok(Event::MoreDifferences(more)) => more_differences.extend(more.differences),
                Ok(Event::Result(result)) => {
                    return Ok(Ok(Found {
                        result,
                        more_differences,
                    }));
                }
                Err(error) => return Ok(Err(error)),
            }
            if self.context.env.monotonic() >= self.next_write_at {
                self.write()?;
            }
        }
    }

    fn show(&mut self, progress: VerificationProgress) {
        let why = &progress.restarted_because;
        if !why.is_empty() && *why != self.progress.restarted_because {
            self.print(&format!("starting again from the beginning: {why}"));
        }
        let (done, total) = (progress.shards_compared, progress.shards_total);
        self.bar.set_length(total.into());
        self.bar.set_position(done.into());
        let now = self.context.env.monotonic();
        if self.bar.is_hidden() && now >= self.next_line_at {
            self.print(&format!(
                "{STILL_COMPARING}; {done} of {total} shards are done"
            ));
            self.next_line_at = now + LINE_INTERVAL;
        }
        self.progress = progress;
    }

    fn write(&mut self) -> Result<(), Failure> {
        if let Some(file) = self.file.filter(|_| self.is_unwritten) {
            file.write(&self.saved)?;
            self.is_unwritten = false;
            self.next_write_at = self.context.env.monotonic() + WRITE_INTERVAL;
        }
        Ok(())
    }

    fn failure(&self, error: AdminError) -> Failure {
        let is_rejected = matches!(error, AdminError::Rejected(_));
        let failure = Failure::from(error);
        match self.file {
            Some(_) if is_rejected => failure.next("remove the progress file, or name another one"),
            Some(_) => failure.next("run the same command within an hour: it continues"),
            None => failure,
        }
    }

    fn print(&self, line: &str) {
        self.bar
            .suspend(|| self.context.output.print_progress(line));
    }
}
