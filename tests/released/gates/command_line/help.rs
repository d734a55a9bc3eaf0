//! Reads what `quorate COMMAND -h` prints.

/// Entries are indented by at most this much, and the further lines of their descriptions by more.
const ENTRY_INDENT_MAX: usize = 6;

#[derive(Default)]
pub(super) struct Help {
    pub(super) commands: Vec<String>,
    /// Of the commands.
    pub(super) aliases: Vec<String>,
    /// Their names, without brackets.
    pub(super) positionals: Vec<String>,
    pub(super) flags: Vec<Flag>,
}

#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Flag {
    /// With its hyphens.
    pub(super) long: String,
    pub(super) short: Option<String>,
    pub(super) has_value: bool,
    /// Of the environment.
    pub(super) variable: Option<String>,
    /// `None` also if it is described in several words.
    pub(super) default: Option<String>,
    /// Empty if they are not listed.
    pub(super) values: Vec<String>,
}

impl Help {
    pub(super) fn parse(text: &str) -> Self {
        let mut help = Self::default();
        for (heading, entry) in entries(text) {
            let name = entry.split(' ').next().unwrap_or_default();
            let aliases = [note(&entry, "alias"), note(&entry, "aliases")].concat();
            if heading.starts_with("Commands") && name != "help" {
                help.commands.push(name.to_owned());
                help.aliases.extend(aliases);
            } else if heading == "Arguments:" {
                help.positionals.push(bare(name).to_owned());
            } else if let Some(flag) = Flag::parse(&entry) {
                let aliases = aliases.into_iter().filter(|name| name.starts_with("--"));
                help.flags.extend(aliases.map(|long| Flag {
                    long,
                    ..flag.clone()
                }));
                help.flags.push(flag);
            }
        }
        help
    }

    /// A flag's name, or the position of an argument that is called `<NAME>`. Scripts do not depend on that name.
    pub(super) fn argument(&self, name: &str) -> String {
        match self.positionals.iter().position(|it| it == bare(name)) {
            Some(index) => format!("argument {}", index + 1),
            None => name.to_owned(),
        }
    }
}

impl Flag {
    /// From `-o, --output <OUTPUT> Description [default: table] [possible values: table, json]`.
    fn parse(entry: &str) -> Option<Self> {
        let mut words = entry.split(' ').peekable();
        let short = words.next_if(|word| word.len() == 3 && word.starts_with('-'));
        let long = words.next().filter(|word| word.starts_with("--"))?;
        let variable = note(entry, "env").pop();
        let default = note(entry, "default");
        Some(Self {
            long: long.to_owned(),
            short: short.map(|short| short.trim_end_matches(',').to_owned()),
            has_value: words.next().is_some_and(|word| word.starts_with('<')),
            variable: variable.map(|name| name.trim_end_matches('=').to_owned()),
            default: Some(default.join(", ")).filter(|it| !it.is_empty() && !it.contains(' ')),
            values: note(entry, "possible values"),
        })
    }
}

/// Each entry as one line with single spaces, and the heading above it.
fn entries(text: &str) -> Vec<(&str, String)> {
    let (mut heading, mut entries) = ("", Vec::<(&str, String)>::new());
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        let words = line.split_whitespace().collect::<Vec<_>>().join(" ");
        match (line.len() - line.trim_start().len(), entries.last_mut()) {
            (0, _) => heading = line,
            (indent, Some((_, entry))) if indent > ENTRY_INDENT_MAX => {
                *entry += &format!(" {words}")
            }
            _ => entries.push((heading, words)),
        }
    }
    entries
}

/// The items of `[NAME: a, b]` in an entry.
fn note(entry: &str, name: &str) -> Vec<String> {
    let rest = entry.split_once(&format!("[{name}: "));
    let items = rest.and_then(|(_, rest)| rest.split(']').next());
    let items = items.into_iter().flat_map(|items| items.split(", "));
    items.map(str::to_owned).collect()
}

fn bare(name: &str) -> &str {
    name.trim_matches(['<', '>', '[', ']', '.'])
}
