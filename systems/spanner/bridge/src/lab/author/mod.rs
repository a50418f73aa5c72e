//! Draws the transactions of the clients.
//!
//! Most random statements fail or find no row. So the author tries each on a recent state of the
//! reference model, and keeps only some of those that do nothing there.

mod schema;

use model::Random;
use simulator::timed::MILLIS;
use spanner_sql::code;

use super::definition::Shape;
use super::mix::{Extra, Kind, Mix, Subject, pick};
use super::probe::Probe;
use super::reference::{Model, Rejection, State};
use super::report::Report;
use super::script::{Block, Ending, Interruption, Protocol, Script};
use super::statement::{Call, Change, Conflict, Control, NewRow, Query, Scratch, Statement, Value};
use super::terms::{
    Assignment, Column, Filter, HIGH_KEY, NULL, Operand, SCRATCH_MAX, SERIES, Test,
};

/// A script draws fewer unique values: 12 statements of 6 rows, each `MAX_DRAWS` times, are 864.
const VALUES_PER_SCRIPT: i64 = 1024;

/// The most statements or scripts that are drawn in search of one that does something.
const MAX_DRAWS: usize = 12;

/// Draws one script.
pub struct Author<'a> {
    mix: &'a Mix,
    random: &'a mut Random,
    /// The script so far, on a recent state.
    model: Model,
    last_value: i64,
    /// The table that most of its statements use.
    favourite: usize,
    has_cursor: bool,
}

impl<'a> Author<'a> {
    /// Creates the author of the transaction with this number.
    pub fn new(mix: &'a Mix, random: &'a mut Random, number: usize, state: State) -> Author<'a> {
        let last_value = (number as i64 + 1) * VALUES_PER_SCRIPT;
        let favourite = pick(random, &mix.tables);
        let model = Model::begin(state);
        Author { mix, random, model, last_value, favourite, has_cursor: false }
    }

    /// Returns a transaction that creates a table. Constraints are easy to add while it is empty.
    fn creation(&mut self, table: usize) -> Script {
        let mut statements = Vec::new();
        for (table, definition) in self.layout(table) {
            let statement = Statement::Define(table, definition);
            if self.model.run(&statement).is_ok() {
                statements.push(statement);
            }
        }
        let filling =
            Statement::Change(table, Change::Insert(self.filling(), Some(Conflict::Skip)));
        if self.random.chance(1, 2) && self.model.run(&filling).is_ok() {
            statements.push(filling);
        }
        Script::plain(Block::Explicit, statements)
    }

    /// Returns the next script of a client, whose last one was drawn for the state `seen`.
    pub fn script(&mut self, seen: &State) -> Script {
        // The client's node may not know of a change that another node has just acknowledged.
        if let Some(table) = seen.find_reshaped_table(&self.model.state)
            && self.random.chance(1, 2)
        {
            return self.inspection(table);
        }
        let missing = self.mix.tables.iter().find(|it| !self.model.state.has_table(**it));
        if let Some(&table) = missing
            && self.random.chance(1, 2)
        {
            return self.creation(table);
        }
        let has_restarts = self.mix.subjects.contains(&Subject::Sequence);
        match pick(self.random, &self.mix.kinds) {
            Kind::Define if self.random.chance(1, 4) => self.migration(),
            Kind::Define if has_restarts && self.random.chance(1, 4) => {
                stay_open(Statement::Define(self.favourite, self.restart()), self.long_pause())
            }
            Kind::Define if self.random.chance(1, 8) => {
                stay_open(self.useful(Self::definition), self.long_pause())
            }
            Kind::List if self.random.chance(1, 2) => self.reflection(),
            Kind::Scratch => self.scratch(),
            _ => self.random_script(),
        }
    }

    fn random_script(&mut self) -> Script {
        let mut script = Script::plain(pick(self.random, &self.mix.blocks), Vec::new());
        if self.percent(self.mix.percent.past) {
            script.reads_past = true;
            script.block = pick(self.random, &[Block::Single, Block::Explicit, Block::ReadOnly]);
        }
        let is_block = matches!(script.block, Block::Explicit | Block::ReadOnly);
        let is_reader = script.reads_past || script.block == Block::ReadOnly;
        let longest = if script.block == Block::Single { 1 } else { self.mix.length };
        for _ in 0..=self.random.below(longest) {
            let mut extras = Vec::new();
            while is_block && extras.len() < 2 && self.percent(self.mix.percent.extras) {
                extras.push(self.extra());
            }
            // A savepoint is often for one statement, which the client then takes back.
            let undo = match extras.last() {
                Some(Statement::Control(Control::Savepoint(name))) if self.percent(40) => {
                    Some(Statement::Control(Control::RollbackTo(*name)))
                }
                _ => None,
            };
            script.statements.extend(extras);
            script.statements.push(self.useful(|it| it.statement(is_reader)));
            if let Some(undo) = undo {
                _ = self.model.run(script.statements.push_mut(undo));
            }
        }
        if is_block && is_reader && self.random.chance(1, 4) {
            self.add_write(&mut script.statements);
        }
        if self.has_cursor {
            script.statements.push(Statement::Fetch);
        }
        if script.block == Block::Batch && !script.statements.iter().all(fits_in_batch) {
            script.block = Block::Pipeline;
        }
        script.prepares = self.percent(5);
        script.binds = self.percent(60);
        script.pause = pick(self.random, &[0, 0, self.mix.pause / 4, self.mix.pause]);
        script.is_careless = self.percent(self.mix.percent.careless);
        script.protocol = match script.block {
            Block::Pipeline => Protocol::Unnamed,
            Block::Batch => Protocol::Simple,
            _ => pick(self.random, &self.mix.protocols),
        };
        if self.percent(self.mix.percent.interrupted) {
            let longest = pick(self.random, &[4, 30, 200]);
            let millis = 1 + self.random.below(longest);
            let ways = [Interruption::Timeout(millis), Interruption::Cancel(millis)];
            script.interruption = Some(pick(self.random, &ways));
        }
        if is_block && self.random.chance(1, 8) {
            script.ending = pick(self.random, &[Ending::Rollback, Ending::Disconnect]);
        }
        script
    }

    /// Makes a reader ask for the right to write, at its beginning or too late, and then use it.
    fn add_write(&mut self, statements: &mut Vec<Statement>) {
        let place = pick(self.random, &[0, statements.len()]);
        statements.insert(place, Statement::Control(Control::ReadWrite));
        statements.push(self.useful(|it| it.statement(false)));
    }

    /// Returns a transaction that empties a table, changes its definition, and writes again. A slow
    /// one may lose its lock of the catalog meanwhile.
    fn migration(&mut self) -> Script {
        let deletion = Statement::Change(self.favourite, Change::Delete(Filter::default()));
        _ = self.model.run(&deletion);
        let definition = self.useful(Self::definition);
        let last = if self.percent(self.mix.percent.serial / 2) {
            Statement::NextValue(self.table())
        } else {
            self.useful(|it| it.statement(false))
        };
        let pause = if self.random.chance(1, 2) { self.long_pause() } else { 0 };
        Script { pause, ..Script::plain(Block::Explicit, vec![deletion, definition, last]) }
    }

    /// Returns a pause in which other clients run several transactions.
    fn long_pause(&self) -> u64 {
        (8 * self.mix.pause).min(300 * MILLIS)
    }

    /// Draws a statement that is likely to return or change something, or to meet a constraint.
    fn useful(&mut self, draw: impl Fn(&mut Self) -> Statement) -> Statement {
        let before = self.model.state.clone();
        for _ in 1..MAX_DRAWS {
            let statement = draw(self);
            let percent = match self.model.run(&statement) {
                Ok(rows) if rows.is_empty() && self.model.state == before => 20,
                Ok(_) => 100,
                Err(Rejection::Values(codes)) if codes == [code::FOREIGN_KEY] => 60,
                Err(Rejection::Values(_)) => self.mix.percent.failing,
                Err(Rejection::Definition) => self.mix.percent.failing / 4,
            };
            if self.percent(percent) {
                return statement;
            }
        }
        draw(self)
    }

    fn listing(&mut self) -> Statement {
        let counted = self.table();
        Statement::List(self.table(), self.random.chance(1, 6).then_some(counted))
    }

    /// Returns a slow transaction that reads system tables and then uses a table, as an ORM does.
    fn reflection(&mut self) -> Script {
        let listing = self.listing();
        let action = match self.random.below(4) {
            0 => self.useful(Self::definition),
            1 => self.useful(|it| it.statement(false)),
            _ => Statement::Query(pick(self.random, &self.mix.tables), self.query()),
        };
        let statements = vec![listing.clone(), action, listing];
        Script { pause: self.long_pause(), ..Script::plain(Block::Explicit, statements) }
    }

    /// Returns a transaction that probes a table. It may first write another one, whose fences say
    /// nothing about the probed table.
    fn inspection(&mut self, table: usize) -> Script {
        let mut statements = Vec::new();
        let other = pick(self.random, &self.mix.tables);
        if other != table && self.model.state.has_table(other) {
            let update =
                Change::Update(Filter::default(), Assignment::Set(Column::V, self.value()));
            statements.push(Statement::Change(other, update));
        }
        statements.push(Statement::Probe(table, self.probe(false)));
        let is_single = statements.len() == 1 && self.random.chance(2, 3);
        Script::plain(if is_single { Block::Single } else { Block::Explicit }, statements)
    }

    fn scratch(&mut self) -> Script {
        let increment = pick(self.random, &[1, 2, -1, -3]);
        let cache = pick(self.random, &[1, 1, 3]);
        let create = Scratch::Create { increment, cache, cycles: self.random.chance(1, 2) };
        let mut statements = vec![Statement::Scratch(create)];
        for _ in 0..6 {
            let value = 1 + self.random.below(SCRATCH_MAX as u64) as i64;
            let is_called = self.random.chance(1, 2);
            statements.push(match self.random.below(5) {
                // A rollback drops the cached values, so the next one would be uncertain.
                0..3 if cache == 1 => Statement::Control(self.savepoint()),
                0 | 3 => Statement::Scratch(Scratch::Restart(value)),
                _ => Statement::Scratch(Scratch::Set { value, is_called }),
            });
            statements.push(Statement::Scratch(Scratch::Next(pick(self.random, &[1, 1, 2, 4]))));
        }
        statements.push(Statement::Scratch(Scratch::Drop));
        Script::plain(Block::Explicit, statements)
    }

    fn extra(&mut self) -> Statement {
        Statement::Control(match pick(self.random, &self.mix.extras) {
            Extra::Cursor if !self.has_cursor => {
                self.has_cursor = true;
                return Statement::Declare(self.table(), self.random.below(3) as u32);
            }
            Extra::Setting if self.random.chance(1, 2) => Control::Show,
            Extra::Setting => {
                Control::Set { value: self.value(), is_local: self.random.chance(1, 3) }
            }
            Extra::ReadOnly if self.random.chance(1, 3) => Control::ReadOnly,
            _ => self.savepoint(),
        })
    }

    /// Sets a savepoint, or uses one. Names repeat, and some are not defined.
    fn savepoint(&mut self) -> Control {
        let name = pick(self.random, &['s', 's', 't']);
        let exists = self.model.has_savepoint(name);
        let control = match self.random.below(8) {
            0..3 if exists => Control::RollbackTo(name),
            3..5 if exists => Control::Release(name),
            0 if self.random.chance(1, 3) => return Control::RollbackTo(name),
            _ => Control::Savepoint(name),
        };
        _ = self.model.run(&Statement::Control(control));
        control
    }

    /// Returns a statement. A reader seldom tries to write.
    fn statement(&mut self, is_reader: bool) -> Statement {
        let table = self.table();
        let change = match pick(self.random, &self.mix.kinds) {
            Kind::List => return self.listing(),
            Kind::Describe => return Statement::Describe(table),
            Kind::Probe => return Statement::Probe(table, self.probe(is_reader)),
            _ if is_reader && self.random.chance(9, 10) => {
                return Statement::Query(table, self.query());
            }
            Kind::Query if self.random.chance(1, 8) => {
                return Statement::Query(table, Query::ForUpdate(self.filter()));
            }
            Kind::Query | Kind::Scratch => return Statement::Query(table, self.query()),
            Kind::Define => return self.definition(),
            Kind::NextValue => return Statement::NextValue(table),
            Kind::Call => return Statement::Call(table, self.call()),
            Kind::Insert => Change::Insert(self.rows(), None),
            Kind::Upsert => Change::Insert(self.rows(), Some(self.conflict())),
            Kind::Fill => Change::Insert(self.filling(), Some(Conflict::Skip)),
            Kind::Copy => {
                let mut rows = self.rows();
                rows.iter_mut().for_each(|row| row.v = Value::Given(self.value()));
                Change::Copy(rows)
            }
            Kind::InsertFrom => {
                Change::InsertFrom(pick(self.random, &self.mix.tables), self.filter())
            }
            Kind::Update => Change::Update(self.filter(), self.assignment()),
            Kind::Delete if self.random.chance(1, 12) => Change::DeleteJoined,
            Kind::Delete => Change::Delete(self.filter()),
        };
        Statement::Change(table, change)
    }

    fn probe(&mut self, is_reader: bool) -> Probe {
        let is_query = is_reader || self.random.chance(1, 2);
        pick(self.random, if is_query { &Probe::QUERIES } else { &Probe::CHANGES })
    }

    fn call(&mut self) -> Call {
        let set = Call::SetCounter(self.value() * SERIES);
        let next = Call::Next;
        pick(self.random, &[next, next, next, Call::CurrentAndNext, set, Call::IncrementSetting])
    }

    fn query(&mut self) -> Query {
        let other = pick(self.random, &self.mix.tables);
        let column = pick(self.random, &[Column::K, Column::U]);
        match self.random.below(12) {
            0 => Query::Union(other),
            1 => Query::LeftJoin(other, column),
            2 | 3 => Query::Ends {
                column,
                is_descending: self.random.chance(2, 3),
                limit: pick(self.random, &[1, 2, 3, 9]),
                offset: pick(self.random, &[0, 0, 2]),
            },
            4 | 5 if self.mix.subjects.contains(&Subject::View) => Query::View,
            6 if self.mix.subjects.contains(&Subject::View) => Query::OuterView,
            7 => Query::Rows(Filter::default()),
            8 if self.random.chance(1, 4) => Query::Divisors,
            8 | 9 => Query::Report(pick(self.random, &Report::ALL)),
            _ => Query::Rows(self.filter()),
        }
    }

    /// Returns conditions that one of the indexes could serve.
    fn filter(&mut self) -> Filter {
        let mut shape = pick(self.random, &self.mix.shapes);
        let is_wide = shape.keys().iter().any(|it| it.column() == Column::W);
        if self.random.chance(1, 3) || (is_wide && self.random.chance(1, 3)) {
            shape = pick(self.random, &[Shape::K, Shape::K, Shape::U]);
        }
        let mut terms = Vec::new();
        for key in shape.keys() {
            if self.random.chance(7, 8) {
                terms.push((*key, self.test()));
            }
        }
        if shape == Shape::Partial && self.random.chance(2, 3) {
            terms.push((Operand::Plain(Column::K), Test::AtLeast(HIGH_KEY)));
        }
        Filter(terms)
    }

    fn test(&mut self) -> Test {
        let key = self.key();
        match self.random.below(16) {
            0 => Test::Less(key),
            1 => Test::AtMost(key),
            2 => Test::Greater(key),
            3 | 4 => Test::AtLeast(key),
            5 => Test::Among([key, self.key(), self.key()]),
            6 if self.mix.percent.null > 0 => Test::IsNull,
            7 => Test::Between(key, key + self.key()),
            8 | 9 => pick(
                self.random,
                &[Test::Outside(key, key + 1), Test::DistinctFrom(key), Test::EqualOrNull(key)],
            ),
            _ => Test::Equal(key),
        }
    }

    fn assignment(&mut self) -> Assignment {
        let column = self.column();
        match self.random.below(7) {
            0 => Assignment::Rotate(Column::K),
            1 => Assignment::Set(Column::K, self.key()),
            2 => Assignment::Rotate(column),
            3 => Assignment::Set(column, self.nullable()),
            4 => Assignment::Shift,
            _ => Assignment::Set(Column::V, self.value()),
        }
    }

    fn conflict(&mut self) -> Conflict {
        let only_high_keys = self.random.chance(1, 4);
        let moves = self.random.chance(1, 4);
        match self.random.below(4) {
            0 => Conflict::Skip,
            1 if self.mix.shapes.contains(&Shape::U) => {
                Conflict::Update { target: Column::U, only_high_keys, moves }
            }
            _ => Conflict::Update { target: Column::K, only_high_keys, moves },
        }
    }

    fn rows(&mut self) -> Vec<NewRow> {
        let is_wide = self.percent(self.mix.percent.wide);
        (0..pick(self.random, &[1, 1, 1, 2, 2, 3])).map(|_| self.row(is_wide)).collect()
    }

    /// Returns a row for each key. It refers to itself or to the one before, so chains form.
    fn filling(&mut self) -> Vec<NewRow> {
        let is_wide = self.percent(self.mix.percent.wide);
        let step = self.random.below(2) as i64;
        let keys = 0..self.mix.keys;
        let row = |k: i64| {
            let u = if k < step { NULL } else { k - step };
            NewRow { k, u, w: is_wide.then_some(u), ..self.row(false) }
        };
        keys.map(row).collect()
    }

    fn row(&mut self, is_wide: bool) -> NewRow {
        let v = if !self.percent(self.mix.percent.serial) {
            Value::Given(self.value())
        } else if self.percent(self.mix.percent.borrowed) {
            Value::Next(pick(self.random, &self.mix.tables))
        } else {
            Value::Default
        };
        NewRow { k: self.key(), u: self.nullable(), v, w: is_wide.then_some(self.nullable()) }
    }

    fn table(&mut self) -> usize {
        if self.random.chance(1, 2) { self.favourite } else { pick(self.random, &self.mix.tables) }
    }

    fn column(&mut self) -> Column {
        if self.percent(self.mix.percent.wide / 2) { Column::W } else { Column::U }
    }

    fn nullable(&mut self) -> i64 {
        if self.percent(self.mix.percent.null) { NULL } else { self.key() }
    }

    fn key(&mut self) -> i64 {
        self.random.below(self.mix.keys as u64) as i64
    }

    fn value(&mut self) -> i64 {
        self.last_value += 1;
        self.last_value
    }

    fn percent(&mut self, percent: u64) -> bool {
        self.random.chance(percent, 100)
    }
}

/// Returns a transaction that holds the locks of one statement while other clients go on.
fn stay_open(statement: Statement, pause: u64) -> Script {
    Script { pause, ..Script::plain(Block::Explicit, vec![statement]) }
}

/// Returns whether the history can do without the answer to a statement until its text has ended.
fn fits_in_batch(statement: &Statement) -> bool {
    match statement {
        Statement::Query(_, query) => !matches!(query, Query::LeftJoin(..)),
        Statement::Change(_, change) => !matches!(change, Change::Copy(_) | Change::InsertFrom(..)),
        _ => matches!(statement, Statement::Define(..)),
    }
}
