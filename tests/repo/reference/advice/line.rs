//! Compares the words of a command with the command tree.

use clap::{Arg, Command, error::ErrorKind};

use super::mentions::{self, Form, Mention};

/// Programs whose flags our messages name.
const OTHER_PROGRAMS: [&str; 2] = ["systemctl", "journalctl"];

/// Every command with the words that lead to it, the root first.
pub(super) struct Tree<'a>(Vec<(Vec<&'a str>, &'a Command)>);

impl<'a> Tree<'a> {
    /// `root` must be built, so that each command has the global flags.
    pub(super) fn new(root: &'a Command) -> Self {
        let mut all = vec![(Vec::new(), root)];
        let mut next = 0;
        while let Some((path, command)) = all.get(next).cloned() {
            let below = command
                .get_subcommands()
                .filter(|it| it.get_name() != "help");
            all.extend(below.map(|it| ([&path[..], &[it.get_name()]].concat(), it)));
            next += 1;
        }
        Self(all)
    }

    pub(super) fn all(&self) -> &[(Vec<&'a str>, &'a Command)] {
        &self.0
    }

    pub(super) fn check(&self, mention: &Mention) -> Result<(), String> {
        let mut results: Vec<_> = self.readings(mention).into_iter().map(|it| it.1).collect();
        if !results.iter().any(Result::is_ok) {
            return results.pop().unwrap_or(Ok(()));
        }
        if mention.form != Form::Line || mention.words.iter().any(|it| is_ellipsis(it)) {
            return Ok(());
        }
        let words = ["quorate"]
            .into_iter()
            .chain(mention.words.iter().map(|it| it.trim_matches(['"', '\''])));
        match self.0[0].1.clone().try_get_matches_from(words) {
            // Other errors are about values, which may be placeholders.
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::MissingRequiredArgument | ErrorKind::ArgumentConflict
                ) =>
            {
                let text = error.to_string();
                let cause = text.split("\n\n").next().unwrap_or_default();
                Err(cause.split_whitespace().collect::<Vec<_>>().join(" "))
            }
            _ => Ok(()),
        }
    }

    /// The commands that a mention can mean.
    pub(super) fn named_by(&self, mention: &Mention) -> Vec<&'a Command> {
        self.readings(mention).into_iter().map(|it| it.0).collect()
    }

    /// Checks words that begin with a flag: one of these commands, or one below it, must accept them.
    pub(super) fn check_flag(&self, named: &[&'a Command], words: &[String]) -> Result<(), String> {
        fn accepts(command: &Command, words: &[String], is_root: bool) -> bool {
            walk(command, words, false).1.is_ok()
                || !is_root
                    && command
                        .get_subcommands()
                        .any(|it| accepts(it, words, false))
        }
        let root = self.0[0].1;
        let mut commands = named.iter().chain([&root]);
        if commands.any(|it| accepts(it, words, std::ptr::eq(*it, root))) {
            return Ok(());
        }
        Err(format!(
            "no command that is named here has {}",
            words.join(" ")
        ))
    }

    /// The flags in a message that belong to no command that it names, without their dashes.
    pub(super) fn bare_flags(&self, text: &str) -> Vec<String> {
        let mentions = mentions::in_prose(text);
        let named: Vec<_> = mentions.iter().flat_map(|it| self.named_by(it)).collect();
        let (spans, outside) = mentions::split_spans(text);
        let spans = spans.into_iter().filter(|it| it.starts_with("--"));
        let parts = outside
            .lines()
            .filter(|line| !OTHER_PROGRAMS.iter().any(|it| line.contains(it)));
        let words = parts.chain(spans).flat_map(|it| it.split([' ', '(', '/']));
        let flags = words.filter_map(flag_of);
        let bare = flags.filter(|flag| !named.iter().any(|it| long(it, flag).is_some()));
        let is_conditional = |flag: &str| {
            let conditions = ["if the command has it", "if it has one"];
            conditions
                .iter()
                .any(|it| text.contains(&format!("--{flag} {it}")))
                && has_flag_below(self.0[0].1, flag)
        };
        bare.filter(|it| !is_conditional(it))
            .map(str::to_owned)
            .collect()
    }

    /// Each command that the words can mean, and whether it accepts them.
    fn readings(
        &self,
        Mention { form, words }: &Mention,
    ) -> Vec<(&'a Command, Result<(), String>)> {
        let root = self.0[0].1;
        match form {
            Form::Line | Form::Quoted => vec![walk(root, words, false)],
            Form::Prose if root.find_subcommand(&words[0]).is_some() => {
                vec![walk(root, words, true)]
            }
            Form::Short => {
                let has_flag = words.iter().any(|it| flag_of(it).is_some());
                let starts = self.0[1..].iter().filter(|it| it.1.get_name() == words[0]);
                let readings = starts.filter_map(|(_, start)| {
                    let (command, result) = walk(start, &words[1..], false);
                    // Many names of commands are also plain words.
                    let is_word = words.get(1).is_some_and(|it| {
                        it.chars().all(|it| it.is_ascii_lowercase() || it == '-')
                    });
                    (result.is_ok() || has_flag || start.has_subcommands() && is_word)
                        .then_some((command, result))
                });
                readings.collect()
            }
            Form::Prose | Form::Flag | Form::Foreign => Vec::new(),
        }
    }
}

/// The name of the long flag that a word begins with.
pub(super) fn flag_of(word: &str) -> Option<&str> {
    let name = word.strip_prefix("--")?;
    let name = name
        .split(|it: char| !(it.is_ascii_alphanumeric() || it == '-'))
        .next()?;
    name.starts_with(|it: char| it.is_ascii_lowercase())
        .then_some(name)
}

pub(super) fn long<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    let mut all = command.get_arguments();
    all.find(|it| {
        it.get_long() == Some(name) || it.get_all_aliases().is_some_and(|it| it.contains(&name))
    })
}

pub(super) fn has_flag_below(command: &Command, name: &str) -> bool {
    long(command, name).is_some() || command.get_subcommands().any(|it| has_flag_below(it, name))
}

/// Follows the words as far as they are right. In a sentence, the first word that does not fit ends the command.
fn walk<'a>(
    mut command: &'a Command,
    words: &[String],
    is_prose: bool,
) -> (&'a Command, Result<(), String>) {
    let mut positionals = 0;
    let mut words = words
        .iter()
        .map(|it| it.trim_matches(['[', ']']))
        .peekable();
    while let Some(written) = words.next() {
        let word = if is_prose {
            written.trim_end_matches(['.', ',', ':', '?'])
        } else {
            written
        };
        let name = command.get_bin_name().unwrap_or("quorate");
        let short = word
            .strip_prefix('-')
            .and_then(|it| it.parse::<char>().ok())
            .filter(char::is_ascii_alphabetic);
        let result = if is_ellipsis(word) {
            Ok(())
        } else if flag_of(word).is_some() || short.is_some() {
            let argument = match flag_of(word) {
                Some(flag) => long(command, flag),
                None => command.get_arguments().find(|it| it.get_short() == short),
            };
            match (argument, word.split_once('=')) {
                (None, _) => Err(format!("`{name}` has no flag {word}")),
                (Some(argument), Some((_, value))) => check_value(argument, value),
                (Some(argument), None) if argument.get_action().takes_values() => {
                    let value = words
                        .next_if(|it| flag_of(it).is_none())
                        .filter(|_| !is_prose);
                    value.map_or(Ok(()), |it| check_value(argument, it))
                }
                (Some(_), None) => Ok(()),
            }
        } else if word
            .split('|')
            .all(|it| command.find_subcommand(it).is_some())
        {
            let first = word
                .split('|')
                .next()
                .and_then(|it| command.find_subcommand(it));
            command = first.expect("it was just found");
            Ok(())
        } else if command.has_subcommands() && command.get_positionals().next().is_none() {
            if is_placeholder(word) {
                break;
            }
            Err(format!("`{name}` has no command `{word}`"))
        } else if is_prose {
            break;
        } else {
            let repeats = |it: &&Arg| it.get_num_args().is_some_and(|it| it.max_values() > 1);
            let argument = command.get_positionals().nth(positionals);
            positionals += 1;
            match argument.or(command.get_positionals().find(repeats)) {
                Some(argument) => check_value(argument, word),
                // A message's variable may hold flags.
                None if word.contains(['{', '$']) => Ok(()),
                None => Err(format!("`{name}` takes no argument `{word}`")),
            }
        };
        if result.is_err() || word != written {
            return (command, result);
        }
    }
    (command, Ok(()))
}

fn check_value(argument: &Arg, word: &str) -> Result<(), String> {
    let listed = argument.get_possible_values();
    // Some lists can be extended by a file.
    let parser = Command::new("value")
        .arg(Arg::new("value").value_parser(argument.get_value_parser().clone()));
    if word.contains('.') && parser.try_get_matches_from(["value", word]).is_ok() {
        return Ok(());
    }
    let mut values = word.trim_matches(['"', '\'']).split([',', '|']);
    if listed.is_empty()
        || is_placeholder(word)
        || values.all(|value| listed.iter().any(|it| it.matches(value, false)))
    {
        return Ok(());
    }
    Err(format!("`{word}` is not among the values of {argument}"))
}

fn is_placeholder(word: &str) -> bool {
    word.contains(['{', '<', '$', '*'])
        || is_ellipsis(word)
        || !word.contains(|it: char| it.is_ascii_lowercase() || it.is_ascii_digit())
}

fn is_ellipsis(word: &str) -> bool {
    matches!(word, "…" | "...")
}
