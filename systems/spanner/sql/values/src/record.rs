//! Records: the values of `ROW(...)`, and whole rows of tables.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use crate::functions::check_size;
use crate::{Environment, Error, Result, Type, Value, error, fail, fit};

/// The most columns of all row types that a process has met. Each takes about 200 bytes for good,
/// so that types can be copied.
const MAX_INTERNED_COLUMNS: usize = 1 << 20;

/// The columns of the records that a function returns, or of the composite type of a user.
#[derive(PartialEq, Eq, Hash, Debug)]
pub struct Columns(pub &'static [(&'static str, Type)], pub Option<Identity>);

/// What a composite type of a user has besides its columns.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Identity {
    /// Its OID. The type of its arrays has the next one.
    pub oid: u32,
    /// The modifier of each column.
    pub modifiers: Vec<i32>,
    /// The OIDs of the fields' types in the binary format. It is empty if their values tell them.
    pub field_oids: Vec<u32>,
}

/// The names and types of a record's fields.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Shape {
    /// The name and the type of each field.
    pub columns: Vec<(String, Type)>,
    /// Where the fields come from.
    pub origin: Origin,
}

/// The source of a record's fields.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Origin {
    /// `ROW(...)`, or a function.
    Constructor,
    /// The arguments of a function that needs their types.
    Arguments,
    /// A table that is not joined.
    Table,
    /// A joined table with a primary key. If all fields are NULL, an outer join has found no row.
    JoinedByKey,
    /// Any other joined table. A row of NULLs looks like a missing one, so it is refused.
    Joined,
}

/// A record. Unlike other values it knows its types, because `record` does not name them.
#[derive(Debug)]
pub struct Record {
    shape: Arc<Shape>,
    fields: Vec<Value>,
    size: usize,
    /// The number of records and arrays on the longest way down to a scalar, without itself.
    depth: u32,
}

impl Columns {
    /// Returns columns that belong to no type of a user.
    pub const fn new(columns: &'static [(&'static str, Type)]) -> Columns {
        Columns(columns, None)
    }

    /// Returns the one copy of a list of columns, such as those of a table.
    pub fn intern(columns: &[(String, Type)]) -> Result<&'static Columns> {
        Self::intern_as(columns, None)
    }

    /// Returns the one copy of a list of columns with an identity.
    pub fn intern_as(
        columns: &[(String, Type)],
        identity: Option<Identity>,
    ) -> Result<&'static Columns> {
        type Lists = HashMap<(Vec<(String, Type)>, Option<Identity>), &'static Columns>;
        static ALL: LazyLock<Mutex<(Lists, usize)>> = LazyLock::new(Mutex::default);
        let (lists, count) = &mut *ALL.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (columns.to_vec(), identity);
        if let Some(found) = lists.get(&key) {
            return Ok(found);
        } else if *count + columns.len() > MAX_INTERNED_COLUMNS {
            fail!(LIMIT_EXCEEDED, "this node has met too many different row types: restart it");
        }
        *count += columns.len();
        let leaked = columns.iter().map(|(name, ty)| (&*name.clone().leak(), *ty));
        let interned = Box::leak(Box::new(Columns(Vec::from_iter(leaked).leak(), key.1.clone())));
        lists.insert(key, interned);
        Ok(interned)
    }

    /// Returns the modifier of a column.
    pub fn modifier(&self, place: usize) -> i32 {
        self.1.as_ref().map_or(-1, |it| it.modifiers[place])
    }

    /// Parses the text of a record.
    pub(crate) fn parse(&self, text: &str, environment: &Environment) -> Result<Value> {
        let malformed = || error!(INVALID_TEXT, "malformed record literal: \"{text}\"");
        let mut rest = text.trim_ascii_start().strip_prefix('(').ok_or_else(malformed)?;
        let mut fields = Vec::new();
        for (place, (_, ty)) in self.0.iter().enumerate() {
            if place > 0 {
                rest = rest.strip_prefix(',').ok_or_else(malformed)?;
            }
            let mut value = Value::Null;
            if !rest.starts_with([',', ')']) {
                value = ty.parse(&unquote(&mut rest).ok_or_else(malformed)?, environment)?;
            }
            fields.push(value);
        }
        if rest.trim_ascii_end() == ")" { self.fitted(fields) } else { Err(malformed()) }
    }

    /// Makes a record from values of the columns' types, and applies the modifiers.
    pub(crate) fn fitted(&self, values: Vec<Value>) -> Result<Value> {
        let field = |(place, value): (usize, Value)| {
            fit(value, self.0[place].1, self.modifier(place), false)
        };
        let fields = values.into_iter().enumerate().map(field).collect::<Result<_>>()?;
        Record::value(&self.shape(), fields)
    }

    /// Returns the shape of the records.
    pub fn shape(&self) -> Arc<Shape> {
        let columns = self.0.iter().map(|(name, ty)| (name.to_string(), *ty)).collect();
        Arc::new(Shape { columns, origin: Origin::Constructor })
    }
}

impl Record {
    /// Makes the value of a record, which is NULL for a row that an outer join has not found.
    pub fn value(shape: &Arc<Shape>, fields: Vec<Value>) -> Result<Value> {
        assert_eq!(shape.columns.len(), fields.len(), "Each field has a column.");
        match shape.origin {
            _ if !fields.iter().all(Value::is_null) => {}
            Origin::JoinedByKey => return Ok(Value::Null),
            Origin::Joined => {
                return Err(Error::unsupported("a joined row of only NULLs as a value")
                    .with_hint("Give its table a primary key, or name its columns."));
            }
            _ => {}
        }
        let size = size_of::<Record>() + fields.iter().map(Value::size).sum::<usize>();
        let depth = fields.iter().map(depth).max().unwrap_or(0);
        // Each level of the text doubles the quotes of the levels below, so this bounds the text.
        // It also keeps the depth below 20.
        check_size(if shape.origin == Origin::Arguments { size } else { size << depth })?;
        Ok(Value::Record(Arc::new(Record { shape: shape.clone(), fields, size, depth })))
    }

    /// Returns the names and types of the fields.
    pub fn shape(&self) -> &Arc<Shape> {
        &self.shape
    }

    /// Returns the values of the fields.
    pub fn fields(&self) -> &[Value] {
        &self.fields
    }

    /// Returns the name, the value and the type of each field.
    pub fn columns(&self) -> impl Iterator<Item = (&str, &Value, Type)> {
        self.shape.columns.iter().zip(&self.fields).map(|((name, ty), it)| (&**name, it, *ty))
    }

    pub(crate) fn size(&self) -> usize {
        self.size
    }

    /// Compares field by field, with NULL last. Fields of other families are never equal.
    pub(crate) fn compare(&self, other: &Record) -> Ordering {
        let own = self.types().map(family).zip(&self.fields);
        own.cmp(other.types().map(family).zip(&other.fields))
    }

    /// Returns the text format.
    pub(crate) fn output(&self, environment: &Environment) -> String {
        let field = |(_, value, ty): (_, &Value, Type)| {
            if value.is_null() { String::new() } else { quote(ty.output(value, environment)) }
        };
        format!("({})", self.columns().map(field).collect::<Vec<_>>().join(","))
    }

    fn types(&self) -> impl Iterator<Item = Type> {
        self.shape.columns.iter().map(|it| it.1)
    }
}

impl Value {
    /// Returns whether it is a record, or an array with one.
    #[inline]
    pub fn has_records(&self) -> bool {
        match self {
            Value::Array(all) => {
                matches!(all.iter().find(|it| !it.is_null()), Some(Value::Record(_)))
            }
            _ => matches!(self, Value::Record(_)),
        }
    }

    /// Fails if the comparison of two rows reaches fields of records that it cannot tell apart or
    /// equate. Among sorted rows, it does so for some neighbours if it does for any pair.
    pub fn check_alike<'a>(pairs: impl IntoIterator<Item = (&'a Value, &'a Value)>) -> Result<()> {
        for (left, right) in pairs {
            check_pair(left, right)?;
            if left != right {
                break;
            }
        }
        Ok(())
    }
}

/// Fails if two values are records that SQL's operators cannot compare.
pub(crate) fn check_comparable(left: &Value, right: &Value) -> Result<()> {
    check_pair(left, right)?;
    let (Value::Record(left), Value::Record(right)) = (left, right) else { return Ok(()) };
    let mut common = left.columns().zip(right.columns());
    match common.find(|(a, b)| a.2.oid() != b.2.oid() || a.1 != b.1) {
        Some((a, b)) if a.2.oid() != b.2.oid() => return Err(dissimilar(a.2, b.2)),
        None if left.fields.len() != right.fields.len() => {
            fail!(TYPE_MISMATCH, "cannot compare record types with different numbers of columns")
        }
        _ => {}
    }
    if let Some(ty) = left.types().find(|ty| !ty.is_comparable()) {
        fail!(UNDEFINED_FUNCTION, "could not identify a comparison function for type {ty}");
    }
    let mut pairs = left.fields.iter().zip(&right.fields);
    pairs.try_for_each(|(a, b)| if a == b { check_comparable(a, b) } else { Ok(()) })
}

/// Fails if some records among values, or among their elements, cannot be compared.
pub(crate) fn check_records(values: &[Value]) -> Result<()> {
    let mut records = Vec::new();
    for value in values.iter().filter(|it| it.has_records()) {
        match value {
            Value::Array(elements) => records.extend(elements.iter()),
            _ => records.push(value),
        }
    }
    records.sort();
    records.windows(2).try_for_each(|pair| check_pair(pair[0], pair[1]))
}

fn check_pair(left: &Value, right: &Value) -> Result<()> {
    match (left, right) {
        (Value::Array(a), Value::Array(b)) if left.has_records() => {
            Value::check_alike(a.iter().zip(b.iter()))
        }
        (Value::Record(a), Value::Record(b)) => {
            for ((_, left, own), (_, right, other)) in a.columns().zip(b.columns()) {
                if family(own) != family(other) {
                    return if may_be_equal(own, other) {
                        Err(dissimilar(own, other))
                    } else {
                        Ok(())
                    };
                } else if left != right {
                    return check_pair(left, right);
                }
            }
            Ok(())
        }
        _ => Ok(()),
    }
}

/// Returns the OID of one type for all whose values compare with each other as they are.
fn family(ty: Type) -> u32 {
    match ty {
        Type::Int2 | Type::Int4 => Type::Int8.oid(),
        Type::Varchar | Type::Name => Type::Text.oid(),
        _ => ty.oid(),
    }
}

/// Returns whether a conversion could make values of two families equal.
fn may_be_equal(a: Type, b: Type) -> bool {
    a.category().0 == b.category().0
        || a.scalar().is_record() && b.scalar().is_record()
        || [a, b].contains(&Type::Unknown)
}

fn dissimilar(a: Type, b: Type) -> Error {
    error!(TYPE_MISMATCH, "cannot compare dissimilar column types {a} and {b}")
}

fn depth(value: &Value) -> u32 {
    match value {
        Value::Record(record) => 1 + record.depth,
        Value::Array(elements) => 1 + elements.iter().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

fn quote(text: String) -> String {
    let is_special = |it: char| "(),\"\\\x0b".contains(it) || it.is_ascii_whitespace();
    if text.is_empty() || text.contains(is_special) {
        return format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\"\""));
    }
    text
}

/// Takes the text of one field, up to the comma or the parenthesis after it.
fn unquote(rest: &mut &str) -> Option<String> {
    let mut text = String::new();
    let mut is_quoted = false;
    while is_quoted || !rest.starts_with([',', ')']) {
        let mut chars = rest.chars();
        match chars.next()? {
            '\\' => text.push(chars.next()?),
            '"' if is_quoted && chars.as_str().starts_with('"') => text.extend(chars.next()),
            '"' => is_quoted = !is_quoted,
            other => text.push(other),
        }
        *rest = chars.as_str();
    }
    Some(text)
}
