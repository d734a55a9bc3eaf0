//! Uses a real cluster as a script says, and collects the facts of all that it answers.
//!
//! A command or request that fails does not end the tour: its facts are missing, and the comparison says which. The transcript
//! says why. A server that does not start, or an `until` that is never met, ends it with an error.

mod actions;
mod script;

use std::{collections::BTreeSet, fs, process::Command, thread, time::Instant};

use anyhow::{Context as _, Result, ensure};
use script::Step;
use serde_json::Value;

use super::{
    cluster::{self, Cluster, PATIENCE, POLL_INTERVAL},
    columns, command_line,
    facts::Facts,
    http::{self, Response},
    metrics, openapi,
    program::{self, Ended},
    shape::{self, Hints},
};

/// Headers that clients and caches act on.
const HEADERS: [&str; 4] = [
    "access-control-allow-origin",
    "allow",
    "cache-control",
    "etag",
];

/// Of the output of each step, in the transcript.
const CHARACTERS_SHOWN: usize = 300;

/// What a tour has seen.
#[derive(Default)]
pub(crate) struct Seen {
    pub(crate) json: Facts,
    pub(crate) exit_codes: Facts,
    pub(crate) columns: Facts,
    pub(crate) http: Facts,
    pub(crate) metrics: Facts,
    /// Commands in today's reference that have printed no result.
    pub(crate) commands_without_json: BTreeSet<String>,
}

/// Runs a script in `tour/`.
pub(crate) fn run(script: &str) -> Result<Seen> {
    let steps = script::parse(&fs::read_to_string(super::own_file("tour").join(script))?)?;
    let directory = tempfile::tempdir()?;
    let (_reserved, first_port) = cluster::reserve_ports()?;
    let commands = command_line::commands()?;
    let mut leaves = commands.clone();
    for (parent, _) in commands.iter().filter_map(|name| name.rsplit_once(' ')) {
        leaves.remove(parent);
    }
    let mut tour = Tour {
        cluster: Cluster::lay_out(directory.path(), "baseline", first_port)?,
        second_cluster: None,
        first_port,
        commands,
        seen: Seen {
            commands_without_json: leaves,
            ..Seen::default()
        },
    };
    for step in steps {
        println!("{}", step.line);
        tour.step(&step).with_context(|| step.line.clone())?;
    }
    Ok(tour.seen)
}

struct Tour {
    cluster: Cluster,
    second_cluster: Option<Cluster>,
    first_port: u16,
    /// Those of the reference. They name the facts of the JSON that they print.
    commands: BTreeSet<String>,
    seen: Seen,
}

impl Tour {
    fn step(&mut self, step: &Step) -> Result<()> {
        let text = self
            .cluster
            .fill(step.now.as_deref().unwrap_or(step.text()));
        let (kind, rest) = text.split_once(' ').context("a step has several words")?;
        if let Some(now) = &step.now {
            // The step no longer works as it is written. That is a break, even if all its other facts hold.
            let facts = match kind {
                "$" | "&" | "!" => &mut self.seen.exit_codes,
                "%" => &mut self.seen.columns,
                _ => &mut self.seen.http,
            };
            facts.requires(&step.line, now);
        }
        match kind {
            "$" => {
                let run = || program::run(command(&self.cluster, "json", rest));
                let ended = repeat(run, |ended| is_done(step, &printed(ended)))?;
                self.note_ended(step, rest, &ended);
                ensure_done(step, &printed(&ended))?;
            }
            "%" => self.note_columns(step, rest)?,
            "&" => {
                let (name, arguments) = rest.split_once(' ').context("a name and a command")?;
                let server = command(&self.cluster, "json", arguments);
                self.cluster.start(name, server)?;
                let line = first_line(&mut self.cluster, name)?;
                self.note_result(step, arguments, &line);
            }
            "!" => self.act(step, rest)?,
            method => self.request(step, method, rest)?,
        }
        Ok(())
    }

    /// Runs a command without `-o json`.
    fn note_columns(&mut self, step: &Step, text: &str) -> Result<()> {
        let (arguments, file) = text.split_once(" > ").unzip();
        let mut command = command(&self.cluster, "table", arguments.unwrap_or(text));
        let file = file.map(|name| self.cluster.directory.join(name));
        if let Some(file) = &file {
            command.stdout(fs::File::create(file)?);
        }
        let ended = program::run(command)?;
        let output = file.map_or(Ok(ended.stdout), fs::read_to_string)?;
        show(&format!("{:?} {output}{}", ended.code, ended.stderr));
        if text.contains("--format csv") {
            columns::add_csv(&mut self.seen.columns, &step.line, &output);
        } else {
            columns::add_tables(&mut self.seen.columns, &step.line, &output);
        }
        Ok(())
    }

    fn note_ended(&mut self, step: &Step, arguments: &str, ended: &Ended) {
        let Ended {
            code,
            stdout,
            stderr,
        } = ended;
        show(&format!("{code:?} {stdout}{stderr}"));
        self.note_exit(step, *code);
        if let Some(failure) = ended.failure() {
            shape::add(
                &mut self.seen.json,
                "a failure",
                &failure,
                &Hints::default(),
            );
            add_values(&mut self.seen.json, step, &failure);
        }
        self.note_result(step, arguments, &printed(ended));
    }

    fn note_exit(&mut self, step: &Step, code: Option<i32>) {
        let fact = code.map_or("is killed".to_owned(), |code| format!("exits {code}"));
        if !step.ignores_exit_code {
            self.seen.exit_codes.add(&step.line, fact);
        }
    }

    fn note_result(&mut self, step: &Step, arguments: &str, result: &Value) {
        // The longest first.
        let mut commands = self.commands.iter().rev();
        let is_run =
            |command: &&String| format!("{arguments} ").starts_with(&format!("{command} "));
        let Some(command) = commands.find(is_run).filter(|_| !result.is_null()) else {
            return;
        };
        self.seen.commands_without_json.remove(command);
        shape::add(&mut self.seen.json, command, result, &step.hints);
        add_values(&mut self.seen.json, step, result);
        self.keep(step, |path| {
            shape::at(result, path).first().map(|it| plain(it))
        });
    }

    /// `rest`: the listener, the target, and perhaps a body.
    fn request(&mut self, step: &Step, method: &str, rest: &str) -> Result<()> {
        let (listener, rest) = rest.split_once(' ').context("a listener and a path")?;
        let (target, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let port = self.cluster.variables.get(listener);
        let port = port.context("there is no such listener")?.parse()?;
        let headers = step.headers.iter().map(|line| self.cluster.fill(line));
        let headers: Vec<String> = headers.collect();
        let send = || http::request(port, method, target, &headers, body);
        let response = repeat(send, |response| is_done(step, &response.document()))?;
        show(&format!("{} {}", response.status, response.body));

        let document = response.document();
        ensure_done(step, &document)?;
        self.note_response(step, &response, &document);
        self.keep(step, |path| {
            let header = response.headers.get(path).cloned();
            header.or_else(|| shape::at(&document, path).first().map(|it| plain(it)))
        });
        Ok(())
    }

    fn note_response(&mut self, step: &Step, response: &Response, document: &Value) {
        let (facts, line) = (&mut self.seen.http, &step.line);
        let (status, media_type) = (response.status, response.media_type());
        facts.add(line, format!("answers {status} {media_type}").trim_end());
        for text in &step.texts {
            let verb = if response.body.contains(text) {
                "has"
            } else {
                "lacks"
            };
            facts.add(line, format!("{verb} {text}"));
        }
        add_values(facts, step, document);
        if media_type == "text/csv" {
            columns::add_csv(facts, line, &response.body);
        }

        // Requests that differ only in their parameters share the facts of their answers.
        let route = step.text().split('?').next().unwrap_or_default();
        let answer = format!("{route} {status} {media_type}");
        let answer = answer.trim_end();
        for header in HEADERS
            .iter()
            .filter(|it| response.headers.contains_key(**it))
        {
            facts.add(answer, format!("header {header}"));
        }
        if document.get("openapi").is_some() {
            openapi::add(facts, document);
        } else if media_type == "application/openmetrics-text" {
            metrics::add_served(&mut self.seen.metrics, &response.body);
        } else if !document.is_string() {
            shape::add(facts, answer, document, &step.hints);
        }
    }

    /// A value that is not found gives no usable variable, so that the steps that need it fail.
    fn keep(&mut self, step: &Step, find: impl Fn(&str) -> Option<String>) {
        for keep in &step.keep {
            let found = find(&keep.path).unwrap_or_default();
            self.cluster.variables.insert(keep.name.clone(), found);
        }
    }
}

/// A command in the directory of a cluster. Its arguments may name another context, or a shorter time limit.
fn command(cluster: &Cluster, output: &str, arguments: &str) -> Command {
    let common = [
        "--output",
        output,
        "--timeout=60s",
        "--context=context.toml",
    ];
    let words = common.into_iter().chain(arguments.split(' '));
    program::command(&cluster.directory, words)
}

/// `null` if it is not one JSON document.
fn printed(ended: &Ended) -> Value {
    ended.stdout.parse().unwrap_or_default()
}

fn first_line(cluster: &mut Cluster, name: &str) -> Result<Value> {
    let line = repeat(|| cluster.first_line(name), Option::is_some)?;
    line.with_context(|| format!("{name} does not get ready"))
}

/// Repeats until the result is done or patience is over, and returns the last one.
fn repeat<T>(mut attempt: impl FnMut() -> Result<T>, is_done: impl Fn(&T) -> bool) -> Result<T> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let result = attempt()?;
        if is_done(&result) || Instant::now() > deadline {
            return Ok(result);
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn is_done(step: &Step, document: &Value) -> bool {
    step.until.iter().all(|(path, wanted)| {
        let mut found = shape::at(document, path).into_iter();
        found.any(|value| wanted.as_ref().map_or(!value.is_null(), |it| it == value))
    })
}

/// Later steps rely on what a step waits for, so the tour ends without it.
fn ensure_done(step: &Step, document: &Value) -> Result<()> {
    let until = &step.until;
    ensure!(
        is_done(step, document),
        "the answer never had {until:?}: was a field removed or renamed?"
    );
    Ok(())
}

fn add_values(facts: &mut Facts, step: &Step, document: &Value) {
    for path in &step.values {
        for value in shape::at(document, path) {
            facts.add(&step.line, format!("{path} = {value}"));
        }
    }
}

/// A string without its quotes.
fn plain(value: &Value) -> String {
    value.as_str().map_or(value.to_string(), str::to_owned)
}

fn show(output: &str) {
    let shown: String = output.chars().take(CHARACTERS_SHOWN).collect();
    println!("    {}", shown.trim_end().replace('\n', " "));
}
