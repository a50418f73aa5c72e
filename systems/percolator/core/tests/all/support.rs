//! Runs tasks one request at a time.

use bigtable_rows::ByteRange;
use percolator::collection::Collection;
use percolator::commit::Commit;
use percolator::lab::Bigtable;
use percolator::read::{Query, Reading};
use percolator::tables::Creation;
use percolator::transaction::Transaction;
use percolator::{Address, Call, Context, Error, Operation, Replies, Step, Task, Timestamp};

pub const CONTEXT: Context =
    Context { now: 0, lock_ttl: 3_000, lease: 0, max_batch: usize::MAX, mutant: None };

pub fn bigtable() -> Bigtable {
    let mut bigtable = Bigtable::default();
    bigtable.run(Creation::new(&["t", "u"]).unwrap()).unwrap();
    bigtable
}

/// Begins a transaction with writes such as `t/row/column=value`, or without `=` for a deletion.
pub fn begin(bigtable: &mut Bigtable, writes: &str) -> Transaction {
    let mut transaction = Transaction::new(bigtable.timestamp());
    for write in writes.split_whitespace() {
        let parts = Vec::from_iter(write.split(['/', '=']));
        let value = parts.get(3).map(|value| value.to_string().into());
        transaction.write(Address::new(parts[0], parts[1], parts[2]), value).unwrap();
    }
    transaction
}

pub fn commit(bigtable: &mut Bigtable, writes: &str) -> Timestamp {
    let transaction = begin(bigtable, writes);
    bigtable.run(Commit::new(transaction)).unwrap()
}

/// Deletes all old versions.
pub fn collect(bigtable: &mut Bigtable) {
    let now = bigtable.timestamp();
    bigtable.run(Collection::new(now)).unwrap();
}

/// Returns the cells of both tables, in the notation of [`begin`].
pub fn read_at(bigtable: &mut Bigtable, snapshot: Timestamp) -> Result<String, Error> {
    let mut cells = Vec::new();
    for table in ["t", "u"] {
        let page =
            bigtable.run(Reading::new(Query::rows(table, ByteRange::default()), snapshot))?;
        cells.extend(page.cells.iter().map(|cell| {
            format!(
                "{}={}",
                Address::new(table, &cell.row, &cell.column),
                cell.value.escape_ascii()
            )
        }));
    }
    Ok(cells.join(" "))
}

pub fn read(bigtable: &mut Bigtable) -> String {
    let now = bigtable.timestamp();
    read_at(bigtable, now).unwrap()
}

/// Runs a task whose client dies after some calls. Returns its requests, and its result if any.
pub fn run_until<T: Task>(
    bigtable: &mut Bigtable,
    mut task: T,
    mut calls_left: usize,
) -> (Vec<Operation>, Option<Result<T::Output, Error>>) {
    let (mut sent, mut replies) = (Vec::new(), Vec::new());
    loop {
        let calls = match task.step(Replies::from(std::mem::take(&mut replies)), CONTEXT) {
            Ok(Step::Calls(calls)) => calls,
            Ok(Step::Done(output)) => return (sent, Some(Ok(output))),
            Err(error) => return (sent, Some(Err(error))),
        };
        for call in calls {
            let Some(left) = calls_left.checked_sub(1) else { return (sent, None) };
            calls_left = left;
            replies.push(bigtable.call(&call));
            if let Call::Bigtable(operation) = call {
                sent.push(operation);
            }
        }
    }
}
