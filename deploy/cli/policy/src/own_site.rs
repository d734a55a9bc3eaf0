//! The key `own_site` of a rule: reading it, and saying it in words.

use quorate_proto::program::OwnSite;

use crate::{
    draft::{each, parse_id, site_types, with_values},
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
        parse_id("`own_site`: the class", text)
    })?;
    let site_types = site_types(&section.except_site_types, "own_site.except_site_types")?;
    let grounds = each(&section.except_grounds, "own_site.except_grounds", |text| {
        parse_id("`own_site`: the ground", text)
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
