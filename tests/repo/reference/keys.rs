//! Describes the keys of a file, from the structs into which serde reads it.
//!
//! A key's doc comment is its meaning. The name of a constant in backticks stands for its value. A last sentence that
//! starts with "Default:" gives the default, where the type and serde's attributes do not. One that starts with
//! "Required" says when an optional key is needed.

use syn::{
    Attribute, Field, Fields, GenericArgument, Item, ItemEnum, LitStr, PathArguments, Stmt, Token,
    Type,
};

use super::{
    constants::Value,
    markdown::{Page, code, sentence, words},
    source::{self, Scope, doc, last_name},
};

/// The files in which keys find their types and constants. `{directory}/{module}.rs` takes precedence over its siblings.
pub(super) fn scope(directory: &str, module: &str, constants: &[&str]) -> Scope {
    let mut files = source::files_below(directory);
    files.sort_by_key(|path| *path != format!("{directory}/{module}.rs"));
    files.push("gateway/client/src/context/file.rs".to_owned());
    files.extend(constants.iter().map(|path| (*path).to_owned()));
    Scope::of_files(files)
}

/// Adds a table for the struct `root`, and one for each struct within it. `title` gets the path of their key, and whether
/// that is a list.
pub(super) fn describe(
    page: &mut Page,
    scope: &Scope,
    root: &str,
    title: fn(&str, bool) -> String,
) {
    describe_within(page, scope, root, "", title);
}

fn describe_within(
    page: &mut Page,
    scope: &Scope,
    name: &str,
    prefix: &str,
    title: fn(&str, bool) -> String,
) {
    let mut table = Table {
        scope,
        nested: Vec::new(),
    };
    table.write(page, name, prefix);
    for nested in table.nested {
        page.heading(3, code(title(&nested.path, nested.is_list)));
        describe_within(
            page,
            scope,
            &nested.name,
            &format!("{}.", nested.path),
            title,
        );
    }
}

/// The table of one struct.
struct Table<'a> {
    scope: &'a Scope,
    nested: Vec<Nested>,
}

/// A struct within another one.
struct Nested {
    name: String,
    /// Of its key, with dots.
    path: String,
    is_list: bool,
}

impl Table<'_> {
    fn write(&mut self, page: &mut Page, name: &str, prefix: &str) {
        let Some(Item::Struct(item)) = self.scope.item(name) else {
            panic!("there is no struct {name}");
        };
        assert!(
            Serde::of(&item.attrs) == Serde::default(),
            "extend {} to describe the attributes of {name}",
            file!()
        );
        let rows = item.fields.iter().map(|field| self.row(field, prefix));
        page.table(["key", "type", "default", "meaning"], rows);
    }

    fn row(&mut self, field: &Field, prefix: &str) -> [String; 4] {
        let serde = Serde::of(&field.attrs);
        let name = field.ident.as_ref().expect("keys have names").to_string();
        let key = serde.rename.clone().unwrap_or(name);
        let text = self.meaning(&field.attrs, &key);
        let (meaning, default) = match text.rsplit_once(" Default: ") {
            Some((meaning, default)) => (meaning, default.trim_end_matches('.').to_owned()),
            None if text.contains(" Required") => (&*text, "see meaning".to_owned()),
            None => (&*text, self.default(&field.ty, &serde, &key)),
        };
        let mut meaning = meaning.to_owned();
        for alias in &serde.aliases {
            meaning += &format!(" Also accepted as `{alias}`.");
        }
        let kind = self.kind(&field.ty, &format!("{prefix}{key}"), false, &mut meaning);
        [code(key), kind, default, meaning]
    }

    /// The doc comment, with values in place of the names of constants.
    fn meaning(&self, attributes: &[Attribute], key: &str) -> String {
        let text = doc(attributes);
        let part = |(index, part): (usize, &str)| {
            if index % 2 == 0 {
                return part.to_owned();
            }
            match Value::of_constant(part, self.scope) {
                Some(value) => value.for_key(key),
                None if is_constant(part) => panic!(
                    "list the file of {part}, which `{key}` names, among the page's constants"
                ),
                None => code(part),
            }
        };
        text.split('`').enumerate().map(part).collect()
    }

    /// The type in the reader's terms. The values of an enum are added to `meaning`.
    fn kind(&mut self, ty: &Type, path: &str, is_list: bool, meaning: &mut String) -> String {
        let (name, inner) = parts(ty);
        let kind = match (&*name, inner, self.scope.item(&name)) {
            ("Option", Some(inner), _) => return self.kind(inner, path, is_list, meaning),
            ("Vec", Some(inner), _) => {
                return format!("list of {}", self.kind(inner, path, true, meaning));
            }
            ("NameOr", Some(inner), _) => {
                let name = if is_list { "names" } else { "name" };
                return format!("{name} or {}", self.kind(inner, path, is_list, meaning));
            }
            ("ArchiveChoice", ..) => {
                self.nested.push(Nested {
                    name: "ArchiveEntry".to_owned(),
                    path: path.to_owned(),
                    is_list,
                });
                "section or `\"none\"`"
            }
            ("KeepDays", ..) => "positive integer or `\"forever\"`",
            ("BTreeMap", ..) => "strings by key",
            ("Decimal", ..) => "decimal number",
            (_, _, Some(Item::Struct(_))) => {
                let path = path.to_owned();
                self.nested.push(Nested {
                    name,
                    path,
                    is_list,
                });
                "section"
            }
            (_, _, Some(Item::Enum(item))) => {
                *meaning += &self.choices(item, path);
                "choice"
            }
            ("String", ..) => "string",
            ("bool", ..) => "boolean",
            ("PathBuf", ..) => "path",
            ("SocketAddr", ..) => "`IP:port` string",
            ("IpAddr", ..) => "IP address string",
            ("Table", ..) => "section",
            ("Timestamp", ..) => "RFC 3339 string",
            ("u8" | "u16" | "u32" | "u64" | "usize" | "i64", ..) => "integer",
            ("NonZeroU16" | "NonZeroU32" | "NonZeroU64", ..) => "positive integer",
            _ => panic!("extend {} to describe the type {name} of {path}", file!()),
        };
        format!("{kind}{}", if is_list { "s" } else { "" })
    }

    /// One line for each value of an enum.
    fn choices(&mut self, item: &ItemEnum, path: &str) -> String {
        let mut lines = String::new();
        for variant in &item.variants {
            let name = variant_name(item, variant);
            let mut meaning = sentence(&self.meaning(&variant.attrs, &name));
            assert!(!meaning.is_empty(), "`{name}` of {path} needs a comment");
            let value = match &variant.fields {
                Fields::Unnamed(fields) => {
                    let path = format!("{path}.{name}");
                    let kind = self.kind(&fields.unnamed[0].ty, &path, false, &mut meaning);
                    format!("{{{name}: <{kind}>}}")
                }
                Fields::Unit => name,
                Fields::Named(_) => panic!("give the fields of `{name}` a struct of their own"),
            };
            lines += &format!("<br>`{value}`: {meaning}");
        }
        lines
    }

    /// What serde takes if the key is absent.
    fn default(&self, ty: &Type, serde: &Serde, key: &str) -> String {
        let (name, _) = parts(ty);
        let default = match (&serde.default, &*name) {
            (Some(Fallback::Function(function)), _) => self.result_of(function, key),
            (_, "Option") | (Some(_), "Vec" | "String") => Some("none".to_owned()),
            (None, _) => Some("required".to_owned()),
            (Some(_), "bool") => Some(code(false)),
            (Some(_), _) => self.default_variant(&name),
        };
        default.unwrap_or_else(|| panic!("end the comment of `{key}` with \"Default: …\""))
    }

    fn result_of(&self, function: &str, key: &str) -> Option<String> {
        let Item::Fn(function) = self.scope.item(function)? else {
            return None;
        };
        let [Stmt::Expr(result, None)] = &function.block.stmts[..] else {
            return None;
        };
        Some(match Value::of(result, self.scope)? {
            Value::Text(text) => code(text),
            value => value.for_key(key),
        })
    }

    fn default_variant(&self, name: &str) -> Option<String> {
        let Item::Enum(item) = self.scope.item(name)? else {
            return None;
        };
        let is_default = |attribute: &Attribute| attribute.path().is_ident("default");
        let mut variants = item.variants.iter();
        let variant = variants.find(|variant| variant.attrs.iter().any(is_default))?;
        Some(code(variant_name(item, variant)))
    }
}

/// Whether it is written like a constant, and is no environment variable.
fn is_constant(name: &str) -> bool {
    name.contains('_') && name == name.to_uppercase() && !name.starts_with("QUORATE_")
}

/// The name of a type, and its first argument.
fn parts(ty: &Type) -> (String, Option<&Type>) {
    let Type::Path(ty) = ty else {
        panic!("the type of a key has a name");
    };
    let argument = match ty.path.segments.last().map(|last| &last.arguments) {
        Some(PathArguments::AngleBracketed(list)) => list.args.first(),
        _ => None,
    };
    let inner = match argument {
        Some(GenericArgument::Type(inner)) => Some(inner),
        _ => None,
    };
    (last_name(&ty.path), inner)
}

/// As it is written in a file.
fn variant_name(item: &ItemEnum, variant: &syn::Variant) -> String {
    let name = variant.ident.to_string();
    let by_rule = match Serde::of(&item.attrs).rename_all.as_deref() {
        None => name,
        Some("lowercase") => name.to_lowercase(),
        Some("kebab-case") => words(&name, '-'),
        Some("snake_case") => words(&name, '_'),
        Some(rule) => panic!("extend {} to rename to {rule}", file!()),
    };
    Serde::of(&variant.attrs).rename.unwrap_or(by_rule)
}

/// The attributes of serde that change what a file may contain.
#[derive(Default, PartialEq)]
struct Serde {
    rename: Option<String>,
    rename_all: Option<String>,
    aliases: Vec<String>,
    default: Option<Fallback>,
}

/// Where serde takes the value of an absent key from.
#[derive(PartialEq)]
enum Fallback {
    DefaultTrait,
    Function(String),
}

impl Serde {
    /// # Panics
    /// An attribute is unknown, so that the page could be wrong.
    fn of(attributes: &[Attribute]) -> Serde {
        let mut serde = Serde::default();
        for attribute in attributes.iter().filter(|it| it.path().is_ident("serde")) {
            let parsed = attribute.parse_nested_meta(|meta| {
                let mut value = None;
                if meta.input.peek(Token![=]) {
                    value = Some(meta.value()?.parse::<LitStr>()?.value());
                }
                match &*last_name(&meta.path) {
                    "rename" => serde.rename = value,
                    "rename_all" => serde.rename_all = value,
                    "alias" => serde.aliases.extend(value),
                    "default" => {
                        serde.default =
                            Some(value.map_or(Fallback::DefaultTrait, Fallback::Function))
                    }
                    "deny_unknown_fields" | "skip_serializing" | "skip_serializing_if" => {}
                    other => panic!("extend {} to describe #[serde({other})]", file!()),
                }
                Ok(())
            });
            parsed.expect("serde's attributes are names and strings");
        }
        serde
    }
}

#[test]
fn keys_are_described_as_serde_reads_them() {
    let scope = Scope::of_text(
        r#"
        const WAIT: Duration = Duration::from_secs(2 * 60);
        fn three() -> u32 { 3 }
        struct File {
            /// A pause. Default: [`WAIT`].
            wait_seconds: Option<u32>,
            /// Attempts.
            #[serde(default = "three", rename = "tries", alias = "attempts")]
            count: u32,
            /// Others.
            peers: Vec<Peer>,
        }
        struct Peer {
            /// Its job.
            #[serde(default)]
            job: Job,
        }
        #[serde(rename_all = "kebab-case")]
        enum Job {
            /// Reads
            #[default]
            ReadOnly,
        }
        "#,
    );
    let mut page = Page::new("", "");
    describe(&mut page, &scope, "File", |path, is_list| {
        format!("{path} {is_list}")
    });
    let text = page.into_text();
    for line in [
        "| `wait_seconds` | integer | 120 | A pause. |",
        "| `tries` | integer | 3 | Attempts. Also accepted as `attempts`. |",
        "| `peers` | list of sections | required | Others. |",
        "### `peers true`",
        "| `job` | choice | `read-only` | Its job.<br>`read-only`: Reads. |",
    ] {
        assert!(text.lines().any(|it| it == line), "{line}\n{text}");
    }
}
