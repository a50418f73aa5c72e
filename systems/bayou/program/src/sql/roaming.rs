//! The keys that a session brings from another replica.
//!
//! A replica remembers only [the keys that it has shown itself](super::moved_keys). But the order
//! of writes tells when others may have changed: a write that the session has seen is *overtaken*
//! if one that it has not seen comes first. The primary can also *reorder* the writes that a
//! session has seen as tentative.

use std::collections::BTreeSet;

use bayou::{Action, ReplicaId, Session, State, WriteId};
use rusqlite::Connection;

use super::connection::{own, write_ids};
use super::given_rows::key_digest;
use super::history;
use super::intent::{Intent, Note, Premise};
use super::journal::{Keys, rowid_of};
use super::lexer;
use super::operation::{Operation, changes_schema};
use super::table::Table;
use super::terms;
use crate::error::{Error, Result, invalid};

/// The overtaken writes that are examined for one new write. With more, no key is trusted.
const MAX_OVERTAKEN: usize = 1_000;

/// The commit number under which tentative writes are ordered.
const TENTATIVE: i64 = i64::MAX;

/// The place of a write in the order of execution.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    commit: i64,
    write: WriteId,
}

enum Scan {
    Next,
    Backward,
}

/// Returns the overtaken writes.
pub fn overtaken(
    connection: &Connection,
    state: &State,
    session: &Session,
) -> Result<Vec<WriteId>> {
    let known = &state.known.vector;
    let mut replicas = session.replicas();
    if replicas.iter().all(|it| session.last_seen(it) == 0) || session.has_read(known) {
        return Ok(Vec::new());
    }
    replicas.extend(known.stamps().map(|(replica, _)| replica.clone()));
    let mut unseen = Vec::new();
    for replica in &replicas {
        let stamp = session.last_seen(replica).saturating_add(1);
        if known.contains(&WriteId { stamp, replica: replica.clone() }) {
            unseen.extend(places(connection, replica, Scan::Next, stamp, |_| true)?);
        }
    }
    let Some(first) = unseen.into_iter().min() else { return Ok(Vec::new()) };
    replicas.extend(authors_after(connection, first.commit)?);
    let mut overtaken = Vec::new();
    for replica in &replicas {
        let stamp = session.last_seen(replica);
        // The stamp of its creation means that the session has seen none of its writes.
        if replica.term().is_none() && replica.creation_stamp() == stamp {
            continue;
        }
        overtaken.extend(places(connection, replica, Scan::Backward, stamp, |it| *it > first)?);
    }
    Ok(overtaken.into_iter().map(|it| it.write).collect())
}

/// Returns the writes that a session has read as tentative after a commit, from the first one on
/// that is no longer in the order of their names.
pub fn reordered(connection: &Connection, session: &Session, commit: u64) -> Result<Vec<WriteId>> {
    let commit = commit as i64;
    let mut replicas = session.replicas();
    replicas.extend(authors_after(connection, commit)?);
    let mut present = Vec::new();
    for replica in &replicas {
        let stamp = session.last_read(replica);
        // The stamp of its creation means that the session has read none of its writes.
        if stamp > replica.creation_stamp() {
            let was_tentative = |place: &Place| place.commit > commit;
            present.extend(places(connection, replica, Scan::Backward, stamp, was_tentative)?);
        }
    }
    present.sort();
    let mut present = Vec::from_iter(present.into_iter().map(|it| it.write));
    let mut former = present.clone();
    former.sort();
    let unmoved = former.iter().zip(&present).take_while(|(then, now)| then == now).count();
    Ok(present.split_off(unmoved))
}

/// Refuses a write if an overtaken one may have given a key that it names to another row.
pub fn check_write(
    connection: &Connection,
    overtaken: &[WriteId],
    named: &Keys,
    session: &Session,
) -> Result<()> {
    if overtaken.is_empty() || named.is_empty() || !history::exists(connection)? {
        return Ok(());
    }
    let mut distrusts_all = overtaken.len() >= MAX_OVERTAKEN;
    let mut replaced = BTreeSet::new();
    for write in overtaken {
        distrusts_all |= history::deviation(connection, write)?.is_some_and(|it| it.is_failure());
        replaced.extend(history::replaced_keys(connection, write)?);
    }
    distrusts_all |= replaced.contains(&history::Replaced::All);
    for (name, rows) in named {
        let Some(table) = Table::find(connection, name)? else { continue };
        let mut has_chosen = false;
        let query = "SELECT 1 FROM bayou_origins WHERE write = ? AND +name = ?";
        for write in overtaken {
            has_chosen |= own(connection, query)?.exists((write.to_string(), name))?;
        }
        for row in rows {
            let Some(key) = table.primary_key_of(connection, row)? else { continue };
            let mut is_doubtful =
                distrusts_all || replaced.contains(&history::Replaced::Key(key_digest(&key)));
            if has_chosen
                && table.is_keyed_by_rowid()
                && let Some(rowid) = rowid_of(row)
            {
                let origin = history::origin(connection, name, rowid)?;
                let write = origin.and_then(|it| it.write.parse().ok());
                is_doubtful |=
                    write.is_none_or(|it| !session.has_seen(&it) || overtaken.contains(&it));
            }
            if is_doubtful {
                return Err(refusal(name));
            }
        }
    }
    Ok(())
}

/// Does the same for the unique values that a write names. `logged` returns the content of a write,
/// unless it has left the log.
pub fn check_values(
    connection: &Connection,
    overtaken: &[WriteId],
    premises: &[&Premise],
    logged: impl Fn(&WriteId) -> Result<Option<Action<Operation>>>,
) -> Result<()> {
    if overtaken.is_empty() {
        return Ok(());
    }
    let mut tables = BTreeSet::new();
    for premise in premises {
        if let Premise::SameNamedRows(rows) = premise
            && rows.columns.is_some()
        {
            tables.insert(rows.table.clone());
        }
    }
    let Some(first) = tables.first() else { return Ok(()) };
    if overtaken.len() >= MAX_OVERTAKEN {
        return Err(refusal(first));
    }
    let query = "SELECT 1 FROM sqlite_schema WHERE type = 'trigger'";
    let has_triggers = own(connection, query)?.exists([])?;
    // A write that the present primary has accepted has never had another effect.
    let primary = ReplicaId::of_term(terms::current(connection)?);
    for write in overtaken.iter().filter(|it| it.replica != primary) {
        let earlier = match logged(write)? {
            Some(Action::Update(earlier)) => earlier,
            Some(Action::Create | Action::Retire | Action::TakeOver) => continue,
            None => return Err(refusal(first)),
        };
        let intent = Intent::of(&earlier)?.unwrap_or_default();
        let deviates = history::deviation(connection, write)?.is_some();
        for table in &tables {
            let names_table = |sql| lexer::tokens(sql).iter().any(|it| it.name() == *table);
            let may_touch = has_triggers
                || earlier.statements().any(|sql| changes_schema(sql) || names_table(sql));
            if may_touch && (deviates || !intent.has_note(Note::ListsValues(table.clone()))) {
                return Err(refusal(table));
            }
        }
    }
    Ok(())
}

pub fn refusal(table: &str) -> Error {
    invalid(format!(
        "the keys of {table:.60} may differ from those that the session has seen: read the key \
         again at this replica, and then retry"
    ))
}

/// Returns the replicas of the writes after a commit. No vector has those that have retired.
fn authors_after(connection: &Connection, commit: i64) -> Result<Vec<ReplicaId>> {
    let query = format!(
        "SELECT 0, replica FROM (SELECT replica FROM bayou_committed WHERE number > {commit}
         UNION ALL SELECT replica FROM bayou_tentative LIMIT {MAX_OVERTAKEN}) GROUP BY replica"
    );
    Ok(write_ids(connection, &query)?.into_iter().map(|it| it.replica).collect())
}

/// Returns the writes of a replica from a stamp on, while they are wanted.
fn places(
    connection: &Connection,
    replica: &ReplicaId,
    scan: Scan,
    stamp: u64,
    is_wanted: impl Fn(&Place) -> bool,
) -> Result<Vec<Place>> {
    let (bound, order, limit) = match scan {
        Scan::Next => (">=", "ASC", 1),
        Scan::Backward => ("<=", "DESC", MAX_OVERTAKEN),
    };
    let query = format!(
        "SELECT number, stamp FROM bayou_committed WHERE replica = ?1 AND stamp {bound} ?2 UNION ALL
         SELECT {TENTATIVE}, stamp FROM bayou_tentative WHERE replica = ?1 AND stamp {bound} ?2
         ORDER BY stamp {order} LIMIT {limit}"
    );
    let values = (replica.to_string(), i64::try_from(stamp).unwrap_or(i64::MAX));
    let mut places = Vec::new();
    for row in own(connection, &query)?.query_map(values, |row| row.try_into())? {
        let (commit, stamp): (i64, i64) = row?;
        let place =
            Place { commit, write: WriteId { stamp: stamp as u64, replica: replica.clone() } };
        if !is_wanted(&place) {
            break;
        }
        places.push(place);
    }
    Ok(places)
}
