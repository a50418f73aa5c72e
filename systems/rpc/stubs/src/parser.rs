//! Parses the grammar of RFC 4506 §6.3 and RFC 5531 §12.2, with the additions of `rpcgen`.

use crate::error::{Error, Place};
use crate::syntax::{Body, Definition, Field, Name, Procedure, Type, Union, Value, Version};
use crate::tokens::Token;

/// The depth to which definitions without a name may be nested.
const MAX_NESTING: usize = 32;

const KEYWORDS: &str = "bool case const default double enum float hyper int opaque quadruple \
                        string struct switch typedef union unsigned void";

/// Returns the definitions. A struct, union or enum without a name becomes one of its own.
pub fn parse(mut tokens: Vec<(Token, Place)>) -> Result<Vec<Definition>, Error> {
    tokens.reverse();
    let mut parser = Parser { tokens, definitions: Vec::new(), outer: String::new(), depth: 0 };
    while *parser.peek() != Token::End {
        parser.definition()?;
    }
    Ok(parser.definitions)
}

struct Parser {
    /// The tokens that remain, with the next one last. The end of the file always remains.
    tokens: Vec<(Token, Place)>,
    definitions: Vec<Definition>,
    /// The name of the definition that is being parsed.
    outer: String,
    depth: usize,
}

/// What precedes the name in a declaration.
enum Specifier {
    Type(Type),
    Unnamed(Body),
}

impl Parser {
    fn definition(&mut self) -> Result<(), Error> {
        let kinds = ["const", "typedef", "enum", "struct", "union", "program"];
        let Some(kind) = kinds.into_iter().find(|kind| self.accept_word(kind)) else {
            return self.unexpected("const, typedef, enum, struct, union or program");
        };
        self.outer.clear();
        if kind == "typedef" {
            let Field { name, of } = self.field()?;
            // `typedef struct x x;` only gives C a shorter name.
            if !matches!(&of, Type::Named(other) if other.text == name.text) {
                self.definitions.push(Definition { name, body: Body::Typedef(of) });
            }
            return self.expect(';');
        }
        let name = self.name()?;
        self.outer.clone_from(&name.text);
        let body = match kind {
            "const" => self.constant()?,
            "program" => {
                let versions = self.block(Parser::version)?;
                Body::Program(self.assigned()?, versions)
            }
            _ => self.body(kind)?,
        };
        self.definitions.push(Definition { name, body });
        self.expect(';')
    }

    fn constant(&mut self) -> Result<Body, Error> {
        self.expect('=')?;
        let Token::Quoted(text) = self.peek().clone() else {
            return self.value().map(Body::Constant);
        };
        self.tokens.pop();
        Ok(Body::StringConstant(text))
    }

    fn body(&mut self, kind: &str) -> Result<Body, Error> {
        if self.depth == MAX_NESTING {
            return self.place().fail(format!("definitions are nested deeper than {MAX_NESTING}"));
        }
        self.depth += 1;
        let body = match kind {
            "enum" => Body::Enum(self.block(Parser::member)?),
            "struct" => Body::Struct(self.block(|parser| {
                let field = parser.field()?;
                parser.expect(';').map(|()| field)
            })?),
            _ => Body::Union(Box::new(self.union()?)),
        };
        self.depth -= 1;
        Ok(body)
    }

    fn member(&mut self) -> Result<(Name, Option<Value>), Error> {
        let name = self.name()?;
        let value = self.accept('=').then(|| self.value()).transpose()?;
        if *self.peek() != Token::Sign('}') {
            self.expect(',')?;
        }
        Ok((name, value))
    }

    fn union(&mut self) -> Result<Union, Error> {
        self.expect_word("switch")?;
        self.expect('(')?;
        let discriminant = self.field()?;
        self.expect(')')?;
        self.expect('{')?;
        let (mut cases, mut default) = (Vec::new(), None);
        loop {
            let mut labels = Vec::new();
            while self.accept_word("case") {
                labels.push(self.value()?);
                self.expect(':')?;
            }
            if default.is_none() && self.accept_word("default") {
                self.expect(':')?;
                let arm = default.insert(self.arm()?);
                cases.extend(labels.into_iter().map(|label| (label, arm.clone())));
            } else if labels.is_empty() {
                return self.unexpected("`case`");
            } else {
                let arm = self.arm()?;
                cases.extend(labels.into_iter().map(|label| (label, arm.clone())));
            }
            if self.accept('}') {
                return Ok(Union { discriminant, cases, default });
            }
        }
    }

    fn arm(&mut self) -> Result<Field, Error> {
        let name = Name { text: "void".into(), place: self.place() };
        let arm =
            if self.accept_word("void") { Field { name, of: Type::Void } } else { self.field()? };
        self.expect(';').map(|()| arm)
    }

    fn field(&mut self) -> Result<Field, Error> {
        if self.accept_word("string") {
            let name = self.name()?;
            self.expect('<')?;
            return Ok(Field { name, of: Type::String(self.limit()?) });
        }
        if self.accept_word("opaque") {
            let name = self.name()?;
            if self.accept('[') {
                return Ok(Field { name, of: Type::FixedOpaque(self.size()?) });
            }
            self.expect('<')?;
            return Ok(Field { name, of: Type::Opaque(self.limit()?) });
        }
        let specifier = self.specifier()?;
        let is_pointer = self.accept('*');
        let name = self.name()?;
        let is_plain = !is_pointer && *self.peek() == Token::Sign(';');
        let item = match specifier {
            Specifier::Type(of) => of,
            Specifier::Unnamed(body) => self.define_unnamed(body, &name, is_plain),
        };
        let of = if is_pointer {
            Type::Optional(item.into())
        } else if self.accept('[') {
            Type::FixedArray(item.into(), self.size()?)
        } else if self.accept('<') {
            Type::Array(item.into(), self.limit()?)
        } else {
            item
        };
        Ok(Field { name, of })
    }

    /// Defines a type that stands in the declaration of `field`, and names it after that.
    fn define_unnamed(&mut self, body: Body, field: &Name, is_plain: bool) -> Type {
        let mut text = match (self.outer.is_empty(), is_plain) {
            (true, true) => field.text.clone(),
            (true, false) => format!("{}_item", field.text),
            (false, _) => format!("{}_{}", self.outer, field.text),
        };
        if self.depth > 1 {
            text += &format!("_{}", self.definitions.len());
        }
        let name = Name { text, place: field.place.clone() };
        self.definitions.push(Definition { name: name.clone(), body });
        Type::Named(name)
    }

    fn specifier(&mut self) -> Result<Specifier, Error> {
        let kinds = ["struct", "union", "enum"];
        if let Some(kind) = kinds.into_iter().find(|kind| self.accept_word(kind)) {
            let is_named = matches!(self.peek(), Token::Word(word) if word != "switch");
            return match is_named {
                true => Ok(Specifier::Type(Type::Named(self.name()?))),
                false => self.body(kind).map(Specifier::Unnamed),
            };
        }
        let is_unsigned = self.accept_word("unsigned");
        let sizes = ["hyper", "long", "short", "char", "int"];
        let size = sizes.into_iter().find(|size| self.accept_word(size));
        if matches!(size, Some("hyper" | "long" | "short")) {
            self.accept_word("int");
        }
        Ok(Specifier::Type(match (is_unsigned, size) {
            (true, Some("hyper")) => Type::Scalar("u64"),
            (true, _) => Type::Scalar("u32"),
            (false, Some("hyper")) => Type::Scalar("i64"),
            (false, Some(_)) => Type::Scalar("i32"),
            _ if self.accept_word("bool") => Type::Scalar("bool"),
            _ if self.accept_word("float") => Type::Scalar("f32"),
            _ if self.accept_word("double") => Type::Scalar("f64"),
            _ if self.accept_word("quadruple") => Type::FixedOpaque(Value::Number(16)),
            _ => Type::Named(self.identifier("a type")?),
        }))
    }

    fn version(&mut self) -> Result<Version, Error> {
        self.expect_word("version")?;
        let name = self.name()?;
        let procedures = self.block(Parser::procedure)?;
        let number = self.assigned()?;
        self.expect(';').map(|()| Version { name, number, procedures })
    }

    fn procedure(&mut self) -> Result<Procedure, Error> {
        let result = self.parameter()?;
        let name = self.name()?;
        self.expect('(')?;
        let mut arguments = Vec::new();
        while !self.accept(')') {
            if !arguments.is_empty() && !self.accept(',') {
                return self.unexpected("`,` or `)`");
            }
            arguments.push(self.parameter()?);
            // An argument may have a name, which means nothing.
            if matches!(self.peek(), Token::Word(_)) {
                self.name()?;
            }
        }
        arguments.retain(|argument| !matches!(argument, Type::Void));
        let number = self.assigned()?;
        self.expect(';').map(|()| Procedure { name, number, arguments, result })
    }

    fn parameter(&mut self) -> Result<Type, Error> {
        if self.accept_word("void") {
            return Ok(Type::Void);
        }
        if self.accept_word("string") {
            return Ok(Type::String(if self.accept('<') { self.limit()? } else { None }));
        }
        let place = self.place();
        match self.specifier()? {
            Specifier::Type(of) if self.accept('*') => Ok(Type::Optional(of.into())),
            Specifier::Type(of) => Ok(of),
            Specifier::Unnamed(_) => {
                place.fail("define this type with a name, outside the program")
            }
        }
    }

    /// Parses at least one item between braces.
    fn block<T>(&mut self, item: fn(&mut Parser) -> Result<T, Error>) -> Result<Vec<T>, Error> {
        self.expect('{')?;
        let mut items = vec![item(self)?];
        while !self.accept('}') {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Parses what follows `<`.
    fn limit(&mut self) -> Result<Option<Value>, Error> {
        if self.accept('>') {
            return Ok(None);
        }
        let limit = self.value()?;
        self.expect('>').map(|()| Some(limit))
    }

    /// Parses what follows `[`.
    fn size(&mut self) -> Result<Value, Error> {
        let size = self.value()?;
        self.expect(']').map(|()| size)
    }

    fn assigned(&mut self) -> Result<Value, Error> {
        self.expect('=')?;
        self.value()
    }

    fn value(&mut self) -> Result<Value, Error> {
        let sign = if self.accept('-') { -1 } else { 1 };
        match *self.peek() {
            Token::Number(number) => {
                self.tokens.pop();
                Ok(Value::Number(sign * i128::from(number)))
            }
            _ if sign == 1 => self.identifier("a number or a constant").map(Value::Named),
            _ => self.unexpected("a number"),
        }
    }

    fn name(&mut self) -> Result<Name, Error> {
        self.identifier("a name")
    }

    fn identifier(&mut self, expected: &str) -> Result<Name, Error> {
        match self.peek() {
            Token::Word(text) if !KEYWORDS.split(' ').any(|keyword| keyword == text) => {
                let name = Name { text: text.clone(), place: self.place() };
                self.tokens.pop();
                Ok(name)
            }
            _ => self.unexpected(expected),
        }
    }

    fn expect(&mut self, sign: char) -> Result<(), Error> {
        if self.accept(sign) { Ok(()) } else { self.unexpected(&format!("`{sign}`")) }
    }

    fn expect_word(&mut self, word: &str) -> Result<(), Error> {
        if self.accept_word(word) { Ok(()) } else { self.unexpected(&format!("`{word}`")) }
    }

    fn accept(&mut self, sign: char) -> bool {
        self.tokens.pop_if(|(token, _)| *token == Token::Sign(sign)).is_some()
    }

    fn accept_word(&mut self, word: &str) -> bool {
        self.tokens.pop_if(|(token, _)| matches!(token, Token::Word(it) if it == word)).is_some()
    }

    fn unexpected<T>(&self, expected: &str) -> Result<T, Error> {
        self.place().fail(format!("expected {expected}, but found {}", self.peek()))
    }

    fn peek(&self) -> &Token {
        &self.next().0
    }

    fn place(&self) -> Place {
        self.next().1.clone()
    }

    fn next(&self) -> &(Token, Place) {
        self.tokens.last().expect("The end of the file always remains.")
    }
}
