//! The commands that name no key or are ours, and the commands of Redis that are refused.

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::{self, Command, arity_error, error, fits_arity, is};

/// The name, the arity and the group of each command that the server executes itself.
pub const OWN: &[(&str, i8, &str)] = &[
    ("ping", -1, "connection"),
    ("multi", 1, "transactions"),
    ("exec", 1, "transactions"),
    ("discard", 1, "transactions"),
    ("watch", -2, "transactions"),
    ("unwatch", 1, "transactions"),
    ("echo", 2, "connection"),
    ("hello", -1, "connection"),
    ("auth", -2, "connection"),
    ("select", 2, "connection"),
    ("client", -2, "connection"),
    ("quit", -1, "connection"),
    ("reset", 1, "connection"),
    ("eval", -3, "scripting"),
    ("eval_ro", -3, "scripting"),
    ("evalsha", -3, "scripting"),
    ("evalsha_ro", -3, "scripting"),
    ("script", -2, "scripting"),
    ("scan", -2, "generic"),
    ("keys", 2, "generic"),
    ("randomkey", 1, "generic"),
    ("wait", 3, "generic"),
    ("dbsize", 1, "server"),
    ("flushdb", -1, "server"),
    ("flushall", -1, "server"),
    ("swapdb", 3, "server"),
    ("command", -1, "server"),
    ("config", -2, "server"),
    ("info", -1, "server"),
    ("time", 1, "server"),
    ("acl", -2, "server"),
    ("role", 1, "server"),
    ("sentinel", -2, "connection"),
    ("monitor", 1, "server"),
    ("replconf", -1, "server"),
    ("sync", 1, "server"),
    ("slowlog", -2, "server"),
    ("latency", -2, "server"),
    ("publish", 3, "pubsub"),
    ("spublish", 3, "pubsub"),
    ("pubsub", -2, "pubsub"),
    ("subscribe", -2, "pubsub"),
    ("psubscribe", -2, "pubsub"),
    ("ssubscribe", -2, "pubsub"),
    ("unsubscribe", -1, "pubsub"),
    ("punsubscribe", -1, "pubsub"),
    ("sunsubscribe", -1, "pubsub"),
    ("dynamo.consistency", -1, "connection"),
    ("dynamo.session", -1, "connection"),
    ("dynamo.pipeline", -1, "connection"),
    ("dynamo.snapshot", 1, "server"),
    ("dynamo.log", -1, "server"),
    ("dynamo.follow", -1, "server"),
    ("dynamo.users", 1, "server"),
    ("dynamo.get", 2, "string"),
    ("dynamo.put", 4, "string"),
];

/// Names of commands, each group with the reason why they are refused.
const REFUSED: &[(&str, &str)] = &[
    ("fcall fcall_ro function", "there are no libraries of functions. Use EVAL"),
    ("module", "a type needs a rule by which it merges, which a module does not have"),
    (
        "cluster asking readonly readwrite psync failover migrate restore-asking",
        "every node takes every command. Connect as to a single server, and see `synod dynamo \
         members`",
    ),
    ("replicaof slaveof", "`synod-dynamo follow` makes a whole cluster the replica of a Redis"),
    ("save bgsave bgrewriteaof lastsave", "every write is on disk before it is acknowledged"),
    ("shutdown", "a node stops on the signal SIGTERM"),
    (
        "debug object lolwut pfdebug pfselftest",
        "it shows internals of Redis. The admin port has metrics and a console",
    ),
];

/// Names of commands that only the consistent mode has, each group with the reason.
const NEED_LEADER: &[(&str, &str)] = &[
    (
        "watch",
        "both sides of a partition take writes, so no node can promise that a key is unchanged",
    ),
    ("dynamo.log dynamo.snapshot sync", "no node has all keys as of one moment"),
    ("dynamo.follow", "the writes of a Redis need one order"),
    ("swapdb", "the keys of a database are on many nodes, which cannot swap them at once"),
];

/// The commands that only the leaderless mode has.
const NEED_RING: [&str; 3] = ["dynamo.session", "dynamo.get", "dynamo.put"];

/// The meaning of a command's name.
#[derive(Clone, Copy)]
pub enum Known {
    /// A command on keys.
    Keys(&'static Command),
    /// A command of [`OWN`].
    Own(&'static str),
}

/// Returns the command that these words name, if it can have that many.
pub fn look_up(words: &[Bytes], is_consistent: bool) -> Result<Known, Reply> {
    let (name, arity, known) = if let Some(command) = commands::find(&words[0]) {
        if !is_consistent {
            command.check_leaderless()?;
        }
        command.check_subcommand(words)?;
        (command.name, command.arity, Known::Keys(command))
    } else if let Some((name, arity, _)) = OWN.iter().find(|(name, ..)| is(&words[0], name)) {
        check_mode(name, is_consistent)?;
        (*name, *arity, Known::Own(name))
    } else {
        return Err(refusal(words));
    };
    if fits_arity(arity, words.len()) { Ok(known) } else { Err(arity_error(name)) }
}

/// Fails if only the other mode has the command with this name.
pub fn check_mode(name: &str, is_consistent: bool) -> Result<(), Reply> {
    if is_consistent && NEED_RING.contains(&name) {
        return Err(error(format!(
            "{} is not supported: in a consistent cluster a key has one value, and every read sees \
             it. Use GET and SET.",
            name.to_uppercase()
        )));
    }
    match NEED_LEADER.iter().find(|(names, _)| names.split(' ').any(|it| it == name)) {
        Some((_, why)) if !is_consistent => Err(error(format!(
            "{} is not supported: {why}. A cluster that was founded without --leaderless has it.",
            name.to_uppercase()
        ))),
        _ => Ok(()),
    }
}

/// Iterates over the commands of Redis that both modes refuse.
pub fn refused_names() -> impl Iterator<Item = &'static str> {
    REFUSED.iter().flat_map(|(names, _)| names.split(' '))
}

/// Returns a client's word for an error, shortened.
pub fn quote(word: &[u8]) -> String {
    String::from_utf8_lossy(&word[..word.len().min(128)]).into()
}

fn refusal(words: &[Bytes]) -> Reply {
    let name = quote(&words[0]);
    if let Some((_, why)) = REFUSED.iter().find(|it| it.0.split(' ').any(|it| is(&words[0], it))) {
        return error(format!("{} is not supported: {why}.", name.to_uppercase()));
    }
    let arguments =
        String::from_iter(words[1..].iter().take(8).map(|it| format!("'{}' ", quote(it))));
    error(format!("unknown command '{name}', with args beginning with: {arguments}"))
}
