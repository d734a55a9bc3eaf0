//! The runbooks of the manual, built into the program: an outage may include the way to the internet.

use serde_json::Value;

const PAGE: &str = include_str!("../../../../docs/operating/runbooks.md");

/// The Markdown below each heading of the second level, by that heading.
pub(super) fn sections() -> Value {
    let sections = PAGE.split("\n## ").skip(1);
    let sections = sections.filter_map(|section| section.split_once('\n'));
    sections
        .map(|(name, text)| (name.trim(), text.trim()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_problem_has_its_runbook() {
        let sources = [
            include_str!("../../../../gateway/server/admin/src/status/problems.rs"),
            include_str!("../../../../gateway/web/console/verdict.js"),
        ];
        // Names of runbooks are the only texts there that are written like `NodeDown`.
        let is_name = |text: &&str| {
            text.starts_with(char::is_uppercase) && text.chars().all(char::is_alphabetic)
        };
        let sections = sections();
        for source in sources {
            let names: Vec<&str> = source.split('"').filter(is_name).collect();
            assert!(!names.is_empty());
            for name in names {
                assert!(
                    sections[name].as_str().is_some_and(|text| !text.is_empty()),
                    "{name}"
                );
            }
        }
    }
}
