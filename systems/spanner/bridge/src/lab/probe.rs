//! Statements that need no row of their table, and so meet neither its locks nor its fences.
//!
//! Drivers send them to learn whether a table exists, and which columns it has. The answer in the
//! history is the number of those columns.

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Probe {
    Limit,
    /// It names `w`, which a table may lack.
    Column,
    View,
    NullKey,
    EmptyRange,
    Update,
    Delete,
    Insert,
}

impl Probe {
    pub const QUERIES: [Probe; 5] =
        [Probe::Limit, Probe::Column, Probe::View, Probe::NullKey, Probe::EmptyRange];
    pub const CHANGES: [Probe; 3] = [Probe::Update, Probe::Delete, Probe::Insert];

    pub fn text(self, table: &str) -> String {
        let text = match self {
            Probe::Limit => "select * from # limit 0",
            Probe::Column => "select w from # limit 0",
            Probe::View => "select * from #_view limit 0",
            Probe::NullKey => "select * from # where k = null",
            Probe::EmptyRange => "select * from # where k between 4 and 2",
            Probe::Update => "update # set u = 0 where k = null returning *",
            Probe::Delete => "delete from # where k between 4 and 2 returning *",
            Probe::Insert => "insert into # (k) select 0 where false returning *",
        };
        text.replace('#', table)
    }
}
