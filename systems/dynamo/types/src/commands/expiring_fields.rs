//! The commands of Redis 7.4 and 8.0 for fields of hashes that expire.
//!
//! The owner of the key removes its expired fields. Until then they count as any others.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;

use super::arguments::{Outcome, at_least, error, integer, is, keyword};
use super::command::Access::{Grow, Read, Write};
use super::command::{Access, Command, KeyFunction};
use super::dump::has_field_times;
use super::fields;
use super::hashes::{self, get};
use super::keys::{Clock, invalid_time};
use super::rdb::payload;
use crate::edit::Edit;
use crate::entry::Kind::Hash;
use crate::field_times::MAX_TIME;
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    command("hexpire", -6, Write, |edit, it| expire(edit, it, Clock::SECONDS, "hexpire")),
    command("hpexpire", -6, Write, |edit, it| expire(edit, it, Clock::MILLISECONDS, "hpexpire")),
    command("hexpireat", -6, Write, |edit, it| expire(edit, it, Clock::UNIX, "hexpireat")),
    command("hpexpireat", -6, Write, |edit, it| {
        expire(edit, it, Clock::UNIX_MILLISECONDS, "hpexpireat")
    }),
    command("httl", -5, Read, |edit, it| lifetimes(edit, it, Clock::SECONDS)),
    command("hpttl", -5, Read, |edit, it| lifetimes(edit, it, Clock::MILLISECONDS)),
    command("hexpiretime", -5, Read, |edit, it| lifetimes(edit, it, Clock::UNIX)),
    command("hpexpiretime", -5, Read, |edit, it| lifetimes(edit, it, Clock::UNIX_MILLISECONDS)),
    command("hpersist", -5, Write, persist),
    command("hgetdel", -5, Write, get_and_delete),
    command("hgetex", -5, Write, get_and_expire),
    command("hsetex", -6, Grow, set_and_expire),
];

/// The error of an entry that [`needs_upgrade`] in a log of format 1.
pub const NOT_UPGRADED: &str = "ERR No field can expire in a store of format 1.";

// The replies for one field.
const NO_FIELD: Reply = Reply::Integer(-2);
const NO_TIME: Reply = Reply::Integer(-1);
const REFUSED: Reply = Reply::Integer(0);
const CHANGED: Reply = Reply::Integer(1);
const DELETED: Reply = Reply::Integer(2);

/// The effect of a command on the expiry times of its fields.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lifetime {
    Kept,
    Unlimited,
    /// They get this last millisecond, which is in the future.
    Until(u64),
    /// The time has come, so the fields are deleted.
    Over,
}

/// The arguments of `HGETEX` or `HSETEX`. The options may precede or follow the fields.
struct Options<'a> {
    lifetime: Option<Lifetime>,
    /// `fnx`, `fxx` or nothing.
    condition: &'static str,
    /// The names of the fields. For `HSETEX`, a value follows each.
    fields: &'a [Bytes],
}

/// Returns whether a command needs format 2, because it lets fields expire or reads their times.
pub fn needs_upgrade(words: &[Bytes]) -> bool {
    match words {
        [name, _, _, value, ..] if is(name, "restore") || is(name, "dynamo.extend") => {
            has_field_times(value) || payload::may_have_field_times(value)
        }
        [name, ..] => COMMANDS.iter().any(|command| is(name, command.name)),
        [] => false,
    }
}

/// Returns the names of the notifications of one of these commands that has changed its key, at a
/// time in milliseconds since 1970. There are none for any other command.
pub fn field_events(command: &str, words: &[Bytes], now: u64) -> Vec<&'static str> {
    let time = |clock| Lifetime::parse(&words[2], clock, now, command).ok();
    let lifetime = match command {
        "hexpire" => time(Clock::SECONDS),
        "hpexpire" => time(Clock::MILLISECONDS),
        "hexpireat" => time(Clock::UNIX),
        "hpexpireat" => time(Clock::UNIX_MILLISECONDS),
        "hpersist" => Some(Lifetime::Unlimited),
        "hgetdel" => Some(Lifetime::Over),
        "hgetex" | "hsetex" => {
            Options::parse(&words[2..], now, command).ok().and_then(|options| options.lifetime)
        }
        _ => None,
    };
    let mut events = Vec::new();
    if command == "hsetex" {
        events.push("hset");
    }
    match lifetime {
        None | Some(Lifetime::Kept) => {}
        Some(Lifetime::Unlimited) => events.push("hpersist"),
        Some(Lifetime::Until(_)) => events.push("hexpire"),
        Some(Lifetime::Over) => events.push("hdel"),
    }
    events
}

const fn command(name: &'static str, arity: i8, access: Access, run: KeyFunction) -> Command {
    Command::key(name, arity, access, run).serial("without a leader, only whole keys expire")
}

impl Lifetime {
    fn parse(text: &[u8], clock: Clock, now: u64, command: &str) -> Result<Lifetime, Reply> {
        let count = integer(text)?;
        if count < 0 {
            return Err(error("invalid expire time, must be >= 0"));
        }
        match clock.to_time(count, now).map(|time| time as u64) {
            Some(time) if time <= now => Ok(Lifetime::Over),
            Some(time) if time <= MAX_TIME => Ok(Lifetime::Until(time)),
            _ => Err(invalid_time(command)),
        }
    }

    /// Applies it to a field that exists.
    fn apply(self, edit: &mut Edit, name: &[u8]) {
        match self {
            Lifetime::Kept => {}
            Lifetime::Unlimited => edit.set_field_time(name, None),
            Lifetime::Until(time) => edit.set_field_time(name, Some(time)),
            Lifetime::Over => {
                edit.set_field_time(name, None);
                edit.remove(&hashes::hash_field(name));
            }
        }
    }
}

impl<'a> Options<'a> {
    fn parse(mut rest: &'a [Bytes], now: u64, command: &str) -> Result<Options<'a>, Reply> {
        let is_set = command == "hsetex";
        let (timeless, width) = if is_set { ("keepttl", 2) } else { ("persist", 1) };
        let conditions: &[&str] = if is_set { &["fnx", "fxx"] } else { &[] };
        let mut options = Options { lifetime: None, condition: "", fields: &[] };
        while let Some(word) = rest.split_off_first() {
            let clock = Clock::OPTIONS.iter().find(|(name, _)| is(word, name));
            if is(word, "fields") {
                check_first_fields(options.fields)?;
                options.fields = take_fields(&mut rest, width, "invalid number of fields")?;
            } else if clock.is_some() || is(word, timeless) {
                if options.lifetime.is_some() {
                    let last = timeless.to_uppercase();
                    return Err(only_one(format_args!("EX, PX, EXAT, PXAT or {last}")));
                }
                options.lifetime = Some(match clock {
                    Some((_, clock)) => {
                        let time = rest.split_off_first().ok_or(error("missing expire time"))?;
                        Lifetime::parse(time, *clock, now, command)?
                    }
                    None if is_set => Lifetime::Kept,
                    None => Lifetime::Unlimited,
                });
            } else if keyword(word, conditions).is_empty() {
                return Err(unknown(word));
            } else if options.condition.is_empty() {
                options.condition = keyword(word, conditions);
            } else {
                return Err(only_one(format_args!("FXX or FNX")));
            }
        }
        check_has_fields(options.fields)?;
        Ok(options)
    }
}

fn expire(edit: &mut Edit, arguments: &[Bytes], clock: Clock, command: &str) -> Outcome {
    check_key(edit)?;
    let now = edit.author().now;
    let lifetime = Lifetime::parse(&arguments[0], clock, now, command)?;
    let mut condition = "";
    let mut names: &[Bytes] = &[];
    let mut rest = &arguments[1..];
    while let Some(word) = rest.split_off_first() {
        match keyword(word, &["fields", "nx", "xx", "gt", "lt"]) {
            "" => return Err(unknown(word)),
            "fields" => {
                check_first_fields(names)?;
                names =
                    take_fields(&mut rest, 1, "Parameter `numFields` should be greater than 0")?;
            }
            flag if condition.is_empty() || condition == flag => condition = flag,
            _ => return Err(error("Multiple condition flags specified")),
        }
    }
    check_has_fields(names)?;
    let new = if let Lifetime::Until(time) = lifetime { time } else { now };
    for_each(edit, names, |edit, name| {
        let is_allowed = match (condition, edit.view().field_time(name)) {
            ("nx", old) => old.is_none(),
            ("xx", old) => old.is_some(),
            ("gt", old) => old.is_some_and(|old| new > old),
            ("lt", old) => old.is_none_or(|old| new < old || lifetime == Lifetime::Over),
            _ => true,
        };
        if !is_allowed {
            return REFUSED;
        }
        lifetime.apply(edit, name);
        if lifetime == Lifetime::Over { DELETED } else { CHANGED }
    })
}

fn lifetimes(edit: &mut Edit, arguments: &[Bytes], clock: Clock) -> Outcome {
    let names = only_fields(edit, arguments)?;
    for_each(edit, names, |edit, name| match edit.view().field_time(name) {
        Some(time) => Reply::Integer(clock.round_up(time, edit.author().now)),
        None => NO_TIME,
    })
}

fn persist(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let names = only_fields(edit, arguments)?;
    for_each(edit, names, |edit, name| {
        if edit.view().field_time(name).is_none() {
            return NO_TIME;
        }
        edit.set_field_time(name, None);
        CHANGED
    })
}

fn get_and_delete(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let names = only_fields(edit, arguments)?;
    get_each(edit, names, Lifetime::Over)
}

fn get_and_expire(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    check_key(edit)?;
    let options = Options::parse(arguments, edit.author().now, "hgetex")?;
    get_each(edit, options.fields, options.lifetime.unwrap_or(Lifetime::Kept))
}

fn set_and_expire(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let options = Options::parse(arguments, edit.author().now, "hsetex")?;
    check_key(edit)?;
    let names = || options.fields.iter().step_by(2);
    let exists = |name: &Bytes| edit.view().has(&hashes::hash_field(name));
    let is_allowed = match options.condition {
        "fnx" => !names().any(exists),
        "fxx" => names().all(exists),
        _ => true,
    };
    if is_allowed {
        hashes::set_values(edit, options.fields)?;
        names().for_each(|name| options.lifetime.unwrap_or(Lifetime::Unlimited).apply(edit, name));
    }
    Ok(is_allowed.into())
}

/// Replies with the values of fields, and applies a lifetime to those that exist.
fn get_each(edit: &mut Edit, names: &[Bytes], lifetime: Lifetime) -> Outcome {
    // This checks the size of the reply before anything changes.
    hashes::get_many(edit, names)?;
    let mut replies = Vec::new();
    for name in names {
        let value = get(edit, name)?;
        if value.is_some() {
            lifetime.apply(edit, name);
        }
        replies.push(value.into());
    }
    Ok(Reply::Array(replies))
}

/// Replies with the result of a function for each field that exists.
fn for_each(
    edit: &mut Edit,
    names: &[Bytes],
    mut run: impl FnMut(&mut Edit, &[u8]) -> Reply,
) -> Outcome {
    let mut replies = Vec::new();
    for name in names {
        replies.push(if get(edit, name)?.is_some() { run(edit, name) } else { NO_FIELD });
    }
    Ok(Reply::Array(replies))
}

/// Fails unless the key is a hash or is missing, and its fields can expire.
fn check_key(edit: &Edit) -> Result<(), Reply> {
    if !edit.is_upgraded() {
        return Err(Reply::Error(NOT_UPGRADED.into()));
    }
    fields::length(edit, Hash).map(drop)
}

/// Checks the key of a command without options, and returns the names of its fields.
fn only_fields<'a>(edit: &Edit, arguments: &'a [Bytes]) -> Result<&'a [Bytes], Reply> {
    check_key(edit)?;
    if !is(&arguments[0], "fields") {
        return Err(error("Mandatory argument FIELDS is missing or not at the right position"));
    }
    let count = at_least(1, &arguments[1], "Number of fields must be a positive integer")?;
    if count != arguments.len() - 2 {
        return Err(error("The `numfields` parameter must match the number of arguments"));
    }
    Ok(&arguments[2..])
}

/// Takes a number, and that many fields of `width` words each. `mistake` describes a bad number.
fn take_fields<'a>(
    rest: &mut &'a [Bytes],
    width: usize,
    mistake: &str,
) -> Result<&'a [Bytes], Reply> {
    let [number, _, ..] = rest else {
        return Err(error("FIELDS requires at least numfields and one field argument"));
    };
    let words = at_least(1, number, mistake)?.saturating_mul(width);
    *rest = &rest[1..];
    rest.split_off(..words).ok_or_else(|| error("wrong number of arguments"))
}

fn check_first_fields(earlier: &[Bytes]) -> Result<(), Reply> {
    if earlier.is_empty() { Ok(()) } else { Err(error("FIELDS keyword specified multiple times")) }
}

fn check_has_fields(fields: &[Bytes]) -> Result<(), Reply> {
    if fields.is_empty() { Err(error("missing FIELDS argument")) } else { Ok(()) }
}

fn only_one(options: core::fmt::Arguments<'_>) -> Reply {
    error(format_args!("Only one of {options} arguments can be specified"))
}

fn unknown(word: &[u8]) -> Reply {
    error(format_args!("unknown argument: {}", String::from_utf8_lossy(word)))
}
