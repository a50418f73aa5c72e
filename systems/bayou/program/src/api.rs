//! What applications ask of a replica, through a command or over HTTP.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use bayou::{Action, Guarantee, Session, Storage, View, WriteId};
use model::Named;
use serde::Serialize;
use serde_json::{Value as Json, json};

use crate::encoding::{seal, unseal};
use crate::error::{Error, Result, invalid};
use crate::files::Files;
use crate::folder::{Folder, Replica};
use crate::sql::database::KEPT_OUTCOMES;
use crate::sql::operation::{Document, Operation};
use crate::sql::outcome::Outcome;
use crate::sql::reader::Table;
use crate::sql::value::{Parameters, Value};
use crate::sql::{history, reused_keys, roaming};

/// The beginning of a session's token. Its number is the version of the format.
const TOKEN: &str = "s1.";

/// The failed writes that a status names.
const LAST_FAILED: usize = 10;

/// The session of a request as text, if it has one. It is a token, `new`, or a list of guarantees.
/// A request that succeeds replaces it with the next token.
pub type SessionText = Option<String>;

/// What has become of a write at one replica.
#[derive(Serialize)]
pub struct Fate {
    pub write: String,
    /// One of `tentative`, `committed`, `unknown` and `forgotten`.
    pub state: &'static str,
    pub commit: Option<u64>,
    #[serde(flatten)]
    pub outcome: Option<Outcome>,
    /// The write itself, if it has failed or met a conflict.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<Json>,
}

/// What a replica knows.
#[derive(Serialize)]
pub struct Status {
    pub database: String,
    pub replica: String,
    /// One of `primary`, `active`, `retired` and `incomplete`.
    pub role: &'static str,
    /// Whether this directory is known to be an outdated copy of its replica.
    pub superseded: bool,
    pub sqlite: String,
    pub commit: u64,
    pub omitted: u64,
    pub tentative: usize,
    /// The number of accepted writes that have since failed or met a conflict.
    pub failed: usize,
    /// The names of the last of them, the newest first.
    pub last_failed: Vec<String>,
    /// The highest known stamp of each active replica.
    pub vector: BTreeMap<String, u64>,
}

pub fn write(folder: &Folder, document: Document, session: &mut SessionText) -> Result<Fate> {
    folder.check_is_current()?;
    let mut operation = document.compile()?;
    if let Err(full) = folder.check_room()
        && !operation.only_deletes()
    {
        return Err(full);
    }
    in_session(folder, session, |replica, session| {
        replica.check_write(session)?;
        replica.catch_up()?;
        add_premises(replica, &mut operation, session)?;
        let id = replica.update(operation, session)?;
        look_up(replica, &id)
    })
}

/// Tries a new write out, and adds its premises. Refuses it if its client may mean other rows.
fn add_premises(replica: &mut Replica, operation: &mut Operation, session: &Session) -> Result<()> {
    let state = replica.state();
    let overtaken = roaming::overtaken(&replica.storage().tentative.connection, state, session)?;
    let is_behind = reused_keys::is_behind(session, &state.known.vector);
    let may_be_final = state.id.is_primary() && overtaken.is_empty();
    let Files { tentative, log, .. } = replica.storage_mut();
    let mut try_out =
        |is_final| tentative.try_out(operation, is_final, &|id| log.tentative_write(id));
    // Only the inference of premises finds the rows that a write names.
    let named = match try_out(may_be_final && !is_behind) {
        // Some writes are beyond that inference, and only the primary accepts them.
        Err(Error::Invalid(_)) if may_be_final && is_behind => try_out(true)?,
        named => named?,
    };

    let connection = &replica.storage().tentative.connection;
    roaming::check_write(connection, &overtaken, &named, session)?;
    roaming::check_values(connection, &overtaken, operation, |id| logged(replica, id))?;
    if is_behind {
        reused_keys::check_write(connection, operation, &named, session)?;
    }
    replica.storage().moved_keys().check_write(operation, named, session)
}

pub fn read(
    folder: &Folder,
    view: View,
    query: &str,
    parameters: &Parameters,
    session: &mut SessionText,
) -> Result<Table> {
    in_session(folder, session, |replica, session| {
        replica.begin_read(view, session)?;
        let reader = replica.storage_mut().reader(view)?;
        let table = reader.query(query, parameters)?;
        let columns = reader.used_columns();
        // Reads must work on a full disk. A lost note only makes a later write need another read.
        _ = replica.storage().moved_keys().note_read(&columns);
        Ok(table)
    })
}

pub fn fate(folder: &Folder, write: &str) -> Result<Fate> {
    let id = write.parse().map_err(invalid)?;
    folder.with(|replica| {
        let mut fate = look_up(replica, &id)?;
        if fate.outcome.as_ref().is_some_and(Outcome::is_failure) {
            fate.content = content(replica, &id)?.as_ref().map(Operation::to_json);
        }
        Ok(fate)
    })
}

pub fn status(folder: &Folder) -> Result<Status> {
    folder.with(|replica| {
        replica.catch_up()?;
        let (state, files) = (replica.state(), replica.storage());
        let vector = &state.known.vector;
        let role = match &state.id {
            id if id.is_primary() => "primary",
            id if vector.is_active(id) => "active",
            id if vector.is_retired(id) => "retired",
            _ => "incomplete",
        };
        let failed = history::failed_writes(&files.tentative.connection)?;
        Ok(Status {
            database: format!("{:016x}", files.identity.database),
            replica: state.id.to_string(),
            role,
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

pub fn parse_session(text: &str, database: u64) -> Result<Session> {
    if let Some(token) = text.strip_prefix(TOKEN) {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(token).ok();
        return match bytes.and_then(|bytes| unseal::<(u64, Session)>(&bytes)) {
            Some((of, session)) if of == database => Ok(session),
            Some(_) => Err(invalid("the session belongs to another database: begin a new one")),
            None => Err(invalid("the token of the session is damaged: begin a new one")),
        };
    }
    let mut session = Session::with_all_guarantees();
    if text != "new" {
        let names = text.split(',').map(|name| Guarantee::from_name(name.trim()));
        session.guarantees = names.collect::<Option<_>>().ok_or_else(|| {
            let all = Vec::from_iter(Guarantee::ALL.iter().map(Guarantee::to_string)).join(",");
            invalid(format!("{text:.60} is no session: give a token, new, or some of {all}"))
        })?;
    }
    Ok(session)
}

fn in_session<T>(
    folder: &Folder,
    text: &mut SessionText,
    work: impl FnOnce(&mut Replica, &mut Session) -> Result<T>,
) -> Result<T> {
    folder.with(|replica| {
        let database = replica.storage().identity.database;
        let session = text.as_ref().map(|text| parse_session(text.trim(), database));
        let mut session = session.transpose()?.unwrap_or_default();
        let result = work(replica, &mut session)?;
        if let Some(text) = text {
            *text = [TOKEN, &BASE64_URL_SAFE_NO_PAD.encode(seal(&(database, session)))].concat();
        }
        Ok(result)
    })
}

pub fn look_up(replica: &mut Replica, id: &WriteId) -> Result<Fate> {
    replica.catch_up()?;
    let committed = &replica.state().committed;
    let found = replica.storage().tentative.outcome(id)?;
    let state = match found {
        Some((Some(_), _)) => "committed",
        Some((None, _)) => "tentative",
        None if committed.commit > KEPT_OUTCOMES && committed.vector.contains(id) => "forgotten",
        None => "unknown",
    };
    let (commit, outcome) = match found {
        Some((commit, outcome)) => (commit, Some(outcome)),
        None => (None, history::deviation(&replica.storage().tentative.connection, id)?),
    };
    Ok(Fate { write: id.to_string(), state, commit, outcome, content: None })
}

/// Returns the content of a write, from the log or else from the history.
fn content(replica: &Replica, id: &WriteId) -> Result<Option<Operation>> {
    Ok(match logged(replica, id)? {
        Some(Action::Update(operation)) => Some(operation),
        Some(Action::Create | Action::Retire) => None,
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
            (None, Some(outcome)) if *state == "tentative" => {
                write!(f, "{write} is tentative: {outcome}")
            }
            (None, Some(outcome)) => write!(f, "{write} is committed: {outcome}"),
            _ if *state == "unknown" => write!(f, "{write} is unknown to this replica"),
            _ => {
                write!(f, "{write} is not among the last {KEPT_OUTCOMES} commits, but before them")
            }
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
        writeln!(f, "committed  {commit}, of which the log has {}", commit - omitted)?;
        writeln!(f, "tentative  {tentative}")?;
        if self.failed > 0 {
            let more = if self.failed > LAST_FAILED { " …" } else { "" };
            writeln!(f, "failed     {}: {}{more}", self.failed, self.last_failed.join(" "))?;
        }
        write!(f, "vector     {}", vector.join(" "))
    }
}
