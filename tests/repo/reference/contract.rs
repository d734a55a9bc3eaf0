//! The services and messages of the `.proto` files, with their comments.

use std::collections::BTreeMap;

use prost_reflect::{
    DescriptorPool, FieldDescriptor, FileDescriptor, Kind, MethodDescriptor, ServiceDescriptor,
};
use quorate_proto::FILE_DESCRIPTOR_SET;

/// The package of terminals and connected systems.
pub(super) const PUBLIC: &str = "quorate.v1";

pub(super) const ADMIN: &str = "quorate.admin.v1";

/// The number of the field `package` in the descriptor of a file.
const PACKAGE_FIELD: i32 = 2;

pub(super) fn descriptors() -> DescriptorPool {
    DescriptorPool::decode(FILE_DESCRIPTOR_SET).expect("the contract is valid")
}

/// The services of a package, by name.
pub(super) fn services(package: &str) -> Vec<ServiceDescriptor> {
    let contract = descriptors();
    let services = contract
        .services()
        .filter(|it| it.package_name() == package);
    let mut services: Vec<_> = services.collect();
    services.sort_by(|a, b| a.name().cmp(b.name()));
    services
}

pub(super) fn is_unary(method: &MethodDescriptor) -> bool {
    !method.is_client_streaming() && !method.is_server_streaming()
}

/// The messages and enums that these methods use at any depth, by full name. Maps and the well-known types are left out.
pub(super) fn types_of(methods: impl Iterator<Item = MethodDescriptor>) -> BTreeMap<String, Kind> {
    let messages = methods.flat_map(|method| [method.input(), method.output()]);
    let mut waiting: Vec<_> = messages.map(Kind::Message).collect();
    let mut found = BTreeMap::new();
    while let Some(kind) = waiting.pop() {
        let name = match &kind {
            Kind::Message(message) => message.full_name(),
            Kind::Enum(values) => values.full_name(),
            _ => continue,
        };
        if !name.starts_with("google.") && found.insert(name.to_owned(), kind.clone()).is_none() {
            let fields = kind.as_message().into_iter().flat_map(|it| it.fields());
            waiting.extend(fields.map(|field| element(&field)));
        }
    }
    found
}

/// The type of a field; of a list or a map, that of its values.
pub(super) fn element(field: &FieldDescriptor) -> Kind {
    match field.kind() {
        Kind::Message(entry) if entry.is_map_entry() => entry.map_entry_value_field().kind(),
        kind => kind,
    }
}

/// The comments above and behind an item, as one line.
pub(super) fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    one_line(&lines(file, path))
}

/// The same as Markdown, with its paragraphs and lists.
pub(super) fn paragraphs(file: &FileDescriptor, path: &[i32]) -> String {
    let text = lines(file, path);
    let lines: Vec<_> = text.lines().map(str::trim).collect();
    let text = lines.join("\n").replace(":\n* ", ":\n\n* ");
    let paragraphs = text.split("\n\n").map(|paragraph| {
        let items: Vec<_> = paragraph.split("\n* ").map(one_line).collect();
        items.join("\n* ")
    });
    paragraphs.collect::<Vec<_>>().join("\n\n")
}

/// The comment above `package`, which introduces a file.
pub(super) fn introduction(file: &FileDescriptor) -> String {
    paragraphs(file, &[PACKAGE_FIELD])
}

fn lines(file: &FileDescriptor, path: &[i32]) -> String {
    let info = file.file_descriptor_proto().source_code_info.iter();
    let mut locations = info.flat_map(|info| &info.location);
    let location = locations.find(|location| location.path == path);
    location.map_or_else(String::new, |it| {
        [it.leading_comments(), it.trailing_comments()].concat()
    })
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
