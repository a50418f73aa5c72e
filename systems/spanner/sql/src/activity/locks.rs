//! Translates the locks of the map into those that `pg_locks` shows.
//!
//! As in PostgreSQL, the locks of rows are not listed. Their holder has a weak lock on the table,
//! and a session that waits for a row waits for the transaction of its holder.

use spanner_keys::Lock;
use spanner_keys::report::{Held, Wait};
use spanner_syntax::ast::TableLock;

use crate::catalog::FIRST_OID;
use crate::store::LockSpace;

/// The table that stands for the locks of the catalog: `pg_class`.
const CATALOG: u32 = 1259;

/// The names of the modes, in the order of [`TableLock`].
const MODES: [&str; 8] = [
    "AccessShareLock",
    "RowShareLock",
    "RowExclusiveLock",
    "ShareUpdateExclusiveLock",
    "ShareLock",
    "ShareRowExclusiveLock",
    "ExclusiveLock",
    "AccessExclusiveLock",
];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SessionLock {
    pub object: Lockable,
    pub mode: &'static str,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lockable {
    Relation(u32),
    /// The transaction of the session with this process ID.
    Transaction(i32),
    /// It has the two halves of its key, and the number of the arguments that have given them.
    Advisory {
        database: u32,
        halves: [u32; 2],
        arguments: u8,
    },
}

impl Lockable {
    pub fn name(self) -> &'static str {
        match self {
            Lockable::Relation(_) => "relation",
            Lockable::Transaction(_) => "virtualxid",
            Lockable::Advisory { .. } => "advisory",
        }
    }
}

impl SessionLock {
    /// Returns the lock that each transaction has on itself.
    pub fn own_transaction(process_id: i32) -> SessionLock {
        SessionLock::new(Lockable::Transaction(process_id), TableLock::Exclusive)
    }

    /// Returns a lock that is held, unless it is only a part of another.
    pub(super) fn held(Held { key, mode, .. }: &Held) -> Option<SessionLock> {
        if let Some(name) = LockSpace::Advisory.name_of(key) {
            return SessionLock::advisory(name, *mode);
        } else if let Some(name) = LockSpace::Table.name_of(key) {
            return if *mode == Lock::Exclusive { SessionLock::of_table(name) } else { None };
        }
        let table = match u32::from_be_bytes(*key.first_chunk()?) {
            0 => CATALOG,
            _ if LockSpace::Catalog.name_of(key).is_some() => CATALOG,
            // The last OID has the feed.
            1..FIRST_OID | u32::MAX => return None,
            oid => oid,
        };
        let mode =
            if *mode == Lock::Shared { TableLock::RowShare } else { TableLock::RowExclusive };
        Some(SessionLock::new(Lockable::Relation(table), mode))
    }

    /// Returns the lock that a call waits for. `otherwise` stands for one that is not listed.
    pub(super) fn wanted(Wait { span, mode, .. }: &Wait, otherwise: Lockable) -> SessionLock {
        // LOCK TABLE waits for its own key, or for the areas that end at that of its mode.
        let own = if *mode == Lock::Shared { span.end.as_ref() } else { Some(&span.start) };
        let of_table = own.and_then(|key| LockSpace::Table.name_of(key));
        let advisory = LockSpace::Advisory.name_of(&span.start);
        of_table
            .and_then(SessionLock::of_table)
            .or(advisory.and_then(|name| SessionLock::advisory(name, *mode)))
            .unwrap_or(SessionLock::new(otherwise, TableLock::Share))
    }

    fn new(object: Lockable, mode: TableLock) -> SessionLock {
        SessionLock { object, mode: MODES[mode as usize] }
    }

    fn of_table(name: &[u8]) -> Option<SessionLock> {
        let (table, rest) = name.split_first_chunk()?;
        let mode = MODES.get(usize::from(*rest.first()?))?;
        Some(SessionLock { object: Lockable::Relation(u32::from_be_bytes(*table)), mode })
    }

    /// Reads a name that has a database, and one or two integers of 64 bits.
    fn advisory(name: &[u8], mode: Lock) -> Option<SessionLock> {
        let words = Vec::from_iter(name.as_chunks().0.iter().map(|it| u32::from_be_bytes(*it)));
        let object = match words[..] {
            [database, high, low] => {
                Lockable::Advisory { database, halves: [high, low], arguments: 1 }
            }
            [database, _, first, _, second] => {
                Lockable::Advisory { database, halves: [first, second], arguments: 2 }
            }
            _ => return None,
        };
        let mode = if mode == Lock::Shared { TableLock::Share } else { TableLock::Exclusive };
        Some(SessionLock::new(object, mode))
    }
}
