//! The library `redis`, without the functions that execute commands.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Once;

use mlua::{Result, Table, Value};

use crate::call::{Call, Library};
use crate::errors::{self, raise};
use crate::script::digest;

const VERSION: &str = "7.0.15";

const LOG_NOTICE: i64 = 2;
const LOG_WARNING: i64 = 3;
const REPL_ALL: i64 = 3;

const CONSTANTS: [(&str, i64); 10] = [
    ("REDIS_VERSION_NUM", 0x07_00_0f),
    ("LOG_DEBUG", 0),
    ("LOG_VERBOSE", 1),
    ("LOG_NOTICE", LOG_NOTICE),
    ("LOG_WARNING", LOG_WARNING),
    ("REPL_NONE", 0),
    ("REPL_AOF", 1),
    ("REPL_SLAVE", 2),
    ("REPL_REPLICA", 2),
    ("REPL_ALL", REPL_ALL),
];

/// The longest line that a script logs.
const LOGGED_BYTES: usize = 1_024;

const WRONG_ARGUMENTS: &str = "ERR wrong number or type of arguments";

pub fn define(library: &Library<'_>, is_resp3: &Rc<Cell<bool>>) -> Result<()> {
    library.table.raw_set("REDIS_VERSION", VERSION)?;
    CONSTANTS.iter().try_for_each(|(name, value)| library.table.raw_set(*name, *value))?;
    library.define("error_reply", error_reply)?;
    library.define("status_reply", |call| match call.value(1) {
        Value::String(text) if call.count() == 1 => call.lua.create_table_from([("ok", text)]),
        _ => errors::table(call.lua, WRONG_ARGUMENTS),
    })?;
    library.define("sha1hex", |call| {
        if call.count() != 1 {
            return Err(raise("ERR wrong number of arguments"));
        }
        let bytes = call.bytes(1).ok();
        let bytes = bytes.as_deref().unwrap_or_default();
        call.meter.spend(bytes.len())?;
        call.string(&digest(bytes))
    })?;
    library.define("log", log)?;
    library.define("set_repl", set_replication)?;
    library.define("replicate_commands", |_| Ok(true))?;
    // Redis' debugger is never on.
    library.define("breakpoint", |_| Ok(false))?;
    library.define("debug", |_| Ok(()))?;
    let is_resp3 = is_resp3.clone();
    library.define("setresp", move |call| {
        match (call.count(), call.integer(1)) {
            (1, Ok(version @ (2 | 3))) => is_resp3.set(version == 3),
            (1, _) => return Err(raise("ERR RESP version must be 2 or 3.")),
            _ => return Err(raise("ERR redis.setresp() requires one argument.")),
        }
        Ok(())
    })
}

/// Returns an error reply. A text of one word gets the code `ERR`.
fn error_reply(call: &Call<'_>) -> Result<Table> {
    let (Value::String(text), 1) = (call.value(1), call.count()) else {
        return errors::table(call.lua, WRONG_ARGUMENTS);
    };
    let text = text.to_string_lossy();
    let text = text.strip_prefix('-').unwrap_or(&text);
    let (code, message) = text.split_once(' ').unwrap_or(("ERR", text));
    errors::table(call.lua, &format!("{code} {}", message.trim_matches(['\r', '\n'])))
}

/// Implements `set_repl`. Replicas must stay equal, so they get every write, as with `REPL_ALL`.
/// The other values save traffic in Redis, and change no reply of its primary.
fn set_replication(call: &Call<'_>) -> Result<()> {
    static WARNING: Once = Once::new();
    if call.count() != 1 {
        return Err(raise("ERR redis.set_repl() requires two arguments."));
    }
    let flags = call.integer(1).unwrap_or(0);
    if !(0..=REPL_ALL).contains(&flags) {
        return Err(raise(
            "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.",
        ));
    }
    if flags != REPL_ALL {
        WARNING.call_once(|| {
            tracing::warn!(
                event = "ignored",
                "redis.set_repl has no effect: every write of a script is stored and replicated"
            );
        });
    }
    Ok(())
}

fn log(call: &Call<'_>) -> Result<()> {
    if call.count() < 2 {
        return Err(raise("ERR redis.log() requires two arguments or more."));
    }
    let level =
        call.integer(1).map_err(|_| raise("ERR First argument must be a number (log level)."))?;
    let mut line = Vec::new();
    for word in (2..=call.count()).filter_map(|index| call.bytes(index).ok()) {
        let room = LOGGED_BYTES.saturating_sub(line.len());
        line.extend(b" ".iter().chain(word.iter()).take(room));
    }
    let line = line.escape_ascii();
    match level {
        0..LOG_NOTICE => tracing::debug!("A script logs:{line}"),
        LOG_NOTICE => tracing::info!("A script logs:{line}"),
        LOG_WARNING => tracing::warn!("A script logs:{line}"),
        _ => return Err(raise("ERR Invalid debug level.")),
    }
    Ok(())
}
