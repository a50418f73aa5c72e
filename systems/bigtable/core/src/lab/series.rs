//! A client with a table of its own. It sends every kind of request, one at a time, and compares
//! each response with that of the reference model. It also replaces the table by a backup.

use bigtable_rows::{
    Administration, Aggregator, Cell, Code, Error, FamilyChange, Filter, GcRule, Mutation, Read,
    Request, Response, RowMutation, Rule, Tables, TimeRange, WriteTime,
};
use bytes::Bytes;
use model::Random;

use super::interface::{MILLISECOND, Operation, ROWS, START, creation, key};

/// The requests between the creation of the table and its deletion.
const LENGTH: usize = 32;

/// The number of versions of a column in the family `w`.
const VERSIONS: u64 = 5;

/// The end of the times that a server's clock shows in a run: a day after its start.
const END: i64 = START + 24 * 3_600_000 * MILLISECOND;

/// The end of the name of a table's backup.
const BACKUP: &str = "backup";

/// The times that a client asks for its backup before it gives up.
const MAX_POLLS: u32 = 400;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Series {
    /// The requests without a response, the current one last.
    requests: Vec<Request>,
    /// The table, while every outcome is known.
    reference: Option<Tables>,
    /// The table as its backup has it.
    saved: Option<Tables>,
    /// The times that it has found its backup incomplete.
    polls: u32,
}

impl Series {
    /// Returns the series that the request with this number begins.
    pub fn new(number: u64) -> Series {
        let (table, mut random) = (table(number), Random::new(number));
        let mut requests = vec![create(&table, &mut random)];
        let backup = format!("{table}{BACKUP}");
        while requests.len() <= LENGTH {
            requests.extend(draw(&table, &mut random));
            if requests.len() == LENGTH / 2 + 1 {
                let expires_at = END;
                let create =
                    Administration::CreateBackup { table: table.as_str().into(), expires_at };
                requests.extend([create.on(&*backup), Administration::GetBackup.on(&*backup)]);
            }
        }
        requests.push(Request::ProtectTable { table: table.as_str().into(), is_protected: false });
        requests.push(Request::DeleteTable { table: table.as_str().into() });
        requests.push(Administration::RestoreTable { backup: backup.as_str().into() }.on(&*table));
        requests.push(Administration::DeleteBackup.on(&*backup));
        requests.extend([0, ROWS - 1].map(|row| Operation::Read.request(&table, row)));
        requests.push(Request::DeleteTable { table: table.as_str().into() });
        requests.push(Operation::Read.request(&table, 0));
        requests.reverse();
        Series { requests, reference: Some(Tables::default()), saved: None, polls: 0 }
    }

    /// Returns a read of the table by another client, which does not wait for its creation.
    pub fn early_read(number: u64) -> Request {
        Operation::Read.request(&table(number), 0)
    }

    pub fn current(&self) -> Option<&Request> {
        self.requests.last()
    }

    /// Returns whether an operator should compact the table now.
    pub fn is_due_for_compaction(&self) -> bool {
        let is_polling = matches!(self.current(), Some(Request::Administer { .. }));
        self.requests.len() % 8 == 1 && !is_polling
    }

    /// Takes the result of the current request.
    ///
    /// # Panics
    /// Panics if the reference model has another result.
    pub fn advance(&mut self, result: Result<Response, Error>) {
        let request = self.requests.pop().expect("A result belongs to a request.");
        if let Request::Administer { operation, .. } = &request {
            if !self.follow_backup(operation, &result) {
                self.requests.push(request);
            }
            return;
        }
        let result = only_entry(result);
        match (&result, &mut self.reference) {
            (Err(Error { code: Code::Unavailable, .. }), _) | (_, None) => {}
            (Err(Error { code: Code::DeadlineExceeded, .. }), _) => self.reference = None,
            (_, Some(reference)) => {
                let expected = only_entry(reference.execute(&with_exact_times(&request), 0));
                let [actual, expected] = [result, expected].map(describe);
                assert!(actual == expected, "`{request}` returns {actual}, not {expected}.");
            }
        }
    }

    /// Takes the result of an operation on the backup. Returns false if that must be repeated.
    fn follow_backup(
        &mut self,
        operation: &Administration,
        result: &Result<Response, Error>,
    ) -> bool {
        match (operation, result) {
            (Administration::GetBackup, Ok(Response::Backups(found))) => {
                if found[0].ended_at.is_some() {
                    self.saved.clone_from(&self.reference);
                    return true;
                }
                self.polls += 1;
                if self.polls < MAX_POLLS {
                    return false;
                }
                self.reference = None;
            }
            (Administration::RestoreTable { backup }, Ok(_)) => {
                // A request with an unknown outcome may still reach the restored table.
                self.reference = self.reference.take().and(self.saved.take());
                let table = backup.trim_end_matches(BACKUP).into();
                let unprotect = Request::ProtectTable { table, is_protected: false };
                if let Some(reference) = &mut self.reference {
                    reference.execute(&unprotect, 0).expect("A backup is of a table that exists.");
                }
            }
            (_, Err(error)) if error.is_unknown_outcome() => self.reference = None,
            // The backup may still need the table, which the reference does not know.
            (Administration::GetBackup, Err(error)) if error.code == Code::Unavailable => {
                self.reference = None;
            }
            _ => {}
        }
        true
    }
}

fn table(number: u64) -> String {
    format!("s{number}-")
}

fn create(table: &str, random: &mut Random) -> Request {
    let mut request = creation(table);
    if let Request::CreateTable { schema, splits, .. } = &mut request {
        let aggregator = if random.chance(1, 2) { Aggregator::Min } else { Aggregator::Max };
        for (name, aggregator) in [("w", None), ("m", Some(aggregator))] {
            schema
                .add_family(name.into(), GcRule::Never, aggregator)
                .expect("The family is valid.");
        }
        splits.extend(random.chance(1, 2).then(|| key(ROWS / 2)));
    }
    request
}

/// Returns a change, and a read that shows it.
fn draw(name: &str, random: &mut Random) -> [Request; 2] {
    let (table, row) = (name.into(), random.below(2) as u8 * (ROWS - 1));
    let family = |change| Request::ModifyFamilies { table: name.into(), changes: vec![change] };
    let change = match random.below(40) {
        0 => family(FamilyChange::Drop { name: "v".into() }),
        1 => family(FamilyChange::Create { name: "v".into(), gc: GcRule::Never, aggregator: None }),
        2 => family(FamilyChange::Update { name: "v".into(), gc: GcRule::MaxVersions(1) }),
        3 => Request::ProtectTable { table, is_protected: random.chance(1, 2) },
        4 => Request::DeleteTable { table },
        5 | 6 => create(name, random),
        7 => Request::DropRowRange { table, prefix: Bytes::new() },
        8 => {
            let suffix = Bytes::from_static(b"x");
            let rule = Rule::Append { family: "n".into(), qualifier: Bytes::new(), suffix };
            Request::ReadModifyWriteRow { table, key: key(row), rules: vec![rule] }
        }
        9 => {
            let (family, qualifier) = ("s".into(), Bytes::new());
            let merge = Mutation::MergeToCell { family, qualifier, timestamp: 0, state: Some(2) };
            let entries = vec![RowMutation { key: key(row), mutations: vec![merge] }];
            Request::MutateRows { table, entries }
        }
        10 => Request::GetTable { table },
        11 => Request::ListTables { prefix: table },
        12..16 => Operation::Put(random.below(100) as u8).request(name, row),
        16..20 => Request::CheckAndMutateRow {
            table,
            key: key(row),
            predicate: draw_filter(random),
            if_matched: draw_mutations(0, random),
            otherwise: draw_mutations(1, random),
        },
        _ => {
            let entries = vec![RowMutation { key: key(row), mutations: draw_mutations(1, random) }];
            Request::MutateRows { table, entries }
        }
    };
    let filter = if random.chance(1, 4) { draw_filter(random) } else { Filter::PassAll };
    [change, Request::ReadRows(Read::row(name, &key(row), filter))]
}

/// Returns at least `least` mutations, whose columns and ranges of time often overlap.
fn draw_mutations(least: u64, random: &mut Random) -> Vec<Mutation> {
    let count = least + random.below(3);
    let mut mutations = Vec::new();
    for _ in 0..count {
        let column = ["p", "q"][random.below(2) as usize];
        let time = random.below(VERSIONS) as i64 * MILLISECOND;
        let value = random.below(100);
        let set = |timestamp| Mutation::SetCell {
            family: "w".into(),
            qualifier: column.into(),
            timestamp,
            value: value.to_string().into(),
        };
        let mutation = match random.below(24) {
            0 => Mutation::DeleteFromRow,
            1 => Mutation::DeleteFromFamily { family: "w".into() },
            2 => Mutation::delete("m", "", TimeRange::default()),
            3 => Mutation::delete("w", column, TimeRange { start: time, end: None }),
            4..8 => {
                let end = time + (1 + random.below(3) as i64) * MILLISECOND;
                Mutation::delete("w", column, TimeRange::new(time, end))
            }
            8..10 => Mutation::AddToCell {
                family: "m".into(),
                qualifier: Bytes::new(),
                timestamp: 0,
                input: value as i64 - 50,
            },
            10..13 => {
                // The client cannot know the order of two such versions, so a column has one.
                mutations.push(Mutation::delete("w", column, TimeRange::new(START, END)));
                set(WriteTime::Server)
            }
            // A few of these are negative.
            13..17 => {
                let offset = random.below(2 * MILLISECOND as u64) as i64 - MILLISECOND;
                set(WriteTime::Truncated(time + offset))
            }
            _ => set(WriteTime::At(time)),
        };
        mutations.push(mutation);
    }
    mutations
}

/// Returns the request with the timestamps that its cells must get. The reference would otherwise
/// choose them with the server's own code. [`START`] stands for any time of a server.
fn with_exact_times(request: &Request) -> Request {
    let mut exact = request.clone();
    let mutations: Vec<&mut Mutation> = match &mut exact {
        Request::MutateRows { entries, .. } => {
            entries.iter_mut().flat_map(|entry| &mut entry.mutations).collect()
        }
        Request::CheckAndMutateRow { if_matched, otherwise, .. } => {
            if_matched.iter_mut().chain(otherwise).collect()
        }
        _ => Vec::new(),
    };
    for mutation in mutations {
        if let Mutation::SetCell { timestamp, .. } = mutation {
            *timestamp = WriteTime::At(match *timestamp {
                WriteTime::Server => START,
                WriteTime::Truncated(time) => time.div_euclid(MILLISECOND) * MILLISECOND,
                WriteTime::At(time) => time,
            });
        }
    }
    exact
}

fn draw_filter(random: &mut Random) -> Filter {
    let column = Filter::column("w", b"q");
    match random.below(4) {
        0 => Filter::Chain(vec![Filter::RowKeyRegex("a[01]".into()), column]),
        1 => Filter::Chain(vec![column, Filter::CellsPerColumnLimit(1)]),
        2 => Filter::condition(column, Filter::family("m"), Filter::column("w", b"p")),
        _ => Filter::Interleave(vec![column, Filter::family("m")]),
    }
}

/// Returns the result of the only entry of a write, or any other result as it is.
fn only_entry(result: Result<Response, Error>) -> Result<Response, Error> {
    match result? {
        Response::Mutated(mut entries) => entries.remove(0).map(|()| Response::Done),
        response => Ok(response),
    }
}

fn describe(result: Result<Response, Error>) -> String {
    match result {
        Ok(Response::Table(schema)) => format!("{schema:?}"),
        Err(error) => format!("{:?}", error.code),
        Ok(Response::Page(page)) => describe_cells(page.rows.iter().flat_map(|row| &row.cells)),
        Ok(Response::Row(row)) => describe_cells(row.cells.iter()),
        Ok(response) => format!("{response:?}"),
    }
}

/// Leaves out the timestamps of the family `n`, which depend on clocks. Shows any other whole
/// millisecond of a server's clock as [`START`].
fn describe_cells<'a>(cells: impl Iterator<Item = &'a Cell>) -> String {
    let describe = |Cell { family, qualifier, timestamp, value, .. }: &Cell| {
        let time = match *timestamp {
            _ if &**family == "n" => 0,
            time @ START..END if time % MILLISECOND == 0 => START,
            time => time,
        };
        format!("{family}:{}@{time}={}", qualifier.escape_ascii(), value.escape_ascii())
    };
    format!("[{}]", Vec::from_iter(cells.map(describe)).join(" "))
}
