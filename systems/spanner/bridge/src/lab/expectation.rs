//! What a client knows of its own session: the block, its savepoints, a cursor and a setting.

use spanner_sql::code;

use super::statement::{Control, Rows, Statement};

#[derive(Default)]
pub struct Expectation {
    pub is_failed: bool,
    pub current: Level,
    pub cursor: Option<Cursor>,
    /// The result of `currval` of the counter, unless a failure has made it uncertain.
    pub last_value: Option<i64>,
    savepoints: Vec<(char, Level)>,
    /// The setting before the transaction.
    committed: i64,
}

/// The state that a savepoint keeps.
#[derive(Clone, Copy, Default)]
pub struct Level {
    pub is_read_only: bool,
    pub setting: i64,
    /// The setting after a commit.
    pub lasting: i64,
    had_cursor: bool,
}

#[derive(Default)]
pub struct Cursor {
    /// The rows that the client has read so far.
    pub rows: Rows,
    /// Whether it is a portal that is bound, and whose query has not begun.
    pub is_waiting: bool,
    /// Whether a statement has failed while it was open, which may have closed it.
    pub may_be_closed: bool,
}

impl Expectation {
    pub fn last_savepoint(&self) -> Option<char> {
        self.savepoints.last().map(|it| it.0)
    }

    /// Returns the code with which the session must refuse a statement.
    pub fn refusal(&self, statement: &Statement) -> Option<&'static str> {
        let is_rollback = matches!(statement, Statement::Control(Control::RollbackTo(_)));
        match *statement {
            _ if self.is_failed && !is_rollback => Some(code::FAILED_TRANSACTION),
            Statement::Control(Control::RollbackTo(name) | Control::Release(name))
                if self.find(name).is_none() =>
            {
                Some(code::UNDEFINED_SAVEPOINT)
            }
            Statement::Fetch if self.cursor.is_none() => Some(code::UNDEFINED_CURSOR),
            _ if self.current.is_read_only && statement.is_write() => Some(code::READ_ONLY),
            _ => None,
        }
    }

    /// Follows a statement that has succeeded.
    pub fn follow(&mut self, control: Control) {
        match control {
            Control::Savepoint(name) => {
                let had_cursor = self.cursor.is_some();
                self.savepoints.push((name, Level { had_cursor, ..self.current }));
            }
            Control::RollbackTo(name) => {
                let place = self.find(name).expect("It was not refused.");
                self.current = self.savepoints[place].1;
                self.savepoints.truncate(place + 1);
                self.is_failed = false;
                if !self.current.had_cursor {
                    self.cursor = None;
                }
            }
            Control::Release(name) => {
                let place = self.find(name).expect("It was not refused.");
                self.current.is_read_only = self.savepoints[place].1.is_read_only;
                self.savepoints.truncate(place);
            }
            Control::ReadOnly => self.current.is_read_only = true,
            Control::ReadWrite => self.current.is_read_only = false,
            Control::Set { value, is_local } => {
                self.current.setting = value;
                if !is_local {
                    self.current.lasting = value;
                }
            }
            Control::Show => {}
        }
    }

    pub fn fail(&mut self) {
        self.is_failed = true;
        if let Some(cursor) = &mut self.cursor {
            cursor.may_be_closed = true;
        }
    }

    pub fn end(&mut self, has_committed: bool) {
        let committed = if has_committed { self.current.lasting } else { self.committed };
        let current = Level { setting: committed, lasting: committed, ..Level::default() };
        let last_value = self.last_value;
        *self = Expectation { current, committed, last_value, ..Expectation::default() };
    }

    fn find(&self, name: char) -> Option<usize> {
        self.savepoints.iter().rposition(|it| it.0 == name)
    }
}
