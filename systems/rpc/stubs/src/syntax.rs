//! The definitions of an interface file.

use crate::error::Place;

/// A name where it stands.
#[derive(Clone, Debug)]
pub struct Name {
    pub text: String,
    pub place: Place,
}

/// A number, or the name of one.
#[derive(Clone, Debug)]
pub enum Value {
    Number(i128),
    Named(Name),
}

#[derive(Clone, Debug)]
pub enum Type {
    Void,
    /// A type that Rust has, by its name there.
    Scalar(&'static str),
    Named(Name),
    FixedOpaque(Value),
    Opaque(Option<Value>),
    String(Option<Value>),
    FixedArray(Box<Type>, Value),
    Array(Box<Type>, Option<Value>),
    Optional(Box<Type>),
}

#[derive(Clone, Debug)]
pub struct Field {
    pub name: Name,
    pub of: Type,
}

#[derive(Debug)]
pub struct Union {
    pub discriminant: Field,
    pub cases: Vec<(Value, Field)>,
    pub default: Option<Field>,
}

#[derive(Debug)]
pub struct Procedure {
    pub name: Name,
    pub number: Value,
    pub arguments: Vec<Type>,
    pub result: Type,
}

#[derive(Debug)]
pub struct Version {
    pub name: Name,
    pub number: Value,
    pub procedures: Vec<Procedure>,
}

#[derive(Debug)]
pub enum Body {
    Constant(Value),
    StringConstant(String),
    Typedef(Type),
    /// The members. One without a value follows the one before it.
    Enum(Vec<(Name, Option<Value>)>),
    Struct(Vec<Field>),
    Union(Box<Union>),
    Program(Value, Vec<Version>),
}

#[derive(Debug)]
pub struct Definition {
    pub name: Name,
    pub body: Body,
}
