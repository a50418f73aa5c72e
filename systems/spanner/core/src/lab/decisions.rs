//! A commit that anybody knows of must survive the loss of its gateway and of all leaders.
//!
//! A forgotten decision does harm only if a participant then asks for it. This invariant asks at
//! once, in the states that are certainly the latest of their keys.

use spanner_keys::Timestamp;

use super::disk::Drive;
use super::invariants::{leaders, nodes};
use super::server::Server;
use crate::names::CommitId;
use crate::spans::Keys;
use crate::{Node, Range, RangeId};

/// Checks that every inquiry and every poll would find the known commits.
pub(super) fn commits_are_kept(servers: &[&Server]) -> Result<(), String> {
    let states = current_states(servers);
    let state_of = |key: &[u8]| states.iter().map(|it| it.1).find(|it| it.span().contains(key));
    let has_decision = |range: &Range, commit| range.head.outcomes.decisions.contains_key(&commit);
    for &(id, range, drive) in &states {
        for (&commit, prepared) in &range.prepared {
            let Some(at) = committed_at(servers, commit) else { continue };
            let is_open =
                |it: &Range| it.votes.get(&commit).is_some_and(|it| it.key == prepared.anchor);
            let changes = drive.prepared_changes(range, commit);
            // A repeated piece may be applied already.
            let mut values = changes.iter().filter(|it| it.value.is_some());
            if values.any(|it| drive.written_at(range, &it.key) != Some(at)) {
                if at < prepared.at {
                    return Err(format!("{id} has prepared {commit} after its timestamp."));
                }
                if state_of(&prepared.anchor)
                    .is_some_and(|it| !is_open(it) && !has_decision(it, commit))
                {
                    return Err(format!("{id} needs the decision of {commit}, which is gone."));
                }
            }
            if !is_open(range) {
                continue;
            }
            for span in
                range.votes[&commit].spans.iter().filter(|it| !it.contains(&prepared.anchor))
            {
                let has_voted =
                    |it: &Range| it.votes.get(&commit).is_some_and(|it| it.key == span.start);
                if state_of(&span.start)
                    .is_some_and(|it| !has_voted(it) && !has_decision(it, commit))
                {
                    return Err(format!("A poll by {id} could miss a vote of {commit}."));
                }
            }
        }
    }
    Ok(())
}

/// Returns the timestamp of a commit that a node has announced or applied.
fn committed_at(servers: &[&Server], commit: CommitId) -> Option<Timestamp> {
    let announced = servers.iter().find_map(|it| it.audit.announced.get(&commit).copied());
    let mut replicas = nodes(servers).flat_map(Node::replicas);
    announced.or_else(|| replicas.find_map(|(_, _, it)| it.head.outcomes.recorded(commit)?))
}

/// Returns the states of the leaders that have applied their whole logs, and have no successors.
fn current_states<'a>(servers: &[&'a Server]) -> Vec<(RangeId, &'a Range, &'a Drive)> {
    let groups = Vec::from_iter(nodes(servers).flat_map(|node| node.groups.from(RangeId(0))));
    let mut states = Vec::new();
    for &server in servers {
        for (id, (generation, term), _, range) in leaders(&[server]) {
            let own = server.node.as_ref().and_then(|node| node.groups.get(id));
            let is_behind = own.is_none_or(|it| it.applied() < it.last().1);
            let has_successor = groups.iter().any(|(other, group)| {
                let head = &group.machine().head;
                (*other == id && group.last().0 > term)
                    || (head.generation > generation && head.span.overlaps(range.span()))
            });
            if !is_behind && !has_successor && !range.head.is_frozen {
                states.push((id, range, &server.drive));
            }
        }
    }
    states
}
