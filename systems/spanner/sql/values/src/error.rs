//! Errors and notices, with PostgreSQL's SQLSTATEs.

use std::fmt::{self, Display};
use std::ops::{Deref, DerefMut};

/// The result of any step of a statement.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A boxed [`Report`], which keeps results small.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Error(Box<Report>);

/// The fields of an ErrorResponse or a NoticeResponse.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Report {
    /// The SQLSTATE.
    pub code: &'static str,
    /// The primary message.
    pub message: String,
    /// Further facts.
    pub detail: Option<String>,
    /// What to do.
    pub hint: Option<String>,
    /// The place in the statement's text, in characters from 1.
    pub position: Option<u32>,
    /// The step that failed, such as a line of COPY.
    pub context: Option<String>,
    /// The table.
    pub table: Option<String>,
    /// The column.
    pub column: Option<String>,
    /// The constraint.
    pub constraint: Option<String>,
    /// The schema.
    pub schema: Option<String>,
    /// The OID of the table's schema, from which the session takes that name.
    pub schema_oid: Option<u32>,
    /// The type, if RAISE has named one.
    pub data_type: Option<String>,
    /// Whether RAISE has made it, so that its SQLSTATE says nothing about the transaction.
    pub is_raised: bool,
}

/// Returns early with an error that has this name in [`code`], and this formatted message.
#[macro_export]
macro_rules! fail {
    ($($all:tt)*) => { return Err($crate::error!($($all)*)) };
}

/// Makes an error that has this name in [`code`], and this formatted message.
#[macro_export]
macro_rules! error {
    ($code:ident, $($message:tt)*) => {
        $crate::Error::new($crate::code::$code, format!($($message)*))
    };
}

impl Error {
    /// Makes an error with a SQLSTATE and a message.
    pub fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self(Box::new(Report { code, message: message.into(), ..Report::default() }))
    }

    /// Refuses a feature of PostgreSQL with 0A000.
    pub fn unsupported(feature: impl Display) -> Self {
        error!(UNSUPPORTED, "{feature} is not supported")
            .with_hint("The manual's page on Spanner's SQL lists what is supported.")
    }

    /// Adds a detail.
    pub fn with_detail(mut self, detail: impl Into<String>) -> Self {
        self.detail = Some(detail.into());
        self
    }

    /// Adds a hint.
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Adds a position, unless the error has one.
    pub fn at(mut self, position: u32) -> Self {
        self.position.get_or_insert(position);
        self
    }

    /// Adds the OID of the table's schema.
    pub fn in_schema(mut self, oid: u32) -> Self {
        self.schema_oid = Some(oid);
        self
    }

    /// Adds the table and the constraint that a row violates.
    pub fn with_constraint(mut self, table: &str, constraint: &str) -> Self {
        self.table = Some(table.into());
        self.constraint = Some(constraint.into());
        self
    }
}

impl From<Report> for Error {
    fn from(report: Report) -> Error {
        Error(Box::new(report))
    }
}

impl Deref for Error {
    type Target = Report;

    fn deref(&self) -> &Report {
        &self.0
    }
}

impl DerefMut for Error {
    fn deref_mut(&mut self) -> &mut Report {
        &mut self.0
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

impl std::error::Error for Error {}

/// The SQLSTATEs, from appendix A of PostgreSQL's manual.
#[expect(missing_docs, reason = "the appendix explains them")]
pub mod code {
    pub const SUCCESS: &str = "00000";
    pub const WARNING: &str = "01000";
    pub const CONNECTION_FAILURE: &str = "08006";
    pub const PROTOCOL_VIOLATION: &str = "08P01";
    pub const UNSUPPORTED: &str = "0A000";
    pub const NO_ACTIVE_HANDLER: &str = "0Z002";
    pub const CASE_NOT_FOUND: &str = "20000";
    pub const CARDINALITY: &str = "21000";
    pub const DATA_EXCEPTION: &str = "22000";
    pub const STRING_TOO_LONG: &str = "22001";
    pub const OUT_OF_RANGE: &str = "22003";
    pub const NULL_NOT_ALLOWED: &str = "22004";
    pub const ASSIGNMENT: &str = "22005";
    pub const DATETIME_FORMAT: &str = "22007";
    pub const DATETIME_OVERFLOW: &str = "22008";
    pub const ZONE_DISPLACEMENT: &str = "22009";
    pub const SEQUENCE_LIMIT: &str = "2200H";
    pub const SUBSTRING: &str = "22011";
    pub const DIVISION_BY_ZERO: &str = "22012";
    pub const INTERVAL_OVERFLOW: &str = "22015";
    pub const REGULAR_EXPRESSION: &str = "2201B";
    pub const LOGARITHM: &str = "2201E";
    pub const POWER: &str = "2201F";
    pub const WIDTH_BUCKET: &str = "2201G";
    pub const INVALID_LIMIT: &str = "2201W";
    pub const INVALID_OFFSET: &str = "2201X";
    pub const ENCODING: &str = "22021";
    pub const INVALID_PARAMETER: &str = "22023";
    pub const ESCAPE_SEQUENCE: &str = "22025";
    pub const ARRAY_SUBSCRIPT: &str = "2202E";
    pub const INVALID_TEXT: &str = "22P02";
    pub const INVALID_BINARY: &str = "22P03";
    pub const COPY_FORMAT: &str = "22P04";
    pub const UNTRANSLATABLE: &str = "22P05";
    pub const NOT_NULL: &str = "23502";
    pub const FOREIGN_KEY: &str = "23503";
    pub const UNIQUE: &str = "23505";
    pub const CHECK: &str = "23514";
    pub const EXCLUSION: &str = "23P01";
    pub const CHECK_OPTION: &str = "44000";
    pub const INVALID_CURSOR_STATE: &str = "24000";
    pub const ACTIVE_TRANSACTION: &str = "25001";
    pub const READ_ONLY: &str = "25006";
    pub const NO_TRANSACTION: &str = "25P01";
    pub const FAILED_TRANSACTION: &str = "25P02";
    pub const UNDEFINED_STATEMENT: &str = "26000";
    pub const TRIGGERED_CHANGE: &str = "27000";
    pub const DEPENDENT_OBJECTS: &str = "2BP01";
    pub const NO_RETURN: &str = "2F005";
    pub const UNDEFINED_CURSOR: &str = "34000";
    pub const UNDEFINED_SAVEPOINT: &str = "3B001";
    pub const UNDEFINED_DATABASE: &str = "3D000";
    pub const UNDEFINED_SCHEMA: &str = "3F000";
    pub const SERIALIZATION: &str = "40001";
    pub const COMPLETION_UNKNOWN: &str = "40003";
    pub const DEADLOCK: &str = "40P01";
    pub const PRIVILEGE: &str = "42501";
    pub const SYNTAX: &str = "42601";
    pub const INVALID_NAME: &str = "42602";
    pub const DUPLICATE_COLUMN: &str = "42701";
    pub const AMBIGUOUS_COLUMN: &str = "42702";
    pub const UNDEFINED_COLUMN: &str = "42703";
    pub const UNDEFINED_OBJECT: &str = "42704";
    pub const DUPLICATE_OBJECT: &str = "42710";
    pub const DUPLICATE_ALIAS: &str = "42712";
    pub const DUPLICATE_FUNCTION: &str = "42723";
    pub const AMBIGUOUS_FUNCTION: &str = "42725";
    pub const GROUPING: &str = "42803";
    pub const TYPE_MISMATCH: &str = "42804";
    pub const WRONG_OBJECT: &str = "42809";
    pub const INVALID_FOREIGN_KEY: &str = "42830";
    pub const CANNOT_COERCE: &str = "42846";
    pub const UNDEFINED_FUNCTION: &str = "42883";
    pub const GENERATED_ALWAYS: &str = "428C9";
    pub const UNDEFINED_TABLE: &str = "42P01";
    pub const UNDEFINED_PARAMETER: &str = "42P02";
    pub const DUPLICATE_CURSOR: &str = "42P03";
    pub const DUPLICATE_STATEMENT: &str = "42P05";
    pub const DUPLICATE_TABLE: &str = "42P07";
    pub const AMBIGUOUS_PARAMETER: &str = "42P08";
    pub const COLUMN_REFERENCE: &str = "42P10";
    pub const CURSOR_DEFINITION: &str = "42P11";
    pub const FUNCTION_DEFINITION: &str = "42P13";
    pub const TABLE_DEFINITION: &str = "42P16";
    pub const OBJECT_DEFINITION: &str = "42P17";
    pub const INDETERMINATE_TYPE: &str = "42P18";
    pub const INVALID_RECURSION: &str = "42P19";
    pub const COLLATION_MISMATCH: &str = "42P21";
    pub const WINDOWING: &str = "42P20";
    pub const DISK_FULL: &str = "53100";
    pub const OUT_OF_MEMORY: &str = "53200";
    pub const LIMIT_EXCEEDED: &str = "54000";
    pub const TOO_COMPLEX: &str = "54001";
    pub const TOO_MANY_COLUMNS: &str = "54011";
    pub const TOO_MANY_ARGUMENTS: &str = "54023";
    pub const PREREQUISITE: &str = "55000";
    pub const OBJECT_IN_USE: &str = "55006";
    pub const FIXED_SETTING: &str = "55P02";
    pub const LOCK_NOT_AVAILABLE: &str = "55P03";
    pub const CANCELED: &str = "57014";
    pub const TERMINATED: &str = "57P01";
    pub const CANNOT_CONNECT: &str = "57P03";
    pub const SNAPSHOT_TOO_OLD: &str = "72000";
    pub const RAISED: &str = "P0001";
    pub const NO_DATA_FOUND: &str = "P0002";
    pub const TOO_MANY_ROWS: &str = "P0003";
    pub const ASSERT_FAILURE: &str = "P0004";
    pub const INTERNAL: &str = "XX000";
    pub const DATA_CORRUPTED: &str = "XX001";
}
