//! A value that is written as a name, or as keys with values.

use std::{fmt, marker::PhantomData};

use serde::{
    Deserialize, Deserializer,
    de::{Error, MapAccess, Visitor, value::MapAccessDeserializer},
};

/// Unlike an untagged enum of serde, it keeps the line and the wording of an error within the section.
#[derive(Debug)]
pub(super) enum NameOr<T> {
    Name(String),
    Section(T),
}

/// What may be written in short.
pub(super) trait Section {
    /// Both forms, for the error about something else.
    const EXPECTED: &'static str;
}

impl<'de, T: Section + Deserialize<'de>> Deserialize<'de> for NameOr<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Either(PhantomData))
    }
}

struct Either<T>(PhantomData<T>);

impl<'de, T: Section + Deserialize<'de>> Visitor<'de> for Either<T> {
    type Value = NameOr<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(T::EXPECTED)
    }

    fn visit_str<E: Error>(self, name: &str) -> Result<Self::Value, E> {
        Ok(NameOr::Name(name.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, keys: A) -> Result<Self::Value, A::Error> {
        T::deserialize(MapAccessDeserializer::new(keys)).map(NameOr::Section)
    }
}
