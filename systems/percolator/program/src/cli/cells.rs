//! `get`, `scan` and `transaction`.

use std::ffi::OsString;
use std::io::{IsTerminal, Write, stdin, stdout};
use std::os::unix::ffi::OsStrExt;

use bytes::Bytes;
use clap::Args;
use commands::failure::Failure;
use commands::print::{is_output_closed, print_line};
use percolator_client::{Address, ByteRange, Client, Error, Query, Transaction};

use super::fail;
use crate::statement::{Statement, describe, read_line};

pub const EXAMPLES: &str = "\
Statements in arguments are repeated after a conflict. On standard input each runs as it arrives,
and the line `commit` or `abort` ends them. The exit code is 1 after a conflict.

  synod-percolator transaction 'add accounts bob balance -7' 'add accounts joe balance 7'";

#[derive(Args)]
pub struct Get {
    /// The table
    table: String,
    /// The row key
    row: OsString,
    /// The column
    column: OsString,
}

#[derive(Args)]
pub struct Scan {
    /// The table
    table: String,
    /// Only the rows whose keys begin with this
    #[arg(long)]
    prefix: Option<OsString>,
    /// The first row key
    #[arg(long, value_name = "ROW")]
    from: Option<OsString>,
    /// The row key before which the scan ends
    #[arg(long, value_name = "ROW")]
    before: Option<OsString>,
    /// Only this column
    #[arg(long)]
    column: Option<OsString>,
}

#[derive(Args)]
pub struct Statements {
    /// The statements, one in each argument; without any, the lines of standard input
    statements: Vec<OsString>,
}

impl Get {
    pub async fn run(self, client: Client) -> Result<(), Failure> {
        let cell = Address::new(&self.table, self.row.as_bytes(), self.column.as_bytes());
        let read = client.transact(async |transaction| transaction.get(&cell).await);
        let value = read.await.map_err(fail)?.0.ok_or(Failure::verdict(1))?;
        if stdout().is_terminal() {
            print_line(String::from_utf8_lossy(&value));
            return Ok(());
        }
        let written = stdout().write_all(&value).and_then(|()| stdout().flush());
        written.map_err(|error| Failure::new(format!("cannot write the value: {error}")))
    }
}

impl Scan {
    pub async fn run(self, client: Client) -> Result<(), Error> {
        let bytes = |text: Option<OsString>| text.map(|it| Bytes::from(it.into_encoded_bytes()));
        let range =
            ByteRange { start: bytes(self.from).unwrap_or_default(), end: bytes(self.before) };
        let rows = ByteRange::prefix(&bytes(self.prefix).unwrap_or_default()).intersection(&range);
        let mut query = Query::rows(&self.table, rows);
        if let Some(column) = bytes(self.column) {
            query = query.column(&column)?;
        }
        let (transaction, mut next) = (client.begin().await?, Some(query));
        while let Some(query) = next.filter(|_| !is_output_closed()) {
            let page = transaction.page(&query).await?;
            page.cells.iter().map(describe).for_each(print_line);
            next = page.rest;
        }
        Ok(())
    }
}

impl Statements {
    pub async fn run(self, client: Client) -> Result<(), Error> {
        if self.statements.is_empty() {
            return converse(client.begin().await?).await;
        }
        let parsed = self.statements.iter().map(|line| Statement::parse(line.as_bytes()));
        let statements: Vec<Option<Statement>> = parsed.collect::<Result<_, _>>()?;
        let execute = async |transaction: &mut Transaction| {
            let mut lines = Vec::new();
            for statement in statements.iter().flatten() {
                statement.execute(transaction, |line| lines.push(line)).await?;
            }
            Ok(lines)
        };
        let (lines, commit) = client.transact(execute).await?;
        lines.into_iter().chain([format!("committed {commit}")]).for_each(print_line);
        Ok(())
    }
}

/// Executes the lines of standard input. Input that is cut off must not commit half a transaction,
/// so its end commits nothing.
async fn converse(mut transaction: Transaction) -> Result<(), Error> {
    loop {
        let read = tokio::task::spawn_blocking(|| read_line(&mut stdin().lock())).await;
        let Some(line) = read.expect("Reading does not panic.")? else {
            let why = "The input has ended without the line `commit`, so nothing was written.";
            return Err(Error::Invalid(why.into()));
        };
        let last = match line.trim_ascii() {
            b"commit" => format!("committed {}", transaction.commit().await?),
            b"abort" => "aborted".into(),
            line => {
                if let Some(statement) = Statement::parse(line)? {
                    statement.execute(&mut transaction, print_line).await?;
                }
                continue;
            }
        };
        print_line(last);
        return Ok(());
    }
}
