//! Loads a dump of SQL into a file, as the shell `sqlite3` does.

use std::path::Path;

use rusqlite::OpenFlags;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};

use super::sandbox::{Stop, classify};
use super::{connection, lexer, math};
use crate::error::{Result, invalid};

/// The byte with which DOS ends a file.
const END_OF_FILE: u8 = 0x1a;

/// Runs a dump in an empty file. Calls `on_progress` with each percentage that it reaches.
pub fn load(bytes: Vec<u8>, file: &Path, mut on_progress: impl FnMut(usize)) -> Result<()> {
    let text = decode(bytes)?;
    let mut database = connection::open_existing(file, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    database.execute_batch(
        "PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; PRAGMA foreign_keys = OFF;
         PRAGMA locking_mode = EXCLUSIVE",
    )?;
    math::add(&database)?;
    database.authorizer(Some(authorize))?;
    let refuse = |at: &str, why: &str| {
        let before = &text[..at.as_ptr().addr() - text.as_ptr().addr()];
        invalid(format!("line {}: {why}", 1 + before.matches('\n').count()))
    };
    let mut rest = &text[..];
    let mut percent = 0;
    loop {
        let statement = lexer::next_statement(&mut rest).map_err(|why| refuse(rest, &why))?;
        let Some(statement) = statement else { break };
        // The shell ends a dump in this way if it could not read all rows.
        if statement.tokens[0].is("ROLLBACK") {
            return Err(refuse(statement.text, "the dump rolls back, so it is incomplete"));
        }
        match database.execute_batch(statement.text).map_err(classify) {
            Ok(()) => {}
            Err(Stop::Fails(why)) => return Err(refuse(statement.text, &format!("{why:.300}"))),
            Err(Stop::Fault(error)) => return Err(error),
        }
        let reached = 100 - 100 * rest.len() / text.len();
        if reached > percent {
            percent = reached;
            on_progress(percent);
        }
    }
    if !database.is_autocommit() {
        return Err(invalid("the dump ends without its COMMIT, so it is incomplete"));
    }
    Ok(())
}

/// Returns the text of a dump. If its lines end as in Unix, a carriage return belongs to a value.
fn decode(mut bytes: Vec<u8>) -> Result<String> {
    let first_end = bytes.iter().find(|byte| matches!(byte, b'\n' | b'\r'));
    if first_end == Some(&b'\n') && !bytes.contains(&0) {
        bytes.pop_if(|last| *last == END_OF_FILE);
        match String::from_utf8(bytes) {
            Ok(text) => return Ok(text),
            Err(error) => bytes = error.into_bytes(),
        }
    }
    plain_text::decode(bytes).map_err(invalid)
}

/// Keeps a dump within its file. The other pragmas only tune that file, which is not kept.
fn authorize(context: AuthContext<'_>) -> Authorization {
    const OBEYED: [&str; 7] = [
        "application_id",
        "data_version",
        "foreign_keys",
        "quick_check",
        "recursive_triggers",
        "user_version",
        "writable_schema",
    ];
    match context.action {
        AuthAction::Attach { .. }
        | AuthAction::Function { function_name: "load_extension" | "fts3_tokenizer" } => {
            Authorization::Deny
        }
        AuthAction::Pragma { pragma_name, .. }
            if !OBEYED.iter().any(|it| it.eq_ignore_ascii_case(pragma_name)) =>
        {
            Authorization::Ignore
        }
        _ => Authorization::Allow,
    }
}
