//! Finds the messages that each command can print, and checks their bare flags against that command.
//!
//! The search starts at `main`, and follows names through the crates in `deploy`. In a `match` on subcommands, it takes only
//! the arm of its command. It knows no types of expressions: a method counts as called if its type is used anywhere on the way, and any
//! method of that name is called. So it can find more than runs. A message that no command reaches is reported too.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use clap::Command;
use proc_macro2::{Delimiter, TokenTree};

use super::{
    File, Finding,
    items::{self, Item, is},
    line::{self, Tree},
};

/// A crate and its modules, then an item, then a member of that.
type Path = Vec<String>;

/// The arms of subcommands around a use. Each has the variants of its pattern.
type Arms = Vec<Vec<Path>>;

#[derive(Debug)]
enum Use {
    Item(Path),
    Method(String),
    /// The file and the text of a string literal that may have a flag.
    Message(String, String),
}

/// An item before its names are resolved.
struct Source {
    file: String,
    module: Path,
    /// The type of its `impl`, as written.
    owner: Option<Path>,
    /// `None`: it belongs to its owner, as the methods of a trait do.
    name: Option<String>,
    tokens: Vec<TokenTree>,
}

#[derive(Default)]
struct Graph {
    /// Modules, and the items directly in them.
    defined: HashSet<Path>,
    /// For each module, its imports by name; `*` for those of a glob.
    imports: HashMap<Path, Vec<(String, Path)>>,
    /// The variants of each enum of subcommands, with the names of their commands.
    subcommands: HashMap<Path, BTreeMap<String, String>>,
    uses: HashMap<Path, Vec<(Arms, Use)>>,
}

/// A bare flag is wrong if a command that can print it lacks it, and always in the other crates, whose callers are unknown.
pub(super) fn bare_flags(tree: &Tree<'_>, files: &[File]) -> Vec<Finding> {
    let rust = files
        .iter()
        .filter(|it| it.0.ends_with(".rs") && !it.0.contains("/examples/"));
    let (ours, others): (Vec<_>, Vec<_>) = rust.partition(|it| module_of(&it.0).is_some());
    let mut findings = Vec::new();
    for (path, text) in others.into_iter().filter(|it| it.1.contains("--")) {
        let mut texts = items::texts(text);
        // Doc comments are not printed.
        texts.pop();
        for text in texts.iter().filter(|it| is_message(it)) {
            let flags = tree.bare_flags(text).into_iter();
            findings.extend(flags.map(|flag| {
                (
                    path.clone(),
                    format!("{text:?}: --{flag} needs the name of its command"),
                )
            }));
        }
    }

    let graph = Graph::new(&ours);
    let mut lacking = BTreeMap::<_, BTreeSet<String>>::new();
    let mut unreached: BTreeSet<_> = (graph.uses.values().flatten())
        .filter_map(|(_, used)| match used {
            Use::Message(file, text) if !tree.bare_flags(text).is_empty() => {
                Some((&**file, &**text))
            }
            _ => None,
        })
        .collect();
    let runnable = tree.all()[1..]
        .iter()
        .filter(|it| !it.1.is_subcommand_required_set());
    for (words, command) in runnable {
        for (file, text) in graph.messages(tree, words) {
            unreached.remove(&(file, text));
            let flags = tree.bare_flags(text).into_iter();
            for flag in flags.filter(|it| line::long(command, it).is_none()) {
                lacking
                    .entry((file, text, flag))
                    .or_default()
                    .insert(format!("`{}`", words.join(" ")));
            }
        }
    }
    // Otherwise a gap in the graph would hide its messages.
    findings.extend(unreached.into_iter().map(|(file, text)| {
        (
            file.to_owned(),
            format!("{text:?}: no command is known to print this"),
        )
    }));
    findings.extend(lacking.into_iter().map(|((file, text, flag), commands)| {
        let commands = Vec::from_iter(commands).join(", ");
        (
            file.to_owned(),
            format!("{text:?}: --{flag} is missing in {commands}"),
        )
    }));
    findings
}

/// A single word is an argument for a child process.
fn is_message(text: &str) -> bool {
    text.contains("--") && text.contains(' ')
}

/// `None`: the file is not part of the binary or of a library in `deploy/cli`.
fn module_of(path: &str) -> Option<Path> {
    let path = path.strip_prefix("deploy/")?.strip_suffix(".rs")?;
    let (folder, rest) = path.split_once("/src/")?;
    let name = folder.rsplit('/').next()?.replace('-', "_");
    let modules = rest
        .split('/')
        .filter(|it| !matches!(*it, "lib" | "main" | "mod"));
    Some(
        [format!("quorate_{name}")]
            .into_iter()
            .chain(modules.map(str::to_owned))
            .collect(),
    )
}

/// Whether it is a module, a function or a variable, and not a type or a constant.
fn is_lower_case(path: &[String]) -> bool {
    path.last()
        .is_some_and(|it| it.starts_with(char::is_lowercase))
}

fn join(path: &[String], name: &str) -> Path {
    [path, &[name.to_owned()]].concat()
}

impl Graph {
    fn new(files: &[&File]) -> Self {
        let (mut graph, mut sources) = (Self::default(), Vec::new());
        for (file, text) in files {
            let module = module_of(file).expect("the files are chosen by this");
            graph.declare(file, &module, items::of_file(text), &mut sources);
        }
        for source in sources {
            // An `impl` for a type of another crate counts as a part of its module.
            let owner = source
                .owner
                .as_ref()
                .and_then(|it| graph.resolve(&source.module, it, 0));
            let parent = owner.as_ref().unwrap_or(&source.module);
            let path = source
                .name
                .as_ref()
                .map_or_else(|| parent.clone(), |it| join(parent, it));
            let mut uses = Vec::new();
            graph.scan(
                &source,
                owner.as_ref(),
                &source.tokens,
                &Vec::new(),
                &mut uses,
            );
            graph.uses.entry(path).or_default().extend(uses);
        }
        graph
    }

    fn declare(&mut self, file: &str, module: &Path, all: Vec<Item>, sources: &mut Vec<Source>) {
        self.defined.insert(module.clone());
        for item in all {
            let Some((kind, rest)) = item.kind() else {
                continue;
            };
            let name = rest[0].to_string();
            let mut add = |owner, name, item: &Item, tokens: &[TokenTree]| {
                let attributes = item.attributes.iter().cloned().flatten();
                sources.push(Source {
                    file: file.to_owned(),
                    module: module.clone(),
                    owner,
                    name,
                    tokens: attributes.chain(tokens.iter().cloned()).collect(),
                });
            };
            match kind {
                "use" => imports(
                    rest,
                    Vec::new(),
                    self.imports.entry(module.clone()).or_default(),
                ),
                "mod" => self.declare(
                    file,
                    &join(module, &name),
                    items::of_block(item.body()),
                    sources,
                ),
                "impl" => {
                    let (owner, is_trait) = impl_of(rest);
                    for member in items::of_block(item.body()) {
                        let name = member
                            .kind()
                            .filter(|_| !is_trait)
                            .map(|it| it.1[0].to_string());
                        add(Some(owner.clone()), name, &member, &member.tokens);
                    }
                }
                "enum" => {
                    let mut commands = BTreeMap::new();
                    let has_commands = item.settings().contains("Subcommand");
                    for variant in items::variants(item.body()) {
                        let (own, settings) = (variant.tokens[0].to_string(), variant.settings());
                        // `?` makes a variant without naming it.
                        let is_named = !variant
                            .tokens
                            .iter()
                            .any(|it| it.to_string().contains("from"));
                        let is_apart = is_named && (has_commands || settings.contains("error("));
                        add(
                            Some(vec![name.clone()]),
                            is_apart.then(|| own.clone()),
                            &variant,
                            &variant.tokens[1..],
                        );
                        if has_commands && !settings.contains("flatten") {
                            commands.insert(own.clone(), command_name(&own, &settings));
                        }
                    }
                    if has_commands {
                        self.subcommands.insert(join(module, &name), commands);
                    }
                }
                _ => add(None, Some(name.clone()), &item, &rest[1..]),
            }
            if !matches!(kind, "use" | "impl") {
                self.defined.insert(join(module, &name));
            }
        }
    }

    /// What a path means in a module. `None`: a local variable, or something of another crate.
    fn resolve(&self, module: &[String], path: &[String], depth: u8) -> Option<Path> {
        let Some((first, rest)) = path.split_first() else {
            return Some(module.to_vec());
        };
        let own = join(module, first);
        let inside = |base: &[String]| {
            if is_lower_case(base) {
                self.resolve(base, rest, depth + 1)
            } else {
                Some([base, &rest[..rest.len().min(1)]].concat())
            }
        };
        match first.as_str() {
            // Globs can import each other.
            _ if depth > 12 => None,
            "crate" => inside(&module[..1]),
            "super" => inside(&module[..module.len() - 1]),
            "self" => inside(module),
            _ if self.defined.contains(&own) => inside(&own),
            _ if self.defined.contains(&path[..1]) => inside(&path[..1]),
            _ => self.imports.get(module)?.iter().find_map(|(name, target)| {
                let tail = match name.as_str() {
                    "*" => path,
                    name if name == first && target[0] != *first => rest,
                    _ => return None,
                };
                self.resolve(module, &[target, tail].concat(), depth + 4)
            }),
        }
    }

    fn scan(
        &self,
        source: &Source,
        owner: Option<&Path>,
        tokens: &[TokenTree],
        outer: &Arms,
        found: &mut Vec<(Arms, Use)>,
    ) {
        // The subcommands that were named since the last arm, and where the present arm's uses begin.
        let (mut pattern, mut first_use) = (Vec::new(), found.len());
        let (mut arms, mut at) = (outer.clone(), 0);
        while let Some(token) = tokens.get(at) {
            let follows = move |sign| at > 0 && is(&tokens[at - 1], sign);
            let mut ends_arm = is(token, ",");
            match token {
                TokenTree::Group(group) => {
                    let inner: Vec<_> = group.stream().into_iter().collect();
                    if !inner.first().is_some_and(|it| is(it, "doc")) {
                        self.scan(source, owner, &inner, &arms, found);
                    }
                    ends_arm = group.delimiter() == Delimiter::Brace && follows(">");
                }
                TokenTree::Literal(_) if at < 2 || !is(&tokens[at - 2], "doc") => {
                    let text = items::string(token).unwrap_or_default();
                    let captured = text
                        .split('{')
                        .skip(1)
                        .filter_map(|it| it.split(['}', ':']).next());
                    let constants = captured.filter(|it| it.starts_with(char::is_uppercase));
                    let constants = constants
                        .filter_map(|it| self.resolve(&source.module, &[it.to_owned()], 0));
                    found.extend(constants.map(|it| (arms.clone(), Use::Item(it))));
                    if is_message(&text) {
                        found.push((arms.clone(), Use::Message(source.file.clone(), text)));
                    }
                }
                TokenTree::Ident(name) if follows(".") && !(at > 1 && is(&tokens[at - 2], ".")) => {
                    let is_call = |it: &TokenTree| {
                        is(it, ":")
                            || matches!(it, TokenTree::Group(it) if it.delimiter() == Delimiter::Parenthesis)
                    };
                    if tokens.get(at + 1).is_some_and(is_call) {
                        found.push((arms.clone(), Use::Method(name.to_string())));
                    }
                }
                TokenTree::Ident(_) => {
                    let (path, length) = path_at(&tokens[at..]);
                    at += length - 1;
                    // A variable or a field may have the name of a function.
                    let is_variable = length == 1
                        && (follows("let")
                            || follows("&") && is_lower_case(&path)
                            || tokens.get(at + 1).is_some_and(|it| {
                                is(it, ":") || is(it, ".") && is_lower_case(&path)
                            }));
                    let resolved = match owner {
                        _ if is_variable => None,
                        Some(owner) if path[0] == "Self" => Some([owner, &path[1..]].concat()),
                        _ => self.resolve(&source.module, &path, 0),
                    };
                    let is_call = matches!(tokens.get(at + 1), Some(TokenTree::Group(it)) if it.delimiter() == Delimiter::Parenthesis);
                    let resolved = resolved.filter(|it| {
                        length > 1
                            || is_call
                            || !is_lower_case(it)
                            || !binds(&source.tokens, &path[0])
                    });
                    pattern.extend(resolved.clone().filter(|it| self.command_of(it).is_some()));
                    found.extend(resolved.map(|it| (arms.clone(), Use::Item(it))));
                }
                _ if is(token, ">") && follows("=") && !pattern.is_empty() => {
                    arms.push(std::mem::take(&mut pattern));
                    found[first_use..]
                        .iter_mut()
                        .for_each(|it| it.0.clone_from(&arms));
                }
                _ => {}
            }
            if ends_arm {
                (pattern, first_use, arms) = (Vec::new(), found.len(), outer.clone());
            }
            at += 1;
        }
    }

    /// The names of all commands of a variant's enum, and that of its own.
    fn command_of(&self, variant: &[String]) -> Option<(impl Iterator<Item = &String>, &String)> {
        let (name, owner) = variant.split_last()?;
        let all = self.subcommands.get(owner)?;
        Some((all.values(), all.get(name)?))
    }

    /// Whether the command with these words is parsed into this variant.
    fn is_chosen(&self, variant: &[String], tree: &Tree<'_>, words: &[&str]) -> bool {
        let mut parent: &Command = tree.all()[0].1;
        words.iter().any(|word| {
            let here = parent;
            parent = here.find_subcommand(word).expect("the words are a command");
            self.command_of(variant).is_some_and(|(mut all, own)| {
                own == word && all.all(|it| here.find_subcommand(it).is_some())
            })
        })
    }

    /// The file and the text of each message that the command with these words can print.
    fn messages(&self, tree: &Tree<'_>, words: &[&str]) -> BTreeSet<(&str, &str)> {
        let mut waiting = vec![vec!["quorate_cli".to_owned(), "main".to_owned()]];
        let (mut reached, mut methods) = (HashSet::<Path>::new(), HashSet::<&str>::new());
        let (mut types, mut messages) = (Vec::<Path>::new(), BTreeSet::new());
        while let Some(path) = waiting.pop() {
            let is_of_another =
                self.command_of(&path).is_some() && !self.is_chosen(&path, tree, words);
            if is_of_another || !reached.insert(path.clone()) {
                continue;
            }
            if !self.defined.contains(&path) {
                waiting.push(path[..path.len() - 1].to_vec());
            } else if !is_lower_case(&path) {
                waiting.extend(
                    methods
                        .iter()
                        .map(|it| join(&path, it))
                        .filter(|it| self.uses.contains_key(it)),
                );
                types.push(path.clone());
            }
            for (arms, used) in self.uses.get(&path).into_iter().flatten() {
                if !arms
                    .iter()
                    .all(|arm| arm.iter().any(|it| self.is_chosen(it, tree, words)))
                {
                    continue;
                }
                match used {
                    Use::Item(path) => waiting.push(path.clone()),
                    Use::Method(name) if methods.insert(name) => {
                        waiting.extend(
                            types
                                .iter()
                                .map(|it| join(it, name))
                                .filter(|it| self.uses.contains_key(it)),
                        );
                    }
                    Use::Method(_) => {}
                    Use::Message(file, text) => drop(messages.insert((&**file, &**text))),
                }
            }
        }
        messages
    }
}

/// Whether a `let` or a `for` among these tokens binds this name.
fn binds(tokens: &[TokenTree], name: &str) -> bool {
    fn names(token: &TokenTree, name: &str) -> bool {
        match token {
            TokenTree::Group(group) => group.stream().into_iter().any(|it| names(&it, name)),
            _ => is(token, name),
        }
    }
    tokens.iter().enumerate().any(|(at, token)| match token {
        _ if at > 0 && (is(&tokens[at - 1], "let") || is(&tokens[at - 1], "for")) => {
            names(token, name)
        }
        TokenTree::Group(group) => binds(&Vec::from_iter(group.stream()), name),
        _ => false,
    })
}

/// The path that these tokens begin with, and how many tokens it has.
fn path_at(tokens: &[TokenTree]) -> (Path, usize) {
    let (mut path, mut length) = (vec![tokens[0].to_string()], 1);
    while let [first, second, TokenTree::Ident(name), ..] = &tokens[length..]
        && is(first, ":")
        && is(second, ":")
    {
        path.push(name.to_string());
        length += 3;
    }
    (path, length)
}

/// Expands the tree of a `use`.
fn imports(tokens: &[TokenTree], prefix: Path, found: &mut Vec<(String, Path)>) {
    for part in tokens
        .split(|it| is(it, ",") || is(it, ";"))
        .filter(|it| !it.is_empty())
    {
        let names = part.iter().take_while(|it| !is(it, "as"));
        let names = names.filter(|it| matches!(it, TokenTree::Ident(name) if name != "self"));
        let path: Path = prefix
            .iter()
            .cloned()
            .chain(names.map(ToString::to_string))
            .collect();
        match &part[part.len() - 1] {
            TokenTree::Group(group) => imports(&Vec::from_iter(group.stream()), path, found),
            last if is(last, "self") => found.push((path[path.len() - 1].clone(), path)),
            last => found.push((last.to_string(), path)),
        }
    }
}

/// The type of an `impl`, and whether it implements a trait.
fn impl_of(header: &[TokenTree]) -> (Path, bool) {
    let header = header
        .split(|it| is(it, "where"))
        .next()
        .unwrap_or_default();
    let after_trait = header.iter().rposition(|it| is(it, "for"));
    let header = &header[after_trait.map_or(0, |at| at + 1)..];
    let mut depth = 0;
    let start = header.iter().position(|it| {
        depth += i32::from(is(it, "<")) - i32::from(is(it, ">"));
        depth == 0 && matches!(it, TokenTree::Ident(_))
    });
    (
        start.map(|at| path_at(&header[at..]).0).unwrap_or_default(),
        after_trait.is_some(),
    )
}

/// As clap derives it from a variant and its attributes.
fn command_name(variant: &str, settings: &str) -> String {
    if let Some((_, rest)) = settings.split_once("(name=\"") {
        return rest.split('"').next().unwrap_or_default().to_owned();
    }
    let words = variant.chars().flat_map(|it| {
        [
            it.is_uppercase().then_some('-'),
            Some(it.to_ascii_lowercase()),
        ]
    });
    words.flatten().skip(1).collect()
}
