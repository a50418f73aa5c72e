//! Turns the types and generics of rustdoc's JSON back into Rust.

use std::collections::BTreeMap;

use serde_json::Value;

/// Writes the types of one crate's documentation.
#[derive(Clone)]
pub struct Syntax<'a> {
    /// The documentation.
    pub krate: &'a Value,
    /// A public path for each of our items, by the path of its definition.
    pub public: &'a BTreeMap<String, String>,
    /// The type that `Self` stands for.
    pub this: String,
}

/// Generic parameters and their bounds.
#[derive(Clone, Default)]
pub struct Generics {
    /// The lifetimes.
    pub lifetimes: Vec<String>,
    /// The names of types and constants.
    pub names: Vec<String>,
    /// Their declarations.
    pub declared: Vec<String>,
    pub bounds: Vec<String>,
}

impl Generics {
    /// Returns the parameters of both.
    pub fn and(&self, other: &Generics) -> Generics {
        let both = |part: fn(&Generics) -> &[String]| [part(self), part(other)].concat();
        Generics {
            lifetimes: both(|it| &it.lifetimes),
            names: both(|it| &it.names),
            declared: both(|it| &it.declared),
            bounds: both(|it| &it.bounds),
        }
    }

    /// Returns one type parameter with a bound.
    pub fn bounded(name: &str, bound: &str) -> Generics {
        let (names, bounds) = (vec![name.to_string()], vec![format!("{name}: {bound}")]);
        Generics { lifetimes: Vec::new(), declared: names.clone(), names, bounds }
    }

    /// Returns `<'a, T, const N: usize>`.
    pub fn declaration(&self) -> String {
        format!("<{}>", [&self.lifetimes[..], &self.declared].concat().join(", "))
    }

    /// Returns `<'a, T, N>`.
    pub fn arguments(&self) -> String {
        format!("<{}>", [&self.lifetimes[..], &self.names].concat().join(", "))
    }

    /// Returns `where T: Clone`.
    pub fn clause(&self) -> String {
        format!("where {}", self.bounds.join(", "))
    }
}

impl Syntax<'_> {
    /// Returns a type.
    pub fn ty(&self, ty: &Value) -> String {
        let (kind, inner) = variant(ty);
        match kind {
            "resolved_path" => self.path(inner),
            "generic" if inner == "Self" => self.this.clone(),
            "primitive" if inner == "never" => "!".into(),
            "generic" | "primitive" => text(inner).into(),
            "tuple" => format!("({})", join(inner, "", |ty| self.ty(ty) + ",")),
            "slice" => format!("[{}]", self.ty(inner)),
            "array" => format!("[{}; {}]", self.ty(&inner["type"]), text(&inner["len"])),
            "impl_trait" => format!("impl {}", self.bounds(inner)),
            "borrowed_ref" => {
                let lifetime = inner["lifetime"].as_str().unwrap_or("'_");
                let access = if inner["is_mutable"] == true { "mut " } else { "" };
                format!("&{lifetime} {access}({})", self.ty(&inner["type"]))
            }
            "dyn_trait" => {
                let lifetime = inner["lifetime"].as_str().map(|it| format!(" + {it}"));
                let traits = join(&inner["traits"], " + ", |it| self.trait_bound(it));
                format!("dyn {traits}{}", lifetime.unwrap_or_default())
            }
            "function_pointer" => {
                let inputs = join(&inner["sig"]["inputs"], ", ", |input| self.ty(&input[1]));
                format!("{}fn({inputs}){}", binder(inner), self.output(&inner["sig"]))
            }
            "qualified_path" => {
                let (owner, name) = (self.ty(&inner["self_type"]), text(&inner["name"]));
                let arguments = self.arguments(&inner["args"]);
                // `T::Item` leaves out the arguments of the trait, so it cannot be spelled out.
                match &inner["trait"] {
                    of if text(&of["path"]).is_empty() && !owner.contains("::") => {
                        format!("{owner}::{name}{arguments}")
                    }
                    of => format!("<{owner} as {}>::{name}{arguments}", self.path(of)),
                }
            }
            _ => "_".into(),
        }
    }

    /// Returns `-> T` for a signature, or nothing.
    pub fn output(&self, signature: &Value) -> String {
        match &signature["output"] {
            Value::Null => String::new(),
            output => format!(" -> ({})", self.ty(output)).replace("(!)", "!"),
        }
    }

    /// Returns the path of a type or trait, with its arguments.
    pub fn path(&self, path: &Value) -> String {
        let defined = definition(self.krate, &path["id"]);
        let public = self.public.get(&defined).cloned().unwrap_or_else(|| foreign(&defined));
        format!("::{public}{}", self.arguments(&path["args"]))
    }

    /// Returns bounds, joined by `+`.
    pub fn bounds(&self, bounds: &Value) -> String {
        join(bounds, " + ", |bound| match variant(bound) {
            ("trait_bound", bound) if bound["modifier"] == "maybe" => "?Sized".into(),
            ("trait_bound", bound) => self.trait_bound(bound),
            ("use", captured) => {
                format!("use<{}>", join(captured, ", ", |it| text(variant(it).1).into()))
            }
            (_, lifetime) => text(lifetime).into(),
        })
    }

    /// Returns the generics of an item.
    pub fn generics(&self, item: &Value) -> Generics {
        let mut generics = Generics::default();
        for parameter in list(&item["generics"]["params"]) {
            let name = text(&parameter["name"]).to_string();
            match variant(&parameter["kind"]) {
                ("lifetime", _) => generics.lifetimes.push(name),
                // An argument of the type `impl Trait` declares this one.
                ("type", kind) if kind["is_synthetic"] == true => {}
                ("type", kind) => {
                    generics =
                        generics.and(&Generics::bounded(&name, &self.bounds(&kind["bounds"])));
                }
                (_, kind) => {
                    generics.declared.push(format!("const {name}: {}", self.ty(&kind["type"])));
                    generics.names.push(name);
                }
            }
        }
        for predicate in list(&item["generics"]["where_predicates"]) {
            if let ("bound_predicate", it) = variant(predicate) {
                let (ty, bounds) = (self.ty(&it["type"]), self.bounds(&it["bounds"]));
                generics.bounds.push(format!("{}{ty}: {bounds}", binder(it)));
            }
        }
        generics
    }

    fn trait_bound(&self, bound: &Value) -> String {
        binder(bound) + &self.path(&bound["trait"])
    }

    fn arguments(&self, arguments: &Value) -> String {
        let argument = |argument: &Value| match variant(argument) {
            ("type", ty) => self.ty(ty),
            ("const" | "constant", constant) => text(&constant["expr"]).into(),
            (_, lifetime) => text(lifetime).into(),
        };
        match variant(arguments) {
            ("angle_bracketed", inner) => {
                let constraints = list(&inner["constraints"]).iter().map(|it| {
                    match (text(&it["name"]), variant(&it["binding"])) {
                        (name, ("equality", term)) => format!("{name} = {}", argument(term)),
                        (name, (_, bounds)) => format!("{name}: {}", self.bounds(bounds)),
                    }
                });
                let all = list(&inner["args"]).iter().map(argument).chain(constraints);
                format!("<{}>", all.collect::<Vec<_>>().join(", "))
            }
            ("parenthesized", inner) => {
                format!(
                    "({}){}",
                    join(&inner["inputs"], ", ", |it| self.ty(it)),
                    self.output(inner)
                )
            }
            _ => String::new(),
        }
    }
}

/// Returns the path at which an item is defined. It may lead through private modules.
pub fn definition(krate: &Value, id: &Value) -> String {
    join(&krate["paths"][id.to_string()]["path"], "::", |part| text(part).into())
}

/// Returns the name and the content of an enum's value, as serde writes it.
pub fn variant(value: &Value) -> (&str, &Value) {
    let tagged = value.as_object().and_then(|object| object.iter().next());
    tagged.map_or((text(value), &Value::Null), |(name, content)| (name, content))
}

/// Returns the elements of an array, or none.
pub fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Returns a string, or an empty one.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn join(values: &Value, separator: &str, each: impl Fn(&Value) -> String) -> String {
    list(values).iter().map(each).collect::<Vec<_>>().join(separator)
}

/// Returns `for<'a>`, or nothing.
fn binder(value: &Value) -> String {
    match join(&value["generic_params"], ", ", |it| text(&it["name"]).into()) {
        names if names.is_empty() => names,
        names => format!("for<{names}> "),
    }
}

/// Guesses the public path of another project's item from the path of its definition.
fn foreign(defined: &str) -> String {
    match defined.split("::").collect::<Vec<_>>()[..] {
        ["core" | "std", "sync", inner @ ("atomic" | "mpsc"), name] => {
            format!("std::sync::{inner}::{name}")
        }
        ["core" | "alloc" | "std", module, .., name] => format!("std::{module}::{name}"),
        ["serde_core", module, .., name] => format!("serde::{module}::{name}"),
        ["http_body", .., name] => format!("tonic::codegen::{name}"),
        [
            "tonic",
            module @ ("body" | "client" | "codec" | "codegen" | "server" | "service"),
            ..,
            name,
        ] => {
            format!("tonic::{module}::{name}")
        }
        [library, .., name] => format!("{library}::{name}"),
        _ => defined.into(),
    }
}
