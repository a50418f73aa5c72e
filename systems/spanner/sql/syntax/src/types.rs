//! The names of types.

use spanner_values::{Error, IntervalModifier, Result, Type, error, fail};

use crate::ast::{TypeName, UserType};
use crate::parser::Parser;

const KEYWORDS: &[(&str, Type)] = &[
    ("integer", Type::Int4),
    ("int", Type::Int4),
    ("bigint", Type::Int8),
    ("smallint", Type::Int2),
    ("boolean", Type::Bool),
    ("real", Type::Float4),
    ("double precision", Type::Float8),
    ("float", Type::Float8),
    ("decimal", Type::Numeric),
    ("dec", Type::Numeric),
    ("character varying", Type::Varchar),
    ("char varying", Type::Varchar),
    ("character", Type::Bpchar),
    ("char", Type::Bpchar),
    ("national character varying", Type::Varchar),
    ("national char varying", Type::Varchar),
    ("nchar varying", Type::Varchar),
    ("national character", Type::Bpchar),
    ("national char", Type::Bpchar),
    ("nchar", Type::Bpchar),
    ("bit varying", Type::Varbit),
    ("bit", Type::Bit),
];

/// The names in `pg_type` that are keywords too, so no search path changes their meaning.
const FIXED_NAMES: [&str; 5] = ["interval", "numeric", "time", "timestamp", "varchar"];

/// PostgreSQL's limit.
const MAX_BITS: i64 = 83_886_080;

/// PostgreSQL's other types.
const MISSING: &str = "\
    anyelement box cid circle cstring gtsvector line lseg macaddr8 money path pg_lsn point polygon \
    record refcursor txid_snapshot unknown xml";

/// The fields that can follow the literal of an interval.
const INTERVAL_FIELDS: [&str; 6] = ["year", "month", "day", "hour", "minute", "second"];

/// Returns whether a name without a schema means one of PostgreSQL's own types.
pub fn is_built_in_type(name: &str) -> bool {
    is_missing(name) || Type::from_name(name).is_some()
}

impl Parser<'_> {
    /// Parses the name of a type, unless that is built in.
    pub fn user_type(&mut self) -> Result<Option<UserType>> {
        if !self.is_identifier() || KEYWORDS.iter().any(|it| self.is(it.0)) {
            return Ok(None);
        }
        let start = self.next;
        let is_fixed = FIXED_NAMES.iter().any(|it| self.is(it));
        let name = self.name()?;
        let hidden = self.hidden_types.iter().find(|it| it.name() == name.name);
        if let (Some(ty), None, false) = (hidden, &name.schema, is_fixed) {
            self.note_bare_type(*ty);
        } else if name.schema.as_ref().map_or(is_built_in_type(&name.name), |it| it == "pg_catalog")
        {
            self.next = start;
            return Ok(None);
        }
        Ok(Some(UserType { name, is_array: self.array_suffix()? }))
    }

    pub fn type_name(&mut self) -> Result<TypeName> {
        let (position, is_float) = (self.position(), self.is("float"));
        let keyword = self.choose(KEYWORDS);
        let mut ty = keyword.map_or_else(|| self.named_type().map_err(|it| it.at(position)), Ok)?;
        if ty == Type::Interval {
            let modifier = self.interval_modifier()?.encode();
            return self.with_array_suffix(ty, modifier);
        }
        let numbers =
            if self.is("(") { self.enclosed(|it| it.list(Self::integer))? } else { Vec::new() };
        let modifier = match (ty, &numbers[..]) {
            (Type::Bpchar, []) if keyword.is_some() => 5,
            (Type::Bit, []) if keyword.is_some() => 1,
            (_, []) => -1,
            (Type::Bit | Type::Varbit, &[length @ 1..=MAX_BITS]) => length,
            (_, &[bits @ 1..=53]) if is_float => {
                ty = if bits <= 24 { Type::Float4 } else { ty };
                -1
            }
            (Type::Varchar | Type::Bpchar, &[length @ 1..=10_485_760]) => length + 4,
            (Type::Numeric, &[precision @ 1..=1000]) => (precision << 16) + 4,
            (Type::Numeric, &[precision @ 1..=1000, scale @ -1000..=1000]) => {
                (precision << 16 | scale & 0x7ff) + 4
            }
            (
                Type::Time | Type::TimeTz | Type::Timestamp | Type::TimestampTz,
                &[digits @ 0..=i64::MAX],
            ) => digits.min(6),
            _ => fail!(INVALID_PARAMETER, "invalid modifier for type {ty}"),
        };
        if matches!(ty, Type::Time | Type::Timestamp)
            && !self.eat("without time zone")
            && self.eat("with time zone")
        {
            ty = if ty == Type::Time { Type::TimeTz } else { Type::TimestampTz };
        }
        self.with_array_suffix(ty, modifier as i32)
    }

    fn with_array_suffix(&mut self, ty: Type, modifier: i32) -> Result<TypeName> {
        if !self.array_suffix()? {
            return Ok((ty, modifier));
        }
        Ok((ty.array().ok_or_else(|| self.refuse("an array of this type"))?, modifier))
    }

    fn interval_modifier(&mut self) -> Result<IntervalModifier> {
        let fields = IntervalModifier::field_lists().find(|it| self.eat(it));
        let digits = if self.is("(") { Some(self.enclosed(Self::integer)?) } else { None };
        if digits.is_some_and(i64::is_negative) {
            fail!(INVALID_PARAMETER, "the precision of an interval must not be negative");
        }
        self.refuse_interval_fields()?;
        Ok(IntervalModifier { fields, digits: digits.map(|it| it.min(6) as i32) })
    }

    /// Takes the field after the literal in `interval '3' day`, and returns the text with its unit.
    pub fn interval_with_field(&mut self, count: &str) -> Result<Option<String>> {
        let is_plain = count.parse::<i32>().is_ok() && !self.is_at(1, "to") && !self.is_at(1, "(");
        if is_plain && let Some(field) = INTERVAL_FIELDS.iter().find(|field| self.eat(field)) {
            return Ok(Some(format!("{count} {field}")));
        }
        self.refuse_interval_fields().map(|()| None)
    }

    /// Takes `[]` or its like. PostgreSQL ignores the declared sizes and dimensions of an array.
    fn array_suffix(&mut self) -> Result<bool> {
        let mut is_array = self.eat("array");
        while self.eat("[") {
            is_array = true;
            if !self.eat("]") {
                self.integer().and_then(|_| self.expect("]"))?;
            }
        }
        Ok(is_array)
    }

    fn refuse_interval_fields(&self) -> Result<()> {
        if INTERVAL_FIELDS.iter().any(|field| self.is(field)) {
            return Err(self
                .refuse("a field after an interval")
                .with_hint("Write interval '1 day'."));
        }
        Ok(())
    }

    fn named_type(&mut self) -> Result<Type> {
        if self.is_at(2, "pg_catalog") {
            self.skip_database(2);
        }
        let is_fixed = self.eat("pg_catalog .") || FIXED_NAMES.iter().any(|it| self.is(it));
        let name = self.identifier()?;
        if is_missing(&name) {
            return Err(Error::unsupported(format!("the type {name}")));
        }
        let ty = Type::from_name(&name)
            .ok_or_else(|| error!(UNDEFINED_OBJECT, "type \"{name}\" does not exist"))?;
        if !is_fixed && self.hidden_types.contains(&ty) {
            return Err(Error::unsupported("a type of a user here"));
        } else if !is_fixed {
            self.bare_places.insert(self.last_bytes().start, ty);
            self.note_bare_type(ty);
        }
        Ok(ty)
    }

    fn note_bare_type(&mut self, ty: Type) {
        if !self.bare_types.contains(&ty) {
            self.bare_types.push(ty);
        }
    }
}

/// Returns whether only PostgreSQL has a type.
fn is_missing(name: &str) -> bool {
    let element = name.trim_start_matches('_');
    element.starts_with("pg_") && element != "pg_node_tree"
        || element.starts_with("any")
        || element.ends_with("multirange")
        || element != name && matches!(Type::from_name(element), Some(Type::Range(_)))
        || MISSING.split(' ').any(|missing| missing == element)
}
