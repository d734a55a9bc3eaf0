//! The key `own_site` of a rule: reading it, and saying it in words.

use quorate_proto::{
    ids::{ClassId, GroundId, SiteType},
    program::OwnSite,
};

use crate::{
    draft::{LOWER_CASE_ID, each, with_values},
    name_or::{NameOr, Section},
    remark::Remark,
    schema::{OwnSiteEntry, RuleEntry},
    text::listed,
};

impl Section for OwnSiteEntry {
    const EXPECTED: &'static str =
        "required, none, or a section with `for`, `except_site_types` or `except_grounds`";
}

/// `is_written`: whether the rule has a key.
pub(super) fn read(
    entry: &RuleEntry,
    is_written: impl Fn(&str) -> bool,
) -> Result<Option<OwnSite>, Remark> {
    with_values(&[("own_site", entry.own_site.is_some())], &is_written)?;
    let section = match &entry.own_site {
        None => return Ok(None),
        Some(NameOr::Name(name)) if name == "none" => return Ok(None),
        Some(NameOr::Name(name)) if name == "required" => return Ok(Some(OwnSite::default())),
        Some(NameOr::Name(name)) => {
            let why = format!(
                "`own_site`: {name:?} is not known; write {}",
                OwnSiteEntry::EXPECTED
            );
            return Err(Remark::new("own_site", why));
        }
        Some(NameOr::Section(section)) => section,
    };
    // An empty list reads like "nobody", and would mean "everybody".
    with_values(
        &[("own_site.for", !section.classes.is_empty())],
        &is_written,
    )?;
    let classes = each(&section.classes, "own_site.for", |text| {
        ClassId::parse(text)
            .map_err(|error| format!("`own_site`: the class {text:?} {error}; {LOWER_CASE_ID}"))
    })?;
    let site_types = each(
        &section.except_site_types,
        "own_site.except_site_types",
        |text| {
            SiteType::parse(text)
                .map_err(|error| format!("`except_site_types`: {error}, not {text:?}"))
        },
    )?;
    let grounds = each(&section.except_grounds, "own_site.except_grounds", |text| {
        GroundId::parse(text)
            .map_err(|error| format!("`own_site`: the ground {text:?} {error}; {LOWER_CASE_ID}"))
    })?;
    Ok(Some(OwnSite::new(classes, site_types, grounds)))
}

/// "required for poor, except at sites of type 02".
pub(super) fn sentence(own: &OwnSite) -> String {
    let mut text = "required".to_owned();
    if !own.classes.is_empty() {
        text += &format!(" for {}", listed(&own.classes, "and"));
    }
    text.extend(exemptions(own).map(|it| format!(", except {it}")));
    text
}

/// "at sites of type 02, or with the exception moved"; `None`: there are none.
pub(super) fn exemptions(own: &OwnSite) -> Option<String> {
    let (types, grounds) = (&own.except_site_types, &own.except_grounds);
    let mut parts = Vec::new();
    if !types.is_empty() {
        parts.push(format!("at sites of type {}", listed(types, "or")));
    }
    if !grounds.is_empty() {
        parts.push(format!("with the exception {}", listed(grounds, "or")));
    }
    (!parts.is_empty()).then(|| parts.join(", or "))
}
