//! The files of the till's page.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use http::{HeaderMap, StatusCode};
use parking_lot::Mutex;
use prost::Message as _;
use prost_types::FileDescriptorSet;
use quorate_gateway_http::{
    answer::Answer,
    etag::Tag,
    gzip,
    languages::Languages,
    web::{self, File},
};
use quorate_proto::{FILE_DESCRIPTOR_SET, program::Program};
use sha2::{Digest as _, Sha256};

use super::{
    languages::{self, TextFile},
    look,
};

/// A file of `gateway/web` at its path.
macro_rules! file {
    ($($names:literal),+) => {
        quorate_gateway_http::web_file!("../web", $($names),+)
    };
}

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
    file!("/install.js", "till/install.js"),
    file!("/journal.js", "till/journal.js"),
    file!("/kept.js", "till/kept.js"),
    file!("/keyboard.js", "till/keyboard.js"),
    file!("/language.js", "till/language.js"),
    file!("/late.js", "till/late.js"),
    file!("/licence.js", "till/licence.js"),
    file!("/line.js", "till/line.js"),
    file!("/machine.js", "till/machine.js"),
    file!("/memory.js", "till/memory.js"),
    file!("/menu.js", "till/menu.js"),
    file!("/offline-rule.js", "till/offline-rule.js"),
    file!("/outbox.js", "till/outbox.js"),
    file!("/pace.js", "till/pace.js"),
    file!("/quantity.js", "till/quantity.js"),
    file!("/qr-reader.js", "till/qr-reader.js"),
    file!("/ration.js", "till/ration.js"),
    file!("/receipt.js", "till/receipt.js"),
    file!("/resend.js", "till/resend.js"),
    file!("/rule.js", "till/rule.js"),
    file!("/saved.js", "till/saved.js"),
    file!("/scanner.js", "till/scanner.js"),
    file!("/scheme.js", "till/scheme.js"),
    file!("/selling.js", "till/selling.js"),
    file!("/settling.js", "till/settling.js"),
    file!("/shares.js", "till/shares.js"),
    file!("/shift.js", "till/shift.js"),
    file!("/sight.js", "till/sight.js"),
    file!("/slip.js", "till/slip.js"),
    file!("/sound.js", "till/sound.js"),
    file!("/start.js", "till/start.js"),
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
    file!("/libraries.js", "vendor/libraries.js"),
    file!("/qr.js", "vendor/qr.js"),
];

/// The scripts of other projects. Their comments are licences, and must stay.
const VENDORED: [&str; 2] = ["/libraries.js", "/qr.js"];

/// It gets the digests of all other files at its end. When one changes, browsers install it again.
const WORKER: File = file!("/worker.js", "till/worker.js");

/// The contract, from which the page learns the messages.
const CONTRACT: &str = "/contract.bin";

/// Everything that a browser loads for the till.
pub(super) struct Files {
    contract: Vec<u8>,
    texts: Vec<TextFile>,
    /// Made again when the default program changes.
    edition: Mutex<Option<Arc<Edition>>>,
}

/// The files under one default program.
struct Edition {
    program: Option<Program>,
    by_path: BTreeMap<String, Content>,
}

struct Content {
    body: Vec<u8>,
    /// As `worker.js` computes it.
    digest: String,
    compressed: OnceLock<Vec<u8>>,
}

impl Files {
    pub(super) fn new(languages: &Languages) -> Files {
        Files {
            contract: contract(),
            texts: languages::files(languages),
            edition: Mutex::default(),
        }
    }

    /// The answer to a request for `path`. `program` is the default one.
    pub(super) fn answer(
        &self,
        path: &str,
        request: &HeaderMap,
        program: Option<&Program>,
    ) -> Answer {
        let edition = self.edition(program);
        let answer = match edition.by_path.get(path) {
            Some(file) => {
                let whole = || Answer::ok(web::content_type(path), file.body.clone());
                let answer = Tag::of_digest(&file.digest).answer(request, whole);
                gzip::compress_once(answer, request, &file.compressed)
            }
            None => Answer::empty(StatusCode::NOT_FOUND),
        };
        // The page's own worker keeps the files, all of one version.
        web::guarded(answer, "worker")
    }

    fn edition(&self, program: Option<&Program>) -> Arc<Edition> {
        let program = program.filter(|program| !web::has_korean_pages(program));
        let mut kept = self.edition.lock();
        kept.take_if(|edition| edition.program.as_ref() != program);
        kept.get_or_insert_with(|| Arc::new(self.assemble(program)))
            .clone()
    }

    fn assemble(&self, program: Option<&Program>) -> Edition {
        let mut by_path = BTreeMap::from([(CONTRACT.to_owned(), Content::new(&self.contract))]);
        for file in FILES {
            let own = program.and_then(|program| look::text(file.path, file.text, program));
            let is_ours = is_script(file.path) && !VENDORED.contains(&file.path);
            let own = own.or_else(|| is_ours.then(|| without_comments(file.text)));
            let text = own.as_deref().unwrap_or(file.text);
            by_path.insert(file.path.to_owned(), Content::new(text.as_bytes()));
        }
        for file in &self.texts {
            by_path.insert(file.path.clone(), Content::new(file.json.as_bytes()));
        }
        let digests = by_path.iter().map(|(path, file)| (path, &*file.digest));
        let digests: serde_json::Value = digests.collect();
        let worker = format!("{}\nObject.assign(digests, {digests});\n", WORKER.text);
        by_path.insert(WORKER.path.to_owned(), Content::new(worker.as_bytes()));
        Edition {
            program: program.cloned(),
            by_path,
        }
    }
}

impl Content {
    fn new(body: &[u8]) -> Content {
        let start = *Sha256::digest(body).first_chunk().expect("32 bytes");
        Content {
            body: body.to_vec(),
            digest: format!("{:016x}", u64::from_be_bytes(start)),
            compressed: OnceLock::new(),
        }
    }
}

fn is_script(path: &str) -> bool {
    matches!(path.rsplit_once('.'), Some((_, "js")))
}

/// A script without the comments that begin a line, which are a fifth of a till's download. Line numbers stay the same.
///
/// This does not parse the script, so no line inside a template literal may begin like a comment.
fn without_comments(script: &str) -> String {
    let mut code = String::new();
    let mut is_in_comment = false;
    for line in script.lines() {
        if is_in_comment || line.trim_start().starts_with("/**") {
            let rest = line.split_once("*/").map(|(_, rest)| rest);
            is_in_comment = rest.is_none();
            code.push_str(rest.unwrap_or_default());
        } else if !line.trim_start().starts_with("//") {
            code.push_str(line);
        }
        code.push('\n');
    }
    code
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

    use quorate_gateway_http::headers;

    use super::*;

    fn files(contract: &[u8], texts: Vec<TextFile>) -> Files {
        Files {
            contract: contract.to_vec(),
            texts,
            edition: Mutex::default(),
        }
    }

    fn text(files: &Files, path: &str) -> String {
        String::from_utf8(files.answer(path, &HeaderMap::new(), None).body).expect("UTF-8")
    }

    #[test]
    fn the_worker_keeps_every_file() {
        let [worker, other] = [0, 1].map(|it| text(&files(&[it], vec![]), WORKER.path));
        assert_ne!(worker, other, "another contract is another version");
        for path in FILES
            .iter()
            .map(|file| file.path)
            .chain([CONTRACT, WORKER.path])
        {
            let is_kept = worker.contains(&format!("\"{path}\":"));
            assert_eq!(is_kept, path != WORKER.path, "{path}");
        }
    }

    #[test]
    fn another_release_sends_only_the_files_that_differ() {
        let [old, new] = [0, 1].map(|it| files(&[it], vec![]));
        for (path, status) in [("/app.js", 304), (CONTRACT, 200), (WORKER.path, 200)] {
            let first = old.answer(path, &HeaderMap::new(), None);
            let tag = first.headers["etag"].to_str().expect("ASCII");
            let again = new.answer(path, &headers(&[("if-none-match", tag)]), None);
            assert_eq!(again.status, status, "{path}");
            assert_eq!(again.headers["cache-control"], "no-cache");
        }
    }

    #[test]
    fn a_changed_text_is_another_version_and_the_worker_keeps_its_file() {
        let worker = |title: &str| {
            let file = format!(r#"{{"language": "fr", "till": {{"title": "{title}"}}}}"#);
            let file = quorate_gateway_http::languages::LanguageFile::parse(&file)
                .expect("a language file");
            let texts = languages::files(&Languages::with(vec![file]).expect("one file"));
            text(&files(&[], texts), WORKER.path)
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
    fn a_script_loses_its_comments_and_keeps_its_lines() {
        let script = "// a\n/**\n * b\n */\n/** c */ go('//');\n";
        assert_eq!(without_comments(script), "\n\n\n\n go('//');\n");
    }

    #[test]
    fn a_till_reads_the_ids_of_every_scheme() {
        let shapes = text(&files(&[], vec![]), "/id.js");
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
