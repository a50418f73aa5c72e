//! The syntax tree. Its parts have the names of the clauses in PostgreSQL's manual.
#![expect(missing_docs, reason = "PostgreSQL's manual explains the clauses")]

use spanner_values::Type;

/// A name of a relation or a function, and its position in the text.
#[derive(Clone, Debug, Default)]
pub struct Name {
    pub schema: Option<String>,
    pub name: String,
    pub position: u32,
}

/// A type and its modifier, or -1.
pub type TypeName = (Type, i32);

#[derive(Clone, Debug)]
pub enum Expr {
    Null,
    Bool(bool),
    Number(String),
    /// A string that the grammar implies, such as the unit of EXTRACT.
    String(String),
    Parameter(usize),
    Default,
    /// The qualifier, the name and the position.
    Column(Option<String>, String, u32),
    /// `*` with its table, and with its bytes in the text. They are empty if it is implied.
    Star(Option<String>, std::ops::Range<usize>),
    /// The symbol, one or two operands, and the position.
    Operator(String, Vec<Expr>, u32),
    And(Vec<Expr>),
    Or(Vec<Expr>),
    Not(Box<Expr>),
    /// IS NULL, or with the flag IS NOT NULL. For rows, neither negates the other.
    IsNull(Box<Expr>, bool),
    Is(Box<Expr>, Option<bool>),
    Distinct(Box<[Expr; 2]>),
    Between(Box<[Expr; 3]>),
    In(Box<Expr>, Vec<Expr>),
    /// An operator with ANY, or with the flag ALL, over an array or an [`Expr::Subquery`].
    Quantified(String, bool, Box<[Expr; 2]>),
    Case(Option<Box<Expr>>, Vec<(Expr, Expr)>, Box<Expr>),
    Cast(Box<Expr>, TypeName),
    Call(Box<Call>),
    Row(Vec<Expr>),
    Array(Vec<Expr>),
    Subscript(Box<[Expr; 2]>),
    Field(Box<Expr>, String),
    Subquery(Box<Query>),
    Exists(Box<Query>),
    ArrayOf(Box<Query>),
    /// A quoted string, and its bytes in the text.
    Literal(String, std::ops::Range<usize>),
}

#[derive(Clone, Debug, Default)]
pub struct Call {
    pub name: Name,
    pub arguments: Vec<Expr>,
    pub is_distinct: bool,
    pub order: Vec<Order>,
    pub filter: Option<Expr>,
    pub window: Option<Window>,
}

#[derive(Clone, Debug)]
pub struct Window {
    pub partition: Vec<Expr>,
    pub order: Vec<Order>,
    pub end: FrameEnd,
}

/// The last row of a frame, which always begins with its partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FrameEnd {
    Row,
    Peers,
    Partition,
}

#[derive(Clone, Debug)]
pub struct Order {
    pub expr: Expr,
    pub is_descending: bool,
    pub has_nulls_first: bool,
}

#[derive(Clone, Debug)]
pub struct Query {
    pub with: Vec<CommonTable>,
    pub body: Body,
    pub order: Vec<Order>,
    pub limit: Option<Expr>,
    pub offset: Option<Expr>,
    /// Whether one of its `locks` is exclusive, if it has any.
    pub locking: Option<bool>,
    pub locks: Vec<LockingClause>,
}

/// FOR UPDATE, or a weaker clause of that kind.
#[derive(Clone, Debug)]
pub struct LockingClause {
    pub strength: LockStrength,
    /// The names after OF. Without any, it applies to all tables.
    pub tables: Vec<Name>,
    pub wait: LockWait,
}

/// The modes of row locks, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LockStrength {
    KeyShare,
    Share,
    NoKeyUpdate,
    Update,
}

/// What a statement does with a locked row. If clauses differ, the greatest one applies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LockWait {
    Wait,
    SkipLocked,
    NoWait,
}

/// The modes of LOCK TABLE, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum TableLock {
    AccessShare,
    RowShare,
    RowExclusive,
    ShareUpdateExclusive,
    Share,
    ShareRowExclusive,
    Exclusive,
    AccessExclusive,
}

#[derive(Clone, Debug)]
pub struct CommonTable {
    pub alias: Alias,
    pub is_recursive: bool,
    pub query: Query,
}

#[derive(Clone, Debug)]
pub enum Body {
    Select(Box<Select>),
    Values(Vec<Vec<Expr>>),
    /// The flag is ALL.
    Set(SetOperator, bool, Box<[Query; 2]>),
    Nested(Box<Query>),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SetOperator {
    Union,
    Intersect,
    Except,
}

/// An expression of a select list, and its alias.
pub type Item = (Expr, Option<String>);

#[derive(Clone, Debug, Default)]
pub struct Select {
    /// DISTINCT, with the expressions of DISTINCT ON.
    pub distinct: Option<Vec<Expr>>,
    pub items: Vec<Item>,
    pub from: Vec<From>,
    pub filter: Option<Expr>,
    pub groups: Vec<Expr>,
    pub having: Option<Expr>,
}

#[derive(Clone, Debug, Default)]
pub struct Alias {
    pub name: String,
    pub columns: Vec<String>,
}

#[derive(Clone, Debug)]
pub enum From {
    Table(Name, Option<Alias>),
    /// The flag is LATERAL.
    Query(Box<Query>, bool, Alias),
    /// The flag is WITH ORDINALITY.
    Function(Box<Call>, bool, Option<Alias>),
    Join(JoinKind, Box<[From; 2]>, JoinCondition),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
}

#[derive(Clone, Debug)]
pub enum JoinCondition {
    On(Expr),
    Using(Vec<String>),
    /// NATURAL with its bytes in the text, and the end of its join there.
    Natural(std::ops::Range<usize>, usize),
}

/// INSERT, UPDATE or DELETE.
#[derive(Clone, Debug)]
pub struct Change {
    pub with: Vec<CommonTable>,
    pub table: Name,
    pub alias: Option<String>,
    pub kind: ChangeKind,
    pub returning: Vec<Item>,
}

#[derive(Clone, Debug)]
pub enum ChangeKind {
    Insert(Box<Insert>),
    Update(Vec<(String, Expr)>, Vec<From>, Option<Expr>),
    Delete(Vec<From>, Option<Expr>),
}

#[derive(Clone, Debug)]
pub struct Insert {
    pub columns: Vec<String>,
    pub overrides_identity: bool,
    pub source: Query,
    pub conflict: Option<Conflict>,
}

#[derive(Clone, Debug, Default)]
pub struct Conflict {
    pub keys: Vec<Order>,
    pub predicate: Option<Expr>,
    pub constraint: Option<String>,
    /// They are empty for DO NOTHING.
    pub assignments: Vec<(String, Expr)>,
    pub filter: Option<Expr>,
}

#[derive(Clone, Debug)]
pub enum Statement {
    Query(Box<Query>),
    Change(Box<Change>),
    Explain(Box<Statement>),
    CopyIn(Name, Vec<String>, Vec<(String, String)>),
    CopyOut(Box<Query>, Vec<(String, String)>),
    /// A change of the catalog, with its command tag.
    Define(String, Box<Definition>),
    Split(Name, Box<Query>),
    /// VACUUM or ANALYZE.
    Maintain(&'static str, Vec<Name>),
    Control(Control),
    /// LOCK TABLE.
    Lock(Vec<Name>, TableLock, LockWait),
}

/// A statement that concerns only the session. A list of pairs holds settings.
#[derive(Clone, Debug)]
pub enum Control {
    Begin(&'static str, Vec<(String, String)>),
    Commit,
    Rollback,
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    /// The flag is LOCAL. `None` is the default value.
    Set(Vec<(String, Option<String>)>, bool),
    Reset(Option<String>),
    Show(String),
    Prepare(String, Vec<Type>, Box<Statement>),
    Execute(String, Vec<Expr>),
    Deallocate(Option<String>),
    Declare(String, Box<Query>),
    Fetch(String, usize),
    Close(Option<String>),
    DiscardAll,
    DiscardSequences,
    /// A reset of something that no session has here, with its command tag.
    Nothing(&'static str),
    Listen(String),
    /// `None` is `*`.
    Unlisten(Option<String>),
    /// The channel and the payload.
    Notify(String, String),
    /// `None` is ALL. The flag is DEFERRED.
    SetConstraints(Option<Vec<Name>>, bool),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ObjectKind {
    Table,
    Index,
    Sequence,
    View,
}

/// `is_optional` stands for IF EXISTS or IF NOT EXISTS.
#[derive(Clone, Debug)]
pub enum Definition {
    CreateTable { name: Name, is_optional: bool, parts: Vec<Alteration> },
    CreateTableAs { name: Name, is_optional: bool, query: Query },
    CreateIndex { table: Name, is_optional: bool, index: Index },
    CreateSequence { name: Name, is_optional: bool, options: SequenceOptions },
    CreateView { name: Name, replaces: bool, columns: Vec<String>, text: String },
    Alter { kind: ObjectKind, name: Name, is_optional: bool, alterations: Vec<Alteration> },
    Drop { kind: ObjectKind, names: Vec<Name>, is_optional: bool, cascades: bool },
    Truncate { names: Vec<Name>, restarts: bool, cascades: bool },
}

#[derive(Clone, Debug, Default)]
pub struct Index {
    pub name: Option<String>,
    pub keys: Vec<Order>,
    pub is_unique: bool,
    pub predicate: Option<Expr>,
}

#[derive(Clone, Debug, Default)]
pub struct SequenceOptions {
    pub ty: Option<Type>,
    pub start: Option<i64>,
    pub increment: Option<i64>,
    pub min: Option<i64>,
    pub max: Option<i64>,
    pub cache: Option<i64>,
    pub cycles: bool,
}

#[derive(Clone, Debug)]
pub struct Column {
    pub name: String,
    pub ty: TypeName,
    pub is_not_null: bool,
    pub default: Option<Expr>,
    /// For a serial or an identity column: its code in `attidentity`, if any, and its sequence.
    pub sequence: Option<(Option<char>, SequenceOptions)>,
    pub constraints: Vec<(Option<String>, Constraint)>,
}

#[derive(Clone, Debug)]
pub enum Constraint {
    /// The flag is PRIMARY KEY.
    Unique(Vec<String>, bool),
    Check(Expr),
    /// The actions have their codes in `pg_constraint`.
    Foreign {
        columns: Vec<String>,
        parent: Name,
        keys: Vec<String>,
        on_delete: char,
        on_update: char,
    },
    /// A DEFERRABLE foreign key. The flag is INITIALLY DEFERRED.
    Deferrable(Box<Constraint>, bool),
}

#[derive(Clone, Debug)]
pub enum Alteration {
    AddColumn { column: Box<Column>, is_optional: bool },
    AddConstraint(Option<String>, Constraint),
    DropColumn { name: String, is_optional: bool, cascades: bool },
    DropConstraint { name: String, is_optional: bool, cascades: bool },
    SetDefault(String, Option<Expr>),
    SetNotNull(String, bool),
    SetType(String, TypeName, Option<Expr>),
    Rename(String),
    RenameColumn(String, String),
    Restart(Option<i64>),
}

impl std::convert::From<Body> for Query {
    fn from(body: Body) -> Query {
        Query {
            with: Vec::new(),
            body,
            order: Vec::new(),
            limit: None,
            offset: None,
            locking: None,
            locks: Vec::new(),
        }
    }
}
