//! An engine with three scripts. Like a real one, it is not deterministic: its coin, its speed and
//! the scripts that it stops halfway differ from node to node.
//!
//! - `toss FROM TO VALUE` appends `VALUE` to `FROM`, and pushes a coin to the list `TO`. It replies
//!   with the old `FROM` and the coin.
//! - `unlock KEY VALUE` deletes `KEY` if it has `VALUE`, and replies whether it has done so.
//! - `calls COMMAND ; COMMAND ...` runs these commands, and replies with their replies.

use std::time::Duration;

use bytes::Bytes;
use dynamo_types::Reply;
use model::{Fingerprint, NodeId, Random};

use crate::{Ending, Engine, Host};

/// The sides of the coin.
pub const COIN: [&str; 2] = ["heads", "tails"];

/// The time of a slow script. It ends a rehearsal, and so may cut a pipeline.
const SLOW: Duration = Duration::from_millis(50);

/// Returns the engine of a node.
pub fn of(node: NodeId) -> Engine {
    let engines = [Engine(run::<0>), Engine(run::<1>), Engine(run::<2>)];
    engines[node.index() % engines.len()]
}

/// Returns whether a command with this name is a script.
pub fn is_script(name: &str) -> bool {
    matches!(name, "toss" | "unlock" | "calls")
}

/// Returns the commands of the script `calls`, if the words are that.
pub fn calls(words: &[Bytes]) -> Option<impl Iterator<Item = &[Bytes]>> {
    let (name, rest) = words.split_first()?;
    (name == "calls").then(|| rest.split(|word| word == ";"))
}

fn run<const VARIANT: u8>(words: &[Bytes], _: &Bytes, host: &mut Host<'_>) -> Ending {
    let mut random = Random::new(Fingerprint::of(&(VARIANT, words)));
    let duration = if random.chance(1, 4) { SLOW } else { Duration::ZERO };
    let result = match words {
        [name, from, to, value] if name == "toss" => toss([from, to, value], host, &mut random),
        [name, key, value] if name == "unlock" => Ok(unlock(key, value, host)),
        _ if let Some(commands) = calls(words) => {
            Ok(Reply::Array(commands.map(|words| host.call(words.into())).collect()))
        }
        _ => Ok(Reply::Error("NOSCRIPT The scripts are toss, unlock and calls.".into())),
    };
    Ending::new(result, duration)
}

fn toss(
    [from, to, value]: [&Bytes; 3],
    host: &mut Host<'_>,
    random: &mut Random,
) -> Result<Reply, Reply> {
    let old = host.call(vec!["get".into(), from.clone()]);
    let length = host.call(vec!["append".into(), from.clone(), value.clone()]);
    if length.is_error() && host.refusal().is_some() {
        return Ok(length);
    }
    if random.chance(1, 5) {
        return Err(Reply::Error("BUSY The script was stopped.".into()));
    }
    let side = Bytes::from(COIN[random.below(COIN.len() as u64) as usize]);
    host.call(vec!["rpush".into(), to.clone(), side.clone()]);
    // Stored scripts are a part of the state, too.
    let choice = random.below(8);
    match choice {
        0 => host.forget_script(side.clone()),
        1 => host.forget_scripts(),
        _ => host.keep_script(side.clone(), value.clone()),
    }
    if host.scripts().get(&side).is_some() != (choice > 1) {
        return Ok(Reply::Error("WRONG The stored scripts have not changed.".into()));
    }
    Ok(Reply::Array(vec![old, Reply::Bulk(side)]))
}

fn unlock(key: &Bytes, value: &Bytes, host: &mut Host<'_>) -> Reply {
    if host.call(vec!["get".into(), key.clone()]) == Reply::Bulk(value.clone()) {
        host.call(vec!["del".into(), key.clone()])
    } else {
        Reply::Integer(0)
    }
}
