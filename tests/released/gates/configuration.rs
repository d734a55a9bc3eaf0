//! The facts of the configuration files and the program file, found by offering the program one value after another.
//!
//! Its errors name the valid keys of a table, the values of an enumeration and the keys that are missing. No process
//! starts: the files that a sample names do not exist.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use anyhow::{Context as _, Result, bail};
use serde_json::{Map, Value, json};

use crate::{facts::Facts, program};

/// Each file, and a command that reads it.
const FILES: [(&str, &str); 9] = [
    ("archiver.toml", "archiver --config archiver.toml"),
    ("cluster.toml", "node --config reads-cluster.toml"),
    ("console.toml", "console --config console.toml"),
    ("context.toml", "admin status --context context.toml"),
    // If the file is accepted, the command stops because `--gateways` differs from it.
    ("demo/demo.toml", "demo --dir demo --gateways 49"),
    ("gateway.toml", "gateway --config gateway.toml"),
    ("inventory.toml", "init inventory.toml"),
    ("node.toml", "node --config node.toml"),
    ("program.yaml", "admin program validate program.yaml"),
];

/// No key or value has this name, or one that is similar enough to be suggested.
const UNKNOWN: &str = "qqqqqqqqqqqq";

/// The first of these that a key accepts becomes a fact: it shows the key's type, and the least number.
const SAMPLES: &str =
    r#"["text", "127.0.0.1:1", "2020-03-09T00:00:00Z", true, 0, 1, {"key": "text"}, "127.0.0.1"]"#;

/// For a number, so does the first of these.
const LARGE_NUMBERS: &str = "[9223372036854775807, 4294967295, 65535, 255]";

/// `released`: the recorded facts of all releases.
pub(crate) fn facts(released: &str) -> Result<Facts> {
    let released = Facts::parse(released);
    let directory = tempfile::tempdir()?;
    let directory = directory.path();
    fs::create_dir(directory.join("demo"))?;
    // Without it, `quorate demo` takes the directory for an unfinished one and empties it.
    fs::write(directory.join("demo/context.toml"), "")?;
    let node = include_str!("files/node-2.toml").replace("{node-2}", "1");
    fs::write(directory.join("reads-cluster.toml"), node)?;

    let mut facts = Facts::default();
    for (file, command) in FILES {
        let mut survey = Survey {
            directory,
            file,
            command,
            released: &released,
            facts: &mut facts,
        };
        survey.value(&[])?;
    }
    add_join_token(directory, &mut facts)?;
    Ok(facts)
}

/// A token is secret, so errors do not name its keys. One with all of them must be unpacked.
fn add_join_token(directory: &Path, facts: &mut Facts) -> Result<()> {
    const TOKEN: &str = include_str!("files/join-token.toml");
    let path = directory.join("token");
    fs::write(&path, TOKEN)?;
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
    let words = "node --join token --config joined/node.toml".split(' ');
    program::run(program::command(directory, words))?;
    if directory.join("joined/node.toml").exists() {
        facts.takes("join token", "files/join-token.toml");
    }
    Ok(())
}

/// One step from a value to a part of it.
#[derive(Clone)]
enum Step {
    /// With the required keys beside it, so that a key that is missing there is not taken for one that is missing below.
    Key(String, Map<String, Value>),
    Item,
    /// To the keys of a value that may also be a name. What they require is not required of a name.
    LongForm,
}

/// What the program says about a file.
enum Verdict {
    /// The types are right. The file may still be invalid for other reasons.
    Parsed,
    /// What is there has the right types, but this key is not there.
    Missing(String),
    /// Two keys are names of one setting.
    Duplicate,
    /// With the valid keys.
    UnknownKey(Vec<String>),
    /// With the valid values.
    UnknownValue(Vec<String>),
    Refused,
}

struct Survey<'a> {
    directory: &'a Path,
    file: &'a str,
    command: &'a str,
    released: &'a Facts,
    facts: &'a mut Facts,
}

impl Survey<'_> {
    /// Adds the facts of the value at `path` and of its parts. Returns a value that is accepted there.
    fn value(&mut self, path: &[Step]) -> Result<Value> {
        let subject = self.subject(path);
        self.facts.exists(&subject);
        match self.offer(path, json!({ UNKNOWN: 1 }))? {
            Verdict::UnknownKey(keys)
                if path.is_empty() || !self.accepts(path, json!("text"))? =>
            {
                return self.table(path, keys);
            }
            Verdict::UnknownKey(keys) => drop(self.table(&below(path, Step::LongForm), keys)?),
            Verdict::UnknownValue(names) => return self.enumeration(path, names),
            _ => {}
        }
        if self.accepts(path, json!([]))? {
            return Ok(json!([self.value(&below(path, Step::Item))?]));
        }
        for value in self.released.taken_by(&subject) {
            self.first_accepted(path, &format!("[{value}]"))?;
        }
        let sample = self.first_accepted(path, SAMPLES)?;
        let sample = sample.with_context(|| format!("add a sample that {subject} takes"))?;
        if sample.is_number() {
            self.first_accepted(path, LARGE_NUMBERS)?;
        }
        Ok(sample)
    }

    /// Adds the first value of a JSON list that is accepted as a fact, and returns it.
    fn first_accepted(&mut self, path: &[Step], values: &str) -> Result<Option<Value>> {
        for value in serde_json::from_str::<Vec<Value>>(values)? {
            if self.accepts(path, value.clone())? {
                self.facts.takes(&self.subject(path), &value);
                return Ok(Some(value));
            }
        }
        Ok(None)
    }

    fn table(&mut self, path: &[Step], mut keys: Vec<String>) -> Result<Value> {
        let mut required = Map::new();
        while let Verdict::Missing(key) = self.offer(path, required.clone().into())? {
            // Otherwise a table around this one lacks it.
            let Some(index) = keys.iter().position(|it| *it == key) else {
                break;
            };
            self.facts.requires(&self.subject(path), &key);
            let value = self.value(&below(
                path,
                Step::Key(keys.remove(index), required.clone()),
            ))?;
            required.insert(key, value);
        }
        for key in keys {
            let beside = self.required_beside(path, &key, &required)?;
            self.value(&below(path, Step::Key(key, beside)))?;
        }
        Ok(required.into())
    }

    /// The required keys of a table, without the one that `key` may be an alias of.
    fn required_beside(
        &self,
        path: &[Step],
        key: &str,
        required: &Map<String, Value>,
    ) -> Result<Map<String, Value>> {
        let mut beside = Map::new();
        for (name, value) in required {
            let pair = Map::from_iter([
                (name.clone(), value.clone()),
                (key.to_owned(), value.clone()),
            ]);
            if !matches!(self.offer(path, pair.into())?, Verdict::Duplicate) {
                beside.insert(name.clone(), value.clone());
            }
        }
        Ok(beside)
    }

    fn enumeration(&mut self, path: &[Step], names: Vec<String>) -> Result<Value> {
        let mut accepted = None;
        for name in names {
            accepted = Some(if self.accepts(path, json!(name))? {
                self.facts.takes(&self.subject(path), json!(name));
                json!(name)
            } else {
                let content = self.value(&below(path, Step::Key(name.clone(), Map::new())))?;
                json!({ name: content })
            });
        }
        accepted.with_context(|| format!("{} names no value", self.subject(path)))
    }

    fn accepts(&self, path: &[Step], value: Value) -> Result<bool> {
        let verdict = self.offer(path, value)?;
        Ok(matches!(verdict, Verdict::Parsed | Verdict::Missing(_)))
    }

    /// Lets the program read a file that has this value.
    fn offer(&self, path: &[Step], value: Value) -> Result<Verdict> {
        let document = path.iter().rfold(value, |inner, step| match step {
            Step::Key(key, beside) => {
                let mut table = beside.clone();
                table.insert(key.clone(), inner);
                table.into()
            }
            Step::Item => json!([inner]),
            Step::LongForm => inner,
        });
        // JSON is valid YAML.
        let text = if self.file.ends_with(".yaml") {
            document.to_string()
        } else {
            toml::to_string(&document)?
        };
        fs::write(self.directory.join(self.file), text)?;
        let words = self.command.split(' ').chain(["--output=json"]);
        let ended = program::run(program::command(self.directory, words))?;
        let Some(failure) = ended.failure() else {
            bail!("`{}` did not fail: {}", self.command, ended.stderr);
        };
        let message = failure["error"]["message"].as_str().unwrap_or_default();
        Ok(self.verdict(message))
    }

    fn verdict(&self, message: &str) -> Verdict {
        let mut quoted = message.split('`').skip(1).step_by(2).map(str::to_owned);
        // Only errors of the parser have a line number, and those in a program. Of these, a sample meets the time zone's first.
        let after_name = message.split(&format!("{}:", self.file)).nth(1);
        // Release B has serde's words.
        let says = |ours: &str, serdes: &str| message.contains(ours) || message.contains(serdes);
        if says("missing key", "missing field") {
            Verdict::Missing(quoted.next().unwrap_or_default())
        } else if says("duplicate key", "duplicate field") {
            Verdict::Duplicate
        } else if message.contains("unknown key") {
            Verdict::UnknownKey(quoted.skip(1).collect())
        } else if says("unknown value", "unknown variant") {
            // The names may be quoted.
            let list = message.split("expected ").nth(1).unwrap_or_default();
            let words = list.trim_start_matches("one of ").split([' ', ',', '`']);
            let names = words.filter(|word| !["", "or"].contains(word));
            Verdict::UnknownValue(names.map(str::to_owned).collect())
        } else if message.contains("is no IANA time zone") {
            Verdict::Parsed
        } else if after_name.is_some_and(|rest| rest.starts_with(|it: char| it.is_ascii_digit())) {
            Verdict::Refused
        } else {
            Verdict::Parsed
        }
    }

    /// As `gateway.toml .public.listen`.
    fn subject(&self, path: &[Step]) -> String {
        let steps = path.iter().map(|step| match step {
            Step::Key(key, _) => format!(".{key}"),
            Step::Item => "[]".to_owned(),
            Step::LongForm => "{}".to_owned(),
        });
        let subject = format!("{} {}", self.file, steps.collect::<String>());
        subject.trim_end().to_owned()
    }
}

fn below(path: &[Step], step: Step) -> Vec<Step> {
    [path, &[step]].concat()
}
