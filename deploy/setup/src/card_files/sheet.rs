//! A page of cards in the size of a bank card, ten on a sheet of A4 or Letter. It needs no other file and no script.
//!
//! A card has only the program's own names, in its first language, so there is nothing to translate.

use askama::Template;
use qrcode::{Color, EcLevel, QrCode};
use quorate_proto::{admin::IssuedCard, program::Program};
use quorate_shell::exit::Failure;

pub(super) const END: &str = "</body>\n</html>\n";

/// The white border that scanners need, in modules (ISO/IEC 18004).
const QUIET_ZONE: usize = 4;

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<!doctype html>
<html lang="{{ language }}">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{{ title }}</title>
<style>
@page { margin: 4mm 12mm; }
body { margin: 0; font: 10pt/1.25 system-ui, sans-serif; color: #000; background: #fff; }
article { float: left; display: flex; align-items: center; box-sizing: border-box; width: 85.6mm; height: 54mm; padding: 1mm;
  border: 0.1mm dashed #888; break-inside: avoid; overflow: hidden; }
svg { flex: none; width: 46mm; height: 46mm; }
div { min-width: 0; padding: 0 1mm; overflow-wrap: anywhere; }
h2, p { margin: 0 0 2mm; font-size: inherit; }
.id { font: bold 12pt ui-monospace, monospace; }
.serial { font-size: 7pt; }
@media screen { body { margin: 4mm; } article { margin: 2mm; } }
</style>
</head>
<body>
"#
)]
struct Start<'a> {
    language: &'a str,
    title: &'a str,
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r##"
<article>
<svg viewBox="0 0 {{ size }} {{ size }}" role="img" aria-label="QR" shape-rendering="crispEdges"><path stroke="#000" d="{{ path }}"/></svg>
<div>
<h2 dir="auto">{{ title }}</h2>
<p class="id">{{ id }}</p>
<p dir="auto">{{ class }}{% if members > 1 %} × {{ members }}{% endif %}</p>
<p class="serial">№ {{ serial }}</p>
</div>
</article>
"##
)]
struct Face<'a> {
    /// Of the QR code with its border, modules.
    size: usize,
    path: String,
    title: &'a str,
    id: &'a str,
    class: &'a str,
    members: u32,
    serial: u32,
}

/// Everything before the first card.
pub(super) fn start(program: &Program) -> String {
    let names = program.languages().first();
    let start = Start {
        language: names.map_or("en", |it| &it.language),
        title: &title(program),
    };
    start.to_string()
}

pub(super) fn card(program: &Program, id: &str, card: &IssuedCard) -> Result<String, Failure> {
    // Level M survives a crease, and keeps the modules of the longest card larger than half a millimetre.
    let code = QrCode::with_error_correction_level(&card.text, EcLevel::M);
    let code = code.map_err(|error| Failure::unexpected(format!("no QR code: {error}")))?;
    let names = program.languages().first();
    let class = names.and_then(|it| it.classes.get(&card.class));
    let class = class.unwrap_or(&card.class);
    let face = Face {
        size: code.width() + 2 * QUIET_ZONE,
        path: strokes(&code),
        title: &title(program),
        id,
        class: if program.classes().is_empty() {
            ""
        } else {
            class
        },
        members: card.members,
        serial: card.serial,
    };
    Ok(face.to_string())
}

fn title(program: &Program) -> String {
    let name = program.languages().first().map(|it| it.program.clone());
    let name = name.filter(|name| !name.is_empty());
    name.unwrap_or_else(|| program.id().to_string())
}

/// One stroke for each run of dark modules. The library's SVG has a square for each module, and is four times as large.
fn strokes(code: &QrCode) -> String {
    let mut path = String::new();
    for (row, y) in code.to_colors().chunks(code.width()).zip(QUIET_ZONE..) {
        path.push_str(&format!("M{QUIET_ZONE} {y}.5"));
        for run in row.chunk_by(|one, next| one == next) {
            let length = run.len();
            path.push_str(&match run[0] {
                Color::Dark => format!("h{length}"),
                Color::Light => format!("m{length} 0"),
            });
        }
    }
    path
}
