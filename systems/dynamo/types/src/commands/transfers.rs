//! Commands that read, write, copy or move several whole keys.

use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::vec::Vec;

use bytes::Bytes;

use super::arguments::{arity_error, error, type_error};
use super::claims::{token_of, with_barrier};
use super::command::Access::{Grow, Read};
use super::command::{Command, Keys};
use super::relocation::{Relocation, Verb};
use super::steps::{Call, Steps, Stop};
use crate::reply::Reply;

/// The most copies of one rename. The second is the last, unless it outlasts its hold.
const MAX_COPIES: usize = 3;

pub(super) const STRINGS: &[Command] = &[
    Command::plan("mget", -2, Read, Keys::Range(1, -1, 1), |steps, keys| {
        let values = steps.attempt(steps.calls("get", keys))?.iter().map(or_missing);
        Ok(Reply::Array(values.collect::<Result<_, _>>()?))
    }),
    Command::plan("mset", -3, Grow, Keys::Range(1, -1, 2), |steps, pairs| {
        Err(Stop::Finish(sets(steps, pairs, "mset")?, Reply::ok()))
    }),
    Command::plan("msetnx", -3, Grow, Keys::Range(1, -1, 2), |steps, pairs| {
        let sets = sets(steps, pairs, "msetnx")?;
        let exists = steps.ask(steps.calls("exists", pairs.iter().step_by(2)))?;
        if exists.contains(&true.into()) {
            Ok(false.into())
        } else {
            Err(Stop::Finish(sets, true.into()))
        }
    }),
];

pub(super) const KEYS: &[Command] = &[
    Command::plan("rename", 3, Grow, Keys::Range(1, 2, 1), |steps, arguments| {
        relocate(steps, Verb::Rename, arguments)
    }),
    Command::plan("renamenx", 3, Grow, Keys::Range(1, 2, 1), |steps, arguments| {
        relocate(steps, Verb::RenameNx, arguments)
    }),
    Command::plan("copy", -3, Grow, Keys::Range(1, 2, 1), |steps, arguments| {
        relocate(steps, Verb::Copy, arguments)
    }),
    Command::plan("move", 3, Grow, Keys::Range(1, 1, 1), |steps, arguments| {
        relocate(steps, Verb::Move, arguments)
    }),
];

/// The key that gets a copy.
struct Target<'a> {
    database: u8,
    key: &'a Bytes,
    replaces: bool,
}

/// Returns the reply to a read, in which a key of another type counts as missing.
pub(super) fn or_missing(reply: &Reply) -> Result<Reply, Reply> {
    match reply {
        Reply::Error(_) if *reply == type_error() => Ok(Reply::Null),
        Reply::Error(_) => Err(reply.clone()),
        _ => Ok(reply.clone()),
    }
}

/// Returns one write for each key. They run concurrently, so a key gets only its last value.
fn sets(steps: &Steps, pairs: &[Bytes], command: &str) -> Result<Vec<Call>, Reply> {
    if pairs.len() % 2 == 1 {
        return Err(arity_error(command));
    }
    let mut last = BTreeMap::new();
    last.extend(pairs.chunks(2).map(|pair| (&pair[0], &pair[1..])));
    let verb = if command == "msetnx" { "setnx" } else { "set" };
    Ok(last.into_iter().map(|(key, value)| steps.call(verb, key, value)).collect())
}

fn relocate(steps: &mut Steps, verb: Verb, arguments: &[Bytes]) -> Result<Reply, Stop> {
    let relocation = Relocation::parse(verb, steps.database, arguments)?;
    let Relocation { source, database, target: key, replaces, .. } = relocation;
    let target = Target { database, key, replaces };
    let is_written = if relocation.is_to_itself {
        (*steps.run("exists", source, &[])? == true.into()).then_some(false)
    } else if verb == Verb::Copy {
        let state = steps.ask([read(steps, source)])?;
        target.write(steps, state)?
    } else {
        target.take(steps, source)?
    };
    Ok(is_written.map_or_else(|| relocation.reply_without_source(), |it| relocation.reply(it)))
}

/// Returns the call whose replies are the state of a key: its value and its expiry.
fn read(steps: &Steps, key: &Bytes) -> Call {
    steps.call("dump", key, &[]).and("pexpiretime", &[])
}

impl Target<'_> {
    /// Writes a state. Returns whether the target has taken it, or nothing for a missing key.
    fn write(&self, steps: &mut Steps, state: &[Reply]) -> Result<Option<bool>, Stop> {
        let [Reply::Bulk(payload), Reply::Integer(expiry), ..] = state else { return Ok(None) };
        let time = Bytes::from(expiry.max(&0).to_string());
        let arguments = [time, payload.clone(), "absttl".into(), "replace".into()];
        let call = steps.call("restore", self.key, &arguments[..3 + usize::from(self.replaces)]);
        match &steps.attempt([Call { database: self.database, ..call }])?[0] {
            Reply::Error(text) if text.starts_with("BUSYKEY") => Ok(Some(false)),
            reply if reply.is_error() => Err(reply.clone().into()),
            _ => Ok(Some(true)),
        }
    }

    /// Copies a key and then deletes it, so a failure in between leaves both.
    fn take(&self, steps: &mut Steps, source: &Bytes) -> Result<Option<bool>, Stop> {
        let state = steps.attempt([with_barrier(read(steps, source).and("key token", &[]))])?;
        if state[0].is_error() {
            return Err(state[0].clone().into());
        }
        let is_written = self.write(steps, state)?;
        if is_written == Some(true) {
            let target = Target { replaces: true, ..*self };
            target.delete_source(steps, source, state).map_err(Stop::after_copy)?;
        }
        Ok(is_written)
    }

    /// Deletes a key of which the target has a state. A key that has changed is copied again.
    fn delete_source<'s>(
        &self,
        steps: &mut Steps<'s>,
        source: &Bytes,
        mut state: &'s [Reply],
    ) -> Result<(), Stop> {
        for copies in 1..=MAX_COPIES {
            let token = token_of(&state[2])?;
            let call = read(steps, source).and("key token", &[]);
            state = steps.ask([call.and("delete copied", core::slice::from_ref(token))])?;
            if state[3] == true.into() {
                return Ok(());
            }
            if copies < MAX_COPIES {
                self.write(steps, state)?;
            }
        }
        Err(error("The source changes faster than it is copied. Pause its writers.").into())
    }
}
