//! A table of the reference model: a list of rows, and the rules that they obey.

use spanner_sql::code;

use crate::lab::definition::{Action, Check, IndexKind, Reference, Shape};
use crate::lab::terms::{Column, Filter, HIGH_KEY, KEYS, NULL, Operand, Test};

/// The result of a statement, or the reason why it must fail.
pub type Expected<T> = Result<T, Rejection>;

#[derive(Clone, PartialEq, Debug)]
pub enum Rejection {
    /// The statement does not fit the definitions.
    Definition,
    /// The data does not allow it. It may fail with any of these codes.
    Values(Vec<&'static str>),
}

/// A value for each name of a column. It is NULL where the table has no such column.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Row(pub [i64; 5]);

#[derive(Clone, PartialEq, Hash, Debug)]
pub struct Table {
    pub name: usize,
    /// In ascending order.
    pub rows: Vec<Row>,
    pub columns: Vec<Column>,
    pub defaults: Row,
    pub not_null: Vec<Column>,
    pub sequence: Option<Sequence>,
    pub indexes: Vec<Index>,
    pub check: Option<Check>,
    pub foreign_keys: Vec<ForeignKey>,
    /// The least `k` that its view shows.
    pub view: Option<i64>,
    /// The greatest `k` that the view of its view shows.
    pub outer_view: Option<i64>,
}

#[derive(Clone, Copy, PartialEq, Hash, Debug)]
pub struct Sequence {
    /// The table after which it is named, unless that name was taken.
    pub name: Option<usize>,
    /// No other sequence has it.
    pub start: i64,
    /// The value of its last restart.
    pub series: i64,
    pub restarts: usize,
    pub is_cached: bool,
}

/// The table after which an index is named, and its shape unless it is a primary key.
pub type IndexName = (usize, Option<Shape>);

#[derive(Clone, PartialEq, Hash, Debug)]
pub struct Index {
    /// It is `None` if the name was taken.
    pub name: Option<IndexName>,
    pub shape: Shape,
    pub kind: IndexKind,
    pub keys: Vec<Operand>,
}

#[derive(Clone, PartialEq, Hash, Debug)]
pub struct ForeignKey {
    pub reference: Reference,
    pub columns: Vec<Column>,
    pub parent: usize,
    /// The name of the parent's index.
    pub index: Option<IndexName>,
    pub on_delete: Action,
    pub on_update: Action,
}

impl Table {
    pub fn new(name: usize) -> Table {
        Table {
            name,
            rows: Vec::new(),
            columns: vec![Column::K, Column::U, Column::V],
            defaults: Row([NULL; 5]),
            not_null: Vec::new(),
            sequence: None,
            indexes: Vec::new(),
            check: None,
            foreign_keys: Vec::new(),
            view: None,
            outer_view: None,
        }
    }

    pub fn has(&self, column: Column) -> bool {
        self.columns.contains(&column)
    }

    pub fn select(&self, filter: &Filter) -> Expected<Vec<Row>> {
        require(filter.0.iter().all(|(operand, _)| self.has(operand.column())))?;
        Ok(self.rows.iter().filter(|row| row.passes(filter)).copied().collect())
    }

    /// Returns what `*` shows of some rows.
    pub fn show(&self, rows: impl IntoIterator<Item = Row>) -> Vec<Vec<i64>> {
        rows.into_iter().map(|row| row.pick(&self.columns)).collect()
    }

    /// Checks the constraints that concern one row at a time.
    pub fn check_rows(&self, rows: &[Row]) -> Expected<()> {
        reject(self.row_violations(rows))
    }

    /// Checks all constraints except foreign keys.
    pub fn check(&self) -> Expected<()> {
        let mut codes = self.row_violations(&self.rows);
        let mut rows = self.rows.iter().enumerate();
        if rows.any(|(place, row)| self.rows[..place].iter().any(|it| self.are_rivals(row, it))) {
            codes.push(code::UNIQUE);
            // A single INSERT leaves unique keys to its commit, after the foreign keys.
            if !self.foreign_keys.is_empty() {
                codes.push(code::FOREIGN_KEY);
            }
        }
        reject(codes)
    }

    /// Returns whether a unique index allows only one of two rows.
    pub fn are_rivals(&self, one: &Row, other: &Row) -> bool {
        self.indexes.iter().any(|index| index.are_rivals(one, other))
    }

    /// Counts the keys of its rows, of its indexes and of its sequence.
    pub fn count_keys(&self) -> usize {
        let secondary = self.indexes.iter().filter(|it| it.kind != IndexKind::Primary);
        let entries = secondary.map(|it| self.rows.iter().filter(|row| it.holds(row)).count());
        self.rows.len() + entries.sum::<usize>() + usize::from(self.sequence.is_some())
    }

    fn row_violations(&self, rows: &[Row]) -> Vec<&'static str> {
        let has = |column: Column, value: i64| rows.iter().any(|row| row[column] == value);
        let mut codes = Vec::new();
        if self.not_null.iter().any(|column| has(*column, NULL)) {
            codes.push(code::NOT_NULL);
        }
        if self.check.is_some_and(|it| has(it.column, it.forbidden)) {
            codes.push(code::CHECK);
        }
        codes
    }
}

impl Sequence {
    pub fn restart(&mut self, series: i64) {
        self.series = series;
        self.restarts += 1;
    }
}

impl Index {
    pub fn new(name: Option<IndexName>, shape: Shape, kind: IndexKind) -> Index {
        Index { name, shape, kind, keys: shape.keys().to_vec() }
    }

    pub fn is_constraint(&self) -> bool {
        matches!(self.kind, IndexKind::Constraint | IndexKind::Primary)
    }

    pub fn is_unique_on(&self, shape: Shape) -> bool {
        self.kind != IndexKind::Plain && self.shape == shape
    }

    pub fn uses(&self, column: Column) -> bool {
        self.keys.iter().any(|key| key.column() == column)
    }

    fn holds(&self, row: &Row) -> bool {
        self.shape != Shape::Partial || row[Column::K] >= HIGH_KEY
    }

    fn are_rivals(&self, one: &Row, other: &Row) -> bool {
        let is_equal = |key: &Operand| one.get(*key) == other.get(*key) && one.get(*key) != NULL;
        self.kind != IndexKind::Plain
            && self.keys.iter().all(is_equal)
            && self.holds(one)
            && self.holds(other)
    }
}

impl Row {
    pub fn pick(&self, columns: &[Column]) -> Vec<i64> {
        columns.iter().map(|column| self[*column]).collect()
    }

    pub fn rotate(&mut self, column: Column) {
        if self[column] != NULL {
            self[column] = (self[column] + 1) % KEYS;
        }
    }

    fn get(&self, operand: Operand) -> i64 {
        match operand {
            Operand::Sum(column) if self[column] != NULL => (self[Column::K] + self[column]) % KEYS,
            _ => self[operand.column()],
        }
    }

    fn passes(&self, filter: &Filter) -> bool {
        filter.0.iter().all(|(operand, test)| match (self.get(*operand), *test) {
            (value, Test::IsNull) => value == NULL,
            (value, Test::DistinctFrom(it)) => value != it,
            (value, Test::EqualOrNull(it)) => value == it || value == NULL,
            (NULL, _) => false,
            (value, Test::Between(low, high)) => (low..=high).contains(&value),
            (value, Test::Outside(low, high)) => !(low..=high).contains(&value),
            (value, Test::Equal(it)) => value == it,
            (value, Test::Less(it)) => value < it,
            (value, Test::AtMost(it)) => value <= it,
            (value, Test::Greater(it)) => value > it,
            (value, Test::AtLeast(it)) => value >= it,
            (value, Test::Among(all)) => all.contains(&value),
        })
    }
}

impl std::ops::Index<Column> for Row {
    type Output = i64;

    fn index(&self, column: Column) -> &i64 {
        &self.0[column as usize]
    }
}

impl std::ops::IndexMut<Column> for Row {
    fn index_mut(&mut self, column: Column) -> &mut i64 {
        &mut self.0[column as usize]
    }
}

impl Rejection {
    /// Returns whether a statement may fail with a code for this reason.
    pub fn allows(&self, code: &str) -> bool {
        match self {
            Rejection::Definition => {
                code.starts_with("42")
                    || [code::UNSUPPORTED, code::DEPENDENT_OBJECTS].contains(&code)
            }
            Rejection::Values(codes) => codes.contains(&code),
        }
    }
}

/// Rejects a statement unless it fits the definitions.
pub fn require(fits: bool) -> Expected<()> {
    if fits { Ok(()) } else { Err(Rejection::Definition) }
}

fn reject(codes: Vec<&'static str>) -> Expected<()> {
    if codes.is_empty() { Ok(()) } else { Err(Rejection::Values(codes)) }
}
