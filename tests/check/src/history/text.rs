//! How a history writes values that are not plain numbers: ids as UUIDs, enums by their names in the contract, windows
//! and purchases as short arrays.

use std::{fmt, marker::PhantomData};

use quorate_proto::{
    ids::RequestId,
    outcome::SlipResult,
    sale::{DenialReason, SlipRejection, VoidRefusal},
    v1,
};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, SeqAccess, Visitor},
    ser::SerializeTuple as _,
};

use super::Purchase;

/// A value that is written as a string.
pub(crate) trait Text: Copy {
    /// What the string is, for errors.
    const EXPECTED: &'static str;

    /// The string.
    fn text(&self) -> impl fmt::Display;

    /// The value of a string.
    fn from_text(text: &str) -> Option<Self>;
}

impl Text for RequestId {
    const EXPECTED: &'static str = "a UUID";

    fn text(&self) -> impl fmt::Display {
        *self
    }

    fn from_text(text: &str) -> Option<Self> {
        Self::parse(text).ok()
    }
}

/// The name in the contract without the prefix that all names of the enum share, such as `OVER_LIMIT`.
macro_rules! text_is_name {
    ($($type:ident $prefix:literal $expected:literal;)*) => {
        $(impl Text for $type {
            const EXPECTED: &'static str = $expected;

            fn text(&self) -> impl fmt::Display {
                v1::$type::from(*self).as_str_name().trim_start_matches($prefix)
            }

            fn from_text(text: &str) -> Option<Self> {
                let number = v1::$type::from_str_name(&format!("{}{text}", $prefix))? as u32;
                Self::from_number(number)
            }
        })*
    };
}

text_is_name! {
    DenialReason "DENIAL_REASON_" "the name of a denial reason";
    VoidRefusal "VOID_REFUSAL_" "the name of a void refusal";
    SlipRejection "SLIP_REJECTION_" "the name of a slip rejection";
}

/// A rejection is written as its reason.
impl Text for SlipResult {
    const EXPECTED: &'static str = "the name of a slip outcome or of a rejection";

    fn text(&self) -> impl fmt::Display {
        match self {
            Self::Accepted => "ACCEPTED".to_owned(),
            Self::Duplicate => "DUPLICATE".to_owned(),
            Self::OverQuotaRecorded => "OVER_QUOTA_RECORDED".to_owned(),
            Self::Rejected(reason) => reason.text().to_string(),
            Self::AwaitsConfirmation => "AWAITS_CONFIRMATION".to_owned(),
        }
    }

    fn from_text(text: &str) -> Option<Self> {
        Some(match text {
            "ACCEPTED" => Self::Accepted,
            "DUPLICATE" => Self::Duplicate,
            "OVER_QUOTA_RECORDED" => Self::OverQuotaRecorded,
            "AWAITS_CONFIRMATION" => Self::AwaitsConfirmation,
            reason => Self::Rejected(SlipRejection::from_text(reason)?),
        })
    }
}

pub(crate) fn serialize<T: Text, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(&value.text())
}

pub(crate) fn deserialize<'de, T: Text, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    AsText::deserialize(from).map(|value| value.0)
}

/// For optional values.
pub(crate) mod optional {
    use super::{AsText, Deserialize as _, Deserializer, Serialize as _, Serializer, Text};

    pub(crate) fn serialize<T: Text, S: Serializer>(
        value: &Option<T>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        value.map(AsText).serialize(to)
    }

    pub(crate) fn deserialize<'de, T: Text, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<T>, D::Error> {
        let value = Option::<AsText<T>>::deserialize(from)?;
        Ok(value.map(|value| value.0))
    }
}

/// For optional lists.
pub(crate) mod optional_list {
    use super::{AsText, Deserialize as _, Deserializer, Serialize as _, Serializer, Text};

    pub(crate) fn serialize<T: Text, S: Serializer>(
        values: &Option<Vec<T>>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        let values = values.as_ref();
        let values = values.map(|values| values.iter().copied().map(AsText).collect::<Vec<_>>());
        values.serialize(to)
    }

    pub(crate) fn deserialize<'de, T: Text, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Vec<T>>, D::Error> {
        let values = Option::<Vec<AsText<T>>>::deserialize(from)?;
        Ok(values.map(|values| values.into_iter().map(|value| value.0).collect()))
    }
}

/// Writes a window as `[start, end]`, Unix milliseconds.
pub(super) mod window {
    use quorate_proto::sale::Window;

    use super::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        window: &Option<Window>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        let window = window.map(|window| (window.start_ms, window.end_ms));
        window.serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Window>, D::Error> {
        let window = Option::<(i64, i64)>::deserialize(from)?;
        Ok(window.map(|(start_ms, end_ms)| Window { start_ms, end_ms }))
    }
}

/// A value inside an option, a list or an array.
struct AsText<T>(T);

impl<T: Text> Serialize for AsText<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        serialize(&self.0, to)
    }
}

impl<'de, T: Text> Deserialize<'de> for AsText<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct AnyText<T>(PhantomData<T>);
        impl<T: Text> Visitor<'_> for AnyText<T> {
            type Value = AsText<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(T::EXPECTED)
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<AsText<T>, E> {
                let value = T::from_text(text).map(AsText);
                value.ok_or_else(|| E::invalid_value(de::Unexpected::Str(text), &self))
            }
        }
        from.deserialize_str(AnyText(PhantomData))
    }
}

/// `[request, quantity]`, followed by `true` if it was undone.
impl Serialize for Purchase {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut parts = to.serialize_tuple(if self.voided { 3 } else { 2 })?;
        parts.serialize_element(&AsText(self.request))?;
        parts.serialize_element(&self.quantity)?;
        if self.voided {
            parts.serialize_element(&true)?;
        }
        parts.end()
    }
}

impl<'de> Deserialize<'de> for Purchase {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct Parts;
        impl<'de> Visitor<'de> for Parts {
            type Value = Purchase;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("[request, quantity] or [request, quantity, voided]")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Purchase, A::Error> {
                let short = |length| de::Error::invalid_length(length, &self);
                let request = parts.next_element::<AsText<_>>()?.ok_or_else(|| short(0))?;
                let quantity = parts.next_element()?.ok_or_else(|| short(1))?;
                Ok(Purchase {
                    request: request.0,
                    quantity,
                    voided: parts.next_element()?.unwrap_or(false),
                })
            }
        }
        from.deserialize_seq(Parts)
    }
}
