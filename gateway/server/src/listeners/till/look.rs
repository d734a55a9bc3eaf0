//! What the page of a till takes from the default program before it is registered: languages, icon and name.

use askama::Template;
use quorate_proto::program::Program;
use serde_json::{Value, json};

/// For a program without an icon. The usual picture is a mask.
const SYMBOL: &str = "🎫";

#[derive(Template)]
#[template(path = "public/symbol.svg")]
struct Icon<'a> {
    symbol: &'a str,
}

/// The text that replaces the file at this path; `None`: the file is the same for all programs.
pub(crate) fn text(path: &str, usual: &str, program: &Program) -> Option<String> {
    let names = program.languages();
    match path {
        "/program.json" => {
            let languages = names.iter().map(|it| json!({ "language": it.language }));
            let languages: Vec<Value> = languages.collect();
            let summary = json!({
                "extended": program.is_extended(),
                "languages": languages,
                "timeZone": program.time_zone(),
            });
            Some(summary.to_string())
        }
        "/icon.svg" => {
            let symbol = program.icon().unwrap_or(SYMBOL);
            Some(Icon { symbol }.to_string())
        }
        "/till.webmanifest" => {
            let name = names.first().map(|it| it.program.clone());
            let name = name.filter(|name| !name.is_empty());
            let name = name.unwrap_or_else(|| program.id().to_string());
            let mut manifest: Value = serde_json::from_str(usual).ok()?;
            manifest["name"] = name.as_str().into();
            manifest["short_name"] = name.into();
            Some(manifest.to_string())
        }
        _ => None,
    }
}
