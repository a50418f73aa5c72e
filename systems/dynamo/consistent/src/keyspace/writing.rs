//! The commands of the log. What they write depends only on the keys and on their words.

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::channels::Publication;
use dynamo_types::commands::{
    self, Command, DATABASES, Plan, Relocation, Verb, error, integer, is, syntax_error,
};
use dynamo_types::eviction::Usage;

use super::changes::Changes;
use super::keys::Keyspace;
use super::notifications::KeyEvent;
use super::reading::Reader;
use super::slots::Name;
use super::table::{Keyless, Known, look_up};
use super::transfers;
use crate::batch::Words;

/// Executes any command at the time of the log. `SELECT` changes the database. `seed` decides only
/// the random choices of reads.
pub fn write(keyspace: &mut Keyspace, database: &mut u8, words: &[Bytes], seed: u64) -> Reply {
    if keyspace.reports_misses() {
        for key in keyspace.misses(*database, words) {
            keyspace.notify(KeyEvent::MISS, *database, key);
        }
    }
    let known = match look_up(words) {
        Ok(known) if !known.is_read() => known,
        _ => return Reader::new(keyspace, 0, seed).read(database, words),
    };
    keyspace.clock.writes += 1;
    match known {
        Known::Keys(command) => write_keys(keyspace, *database, command, words),
        Known::Keyless(Keyless::SwapDb) => swap(keyspace, &words[1..]).unwrap_or_else(|it| it),
        Known::Keyless(Keyless::FlushDb) => flush(keyspace, [*database], &words[1..]),
        Known::Keyless(Keyless::FlushAll) => flush(keyspace, 0..DATABASES, &words[1..]),
        Known::Keyless(Keyless::Publish(space)) => {
            let message = Publication::new(space, words[1].clone(), words[2].clone());
            keyspace.channels.publish(message, &mut keyspace.events)
        }
        Known::Keyless(_) => unreachable!("The other commands without keys are reads."),
    }
}

fn write_keys(
    keyspace: &mut Keyspace,
    database: u8,
    command: &'static Command,
    words: &[Bytes],
) -> Reply {
    if let Some(verb) = Verb::named(command.name) {
        return match Relocation::parse(verb, database, &words[1..]) {
            Ok(relocation) => transfers::execute(keyspace, database, relocation),
            Err(error) => error,
        };
    }
    let mut changes = keyspace.is_observed().then(|| Changes::new(command.name, words));
    let reply = match command.only_key(words) {
        Some(name) => write_key(keyspace, database, name, words, &mut changes),
        None => Plan::new(command, words, database).serial().run(|call| {
            let write =
                |it: &Words| write_key(keyspace, call.database, &call.key, it, &mut changes);
            call.commands.iter().map(write).collect()
        }),
    };
    if let Some(changes) = changes {
        changes.notify(keyspace, database);
    }
    reply
}

fn write_key(
    keyspace: &mut Keyspace,
    database: u8,
    name: &Bytes,
    words: &[Bytes],
    changes: &mut Option<Changes<'_>>,
) -> Reply {
    let is_repeating = keyspace.is_repeating;
    let reply = keyspace.edit(database, name, |edit| {
        if is_repeating {
            edit.keep_expired_fields();
        }
        match changes {
            Some(changes) => changes.execute(name, words, edit),
            None => commands::execute(words, edit),
        }
    });
    if let Some(usage) = Usage::restored(words, keyspace.clock.now)
        && !reply.is_error()
    {
        keyspace.set_usage(database, &Name::new(name.clone()), usage);
    }
    reply
}

fn flush(
    keyspace: &mut Keyspace,
    databases: impl IntoIterator<Item = u8>,
    options: &[Bytes],
) -> Reply {
    if options.len() > 1 || options.iter().any(|it| !is(it, "sync") && !is(it, "async")) {
        return syntax_error();
    }
    databases.into_iter().for_each(|database| keyspace.flush(database));
    Reply::ok()
}

fn swap(keyspace: &mut Keyspace, numbers: &[Bytes]) -> Result<Reply, Reply> {
    integer(&numbers[0]).map_err(|_| error("invalid first DB index"))?;
    integer(&numbers[1]).map_err(|_| error("invalid second DB index"))?;
    keyspace.swap(commands::database(&numbers[0])?, commands::database(&numbers[1])?);
    Ok(Reply::ok())
}
