//! What the clients of one history do.
//!
//! Each mix has only some kinds of statements, tables and constraints, so that those meet often.

use model::Random;
use simulator::timed::MILLIS;

use super::definition::{Action, Reference, Shape};
use super::script::{Block, Protocol};
use super::terms::{KEYS, SPARE};

/// Each list has the choices of one decision. A repeated choice is more likely.
#[derive(Clone)]
pub struct Mix {
    pub tables: Vec<usize>,
    pub kinds: Vec<Kind>,
    pub subjects: Vec<Subject>,
    pub shapes: Vec<Shape>,
    pub references: Vec<Reference>,
    pub actions: Vec<Action>,
    pub blocks: Vec<Block>,
    pub protocols: Vec<Protocol>,
    pub extras: Vec<Extra>,
    /// New values of `k`, `u` and `w` are below this.
    pub keys: i64,
    /// The most statements of a block, without its extras.
    pub length: u64,
    /// The longest pause between two transactions, in nanoseconds.
    pub pause: u64,
    /// The cache of the counter, if the clients use it.
    pub counter: Option<u64>,
    pub percent: Percentages,
}

#[derive(Clone, Copy)]
pub struct Percentages {
    /// Of transactions.
    pub interrupted: u64,
    pub past: u64,
    pub careless: u64,
    /// Of the statements that would fail, except on a foreign key, those that are sent.
    pub failing: u64,
    /// Of the statements of a block, those that follow an extra.
    pub extras: u64,
    /// Of inserted rows, those that use a sequence.
    pub serial: u64,
    /// Of those, the ones that name the sequence, which may be that of another table.
    pub borrowed: u64,
    /// Of the values of `u` and `w`.
    pub null: u64,
    /// Of new tables.
    pub keyless: u64,
    pub linked: u64,
    /// Of new tables, and of the statements that could use `w`.
    pub wide: u64,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    Query,
    Insert,
    Upsert,
    /// Inserts a row for each key that has none.
    Fill,
    Copy,
    InsertFrom,
    Update,
    Delete,
    Define,
    List,
    Describe,
    Probe,
    NextValue,
    Call,
    Scratch,
}

/// What a change of the schema is about.
#[derive(Clone, Copy, PartialEq)]
pub enum Subject {
    Table,
    Truncation,
    /// TRUNCATE with RESTART IDENTITY, after which a sequence repeats its values.
    Reset,
    Name,
    Index,
    PrimaryKey,
    Column,
    ColumnName,
    Type,
    NotNull,
    Check,
    ForeignKey,
    Sequence,
    View,
}

/// What a block does between its statements.
#[derive(Clone, Copy, PartialEq)]
pub enum Extra {
    Savepoint,
    Cursor,
    Setting,
    ReadOnly,
}

impl Mix {
    pub fn draw(random: &mut Random) -> Mix {
        let mut kinds = draw_kinds(random);
        let subjects = draw_subjects(random);
        let has = |subject| subjects.contains(&subject);
        let mut blocks = vec![Block::Pipeline, Block::Batch, Block::ReadOnly];
        for block in [Block::Single, Block::Explicit] {
            blocks.extend(std::iter::repeat_n(block, pick(random, &[2, 10])));
        }
        let shapes = {
            use Shape::{K, Partial, Sum, U, UAndK, UAndW, W};
            some(random, &[K, U, U, W, UAndK, UAndW, UAndW, Partial, Sum])
        };
        let actions = {
            use Action::{Cascade, None, Restrict, SetDefault, SetNull};
            let rest = some(random, &[None, None, None, Restrict, Cascade, SetNull, SetDefault]);
            [vec![Cascade; rest.len().div_ceil(2)], rest].concat()
        };
        use Extra::{Cursor, ReadOnly, Savepoint, Setting};
        use Protocol::{Prepared, Simple, Unnamed};
        use Reference::{Both, UToK, WToK, WToU};
        let mut extras = some(random, &[Savepoint, Savepoint, Cursor, Cursor, Setting, ReadOnly]);
        extras.extend([Savepoint; 2]);
        let percent = Percentages {
            interrupted: pick(random, &[0, 0, 10, 40]),
            past: pick(random, &[0, 0, 0, 15]),
            failing: 25,
            careless: pick(random, &[0, 30]),
            extras: pick(random, &[0, 20, 40, 60]),
            serial: if has(Subject::Sequence) { 70 } else { pick(random, &[0, 0, 30]) },
            borrowed: pick(random, &[0, 70]),
            null: pick(random, &[0, 10, 40]),
            keyless: if has(Subject::PrimaryKey) { 50 } else { pick(random, &[0, 0, 30]) },
            linked: if has(Subject::ForeignKey) { 50 } else { pick(random, &[0, 0, 90]) },
            wide: pick(random, &[0, 30, 90]),
        };
        let mut tables = some(random, &Vec::from_iter(0..SPARE));
        if percent.linked > 0 && random.chance(2, 3) {
            // Chains of foreign keys need several tables, and their cascades empty them.
            tables = Vec::from_iter(0..SPARE);
            kinds.extend([Kind::Fill, Kind::Fill, Kind::Delete]);
        }
        Mix {
            tables,
            counter: kinds.contains(&Kind::Call).then_some(pick(random, &[1, 1, 4])),
            kinds,
            subjects,
            shapes,
            references: some(random, &[UToK, UToK, UToK, WToK, WToU, Both]),
            actions,
            blocks,
            protocols: some(random, &[Simple, Simple, Simple, Unnamed, Prepared]),
            extras,
            keys: pick(random, &[3, KEYS]),
            length: pick(random, &[2, 4, 7]),
            pause: pick(random, &[10, 100, 300]) * MILLIS,
            percent,
        }
    }

    /// Returns the mix of an application that uses the rows of one table. Its node seldom reads the
    /// catalog, so only fences tell it of changes.
    pub fn narrow(&self, random: &mut Random) -> Mix {
        use Kind::{Delete, Describe, Insert, Query, Update, Upsert};
        let mut narrow = self.clone();
        narrow.tables = vec![pick(random, &self.tables)];
        narrow.kinds = some(random, &[Query, Describe, Insert, Upsert, Update, Delete, Delete]);
        narrow.kinds.push(Kind::Fill);
        narrow.blocks =
            some(random, &[Block::Single, Block::Single, Block::Single, Block::Explicit]);
        // An error makes a node read the catalog.
        narrow.percent.failing = 0;
        narrow.percent.past = 0;
        narrow.protocols = vec![Protocol::Simple];
        narrow.pause *= pick(random, &[1, 5]);
        narrow
    }

    /// Suits it to a client that is alone: long blocks that change the schema between savepoints.
    pub fn deepen(&mut self) {
        self.length = 12;
        self.blocks = vec![Block::Explicit];
        self.kinds.extend(vec![Kind::Define; self.kinds.len() / 3]);
        self.percent.extras = 40;
        self.percent.interrupted = 0;
    }

    /// Returns whether every table has a primary key at all times.
    pub fn has_primary_keys(&self) -> bool {
        self.percent.keyless == 0
    }
}

pub fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[random.below(choices.len() as u64) as usize]
}

/// Draws one choice, a few, or many.
pub fn some<T: Copy>(random: &mut Random, choices: &[T]) -> Vec<T> {
    (0..pick(random, &[1, 2, 3, 8])).map(|_| pick(random, choices)).collect()
}

fn draw_kinds(random: &mut Random) -> Vec<Kind> {
    use Kind::*;
    let mut kinds = vec![Query, Query, Insert, Fill, Update, Delete, Define];
    for kind in [Query, Insert, Upsert, Update, Delete, Define] {
        kinds.extend(std::iter::repeat_n(kind, pick(random, &[0, 0, 1, 4])));
    }
    for kind in [Copy, InsertFrom, List, Describe, NextValue, Call] {
        kinds.extend(std::iter::repeat_n(kind, pick(random, &[0, 0, 0, 0, 1, 4])));
    }
    for kind in [Scratch, Probe] {
        if random.chance(1, 8) {
            kinds.push(kind);
        }
    }
    kinds
}

fn draw_subjects(random: &mut Random) -> Vec<Subject> {
    use Subject::*;
    let rare = [Table, Reset, Name, PrimaryKey, ColumnName, Type, NotNull, Check, View];
    let common = [Truncation, Index, Column, ForeignKey, Sequence];
    let mut subjects = some(random, &[&rare[..], &common, &common].concat());
    if subjects.contains(&View) {
        // A view follows the rename of its table, but the reference model finds it by that name.
        subjects.retain(|subject| *subject != Name);
    }
    subjects
}
