//! Checks and runs the commands of a script, in both modes.

use bytes::Bytes;
use dynamo_consistent::{has_command, is_read};
use dynamo_scripts::{Host, Limits, Script};
use dynamo_types::Reply;
use dynamo_types::commands::{Access, error};

use super::syntax::Run;
use crate::redis::acl::scripts::Permit;
use crate::redis::caller::{MAX_NAME_BYTES, name_too_long};
use crate::redis::decoder::Words;
use crate::redis::monitoring::info;
use crate::redis::server;
use crate::redis::table::{Known, look_up};

/// The blocking commands that a script may call. They reply at once.
const ALLOWED_BLOCKING: [&str; 2] = ["blmpop", "bzmpop"];

const NOT_ALLOWED: &str = "This Redis command is not allowed from script";

/// The keys on which a script runs.
pub trait Target {
    /// Whether they are those of the consistent mode.
    fn is_consistent(&self) -> bool;

    /// Executes a command. With `Err`, the script is stopped and has no effect.
    fn execute(&mut self, known: Known, words: Words) -> Result<Reply, Reply>;

    /// Returns the error for commands that add data, if there is no room.
    fn refusal(&self) -> Option<Reply>;

    /// Lets the script add data although there is no room.
    fn allow_growth(&mut self);
}

/// Stands between a script and its keys.
struct Guard<'a> {
    target: &'a mut dyn Target,
    is_read_only: bool,
    permit: Permit,
}

/// Runs a script. With `Err` it was stopped, and its writes must be dropped.
pub fn run(
    script: &Script,
    run: &Run<'_>,
    rights: &Bytes,
    limits: Limits,
    target: &mut dyn Target,
) -> Result<Reply, Reply> {
    let mut is_read_only = run.is_read_only;
    if let Some(flags) = script.flags() {
        if is_read_only && !flags.no_writes {
            return Ok(error("Can not execute a script with write flag using *_ro command."));
        }
        is_read_only = flags.no_writes;
        if flags.allow_oom || flags.no_writes {
            target.allow_growth();
        } else if let Some(refusal) = target.refusal() {
            return Ok(refusal);
        }
    }
    let mut guard = Guard { target, is_read_only, permit: Permit::decode(rights) };
    dynamo_scripts::run(script, run.keys, run.arguments, limits, &mut guard)
}

impl Host for Guard<'_> {
    fn call(&mut self, words: Words) -> Result<Reply, Reply> {
        match self.check(&words) {
            Ok(Known::Own("info")) => {
                Ok(info::for_script(self.target.is_consistent(), &words[1..]))
            }
            // The log has one millisecond for many scripts, which may name things by their time.
            Ok(Known::Own("time")) => Ok(server::time()),
            Ok(known) => self.target.execute(known, words),
            Err(error) => Ok(error),
        }
    }

    fn permits(&self, words: &[Bytes]) -> Option<bool> {
        look_up(words, self.target.is_consistent()).ok().map(|_| self.permit.check(words).is_ok())
    }
}

impl Guard<'_> {
    /// Returns the command that these words name, if the script may call it.
    fn check(&self, words: &[Bytes]) -> Result<Known, Reply> {
        let known = look_up(words, self.target.is_consistent()).map_err(reword)?;
        let writes = match known {
            Known::Keys(command) => {
                if command.blocks_for(words).is_some() && !ALLOWED_BLOCKING.contains(&command.name)
                {
                    return Err(refuse_blocking(command.name));
                }
                if command.keys_of(words).any(|name| name.len() > MAX_NAME_BYTES) {
                    return Err(name_too_long());
                }
                command.access != Access::Read
            }
            Known::Own("info") => false,
            Known::Own(name) if has_command(name) => !is_read(words),
            Known::Own(_) => return Err(error(NOT_ALLOWED)),
        };
        self.permit.check(words)?;
        if writes && self.is_read_only {
            return Err(error("Write commands are not allowed from read-only scripts."));
        }
        Ok(known)
    }
}

/// Returns the error that a script gets where a client would get another one.
fn reword(reply: Reply) -> Reply {
    let text = reply.to_string();
    if text.starts_with("ERR unknown command") {
        error("Unknown Redis command called from script")
    } else if text.starts_with("ERR wrong number of arguments") {
        error("Wrong number of args calling Redis command from script")
    } else {
        error(format_args!("{NOT_ALLOWED}. {}", text.trim_start_matches("ERR ")))
    }
}

fn refuse_blocking(name: &str) -> Reply {
    match name {
        "xread" | "xreadgroup" => {
            error(format_args!("{name} command is not allowed with BLOCK option from scripts"))
        }
        _ => error(NOT_ALLOWED),
    }
}
