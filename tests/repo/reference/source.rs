//! Reads items and their doc comments from source files.

use std::{fs, path::Path};

use syn::{Attribute, Expr, ImplItem, Item, Lit, Meta};

/// The root of the repository.
pub(super) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The text of a file of the repository.
pub(super) fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The paths of the Rust files below a directory, sorted, without tests.
pub(super) fn files_below(directory: &str) -> Vec<String> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(root().join(directory)).expect("the directory can be read") {
        let entry = entry.expect("the directory can be read");
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = format!("{directory}/{name}");
        if matches!(&*name, "tests" | "tests.rs" | "target" | "node_modules") {
            continue;
        }
        if entry.path().is_dir() {
            paths.extend(files_below(&path));
        } else if name.ends_with(".rs") {
            paths.push(path);
        }
    }
    paths.sort();
    paths
}

/// The items at the top level of a text.
pub(super) fn items(text: &str) -> Vec<Item> {
    syn::parse_file(text).expect("the source is Rust").items
}

/// The doc comment among the attributes, as one line.
pub(super) fn doc(attributes: &[Attribute]) -> String {
    let line = |attribute: &Attribute| match &attribute.meta {
        Meta::NameValue(pair) if pair.path.is_ident("doc") => match &pair.value {
            Expr::Lit(syn::ExprLit {
                lit: Lit::Str(text),
                ..
            }) => Some(text.value().trim().to_owned()),
            _ => None,
        },
        _ => None,
    };
    let lines: Vec<String> = attributes.iter().filter_map(line).collect();
    // Links to items lead nowhere outside rustdoc.
    lines.join(" ").replace("[`", "`").replace("`]", "`")
}

/// The files in which names are looked up. The first file that has a name wins.
pub(super) struct Scope(Vec<Item>);

impl Scope {
    pub(super) fn of_files(paths: impl IntoIterator<Item = impl AsRef<str>>) -> Scope {
        let files = paths.into_iter().map(|path| read(path.as_ref()));
        Scope(files.flat_map(|text| items(&text)).collect())
    }

    pub(super) fn of_text(text: &str) -> Scope {
        Scope(items(text))
    }

    /// The struct, enum or function with this name.
    pub(super) fn item(&self, name: &str) -> Option<&Item> {
        self.0.iter().find(|item| match item {
            Item::Struct(item) => item.ident == name,
            Item::Enum(item) => item.ident == name,
            Item::Fn(item) => item.sig.ident == name,
            _ => false,
        })
    }

    /// The expressions of the constants with this name, also those of types.
    pub(super) fn constants(&self, name: &str) -> Vec<&Expr> {
        let mut found = Vec::new();
        for item in &self.0 {
            match item {
                Item::Const(constant) if constant.ident == name => found.push(&*constant.expr),
                Item::Impl(block) => {
                    found.extend(block.items.iter().filter_map(|item| match item {
                        ImplItem::Const(constant) if constant.ident == name => Some(&constant.expr),
                        _ => None,
                    }))
                }
                _ => {}
            }
        }
        found
    }
}

/// The last segment of a path.
pub(super) fn last_name(path: &syn::Path) -> String {
    let last = path.segments.last().expect("a path has a segment");
    last.ident.to_string()
}
