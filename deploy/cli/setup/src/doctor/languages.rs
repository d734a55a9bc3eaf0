//! The texts of a gateway's language files, for the pages that it serves.

use quorate_gateway::GatewayConfig;

use super::{Check, Finding, Verdict};

pub(super) fn examine(config: &GatewayConfig) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (tag, warnings) in config.language_warnings() {
        let found = |verdict, what: &str| Check::Languages.found(verdict, format!("{tag}: {what}"));
        if warnings.is_empty() {
            findings.push(found(Verdict::Ok, "no text is missing or wrong"));
        }
        findings.extend(warnings.iter().map(|it| found(Verdict::Warning, it)));
    }
    findings
}
