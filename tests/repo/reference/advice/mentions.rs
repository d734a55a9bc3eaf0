//! Finds what looks like a command or a flag in a text, and splits it into words.

use super::{items, line::flag_of};

/// How a command is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// After `quorate` in a code block: it must run as it is.
    Line,
    /// After `quorate` in backticks, or in a script: it may leave out what is required.
    Quoted,
    /// After `quorate` in a sentence: nothing marks its end.
    Prose,
    /// In backticks without `quorate`: the end of a command's name, or anything else.
    Short,
    /// A flag without a command, and its value if both are in backticks.
    Flag,
    /// A line of another program.
    Foreign,
}

impl Form {
    /// Whether the words begin at the root of the command tree.
    pub(super) fn is_whole(self) -> bool {
        matches!(self, Self::Line | Self::Quoted | Self::Prose)
    }
}

#[derive(Debug)]
pub(super) struct Mention {
    pub(super) form: Form,
    /// Without `quorate`. Never empty.
    pub(super) words: Vec<String>,
}

pub(super) fn in_file(path: &str, text: &str) -> Vec<Mention> {
    match path.rsplit_once('.').map_or("", |it| it.1) {
        "rs" => items::texts(text)
            .iter()
            .flat_map(|it| in_prose(it))
            .collect(),
        "md" => {
            let parts = text.split("```").enumerate();
            let parts = parts.map(|(at, part)| {
                if at % 2 == 0 {
                    in_prose(part)
                } else {
                    in_code(part, Form::Line, true)
                }
            });
            parts.flatten().collect()
        }
        _ => {
            let text = text
                .replace("\\`", "`")
                .replace("<code>", " `")
                .replace("</code>", "`");
            let only_advises = ["gateway/", "proto/", "deploy/monitoring/"]
                .iter()
                .any(|it| path.starts_with(it));
            in_code(
                &text,
                Form::Quoted,
                !only_advises || path.ends_with("package.json"),
            )
        }
    }
}

/// Sentences, with commands in backticks or without.
pub(super) fn in_prose(text: &str) -> Vec<Mention> {
    let (spans, rest) = split_spans(text);
    let spans = spans.into_iter().flat_map(|span| {
        let span = span.replace('\n', " ").replace("\\|", "|");
        let whole = after_name(&span).filter_map(|(_, rest)| mention(Form::Quoted, rest));
        let mut found: Vec<_> = whole.collect();
        if found.is_empty() {
            found.extend(mention(
                if span.starts_with("--") {
                    Form::Flag
                } else {
                    Form::Short
                },
                &span,
            ));
        }
        found
    });
    let unmarked = rest.lines().flat_map(|line| {
        let commands = after_name(line).filter_map(|(_, rest)| mention(Form::Prose, rest));
        let before = after_name(line).next().map_or(line, |it| it.0);
        let flags = before.split(' ').filter_map(flag_of);
        commands.chain(flags.filter_map(|it| mention(Form::Flag, &format!("--{it}"))))
    });
    spans.chain(unmarked).collect()
}

/// The texts in backticks, and all else with line breaks in their place.
pub(super) fn split_spans(text: &str) -> (Vec<&str>, String) {
    let (mut spans, mut outside, mut rest) = (Vec::new(), String::new(), text);
    while let Some((before, after)) = rest.split_once('`') {
        outside += before;
        // A script's own backticks need not come in pairs with those of its messages.
        let opens = !before.ends_with(char::is_alphanumeric)
            && after.starts_with(|it: char| !it.is_whitespace() && it != '`');
        rest = after;
        if let Some((span, after)) = after
            .split_once('`')
            .filter(|it| opens && it.0.lines().count() <= 2)
        {
            spans.push(span);
            rest = after;
        }
        outside.push('\n');
    }
    (spans, outside + rest)
}

/// Lines of a script, a configuration or a code block. Those that run `quorate` get the form `run`.
/// If it `runs_others`, the flags outside its comments are those of other programs.
fn in_code(text: &str, run: Form, runs_others: bool) -> Vec<Mention> {
    let (mut found, mut prose) = (Vec::new(), String::new());
    for line in text.replace("\\\n", " ").lines() {
        let (code, comment) = line.split_once(" # ").unwrap_or((line, ""));
        // A container's arguments.
        let listed = ["args: [", "command: ["]
            .iter()
            .find_map(|it| code.trim().strip_prefix(it));
        let listed = listed.filter(|it| !it.starts_with('-'));
        let listed = listed.map(|it| format!("quorate {}", it.replace([',', ']', '"'], " ")));
        let code = listed.as_deref().unwrap_or(code);
        let runs = after_name(code).filter(|(before, _)| starts_command(before));
        let runs: Vec<_> = runs.filter_map(|(_, rest)| mention(run, rest)).collect();
        if runs.is_empty() {
            let words = code.split(|it: char| it.is_whitespace() || "\"'(),|[]".contains(it));
            let flags: Vec<_> = words
                .filter(|it| it.starts_with("--") && !code.contains('`'))
                .collect();
            if runs_others && !code.trim_start().starts_with('#') {
                found.extend(mention(Form::Foreign, &flags.join(" ")));
            }
            prose += line.trim_start().trim_start_matches(['#', '/', '*']);
        } else {
            prose += comment;
        }
        prose.push('\n');
        found.extend(runs);
    }
    found.extend(in_prose(&prose));
    found
}

/// Whether a shell would run the word that follows.
fn starts_command(before: &str) -> bool {
    let last = before.split_whitespace().next_back().unwrap_or("$");
    let is_assignment = last
        .split_once('=')
        .is_some_and(|(name, _)| name.chars().all(|it| it.is_ascii_uppercase() || it == '_'));
    !before.contains('`')
        && (["$", "|", "&&", "sudo", "exec", "--"].contains(&last)
            || last.ends_with("$(")
            || last.ends_with('/')
            || is_assignment)
}

/// What precedes and follows each `quorate` that is a word of its own, or ends the path of the binary.
fn after_name(line: &str) -> impl Iterator<Item = (&str, &str)> {
    line.match_indices("quorate ").filter_map(|(at, name)| {
        let before = &line[..at];
        let is_binary = before.ends_with("bin/") || before.ends_with("release/");
        let is_part = before.ends_with(|it: char| it.is_alphanumeric() || "/-_.:=@".contains(it));
        // The user, the group, the namespace or the package.
        let previous = before.split_whitespace().next_back().unwrap_or_default();
        let is_value = previous.starts_with('-') && previous != "--" && previous != "-"
            || ["import", "from", "install", "upgrade"].contains(&previous);
        (is_binary || !is_part && !is_value).then(|| (before, &line[at + name.len()..]))
    })
}

/// Splits as a shell does, up to the end of the first command.
fn mention(form: Form, text: &str) -> Option<Mention> {
    let (mut words, mut word) = (Vec::new(), String::new());
    let mut closers = Vec::new();
    for char in text.chars().chain([' ']) {
        match char {
            _ if closers.last() == Some(&char) => drop(closers.pop()),
            '"' | '\'' if word.is_empty() || word.ends_with('=') => closers.push(char),
            '(' => closers.push(')'),
            '{' => closers.push('}'),
            _ if !closers.is_empty() => {}
            ' ' | ';' | ')' | '"' | '\'' => {
                let is_operator = ["|", "||", "&", "&&", "#", "<", "--"].contains(&&*word);
                if is_operator
                    || word.trim_start_matches(['2', '&']).starts_with('>')
                    || word.starts_with("<<")
                {
                    break;
                }
                words.extend((!word.is_empty()).then(|| std::mem::take(&mut word)));
                if char == ' ' {
                    continue;
                }
                break;
            }
            _ => {}
        }
        word.push(char);
    }
    (!words.is_empty()).then_some(Mention { form, words })
}
