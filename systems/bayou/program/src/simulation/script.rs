//! A write of a simulated client, with what it means.

/// As the table of an address: whichever one the child table, the view or the trigger leads to.
pub const LINK: &str = "link";

/// The statements of one write.
pub type Script = Vec<Statement>;

#[derive(Default)]
pub struct Statement {
    pub sql: String,
    /// The rows that it finds by their keys.
    pub addresses: Vec<Address>,
    /// The row that it inserts with constant keys.
    pub insertion: Option<Insertion>,
}

/// A condition that holds for at most one row of a table.
#[derive(Clone)]
pub struct Address {
    pub table: String,
    pub condition: String,
    /// Whether the statement is lost without that row, as an update is.
    pub needs_row: bool,
}

pub struct Insertion {
    pub tag: String,
    /// Its keys. It succeeds a row that has one of them before the write.
    pub keys: Vec<Address>,
    /// Whether it leaves the row alone that has one of those keys, or updates it.
    pub may_skip: bool,
}

impl Statement {
    pub fn plain(sql: impl Into<String>) -> Statement {
        Statement { sql: sql.into(), ..Statement::default() }
    }
}

pub fn text(script: &Script) -> String {
    Vec::from_iter(script.iter().map(|it| it.sql.as_str())).join("; ")
}
