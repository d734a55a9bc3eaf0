//! `quorate language`: the texts of the public page and the till, as a file for a translator.

use clap::Args;
use quorate_common::{
    exit::{Exit, Failure},
    ui::output::Output,
};
use quorate_gateway::Languages;

#[derive(Args, Debug)]
pub(crate) struct LanguageArgs {
    /// The language, such as fr or pt-BR; the texts are English unless the language is shipped
    #[arg(value_name = "TAG")]
    tag: String,
}

pub(crate) fn run(args: &LanguageArgs, output: Output) -> Result<Exit, Failure> {
    let file = Languages::template(&args.tag).map_err(|error| Failure::usage(error.to_string()))?;
    let text = serde_json::to_string_pretty(&file).expect("its keys are texts");
    let value = serde_json::json!({ "language": file.tag(), "file": text });
    output.show(&value, |_| text)
}
