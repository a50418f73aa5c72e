//! Generates code that uses every public item of some crates, from rustdoc's JSON.
//!
//! A probe is one line that compiles only while one promise holds: a path exists, a function has
//! its signature, an enum has exactly its variants, a type implements a trait.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::syntax::{Generics, Syntax, definition, list, text, variant};

/// Traits that users hardly name in a bound.
const UNPROMISED: &[&str] = &[
    "Drop",
    "Freeze",
    "RefUnwindSafe",
    "StructuralPartialEq",
    "Unpin",
    "UnsafeUnpin",
    "UnwindSafe",
];

/// A crate as rustdoc describes it.
pub struct Documented {
    pub json: Value,
    /// Whether its types may gain variants and fields.
    pub may_grow: bool,
}

/// Returns the probes. Each ends with a comment that says what it uses.
pub fn probes(crates: &[Documented]) -> Vec<String> {
    let exports: Vec<_> = crates.iter().map(|krate| exports(&krate.json)).collect();
    let mut public = BTreeMap::new();
    for (Documented { json: krate, .. }, exports) in crates.iter().zip(&exports) {
        for (path, id) in exports.iter().filter(|(_, id)| !item(krate, id).is_null()) {
            public.entry(definition(krate, id)).or_insert_with(|| path.clone());
        }
    }
    let mut lines = BTreeSet::new();
    for (Documented { json: krate, may_grow }, exports) in crates.iter().zip(&exports) {
        let syntax = Syntax { krate, public: &public, this: String::new() };
        let mut writer = Writer { syntax, may_grow: *may_grow, lines: &mut lines };
        for (path, id) in exports {
            writer.add(path, format!("use ::{path} as _;"));
            if public.get(&definition(krate, id)) == Some(path) {
                writer.item(path, item(krate, id));
            }
        }
        let items = krate["index"].as_object().into_iter().flat_map(|index| index.values());
        items.for_each(|item| writer.implementation(&item["inner"]["impl"]));
    }
    lines.into_iter().map(|(what, code)| format!("const _: () = {{ {code} }}; // {what}")).collect()
}

/// Returns every public path of a crate, with the item that it leads to.
fn exports(krate: &Value) -> Vec<(String, &Value)> {
    let root = &krate["root"];
    let (mut found, mut open) = (Vec::new(), vec![(text(&item(krate, root)["name"]).into(), root)]);
    while let Some((prefix, module)) = open.pop() {
        let prefix: String = prefix;
        for id in list(&item(krate, module)["inner"]["module"]["items"]) {
            let child = item(krate, id);
            let (name, id) = match variant(&child["inner"]) {
                ("use", import) if import["is_glob"] == true => {
                    open.push((prefix.clone(), &import["id"]));
                    continue;
                }
                ("use", import) => (text(&import["name"]), &import["id"]),
                _ => (text(&child["name"]), id),
            };
            found.push((format!("{prefix}::{name}"), id));
            open.push((format!("{prefix}::{name}"), id));
        }
    }
    found
}

fn item<'a>(krate: &'a Value, id: &Value) -> &'a Value {
    &krate["index"][id.to_string()]
}

/// Writes the probes of one crate.
struct Writer<'a> {
    syntax: Syntax<'a>,
    may_grow: bool,
    /// The description and the code of each probe.
    lines: &'a mut BTreeSet<(String, String)>,
}

impl<'a> Writer<'a> {
    fn add(&mut self, what: &str, code: String) {
        self.lines.insert((what.replace("<>", "").trim_start_matches("::").into(), code));
    }

    /// Adds a function with one argument `x`.
    fn add_function(&mut self, what: &str, generics: &Generics, argument: &str, body: &str) {
        let (parameters, clause) = (generics.declaration(), generics.clause());
        self.add(what, format!("fn f{parameters}(x: {argument}) {clause} {{ {body} }}"));
    }

    fn items(&self, ids: &'a Value) -> impl Iterator<Item = &'a Value> + use<'a> {
        let krate = self.syntax.krate;
        list(ids).iter().map(move |id| item(krate, id))
    }

    fn item(&mut self, path: &str, item: &'a Value) {
        let (kind, inner) = variant(&item["inner"]);
        let generics = self.syntax.generics(inner);
        let ty = format!("::{path}{}", generics.arguments());
        self.syntax.this = ty.clone();
        match kind {
            "struct" => {
                let arm = self.arm(path, variant(&inner["kind"]), item);
                let what = format!("the fields of {path}");
                self.add_function(
                    &what,
                    &generics,
                    &format!("&{ty}"),
                    &format!("match x {{ {arm} }}"),
                );
            }
            "enum" => {
                let arms = self.items(&inner["variants"]).map(|it| {
                    let path = format!("{path}::{}", text(&it["name"]));
                    self.arm(&path, variant(&it["inner"]["variant"]["kind"]), it)
                });
                let is_open = self.may_grow
                    || is_non_exhaustive(item)
                    || inner["has_stripped_variants"] == true;
                let arms = String::from_iter(arms) + if is_open { "_ => {}" } else { "" };
                let body =
                    format!("match {}x {{ {arms} }}", if arms.is_empty() { "*" } else { "" });
                self.add_function(
                    &format!("the variants of {path}"),
                    &generics,
                    &format!("&{ty}"),
                    &body,
                );
            }
            "type_alias" => self.same_type(path, &generics, &ty, &inner["type"]),
            "trait" => self.trait_items(path, inner, &ty),
            _ => self.member(path, &format!("::{path}"), &Generics::default(), item),
        }
    }

    /// Returns an arm of a `match` that checks the type of each field. Unless a field is private,
    /// it also fails for a new one, which would break code that builds such a value.
    fn arm(&self, path: &str, (shape, inner): (&str, &'a Value), owner: &Value) -> String {
        let fields: Vec<_> =
            self.items(if shape == "tuple" { inner } else { &inner["fields"] }).collect();
        let (mut pattern, mut body) = (String::new(), String::new());
        for (number, field) in fields.iter().enumerate().filter(|(_, field)| !field.is_null()) {
            let raw = if shape == "tuple" { "" } else { "r#" };
            pattern += &format!("{raw}{}: f{number}, ", text(&field["name"]));
            let ty = self.syntax.ty(&field["inner"]["struct_field"]);
            body += &format!("let _: &&({ty}) = &f{number}; ");
        }
        let has_private =
            inner["has_stripped_fields"] == true || fields.iter().any(|it| it.is_null());
        let rest = if self.may_grow || has_private || is_non_exhaustive(owner) { ".." } else { "" };
        format!("::{path} {{ {pattern}{rest} }} => {{ {body}}} ")
    }

    fn same_type(&mut self, what: &str, generics: &Generics, name: &str, ty: &Value) {
        let body = format!("let _: *mut ({}) = x;", self.syntax.ty(ty));
        self.add_function(what, generics, &format!("*mut {name}"), &body);
    }

    /// Uses a constant, or calls a function from one with its released signature.
    fn member(&mut self, what: &str, path: &str, outer: &Generics, item: &Value) {
        match variant(&item["inner"]) {
            ("constant" | "assoc_const", inner) => {
                let body = format!("let _: {} = {path};", self.syntax.ty(&inner["type"]));
                self.add_function(what, outer, "()", &body);
            }
            ("static", inner) => {
                let body = format!("let _: &{} = &{path};", self.syntax.ty(&inner["type"]));
                self.add_function(what, outer, "()", &body);
            }
            ("function", inner) => {
                let names = self.syntax.generics(inner).names.join(", ");
                let arguments =
                    (0..list(&inner["sig"]["inputs"]).len()).map(|it| format!("a{it},"));
                let wait = if inner["header"]["is_async"] == true { ".await" } else { "" };
                let call = format!("{path}::<{names}>({}){wait}", String::from_iter(arguments));
                self.add(what, format!("{} {{ {call} }}", self.free_signature(outer, inner)));
            }
            _ => {}
        }
    }

    /// Returns the signature of a function or method as that of a free function.
    fn free_signature(&self, outer: &Generics, function: &Value) -> String {
        let mut generics = outer.and(&self.syntax.generics(function));
        let inputs = list(&function["sig"]["inputs"]);
        let mut types: Vec<String> = inputs.iter().map(|input| self.syntax.ty(&input[1])).collect();
        let mut output = self.syntax.output(&function["sig"]);
        // The output of a method borrows from `self`, which a free function must say.
        if inputs.first().is_some_and(|input| input[0] == "self") && types[0].starts_with("&'_") {
            generics.lifetimes.push("'this".into());
            types[0] = types[0].replacen("'_", "'this", 1);
            output = output.replace("'_", "'this");
        }
        let inputs = types.iter().enumerate().map(|(number, ty)| format!("a{number}: {ty},"));
        let (parameters, inputs) = (generics.declaration(), String::from_iter(inputs));
        format!("{}fn f{parameters}({inputs}){output} {}", qualifiers(function), generics.clause())
    }

    /// Uses each item of a trait, and implements the trait with only its required items.
    fn trait_items(&mut self, path: &str, inner: &'a Value, name: &str) {
        self.syntax.this = "This".into();
        let generics = self.syntax.generics(inner).and(&Generics::bounded("This", name));
        for item in self.items(&inner["items"]) {
            let member = text(&item["name"]);
            let callee = format!("<This as {name}>::r#{member}");
            self.member(&format!("{path}::{member}"), &callee, &generics, item);
        }
        self.syntax.this = "Self".into();
        let required = self.items(&inner["items"]).map(|item| self.required(name, item));
        let (items, supertraits) =
            (String::from_iter(required), self.syntax.bounds(&inner["bounds"]));
        let (parameters, clause) = (generics.declaration(), generics.clause());
        let header = format!("impl{parameters} {name} for Own<This> {clause}, Self: {supertraits}");
        self.add(&format!("impl {path}"), format!("struct Own<T>(T); {header} {{ {items} }}"));
    }

    /// Returns an implementation of a trait's item, or nothing if the item has a default.
    fn required(&self, name: &str, item: &Value) -> String {
        let (member, (kind, inner)) = (text(&item["name"]), variant(&item["inner"]));
        let generics = self.syntax.generics(inner);
        let (parameters, clause) = (generics.declaration(), generics.clause());
        match kind {
            "assoc_type" => format!("type {member} = <This as {name}>::{member}; "),
            "assoc_const" if inner["value"].is_null() => {
                format!("const {member}: {} = panic!(); ", self.syntax.ty(&inner["type"]))
            }
            "function" if inner["has_body"] == false => {
                let inputs = list(&inner["sig"]["inputs"]).iter().map(|input| {
                    let name = if input[0] == "self" { "self" } else { "_" };
                    format!("{name}: {},", self.syntax.ty(&input[1]))
                });
                let (inputs, output) =
                    (String::from_iter(inputs), self.syntax.output(&inner["sig"]));
                // An opaque output needs a type, which `panic!()` does not have.
                let body = match output.contains("impl ::std::iter::Iterator") {
                    true => "::std::iter::empty()",
                    false => "panic!()",
                };
                let header = format!("{}fn r#{member}{parameters}", qualifiers(inner));
                format!("{header}({inputs}){output} {clause} {{ {body} }} ")
            }
            _ => String::new(),
        }
    }

    /// Uses the members of a type, or checks that it implements a trait.
    fn implementation(&mut self, block: &'a Value) {
        let is_promised = block["is_negative"] == false && block["blanket_impl"].is_null();
        if !is_promised || UNPROMISED.contains(&text(&block["trait"]["path"])) {
            return;
        }
        let ty = self.syntax.ty(&block["for"]);
        self.syntax.this = ty.clone();
        let generics = self.syntax.generics(block);
        if block["trait"].is_null() {
            for item in self.items(&block["items"]) {
                let name = text(&item["name"]);
                self.member(
                    &format!("{ty}::{name}"),
                    &format!("<{ty}>::r#{name}"),
                    &generics,
                    item,
                );
            }
            return;
        }
        let name = self.syntax.path(&block["trait"]);
        let need = generics.and(&Generics::bounded("This", &format!("?Sized + {name}")));
        let arguments = String::from_iter(generics.names.iter().map(|name| format!("{name}, ")));
        let (parameters, clause) = (need.declaration(), need.clause());
        let body = format!("fn need{parameters}() {clause} {{}} need::<{arguments}{ty}>();");
        self.add_function(&format!("{ty} implements {name}"), &generics, "()", &body);
        for item in self.items(&block["items"]) {
            if let ("assoc_type", inner) = variant(&item["inner"]) {
                let member = format!("<{ty} as {name}>::{}", text(&item["name"]));
                self.same_type(&member, &generics, &member, &inner["type"]);
            }
        }
    }
}

fn qualifiers(function: &Value) -> String {
    let has = |word: &&str| function["header"][format!("is_{word}")] == true;
    ["const", "async"].into_iter().filter(has).map(|word| format!("{word} ")).collect()
}

fn is_non_exhaustive(item: &Value) -> bool {
    list(&item["attrs"]).iter().any(|attribute| attribute == "non_exhaustive")
}
