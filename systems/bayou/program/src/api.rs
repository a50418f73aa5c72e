//! What applications ask of a replica, through a command or over HTTP.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use bayou::{Action, Storage, View, WriteId};
use serde::Serialize;
use serde_json::{Value as Json, json};

use crate::error::{Error, Result, invalid};
use crate::files::Files;
use crate::folder::{Folder, Replica};
use crate::sql::acceptance::Acceptance;
use crate::sql::database::KEPT_OUTCOMES;
use crate::sql::fixed_keys::{self, NewKeys};
use crate::sql::operation::{Document, Operation};
use crate::sql::outcome::Outcome;
use crate::sql::reader::Table;
use crate::sql::terms::Commits;
use crate::sql::value::{Parameters, Value};
use crate::sql::{environment, history, retries, stale_keys};
use crate::token::Token;

/// The failed writes that a status names.
const LAST_FAILED: usize = 10;

/// The session of a request as text, if it has one. It is a token, `new`, or a list of guarantees.
/// A request that succeeds replaces it with the next token.
pub type SessionText = Option<String>;

/// What has become of a write at one replica.
#[derive(Serialize)]
pub struct Fate {
    pub write: String,
    /// One of `tentative`, `committed`, `salvaged`, `unknown` and `forgotten`.
    pub state: &'static str,
    pub commit: Option<u64>,
    #[serde(flatten)]
    pub outcome: Option<Outcome>,
    /// The write itself, if it has failed or met a conflict.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<Json>,
    /// The write that has taken the place of a failed one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaced_by: Option<String>,
    /// The keys that the replica has fixed for the rows of a new write.
    #[serde(skip_serializing_if = "NewKeys::is_empty")]
    pub keys: NewKeys,
    /// The tables whose new keys can still change, although the database has fixed keys.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tentative_keys: Vec<String>,
}

/// What a replica knows.
#[derive(Serialize)]
pub struct Status {
    pub database: String,
    pub replica: String,
    /// One of `primary`, `active`, `retired` and `incomplete`.
    pub role: &'static str,
    /// The latest primary that the replica knows, unless that has resigned.
    pub primary: Option<String>,
    /// Whether this directory is known to be an outdated copy of its replica.
    pub superseded: bool,
    pub sqlite: String,
    pub commit: u64,
    pub omitted: u64,
    pub tentative: usize,
    /// The number of accepted writes that have since failed or met a conflict, and that no retry
    /// has replaced.
    pub failed: usize,
    /// The names of the last of them, the newest first.
    pub last_failed: Vec<String>,
    /// The highest known stamp of each active replica.
    pub vector: BTreeMap<String, u64>,
}

/// A failed write that a new one replaces.
pub struct Retry {
    pub original: WriteId,
    /// Whether the client has said that the keys in the new write mean their present rows.
    pub has_checked_keys: bool,
}

pub fn write(folder: &Folder, document: Document, session: &mut SessionText) -> Result<Fate> {
    folder.check_is_current()?;
    submit(folder, document.compile()?, None, session)
}

/// Makes a write in place of a failed one: a correction, or else the same write again.
pub fn retry(
    folder: &Folder,
    retry: &Retry,
    correction: Option<Document>,
    session: &mut SessionText,
) -> Result<Fate> {
    folder.check_is_current()?;
    let original = &retry.original;
    let failed = folder.with(|replica| {
        replica.catch_up()?;
        check_is_open(replica, original)?;
        content(replica, original)
    })?;
    let operation = match (correction, failed) {
        (Some(correction), _) => correction.compile()?,
        (None, Some(failed)) => failed.without_intent(),
        (None, None) => return Err(invalid(format!("the content of {original} is not kept"))),
    };
    submit(folder, operation, Some(retry), session)
}

/// Returns the failed writes that no retry has replaced, with their contents, in order.
pub fn failed(folder: &Folder) -> Result<Vec<Fate>> {
    folder.with(|replica| {
        replica.catch_up()?;
        let ids = retries::open_failures(&replica.storage().tentative.connection)?;
        ids.iter().map(|id| describe(replica, id)).collect()
    })
}

fn check_is_open(replica: &Replica, original: &WriteId) -> Result<()> {
    match retries::obstacle(&replica.storage().tentative.connection, original)? {
        Some(obstacle) => Err(invalid(format!("{}: there is nothing to retry", obstacle.why))),
        None => Ok(()),
    }
}

fn submit(
    folder: &Folder,
    mut operation: Operation,
    retry: Option<&Retry>,
    session: &mut SessionText,
) -> Result<Fate> {
    if let Err(full) = folder.check_room()
        && !operation.only_deletes()
    {
        return Err(full);
    }
    in_session(folder, session, |replica, token| {
        replica.check_write(&token.session)?;
        // The premises name the term in which the write is accepted.
        replica.take_over()?;
        replica.catch_up()?;
        if let Some(Retry { original, has_checked_keys }) = retry {
            check_is_open(replica, original)?;
            if !has_checked_keys {
                refuse_named_rows(replica, &operation, original)?;
            }
        }
        let state = replica.state();
        let mut keys = NewKeys::new();
        if !state.is_primary() {
            let connection = &replica.storage().tentative.connection;
            keys = fixed_keys::add(connection, &mut operation, &state.id, environment::now())?;
        }
        add_premises(replica, &mut operation, token, retry.map(|it| &it.original))?;
        replica.storage().tentative.check_cascades(&operation)?;
        let before = replica.state().known.vector.clone();
        let id = replica.update(operation, &mut token.session)?;
        token.reads.note_write(&id, &before);
        let mut fate = Fate { keys, ..look_up(replica, &id)? };
        if fate.commit.is_none() {
            let connection = &replica.storage().tentative.connection;
            fate.tentative_keys = fixed_keys::exceptions(connection, &id, &fate.keys)?;
        }
        Ok(fate)
    })
}

/// Refuses to repeat a write whose keys name rows. It may have failed because those are other rows
/// than its author meant.
fn refuse_named_rows(
    replica: &mut Replica,
    operation: &Operation,
    original: &WriteId,
) -> Result<()> {
    let commits = Commits::of(replica.state());
    let Files { tentative, log, .. } = replica.storage_mut();
    let earlier = &|id: &WriteId| log.tentative_write(id);
    let how = Acceptance { is_final: false, commits, earlier, original: None };
    if tentative.names_rows(operation, how)? {
        return Err(invalid(format!(
            "{original} names rows by their keys, which may now belong to other rows than its \
             author meant: check them, and then retry with --force or with a corrected write"
        )));
    }
    Ok(())
}

/// Tries a new write out, and adds its premises. Refuses it if its client may mean other rows.
fn add_premises(
    replica: &mut Replica,
    operation: &mut Operation,
    token: &Token,
    original: Option<&WriteId>,
) -> Result<()> {
    let state = replica.state();
    let sights = token.reads.sights(&token.session);
    // A token keeps an earlier read only if a later one has seen more, or another order.
    let is_behind = sights.len() > 1 || sights[0].is_behind(&state.known.vector);
    let commits = Commits::of(state);
    let may_be_final = state.is_primary()
        && sights[0].displaced_writes(&replica.storage().tentative.connection, state)?.is_empty();
    let Files { tentative, log, .. } = replica.storage_mut();
    let earlier = &|id: &WriteId| log.tentative_write(id);
    let mut try_out = |is_final| {
        tentative.try_out(operation, Acceptance { is_final, commits, earlier, original })
    };
    // Only the inference of premises finds the rows that a write names.
    let named = match try_out(may_be_final && !is_behind) {
        // Some writes are beyond that inference, and only the primary accepts them.
        Err(Error::Invalid(_)) if may_be_final && is_behind => {
            try_out(true)?;
            let connection = &replica.storage().tentative.connection;
            return stale_keys::check_opaque_write(connection, replica.state(), operation, &sights);
        }
        named => named?,
    };
    let moved = replica.storage().moved_keys();
    let logged = |id: &WriteId| logged(replica, id);
    stale_keys::check_write(&moved, replica.state(), operation, &named, &sights, logged)
}

pub fn read(
    folder: &Folder,
    view: View,
    query: &str,
    parameters: &Parameters,
    session: &mut SessionText,
) -> Result<Table> {
    let has_session = session.is_some();
    in_session(folder, session, |replica, Token { session, reads }| {
        let before = session.clone();
        replica.begin_read(view, session)?;
        let reader = replica.storage_mut().reader(view)?;
        let table = reader.query(query, parameters)?;
        let columns = reader.used_columns();
        if has_session {
            let tentative = &replica.storage().tentative.connection;
            reads.note_read(tentative, replica.state(), view, before, &columns)?;
        }
        // Reads must work on a full disk. A lost note only makes a later write need another read.
        _ = replica.storage().moved_keys().note_read(&columns);
        Ok(table)
    })
}

pub fn fate(folder: &Folder, write: &str) -> Result<Fate> {
    let id = write.parse().map_err(invalid)?;
    folder.with(|replica| describe(replica, &id))
}

/// Returns the fate of a write, with the content and the replacement of a failed one.
fn describe(replica: &mut Replica, id: &WriteId) -> Result<Fate> {
    let mut fate = look_up(replica, id)?;
    if fate.outcome.as_ref().is_some_and(Outcome::is_failure) {
        fate.content = content(replica, id)?.as_ref().map(Operation::to_json);
        fate.replaced_by = retries::replacement(&replica.storage().tentative.connection, id)?;
    }
    Ok(fate)
}

pub fn status(folder: &Folder) -> Result<Status> {
    folder.with(|replica| {
        replica.catch_up()?;
        let (state, files) = (replica.state(), replica.storage());
        let vector = &state.known.vector;
        let role = match &state.id {
            _ if state.is_primary() => "primary",
            id if vector.is_active(id) || state.is_successor() => "active",
            id if vector.is_retired(id) => "retired",
            _ => "incomplete",
        };
        let primary = if state.is_primary() { state.id.clone() } else { state.primary() };
        let failed = retries::open_failures(&files.tentative.connection)?;
        Ok(Status {
            database: format!("{:016x}", files.identity.database),
            replica: state.id.to_string(),
            role,
            primary: (!vector.is_retired(&primary)).then(|| primary.to_string()),
            superseded: folder.check_is_current().is_err(),
            sqlite: files.identity.sqlite.clone(),
            commit: state.known.commit,
            omitted: state.omitted,
            tentative: files.tentative_writes()?.len(),
            failed: failed.len(),
            last_failed: failed.iter().rev().take(LAST_FAILED).map(WriteId::to_string).collect(),
            vector: vector.stamps().map(|(id, stamp)| (id.to_string(), stamp)).collect(),
        })
    })
}

pub fn table_to_json(table: &Table) -> Json {
    let rows = table.rows.iter().map(|row| Json::from_iter(row.iter().map(Value::to_json)));
    json!({ "columns": table.columns, "rows": Json::from_iter(rows) })
}

fn in_session<T>(
    folder: &Folder,
    text: &mut SessionText,
    work: impl FnOnce(&mut Replica, &mut Token) -> Result<T>,
) -> Result<T> {
    folder.with(|replica| {
        let Some(text) = text else { return work(replica, &mut Token::default()) };
        let database = replica.storage().identity.database;
        let mut token = Token::parse(text.trim(), database)?;
        let result = work(replica, &mut token)?;
        *text = token.to_text(database);
        Ok(result)
    })
}

pub fn look_up(replica: &mut Replica, id: &WriteId) -> Result<Fate> {
    replica.catch_up()?;
    let committed = &replica.state().committed;
    let found = replica.storage().tentative.outcome(id)?;
    let is_listed = found.is_some();
    let (commit, outcome) = match found {
        Some((commit, outcome)) => (commit, Some(outcome)),
        None => (None, history::deviation(&replica.storage().tentative.connection, id)?),
    };
    let state = match commit {
        Some(_) => "committed",
        None if is_listed => "tentative",
        None if committed.commit > KEPT_OUTCOMES && committed.vector.contains(id) => "forgotten",
        None if outcome.is_some() => "salvaged",
        None => "unknown",
    };
    let write = id.to_string();
    Ok(Fate {
        write,
        state,
        commit,
        outcome,
        content: None,
        replaced_by: None,
        keys: NewKeys::new(),
        tentative_keys: Vec::new(),
    })
}

/// Returns the content of a write, from the log or else from the history.
fn content(replica: &Replica, id: &WriteId) -> Result<Option<Operation>> {
    Ok(match logged(replica, id)? {
        Some(Action::Update(operation)) => Some(operation),
        Some(Action::Create | Action::Retire | Action::TakeOver) => None,
        None => history::content(&replica.storage().tentative.connection, id)?,
    })
}

/// Returns the content of an executed write, if the log has it.
fn logged(replica: &Replica, id: &WriteId) -> Result<Option<Action<Operation>>> {
    let files = replica.storage();
    let write = match files.tentative.outcome(id)? {
        Some((Some(number), _)) if number > replica.state().omitted => {
            files.committed_write(number)?
        }
        Some((None, _)) => files.write(id)?,
        _ => return Ok(None),
    };
    Ok(Some(write.action))
}

impl Display for Fate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Fate { write, state, commit, outcome, .. } = self;
        match (commit, outcome) {
            (Some(number), Some(outcome)) => write!(f, "{write} is commit {number}: {outcome}"),
            (None, Some(outcome)) if *state != "forgotten" => {
                write!(f, "{write} is {state}: {outcome}")
            }
            (None, Some(outcome)) => write!(f, "{write} is committed: {outcome}"),
            _ if *state == "unknown" => write!(f, "{write} is unknown to this replica"),
            _ => {
                write!(f, "{write} is not among the last {KEPT_OUTCOMES} commits, but before them")
            }
        }?;
        match &self.replaced_by {
            Some(retry) => write!(f, ". {retry} has replaced it"),
            None => Ok(()),
        }
    }
}

impl Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Status { database, replica, role, sqlite, commit, omitted, tentative, vector, .. } =
            self;
        let vector = Vec::from_iter(vector.iter().map(|(id, stamp)| format!("{stamp}@{id}")));
        writeln!(f, "replica    {replica} ({role}) of the database {database}, SQLite {sqlite}")?;
        if self.superseded {
            writeln!(f, "outdated   the command stranded lists what only this copy has")?;
        }
        match &self.primary {
            Some(primary) if primary == replica => {}
            Some(primary) => writeln!(f, "primary    {primary}")?,
            None => writeln!(f, "primary    none: promote one replica")?,
        }
        writeln!(f, "committed  {commit}, of which the log has {}", commit - omitted)?;
        writeln!(f, "tentative  {tentative}")?;
        if self.failed > 0 {
            let more = if self.failed > LAST_FAILED { " …" } else { "" };
            writeln!(f, "failed     {}: {}{more}", self.failed, self.last_failed.join(" "))?;
        }
        write!(f, "vector     {}", vector.join(" "))
    }
}
