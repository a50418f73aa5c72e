//! Expressions and queries.

use super::change::Change;
use super::name::{Name, TypeName, UserType};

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
    /// In SET, a subquery for this number of columns. The further ones have `NextColumn`.
    RowQuery(Box<Query>, usize),
    NextColumn,
    /// A quoted string, and its bytes in the text.
    Literal(String, std::ops::Range<usize>),
    /// A cast to a type that is not built in.
    UserCast(Box<Expr>, UserType),
    /// A string of bits, after its letter `b` or `x`.
    Bits(String),
    /// `(record).*`.
    Fields(Box<Expr>),
    /// COLLATE with `default`, or with a collation that orders by code points.
    Collate(Box<Expr>, &'static str),
}

#[derive(Clone, Debug, Default)]
pub struct Call {
    pub name: Name,
    pub arguments: Vec<Expr>,
    pub is_distinct: bool,
    pub order: Vec<Order>,
    /// Whether `order` has only the direction of WITHIN GROUP, whose key is the first argument.
    pub is_within_group: bool,
    pub filter: Option<Expr>,
    pub window: Option<Window>,
    /// In FROM, the columns that its alias defines.
    pub columns: Vec<super::routine::ColumnDefinition>,
    /// Whether it stands for a form of the grammar, such as TRIM, which no user can overload.
    pub is_syntax: bool,
}

#[derive(Clone, Debug)]
pub struct Window {
    pub partition: Vec<Expr>,
    pub order: Vec<Order>,
    /// The end of its `frame`, without any offset.
    pub end: FrameEnd,
    /// The window of the WINDOW clause that it extends.
    pub base: Option<String>,
    /// Whether it is only that name, without parentheses.
    pub is_bare_name: bool,
    pub frame: Option<Frame<Expr>>,
}

/// The rows of its partition that a call with OVER sees. Its offsets have the type `T`.
#[derive(Clone, PartialEq, Debug)]
pub struct Frame<T> {
    pub units: FrameUnits,
    /// Its start and its end.
    pub bounds: [FrameBound<T>; 2],
    pub exclusion: FrameExclusion,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FrameUnits {
    Rows,
    Range,
    Groups,
}

#[derive(Clone, PartialEq, Debug)]
pub enum FrameBound<T> {
    /// UNBOUNDED PRECEDING.
    First,
    Preceding(T),
    Current,
    Following(T),
    /// UNBOUNDED FOLLOWING.
    Last,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FrameExclusion {
    Nothing,
    Row,
    Group,
    Ties,
}

/// The last row of a frame that has no offset.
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
    /// Whether its limit is FETCH FIRST WITH TIES.
    pub has_ties: bool,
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
    /// Whether it has MATERIALIZED without NOT.
    pub is_materialized: bool,
    pub query: Query,
    /// An INSERT, UPDATE or DELETE in place of the query, which is then empty.
    pub change: Option<Box<Change>>,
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
    /// The places in `groups` of the keys of each set, unless one set has them all.
    pub grouping_sets: Option<Vec<Vec<usize>>>,
    /// Whether it has GROUP BY DISTINCT.
    pub has_distinct_sets: bool,
    /// The WINDOW clause.
    pub windows: Vec<(String, Window)>,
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

/// The options of EXPLAIN.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExplainOptions {
    pub analyzes: bool,
    pub has_timing: bool,
    pub has_summary: bool,
    pub is_json: bool,
    pub is_verbose: bool,
    /// COSTS OFF.
    pub omits_costs: bool,
    /// Its format, if that is neither text nor JSON.
    pub markup: Option<Markup>,
}

/// A format of EXPLAIN that has the structure of its JSON.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Markup {
    Xml,
    Yaml,
}

impl<T> Frame<T> {
    pub fn offsets(&self) -> impl Iterator<Item = &T> {
        self.bounds.iter().filter_map(FrameBound::offset)
    }
}

impl<T> Default for Frame<T> {
    fn default() -> Self {
        let bounds = [FrameBound::First, FrameBound::Current];
        Frame { units: FrameUnits::Range, bounds, exclusion: FrameExclusion::Nothing }
    }
}

impl<T> FrameBound<T> {
    pub fn offset(&self) -> Option<&T> {
        match self {
            FrameBound::Preceding(offset) | FrameBound::Following(offset) => Some(offset),
            FrameBound::First | FrameBound::Current | FrameBound::Last => None,
        }
    }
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
            has_ties: false,
        }
    }
}
