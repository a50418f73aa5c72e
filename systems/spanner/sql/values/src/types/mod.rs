//! The types, with PostgreSQL's names and OIDs.

mod columns;
mod type_oid;

use std::collections::HashMap;
use std::fmt::{self, Display};
use std::sync::{LazyLock, Mutex, PoisonError};

pub use self::columns::{Columns, Identity, Origin, Shape};
pub use self::type_oid::TypeOid;
use crate::IntervalModifier;

/// A type. Its modifier, such as the length of a `varchar`, travels beside it as in PostgreSQL.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[expect(missing_docs, reason = "they have PostgreSQL's names")]
pub enum Type {
    Bool,
    Int2,
    Int4,
    Int8,
    Float4,
    Float8,
    Numeric,
    Text,
    Varchar,
    Bpchar,
    Name,
    /// The one-byte type `"char"` of the catalog.
    Letter,
    Bytea,
    Date,
    Time,
    Timestamp,
    TimestampTz,
    Interval,
    Uuid,
    Oid,
    Regclass,
    Regtype,
    Regnamespace,
    Int2Vector,
    OidVector,
    Json,
    /// A record whose columns only its value knows.
    Record,
    Void,
    /// A quoted literal or a parameter whose type is not yet known.
    Unknown,
    /// Any type, in the signature of a function.
    Any,
    /// An array of one dimension.
    Array(&'static Type),
    Jsonb,
    Inet,
    Cidr,
    Macaddr,
    TimeTz,
    Regproc,
    Regprocedure,
    Regoper,
    Regoperator,
    Regrole,
    Regconfig,
    Regdictionary,
    Regcollation,
    /// The number of a transaction in the catalog. Its value is an integer.
    Xid,
    /// A grant in the catalog. Its value is its text.
    Aclitem,
    /// An expression in the catalog, `pg_node_tree`. Its value is its text.
    NodeTree,
    /// A record with known columns: that of a function, of a table, or of a user's type.
    Composite(&'static Columns),
    /// The enum of a user with this OID. The type of its arrays has the next OID.
    Enum(u32),
    /// A string of bits. Its value is a text of zeros and ones.
    Bit,
    Varbit,
    /// A path in a `jsonb`. Its value is its text.
    Jsonpath,
    /// A built-in range of values of this type.
    Range(&'static Type),
    /// The type of the extension `citext`. Only the catalog knows whether its name means it.
    Citext,
    /// The result of `pg_current_xact_id`. Its value is an integer, so it is below 2^63.
    Xid8,
    /// The lexemes of a document, for text search.
    TsVector,
    /// A condition on those.
    TsQuery,
    /// The type of `ctid`: one version of one row.
    Tid,
}

/// A group of types that convert to each other.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Category(pub char);

/// A type, its name in `pg_type`, its name in SQL, its OID, its array's OID, size and category.
type Entry = (Type, &'static str, &'static str, u32, u32, i16, char);

static TYPES: &[Entry] = &[
    (Type::Int4, "int4", "integer", 23, 1007, 4, 'N'),
    (Type::Text, "text", "text", 25, 1009, -1, 'S'),
    (Type::Int8, "int8", "bigint", 20, 1016, 8, 'N'),
    (Type::Bool, "bool", "boolean", 16, 1000, 1, 'B'),
    (Type::Int2, "int2", "smallint", 21, 1005, 2, 'N'),
    (Type::Float4, "float4", "real", 700, 1021, 4, 'N'),
    (Type::Float8, "float8", "double precision", 701, 1022, 8, 'N'),
    (Type::Numeric, "numeric", "numeric", 1700, 1231, -1, 'N'),
    (Type::Varchar, "varchar", "character varying", 1043, 1015, -1, 'S'),
    (Type::Bpchar, "bpchar", "character", 1042, 1014, -1, 'S'),
    (Type::Name, "name", "name", 19, 1003, 64, 'S'),
    (Type::Letter, "char", "\"char\"", 18, 1002, 1, 'Z'),
    (Type::Bytea, "bytea", "bytea", 17, 1001, -1, 'U'),
    (Type::Date, "date", "date", 1082, 1182, 4, 'D'),
    (Type::Time, "time", "time without time zone", 1083, 1183, 8, 'D'),
    (Type::Timestamp, "timestamp", "timestamp without time zone", 1114, 1115, 8, 'D'),
    (Type::TimestampTz, "timestamptz", "timestamp with time zone", 1184, 1185, 8, 'D'),
    (Type::Interval, "interval", "interval", 1186, 1187, 16, 'T'),
    (Type::Uuid, "uuid", "uuid", 2950, 2951, 16, 'U'),
    (Type::Oid, "oid", "oid", 26, 1028, 4, 'N'),
    (Type::Regclass, "regclass", "regclass", 2205, 2210, 4, 'N'),
    (Type::Regtype, "regtype", "regtype", 2206, 2211, 4, 'N'),
    (Type::Regnamespace, "regnamespace", "regnamespace", 4089, 4090, 4, 'N'),
    (Type::Int2Vector, "int2vector", "int2vector", 22, 1006, -1, 'A'),
    (Type::OidVector, "oidvector", "oidvector", 30, 1013, -1, 'A'),
    (Type::Json, "json", "json", 114, 199, -1, 'U'),
    (Type::Record, "record", "record", 2249, 2287, -1, 'P'),
    (Type::Void, "void", "void", 2278, 0, 4, 'P'),
    (Type::Unknown, "unknown", "unknown", 705, 0, -2, 'X'),
    (Type::Any, "anyelement", "anyelement", 2283, 2277, 4, 'P'),
    (Type::Jsonb, "jsonb", "jsonb", 3802, 3807, -1, 'U'),
    (Type::Inet, "inet", "inet", 869, 1041, -1, 'I'),
    (Type::Cidr, "cidr", "cidr", 650, 651, -1, 'I'),
    (Type::Macaddr, "macaddr", "macaddr", 829, 1040, 6, 'U'),
    (Type::TimeTz, "timetz", "time with time zone", 1266, 1270, 12, 'D'),
    (Type::Regproc, "regproc", "regproc", 24, 1008, 4, 'N'),
    (Type::Regprocedure, "regprocedure", "regprocedure", 2202, 2207, 4, 'N'),
    (Type::Regoper, "regoper", "regoper", 2203, 2208, 4, 'N'),
    (Type::Regoperator, "regoperator", "regoperator", 2204, 2209, 4, 'N'),
    (Type::Regrole, "regrole", "regrole", 4096, 4097, 4, 'N'),
    (Type::Regconfig, "regconfig", "regconfig", 3734, 3735, 4, 'N'),
    (Type::Regdictionary, "regdictionary", "regdictionary", 3769, 3770, 4, 'N'),
    (Type::Regcollation, "regcollation", "regcollation", 4191, 4192, 4, 'N'),
    (Type::Xid, "xid", "xid", 28, 1011, 4, 'U'),
    (Type::Aclitem, "aclitem", "aclitem", 1033, 1034, 12, 'U'),
    (Type::NodeTree, "pg_node_tree", "pg_node_tree", 194, 0, -1, 'Z'),
    (Type::Bit, "bit", "bit", 1560, 1561, -1, 'V'),
    (Type::Varbit, "varbit", "bit varying", 1562, 1563, -1, 'V'),
    (Type::Jsonpath, "jsonpath", "jsonpath", 4072, 4073, -1, 'U'),
    (Type::Range(&Type::Int4), "int4range", "int4range", 3904, 0, -1, 'R'),
    (Type::Range(&Type::Numeric), "numrange", "numrange", 3906, 0, -1, 'R'),
    (Type::Range(&Type::Timestamp), "tsrange", "tsrange", 3908, 0, -1, 'R'),
    (Type::Range(&Type::TimestampTz), "tstzrange", "tstzrange", 3910, 0, -1, 'R'),
    (Type::Range(&Type::Date), "daterange", "daterange", 3912, 0, -1, 'R'),
    (Type::Range(&Type::Int8), "int8range", "int8range", 3926, 0, -1, 'R'),
    (Type::Citext, "citext", "citext", 13_900, 13_901, -1, 'S'),
    (Type::Xid8, "xid8", "xid8", 5069, 271, 8, 'U'),
    (Type::TsVector, "tsvector", "tsvector", 3614, 3643, -1, 'U'),
    (Type::TsQuery, "tsquery", "tsquery", 3615, 3645, -1, 'U'),
    (Type::Tid, "tid", "tid", 27, 1010, 6, 'U'),
];

/// The OID of PostgreSQL's `anyenum`.
const ANY_ENUM_OID: u32 = 3500;

/// The facts that all enums share. Their names are in the catalog.
static ENUMS: Entry = (Type::ANY_ENUM, "enum", "enum", 0, 0, 4, 'E');

/// The same for composite types.
static COMPOSITES: Entry = (Type::Record, "record", "record", 0, 0, -1, 'C');

impl Type {
    /// Any enum, in the signature of a function.
    pub const ANY_ENUM: Type = Type::Enum(ANY_ENUM_OID);

    /// Returns every built-in type that is not an array.
    pub fn all() -> impl Iterator<Item = Type> {
        TYPES.iter().map(|entry| entry.0)
    }

    /// Finds a type of `pg_catalog` by its name in `pg_type`.
    pub fn from_name(name: &str) -> Option<Type> {
        match name.strip_prefix('_') {
            Some(element) => Self::from_name(element)?.array(),
            None if name == "citext" => None,
            None => TYPES.iter().find(|entry| entry.1 == name).map(|entry| entry.0),
        }
    }

    /// Finds a built-in type by its OID.
    pub fn from_oid(oid: u32) -> Option<Type> {
        let array = || TYPES.iter().find(|entry| entry.4 == oid)?.0.array();
        TYPES.iter().find(|entry| entry.3 == oid).map(|entry| entry.0).or_else(array)
    }

    /// Returns the type of arrays of this type, if there is one.
    pub fn array(self) -> Option<Type> {
        if self.user_oid().is_some() {
            return Some(Type::Array(interned(self)));
        }
        let entry = self.entry();
        (self.element().is_none() && entry.4 != 0).then_some(Type::Array(&entry.0))
    }

    /// Returns the type of the elements of an array or a vector.
    pub fn element(self) -> Option<Type> {
        match self {
            Type::Array(element) => Some(*element),
            Type::Int2Vector => Some(Type::Int2),
            Type::OidVector => Some(Type::Oid),
            _ => None,
        }
    }

    /// Returns the type of the elements of an array or of the bounds of a range, or else itself.
    pub fn scalar(self) -> Type {
        match self {
            Type::Range(bound) => *bound,
            _ => self.element().unwrap_or(self),
        }
    }

    /// Returns the subscript of the first element of an array or a vector.
    pub fn lower_bound(self) -> i64 {
        i64::from(matches!(self, Type::Array(_)))
    }

    /// Returns the OID.
    pub fn oid(self) -> u32 {
        match self {
            Type::Array(element) if let Some(oid) = element.user_oid() => TypeOid::new(oid).array(),
            Type::Array(_) => self.entry().4,
            _ => self.user_oid().unwrap_or_else(|| self.entry().3),
        }
    }

    /// Returns whether it is a composite type of a user.
    pub fn is_named_record(self) -> bool {
        matches!(self, Type::Composite(Columns(_, Some(_))))
    }

    /// Returns the size in bytes, or a negative number if it varies.
    pub fn size(self) -> i16 {
        if let Type::Array(_) = self { -1 } else { self.entry().5 }
    }

    /// Returns the name in `pg_type`.
    pub fn name(self) -> String {
        format!("{}{}", if let Type::Array(_) = self { "_" } else { "" }, self.entry().1)
    }

    /// Returns the category.
    pub fn category(self) -> Category {
        Category(if let Type::Array(_) = self { 'A' } else { self.entry().6 })
    }

    /// Returns whether conversions within its category prefer this type.
    pub fn is_preferred(self) -> bool {
        use Type::*;
        matches!(self, Bool | Float8 | Oid | Text | TimestampTz | Interval | Inet | Varbit)
    }

    /// Returns whether it is `smallint`, `integer` or `bigint`.
    pub fn is_integer(self) -> bool {
        matches!(self, Type::Int2 | Type::Int4 | Type::Int8)
    }

    /// Returns whether its values are OIDs.
    pub fn is_oid(self) -> bool {
        self == Type::Oid || self.is_oid_alias()
    }

    /// Returns whether its values are OIDs whose text is a name in the catalog.
    pub fn is_oid_alias(self) -> bool {
        use Type::*;
        matches!(self, Regclass | Regtype | Regnamespace | Regproc | Regprocedure | Regoper)
            || matches!(self, Regoperator | Regrole | Regconfig | Regdictionary | Regcollation)
    }

    /// Returns whether its values are records.
    pub fn is_record(self) -> bool {
        matches!(self, Type::Record | Type::Composite(_))
    }

    /// Returns whether it is `text`, `varchar`, `char` or `name`.
    pub fn is_string(self) -> bool {
        matches!(self, Type::Text | Type::Varchar | Type::Bpchar | Type::Name)
    }

    /// Returns whether it is `bit` or `bit varying`.
    pub fn is_bits(self) -> bool {
        matches!(self, Type::Bit | Type::Varbit)
    }

    /// Returns whether its values have a form and an order in which rows and keys can hold them.
    pub fn is_ordered(self) -> bool {
        use Type::*;
        let base = self.element().unwrap_or(self);
        !base.is_record() && !matches!(base, Void | Xid | Aclitem | NodeTree)
    }

    /// Returns whether SQL has the operators `=` and `<` for it.
    pub fn is_comparable(self) -> bool {
        let base = self.element().unwrap_or(self);
        if let Type::Composite(Columns(columns, Some(_))) = base {
            return columns.iter().all(|it| it.1.is_comparable());
        }
        !matches!(base, Type::Json | Type::Jsonpath | Type::Void | Type::Xid | Type::Aclitem)
    }

    /// Returns the name in SQL with a modifier, as `format_type` does.
    pub fn format(self, modifier: i32) -> String {
        match self {
            Type::Array(element) => format!("{}[]", element.format(modifier)),
            Type::Bpchar if modifier < 0 => "bpchar".into(),
            Type::Bit if modifier < 0 => "\"bit\"".into(),
            _ if modifier < 0 => self.to_string(),
            Type::Bit | Type::Varbit => format!("{self}({modifier})"),
            Type::Interval => IntervalModifier::decode(modifier).to_string(),
            Type::Varchar | Type::Bpchar => format!("{self}({})", modifier - 4),
            Type::Numeric => {
                let (precision, scale) = Self::precision_and_scale(modifier);
                format!("numeric({precision},{scale})")
            }
            _ => self.to_string().replacen(" with", &format!("({modifier}) with"), 1),
        }
    }

    /// Decodes the modifier of a `numeric`.
    pub fn precision_and_scale(modifier: i32) -> (i32, i32) {
        ((modifier - 4) >> 16, (((modifier - 4) & 0x7ff) ^ 1024) - 1024)
    }

    /// Returns the OID of an enum or a composite type of a user.
    fn user_oid(self) -> Option<u32> {
        match self {
            Type::Enum(oid) => Some(oid),
            Type::Composite(Columns(_, Some(identity))) => Some(identity.oid),
            _ => None,
        }
    }

    fn entry(self) -> &'static Entry {
        match self {
            Type::Array(element) => element.entry(),
            Type::Composite(Columns(_, Some(_))) => &COMPOSITES,
            Type::Composite(_) => Type::Record.entry(),
            Type::Enum(_) => &ENUMS,
            _ => TYPES.iter().find(|entry| entry.0 == self).expect("Every type is in the table."),
        }
    }
}

/// Returns a user's type as the element of an array. A process keeps a few dozen bytes for each
/// type whose arrays it has used, so that types can be copied.
fn interned(ty: Type) -> &'static Type {
    static ALL: LazyLock<Mutex<HashMap<Type, &'static Type>>> = LazyLock::new(Mutex::default);
    let mut all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
    all.entry(ty).or_insert_with(|| Box::leak(Box::new(ty)))
}

impl Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.entry().2, if let Type::Array(_) = self { "[]" } else { "" })
    }
}
