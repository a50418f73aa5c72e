//! The errors of the cluster, and what each promises about the effect of its command.

use alloc::format;
use alloc::string::String;

use dynamo_types::Reply;
use dynamo_types::commands::MAX_KEY_BYTES;

use crate::request::Failure;

/// The most that one command or transaction collects from several keys: eight of the largest ones.
pub const MAX_REPLY_BYTES: usize = 256 << 20;

/// Returns the error for a command that collects more than [`MAX_REPLY_BYTES`].
pub fn reply_too_large() -> Reply {
    too_large(format!("A command reads at most {} MiB. Ask for less.", MAX_REPLY_BYTES >> 20))
}

/// Returns the error for a limit that is exceeded.
pub fn too_large(why: String) -> Reply {
    Reply::Error(format!("TOOLARGE {why}"))
}

/// Returns the reply of a command whose earlier steps have written. An error must not promise that
/// nothing has changed.
pub fn after_writes(reply: Reply) -> Reply {
    match is_refusal(&reply) {
        true => Reply::Error(format!("UNKNOWN Keys may have changed before this step: {reply}")),
        false => reply,
    }
}

/// Returns the error of a request that can have changed nothing, whether or not it has run.
pub(super) fn without_effect(error: Reply) -> Reply {
    match error {
        Reply::Error(text) if text.starts_with("UNKNOWN") => Reply::Error(
            "TRYAGAIN Too few nodes have answered. Nothing has changed. Try again, or use another \
             node."
                .into(),
        ),
        other => other,
    }
}

/// Returns whether a reply is an error of the cluster that has had no effect.
pub fn is_refusal(reply: &Reply) -> bool {
    let codes = ["NOREPLICAS", "TRYAGAIN", "OOM", "NOTLINEARIZABLE"];
    matches!(reply, Reply::Error(text) if codes.iter().any(|code| text.starts_with(code)))
}

/// Returns the error for a request that has failed.
pub fn explain(failure: Failure) -> Reply {
    let text = match failure {
        Failure::Unavailable => {
            "NOREPLICAS Too few nodes answer, or too few that can know this key. Nothing has \
             changed. Try again, use another node, or lower R and W with DYNAMO.CONSISTENCY."
        }
        Failure::Behind => {
            "TRYAGAIN No reachable node has all that this session or context has seen. Try again \
             later, or switch the guarantees off with DYNAMO.SESSION."
        }
        Failure::Unknown => {
            "UNKNOWN Too few nodes have acknowledged the write, which may still take effect. Read \
             the key before you retry it."
        }
        Failure::Full => {
            "OOM A node holds as much as --max-data-bytes allows. Delete keys, or add a node."
        }
        Failure::TooLarge => {
            let limit = MAX_KEY_BYTES >> 20;
            return too_large(format!(
                "A string with its siblings holds at most {limit} MiB. So does one write, with a \
                 marker for each removal while a node is down."
            ));
        }
        Failure::NotLinearizable => {
            "NOTLINEARIZABLE Only reads and SET without options can be linearizable. Send \
             DYNAMO.CONSISTENCY STRICT first."
        }
        Failure::WrongType => return dynamo_types::commands::type_error(),
        Failure::Incomplete => {
            "TRYAGAIN No reachable node has all keys of a partition yet. Try again later."
        }
    };
    Reply::Error(text.into())
}
