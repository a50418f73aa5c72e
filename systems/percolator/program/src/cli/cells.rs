//! `get`, `scan` and `transaction`.

use std::ffi::OsString;
use std::io::{IsTerminal, Write, stdin, stdout};
use std::os::unix::ffi::OsStrExt;

use bytes::Bytes;
use clap::Args;
use commands::failure::Failure;
use commands::print::{is_output_closed, print_line};
use commands::report::Format;
use percolator_client::{Address, ByteRange, Client, Error, Query, Timestamp, Transaction};
use serde_json::json;

use super::fail;
use crate::statement::{Reply, Statement, describe, read_line};
use crate::words;

pub const EXAMPLES: &str = "\
Statements in arguments are one transaction, which is retried after a conflict. On standard input
each runs as it arrives, and the line `commit` or `abort` ends a transaction. Further ones may
follow. The exit code is 1 after a conflict.

  synod-percolator transaction 'add accounts bob balance -7' 'add accounts joe balance 7'";

#[derive(Args)]
pub struct Get {
    /// The table
    table: String,
    /// The row key
    #[arg(value_parser = words::parser())]
    row: Bytes,
    /// The column
    #[arg(value_parser = words::parser())]
    column: Bytes,
}

#[derive(Args)]
pub struct Scan {
    /// The table
    table: String,
    /// Only the rows whose keys begin with this
    #[arg(long, value_parser = words::parser())]
    prefix: Option<Bytes>,
    /// The first row key
    #[arg(long, value_name = "ROW", value_parser = words::parser())]
    from: Option<Bytes>,
    /// The row key before which the scan ends
    #[arg(long, value_name = "ROW", value_parser = words::parser())]
    before: Option<Bytes>,
    /// Only this column
    #[arg(long, value_parser = words::parser())]
    column: Option<Bytes>,
}

#[derive(Args)]
pub struct Statements {
    /// The statements, one in each argument; without any, the lines of standard input
    statements: Vec<OsString>,
}

impl Get {
    pub async fn run(self, client: Client, format: Format) -> Result<(), Failure> {
        let cell = Address::new(&self.table, self.row, self.column);
        let read = client.transact(async |transaction| transaction.get(&cell).await);
        let Some(value) = read.await.map_err(fail)?.0 else {
            client.check_table(&self.table).await.map_err(fail)?;
            if format.is_json() {
                print_line(Reply::Value(None).json());
            }
            return Err(Failure::verdict(1));
        };
        if format.is_json() {
            print_line(Reply::Value(Some(value)).json());
            return Ok(());
        }
        if stdout().is_terminal() {
            print_line(String::from_utf8_lossy(&value));
            return Ok(());
        }
        let written = stdout().write_all(&value).and_then(|()| stdout().flush());
        written.map_err(|error| Failure::new(format!("cannot write the value: {error}")))
    }
}

impl Scan {
    pub async fn run(self, client: Client, format: Format) -> Result<(), Error> {
        client.check_table(&self.table).await?;
        let range = ByteRange { start: self.from.unwrap_or_default(), end: self.before };
        let rows = ByteRange::prefix(&self.prefix.unwrap_or_default()).intersection(&range);
        let mut query = Query::rows(&self.table, rows);
        if let Some(column) = self.column {
            query = query.column(&column)?;
        }
        let mut transaction = client.begin().await?;
        let mut page = match transaction.page(&query).await {
            // The first read of a restored table has advanced the oracle.
            Err(Error::TooOld) => {
                transaction = client.begin().await?;
                transaction.page(&query).await?
            }
            page => page?,
        };
        loop {
            for cell in page.cells {
                match format.is_json() {
                    true => print_line(Reply::Cell(cell).json()),
                    false => print_line(describe(&cell)),
                }
            }
            match page.rest {
                Some(rest) if !is_output_closed() => page = transaction.page(&rest).await?,
                _ => return Ok(()),
            }
        }
    }
}

impl Statements {
    pub async fn run(self, client: Client, format: Format) -> Result<(), Error> {
        if self.statements.is_empty() {
            return converse(&client, format).await;
        }
        let parsed = self.statements.iter().map(|line| Statement::parse(line.as_bytes()));
        let statements: Vec<Option<Statement>> = parsed.collect::<Result<_, _>>()?;
        let execute = async |transaction: &mut Transaction| {
            let mut lines = Vec::new();
            for statement in statements.iter().flatten() {
                statement.execute(transaction, async |line| lines.push(line)).await?;
            }
            Ok(lines)
        };
        let (lines, commit) = client.transact(execute).await?;
        lines.iter().for_each(|line| print_reply(line, format));
        print_commit(commit, format);
        Ok(())
    }
}

/// Executes the lines of standard input. Input that is cut off must not commit half a transaction,
/// so its end commits nothing.
async fn converse(client: &Client, format: Format) -> Result<(), Error> {
    let (mut open, mut has_ended_one) = (None, false);
    for number in 1u64.. {
        let read = tokio::task::spawn_blocking(|| read_line(&mut stdin().lock())).await;
        let locate = |error| match error {
            Error::Invalid(why) => Error::Invalid(format!("Line {number}: {why}")),
            error => error,
        };
        let Some(line) = read.expect("Reading does not panic.").map_err(locate)? else { break };
        if line.trim_ascii().is_empty() {
            continue;
        }
        let transaction = match open {
            Some(transaction) => transaction,
            None => client.begin().await?,
        };
        open = execute_line(transaction, line.trim_ascii(), format).await.map_err(locate)?;
        has_ended_one |= open.is_none();
    }
    let unwritten = match (open, has_ended_one) {
        (None, true) => return Ok(()),
        (_, true) => "its last transaction was not written",
        (_, false) => "nothing was written",
    };
    Err(Error::Invalid(format!("The input has ended without the line `commit`, so {unwritten}.")))
}

/// Returns the transaction, unless the line ends it.
async fn execute_line(
    mut transaction: Transaction,
    line: &[u8],
    format: Format,
) -> Result<Option<Transaction>, Error> {
    match line {
        b"commit" => print_commit(transaction.commit().await?, format),
        b"abort" => format.print(json!({ "committed": null }), "aborted"),
        _ => {
            if let Some(statement) = Statement::parse(line)? {
                statement
                    .execute(&mut transaction, async |line| print_reply(&line, format))
                    .await?;
            }
            return Ok(Some(transaction));
        }
    }
    Ok(None)
}

fn print_reply(reply: &Reply, format: Format) {
    if format.is_json() { print_line(reply.json()) } else { print_line(reply) }
}

pub fn print_commit(commit: Timestamp, format: Format) {
    format.print(json!({ "committed": commit.0 }), format_args!("committed {commit}"));
}
