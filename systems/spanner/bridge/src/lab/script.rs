//! One transaction of a client, and the way in which it is sent.

use super::definition::Shape;
use super::statement::{Query, Statement};
use super::terms::{Column, Filter, HIGH_KEY, Operand, Test};

pub struct Script {
    pub block: Block,
    pub protocol: Protocol,
    pub statements: Vec<Statement>,
    pub ending: Ending,
    pub interruption: Option<Interruption>,
    /// Whether it runs queries and changes with PREPARE and EXECUTE.
    pub prepares: bool,
    /// Whether its queries and changes have parameters, if its protocol allows that.
    pub binds: bool,
    /// Whether it reads the time of an earlier commit.
    pub reads_past: bool,
    /// Whether the client may ignore an error, and go on in the failed transaction.
    pub is_careless: bool,
    /// The longest pause after a statement, in nanoseconds.
    pub pause: u64,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Block {
    /// One statement without BEGIN.
    Single,
    /// Several statements before one Sync.
    Pipeline,
    /// Several statements in one text.
    Batch,
    Explicit,
    ReadOnly,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Protocol {
    Simple,
    Unnamed,
    /// The session keeps the statement, and uses it again for the same text.
    Prepared,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Ending {
    Commit,
    Rollback,
    Disconnect,
}

/// The way in which each statement ends early, after some milliseconds.
#[derive(Clone, Copy)]
pub enum Interruption {
    Timeout(u64),
    Cancel(u64),
}

impl Script {
    pub fn plain(block: Block, statements: Vec<Statement>) -> Script {
        Script {
            block,
            protocol: Protocol::Simple,
            statements,
            ending: Ending::Commit,
            interruption: None,
            prepares: false,
            binds: false,
            reads_past: false,
            is_careless: false,
            pause: 0,
        }
    }

    /// Returns a transaction that locks a table, and reads it by its key and by its indexes.
    pub fn audit(table: usize, shapes: &[Shape]) -> Script {
        let mut filters = vec![Filter::default()];
        // A table may lack `w`, so those reads come last.
        for shape in [Shape::U, Shape::UAndK, Shape::Partial, Shape::UAndW, Shape::W, Shape::Sum] {
            let mut filter = Filter(vec![(shape.keys()[0], Test::AtLeast(0))]);
            if shape == Shape::Partial {
                filter.0.push((Operand::Plain(Column::K), Test::AtLeast(HIGH_KEY)));
            }
            if shapes.contains(&shape) && !filters.contains(&filter) {
                filters.push(filter);
            }
        }
        let reads = filters.into_iter().map(|it| Statement::Query(table, Query::ForUpdate(it)));
        Script::plain(Block::Explicit, reads.collect())
    }
}
