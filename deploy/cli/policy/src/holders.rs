//! Reads what a program says about its holders: their IDs, cards, classes and exceptions.

use quorate_proto::{
    id_scheme::{CheckDigit, DefinedScheme, IdScheme, SchemeError},
    ids::ClassId,
    limits::{CLASSES_MAX, DEFINED_SCHEMES_MAX, EXCEPTIONS_MAX},
    program::{CardUse, Exception},
};

use crate::{
    draft::{each, first_repeat, parse_id},
    name_or::{NameOr, Section},
    remark::Remark,
    schema::{CardsEntry, ExceptionEntry, SchemeEntry, WeightedEntry},
};

impl Section for SchemeEntry {
    const EXPECTED: &'static str =
        "a built-in scheme such as KR-RRN, or {name: MY-ID, shapes: [\"9{12}\"]}";
}

impl Section for WeightedEntry {
    const EXPECTED: &'static str = "luhn, verhoeff or {weights: [7, 3, 1], map: \"0123456789\"}";
}

impl From<CardsEntry> for CardUse {
    fn from(entry: CardsEntry) -> Self {
        match entry {
            CardsEntry::Required => Self::Required,
            CardsEntry::Optional => Self::Optional,
        }
    }
}

/// The built-in schemes, and those that the file defines.
pub(super) fn id_schemes(
    entries: Option<&[NameOr<SchemeEntry>]>,
) -> Result<(Vec<IdScheme>, Vec<DefinedScheme>), Remark> {
    let Some(entries) = entries else {
        return Ok((IdScheme::IMPLIED.to_vec(), Vec::new()));
    };
    let (mut built_in, mut defined) = (Vec::new(), Vec::new());
    for (index, entry) in entries.iter().enumerate() {
        let path = format!("id_schemes.{index}");
        match entry {
            NameOr::Name(name) => built_in.push(name.parse().map_err(|error| {
                let why = format!("`id_schemes`: {error}; define any other as {{name: MY-ID, shapes: [\"9{{12}}\"]}}");
                Remark::new(&path, why)
            })?),
            NameOr::Section(entry) => {
                let title = format!("ID scheme {:?}", entry.name);
                defined.push(scheme(entry).map_err(|remark| remark.within(&path, title))?);
            }
        }
        if defined.len() > DEFINED_SCHEMES_MAX {
            let why =
                format!("`id_schemes`: a program defines at most {DEFINED_SCHEMES_MAX} schemes");
            return Err(Remark::new(path, why));
        }
    }
    Ok((built_in, defined))
}

fn scheme(entry: &SchemeEntry) -> Result<DefinedScheme, Remark> {
    let scheme = DefinedScheme {
        name: entry.name.clone(),
        shapes: each(&entry.shapes, "shapes", |shape| {
            shape
                .parse()
                .map_err(|error| format!("`shapes`: {shape:?}: {error}"))
        })?,
        checks: each(&entry.check, "check", check)?,
    };
    let Err(error) = scheme.check() else {
        return Ok(scheme);
    };
    let key = match error {
        SchemeError::Name => "name",
        SchemeError::Count | SchemeError::Syntax | SchemeError::Length => "shapes",
        SchemeError::CheckNeedsDigits | SchemeError::Weighted | SchemeError::CheckKind => "check",
    };
    Err(Remark::new(key, format!("`{key}`: {error}")))
}

fn check(entry: &NameOr<WeightedEntry>) -> Result<CheckDigit, String> {
    match entry {
        NameOr::Name(name) if name == "luhn" => Ok(CheckDigit::Luhn),
        NameOr::Name(name) if name == "verhoeff" => Ok(CheckDigit::Verhoeff),
        NameOr::Name(name) => Err(format!(
            "`check`: {name:?} is none of {}",
            WeightedEntry::EXPECTED
        )),
        NameOr::Section(WeightedEntry { weights, map }) => Ok(CheckDigit::Weighted {
            weights: weights.clone(),
            map: map.clone(),
        }),
    }
}

pub(super) fn classes(names: &[String]) -> Result<Vec<ClassId>, Remark> {
    let classes = each(names, "classes", |name| {
        let built_in = "`classes`: `other` is built in, for holders who are not in the register; leave it out here";
        let class = Some(parse_id("`classes`:", name)?).filter(|class| *class != ClassId::other());
        class.ok_or_else(|| built_in.to_owned())
    })?;
    few_and_distinct("classes", &classes, CLASSES_MAX)?;
    Ok(classes)
}

pub(super) fn exceptions(entries: &[ExceptionEntry]) -> Result<Vec<Exception>, Remark> {
    let exceptions = each(entries, "exceptions", |entry| {
        Ok(Exception {
            ground: parse_id("`exceptions`: the ground", &entry.ground)?,
            lifts_limits: entry.lifts_limits,
        })
    })?;
    let grounds: Vec<_> = exceptions.iter().map(|it| it.ground).collect();
    few_and_distinct("exceptions", &grounds, EXCEPTIONS_MAX)?;
    Ok(exceptions)
}

/// Refuses the list at `key` if it is too long or has an item twice.
pub(super) fn few_and_distinct<T: PartialEq + std::fmt::Display>(
    key: &str,
    items: &[T],
    most: usize,
) -> Result<(), Remark> {
    if items.len() > most {
        return Err(Remark::new(
            key,
            format!("`{key}` has at most {most} entries"),
        ));
    }
    match first_repeat(items) {
        Some(index) => Err(Remark::new(
            format!("{key}.{index}"),
            format!("`{key}`: {} is listed twice", items[index]),
        )),
        None => Ok(()),
    }
}
