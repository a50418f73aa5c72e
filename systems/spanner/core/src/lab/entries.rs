//! Checks each entry that a leader appends, by applying it to a copy of the state.

use std::collections::BTreeMap;

use groups::{Group, Machine};
use model::Moment;
use spanner_keys::{Lock, Span, Timestamp};

use super::audit::{Audit, Verdict, require};
use crate::leader::Leader;
use crate::names::CommitId;
use crate::range::{Preparation, Prepared, RangeCommand, Target, Writes};
use crate::spans::Keys;
use crate::{Node, Range, RangeId};

/// Returns what is wrong with the entries that a leader has not applied yet.
pub(super) fn check(
    node: &Node,
    audit: &Audit,
    group: &Group<Range>,
    now: Moment,
) -> Result<(), String> {
    let served = audit.last_read(group);
    let mut state = group.machine().clone();
    for command in group.logged_commands().skip(group.applied_commands().count()) {
        let old = state.clone();
        let (_, right) = state.apply(command, &node.local.mutant);
        let mut heirs = right.iter().map(|(_, right)| right).chain([&state]);
        check_command(node, &old, command, served, now)
            .and_then(|()| Ok(check_poll(audit, &old, command)?))
            .and_then(|()| heirs.try_for_each(|new| check_step(&old, command, new)))
            .map_err(|why| format!("{} appends `{command}`, but {why}.", node.local.me))?;
    }
    Ok(())
}

/// Returns the latest horizon in the entries that a node's leaders have appended or deferred.
pub(super) fn horizons(node: &Node) -> BTreeMap<RangeId, Timestamp> {
    let latest = |(id, leader): (&RangeId, &Leader)| {
        let group = node.groups.get(*id).expect("A leader has a replica.");
        let commands = group.logged_commands().chain(&leader.backlog);
        let horizons = commands.filter_map(|command| match command {
            RangeCommand::Collect(horizon, _) => Some(*horizon),
            _ => None,
        });
        (*id, horizons.fold(group.machine().head.horizon, Ord::max))
    };
    node.leaders.iter().map(latest).collect()
}

/// Checks that a tick has raised no horizon beyond a time that the node's own clients hold.
pub(super) fn check_hold(node: &Node, before: &BTreeMap<RangeId, Timestamp>) -> Result<(), String> {
    let Some(hold) = node.gateway.hold() else { return Ok(()) };
    for (id, horizon) in horizons(node) {
        if before.get(&id).is_some_and(|earlier| horizon > hold.max(*earlier)) {
            return Err(format!("{id} collects the time {}, which a client reads.", hold.0));
        }
    }
    Ok(())
}

/// Checks the state after a command, or one half of it.
pub(super) fn check_step(old: &Range, command: &RangeCommand, new: &Range) -> Result<(), String> {
    if let Some(what) = forgotten(old, new) {
        return Err(format!("the range loses {what}"));
    }
    let keeps_decisions = old.head.outcomes.decisions.keys().all(|commit| {
        new.head.outcomes.decisions.contains_key(commit)
            || matches!(command, RangeCommand::Forget(commits) if commits.contains(commit))
    });
    require(keeps_decisions, "the range loses a decision")?;
    let keeps_polls = old.votes.iter().all(|(commit, vote)| {
        let is_polling = new.votes.get(commit).is_some_and(|it| it.is_polling);
        let ends = matches!(command, RangeCommand::Resolve { commit: it, .. } if it == commit);
        is_polling || ends || !vote.is_polling || !new.span().contains(&vote.key)
    });
    require(keeps_polls, "only the votes may decide")?;
    let is_resized = old.span() != new.span();
    require(!is_resized || new.head.generation > old.head.generation, "the routes have no order")?;
    Ok(check_shape(new)?)
}

/// Returns what a later state of some keys lacks, although an earlier one has promised it.
pub(super) fn forgotten(old: &Range, new: &Range) -> Option<&'static str> {
    let shared = old.span().intersect(new.span())?;
    let fence =
        |it: &Range| it.fence(Timestamp(0), Timestamp(u64::MAX), |span| span.overlaps(&shared));
    let is_open = |commit: &CommitId| new.head.outcomes.get(*commit).is_none();
    let mut prepared = old
        .prepared
        .iter()
        .filter(|(_, it)| it.locks.iter().any(|(target, _)| target.overlaps(&shared)));
    let mut clears =
        old.head.clears.iter().filter(|it| it.at > new.head.horizon && it.span.overlaps(&shared));
    if new.head.closed < old.head.closed {
        Some("the safe time")
    } else if new.head.horizon < old.head.horizon {
        Some("the horizon")
    } else if new.head.changed < old.head.changed {
        Some("the time of a change")
    } else if fence(new) < fence(old) {
        Some("a fence")
    } else if clears.any(|clear| new.head.clears.iter().all(|it| it.at != clear.at)) {
        Some("a clear")
    } else if old.head.outcomes.recent.keys().any(is_open) {
        Some("an outcome")
    } else if prepared.any(|(commit, _)| is_open(commit) && !new.prepared.contains_key(commit)) {
        Some("a prepared transaction")
    } else {
        None
    }
}

/// Checks that a command may follow a state.
fn check_command(
    node: &Node,
    range: &Range,
    command: &RangeCommand,
    served: Timestamp,
    now: Moment,
) -> Result<(), String> {
    let head = &range.head;
    require(!head.is_frozen, "the range has ended")?;
    let verdict = match command {
        RangeCommand::Prepare(Preparation { at, .. })
        | RangeCommand::Stage(Preparation { at, .. })
        | RangeCommand::Vote(Preparation { at, .. }, _)
        | RangeCommand::Commit { at, .. } => require(*at > head.closed, "that time is closed"),
        RangeCommand::Resolve { commit, at: Some(at), .. }
        | RangeCommand::Unstage { commit, at, .. } => {
            let prepared = range.prepared.get(commit);
            let is_early = prepared.is_some_and(|it| *at < it.at && !it.pieces.is_empty());
            require(!is_early, "it was prepared later")
        }
        RangeCommand::Abort(commit) if range.votes.contains_key(commit) => {
            let is_coordinator = head.span.contains(&range.prepared[commit].anchor);
            require(is_coordinator, "the gateway may count its vote")
        }
        RangeCommand::Freeze(closed)
        | RangeCommand::Abdicate(closed, _)
        | RangeCommand::Split { closed, .. } => {
            require(*closed >= served, "the next leader may write at a time that was read")
        }
        RangeCommand::Collect(horizon, _) => {
            // A leader without the time estimates the age of versions.
            let least_age = node.local.settings.retention.as_micros() as u64 / 4 * 3;
            let is_old = node.time.now(now).is_none_or(|it| horizon.0 + least_age <= it.latest);
            require(is_old, "clients may still read that time")
        }
        _ => Ok(()),
    };
    Ok(verdict?)
}

/// Checks that a coordinator ends its open vote with a commit only if it knows of all others.
fn check_poll(audit: &Audit, range: &Range, command: &RangeCommand) -> Verdict {
    let RangeCommand::Resolve { commit, at: Some(at), .. } = *command else { return Ok(()) };
    let Some(vote) = range.coordinator_vote(commit) else { return Ok(()) };
    require(at >= range.prepared[&commit].at, "its own vote is later")?;
    require(audit.knows_commit(commit, at, vote), "another vote may be later, or missing")
}

/// Checks that the parts of a state fit together.
fn check_shape(range: &Range) -> Verdict {
    let head = &range.head;
    let mut marks = head.clears.iter().chain(&head.fences);
    let is_own = |span: &Span, at: Timestamp| head.span.covers(span) && at <= head.closed;
    require(marks.all(|it| is_own(&it.span, it.at)), "a mark is outside the range")?;
    require(head.horizon <= head.closed, "a write may still come before the horizon")?;
    require(range.votes.values().all(|it| head.span.contains(&it.key)), "a vote is misplaced")?;
    let mut commits = range.votes.keys().chain(range.staged.keys());
    require(commits.all(|it| range.prepared.contains_key(it)), "a vote or staged write is left")?;
    require(!head.is_frozen || range.prepared.is_empty(), "a merge would lose a transaction")?;
    let mut bytes: u64 = range.trees().map(|(_, tree)| tree.size()).sum();
    for prepared in range.prepared.values() {
        for piece in &prepared.pieces {
            let is_inside = piece.hull().is_none_or(|hull| is_own(&hull, prepared.at));
            require(is_inside, "a prepared write is outside the range")?;
            require(has_locks(prepared, piece), "the next leader would not lock a write")?;
            bytes += piece.weight() as u64;
        }
    }
    require(bytes == range.bytes(), "the size of the range is wrong")
}

fn has_locks(prepared: &Prepared, piece: &Writes) -> bool {
    let exclusive = prepared.locks.iter().filter(|(_, mode)| *mode == Lock::Exclusive);
    let locks = Vec::from_iter(exclusive.map(|(target, _)| target.to_span()));
    let keys = piece.changes.keys().into_iter().map(|key| Target::Key(key).to_span());
    let mut spans = keys.chain(piece.clears.iter().chain(&piece.fences).cloned());
    spans.all(|span| locks.iter().any(|lock| lock.covers(&span)))
}
