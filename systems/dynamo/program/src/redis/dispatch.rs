//! Decides what becomes of a command: it is refused, queued in a transaction, or executed.

use std::time::Duration;

use bytes::Bytes;
use dynamo::connection::errors::{MAX_REPLY_BYTES, reply_too_large, too_large};
use dynamo::connection::{blocking, common_key};
use dynamo_types::Reply;
use dynamo_types::commands::{DATABASES, arity_error, database, error, grows, is};
use tokio::time::Instant;

use super::blocking::Blocked;
use super::caller::no_room;
use super::client::{Client, Transaction};
use super::decoder::{MAX_COMMAND_BYTES, Words, size};
use super::table::{Known, look_up};
use super::{extensions, keyspace, server};

/// What a connection does after a command.
pub enum Next {
    /// It sends a reply.
    Reply(Reply),
    /// It waits for an element.
    Block(Blocked),
    /// It ends, after this reply if there is one.
    Close(Option<Reply>),
}

/// Handles a command.
pub async fn dispatch(client: &mut Client<'_>, words: Words) -> Next {
    client.caller.front.commands.update(|count| count + 1);
    client.caller.settle().await;
    let known = match look_up(&words) {
        Ok(known @ Known::Own("auth" | "hello" | "quit" | "reset")) => known,
        Ok(_) if !client.is_authenticated => {
            return refuse(client, Reply::Error("NOAUTH Authentication required.".into()));
        }
        Ok(known) => known,
        // A web page can make a browser send HTTP here, whose body would be taken for commands.
        Err(_) if is(&words[0], "post") || is(&words[0], "host:") => return Next::Close(None),
        Err(error) => return refuse(client, error),
    };
    Next::Reply(match (known, &mut client.transaction) {
        (Known::Keys(command), None) => {
            let Some(Ok(time)) = command.blocks_for(&words) else {
                return Next::Reply(client.caller.run(command, words).await);
            };
            let deadline = Instant::now().checked_add(Duration::from_millis(time));
            let deadline = deadline.filter(|_| time > 0);
            match client.caller.run(command, words.clone()).await {
                reply if blocking::is_empty(&reply) => {
                    return Next::Block(Blocked { command, words, deadline });
                }
                reply => reply,
            }
        }
        (Known::Own("quit"), _) => return Next::Close(Some(Reply::ok())),
        (Known::Own("reset"), _) => client.reset(),
        (Known::Own("multi"), Some(_)) => error("MULTI calls can not be nested"),
        (Known::Own("multi"), none) => {
            *none = Some(Transaction::default());
            Reply::ok()
        }
        (Known::Own("discard"), open) => {
            open.take().map_or_else(|| error("DISCARD without MULTI"), |_| Reply::ok())
        }
        (Known::Own("exec"), open) => match open.take() {
            Some(transaction) => Box::pin(commit(client, transaction)).await,
            None => error("EXEC without MULTI"),
        },
        (Known::Own(name), None) => Box::pin(execute(client, name, &words[1..])).await,
        (_, Some(transaction)) => {
            transaction.bytes = transaction.bytes.saturating_add(size(&words));
            if transaction.bytes > MAX_COMMAND_BYTES {
                let why = format!("A transaction has at most {} MiB.", MAX_COMMAND_BYTES >> 20);
                return refuse(client, too_large(why));
            }
            transaction.commands.push((known, words));
            Reply::Status("QUEUED".into())
        }
    })
}

fn refuse(client: &mut Client, error: Reply) -> Next {
    client.transaction.iter_mut().for_each(|transaction| transaction.has_failed = true);
    Next::Reply(error)
}

/// Executes a transaction: atomically if it has one key, or else one command after the other.
async fn commit(client: &mut Client<'_>, transaction: Transaction) -> Reply {
    if transaction.has_failed {
        return Reply::Error("EXECABORT Transaction discarded because of previous errors.".into());
    }
    let keys = transaction.commands.iter().map(|(known, words)| match known {
        Known::Keys(command) => command.only_key(words),
        Known::Own(_) => None,
    });
    if let Some(name) = common_key(keys) {
        let key = client.caller.key(name);
        let commands = transaction.commands.into_iter().map(|(_, words)| words).collect();
        return client.caller.execute(key, commands).await.map_or_else(|error| error, Reply::Array);
    }
    // Otherwise a full disk would let the deletes through, and refuse what replaces them.
    let adds_data = |words: &Words| grows(words) || is(&words[0], "dynamo.put");
    if let Err(why) = client.caller.front.node.status().health().check_room()
        && transaction.commands.iter().any(|(_, words)| adds_data(words))
    {
        return no_room(why);
    }
    let (mut replies, mut bytes) = (Vec::new(), 0usize);
    for (known, words) in transaction.commands {
        replies.push(match known {
            _ if bytes > MAX_REPLY_BYTES => reply_too_large(),
            Known::Keys(command) => client.caller.run(command, words).await,
            Known::Own(name) => execute(client, name, &words[1..]).await,
        });
        bytes += replies.last().map_or(0, Reply::bytes);
    }
    Reply::Array(replies)
}

/// Executes a command of the server's own table.
async fn execute(client: &mut Client<'_>, name: &str, arguments: &[Bytes]) -> Reply {
    let caller = &client.caller;
    let result = match (name, arguments) {
        ("ping", []) => Ok(Reply::Status("PONG".into())),
        ("ping" | "echo", [text]) => Ok(Reply::Bulk(text.clone())),
        ("unwatch", _) => Ok(Reply::ok()),
        ("hello", _) => client.hello(arguments),
        ("auth", _) => client.authenticate(arguments),
        ("client", _) => client.describe(arguments),
        ("select", [number]) => database(number).map(|number| {
            client.caller.database = number;
            Reply::ok()
        }),
        ("scan", _) => keyspace::scan(caller, arguments).await,
        ("keys", [pattern]) => keyspace::keys(caller, pattern).await,
        ("randomkey", _) => keyspace::random(caller).await,
        ("dbsize", _) => keyspace::count(caller).await,
        ("flushdb", _) => {
            keyspace::flush(caller, caller.database..caller.database + 1, arguments).await
        }
        ("flushall", _) => keyspace::flush(caller, 0..DATABASES, arguments).await,
        ("command", _) => Ok(server::command(arguments)),
        ("config", _) => Ok(server::config(arguments)),
        ("info", _) => Ok(server::info(caller.front, arguments)),
        ("time", _) => Ok(server::time()),
        ("wait", _) => extensions::wait(caller, arguments).await,
        ("dynamo.consistency", _) => extensions::consistency(caller, arguments).await,
        ("dynamo.session", _) => extensions::session(caller, arguments),
        ("dynamo.pipeline", _) => client.pipeline(arguments),
        ("dynamo.get", [key]) => extensions::get(caller, key).await,
        ("dynamo.put", _) => extensions::put(caller, arguments).await,
        _ => Err(arity_error(name)),
    };
    result.unwrap_or_else(|error| error)
}
