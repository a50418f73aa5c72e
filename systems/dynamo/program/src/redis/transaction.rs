//! `EXEC`. A consistent cluster runs a transaction as one batch. Without a leader, it can have
//! only one key.

use dynamo::connection::{Hazard, common_key};
use dynamo_types::Reply;

use super::client::{Client, Transaction};
use super::decoder::Words;
use super::linearizable::{action, is_replicated};
use super::table::Known;
use super::{own, scripts};

/// Executes a transaction.
pub async fn commit(client: &mut Client<'_>, transaction: Transaction) -> Reply {
    let watches = std::mem::take(&mut client.watches);
    if transaction.has_failed {
        return Reply::Error("EXECABORT Transaction discarded because of previous errors.".into());
    }
    if !client.caller.front.cluster.is_consistent() {
        return commit_without_leader(client, transaction).await;
    }
    let mut actions = Vec::new();
    let mut places = Vec::new();
    for (known, words) in transaction.commands {
        places.push(match known {
            Known::Own(name) if !is_replicated(known) => Place::Node(name, words),
            _ => match action(known, words) {
                Ok(action) => {
                    actions.push(action);
                    Place::Log
                }
                // Its follower would store a position without this change.
                Err(error) if client.caller.following.borrow().is_some() => return error,
                Err(error) => Place::Refused(error),
            },
        });
    }
    let mut logged = match client.caller.run_transaction(actions, watches).await {
        Ok(replies) => replies.into_iter(),
        Err(reply) => return reply,
    };
    let mut replies = Vec::new();
    for place in places {
        replies.push(match place {
            Place::Log => logged.next().expect("A transaction has a reply for each action."),
            Place::Node(name, words) => own::execute(client, name, &words[1..]).await,
            Place::Refused(error) => error,
        });
    }
    Reply::Array(replies)
}

/// Where a command of a transaction runs.
enum Place {
    Log,
    /// It concerns only this node or this connection, and follows the batch.
    Node(&'static str, Words),
    Refused(Reply),
}

/// Executes a transaction that has one key or one command, and refuses any other.
async fn commit_without_leader(client: &mut Client<'_>, transaction: Transaction) -> Reply {
    let keys = transaction.commands.iter().map(|(known, words)| match known {
        Known::Keys(command) => command.only_key(words),
        Known::Own(_) => scripts::only_key(words),
    });
    if let Some(name) = common_key(keys).cloned() {
        let replies = client.caller.execute_with_scripts(&name, transaction.commands).await;
        return replies.map_or_else(|error| error, Reply::Array);
    }
    if transaction.commands.len() > 1 {
        return Hazard::Transaction.error();
    }
    let reply = match transaction.commands.into_iter().next() {
        Some((Known::Keys(command), words)) => client.caller.run(command, words).await,
        Some((Known::Own(name), words)) => own::execute(client, name, &words[1..]).await,
        None => return Reply::Array(Vec::new()),
    };
    Reply::Array(vec![reply])
}
