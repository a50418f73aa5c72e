//! The functions and operators, by name and signature as in `pg_proc`.
//!
//! A name such as `record/field` belongs to a piece of syntax, and users cannot call it.

mod arrays;
mod bits;
mod bytes;
mod catalog;
mod cluster;
mod extensions;
mod format;
mod json;
mod json_paths;
mod json_records;
mod jsonb;
mod matches;
mod math;
mod missing;
mod networks;
mod number_templates;
mod numbers;
mod partitions;
mod patterns;
mod periods;
mod polymorphic;
mod ranges;
mod search;
mod session;
mod strings;
mod time_templates;
mod times;

use std::collections::HashMap;
use std::sync::LazyLock;

pub use missing::is_in_postgres;
pub use patterns::like_prefix;

use crate::cast::single;
use crate::size::check_size;
use crate::{AggregateKind, Columns, Environment, Result, Type, Value};

/// One overload of a function or an operator.
#[derive(Debug)]
pub struct Function {
    /// Its name or symbol.
    pub name: &'static str,
    /// The types of its arguments.
    pub arguments: Vec<Type>,
    /// Whether the last argument may repeat.
    pub is_variadic: bool,
    /// The type of its result.
    pub result: Type,
    /// Whether a NULL argument makes the result NULL.
    pub is_strict: bool,
    /// How much its result can vary.
    pub volatility: Volatility,
    /// Its code.
    pub body: Body,
    /// Whether its body needs the types of its arguments, and so gets them as one record. Each
    /// argument of [`Type::Any`] then keeps its own type.
    pub takes_types: bool,
    /// The name of its only column in FROM, if that is not the alias. The names of several columns
    /// are in a result of [`Type::Composite`].
    pub column: Option<String>,
}

/// How much the result of a function can vary for the same arguments.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Volatility {
    /// Never.
    Immutable,
    /// Between statements.
    Stable,
    /// At every call.
    Volatile,
}

type Scalar = fn(&[Value], &Environment) -> Result<Value>;
type Set = fn(&[Value], &Environment) -> Result<Series>;
/// The rows of a function.
pub type Series = Box<dyn Iterator<Item = Result<Value>> + Send + Sync>;

/// The code of a function.
#[derive(Clone, Copy, Debug)]
pub enum Body {
    /// It returns one value.
    Scalar(Scalar),
    /// It returns rows of one column.
    Set(Set),
    /// It combines rows.
    Aggregate(AggregateKind),
    /// It reads the other rows of a window.
    Window,
    /// The session implements it.
    Session,
    /// Only PostgreSQL implements it.
    Missing,
}

impl PartialEq for Function {
    fn eq(&self, other: &Function) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Function {
    /// Calls a scalar function, and checks that the result fits its type.
    pub(crate) fn apply(&self, arguments: &[Value], environment: &Environment) -> Result<Value> {
        let Body::Scalar(body) = self.body else { return Ok(Value::Null) };
        match body(arguments, environment)? {
            Value::Int(number) => self.result.check_int(number),
            Value::Float(number) if self.result == Type::Float4 => single(number),
            value => check_size(value.size()).map(|()| value),
        }
    }
}

/// The modules, each of which adds its functions.
const PARTS: &[fn(&mut Registry)] = &[
    arrays::add,
    bits::add,
    bytes::add,
    catalog::add,
    extensions::add,
    format::add,
    cluster::add,
    json::add,
    json_paths::add,
    json_records::add,
    jsonb::add,
    matches::add,
    math::add,
    networks::add,
    number_templates::add,
    numbers::add,
    patterns::add,
    periods::add,
    polymorphic::add,
    ranges::add,
    search::add,
    session::add,
    strings::add,
    time_templates::add,
    times::add,
    missing::add,
];

/// Returns the functions or operators with this name.
pub fn overloads(name: &str) -> &'static [Function] {
    static ALL: LazyLock<Registry> = LazyLock::new(|| {
        let mut all = Registry::default();
        for add in PARTS {
            add(&mut all);
        }
        all
    });
    ALL.0.get(name).map_or(&[], Vec::as_slice)
}

#[derive(Default)]
struct Registry(HashMap<&'static str, Vec<Function>>);

impl Registry {
    /// Adds overloads under each of several names. Signatures look like `int4 int4: int4`, and are
    /// separated by commas. A volatility, `nullable`, `variadic`, `typed` and `as COLUMN` may
    /// follow.
    fn define(&mut self, names: &'static str, signatures: &str, body: Body) {
        let parse = |name| match name {
            "any" => Some(Type::Any),
            "citext" => Some(Type::Citext),
            "anyenum" => Some(Type::ANY_ENUM),
            _ => Type::from_name(name),
        };
        for (name, signature) in names
            .split(' ')
            .flat_map(|it| signatures.split(',').map(move |signature| (it, signature)))
        {
            let (arguments, rest) = signature.split_once(": ").expect("It has a result.");
            let arguments = arguments.split_whitespace().map(parse).collect::<Option<_>>();
            let volatility = match () {
                () if rest.contains("immutable") => Volatility::Immutable,
                () if rest.contains("volatile") => Volatility::Volatile,
                () if rest.contains("stable") || signature.contains("timestamptz") => {
                    Volatility::Stable
                }
                () if matches!(body, Body::Session) => Volatility::Stable,
                () => Volatility::Immutable,
            };
            self.0.entry(name).or_default().push(Function {
                name,
                arguments: arguments.expect("The types exist."),
                is_variadic: rest.contains("variadic"),
                result: rest.split(' ').next().and_then(parse).expect("The type exists."),
                is_strict: !rest.contains("nullable"),
                volatility,
                body,
                takes_types: rest.contains("typed"),
                column: rest.split_once(" as ").map(|it| it.1.into()),
            });
        }
    }

    fn add(&mut self, names: &'static str, signatures: &str, body: Scalar) {
        self.define(names, signatures, Body::Scalar(body));
    }

    fn add_set(&mut self, names: &'static str, signatures: &str, body: Set) {
        self.define(names, signatures, Body::Set(body));
    }

    /// Adds a function whose rows are records with these columns.
    fn add_records(
        &mut self,
        name: &'static str,
        signatures: &str,
        columns: &'static Columns,
        body: Set,
    ) {
        self.add_set(name, signatures, body);
        self.return_records(name, columns);
    }

    /// Names the columns of the records that a function returns.
    fn return_records(&mut self, name: &'static str, columns: &'static Columns) {
        for function in self.0.entry(name).or_default() {
            function.result = Type::Composite(columns);
        }
    }
}

/// Returns the arguments of a function that takes their types.
fn typed(arguments: &[Value]) -> Vec<(&Value, Type)> {
    let [Value::Record(record)] = arguments else { return Vec::new() };
    record.columns().map(|(_, value, ty)| (value, ty)).collect()
}
