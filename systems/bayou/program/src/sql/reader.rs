//! Runs the queries of applications. They may call any function, because no other replica repeats
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock};

use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::limits::Limit;
use rusqlite::{Connection, ErrorCode, OpenFlags};

use super::functions::lock;
use super::value::{Parameters, Value};
use super::watchdog::Watchdog;
use super::{connection, math};
use crate::error::{Error, Result, invalid};

/// The maximum size of a result in memory. An SQLite client can read the files without a limit.
const MAX_RESULT_BYTES: usize = 64 << 20;

/// The limits of a query. A replica serves nothing else meanwhile. The steps take less than that
/// time, unless values are large, and the files are enough to sort 10 million rows.
const LIMITS: Limits = Limits { ticks: 200_000, seconds: 30, temporary_mebibytes: 4 << 10 };

#[derive(Clone, Copy)]
struct Limits {
    /// The number of steps, in thousands.
    ticks: u32,
    seconds: u64,
    temporary_mebibytes: u64,
}

/// The result of a query.
#[derive(PartialEq, Eq, Debug)]
pub struct Table {
    pub columns: Vec<String>,
    pub rows: Vec<Vec<Value>>,
}

/// The names of columns by table, in lower case.
pub type Columns = BTreeMap<String, BTreeSet<String>>;

pub struct Reader {
    connection: Connection,
    used: Arc<Mutex<Columns>>,
}

impl Reader {
    pub fn open(file: &Path) -> Result<Reader> {
        let mut connection = connection::open_existing(file, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, MAX_RESULT_BYTES as i32)?;
        math::add(&connection)?;
        let used = Arc::new(Mutex::new(Columns::new()));
        let noted = used.clone();
        connection.authorizer(Some(move |context: AuthContext<'_>| match context.action {
            AuthAction::Function { function_name: "load_extension" | "fts3_tokenizer" } => {
                Authorization::Deny
            }
            AuthAction::Select | AuthAction::Recursive => Authorization::Allow,
            AuthAction::Read { table_name, column_name } => {
                let table = table_name.to_ascii_lowercase();
                lock(&noted).entry(table).or_default().insert(column_name.to_ascii_lowercase());
                Authorization::Allow
            }
            AuthAction::Function { .. } => Authorization::Allow,
            // FTS5 reads `data_version`.
            AuthAction::Pragma {
                pragma_name: "table_info" | "table_list" | "data_version",
                ..
            } => Authorization::Allow,
            _ => Authorization::Deny,
        }))?;
        Ok(Reader { connection, used })
    }

    /// Returns the columns that the last query has used.
    pub fn used_columns(&self) -> Columns {
        lock(&self.used).clone()
    }

    pub fn query(&mut self, sql: &str, parameters: &Parameters) -> Result<Table> {
        self.query_within(LIMITS, sql, parameters)
    }

    fn query_within(
        &mut self,
        limits: Limits,
        sql: &str,
        parameters: &Parameters,
    ) -> Result<Table> {
        let (mut ticks, exceeded) = (0..limits.ticks, Arc::new(OnceLock::new()));
        let mut watchdog = Watchdog::start(limits.seconds, limits.temporary_mebibytes);
        let noted = exceeded.clone();
        let is_over = move || {
            let steps = ticks.next().is_none().then(|| format!("{}000 steps", limits.ticks));
            steps.or_else(|| watchdog.exceeded()).map(|limit| noted.set(limit)).is_some()
        };
        lock(&self.used).clear();
        self.connection.progress_handler(1_000, Some(is_over))?;
        let explain = |error| match exceeded.get() {
            Some(limit) => invalid(format!(
                "the query takes more than {limit}: add an index, or use an SQLite client"
            )),
            None => explain(error),
        };
        let mut statement = self.connection.prepare(sql).map_err(explain)?;
        if !statement.readonly() || statement.column_count() == 0 {
            return Err(invalid("a read is one SELECT: change the database with a write"));
        }
        for index in 1..=statement.parameter_count() {
            let name = statement.parameter_name(index).unwrap_or("?");
            let value = name.strip_prefix(':').and_then(|name| parameters.get(name));
            let missing = || invalid(format!("{name} has no value: a parameter is written :name"));
            statement.raw_bind_parameter(index, value.ok_or_else(missing)?)?;
        }
        if parameters.len() > statement.parameter_count() {
            return Err(invalid("the query does not use all parameters: remove the others"));
        }
        let columns = Vec::from_iter(statement.column_names().map(String::from));
        let (mut found, mut rows, mut bytes) = (statement.raw_query(), Vec::new(), 0);
        while let Some(row) = found.next().map_err(explain)? {
            let mut values = Vec::new();
            for value in (0..columns.len()).map(|at| Value::from(row.get_ref_unwrap(at))) {
                bytes += value.size();
                if bytes > MAX_RESULT_BYTES {
                    return Err(invalid("the result is larger than 64 MiB: add a LIMIT"));
                }
                values.push(value);
            }
            rows.push(values);
        }
        Ok(Table { columns, rows })
    }
}

fn explain(error: rusqlite::Error) -> Error {
    match (&error, error.sqlite_error_code()) {
        (rusqlite::Error::SqlInputError { msg, .. }, _) => invalid(msg),
        (rusqlite::Error::MultipleStatement, _)
        | (_, Some(ErrorCode::AuthorizationForStatementDenied)) => {
            invalid("a read is one SELECT: change the database with a write")
        }
        (_, None | Some(ErrorCode::Unknown | ErrorCode::TooBig | ErrorCode::TypeMismatch)) => {
            invalid(error)
        }
        _ => error.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDLESS: &str = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

    /// Checks that a query is refused, and that the reader then answers the next one.
    #[track_caller]
    fn assert_is_refused(limits: Limits, sql: &str, why: &str) {
        let file = tempfile::NamedTempFile::new().unwrap();
        let (mut reader, none) = (Reader::open(file.path()).unwrap(), Parameters::default());
        let error = reader.query_within(limits, sql, &none).map(drop).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
        let next = format!("{ENDLESS} SELECT i FROM n LIMIT 1000");
        assert_eq!(reader.query(&next, &none).unwrap().rows.len(), 1000);
    }

    #[test]
    fn a_query_ends_after_its_steps_or_its_time() {
        let count = format!("{ENDLESS} SELECT count(*) FROM n");
        assert_is_refused(Limits { ticks: 5, ..LIMITS }, &count, "more than 5000 steps");
        assert_is_refused(Limits { seconds: 0, ..LIMITS }, &count, "more than 0 s");
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_query_with_large_temporary_files_is_refused() {
        let rows = "SELECT i, zeroblob(10000) FROM (SELECT i FROM n LIMIT 50000)";
        let sort = format!("{ENDLESS} {rows} ORDER BY -i");
        let limits = Limits { temporary_mebibytes: 4, ..LIMITS };
        assert_is_refused(limits, &sort, "more than 4 MiB of temporary files");
    }

    #[test]
    fn a_large_result_is_refused() {
        let rows = format!("{ENDLESS} SELECT zeroblob(1 << 20) FROM n LIMIT 65");
        assert_is_refused(LIMITS, &rows, "larger than 64 MiB");
        assert_is_refused(LIMITS, "SELECT zeroblob(65 << 20)", "too big");
    }
}
