//! The properties of the nodes that the simulator verifies beside the responses.

use std::collections::BTreeMap;

use lsm::tree::FileId;
use model::{Epoch, Event, Invariant, Mark, NodeId, Protocol};
use spanner_keys::{Refusal, Span};

use super::disk::{Drive, are_equal};
use super::interface::{Action, Message, Request};
use super::server::Server;
use crate::message::{RangeRequest, Step};
use crate::work::Job;
use crate::{Counts, Member, Mutant, Node, Range, RangeId};

impl Protocol for Server {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = super::invariants::ALL;

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a range splits", seen: |_, it| has_split(it) },
        Mark { name: "two ranges merge", seen: |_, it| has(it, |counts| counts.merges) },
        Mark { name: "a replica moves", seen: |_, it| has(it, |counts| counts.moves) },
        Mark { name: "a transaction is wounded", seen: |_, it| has(it, |counts| counts.wounds) },
        Mark {
            name: "a deadlock gets a victim",
            seen: |event, _| {
                let Event::Message(_, Message::Node(.., message)) = event else { return false };
                matches!(message, crate::Message::Interrupt(_, Refusal::Deadlock))
            },
        },
        Mark {
            name: "an answer confirms the locks in another range",
            seen: |event, _| {
                let Event::Message(_, Message::Node(.., message)) = event else { return false };
                matches!(message, crate::Message::ConfirmedAnswer(_, _, all) if !all.is_empty())
            },
        },
        Mark {
            name: "a gateway reads its own replica",
            seen: |_, it| has(it, |counts| counts.local_reads),
        },
        Mark {
            name: "a node restarts with a prepared transaction",
            seen: |event, it| restarts(event, it, |_, it| !it.prepared.is_empty()),
        },
        Mark {
            name: "a node restarts with a decision that participants may lack",
            seen: |event, it| restarts(event, it, |_, it| !it.head.outcomes.decisions.is_empty()),
        },
        Mark {
            name: "a node restarts inside a split",
            seen: |event, it| restarts(event, it, |slot, it| slot == 1 && it.head.generation > 0),
        },
        Mark {
            name: "a node restarts inside a merge",
            seen: |event, it| restarts(event, it, |_, it| it.head.is_frozen),
        },
        Mark {
            name: "a node restarts inside a collection",
            seen: |event, it| restarts(event, it, |_, it| it.head.sweep.is_some()),
        },
        Mark {
            name: "a node restarts inside the transfer of a state",
            seen: |event, it| {
                matches!(event, Event::Start) && it.node.iter().any(|it| it.groups.is_receiving())
            },
        },
        Mark {
            name: "the operator removes a dead member",
            seen: |event, it| match event {
                Event::Request(Request { action: Action::Remove(member), .. }) => {
                    it.running().is_some_and(|node| {
                        node.groups.silence(*member).is_some() && !node.groups.is_live(*member)
                    })
                }
                _ => false,
            },
        },
        Mark {
            name: "a split divides a prepared transaction",
            seen: |event, it| {
                let mut replicas = it.node.iter().flat_map(Node::replicas);
                matches!(event, Event::Message(_, message) if !Server::is_periodic(message))
                    && replicas.any(|(_, slot, range)| slot == 1 && !range.prepared.is_empty())
            },
        },
        Mark {
            name: "a coordinator gets the last of several pieces",
            seen: |event, it| {
                gets(event, it, |request, _| match request {
                    RangeRequest::Piece(piece) => {
                        matches!(&piece.step, Step::Commit(_, others) if !others.is_empty())
                    }
                    _ => false,
                })
            },
        },
        Mark {
            name: "a participant learns of a commit",
            seen: |event, it| {
                gets(event, it, |request, _| {
                    matches!(request, RangeRequest::Resolve(_, _, Some(_)))
                })
            },
        },
        Mark {
            name: "a coordinator is asked for an outcome",
            seen: |event, it| {
                gets(event, it, |request, _| matches!(request, RangeRequest::Inquire(..)))
            },
        },
        Mark {
            name: "a participant is polled for its vote",
            seen: |event, it| {
                gets(event, it, |request, _| matches!(request, RangeRequest::Poll(..)))
            },
        },
        Mark {
            name: "a leader with inherited locks gets a request",
            seen: |event, it| gets(event, it, |_, range| !range.head.inherited.is_empty()),
        },
        Mark {
            name: "a frozen range gets a request",
            seen: |event, it| gets(event, it, |_, range| range.head.is_frozen),
        },
        Mark {
            name: "a range is offered its neighbour",
            seen: |event, it| {
                gets(event, it, |request, _| matches!(request, RangeRequest::Absorb(..)))
            },
        },
        Mark { name: "a read waits for a file", seen: |_, it| has(it, |it| it.fetched_blocks) },
        Mark {
            name: "a range splits while a file is read",
            seen: |_, it| has_split(it) && it.drive.has_job(is_read),
        },
        Mark {
            name: "a range splits while a file is removed",
            seen: |_, it| has_split(it) && it.drive.has_job(|job| matches!(job, Job::Remove(_))),
        },
        Mark {
            name: "a node begins to remove a file",
            seen: |event, _| {
                matches!(event, Event::Message(_, Message::Node(.., crate::Message::Unlinked(_))))
            },
        },
        Mark {
            name: "a node restarts with a file that no replica needs",
            seen: |event, it| matches!(event, Event::Start) && unused_file(it).is_some(),
        },
        Mark { name: "writes wait for a flush", seen: |_, it| it.flushed.stalls > 0 },
        Mark {
            name: "a node restarts inside a flush",
            seen: |event, it| restarts(event, it, |_, it| it.versions.sealed().is_some()),
        },
        Mark {
            name: "a node restarts with staged writes",
            seen: |event, it| restarts(event, it, |_, it| !it.staged.is_empty()),
        },
        Mark {
            name: "a participant with staged writes in a file learns of a commit",
            seen: |event, it| {
                gets(event, it, |request, range| {
                    let RangeRequest::Resolve(commit, Some(_), _) = request else { return false };
                    range.staged.get(commit).is_some_and(|it| !it.tree.is_only_memtable())
                })
            },
        },
        Mark {
            name: "a member that has joined commits",
            seen: |_, it| it.joined.is_some() && has(it, |counts| counts.commits),
        },
    ];

    fn is_periodic(message: &Message) -> bool {
        match message {
            Message::Node(_, _, message) => message.is_periodic(),
            Message::Timed(_) => true,
            Message::Refused(..) | Message::Synced(_) | Message::Stopped(_) => false,
        }
    }

    /// Without requests, every key has one range, and every range has its number of equal replicas.
    /// No call, lock, prepared transaction, decision, unused file or belief in a former leader is
    /// left.
    fn check_at_rest(servers: &[&Self]) -> Result<(), String> {
        let nodes = Vec::from_iter(servers.iter().filter_map(|server| server.running()));
        Member::check_at_rest(&Vec::from_iter(nodes.iter().map(|node| &node.member)))?;
        let mut ranges = BTreeMap::<RangeId, (&Range, &Drive, Vec<NodeId>)>::new();
        for server in servers {
            let Some(node) = server.running() else { continue };
            let me = node.member.id();
            if !node.is_idle() || node.gateway.has_transactions() {
                return Err(format!("{me} still has a call, a lock or a prepared transaction."));
            }
            if node.misplaced_ranges() > 0 {
                return Err(format!("{me} still leads a range that localities would move."));
            }
            if let Some(file) = unused_file(server) {
                return Err(format!("{me} still has the file {file}, which no replica needs."));
            }
            for (id, _, range) in node.replicas() {
                let (first, drive, holders) =
                    ranges.entry(id).or_insert((range, &server.drive, Vec::new()));
                holders.push(me);
                check_claimant(&nodes, node, id)?;
                if !server.drive.is_sound(range) {
                    return Err(format!("{me} still has a damaged replica of {id}."));
                }
                if !are_equal((first, drive), (range, &server.drive)) {
                    return Err(format!("The replicas of {id} at {holders:?} still differ."));
                }
            }
        }
        let wanted = servers.first().map_or(0, |it| it.deployment.settings.replication);
        let wanted = wanted.min(nodes.len());
        for (id, (range, _, holders)) in &ranges {
            if holders.len() != wanted {
                return Err(format!("{id} has replicas at {holders:?}, instead of {wanted}."));
            }
            if range.head.is_frozen || !range.head.outcomes.decisions.is_empty() {
                return Err(format!("{id} is still frozen, or keeps a decision."));
            }
        }
        check_cover(ranges.values().map(|(range, ..)| range.span()).collect())
    }

    fn is_joining(&self) -> bool {
        self.running().is_some_and(|node| node.member.is_joining())
    }

    fn epoch(&self) -> Option<Epoch> {
        self.running()?.member.epoch()
    }
}

/// Checks that the peer whose beats keep a node from an election leads that range.
fn check_claimant(nodes: &[&Node], node: &Node, id: RangeId) -> Result<(), String> {
    let Some((claimant, _)) = node.groups.claimant(id) else { return Ok(()) };
    if nodes.iter().any(|it| it.member.id() == claimant && !it.leaders.contains_key(&id)) {
        return Err(format!("{} still takes {claimant} for the leader of {id}.", node.member.id()));
    }
    Ok(())
}

/// Returns a file of a server that none of its replicas has.
fn unused_file(server: &Server) -> Option<FileId> {
    let node = server.node.as_ref()?;
    let is_used = |file| node.replicas().any(|it| it.2.file_ids().any(|id| id == file));
    server.drive.ids().find(|file| !is_used(*file))
}

fn has_split(server: &Server) -> bool {
    has(server, |counts| counts.splits)
}

fn is_read(job: &Job) -> bool {
    matches!(job, Job::Fetch(_) | Job::Read(_))
}

/// Returns whether a count has grown since the last flush.
fn has(server: &Server, count: fn(&Counts) -> u64) -> bool {
    server.node.as_ref().is_some_and(|node| count(&node.counts()) > count(&server.flushed))
}

/// Returns whether a leader has just got a request that passes a test.
fn gets(event: &Event<Server>, server: &Server, test: fn(&RangeRequest, &Range) -> bool) -> bool {
    let Event::Message(_, Message::Node(.., crate::Message::Request(id, _, request))) = event
    else {
        return false;
    };
    let node = server.running().filter(|node| node.leaders.contains_key(id));
    node.and_then(|node| node.groups.get(*id)).is_some_and(|it| test(request, it.machine()))
}

/// Returns whether a server has just recovered a replica whose slot and state pass a test.
fn restarts(event: &Event<Server>, server: &Server, test: fn(u64, &Range) -> bool) -> bool {
    matches!(event, Event::Start)
        && server.node.iter().flat_map(Node::replicas).any(|(_, slot, range)| test(slot, range))
}

/// Checks that each key is in exactly one of these spans.
pub(super) fn check_cover(mut spans: Vec<&Span>) -> Result<(), String> {
    spans.sort();
    let starts = spans.iter().map(|span| Some(&span.start[..])).chain([None]);
    let ends = [Some(&[][..])].into_iter().chain(spans.iter().map(|span| span.end.as_deref()));
    match starts.eq(ends) {
        true => Ok(()),
        false => Err(format!("The ranges do not divide the keys: {spans:?}.")),
    }
}
