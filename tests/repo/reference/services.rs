//! `api.md` and `admin-api.md`: every service, call, message and enum of a package.

use prost_reflect::{FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, ServiceDescriptor};

use super::{
    contract::{self, ADMIN, PUBLIC},
    markdown::{Page, code, link, sentence},
};

/// The file whose introduction applies to all of [`PUBLIC`].
const FIRST_FILE: &str = "quorate/v1/ration.proto";

pub(super) fn page() -> Page {
    let mut page = Page::new(
        "The API of terminals and connected systems",
        "proto/quorate/v1",
    );
    page.text(
        "The package `quorate.v1`. Every call is served as [gRPC](../terminals/protocol.md). Those without a stream are also served as\n\
         [HTTPS and JSON](../terminals/https-and-json.md), at `POST /quorate.v1.SERVICE/CALL`; [`openapi.json`](openapi.json) describes them.",
    );
    describe(&mut page, PUBLIC);
    page
}

pub(super) fn admin_page() -> Page {
    let mut page = Page::new("The API of operators", "proto/quorate/admin/v1");
    page.text(
        "The package `quorate.admin.v1`, on which `quorate admin` is built. It is served only as gRPC.\n\
         [Calling the operators' API](../operating/api.md) says how to connect.",
    );
    describe(&mut page, ADMIN);
    page
}

fn describe(page: &mut Page, package: &str) {
    let services = contract::services(package);
    let titles: Vec<_> = services.iter().map(|it| link(&title(it))).collect();
    page.text(format_args!(
        "{}, {}.",
        titles.join(", "),
        link("Messages and enums")
    ));

    let mut files: Vec<_> = services.iter().map(|it| it.parent_file()).collect();
    files.sort_by_key(|file| (file.name() != FIRST_FILE, file.name().to_owned()));
    files.dedup();
    for file in files {
        page.heading(2, code(file.name()));
        prose(page, &contract::introduction(&file));
        for service in services.iter().filter(|it| it.parent_file() == file) {
            calls(page, service);
        }
    }

    page.heading(2, "Messages and enums");
    let methods = services.iter().flat_map(ServiceDescriptor::methods);
    for (name, kind) in contract::types_of(methods) {
        if let Some(name) = within(package, &name) {
            page.heading(3, name);
            definition(page, package, &kind);
        }
    }
}

fn title(service: &ServiceDescriptor) -> String {
    format!("Service {}", service.name())
}

fn calls(page: &mut Page, service: &ServiceDescriptor) {
    let (file, package) = (service.parent_file(), service.package_name());
    page.heading(3, title(service));
    prose(page, &contract::paragraphs(&file, service.path()));
    let message = |message: MessageDescriptor, is_stream: bool| {
        let name = type_name(package, &Kind::Message(message));
        if is_stream {
            format!("stream of {name}")
        } else {
            name
        }
    };
    let rows = service.methods().map(|method| {
        [
            code(method.name()),
            message(method.input(), method.is_client_streaming()),
            message(method.output(), method.is_server_streaming()),
            meaning(&file, method.path()),
        ]
    });
    page.table(["call", "request", "answer", "meaning"], rows);
}

fn definition(page: &mut Page, package: &str, kind: &Kind) {
    if let Some(message) = kind.as_message() {
        let file = message.parent_file();
        prose(page, &contract::paragraphs(&file, message.path()));
        if message.fields().len() == 0 {
            page.text("It has no fields.");
        }
        let rows = message.fields().map(|field| {
            [
                code(field.name()),
                field_type(package, &field),
                meaning(&file, field.path()),
            ]
        });
        page.table_with_gaps(["field", "type", "meaning"], rows);
    }
    if let Some(values) = kind.as_enum() {
        let file = values.parent_file();
        prose(page, &contract::paragraphs(&file, values.path()));
        let rows = values.values().map(|value| {
            [
                code(value.name()),
                value.number().to_string(),
                meaning(&file, value.path()),
            ]
        });
        page.table_with_gaps(["value", "number", "meaning"], rows);
    }
}

fn field_type(package: &str, field: &FieldDescriptor) -> String {
    let name = type_name(package, &contract::element(field));
    match field.containing_oneof() {
        Some(oneof) if oneof.fields().len() > 1 => format!("{name}; one of {}", code(oneof.name())),
        Some(_) => format!("optional {name}"),
        None if field.is_map() => format!("map of {name}"),
        None if field.is_list() => format!("list of {name}"),
        None => name,
    }
}

/// A link to the definition of a type, or its name if it is built in.
fn type_name(package: &str, kind: &Kind) -> String {
    let name = match kind {
        Kind::Message(message) => message.full_name(),
        Kind::Enum(values) => values.full_name(),
        scalar => return format!("{scalar:?}").to_lowercase(),
    };
    match (within(package, name), within(PUBLIC, name)) {
        (Some(name), _) => link(name),
        (None, Some(name)) => link(name).replace("(#", "(api.md#"),
        (None, None) => name.trim_start_matches("google.protobuf.").to_owned(),
    }
}

/// A full name without its package, if it is in this one.
fn within<'a>(package: &str, name: &'a str) -> Option<&'a str> {
    name.strip_prefix(package)?.strip_prefix('.')
}

fn meaning(file: &FileDescriptor, path: &[i32]) -> String {
    sentence(&contract::comment(file, path))
}

fn prose(page: &mut Page, text: &str) {
    if !text.is_empty() {
        page.text(sentence(text));
    }
}

#[test]
fn no_package_for_users_is_left_out() {
    for service in contract::descriptors().services() {
        let package = service.package_name();
        assert!(
            [PUBLIC, ADMIN, "quorate.internal.v1"].contains(&package),
            "{package} needs a page"
        );
    }
}
