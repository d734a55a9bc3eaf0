//! Reads the modules of crates, and resolves the names in them.
//!
//! An item's *id* is the path of its definition, such as `quorate_client::order::Order`. Ids change when code moves, so no fact
//! contains one.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};
use syn::{Attribute, Ident, Item, ItemMacro, LitStr, Meta, UseTree, Visibility};

use super::macros::Macros;

/// Begins the id of everything that is generated from the protos.
const GENERATED: &str = "quorate_proto::quorate::";

/// The public paths of each item that has one, by its id.
pub(super) type PublicPaths = BTreeMap<String, BTreeSet<String>>;

/// The modules of all crates.
#[derive(Default)]
pub(super) struct Modules {
    by_id: BTreeMap<String, Module>,
    macros: Macros,
}

#[derive(Default)]
struct Module {
    items: Vec<Item>,
    /// A module and a function may have the same name.
    names: Vec<Name>,
}

/// What a module defines or imports. The text of a glob import is `*`.
struct Name {
    text: String,
    is_public: bool,
    /// The path in the `use`; `None` if it is defined here.
    import: Option<Vec<String>>,
}

pub(super) fn crate_of(path: &str) -> &str {
    path.split("::").next().unwrap_or(path)
}

pub(super) fn is_generated(id: &str) -> bool {
    id.starts_with(GENERATED)
}

/// What facts call an item: its name, with as much of its path as tells it from its namesakes and survives a move.
pub(super) fn short_name(id: &str) -> String {
    if let Some(message) = id.strip_prefix(GENERATED) {
        return message.to_owned();
    }
    match id.rsplit("::").collect::<Vec<_>>()[..] {
        [
            name @ ("Error" | "Result" | "Receiver" | "Sender"),
            module,
            ..,
        ] => format!("{module}::{name}"),
        // The standard library and `parking_lot` both have these.
        [name, .., origin] if name.contains("Mutex") || name.contains("RwLock") => {
            format!("{origin}::{name}")
        }
        [name, ..] => name.to_owned(),
        [] => String::new(),
    }
}

/// Whether callers may rely on it.
pub(super) fn is_public(visibility: &Visibility, attributes: &[Attribute]) -> bool {
    matches!(visibility, Visibility::Public(_))
        && !has_attribute(attributes, "doc", "hidden")
        && !is_for_tests(attributes)
}

pub(super) fn is_for_tests(attributes: &[Attribute]) -> bool {
    has_attribute(attributes, "cfg", "test")
}

/// The name of an item that defines one, and whether it is public.
pub(super) fn definition(item: &Item) -> Option<(&Ident, bool)> {
    let (name, visibility, attributes) = match item {
        Item::Const(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Enum(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Fn(it) => (&it.sig.ident, &it.vis, &it.attrs),
        Item::Mod(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Static(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Struct(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Trait(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Type(it) => (&it.ident, &it.vis, &it.attrs),
        _ => return None,
    };
    Some((name, is_public(visibility, attributes)))
}

impl Modules {
    /// `crates`: the name of each one, and its root file in the repository.
    pub(super) fn read(crates: &[(&str, &str)]) -> Result<Self> {
        let mut modules = Self::default();
        for (name, root) in crates {
            let root = crate::source_file(root);
            modules.add(name, &root.with_file_name(""), parse(&root)?)?;
        }
        Ok(modules)
    }

    /// Every item, with the id of its module.
    pub(super) fn items(&self) -> impl Iterator<Item = (&str, &Item)> {
        let modules = self.by_id.iter();
        modules.flat_map(|(id, module)| module.items.iter().map(move |item| (&**id, item)))
    }

    pub(super) fn is_ours(&self, id: &str) -> bool {
        self.by_id.contains_key(crate_of(id))
    }

    /// The id of what a path means in a module. For a foreign item, it is the path by which that was imported.
    pub(super) fn resolve(&self, module: &str, path: &[String]) -> String {
        let mut id = module.to_owned();
        for (index, segment) in path.iter().enumerate() {
            id = match &**segment {
                "crate" => crate_of(module).to_owned(),
                "self" => id,
                "super" => id[..id.rfind("::").unwrap_or(0)].to_owned(),
                name => match self.look_up(&id, name, index + 1 < path.len()) {
                    Some(found) => found,
                    None if index == 0 => name.to_owned(),
                    None => format!("{id}::{name}"),
                },
            };
        }
        id
    }

    pub(super) fn public_paths(&self) -> PublicPaths {
        let mut public = PublicPaths::new();
        let roots = self.by_id.keys().filter(|id| !id.contains("::"));
        let mut open: Vec<_> = roots.map(|id| (id.clone(), id.clone())).collect();
        while let Some((path, module)) = open.pop() {
            let names = self.by_id.get(&module).into_iter().flat_map(|it| &it.names);
            for name in names.filter(|name| name.is_public) {
                let id = self.id_of(&module, name);
                if name.text == "*" {
                    open.push((path.clone(), id));
                    continue;
                }
                let below = format!("{path}::{}", name.text);
                // The contents of another crate's module are listed with that crate.
                if crate_of(&id) == crate_of(&path) {
                    open.push((below.clone(), id.clone()));
                }
                public.entry(id).or_default().insert(below);
            }
        }
        public
    }

    /// `is_prefix`: more of the path follows, so a module is preferred to an imported function of its name.
    fn look_up(&self, module: &str, text: &str, is_prefix: bool) -> Option<String> {
        let names = &self.by_id.get(module)?.names;
        let named = names.iter().filter(|name| name.text == text);
        if let Some(name) = named.min_by_key(|name| name.import.is_some() == is_prefix) {
            // As in `use http::{self, Method}`.
            let is_crate = is_prefix && name.import.as_ref().is_some_and(|path| path[0] == text);
            return Some(if is_crate {
                text.to_owned()
            } else {
                self.id_of(module, name)
            });
        }
        let globs = names.iter().filter(|name| name.text == "*");
        globs
            .filter_map(|glob| glob.import.as_ref().filter(|path| path[0] != text))
            .find_map(|path| self.look_up(&self.resolve(module, path), text, is_prefix))
    }

    fn id_of(&self, module: &str, name: &Name) -> String {
        match &name.import {
            Some(path) => self.resolve(module, path),
            None => format!("{module}::{}", name.text),
        }
    }

    /// `directory` has the files of the module's children.
    fn add(&mut self, id: &str, directory: &Path, items: Vec<Item>) -> Result<()> {
        for item in items {
            let module = self.by_id.entry(id.to_owned()).or_default();
            module
                .names
                .extend(definition(&item).map(|(name, is_public)| Name {
                    text: name.to_string(),
                    is_public,
                    import: None,
                }));
            match item {
                Item::Use(it) => module.import(&it.tree, &[], is_public(&it.vis, &it.attrs)),
                Item::Macro(it) => {
                    let expanded = self
                        .expand(&it)
                        .with_context(|| format!("a macro in {id}"))?;
                    self.add(id, directory, expanded)?;
                }
                Item::Mod(it) => {
                    let (id, directory) = (
                        format!("{id}::{}", it.ident),
                        directory.join(it.ident.to_string()),
                    );
                    // The gate of the protos has the services, and they may get new calls.
                    let is_service =
                        is_generated(&id) && (id.ends_with("_client") || id.ends_with("_server"));
                    if is_service || is_for_tests(&it.attrs) {
                        continue;
                    }
                    let items = match it.content {
                        Some((_, items)) => items,
                        None => parse(&directory.with_extension("rs"))?,
                    };
                    self.add(&id, &directory, items)?;
                }
                item => module.items.push(item),
            }
        }
        Ok(())
    }

    fn expand(&mut self, item: &ItemMacro) -> Result<Vec<Item>> {
        let name = item.mac.path.segments.last().context("it has no name")?;
        if name.ident == "include_proto" {
            let package = item.mac.parse_body::<LitStr>()?.value();
            return parse(&generated_directory()?.join(format!("{package}.rs")));
        }
        self.macros.expand(&name.ident.to_string(), item)
    }
}

impl Module {
    fn import(&mut self, tree: &UseTree, prefix: &[String], is_public: bool) {
        let with = |last: &Ident| [prefix, &[last.to_string()]].concat();
        let (text, path) = match tree {
            UseTree::Path(it) => return self.import(&it.tree, &with(&it.ident), is_public),
            UseTree::Group(it) => {
                return it
                    .items
                    .iter()
                    .for_each(|tree| self.import(tree, prefix, is_public));
            }
            UseTree::Name(it) if it.ident == "self" => {
                (prefix[prefix.len() - 1].clone(), with(&it.ident))
            }
            UseTree::Name(it) => (it.ident.to_string(), with(&it.ident)),
            UseTree::Rename(it) => (it.rename.to_string(), with(&it.ident)),
            UseTree::Glob(_) => ("*".to_owned(), prefix.to_vec()),
        };
        // `use name;` exports a macro or a crate, and would resolve to itself.
        let import = (path != [text.as_str()]).then_some(path);
        self.names.push(Name {
            text,
            is_public,
            import,
        });
    }
}

fn has_attribute(attributes: &[Attribute], name: &str, argument: &str) -> bool {
    attributes.iter().any(|attribute| match &attribute.meta {
        Meta::List(list) => list.path.is_ident(name) && list.tokens.to_string() == argument,
        _ => false,
    })
}

fn parse(file: &Path) -> Result<Vec<Item>> {
    let parse = || anyhow::Ok(syn::parse_file(&fs::read_to_string(file)?)?.items);
    parse().with_context(|| file.display().to_string())
}

/// The `OUT_DIR` of `quorate-proto`, which Cargo tells no other package: the newest one with the descriptors of this build.
fn generated_directory() -> Result<PathBuf> {
    let mut open = vec![Path::new(env!("CARGO_BIN_EXE_quorate")).with_file_name("build")];
    let mut found = Vec::new();
    while let Some(directory) = open.pop() {
        let descriptors = directory.join("descriptors.bin");
        if fs::read(&descriptors).is_ok_and(|it| it == quorate_proto::FILE_DESCRIPTOR_SET) {
            found.push((descriptors.metadata()?.modified()?, directory.clone()));
        }
        for entry in fs::read_dir(directory)? {
            let path = entry?.path();
            if path.is_dir() && path.to_string_lossy().contains("quorate-proto") {
                open.push(path);
            }
        }
    }
    let (_, newest) = found
        .into_iter()
        .max()
        .context("the target directory has no code generated from the protos")?;
    Ok(newest)
}
