//! Runs the functions, procedures and triggers of users, inside the statement that calls them.
//!
//! A routine has no transaction and no retries of its own. Its writes go to the buffer of its
//! caller, and its notices wait with those of the outermost statement. So when that statement
//! begins again after a conflict, nothing of the routine is left. For the same reason EXCEPTION
//! never catches a conflict.
//!
//! | a statement inside | sees the transaction's writes | at READ COMMITTED it reads |
//! |---|---|---|
//! | a volatile routine | up to its own start | a new snapshot |
//! | any other | that the calling statement sees | the snapshot of that statement |
//!
//! EXCEPTION does not catch a conflict (class 40), a cancellation or a timeout (57), a lost
//! connection (08), or a snapshot that is too old (72), unless RAISE has made that error. The
//! variables and results of one call count as one statement's memory, and so do all notices of a
//! statement.

mod activation;
mod assign;
mod call;
mod deferred;
mod exceptions;
mod instance;
mod loops;
mod nested;
mod plans;
mod queries;
mod sql_body;
mod steps;
mod triggers;
mod vector_trigger;

use spanner_values::{Report, Result, error};

pub use self::deferred::{DeferredMark, DeferredTriggers};
use self::instance::Cache;
pub use self::triggers::{Event, Firing, StatementTriggers};
use crate::catalog::Relation;
use crate::run::{Context, Suspensions};
use crate::store::Budget;

/// The most levels of all running routines together. A level of a plan or of PL/pgSQL takes up to
/// 9 KB of the stack without optimisation, so these take 27 MB. The rest of [`crate::STACK_BYTES`]
/// is for the outermost statement, and for planning the innermost one.
const MAX_LEVELS: usize = 3000;

/// The levels that a call, and a statement in a routine, count as besides those of their parts.
const CALL_LEVELS: usize = 4;

/// The memory of a notice besides its texts.
const NOTICE_BYTES: usize = 512;

/// The state of a session's routines.
#[derive(Default)]
pub struct Routines {
    cache: Cache,
    pub deferred: DeferredTriggers,
    /// The number of triggers that are running.
    pub trigger_depth: usize,
    /// The table whose rows ALTER TABLE is writing again. Some of them are missing meanwhile.
    pub rewritten: Option<u32>,
    levels: usize,
    /// Whether the innermost running routine is not volatile.
    is_stable: bool,
    /// The relations of the running statements.
    pub in_use: Vec<Relation>,
    pub suspensions: Suspensions,
    /// Whether the outermost statement has made sure that the catalog is current.
    has_current_catalog: bool,
    /// The memory of the notices that the outermost statement has raised.
    notices: Option<Budget>,
}

impl Routines {
    /// Prepares for an outermost statement, or another attempt of it, which uses some relations.
    pub fn begin_statement(&mut self, relations: &[Relation]) {
        self.end_statement();
        self.in_use.extend_from_slice(relations);
    }

    /// Releases what only the outermost statement has needed.
    pub fn end_statement(&mut self) {
        assert_eq!(self.levels, 0, "No routine outlasts its statement.");
        self.in_use.clear();
        self.has_current_catalog = false;
        self.notices = None;
    }

    /// Counts levels of the stack, until [`Self::ascend`].
    fn descend(&mut self, levels: usize) -> Result<()> {
        if self.levels + levels > MAX_LEVELS {
            return Err(error!(TOO_COMPLEX, "stack depth limit exceeded")
                .with_hint("Look for a function or a trigger that calls itself without end."));
        }
        self.levels += levels;
        Ok(())
    }

    fn ascend(&mut self, levels: usize) {
        self.levels -= levels;
    }
}

impl Context {
    /// Adds a notice for the client, unless `client_min_messages` hides it.
    fn raise_notice(&mut self, severity: &'static str, report: Report) -> Result<()> {
        let least = self.settings.get("client_min_messages")?;
        let is_shown = match severity {
            "INFO" => true,
            "WARNING" => least != "error",
            "NOTICE" => self.settings.shows_notices(),
            "LOG" => least == "log" || least.starts_with("debug"),
            _ => least.starts_with("debug"),
        };
        if is_shown {
            let database = &self.state.transaction.database;
            let new_budget = || database.budget(database.limits.statement_bytes);
            let texts = [&report.detail, &report.hint].into_iter().flatten();
            let bytes = NOTICE_BYTES + report.message.len() + texts.map(String::len).sum::<usize>();
            self.routines.notices.get_or_insert_with(new_budget).take(bytes)?;
            self.notices.push((severity, report));
        }
        Ok(())
    }
}
