//! psql and pgbench, pointed at a port of this machine.

use std::ffi::OsStr;
use std::process::Command;

use anyhow::{Context, Result};

use super::postgres;
use crate::process::{Run, command};

/// Returns a client of libpq that connects to this port, whatever the user's environment says.
pub fn client(program: impl AsRef<OsStr>, words: &str, port: u16) -> Command {
    let mut client = command(program, words);
    let inherited = std::env::vars_os().map(|(name, _)| name);
    for name in inherited.filter(|name| name.as_encoded_bytes().starts_with(b"PG")) {
        client.env_remove(name);
    }
    client.env("PGHOST", "127.0.0.1").env("PGPORT", port.to_string()).envs([
        ("PGUSER", "postgres"),
        ("PGDATABASE", "postgres"),
        ("PGGSSENCMODE", "disable"),
        ("LC_ALL", "C.UTF-8"),
    ]);
    client
}

/// Returns psql. It prints rows without titles, and stops at the first error.
pub fn psql(port: u16) -> Result<Command> {
    let words = format!("-h 127.0.0.1 -p {port} -XqAtw -v ON_ERROR_STOP=1");
    Ok(client(postgres::program("psql")?, &words, port))
}

/// Returns the rows of a statement, one on each line.
pub fn query(port: u16, text: &str) -> Result<String> {
    Ok(psql(port)?.args(["-c", text]).read()?.trim().into())
}

/// Returns pgbench with these arguments.
pub fn pgbench(port: u16, words: &str) -> Result<Command> {
    Ok(client(postgres::program("pgbench")?, &format!("-h 127.0.0.1 -p {port} {words}"), port))
}

/// Returns the number that follows a label at the start of a line, as in pgbench's report.
pub fn figure(report: &str, label: &str) -> Result<f64> {
    let rest = report.lines().find_map(|line| line.strip_prefix(label));
    let number = rest.and_then(|rest| rest.split([' ', '/']).find_map(|word| word.parse().ok()));
    number.with_context(|| format!("`{label}` has no number in:\n{report}"))
}
