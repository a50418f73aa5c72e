//! The three calls of SQLite that rusqlite does not wrap safely.
#![expect(unsafe_code, reason = "rusqlite has no safe form of these calls")]

use rusqlite::functions::Context;
use rusqlite::{Connection, Result, ffi};

/// Returns whether the open transaction has violated a deferred foreign key.
pub fn has_deferred_violations(connection: &Connection) -> bool {
    let mut current = 0;
    let mut highest = 0;
    let counter = ffi::SQLITE_DBSTATUS_DEFERRED_FKS;
    // SAFETY: The connection is open, no other thread has it, and both numbers outlive the call.
    let code = unsafe {
        ffi::sqlite3_db_status(connection.handle(), counter, &mut current, &mut highest, 0)
    };
    assert!(code == ffi::SQLITE_OK, "SQLite must know this counter.");
    current != 0
}

/// Sets the result of `last_insert_rowid()` to 0, as on a new connection.
pub fn forget_last_rowid(connection: &Connection) {
    // SAFETY: The connection is open, and no other thread has it.
    unsafe { ffi::sqlite3_set_last_insert_rowid(connection.handle(), 0) }
}

/// Returns the last inserted rowid of the connection that calls a function.
pub fn last_rowid(call: &Context<'_>) -> Result<i64> {
    // SAFETY: The second handle stays on this thread, and ends before the call does.
    Ok(unsafe { call.get_connection() }?.last_insert_rowid())
}
