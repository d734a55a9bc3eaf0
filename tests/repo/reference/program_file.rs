//! `program-file.md`: the keys of a ration program.

use std::path::Path;

use super::{keys, markdown::Page};

const EXAMPLE: &str = include_str!("program.yaml");

pub(super) fn page() -> Page {
    quorate_policy::parse(Path::new("program.yaml"), EXAMPLE).expect("the example is valid");
    let mut page = Page::new("The program file", "deploy/cli/policy/src/schema.rs");
    page.text(
        "A program says what is rationed, and by which rules. It is a YAML file in which an unknown key is an error.\n\
         [`quorate admin program explain`](commands.md#quorate-admin-program-explain) tries a sale against the file, and\n\
         [`quorate admin program apply`](commands.md#quorate-admin-program-apply) sends it to the cluster. A sale that a rule\n\
         does not allow gets a [denial reason](errors.md#denial-reasons).",
    );
    page.heading(2, "Example");
    page.code_block("yaml", EXAMPLE);
    page.text(
        "[Write a program](../policy/write-a-program.md#lists-of-limits) has examples with units, weights and cards. Real schemes\n\
         are in [`deploy/programs`](../../deploy/programs).",
    );
    page.heading(2, "Keys");
    page.text("Keys that are marked **Older form** keep working, but `allow` [takes their place](older-forms.md#rules).");
    let scope = keys::scope("deploy/cli/policy/src", "schema", &["proto/src/limits.rs"]);
    keys::describe(&mut page, &scope, "ProgramFile", |path, _| path.to_owned());
    page
}
