//! Any program as an observer. It prints statements, and reads their results.

use std::io::{BufReader, Write};
use std::process::{Child, Command, Stdio};

use percolator_client::{Change, Error, Observer, Transaction};
use tokio::task::spawn_blocking;

use crate::statement::{Statement, read_line};
use crate::words;

/// A running program. Dropping it kills it.
struct Running(Child);

/// Runs a command of the shell for one change. The change's names are in the environment, as words.
pub async fn run(
    command: &str,
    observer: &Observer,
    transaction: &mut Transaction,
    change: &Change,
) -> Result<(), Error> {
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).stdin(Stdio::piped()).stdout(Stdio::piped());
    shell.env("TABLE", &*observer.table).env("ROW", words::name(&change.row));
    let child = shell.env("COLUMN", words::name(&observer.column)).spawn();
    let mut running = Running(child.map_err(failed)?);
    let pipes = running.0.stdin.take().zip(running.0.stdout.take().map(BufReader::new));
    let (mut input, mut output) = pipes.expect("Both are pipes.");
    // A thread writes the results, so that a program may print statements before it reads any.
    let (results, unwritten) = std::sync::mpsc::channel::<String>();
    std::thread::spawn(move || unwritten.iter().try_for_each(|line| writeln!(input, "{line}")));
    loop {
        let line;
        let read = spawn_blocking(move || (read_line(&mut output), output));
        (line, output) = read.await.map_err(failed)?;
        let Some(line) = line? else { break };
        if let Some(statement) = Statement::parse(&line)? {
            statement.execute(transaction, |line| _ = results.send(line)).await?;
        }
    }
    drop(results);
    match spawn_blocking(move || running.0.wait()).await.map_err(failed)?.map_err(failed)? {
        status if status.success() => Ok(()),
        status => Err(failed(status)),
    }
}

fn failed(why: impl std::fmt::Display) -> Error {
    Error::Invalid(format!("The observer's program has failed: {why}."))
}

impl Drop for Running {
    fn drop(&mut self) {
        // A program that has exited needs neither.
        _ = self.0.kill().and_then(|()| self.0.wait());
    }
}
