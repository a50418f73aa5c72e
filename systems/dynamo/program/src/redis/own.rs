//! The commands that name no key, or that Redis lacks.

use bytes::Bytes;
use dynamo_consistent::has_command;
use dynamo_types::Reply;
use dynamo_types::commands::{DATABASES, arity_error, database, error};

use super::client::Client;
use super::mailbox::lock;
use super::monitoring::{config, info, latency};
use super::table::Known;
use super::{
    acl, clients, extensions, journal, keyspace, publishing, scripts, sentinel, server, snapshot,
};

/// The reply to `PING` without a quorum. Probes know its code from Redis' replicas.
const CUT_OFF: &str = "MASTERDOWN This node reaches no quorum. Use another node.";

/// The reply to `HELLO` then. With any other code, redis-py would not ask its next sentinel.
const AWAY: &str = "LOADING This node reaches no quorum. Use another node.";

/// Executes a command of the server's own table.
pub async fn execute(client: &mut Client<'_>, name: &'static str, arguments: &[Bytes]) -> Reply {
    let caller = &client.caller;
    let result = match (name, arguments) {
        ("ping", _) if sentinel::is_unfit(caller.front) => Err(Reply::Error(CUT_OFF.into())),
        ("ping", [] | [_]) if client.only_listens() => {
            Ok(Reply::bulks(["pong".into(), arguments.first().cloned().unwrap_or_default()]))
        }
        ("ping", []) => Ok(Reply::Status("PONG".into())),
        ("ping" | "echo", [text]) => Ok(Reply::Bulk(text.clone())),
        ("ping", _) => Err(arity_error(name)),
        ("time", _) => Ok(server::time()),
        ("unwatch", _) => {
            client.watches.clear();
            Ok(Reply::ok())
        }
        ("hello", _) if caller.front.sentinel.is_evacuated() => Err(Reply::Error(AWAY.into())),
        ("hello", _) => client.hello(arguments).await,
        ("auth", _) => client.authenticate(arguments).await,
        ("client", _) => clients::execute(client, arguments),
        ("acl", _) => acl::commands::execute(client, arguments).await,
        ("select", [number]) => database(number).map(|number| {
            client.caller.database = number;
            Reply::ok()
        }),
        _ if caller.front.cluster.is_consistent() && has_command(name) => {
            let words = [&[Bytes::from(name)], arguments].concat();
            Ok(caller.run_replicated(Known::Own(name), words).await)
        }
        _ if scripts::is_command(name) => {
            let words = [&[Bytes::from(name)], arguments].concat();
            if caller.front.cluster.is_consistent() {
                return caller.run_replicated(Known::Own(name), words).await;
            }
            Ok(caller.run_script(words).await)
        }
        ("scan", _) => keyspace::scan(caller, arguments).await,
        ("keys", [pattern]) => keyspace::keys(caller, pattern).await,
        ("randomkey", _) => keyspace::random(caller).await,
        ("dbsize", _) => keyspace::count(caller).await,
        ("flushdb", _) => {
            keyspace::flush(caller, caller.database..caller.database + 1, arguments).await
        }
        ("flushall", _) => keyspace::flush(caller, 0..DATABASES, arguments).await,
        ("command", _) => Ok(server::command(caller.front, arguments)),
        ("publish" | "spublish" | "pubsub", _) => {
            publishing::relay(&caller.front.cluster, name, arguments).await
        }
        ("config", _) => {
            client.has_sent_config = true;
            config::execute(client.caller.front, arguments).await
        }
        ("info", _) => Ok(info::info(caller.front, client.profile.socket, arguments).await),
        ("role", _) => Ok(info::role(caller.front)),
        ("sentinel", _) => sentinel::execute(caller.front, arguments, client.has_sent_config).await,
        ("monitor", _) => Ok(caller.front.monitors.add(&client.profile)),
        ("replconf", _) => snapshot::configure(arguments, &mut client.wants_only_file),
        ("sync", _) => Err(error("Command not allowed inside a transaction")),
        ("slowlog", _) => lock(&caller.front.slow_log).execute(arguments),
        ("latency", _) => Ok(latency::execute(&lock(&caller.front.statistics), arguments)),
        ("wait", _) => extensions::wait(caller, arguments).await,
        ("dynamo.consistency", _) => extensions::consistency(caller, arguments).await,
        ("dynamo.session", _) => extensions::session(caller, arguments),
        ("dynamo.pipeline", _) => client.pipeline(arguments),
        ("dynamo.snapshot", _) => snapshot::next_page(caller, &mut client.snapshot).await,
        ("dynamo.log", _) => journal::next_page(caller, arguments, &mut client.journal).await,
        ("dynamo.follow", _) => caller.read_position(arguments).await,
        ("dynamo.users", _) => caller.front.accounts.export().await.map(Reply::bulks),
        ("dynamo.get", [key]) => extensions::get(caller, key).await,
        ("dynamo.put", _) => extensions::put(caller, arguments).await,
        _ => Err(arity_error(name)),
    };
    result.unwrap_or_else(|error| error)
}
