//! The files of the till's page.

use std::{
    borrow::Cow,
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use http::{HeaderMap, StatusCode};
use prost::Message as _;
use prost_types::FileDescriptorSet;
use quorate_proto::{FILE_DESCRIPTOR_SET, program::Program};

use super::{
    languages::{self, TextFile},
    look,
};
use crate::{
    http::{
        answer::Answer,
        gzip,
        web::{self, File, file},
    },
    languages::Languages,
};

const FILES: &[File] = &[
    file!("/", "till/index.html"),
    file!("/till.css", "shared/look.css", "till/till.css"),
    file!("/icon.svg", "shared/icon.svg"),
    file!("/till.webmanifest", "till/till.webmanifest"),
    file!("/program.json", "till/program.json"),
    file!("/app.js", "till/app.js"),
    file!("/basket.js", "till/basket.js"),
    file!("/books.js", "till/books.js"),
    file!("/camera.js", "till/camera.js"),
    file!("/card.js", "till/card.js"),
    file!("/clock.js", "till/clock.js"),
    file!("/closing.js", "till/closing.js"),
    file!("/connection.js", "till/connection.js"),
    file!("/counter.js", "till/counter.js"),
    file!("/enrol.js", "till/enrol.js"),
    file!("/entry.js", "till/entry.js"),
    file!("/files.js", "till/files.js"),
    file!("/format.js", "till/format.js"),
    file!("/gateway.js", "till/gateway.js"),
    file!("/id.js", "till/id.js"),
    file!("/journal.js", "till/journal.js"),
    file!("/kept.js", "till/kept.js"),
    file!("/keyboard.js", "till/keyboard.js"),
    file!("/language.js", "till/language.js"),
    file!("/late.js", "till/late.js"),
    file!("/licence.js", "till/licence.js"),
    file!("/machine.js", "till/machine.js"),
    file!("/memory.js", "till/memory.js"),
    file!("/offer.js", "till/offer.js"),
    file!("/outbox.js", "till/outbox.js"),
    file!("/quantity.js", "till/quantity.js"),
    file!("/qr-reader.js", "till/qr-reader.js"),
    file!("/ration.js", "till/ration.js"),
    file!("/receipt.js", "till/receipt.js"),
    file!("/resend.js", "till/resend.js"),
    file!("/saved.js", "till/saved.js"),
    file!("/scanner.js", "till/scanner.js"),
    file!("/scheme.js", "till/scheme.js"),
    file!("/selling.js", "till/selling.js"),
    file!("/settling.js", "till/settling.js"),
    file!("/slip.js", "till/slip.js"),
    file!("/sound.js", "till/sound.js"),
    file!("/statement.js", "till/statement.js"),
    file!("/stock.js", "till/stock.js"),
    file!("/store.js", "till/store.js"),
    file!("/sync.js", "till/sync.js"),
    file!("/tasks.js", "till/tasks.js"),
    file!("/text.js", "till/text.js"),
    file!("/types.js", "till/types.js"),
    file!("/view-answer.js", "till/view-answer.js"),
    file!("/view-basket.js", "till/view-basket.js"),
    file!("/view-entry.js", "till/view-entry.js"),
    file!("/view-problems.js", "till/view-problems.js"),
    file!("/view-ration.js", "till/view-ration.js"),
    file!("/view-sales.js", "till/view-sales.js"),
    file!("/view-settle.js", "till/view-settle.js"),
    file!("/view-sheet.js", "till/view-sheet.js"),
    file!("/view-statement.js", "till/view-statement.js"),
    file!("/view-stock.js", "till/view-stock.js"),
    file!("/view.js", "till/view.js"),
    file!("/words.js", "till/words.js"),
    file!("/worker.js", "till/worker.js"),
    file!("/libraries.js", "vendor/libraries.js"),
    file!("/qr.js", "vendor/qr.js"),
];

/// It has the paths of the languages and the version of all files at its end. When that changes, browsers install it again, and replace the files.
const WORKER: &str = "/worker.js";

/// The contract, from which the page learns the messages.
const CONTRACT: &str = "/contract.bin";

/// Everything that a browser loads for the till.
pub(super) struct Files {
    contract: Vec<u8>,
    texts: Vec<TextFile>,
}

impl Files {
    pub(super) fn new(languages: &Languages) -> Files {
        Files {
            contract: contract(),
            texts: languages::files(languages),
        }
    }

    /// The answer to a request for `path`. `program` is the default one.
    pub(super) fn answer(
        &self,
        path: &str,
        request: &HeaderMap,
        program: Option<&Program>,
    ) -> Answer {
        gzip::compress(answer(path, &self.contract, &self.texts, program), request)
    }
}

fn answer(path: &str, contract: &[u8], texts: &[TextFile], program: Option<&Program>) -> Answer {
    let answer = match FILES.iter().find(|file| file.path == path) {
        Some(file) if path == WORKER => {
            let paths = serde_json::Value::from_iter(texts.iter().map(|it| &*it.path));
            let version = version(contract, texts, program);
            let text = format!(
                "{}\nfiles.push(...{paths});\n// {version:016x}\n",
                file.text
            );
            Answer {
                body: text.into(),
                ..file.answer()
            }
        }
        Some(file) => Answer {
            body: text_of(file, program).into_owned().into(),
            ..file.answer()
        },
        None if path == CONTRACT => Answer::ok("application/octet-stream", contract.to_vec()),
        None => match texts.iter().find(|it| it.path == path) {
            Some(file) => Answer::ok("application/json", file.json.clone().into()),
            None => Answer::empty(StatusCode::NOT_FOUND),
        },
    };
    // The page's own worker keeps the files, all of one version.
    web::guarded(answer, "worker")
}

/// `program` is the default one.
fn text_of(file: &File, program: Option<&Program>) -> Cow<'static, str> {
    let program = program.filter(|program| !web::has_korean_pages(program));
    let own = program.and_then(|program| look::text(file.path, file.text, program));
    own.map_or(Cow::Borrowed(file.text), Cow::Owned)
}

fn version(contract: &[u8], texts: &[TextFile], program: Option<&Program>) -> u64 {
    let mut hasher = DefaultHasher::new();
    (contract, texts).hash(&mut hasher);
    for file in FILES {
        text_of(file, program).hash(&mut hasher);
    }
    hasher.finish()
}

/// The descriptors of the terminals' messages, without their comments.
fn contract() -> Vec<u8> {
    let all = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET);
    let mut set = all.expect("the descriptors of the contract are valid");
    let is_needed = |name: &str| name.starts_with("quorate/v1/") || name.starts_with("google/");
    set.file.retain(|file| is_needed(file.name()));
    for file in &mut set.file {
        file.source_code_info = None;
    }
    set.encode_to_vec()
}

#[cfg(test)]
mod tests {
    use quorate_proto::id_scheme::IdScheme;

    use super::*;

    #[test]
    fn the_worker_keeps_every_file() {
        let text =
            |contract| String::from_utf8(answer(WORKER, contract, &[], None).body).expect("UTF-8");
        let worker = text(&[]);
        assert_ne!(worker, text(&[1]), "another contract is another version");
        for path in FILES.iter().map(|file| file.path).chain([CONTRACT]) {
            let is_kept = worker.contains(&format!("\"{path}\""));
            assert_eq!(is_kept, path != WORKER, "{path}");
        }
    }

    #[test]
    fn a_changed_text_is_another_version_and_the_worker_keeps_its_file() {
        let worker = |title: &str| {
            let file = format!(r#"{{"language": "fr", "till": {{"title": "{title}"}}}}"#);
            let file = crate::LanguageFile::parse(&file).expect("a language file");
            let texts = languages::files(&Languages::with(vec![file]).expect("one file"));
            String::from_utf8(answer(WORKER, &[], &texts, None).body).expect("UTF-8")
        };
        assert_eq!(worker("Caisse"), worker("Caisse"));
        assert_ne!(worker("Caisse"), worker("Guichet"));
        for path in [
            "/languages.json",
            "/languages/en.json",
            "/languages/fr.json",
        ] {
            assert!(worker("Caisse").contains(&format!("\"{path}\"")), "{path}");
        }
    }

    #[test]
    fn a_till_reads_the_ids_of_every_scheme() {
        let shapes = String::from_utf8(answer("/id.js", &[], &[], None).body).expect("UTF-8");
        for scheme in IdScheme::ALL {
            assert!(shapes.contains(scheme.name()), "{scheme}");
        }
    }

    #[test]
    fn the_contract_describes_the_services_of_terminals() {
        let set = FileDescriptorSet::decode(&*contract()).expect("a valid set");
        let services = set.file.iter().flat_map(|file| &file.service);
        let names: Vec<_> = services.map(|service| service.name()).collect();
        for name in ["Ration", "Sessions", "Slips", "Stock"] {
            assert!(names.contains(&name), "{names:?}");
        }
        assert!(!names.contains(&"Admin"));
    }
}
