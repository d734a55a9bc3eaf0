//! Names in `languages` for things that the program does not have.

use quorate_proto::{ids::SiteType, program::Program};

use super::Remark;
use crate::text::allow::all_classes;

/// A unit may have a name for each plural category of CLDR.
const PLURAL_ENDINGS: [&str; 7] = ["", ".zero", ".one", ".two", ".few", ".many", ".other"];

pub(super) fn unused(program: &Program) -> Vec<Remark> {
    let products = texts(program.product_ids());
    let classes = texts(all_classes(program));
    let proxies = program.rules().iter().flat_map(|rule| &rule.proxies);
    let exceptions = program.exceptions().iter().map(|it| it.ground);
    let grounds = texts(exceptions.chain(proxies.map(|it| it.id)));
    let units = program.product_ids();
    let units = units.filter_map(|id| program.measure(Some(id)).unit);
    let forms = |unit| PLURAL_ENDINGS.map(|ending| format!("{unit}{ending}"));
    let units: Vec<_> = units.chain(program.unit()).flat_map(forms).collect();
    let schemes = texts(program.id_scheme_names());

    let mut doubts = Vec::new();
    for (index, names) in program.languages().iter().enumerate() {
        let mut add = |key: &str, id: &str, why: &str| {
            let message = format!("`{key}`: {why}, so its name is never shown");
            let (path, tag) = (format!("languages.{index}"), &names.language);
            let doubt = Remark::new(format!("{key}.{id}"), message);
            doubts.push(doubt.within(path, format_args!("language {tag:?}")));
        };
        for (key, named, known) in [
            ("products", &names.products, &products),
            ("classes", &names.classes, &classes),
            ("grounds", &names.grounds, &grounds),
            ("units", &names.units, &units),
            ("id_schemes", &names.id_schemes, &schemes),
        ] {
            for id in named.keys().filter(|id| !known.contains(*id)) {
                add(key, id, &format!("the program has no {id:?}"));
            }
        }
        let is_type = |id: &str| SiteType::parse(id).is_ok_and(|it| it.to_string() == id);
        for id in names.site_types.keys().filter(|id| !is_type(id)) {
            let why = format!("{id:?} is not two digits, such as \"01\"");
            add("site_types", id, &why);
        }
    }
    doubts
}

fn texts(items: impl Iterator<Item = impl ToString>) -> Vec<String> {
    items.map(|it| it.to_string()).collect()
}
