//! Reads the call of a story. A story finds its request by editing the displayed parts of an
//! example, so the other parts must follow from those.

use bytes::Bytes;
use dynamo_types::commands;
use model::NodeId;
use serde::de::{Deserialize, Deserializer, Error};

use crate::key::Key;
use crate::node::{Call, Settings};
use crate::request::Request;

/// Returns the call that invites a simulated node.
pub(super) fn invitation(node: NodeId) -> Call {
    Call::Invite(format!("http://{node}"), node)
}

/// Reads a call, and refuses one that a node would not execute as it is displayed.
pub(super) fn call<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Call, D::Error> {
    match Call::deserialize(deserializer)? {
        Call::Invite(_, node) => Ok(invitation(node)),
        Call::Execute(mut request) => {
            complete(&mut request).map_err(D::Error::custom)?;
            Ok(Call::Execute(request))
        }
        other => Ok(other),
    }
}

fn complete(request: &mut Request) -> Result<(), &'static str> {
    let sizes = 1..=Settings::default().description.replicas;
    if !sizes.contains(&request.consistency.read) || !sizes.contains(&request.consistency.write) {
        return Err("R and W are from 1 to N");
    }
    let words = match request.action.commands() {
        [] => return Ok(()),
        [words] if words.len() > 1 && !words.iter().any(Bytes::is_empty) => words,
        _ => return Err("a request has one command with a key, and no empty word"),
    };
    let command = commands::find(&words[0]).filter(|it| it.timeout.is_none());
    let command = command.ok_or("the command is unknown, or blocks")?;
    let name = command.only_key(words).ok_or("a request has one key")?;
    request.key = Key::new(request.key.database, name.clone());
    Ok(())
}
