//! Messages as JSON, by the protobuf mapping.
//!
//! A request is read strictly. An unknown field is an error, because without a mistyped `product` or `or_less` the rest is still a
//! valid sale, but another one. So is a field that appears twice.
//!
//! The errors of the decoder quote the values, which may be national IDs. Ours are made of the descriptors instead.

use std::{borrow::Cow, fmt};

use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, SerializeOptions};
use quorate_gateway_access::errors;
use serde::{
    Deserializer, Serialize, Serializer,
    de::{self, DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor},
};
use serde_path_to_error::{Path, Segment, Track};
use tonic::Status;

use crate::limits;

/// The `field` of an error that concerns the whole message.
pub(super) const WHOLE_BODY: &str = "body";

/// Some editors and Windows PowerShell begin a file with it.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// Fields have the names of the `.proto` files, as in errors and in the output of commands. A `remaining` of 0 is not left out.
const OPTIONS: SerializeOptions = SerializeOptions::new()
    .use_proto_field_name(true)
    .skip_default_fields(false);

/// Serializes a message as answers have it.
pub(super) struct Json<M>(pub(super) M);

impl<M: std::borrow::Borrow<DynamicMessage>> Serialize for Json<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.borrow().serialize_with_options(serializer, &OPTIONS)
    }
}

/// A message as one line.
pub(super) fn write(message: &DynamicMessage) -> serde_json::Result<Vec<u8>> {
    let mut text = serde_json::to_vec(&Json(message))?;
    text.push(b'\n');
    Ok(text)
}

/// Reads a request.
///
/// # Errors
/// `INVALID_FIELD`, with the path of the field, such as `lines[1].quantity`.
pub(crate) fn read(message: &MessageDescriptor, text: &[u8]) -> Result<DynamicMessage, Status> {
    let text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text);
    if text.trim_ascii().is_empty() {
        return Err(invalid(
            WHOLE_BODY,
            "the body is empty: send a JSON object, or {} for no fields",
        ));
    }
    // The decoder lets the last of two values win, so the names are checked before.
    let mut fault = None;
    let names = Names {
        message,
        fault: &mut fault,
    };
    let mut track = Track::new();
    let mut json = serde_json::Deserializer::from_slice(text);
    let checked = names.deserialize(serde_path_to_error::Deserializer::new(
        &mut json, &mut track,
    ));
    if let Err(error) = checked.and_then(|()| json.end()) {
        return Err(explain(message, &track.path(), fault, &error));
    }
    let mut track = Track::new();
    let mut json = serde_json::Deserializer::from_slice(text);
    let json = serde_path_to_error::Deserializer::new(&mut json, &mut track);
    let read = DynamicMessage::deserialize(message.clone(), json);
    read.map_err(|error| explain(message, &track.path(), None, &error))
}

/// What is wrong with a name in an object.
enum NameFault {
    /// It is no field of `message`.
    Unknown {
        name: String,
        message: MessageDescriptor,
    },
    Repeated(FieldDescriptor),
}

/// Checks the names in a message, or in a list of such messages.
struct Names<'a> {
    message: &'a MessageDescriptor,
    fault: &'a mut Option<NameFault>,
}

impl<'de> DeserializeSeed<'de> for Names<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Names<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        let Names { message, fault } = self;
        while list.next_element_seed(Names { message, fault })?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        let Names { message, fault } = self;
        let mut seen = Vec::new();
        while let Some(name) = object.next_key::<String>()? {
            let Some(field) = field_of(message, &name) else {
                let message = message.clone();
                *fault = Some(NameFault::Unknown { name, message });
                return Err(de::Error::custom("an unknown field"));
            };
            if seen.contains(&field.number()) {
                *fault = Some(NameFault::Repeated(field));
                return Err(de::Error::custom("a repeated field"));
            }
            seen.push(field.number());
            match &object_of(&field) {
                Some(message) => object.next_value_seed(Names { message, fault })?,
                None => drop(object.next_value::<IgnoredAny>()?),
            }
        }
        Ok(())
    }
}

/// A field has two names: `request_id` and `requestId`.
fn field_of(message: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
    let field = message.get_field_by_name(name);
    field.or_else(|| message.get_field_by_json_name(name))
}

/// The message of a field, if it is written as an object of its fields. Maps and timestamps are not.
fn object_of(field: &FieldDescriptor) -> Option<MessageDescriptor> {
    let message = field.kind().as_message().cloned();
    message.filter(|it| !it.is_map_entry() && it.package_name() != "google.protobuf")
}

fn explain(
    request: &MessageDescriptor,
    path: &Path,
    fault: Option<NameFault>,
    error: &serde_json::Error,
) -> Status {
    if !error.is_data() {
        // These errors have a fixed text and a position.
        return invalid(WHOLE_BODY, &format!("the body is not valid JSON: {error}"));
    }
    let (place, expected) = locate(request, path);
    let below = |name: &str| match place.as_str() {
        "" => name.to_owned(),
        place => format!("{place}.{name}"),
    };
    let whole = if place.is_empty() { WHOLE_BODY } else { &place };
    match fault {
        None => invalid(whole, &format!("`{whole}` must be {expected}")),
        Some(NameFault::Repeated(field)) => {
            let field = below(field.name());
            invalid(&field, &format!("`{field}` appears twice"))
        }
        Some(NameFault::Unknown { name, message }) => {
            let fields: Vec<_> = message.fields().map(|it| it.name().to_owned()).collect();
            let known = if fields.is_empty() {
                format!("{} has no fields", message.name())
            } else {
                format!("{} has {}", message.name(), fields.join(", "))
            };
            if looks_like_a_name(&name) {
                let field = below(&name);
                return invalid(&field, &format!("there is no field `{field}`: {known}"));
            }
            let (line, column) = (error.line(), error.column());
            invalid(
                whole,
                &format!("the field at line {line}, column {column} is unknown: {known}"),
            )
        }
    }
}

/// Whether an unknown name may be repeated in an error. IDs have digits, or are upper case if they have none.
fn looks_like_a_name(name: &str) -> bool {
    name.len() <= limits::UNKNOWN_NAME_BYTES_MAX
        && name.starts_with(|it: char| it.is_ascii_lowercase())
        && name
            .bytes()
            .all(|it| it.is_ascii_alphabetic() || it == b'_')
}

/// The part of a path that the descriptors know, in their words, and what the value there must be.
fn locate(request: &MessageDescriptor, path: &Path) -> (String, Cow<'static, str>) {
    let (mut place, mut expected) = (String::new(), Cow::Borrowed("a JSON object"));
    let mut object = Some(request.clone());
    let mut list: Option<FieldDescriptor> = None;
    for segment in path {
        match (segment, list.take()) {
            (Segment::Seq { index }, Some(field)) => {
                place += &format!("[{index}]");
                expected = value_of(&field.kind());
            }
            (Segment::Map { key }, None) => {
                let Some(field) = object.as_ref().and_then(|it| field_of(it, key)) else {
                    break;
                };
                if !place.is_empty() {
                    place.push('.');
                }
                place += field.name();
                object = object_of(&field);
                list = Some(field.clone()).filter(FieldDescriptor::is_list);
                expected = match list {
                    Some(_) => "a list".into(),
                    None => value_of(&field.kind()),
                };
            }
            _ => break,
        }
    }
    (place, expected)
}

fn value_of(kind: &Kind) -> Cow<'static, str> {
    Cow::Borrowed(match kind {
        Kind::String => "a string, in quotes",
        Kind::Bytes => "a string of Base64, without line breaks",
        Kind::Bool => "true or false",
        Kind::Double | Kind::Float => "a number",
        Kind::Uint32 | Kind::Fixed32 => "a whole number from 0 to 4294967295",
        Kind::Uint64 | Kind::Fixed64 => "a whole number of 64 bits, 0 or more",
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => "a whole number of 32 bits",
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => "a whole number of 64 bits",
        Kind::Message(it) if it.full_name() == "google.protobuf.Timestamp" => {
            "a time such as \"2020-03-11T09:00:00Z\""
        }
        Kind::Message(_) => "an object",
        Kind::Enum(values) => {
            let names: Vec<_> = values.values().map(|it| it.name().to_owned()).collect();
            return format!("one of {}", names.join(", ")).into();
        }
    })
}

fn invalid(field: &str, message: &str) -> Status {
    errors::invalid(field, message.to_owned())
}

#[cfg(test)]
mod tests;
