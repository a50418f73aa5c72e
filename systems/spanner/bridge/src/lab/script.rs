//! Draws the transactions of the clients.
//!
//! Each run has its own mix with only some kinds of statements, so that those meet often.

use model::Random;
use simulator::timed::MILLIS;

use super::statement::{
    Action, Assignment, Change, Definition, Filter, KEYS, LOG, NULL, NewRow, PARENT, Query, SERIES,
    Statement, TABLES,
};

/// A script has fewer unique values: at most 6 statements of 3 rows.
const VALUES_PER_SCRIPT: i64 = 32;

/// One transaction of a client.
pub struct Script {
    pub block: Block,
    pub protocol: Protocol,
    pub statements: Vec<Statement>,
    pub ending: Ending,
    pub interruption: Option<Interruption>,
    /// The longest pause after a statement, in nanoseconds.
    pub pause: u64,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Block {
    /// One statement without BEGIN.
    Single,
    /// Several statements before one Sync.
    Pipeline,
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

/// What the clients of one run do.
#[derive(Clone)]
pub struct Mix {
    pub tables: Vec<usize>,
    /// The longest pause between two transactions, in nanoseconds.
    pub pause: u64,
    kinds: Vec<Kind>,
    subjects: Vec<Subject>,
    blocks: Vec<Block>,
    protocols: &'static [Protocol],
    /// The percentage of transactions that are interrupted.
    interruptions: u64,
    /// The percentage of inserted rows that use a sequence.
    serials: u64,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Query,
    Insert,
    Upsert,
    Update,
    Delete,
    Define,
    List,
    NextValue,
}

/// What a change of the schema is about.
#[derive(Clone, Copy, PartialEq)]
enum Subject {
    Table,
    Index,
    Column,
    Check,
    ForeignKey,
    Sequence,
    View,
}

/// Draws one script.
pub struct Author<'a> {
    mix: &'a Mix,
    random: &'a mut Random,
    last_value: i64,
}

impl Script {
    pub fn plain(block: Block, statements: Vec<Statement>) -> Script {
        let protocol = Protocol::Simple;
        Script { block, protocol, statements, ending: Ending::Commit, interruption: None, pause: 0 }
    }

    /// Returns a transaction that locks a table, and reads it by its key and by its index.
    pub fn audit(table: usize) -> Script {
        let read = |filter| Statement::Query(table, Query::ForUpdate(filter));
        Script::plain(Block::Explicit, vec![read(Filter::All), read(Filter::IndexedFrom(0))])
    }
}

impl Mix {
    pub fn draw(random: &mut Random) -> Mix {
        use Kind::{Define, Delete, Insert, List, NextValue, Query, Update, Upsert};
        use Protocol::{Prepared, Simple, Unnamed};
        use Subject::{Check, Column, ForeignKey, Index, Sequence, Table, View};
        let mut kinds = vec![Query, Query, Insert, Insert, Update, Delete, Define];
        for kind in [Query, Insert, Upsert, Update, Define, List, NextValue] {
            kinds.extend(std::iter::repeat_n(kind, pick(random, &[0, 0, 1, 3])));
        }
        let all = [Table, Index, Index, Column, Check, ForeignKey, ForeignKey, Sequence, View];
        let subjects = Vec::from_iter((0..pick(random, &[1, 2, 3, 9])).map(|_| pick(random, &all)));
        let mut tables = Vec::from_iter((0..4).map(|_| random.below(TABLES.len() as u64) as usize));
        if subjects.contains(&ForeignKey) {
            tables.extend([PARENT, PARENT]);
        }
        let mut blocks = vec![Block::Pipeline, Block::ReadOnly];
        for block in [Block::Single, Block::Explicit] {
            blocks.extend(std::iter::repeat_n(block, pick(random, &[3, 12])));
        }
        Mix {
            tables,
            pause: pick(random, &[10, 100, 300]) * MILLIS,
            kinds,
            serials: if subjects.contains(&Sequence) { 70 } else { pick(random, &[0, 0, 30]) },
            subjects,
            blocks,
            protocols: &[Simple, Simple, Simple, Unnamed, Prepared],
            interruptions: pick(random, &[0, 10, 40]),
        }
    }

    /// Returns the mix of an application that uses the rows of one table. Its node seldom reads the
    /// catalog, so only fences tell it of changes.
    pub fn narrow(&self, random: &mut Random) -> Mix {
        let mut narrow = self.clone();
        narrow.tables = vec![pick(random, &self.tables)];
        narrow.kinds = vec![Kind::Query, Kind::Upsert, Kind::Upsert, Kind::Update, Kind::Delete];
        narrow.blocks = vec![Block::Single, Block::Single, Block::Single, Block::Explicit];
        narrow.protocols = &[Protocol::Simple];
        narrow
    }
}

impl<'a> Author<'a> {
    /// Creates the author of the transaction with this number.
    pub fn new(mix: &'a Mix, random: &'a mut Random, number: usize) -> Author<'a> {
        Author { mix, random, last_value: number as i64 * VALUES_PER_SCRIPT }
    }

    /// Returns a transaction that creates a table. Constraints are easy to add while it is empty.
    pub fn creation(&mut self, table: usize) -> Script {
        let mut statements = vec![Statement::Define(table, self.create())];
        if self.random.chance(2, 3) {
            let is_unique = self.random.chance(1, 2);
            statements.push(Statement::Define(table, Definition::CreateIndex { is_unique }));
        }
        if table != PARENT && self.mix.tables.contains(&PARENT) && self.random.chance(1, 3) {
            statements.push(Statement::Define(PARENT, self.create()));
            statements.push(Statement::Define(table, self.foreign_key()));
        }
        Script::plain(Block::Explicit, statements)
    }

    /// Returns a transaction that empties a table, changes its definition, and writes again.
    fn migration(&mut self) -> Script {
        let (table, definition) = self.definition();
        let value = Assignment::Value(self.value());
        let mut statements = vec![
            Statement::Change(table, Change::Delete(Filter::All)),
            Statement::Define(table, definition),
            Statement::Change(table, Change::Insert(vec![self.row()])),
        ];
        if self.random.chance(1, 2) {
            statements[2] = Statement::Change(self.table(), Change::Update(Filter::All, value));
        }
        Script::plain(Block::Explicit, statements)
    }

    /// Returns a slow transaction that reads system tables and then rows, as an ORM does.
    fn reflection(&mut self) -> Script {
        let listing = Statement::List(self.table());
        let query = Statement::Query(self.table(), self.query());
        let statements = vec![listing.clone(), query, listing];
        Script { pause: 300 * MILLIS, ..Script::plain(Block::Explicit, statements) }
    }

    pub fn script(&mut self) -> Script {
        match pick(self.random, &self.mix.kinds) {
            Kind::Define if self.random.chance(1, 2) => return self.migration(),
            Kind::List => return self.reflection(),
            _ => {}
        }
        let block = pick(self.random, &self.mix.blocks);
        let count = if block == Block::Single { 1 } else { pick(self.random, &[1, 2, 2, 3, 4, 6]) };
        let mut script = Script::plain(block, (0..count).map(|_| self.statement(block)).collect());
        script.pause = pick(self.random, &[0, 0, 10, 150]) * MILLIS;
        script.protocol = match block {
            Block::Pipeline => Protocol::Unnamed,
            _ => pick(self.random, self.mix.protocols),
        };
        if self.random.chance(self.mix.interruptions, 100) {
            let longest = pick(self.random, &[4, 30, 200]);
            let millis = 1 + self.random.below(longest);
            let ways = [Interruption::Timeout(millis), Interruption::Cancel(millis)];
            script.interruption = Some(pick(self.random, &ways));
        }
        if matches!(block, Block::Explicit | Block::ReadOnly) {
            self.add_controls(&mut script.statements);
            if self.random.chance(1, 8) {
                script.ending = pick(self.random, &[Ending::Rollback, Ending::Disconnect]);
            }
        }
        script
    }

    /// Adds a cursor, or savepoints, or nothing.
    fn add_controls(&mut self, statements: &mut Vec<Statement>) {
        use Statement::{Declare, Fetch, Release, RollbackTo, Savepoint};
        let controls = match self.random.below(10) {
            0 => vec![Declare(self.table()), Fetch],
            1 | 2 => vec![Savepoint],
            3 | 4 => vec![Savepoint, RollbackTo],
            5 => vec![Savepoint, Savepoint, Release, RollbackTo],
            6 => vec![Savepoint, Savepoint, RollbackTo],
            _ => Vec::new(),
        };
        let mut place = self.random.below(statements.len() as u64 / 2 + 1) as usize;
        for control in controls {
            statements.insert(place, control);
            place = statements.len().min(place + 1 + pick(self.random, &[0, 1, 1, 2]));
        }
    }

    fn statement(&mut self, block: Block) -> Statement {
        let table = self.table();
        let change = match pick(self.random, &self.mix.kinds) {
            Kind::List => return Statement::List(table),
            _ if block == Block::ReadOnly => return Statement::Query(table, self.query()),
            Kind::Query if self.random.chance(1, 8) => {
                return Statement::Query(table, Query::ForUpdate(self.filter()));
            }
            Kind::Query => return Statement::Query(table, self.query()),
            Kind::Define => {
                let (table, definition) = self.definition();
                return Statement::Define(table, definition);
            }
            Kind::NextValue => return Statement::NextValue(table),
            Kind::Upsert if table != LOG && self.random.chance(1, 3) => {
                Change::InsertIfAbsent(self.row())
            }
            Kind::Upsert if table != LOG => Change::Upsert(self.row()),
            Kind::Insert if self.random.chance(1, 8) => {
                Change::Copy(NewRow { k: self.key(), u: self.key(), v: Some(self.value()) })
            }
            Kind::Insert | Kind::Upsert => {
                let count = pick(self.random, &[1, 1, 1, 1, 2, 3]);
                Change::Insert((0..count).map(|_| self.row()).collect())
            }
            Kind::Update => {
                let value = Assignment::Value(self.value());
                let all = [Assignment::NextKey, Assignment::NextIndexed, value, value];
                Change::Update(self.filter(), pick(self.random, &all))
            }
            Kind::Delete if self.random.chance(1, 2) => Change::Delete(Filter::Key(self.key())),
            Kind::Delete => Change::Delete(self.filter()),
        };
        Statement::Change(table, change)
    }

    fn query(&mut self) -> Query {
        match self.random.below(8) {
            0 => Query::Union(self.table()),
            1 | 2 => Query::Ends {
                is_descending: self.random.chance(2, 3),
                limit: pick(self.random, &[1, 2, 3, 9]),
            },
            3 if self.mix.subjects.contains(&Subject::View) => Query::View,
            4 => Query::Rows(Filter::All),
            _ => Query::Rows(self.filter()),
        }
    }

    /// Returns a table, and a change of it.
    fn definition(&mut self) -> (usize, Definition) {
        let mut table = self.table();
        let value = self.value();
        let choices = match pick(self.random, &self.mix.subjects) {
            Subject::Table => [self.create(), Definition::Drop, Definition::Truncate],
            Subject::Index => {
                let [plain, unique] =
                    [false, true].map(|is_unique| Definition::CreateIndex { is_unique });
                [plain, unique, Definition::DropIndex]
            }
            Subject::Column => [
                Definition::AddColumn(value),
                Definition::SetDefault(value),
                Definition::DropColumn,
            ],
            Subject::Check => {
                let add = Definition::AddCheck(self.key());
                [add, add, Definition::DropCheck]
            }
            Subject::ForeignKey => {
                if table == PARENT {
                    table = *self.mix.tables.iter().find(|it| **it != PARENT).unwrap_or(&LOG);
                }
                let add = self.foreign_key();
                [add, add, Definition::DropForeignKey]
            }
            Subject::Sequence => [Definition::Restart(value * SERIES); 3],
            Subject::View => {
                let create = Definition::CreateView(self.key());
                [create, create, Definition::DropView]
            }
        };
        (table, pick(self.random, &choices))
    }

    fn foreign_key(&mut self) -> Definition {
        let actions = [Action::Refuse, Action::Cascade, Action::SetNull];
        Definition::AddForeignKey(pick(self.random, &actions))
    }

    fn create(&mut self) -> Definition {
        Definition::Create { start: self.value() * SERIES, cache: pick(self.random, &[1, 4]) }
    }

    fn filter(&mut self) -> Filter {
        use Filter::{Indexed, IndexedFrom, Key, KeysFrom};
        let key = self.key();
        pick(self.random, &[Key(key), Key(key), KeysFrom(key), Indexed(key), IndexedFrom(key)])
    }

    fn row(&mut self) -> NewRow {
        let u = if self.random.chance(1, 10) { NULL } else { self.key() };
        let v = if self.random.chance(self.mix.serials, 100) { None } else { Some(self.value()) };
        NewRow { k: self.key(), u, v }
    }

    fn table(&mut self) -> usize {
        pick(self.random, &self.mix.tables)
    }

    fn key(&mut self) -> i64 {
        self.random.below(KEYS as u64) as i64
    }

    fn value(&mut self) -> i64 {
        self.last_value += 1;
        self.last_value
    }
}

pub fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[random.below(choices.len() as u64) as usize]
}
