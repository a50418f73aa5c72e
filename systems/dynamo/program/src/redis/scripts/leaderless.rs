//! Scripts without a leader, which can only read. One with a key runs at that key's coordinator,
//! and one without keys at the node of its client. Each node stores scripts in its memory, and
//! sends them with each call.

use std::time::{Duration, Instant};

use bytes::Bytes;
use dynamo::connection::Hazard;
use dynamo::node::{Ending, Engine, Host};
use dynamo_scripts::{Limits, Script};
use dynamo_types::commands::{self, Access, arity_error, error};
use dynamo_types::{Reply, Tree};

use super::guard::{self, Target};
use super::library::{self, Library};
use super::syntax::{Command, Run, parse};
use crate::redis::caller::Caller;
use crate::redis::decoder::Words;
use crate::redis::errors::unexpected;
use crate::redis::mailbox::lock;
use crate::redis::table::{Known, quote};

/// The limits at the node of a client, where the other connections of its thread wait meanwhile. A
/// coordinator sets its own time. The memory holds the largest key twice.
const LIMITS: Limits = Limits { time: Duration::from_millis(100), memory: 64 << 20 };

/// The engine of the leaderless mode.
pub const ENGINE: Engine = Engine(|words, host| {
    let began = Instant::now();
    Ending::new(coordinate(words, host), began.elapsed())
});

/// What a script can reach: its one key, if it has one.
struct Scope<'a, 'b, 'c> {
    key: Option<(&'a Bytes, &'a mut Host<'b, 'c>)>,
}

/// Returns the key of a command that runs a script on exactly one.
pub fn only_key(words: &[Bytes]) -> Option<&Bytes> {
    let Ok(Command::Run(Run { keys: [first, others @ ..], .. })) = parse(words) else {
        return None;
    };
    others.iter().all(|other| other == first).then_some(first)
}

impl Caller<'_> {
    /// Executes a command for scripts.
    pub async fn run_script(&self, words: Words) -> Reply {
        if let Some(name) = only_key(&words) {
            let commands = vec![(Known::Own("eval"), words.clone())];
            let replies = self.execute_with_scripts(name, commands).await;
            return replies.map_or_else(|error| error, |mut replies| replies.swap_remove(0));
        }
        let reply = self.run_here(&words).unwrap_or_else(|error| error);
        // A pipeline of slow scripts must not hold up the other connections.
        tokio::task::yield_now().await;
        reply
    }

    /// Executes commands and scripts on one key atomically, and returns a reply for each.
    pub async fn execute_with_scripts(
        &self,
        name: &Bytes,
        commands: Vec<(Known, Words)>,
    ) -> Result<Vec<Reply>, Reply> {
        let mut sent = Vec::new();
        // For each command, why it was not sent, if it was not.
        let mut refusals = Vec::new();
        for (known, words) in commands {
            let words = match known {
                Known::Keys(_) => Ok(words),
                Known::Own(_) => self.pack(name, words),
            };
            refusals.push(words.as_ref().err().cloned());
            sent.extend(words);
        }
        let mut replies = Vec::new().into_iter();
        if !sent.is_empty() {
            replies = self.execute(self.key(name), sent).await?.into_iter();
        }
        let mut reply = || replies.next().unwrap_or_else(unexpected);
        Ok(refusals.into_iter().map(|refusal| refusal.unwrap_or_else(&mut reply)).collect())
    }

    /// Returns the command for the coordinator. [`coordinate`] reads it.
    fn pack(&self, key: &Bytes, mut words: Words) -> Result<Words, Reply> {
        let Command::Run(run) = parse(&words)? else { return Err(unexpected()) };
        let script = library::resolve(&mut *lock(&self.front.scripts), &run, LIMITS)?;
        words[1] = script.source().clone();
        let context = [script.digest().clone(), self.rights(), Bytes::new()];
        Ok(commands::script(key, false, context.into_iter().chain(words)))
    }

    fn run_here(&self, words: &[Bytes]) -> Result<Reply, Reply> {
        let scripts = &self.front.scripts;
        match parse(words)? {
            Command::Manage(command) => Ok(library::manage(&mut *lock(scripts), command, LIMITS)),
            Command::Run(run @ Run { keys: [], .. }) => {
                let script = library::resolve(&mut *lock(scripts), &run, LIMITS)?;
                let mut scope = Scope { key: None };
                guard::run(&script, &run, &self.rights(), LIMITS, &mut scope)
            }
            Command::Run(_) => Err(needs_leader("This script declares several keys")),
        }
    }
}

/// Runs a script at the coordinator of its key. The words are its digest, the rights of its user,
/// a word that is not used, and the client's command with the source in it.
fn coordinate(words: &[Bytes], host: &mut Host<'_, '_>) -> Result<Reply, Reply> {
    let [digest, rights, _, command @ ..] = words else { return Err(unexpected()) };
    let (Command::Run(run), Some(key)) = (parse(command)?, only_key(command)) else {
        return Err(unexpected());
    };
    let script = Script::new(digest.clone(), run.script.clone())?;
    let limits = Limits { time: host.time_limit(), ..LIMITS };
    guard::run(&script, &run, rights, limits, &mut Scope { key: Some((key, host)) })
}

impl Target for Scope<'_, '_, '_> {
    fn is_consistent(&self) -> bool {
        false
    }

    fn execute(&mut self, known: Known, words: Words) -> Result<Reply, Reply> {
        match (known, &words[1..], &mut self.key) {
            (Known::Own("ping"), [], _) => Ok(Reply::Status("PONG".into())),
            (Known::Own("ping" | "echo"), [text], _) => Ok(Reply::Bulk(text.clone())),
            (Known::Own("ping"), ..) => Ok(arity_error("ping")),
            (Known::Keys(command), ..) if command.access != Access::Read => {
                Err(Hazard::Script.error())
            }
            (Known::Keys(command), _, Some((key, host)))
                if command.only_key(&words) == Some(key) =>
            {
                host.call(&words)
            }
            _ => Err(needs_leader(&format!(
                "This script calls {} on something else than the one key that it declares",
                quote(&words[0]).to_uppercase()
            ))),
        }
    }

    fn refusal(&self) -> Option<Reply> {
        None
    }

    fn allow_growth(&mut self) {}
}

impl Library for Tree<Bytes, Bytes> {
    fn scripts(&self) -> &Tree<Bytes, Bytes> {
        self
    }

    fn keep(&mut self, name: Bytes, source: Bytes) {
        self.insert(name, source);
    }

    fn forget(&mut self, name: Bytes) {
        self.remove(&name);
    }

    fn forget_all(&mut self) {
        *self = Tree::default();
    }
}

fn needs_leader(what: &str) -> Reply {
    error(format_args!(
        "{what}. Without a leader, a script can read only one key. A cluster that was founded \
         without --leaderless runs scripts on any keys."
    ))
}
