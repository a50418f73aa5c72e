//! The functions that a write may call.
//!
//! A connection for writes replaces every other function with one that fails. That also covers the
//! defaults of columns, about which SQLite does not ask its authorizer.

use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::{Connection, Result};

use super::dates::{self, DATES};
use super::environment::Running;
use super::native;
use super::value::Value;

/// The maximum size of a value or a row that a write computes: four times that of a write.
pub const MAX_VALUE_BYTES: i32 = 4 << 20;

/// The scalar functions whose results depend only on their arguments, besides those for JSON. A
/// function that a later SQLite adds is refused until it is listed here.
const PURE: &str = "-> ->> abs char coalesce concat concat_ws format glob hex if ifnull iif instr \
    length like likelihood likely lower ltrim max min nullif octet_length printf quote replace \
    round rtrim sign soundex substr substring trim typeof unhex unicode unistr unistr_quote \
    unlikely upper zeroblob";

/// The functions that a write may call from format 7 on. FTS5 itself answers `match`.
const SINCE_FORMAT_7: [&str; 7] = [
    "current_date",
    "current_time",
    "current_timestamp",
    "last_insert_rowid",
    "match",
    "random",
    "randomblob",
];

/// The names of all other scalar functions, each with a number of arguments.
static REFUSED: LazyLock<Vec<(String, i32)>> = LazyLock::new(|| {
    let list = || -> Result<Vec<(String, i32)>> {
        let query =
            "SELECT DISTINCT name, max(narg, -1) FROM pragma_function_list WHERE type = 's'";
        let connection = Connection::open_in_memory()?;
        connection.prepare(query)?.query_map([], |row| row.try_into())?.collect()
    };
    let mut all = list().expect("The bundled SQLite lists its functions.");
    let is_pure = |name: &str| name.starts_with("json") || PURE.split(' ').any(|it| it == name);
    all.retain(|(name, _)| !is_pure(name) && !DATES.contains(&name.as_str()));
    all
});

/// The environment of the running write, if that has format 7.
pub type SharedEnvironment = Arc<Mutex<Option<Running>>>;

/// Returns why a new write must not call this function, if it must not.
pub fn refusal(name: &str) -> Option<String> {
    if SINCE_FORMAT_7.iter().any(|it| it.eq_ignore_ascii_case(name)) {
        return None;
    }
    refusal_before_format_7(name)
}

/// Returns why a write of an earlier format must not call this function, if it must not.
pub fn refusal_before_format_7(name: &str) -> Option<String> {
    REFUSED.iter().any(|(refused, _)| refused.eq_ignore_ascii_case(name)).then(|| {
        format!("{name} can differ between replicas: compute the value, and pass it as a parameter")
    })
}

/// Replaces the functions that could differ between replicas.
pub fn restrict(connection: &Connection, environment: &SharedEnvironment) -> Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
    for (name, arguments) in REFUSED.iter() {
        let environment = environment.clone();
        let function = move |call: &mut Context<'_>| match lock(&environment).as_mut() {
            Some(running) => call_in(running, name, call),
            None => Err(refuse(name)),
        };
        connection.create_scalar_function(name.as_str(), *arguments, flags, function)?;
    }
    for name in DATES {
        let environment = environment.clone();
        let function = move |call: &mut Context<'_>| {
            let arguments = (0..call.len()).map(|index| Value::from(call.get_raw(index)));
            dates::call(name, arguments.collect(), lock(&environment).as_mut())?.map_err(failure)
        };
        let flags = flags | FunctionFlags::SQLITE_DETERMINISTIC;
        let arguments = if name == "timediff" { 2 } else { -1 };
        connection.create_scalar_function(name, arguments, flags, function)?;
    }
    Ok(())
}

/// Returns the error of a function, which fails its statement.
pub fn failure(why: String) -> rusqlite::Error {
    rusqlite::Error::UserFunctionError(why.into())
}

/// Locks what SQLite's callbacks share with their connection.
pub fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Calls a function whose result comes from the environment.
fn call_in(running: &mut Running, name: &str, call: &Context<'_>) -> Result<Value> {
    match name {
        "current_date" => dates::current("date", running),
        "current_time" => dates::current("time", running),
        "current_timestamp" => dates::current("datetime", running),
        // It always means the write's own row, so a premise must not take it for a constant.
        "last_insert_rowid" if running.position.statement.is_none() => Ok(Value::Integer(0)),
        "last_insert_rowid" => native::last_rowid(call).map(Value::Integer),
        "random" => {
            let mut bytes = [0; 8];
            running.fill(&mut bytes);
            // As in SQLite, `abs` never overflows.
            Ok(Value::Integer(i64::from_le_bytes(bytes).max(-i64::MAX)))
        }
        "randomblob" => {
            let length = match Value::from(call.get_raw(0)) {
                Value::Real(bits) => f64::from_bits(bits) as i64,
                length => length.to_rowid().unwrap_or(0),
            };
            if length > i64::from(MAX_VALUE_BYTES) {
                return Err(failure("string or blob too big".into()));
            }
            let mut bytes = vec![0; length.max(1) as usize];
            running.fill(&mut bytes);
            Ok(Value::Blob(bytes))
        }
        _ => Err(refuse(name)),
    }
}

fn refuse(name: &str) -> rusqlite::Error {
    failure(refusal_before_format_7(name).unwrap_or_default())
}
