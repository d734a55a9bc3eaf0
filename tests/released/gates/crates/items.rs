//! The facts of each public item, with those of the `impl` blocks that belong to it.

use std::collections::{BTreeMap, BTreeSet};

use syn::{
    Attribute, Field, Fields, ImplItem, Item, ItemEnum, ItemImpl, ItemStruct, ItemTrait, Path,
    Signature, Token, TraitItem, Type, punctuated::Punctuated,
};

use super::{
    modules::{Modules, PublicPaths, definition, is_for_tests, is_public},
    types::{Printer, bounded, join},
};

/// The fact of a type that has neither a private field nor `#[non_exhaustive]`.
const EXHAUSTIVE: &str = "is exhaustive";

/// Public items by their ids.
pub(super) type Items = BTreeMap<String, Described>;

/// What is known of one item.
#[derive(Default)]
pub(super) struct Described {
    pub(super) facts: Vec<String>,
    /// Facts that list all fields, so that a new field breaks them. They count only for types that callers fill in.
    pub(super) literals: Vec<String>,
    /// The ids of the types in its public fields.
    pub(super) contains: BTreeSet<String>,
    /// The ids of the types that callers pass to it, or return if they implement it.
    pub(super) takes: BTreeSet<String>,
}

pub(super) fn describe(modules: &Modules, public: &PublicPaths) -> Items {
    let mut items = Items::new();
    for (module, item) in modules.items() {
        let mut printer = Printer::new(modules, module);
        if let Item::Impl(block) = item {
            if let Some(id) = owner(block, &printer, modules, public) {
                printer.own_type = printer.ty(&block.self_ty);
                items.entry(id).or_default().add_impl(block, &printer);
            }
        } else if let Some((name, true)) = definition(item) {
            let id = format!("{module}::{name}");
            if public.contains_key(&id) {
                items.entry(id).or_default().add(item, &printer);
            }
        }
    }
    items
}

/// The item under which a block is listed: its type, or else something of ours in its header. `None` if callers cannot use it.
fn owner(
    block: &ItemImpl,
    printer: &Printer,
    modules: &Modules,
    public: &PublicPaths,
) -> Option<String> {
    let mut named = printer
        .ids_in(|it| it.ty(&block.self_ty) + &join(&block.trait_, "", |(path, _)| it.path(path)));
    named.retain(|id| modules.is_ours(id));
    if is_for_tests(&block.attrs) || named.iter().any(|id| !public.contains_key(id)) {
        return None;
    }
    match &*block.self_ty {
        Type::Path(own) => named.take(&printer.id(&own.path)).or(named.pop_first()),
        _ => named.pop_first(),
    }
}

impl Described {
    pub(super) fn is_exhaustive(&self) -> bool {
        self.facts.iter().any(|fact| fact == EXHAUSTIVE)
    }

    pub(super) fn is_struct(&self) -> bool {
        self.facts.iter().any(|fact| fact.starts_with("struct"))
    }

    fn add(&mut self, item: &Item, printer: &Printer) {
        match item {
            Item::Const(it) => self.facts.push(format!("const: {}", printer.ty(&it.ty))),
            Item::Static(it) => self.facts.push(format!("static: {}", printer.ty(&it.ty))),
            Item::Type(it) => {
                let (generics, ty) = (printer.generics(&it.generics), printer.ty(&it.ty));
                self.facts.push(format!("type{generics} = {ty}"));
            }
            Item::Fn(it) => self.add_function("", &it.sig, printer),
            Item::Struct(it) => self.add_struct(it, printer),
            Item::Enum(it) => self.add_enum(it, printer),
            Item::Trait(it) => self.add_trait(it, printer),
            _ => {}
        }
    }

    fn add_function(&mut self, prefix: &str, signature: &Signature, printer: &Printer) {
        self.facts
            .push(format!("{prefix}{}", printer.signature(signature)));
        // A fact of its own, so that a function may become `const`.
        if signature.constness.is_some() {
            self.facts.push(format!("fn {} is const", signature.ident));
        }
        self.takes
            .extend(printer.ids_in(|it| it.parameters(signature)));
    }

    fn add_struct(&mut self, item: &ItemStruct, printer: &Printer) {
        self.facts
            .push(format!("struct{}", printer.generics(&item.generics)));
        self.add_derives(&item.attrs);
        let is_visible = |field: &Field| is_public(&field.vis, &field.attrs);
        self.add_fields("", &item.fields, is_visible, printer);
        if item.fields.iter().all(is_visible) && !has(&item.attrs, "non_exhaustive") {
            self.facts.push(EXHAUSTIVE.to_owned());
            self.add_literal("", &item.fields);
        }
    }

    fn add_enum(&mut self, item: &ItemEnum, printer: &Printer) {
        self.facts
            .push(format!("enum{}", printer.generics(&item.generics)));
        self.add_derives(&item.attrs);
        if !has(&item.attrs, "non_exhaustive") {
            self.facts.push(EXHAUSTIVE.to_owned());
        }
        for variant in &item.variants {
            let prefix = format!("variant {} ", variant.ident);
            self.add_fields(&prefix, &variant.fields, |_| true, printer);
            if !has(&variant.attrs, "non_exhaustive") {
                self.add_literal(&prefix, &variant.fields);
            }
        }
    }

    fn add_fields(
        &mut self,
        prefix: &str,
        fields: &Fields,
        is_visible: impl Fn(&Field) -> bool,
        printer: &Printer,
    ) {
        for (index, field) in fields.iter().enumerate().filter(|(_, it)| is_visible(it)) {
            let name = field
                .ident
                .as_ref()
                .map_or(index.to_string(), ToString::to_string);
            let ty = printer.ty(&field.ty);
            self.facts.push(format!("{prefix}field {name}: {ty}"));
            self.contains.extend(printer.ids_in(|it| it.ty(&field.ty)));
            // `thiserror` implements it.
            if has(&field.attrs, "from") {
                self.facts.push(format!("impl From<{ty}>"));
            }
        }
    }

    /// Only named fields can grow in any type: a pattern has to know the number of the others.
    fn add_literal(&mut self, prefix: &str, fields: &Fields) {
        match fields {
            Fields::Unit => self.facts.push(format!("{prefix}is a unit")),
            Fields::Unnamed(_) => self
                .facts
                .push(format!("{prefix}is a tuple of {}", fields.len())),
            Fields::Named(_) => {
                let names: BTreeSet<_> = fields.iter().flat_map(|it| &it.ident).collect();
                let names = join(names, ", ", ToString::to_string);
                self.literals
                    .push(format!("{prefix}is filled in with {{{names}}}"));
            }
        }
    }

    fn add_derives(&mut self, attributes: &[Attribute]) {
        for derive in attributes.iter().filter(|it| it.path().is_ident("derive")) {
            let paths = derive.parse_args_with(Punctuated::<Path, Token![,]>::parse_terminated);
            for path in paths.expect("a derive lists paths") {
                self.facts
                    .extend(path.segments.last().map(|it| format!("impl {}", it.ident)));
            }
        }
    }

    fn add_trait(&mut self, item: &ItemTrait, printer: &Printer) {
        let head = format!("trait{}", printer.generics(&item.generics));
        self.facts
            .push(bounded(head, &printer.bounds(&item.supertraits)));
        for member in &item.items {
            let (name, fact, has_default) = match member {
                TraitItem::Fn(it) => {
                    self.takes
                        .extend(printer.ids_in(|printer| printer.signature(&it.sig)));
                    (
                        &it.sig.ident,
                        printer.signature(&it.sig),
                        it.default.is_some(),
                    )
                }
                TraitItem::Const(it) => (
                    &it.ident,
                    format!("const {}: {}", it.ident, printer.ty(&it.ty)),
                    it.default.is_some(),
                ),
                TraitItem::Type(it) => (
                    &it.ident,
                    bounded(format!("type {}", it.ident), &printer.bounds(&it.bounds)),
                    false,
                ),
                _ => continue,
            };
            self.facts.push(fact);
            if !has_default {
                self.facts.push(format!("requires {name}"));
            }
        }
    }

    fn add_impl(&mut self, block: &ItemImpl, printer: &Printer) {
        let (generics, own_type) = (printer.generics(&block.generics), &printer.own_type);
        let is_plain = matches!(&*block.self_ty, Type::Path(it) if printer.id(&it.path).starts_with("quorate_"))
            && !own_type.contains('<');
        // A plain implementation reads like a derived one, so that either can replace the other.
        let head = match &block.trait_ {
            Some((path, _)) if is_plain => format!("impl{generics} {}", printer.path(path)),
            Some((path, _)) => format!("impl{generics} {} for {own_type}", printer.path(path)),
            None if is_plain => String::new(),
            None => format!("impl{generics} {own_type}: "),
        };
        for member in &block.items {
            match member {
                ImplItem::Fn(it) if is_public(&it.vis, &it.attrs) => {
                    self.add_function(&head, &it.sig, printer)
                }
                ImplItem::Const(it) if is_public(&it.vis, &it.attrs) => {
                    self.facts
                        .push(format!("{head}const {}: {}", it.ident, printer.ty(&it.ty)));
                }
                ImplItem::Type(it) => self.facts.push(format!(
                    "{head}: type {} = {}",
                    it.ident,
                    printer.ty(&it.ty)
                )),
                _ => {}
            }
        }
        if block.trait_.is_some() {
            self.facts.push(head);
        }
    }
}

fn has(attributes: &[Attribute], name: &str) -> bool {
    attributes.iter().any(|it| it.path().is_ident(name))
}
