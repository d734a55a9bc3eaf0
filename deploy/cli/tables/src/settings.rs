//! What a program says about its registers and paper lists, for the inference of their dialect.

use std::sync::Arc;

use crate::{ids::Ids, paper_list::ListContext, register::RegisterContext, table::Setting};

pub(crate) fn of_register(context: &RegisterContext) -> Setting {
    let (program, zone) = (context.program, context.program.zone());
    let languages = program.languages();
    let mut setting =
        Setting::new(zone, languages.iter().map(|it| &*it.language)).at(zone, context.now_ms);
    let ids = program
        .classes()
        .iter()
        .map(|id| (id.as_str(), id.as_str()));
    let names = languages.iter().flat_map(|it| &it.classes);
    for (id, name) in ids.chain(names.map(|(id, name)| (&**id, &**name))) {
        setting.add_choice("class", id, name, false);
        setting.add_choice("then", id, name, false);
    }
    setting.needs_own_site = program.requires_own_sites();
    let ids = Ids::of_register(context);
    setting.is_id = Some(Arc::new(move |cell| ids.read(cell).is_ok()));
    setting
}

pub(crate) fn of_list(context: &ListContext) -> Setting {
    let program = context.summary;
    let languages = &program.languages;
    let tags = languages.iter().map(|it| &*it.language);
    let mut setting = Setting::new(context.zone, tags).at(context.zone, context.now_ms);
    let ids = Ids::of_list(context);
    setting.is_id = Some(Arc::new(move |cell| ids.read(cell).is_ok()));
    let default = context.default_product();
    setting.has_named_product = context.product.is_some();
    for product in &program.products {
        let names = languages
            .iter()
            .filter_map(|it| it.products.get(&product.id));
        for name in [&product.id, &product.name].into_iter().chain(names) {
            setting.add_choice("product", &product.id, name, product.id == default.as_str());
        }
        setting.has_three_decimals |= product.decimals == 3;
        let names = languages
            .iter()
            .filter_map(|it| it.units.get(&product.unit));
        for name in names.chain([&product.unit]) {
            setting.add_unit(name, &product.unit);
        }
    }
    let proxies = program.proxy_grounds.iter().map(|it| ("proxy_reason", it));
    let exceptions = program
        .exceptions
        .iter()
        .map(|it| ("exception", &it.ground));
    for (column, ground) in proxies.chain(exceptions) {
        let names = languages.iter().filter_map(|it| it.grounds.get(ground));
        for name in names.chain([ground]) {
            setting.add_choice(column, ground, name, false);
        }
    }
    setting
}
