//! Writes the constants and types of an interface, with their encodings.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::Error;
use crate::names::{Namespace, camel_case, snake_case, upper_case};
use crate::scope::Scope;
use crate::shape::Shape;
use crate::stubs::{self, ALLOW};
use crate::syntax::{Body, Definition, Field, Name, Union, Value};

/// Returns the Rust of all definitions but the stubs.
pub fn write(scope: &Scope) -> Result<String, Error> {
    let mut parts = Vec::new();
    for index in 0..scope.definitions.len() {
        let shape = |field: &Field| scope.shape(&field.of, &field.name.place);
        parts.push(scope.fields(index).into_iter().map(shape).collect::<Result<_, _>>()?);
    }
    let mut writer = Writer { scope, parts, constants: Namespace::default(), text: String::new() };
    (0..scope.definitions.len()).try_for_each(|index| writer.definition(index))?;
    Ok(writer.text + &stubs::write_calls(scope)?)
}

struct Writer<'a> {
    scope: &'a Scope,
    /// For each definition, the shapes of its fields or arms.
    parts: Vec<Vec<Shape>>,
    constants: Namespace,
    text: String,
}

/// A member of an enum.
struct Member {
    rust: String,
    number: i32,
    /// Whether an earlier member has the same number.
    is_alias: bool,
}

/// The three pieces of code that each case of a union adds to.
#[derive(Default)]
struct Arms {
    variants: String,
    encode: String,
    decode: String,
}

impl Writer<'_> {
    fn definition(&mut self, index: usize) -> Result<(), Error> {
        let Definition { name, body } = &self.scope.definitions[index];
        match body {
            Body::Constant(value) => self.constant(name, value)?,
            Body::StringConstant(text) => {
                let rust = self.constants.take(upper_case(&name.text));
                self.item(name, &format!("pub const {rust}: &str = {text:?};"));
            }
            Body::Typedef(meaning) => {
                let meaning = self.scope.shape(meaning, &name.place)?.rust("");
                self.item(name, &format!("pub type {} = {meaning};", self.scope.type_names[index]));
            }
            Body::Enum(_) => self.enumeration(index)?,
            Body::Struct(_) => self.structure(index)?,
            Body::Union(union) => self.union(index, union)?,
            Body::Program(number, versions) => {
                self.constant(name, number)?;
                let mut written = BTreeSet::new();
                for version in versions {
                    self.constant(&version.name, &version.number)?;
                    for it in version.procedures.iter().filter(|it| written.insert(&it.name.text)) {
                        self.constant(&it.name, &it.number)?;
                    }
                }
            }
        }
        Ok(())
    }

    fn constant(&mut self, name: &Name, value: &Value) -> Result<(), Error> {
        let number = self.scope.number(value)?;
        let of = match number {
            0..=0xffff_ffff => "u32",
            -0x8000_0000..0 => "i32",
            _ if u64::try_from(number).is_ok() => "u64",
            _ if i64::try_from(number).is_ok() => "i64",
            _ => return name.place.fail(format!("{number} does not fit into 64 bits")),
        };
        let rust = self.constants.take(upper_case(&name.text));
        self.item(name, &format!("pub const {rust}: {of} = {number};"));
        Ok(())
    }

    fn members(&self, index: usize) -> Result<Vec<Member>, Error> {
        let Body::Enum(members) = &self.scope.definitions[index].body else { return Ok(vec![]) };
        let (mut names, mut numbers) = (Namespace::default(), BTreeSet::new());
        let member = |(name, _): &(Name, _)| {
            let number = self.word(&Value::Named(name.clone()), name)?;
            let rust = names.take(camel_case(&name.text));
            Ok(Member { rust, number, is_alias: !numbers.insert(number) })
        };
        members.iter().map(member).collect()
    }

    /// Returns the 32 bits of a value, which may be written with or without a sign.
    fn word(&self, value: &Value, name: &Name) -> Result<i32, Error> {
        match self.scope.number(value)? {
            number @ -0x8000_0000..=0xffff_ffff => Ok(number as i32),
            number => name.place.fail(format!("{number} does not fit into 32 bits")),
        }
    }

    fn enumeration(&mut self, index: usize) -> Result<(), Error> {
        let (name, own) = (&self.scope.definitions[index].name, &self.scope.type_names[index]);
        let (mut variants, mut aliases, mut arms) = (String::new(), String::new(), String::new());
        let mut first = BTreeMap::new();
        for Member { rust, number, is_alias } in self.members(index)? {
            let first = first.entry(number).or_insert(rust.clone());
            if is_alias {
                aliases += &format!("    pub const {rust}: Self = Self::{first};\n");
            } else {
                variants += &format!("    {rust} = {number},\n");
                arms += &format!("            {number} => Ok(Self::{rust}),\n");
            }
        }
        let derive = "#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]";
        self.item(name, &format!("{derive}\n#[repr(i32)]\npub enum {own} {{\n{variants}}}"));
        if !aliases.is_empty() {
            self.text += &format!("\n{ALLOW}\nimpl {own} {{\n{aliases}}}\n");
        }
        let decode = format!(
            "match input.value::<i32>()? {{\n{arms}            value => Err({}),\n        }}",
            no_such_case(name, "value")
        );
        self.encoding(index, "::xdr::Xdr::encode(&(*self as i32), output);", &decode);
        Ok(())
    }

    fn structure(&mut self, index: usize) -> Result<(), Error> {
        let (name, own) = (&self.scope.definitions[index].name, &self.scope.type_names[index]);
        let is_struct =
            |index: usize| matches!(self.scope.definitions[index].body, Body::Struct(_));
        if self.reached(&self.parts[index], Shape::is_inline, is_struct).contains(&index) {
            return name.place.fail(format!("`{}` contains itself: use a pointer", name.text));
        }
        let (mut fields, mut encode, mut decode) = (String::new(), Vec::new(), String::new());
        let (mut names, mut seen) = (Namespace::default(), BTreeSet::new());
        for (field, shape) in self.scope.fields(index).into_iter().zip(&self.parts[index]) {
            if !seen.insert(&field.name.text) {
                return field.name.place.fail(format!("`{}` is declared twice", field.name.text));
            }
            let rust = names.take(snake_case(&field.name.text));
            fields += &format!("    pub {rust}: {},\n", shape.rust(""));
            encode.push(shape.encode(&format!("self.{rust}")) + ";");
            decode += &format!("            {rust}: {}?,\n", shape.decode());
        }
        self.item(name, &format!("{}\npub struct {own} {{\n{fields}}}", self.derive(index)));
        self.encoding(
            index,
            &encode.join("\n        "),
            &format!("Ok(Self {{\n{decode}        }})"),
        );
        Ok(())
    }

    fn union(&mut self, index: usize, union: &Union) -> Result<(), Error> {
        let (name, own) = (&self.scope.definitions[index].name, &self.scope.type_names[index]);
        let tag = self.scope.shape(&union.discriminant.of, &union.discriminant.name.place)?;
        let cases = self.cases(union, &tag)?;
        let shapes = Vec::from_iter(self.parts[index].iter().map(|it| self.boxed(it, index)));
        let mut arms = Arms::default();
        for ((number, variant), shape) in cases.iter().zip(&shapes) {
            let (of, pattern, encode, decode) = match shape {
                Shape::Void => Default::default(),
                _ => (
                    format!("({})", shape.rust("")),
                    "(value)",
                    format!(" {};", shape.encode("(*value)")),
                    format!("({}?)", shape.decode()),
                ),
            };
            arms.variants += &format!("    {variant}{of},\n");
            arms.encode += &format!(
                "            Self::{variant}{pattern} => \
                 {{ ::xdr::Xdr::encode(&{number}_i32, output);{encode} }}\n"
            );
            arms.decode += &format!("            {number} => Self::{variant}{decode},\n");
        }
        match shapes.get(cases.len()) {
            Some(shape) => add_default(&mut arms, name, &tag, shape, &cases),
            None => {
                let error = no_such_case(name, "tag as i32");
                arms.decode += &format!("            _ => return Err({error}),\n");
            }
        }
        let Arms { variants, encode, decode } = arms;
        self.item(name, &format!("{}\npub enum {own} {{\n{variants}}}", self.derive(index)));
        let decode = format!(
            "let tag: {} = input.value()?;\n        Ok(match tag as i32 {{\n{decode}        }})",
            tag.rust("")
        );
        self.encoding(index, &format!("match self {{\n{encode}        }}"), &decode);
        Ok(())
    }

    /// Returns the number and the variant of each case of a union.
    fn cases(&self, union: &Union, tag: &Shape) -> Result<Vec<(i32, String)>, Error> {
        let members = match *tag.plain() {
            Shape::Scalar("i32" | "u32") => None,
            Shape::Scalar("bool") => Some(vec![(0, "False".to_string()), (1, "True".into())]),
            Shape::Defined(_, of) if matches!(self.scope.definitions[of].body, Body::Enum(_)) => {
                Some(self.members(of)?.into_iter().map(|it| (it.number, it.rust)).collect())
            }
            _ => {
                let place = &union.discriminant.name.place;
                return place.fail("a union switches on an int, an unsigned, a bool or an enum");
            }
        };
        let (mut names, mut numbers) = (Namespace::without(&["Default"]), BTreeSet::new());
        let case = |(label, arm): &(Value, Field)| {
            let at = if let Value::Named(name) = label { name } else { &arm.name };
            let number = self.word(label, at)?;
            if !numbers.insert(number) {
                return at.place.fail(format!("the union has the case {number} twice"));
            }
            let member = members.as_ref().map(|all| all.iter().find(|it| it.0 == number));
            let variant = match (member, label) {
                (Some(None), _) => return at.place.fail(format!("the switch is never {number}")),
                (Some(Some((_, member))), _) => member.clone(),
                (None, Value::Named(name)) => camel_case(&name.text),
                (None, Value::Number(number)) => format!("Case{number}").replace('-', "Minus"),
            };
            Ok((number, names.take(variant)))
        };
        union.cases.iter().map(case).collect()
    }

    /// Returns an arm of a union, in a box if it contains that union.
    fn boxed(&self, arm: &Shape, union: usize) -> Shape {
        let inside = self.reached(std::slice::from_ref(arm), Shape::is_inline, |_| true);
        if inside.contains(&union) { Shape::Boxed(arm.clone().into()) } else { arm.clone() }
    }

    /// Returns the definitions that some shapes contain, through the shapes and definitions that
    /// pass the tests.
    fn reached(
        &self,
        shapes: &[Shape],
        is_followed: fn(&Shape) -> bool,
        is_entered: impl Fn(usize) -> bool,
    ) -> BTreeSet<usize> {
        let (mut reached, mut queue) = (BTreeSet::new(), Vec::from_iter(shapes));
        while let Some(shape) = queue.pop() {
            if let Shape::Defined(_, index) = *shape.innermost()
                && is_followed(shape)
                && is_entered(index)
                && reached.insert(index)
            {
                queue.extend(&self.parts[index]);
            }
        }
        reached
    }

    fn derive(&self, index: usize) -> String {
        let inside = self.reached(&self.parts[index], |_| true, |_| true);
        let mut shapes = inside.iter().chain([&index]).flat_map(|&it| &self.parts[it]);
        let is_recursive = |&it: &usize| {
            matches!(self.scope.definitions[it].body, Body::Union(_))
                && self.reached(&self.parts[it], Shape::is_inline, |_| true).contains(&it)
        };
        let is_copy = shapes.clone().all(Shape::is_inline) && !inside.iter().any(is_recursive);
        let has_float = shapes.any(|it| matches!(it.innermost(), Shape::Scalar("f32" | "f64")));
        let copy = if is_copy { " Copy," } else { "" };
        let exact = if has_float { "" } else { " Eq, Hash," };
        format!("#[derive(Clone,{copy} PartialEq,{exact} Debug)]")
    }

    fn item(&mut self, name: &Name, code: &str) {
        self.text += &format!("\n/// `{}` of the interface.\n{ALLOW}\n{code}\n", name.text);
    }

    fn encoding(&mut self, index: usize, encode: &str, decode: &str) {
        let own = &self.scope.type_names[index];
        self.text += &format!(
            "
{ALLOW}
impl ::xdr::Xdr for {own} {{
    fn encode(&self, output: &mut ::xdr::Encoder) {{
        {encode}
    }}

    fn decode(input: &mut ::xdr::Decoder) -> Result<Self, ::xdr::Error> {{
        {decode}
    }}
}}
"
        );
    }
}

/// Adds the variant for all other cases. It holds the discriminant, which must be none of `cases`.
fn add_default(arms: &mut Arms, name: &Name, tag: &Shape, shape: &Shape, cases: &[(i32, String)]) {
    let (of, pattern, encode, decode) = match shape {
        Shape::Void => Default::default(),
        _ => (
            format!(", {}", shape.rust("")),
            ", value",
            format!("                {};\n", shape.encode("(*value)")),
            format!(", {}?", shape.decode()),
        ),
    };
    let numbers = Vec::from_iter(cases.iter().map(|(number, _)| number));
    let error = no_such_case(name, "*tag as i32");
    arms.variants += &format!("    Default({}{of}),\n", tag.rust(""));
    arms.encode += &format!(
        "            Self::Default(tag{pattern}) => {{
                if {numbers:?}.contains(&(*tag as i32)) {{
                    output.fail({error});
                }}
                ::xdr::Xdr::encode(tag, output);
{encode}            }}\n"
    );
    arms.decode += &format!("            _ => Self::Default(tag{decode}),\n");
}

fn no_such_case(name: &Name, value: &str) -> String {
    format!("::xdr::Error::NoSuchCase {{ of: {:?}, value: i64::from({value}) }}", name.text)
}
