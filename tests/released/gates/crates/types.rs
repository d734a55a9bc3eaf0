//! Writes types and signatures in one spelling, which does not depend on imports, on `Self`, or on the names of parameters.

use std::{cell::RefCell, collections::BTreeSet};

use syn::{
    Expr, FnArg, GenericArgument, GenericParam, Generics, Lifetime, Lit, Path, PathArguments,
    ReceiverKind, ReturnType, Signature, Type, TypeParamBound, WherePredicate,
};

use super::modules::{Modules, short_name};

/// Writes what stands in one module. It panics at syntax that it does not know, so that no change goes unseen.
pub(super) struct Printer<'a> {
    modules: &'a Modules,
    module: &'a str,
    /// What `Self` stands for.
    pub(super) own_type: String,
    /// The ids of the paths that were written.
    mentioned: RefCell<BTreeSet<String>>,
}

pub(super) fn join<T>(
    items: impl IntoIterator<Item = T>,
    separator: &str,
    write: impl FnMut(T) -> String,
) -> String {
    items
        .into_iter()
        .map(write)
        .collect::<Vec<_>>()
        .join(separator)
}

impl<'a> Printer<'a> {
    pub(super) fn new(modules: &'a Modules, module: &'a str) -> Self {
        Self {
            modules,
            module,
            own_type: "Self".to_owned(),
            mentioned: RefCell::default(),
        }
    }

    /// The ids of all that `write` names.
    pub(super) fn ids_in(&self, write: impl FnOnce(&Self) -> String) -> BTreeSet<String> {
        self.mentioned.take();
        write(self);
        self.mentioned.take()
    }

    pub(super) fn id(&self, path: &Path) -> String {
        let segments: Vec<_> = path
            .segments
            .iter()
            .map(|it| it.ident.to_string())
            .collect();
        self.modules.resolve(self.module, &segments)
    }

    pub(super) fn signature(&self, signature: &Signature) -> String {
        let prefix = if signature.asyncness.is_some() {
            "async "
        } else {
            ""
        };
        let (name, generics) = (&signature.ident, self.generics(&signature.generics));
        let (parameters, output) = (self.parameters(signature), self.output(&signature.output));
        format!("{prefix}fn {name}{generics}({parameters}){output}")
    }

    pub(super) fn parameters(&self, signature: &Signature) -> String {
        join(&signature.inputs, ", ", |input| match input {
            FnArg::Typed(it) => self.ty(&it.ty),
            FnArg::Receiver(it) => match &it.kind {
                ReceiverKind::Reference(_, lifetime, mutable) => {
                    reference(lifetime.as_ref(), mutable.is_some()) + "self"
                }
                ReceiverKind::Typed(_, ty) => format!("self: {}", self.ty(ty)),
                _ => "self".to_owned(),
            },
        })
    }

    pub(super) fn output(&self, output: &ReturnType) -> String {
        match output {
            ReturnType::Default => String::new(),
            ReturnType::Type(_, ty) => format!(" -> {}", self.ty(ty)),
        }
    }

    /// The parameters, followed by the `where` clause.
    pub(super) fn generics(&self, generics: &Generics) -> String {
        let parameters = generics.params.iter().map(|parameter| match parameter {
            GenericParam::Lifetime(it) => bounded(
                it.lifetime.to_string(),
                &join(&it.bounds, " + ", Lifetime::to_string),
            ),
            GenericParam::Const(it) => format!("const {}: {}", it.ident, self.ty(&it.ty)),
            GenericParam::Type(it) => {
                let default = join(&it.default, "", |(_, ty)| format!(" = {}", self.ty(ty)));
                bounded(it.ident.to_string(), &self.bounds(&it.bounds)) + &default
            }
        });
        let predicates = generics.where_clause.iter().flat_map(|it| &it.predicates);
        let predicates = predicates.map(|predicate| match predicate {
            WherePredicate::Type(it) => bounded(self.ty(&it.bounded_ty), &self.bounds(&it.bounds)),
            _ => self.unknown("predicate"),
        });
        let all: Vec<_> = parameters.chain(predicates).collect();
        if all.is_empty() {
            String::new()
        } else {
            format!("<{}>", all.join(", "))
        }
    }

    pub(super) fn bounds<'b>(
        &self,
        bounds: impl IntoIterator<Item = &'b TypeParamBound>,
    ) -> String {
        join(bounds, " + ", |bound| match bound {
            TypeParamBound::Trait(it) if it.maybe.is_some() => format!("?{}", self.path(&it.path)),
            TypeParamBound::Trait(it) => self.path(&it.path),
            TypeParamBound::Lifetime(it) => it.to_string(),
            TypeParamBound::PreciseCapture(it) => {
                format!("use<{}>", join(&it.params, ", ", |_| "_".to_owned()))
            }
            _ => self.unknown("bound"),
        })
    }

    pub(super) fn ty(&self, ty: &Type) -> String {
        match ty {
            Type::Array(it) => format!("[{}; {}]", self.ty(&it.elem), self.constant(&it.len)),
            Type::FnPtr(it) => {
                let inputs = join(&it.inputs, ", ", |input| self.ty(&input.ty));
                format!("fn({inputs}){}", self.output(&it.output))
            }
            Type::ImplTrait(it) => format!("impl {}", self.bounds(&it.bounds)),
            Type::Never(_) => "!".to_owned(),
            Type::Paren(it) => format!("({})", self.ty(&it.elem)),
            Type::Path(it) => {
                join(&it.qself, "", |of| format!("<{}>::", self.ty(&of.ty))) + &self.path(&it.path)
            }
            Type::Reference(it) => {
                reference(it.lifetime.as_ref(), it.mutability.is_some()) + &self.ty(&it.elem)
            }
            Type::Slice(it) => format!("[{}]", self.ty(&it.elem)),
            Type::TraitObject(it) => format!("dyn {}", self.bounds(&it.bounds)),
            Type::Tuple(it) => format!("({})", join(&it.elems, ", ", |ty| self.ty(ty))),
            _ => self.unknown("type"),
        }
    }

    pub(super) fn path(&self, path: &Path) -> String {
        if path.is_ident("Self") {
            return self.own_type.clone();
        }
        let id = self.id(path);
        let name = short_name(&id);
        self.mentioned.borrow_mut().insert(id);
        name + &join(&path.segments, "", |segment| match &segment.arguments {
            PathArguments::None => String::new(),
            PathArguments::AngleBracketed(it) => {
                format!("<{}>", join(&it.args, ", ", |it| self.argument(it)))
            }
            PathArguments::Parenthesized(it) => {
                let inputs = join(&it.inputs, ", ", |input| self.ty(&input.ty));
                format!("({inputs}){}", self.output(&it.output))
            }
        })
    }

    fn argument(&self, argument: &GenericArgument) -> String {
        match argument {
            GenericArgument::Lifetime(it) => it.to_string(),
            GenericArgument::Type(it) => self.ty(it),
            GenericArgument::Const(it) => self.constant(it),
            GenericArgument::AssocType(it) => format!("{} = {}", it.ident, self.ty(&it.ty)),
            GenericArgument::Constraint(it) => {
                bounded(it.ident.to_string(), &self.bounds(&it.bounds))
            }
            _ => self.unknown("generic argument"),
        }
    }

    fn constant(&self, value: &Expr) -> String {
        match value {
            Expr::Lit(syn::ExprLit {
                lit: Lit::Int(number),
                ..
            }) => number.base10_digits().to_owned(),
            Expr::Path(it) => self.path(&it.path),
            _ => self.unknown("constant"),
        }
    }

    fn unknown(&self, what: &str) -> ! {
        panic!(
            "{} has a kind of {what} that {} cannot write yet",
            self.module,
            file!()
        )
    }
}

pub(super) fn bounded(subject: String, bounds: &str) -> String {
    if bounds.is_empty() {
        subject
    } else {
        format!("{subject}: {bounds}")
    }
}

fn reference(lifetime: Option<&Lifetime>, is_mutable: bool) -> String {
    let lifetime = join(lifetime, "", |it| format!("{it} "));
    format!("&{lifetime}{}", if is_mutable { "mut " } else { "" })
}
