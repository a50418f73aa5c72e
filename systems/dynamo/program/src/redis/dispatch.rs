//! Decides what becomes of a command: it is refused, queued in a transaction, or executed.

use std::time::{Duration, Instant};

use dynamo::connection::blocking;
use dynamo::connection::errors::too_large;
use dynamo_types::Reply;
use dynamo_types::commands::{database, error, is};

use super::blocking::Blocked;
use super::client::{Client, ReplyMode, Transaction};
use super::decoder::{MAX_COMMAND_BYTES, Words, size};
use super::gate::Refusal;
use super::own::execute;
use super::publishing::{Change, Changes};
use super::snapshot::{self, File};
use super::streams::fix_last_ids;
use super::table::Known;
use super::transaction::commit;

/// What a connection does after a command.
pub enum Next {
    /// It sends a reply.
    Reply(Reply),
    /// It sends the replies in its mailbox.
    Posted,
    /// It waits for an element, after a first attempt that has taken this time.
    Block(Blocked, Duration),
    /// It sends a file, and ends.
    Send(File),
    /// It ends, after this reply if there is one.
    Close(Option<Reply>),
}

/// Handles a command.
pub async fn dispatch(client: &mut Client<'_>, words: Words) -> Next {
    client.is_muted = client.reply_mode != ReplyMode::On;
    if client.reply_mode == ReplyMode::Skip {
        client.reply_mode = ReplyMode::On;
    }
    client.caller.settle().await;
    let began = client.show_activity(&words);
    let known = match client.admit(&words) {
        Ok(known) => known,
        // A web page can make a browser send HTTP here, whose body would be taken for commands.
        Err(_) if is(&words[0], "post") || is(&words[0], "host:") => return Next::Close(None),
        Err(refusal) => return refuse(client, &words, refusal),
    };
    let controls =
        matches!(known, Known::Own("discard" | "exec" | "multi" | "quit" | "reset" | "watch"));
    if client.transaction.is_some() && !controls {
        return enqueue(client, known, words);
    }
    let mut next = run(client, known, words.clone()).await;
    let ended =
        if let Known::Own(_) = known { client.show_activity(&words) } else { Instant::now() };
    match &mut next {
        Next::Reply(reply) | Next::Close(Some(reply)) => {
            client.record(&words, reply, ended - began)
        }
        Next::Posted | Next::Send(_) => client.record(&words, &Reply::ok(), ended - began),
        Next::Block(_, time) => *time = ended - began,
        Next::Close(None) => {}
    }
    next
}

/// Executes a command that is not queued.
async fn run(client: &mut Client<'_>, known: Known, words: Words) -> Next {
    if let Known::Own(name) = known
        && let Some(change) = Change::of(name)
    {
        let hub = &client.caller.front.hub;
        let mut changes = Changes::default();
        if let Err(error) = changes.add(hub, &client.profile, change, &words[1..]) {
            return Next::Reply(error);
        }
        let result = Box::pin(changes.commit(hub, &client.profile)).await;
        return result.map_or_else(Next::Reply, |()| Next::Posted);
    }
    Next::Reply(match (known, &mut client.transaction) {
        (Known::Keys(command), _) => {
            let Some(Ok(time)) = command.blocks_for(&words) else {
                return Next::Reply(client.caller.run(command, words).await);
            };
            let deadline = tokio::time::Instant::now().checked_add(Duration::from_millis(time));
            let deadline = deadline.filter(|_| time > 0);
            let words = match fix_last_ids(&client.caller, command, words).await {
                Ok(words) => words,
                Err(error) => return Next::Reply(error),
            };
            match client.caller.run(command, words.clone()).await {
                reply if blocking::is_empty(&reply) => {
                    return Next::Block(Blocked { command, words, deadline }, Duration::ZERO);
                }
                reply => reply,
            }
        }
        (Known::Own("quit"), _) => return Next::Close(Some(Reply::ok())),
        (Known::Own("sync"), _) => {
            let file = Box::pin(snapshot::sync(&client.caller, client.wants_only_file)).await;
            return file.map_or_else(Next::Reply, Next::Send);
        }
        (Known::Own("reset"), _) => client.reset(),
        (Known::Own("multi"), Some(_)) => error("MULTI calls can not be nested"),
        (Known::Own("multi"), none) => {
            *none = Some(Transaction::default());
            Reply::ok()
        }
        (Known::Own("discard"), None) => error("DISCARD without MULTI"),
        (Known::Own("discard"), open) => {
            *open = None;
            client.watches.clear();
            Reply::ok()
        }
        (Known::Own("watch"), Some(_)) => error("WATCH inside MULTI is not allowed"),
        (Known::Own("watch"), None) => {
            match Box::pin(client.caller.watch(&words[1..], &mut client.watches)).await {
                Ok(reply) => reply,
                // Redis' `WATCH` never fails, so the client may have sent its transaction already.
                Err(error) => return Next::Close(Some(error)),
            }
        }
        (Known::Own("exec"), open) => match open.take() {
            Some(transaction) => Box::pin(finish(client, transaction)).await,
            None => error("EXEC without MULTI"),
        },
        (Known::Own(name), _) => Box::pin(execute(client, name, &words[1..])).await,
    })
}

/// Adds a command to the open transaction.
fn enqueue(client: &mut Client<'_>, known: Known, words: Words) -> Next {
    let transaction = client.transaction.as_mut().expect("A transaction is open.");
    transaction.bytes = transaction.bytes.saturating_add(size(&words));
    let refusal = if transaction.bytes > MAX_COMMAND_BYTES {
        too_large(format!("A transaction has at most {} MiB.", MAX_COMMAND_BYTES >> 20))
    } else if matches!(known, Known::Own(name) if Change::of(name).is_some()) {
        error("Command not allowed inside a transaction")
    } else {
        transaction.commands.push((known, words));
        let counts = (transaction.commands.len(), transaction.bytes);
        client.profile.details().activity.transaction = Some(counts);
        return Next::Reply(Reply::Status("QUEUED".into()));
    };
    refuse(client, &words, Refusal::Error(refusal))
}

/// Executes `EXEC`, and counts the commands of its transaction. They share its time.
async fn finish(client: &mut Client<'_>, transaction: Transaction) -> Reply {
    let commands = transaction.commands.clone();
    // The rights may have changed since the commands were queued.
    for (_, words) in &commands {
        if let Err(Refusal::Denied(denial)) = client.admit(words) {
            client.watches.clear();
            client.log_denial(&denial, "multi");
            return discarded(&denial.error());
        }
    }
    let began = Instant::now();
    let first_database = client.caller.database;
    let reply = commit(client, transaction).await;
    let Reply::Array(replies) = &reply else { return reply };
    let share = began.elapsed() / commands.len().max(1) as u32;
    // A monitor shows each command with the database that it has run in.
    let last_database = std::mem::replace(&mut client.caller.database, first_database);
    for ((_, words), reply) in commands.iter().zip(replies) {
        if is(&words[0], "select") && !reply.is_error() {
            client.caller.database = database(&words[1]).expect("The command has succeeded.");
        }
        client.record(words, reply, share);
    }
    client.caller.database = last_database;
    reply
}

fn refuse(client: &mut Client<'_>, words: &Words, refusal: Refusal) -> Next {
    let error = client.reject(words, refusal);
    let Some(transaction) = &mut client.transaction else { return Next::Reply(error) };
    if !is(&words[0], "exec") {
        transaction.has_failed = true;
        return Next::Reply(error);
    }
    client.transaction = None;
    client.watches.clear();
    Next::Reply(discarded(&error))
}

/// Returns the reply to an `EXEC` that an error has stopped.
fn discarded(error: &Reply) -> Reply {
    let why = error.to_string();
    let why = why.strip_prefix("ERR ").unwrap_or(&why);
    Reply::Error(format!("EXECABORT Transaction discarded because of: {why}"))
}
