//! Generates `docs/reference` from the code, and checks that the pages are up to date. `make reference` writes them.
//!
//! This is a test module of the program `quorate`, because only there the command line can be inspected. What exists at
//! run time is asked: commands, reasons, metrics. Keys and limits are read from the source, with their doc comments.

mod advice;
mod commands;
mod configuration;
mod constants;
mod contract;
mod errors;
mod keys;
mod limits;
mod markdown;
mod metrics;
mod openapi;
mod program_file;
mod services;
mod source;

use std::fs;

use markdown::Page;

/// Compares the page with its file, or writes the file if `make reference` asks for it.
fn check(name: &str, page: Page) {
    check_text(name, page.into_text());
}

fn check_text(name: &str, current: String) {
    let path = source::root().join("docs/reference").join(name);
    #[expect(clippy::disallowed_methods, reason = "`make reference` sets it")]
    if std::env::var_os("WRITE_REFERENCE").is_some() {
        fs::write(&path, current).expect("the page can be written");
        return;
    }
    let stored = fs::read_to_string(&path).unwrap_or_default();
    let only_in = |text: &str, other: &str, sign: char| -> String {
        let lines = text.lines();
        let lines = lines.filter(|line| other.lines().all(|other| other != *line));
        lines.map(|line| format!("{sign} {line}\n")).collect()
    };
    assert!(
        stored == current,
        "\n{}{}\ndocs/reference/{name} differs from the code. Run `make reference`.\n",
        only_in(&stored, &current, '-'),
        only_in(&current, &stored, '+'),
    );
}

#[test]
fn the_commands_are_up_to_date() {
    check("commands.md", commands::page());
}

#[test]
fn the_configuration_is_up_to_date() {
    check("configuration.md", configuration::page());
}

#[test]
fn the_program_file_is_up_to_date() {
    check("program-file.md", program_file::page());
}

#[test]
fn the_errors_are_up_to_date() {
    check("errors.md", errors::page());
}

#[test]
fn the_services_are_up_to_date() {
    check("api.md", services::page());
    check("admin-api.md", services::admin_page());
}

#[test]
fn the_openapi_file_is_up_to_date() {
    check_text("openapi.json", format!("{:#}\n", openapi::document()));
}

#[test]
fn the_limits_are_up_to_date() {
    check("limits.md", limits::page());
}

#[test]
fn the_metrics_are_up_to_date() {
    check("metrics.md", metrics::page());
}
