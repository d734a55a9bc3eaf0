//! A page of cards in the size of a bank card, ten on a sheet of A4 or Letter. It needs no other file and no script.
//!
//! A card has only the program's own names, in its first language, so there is nothing to translate.

use askama::Template;
use quorate_common::exit::Failure;
use quorate_proto::{admin::IssuedCard, program::Program};

use crate::print_files::qr_code;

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
{{ qr_code|safe }}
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
    qr_code: String,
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
    let names = program.languages().first();
    let class = names.and_then(|it| it.classes.get(&card.class));
    let class = class.unwrap_or(&card.class);
    let face = Face {
        qr_code: qr_code(&card.text)?,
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
