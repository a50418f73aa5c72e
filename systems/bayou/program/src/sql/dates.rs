//! SQLite's functions for dates, with the clock and the time zone of a write's environment.

use std::sync::{LazyLock, Mutex};

use rusqlite::{Connection, Result, params_from_iter};

use super::environment::Running;
use super::lexer::Token;
use super::value::Value;

/// The functions that read the clock or the time zone only with certain arguments.
pub const DATES: [&str; 7] =
    ["date", "datetime", "julianday", "strftime", "time", "timediff", "unixepoch"];

/// A connection on which these functions are still SQLite's own.
static CALENDAR: LazyLock<Mutex<Connection>> = LazyLock::new(|| {
    Mutex::new(Connection::open_in_memory().expect("A database in memory needs no file."))
});

/// The result of a call, or the reason for which it fails the write.
type Evaluation = Result<std::result::Result<Value, String>>;

/// Calls one of [`DATES`]. A write before format 7 has no environment.
pub fn call(name: &str, mut arguments: Vec<Value>, running: Option<&mut Running>) -> Evaluation {
    let first = usize::from(name == "strftime");
    let times = if name == "timediff" { 0..2 } else { first..first + 1 };
    let is_now = |value: &Value| is_one_of(value, &["now", "subsec", "subsecond"]);
    let reads_clock = times.clone().any(|at| arguments.get(at).is_none_or(is_now));
    let reads_zone =
        arguments.iter().skip(times.end).any(|it| is_one_of(it, &["localtime", "utc"]));
    if !reads_clock && !reads_zone {
        return native(name, &arguments).map(Ok);
    }
    let Some(running) = running else {
        return Ok(Err(format!(
            "{name} would read the clock or the time zone, which differ between replicas: pass \
             the time as a parameter"
        )));
    };
    if running.position.stored_dates & bit(name) != 0 {
        return Ok(Err(format!(
            "{name} cannot read the clock or the time zone, because an index or a generated \
             column uses it: use CURRENT_TIMESTAMP, or pass the time as a parameter"
        )));
    }
    if arguments.len() == first {
        arguments.push(Value::Text("now".into()));
    }
    for at in times {
        if !arguments.get(at).is_some_and(is_now) {
            continue;
        }
        if name != "timediff" && !is_one_of(&arguments[at], &["now"]) {
            arguments.push(Value::Text("subsec".into()));
        }
        arguments[at] = timestamp(running)?;
    }
    if !reads_zone {
        return native(name, &arguments).map(Ok);
    }
    let call = (name.to_string(), arguments);
    let result = running.local_time(&call, || native(name, &call.1))?;
    Ok(result.ok_or_else(|| {
        format!(
            "{name} converts too many times between time zones, or one that its author has not \
             converted: store times in UTC"
        )
    }))
}

/// Returns the result of one of [`DATES`] for the time of a write, as `CURRENT_DATE` does.
pub fn current(name: &str, running: &Running) -> Result<Value> {
    native(name, &[timestamp(running)?])
}

/// Returns those of [`DATES`] that some tokens call, as bits.
pub fn called_in(tokens: &[Token<'_>]) -> u8 {
    let calls = tokens.windows(2).filter(|pair| pair[1].is("("));
    calls.fold(0, |bits, pair| bits | bit(&pair[0].name()))
}

fn bit(name: &str) -> u8 {
    DATES.iter().position(|it| *it == name).map_or(0, |index| 1 << index)
}

/// Returns the time of a write as text. The `Z` says that it is in UTC, as `'now'` is.
fn timestamp(running: &Running) -> Result<Value> {
    let seconds = running.environment.time as f64 / 1_000.0;
    let format = Value::Text("%Y-%m-%d %H:%M:%fZ".into());
    native("strftime", &[format, Value::Real(seconds.to_bits()), Value::Text("unixepoch".into())])
}

fn native(name: &str, arguments: &[Value]) -> Result<Value> {
    let query = format!("SELECT {name}({})", vec!["?"; arguments.len()].join(","));
    let calendar = CALENDAR.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    let mut statement = calendar.prepare_cached(&query)?;
    statement.query_row(params_from_iter(arguments), |row| Ok(row.get_ref(0)?.into()))
}

fn is_one_of(value: &Value, words: &[&str]) -> bool {
    // SQLite reads a blob as text, and text up to its first NUL.
    let (Value::Text(bytes) | Value::Blob(bytes)) = value else { return false };
    let text = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
    words.iter().any(|word| text.eq_ignore_ascii_case(word.as_bytes()))
}
