//! Answers `members`, and the nodes that join, at the port for peers.

use dynamo::node::{Call, Reply};
use dynamo::roster::{self, Stage};
use model::{Fingerprint, NodeId};
use node::{Config, Handle};
use replica::Member;
use replica::joiner::{Inquiry, Listing, MemberCall, Response};

use crate::disk::RingNode;

/// The numbers of nodes that join. Each follows from its address, so two nodes that join at once
/// through different members get the same one only once in 9,000 times.
const NUMBERS: std::ops::Range<u64> = 1_000..10_000;

/// Returns the answer to a question.
pub async fn answer(question: &[u8], config: &Config, node: &Handle<RingNode>) -> Vec<u8> {
    let response = respond(question, config, node).await.unwrap_or_else(Response::Failed);
    serde_json::to_vec(&response).expect("A response is valid JSON.")
}

async fn respond(
    question: &[u8],
    config: &Config,
    node: &Handle<RingNode>,
) -> Result<Response, String> {
    let (cluster, invalid) =
        (config.cluster, |it| format!("it does not understand the question: {it}"));
    let call = match serde_json::from_slice(question).map_err(invalid)? {
        Inquiry::Identity => {
            return Ok(Response::Identity { cluster, node: config.me, applied: 0 });
        }
        Inquiry::Roster => return Err("Dynamo has no log of changes of its members".into()),
        Inquiry::Call { cluster: Some(meant), .. } if meant != cluster => {
            return Err("it belongs to another cluster".into());
        }
        Inquiry::Call { call, .. } => translate(call)?,
    };
    let Reply::Members(result) =
        node.call(call, question.len()).await.map_err(|it| it.to_string())?
    else {
        return Err("its disk does not respond".into());
    };
    let (roster, changed) = result?;
    let members = roster.members().map(|(number, member)| (number, listed(member))).collect();
    Ok(Response::Members(Listing { cluster, members, changed }))
}

fn translate(call: MemberCall) -> Result<Call, String> {
    match call {
        MemberCall::List => Ok(Call::Members),
        MemberCall::Remove(node) => Ok(Call::Remove(node)),
        MemberCall::Add(Member { is_learner: false, mut peers, .. }) => {
            let url = peers
                .pop()
                .filter(|url| url.parse::<node::Url>().is_ok_and(|it| it.address().is_some()));
            let url = url.ok_or("a new member needs a URL like http://host:6380")?;
            let number = NUMBERS.start + Fingerprint::of(&url) % (NUMBERS.end - NUMBERS.start);
            Ok(Call::Invite(url, NodeId(number as u16)))
        }
        MemberCall::Add(_) | MemberCall::Promote(_) => {
            Err("Dynamo has no votes, and so no learners: every node joins as a full member".into())
        }
    }
}

/// Returns a member as the platform lists it. One without a name has not started.
fn listed(roster::Member { stage, description, .. }: &roster::Member) -> Member {
    let has_started = *stage > Stage::Invited;
    Member {
        name: if has_started { description.name.clone() } else { String::new() },
        peers: vec![description.peers.clone()],
        clients: Vec::from_iter(has_started.then(|| description.clients.clone())),
        is_learner: false,
    }
}
