//! The first phase of a commit.
//!
//! The gateway cuts the writes and claims into pieces. One of them has the *anchor*, a key that
//! names the coordinator. All others are prepared first. The last piece then commits at the
//! coordinator in one entry, so a small transaction in one range has only that step. A small one in
//! several ranges sends all its pieces at once instead; see `votes.rs`.
//!
//! The writes of a large commit arrive in parts. The first part chooses the anchor, and has all
//! claims. The pieces of each part are prepared before the next one comes, so the gateway holds
//! only one part, and the piece with the anchor. Once the commit is large, the ranges *stage* its
//! further pieces, so that those can move to files.
//!
//! A piece has at most 256 KiB and lies in one range, so no step of a node takes long. One with
//! many keys is packed; see `range/changes.rs`. The anchor's piece carries the greatest prepare
//! timestamp, and its entry is also the decision. The coordinator logs an abort before it refuses a
//! commit, because another copy of the request may still arrive. The gateway answers `Unknown` only
//! after 15 s without any answer.
//!
//! A gateway that is a quorum together with the coordinator's leader finds the decision in its own
//! replica, a round trip before the answer. So a client can know of a commit that the leader has
//! not applied. The locks of that commit keep readers waiting until then.
//!
//! The lab's `TwoPhaseCommit` has the same durability rules, but is separate code. Its parties are
//! fixed nodes that keep every decision. Spanner's are replicated key spans that move, vote with
//! timestamps, and block only without a quorum.

use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use spanner_keys::{Part, Refusal, Request, Response, Span, Timestamp, Transaction, feed};

use super::votes::Rounds;
use super::{Context, Ending, Flight, Gateway, Requests};
use crate::interface::Parent;
use crate::message::{Answer, Claim, Piece, RangeRequest, Step};
use crate::mutant::Mutant;
use crate::names::{CommitId, Contender, RangeId};
use crate::operation::Operation;
use crate::portion::Portion;
use crate::range::{Settled, Writes};
use crate::routes::Route;
use crate::settings::Settings;
use crate::spans::Keys;

/// The full pieces of a commit that are in flight at a time.
pub(super) const MAX_FULL_PIECES: usize = 4;

/// The bytes that a transaction with removals may set on a full node, such as a table's new schema.
const SMALL_BYTES: u64 = 64 << 10;

/// A call that commits.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Commit {
    pub id: CommitId,
    owner: Contender,
    known: Timestamp,
    now: Timestamp,
    /// The key that names the coordinator, unless the transaction has no writes.
    pub anchor: Option<Bytes>,
    pub todo: Vec<Portion>,
    /// Whether a further part follows.
    is_partial: bool,
    size: Size,
    /// The piece with the anchor, while it waits for the others.
    pub last: Option<(Span, Writes, Vec<Claim>)>,
    pub participants: Vec<(RangeId, Span)>,
    /// The number of participants from which the pieces of a range share a span.
    named_pieces: usize,
    /// The earliest timestamp that all participants allow.
    pub least: Timestamp,
    pub rounds: Rounds,
    /// Whether the coordinator was asked to commit or to vote. From then on only it can abort.
    pub has_asked: bool,
    /// Why the commit should abort, and the time that this reveals.
    failure: Option<(Refusal, Timestamp)>,
}

/// The writes of all parts so far.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Size {
    weight: u64,
    /// The bytes of the keys and values that they set.
    bytes: u64,
    has_removals: bool,
    /// The size of the replicas on the fullest node, before the first part.
    fullest: u64,
}

impl Commit {
    /// Aborts the commit, at once if that is certain, and otherwise through the coordinator.
    pub fn fail(
        &mut self,
        refusal: Refusal,
        newest: Timestamp,
        requests: &mut Requests,
    ) -> Option<Ending> {
        if !self.has_asked {
            return Some((Err(refusal), newest));
        }
        if self.failure.is_none() {
            self.failure = Some((refusal, newest));
            requests.flights.clear();
        }
        None
    }

    /// Begins to abort a commit whose votes may be logged. Returns false for any other commit, and
    /// for one that is aborting already.
    pub fn retract(&mut self, refusal: Refusal, requests: &mut Requests) -> bool {
        let is_open = self.has_asked && self.last.is_some() && self.failure.is_none();
        is_open && self.fail(refusal, Timestamp(0), requests).is_none()
    }

    pub fn take_answer(
        &mut self,
        flight: &Flight,
        answer: Answer,
        requests: &mut Requests,
    ) -> Option<Ending> {
        let piece =
            if let RangeRequest::Piece(piece) = &flight.request { Some(piece) } else { None };
        match (answer, piece) {
            (Answer::Outcome(Some(at)), _) => Some((Ok(Response::Committed(at)), at)),
            (Answer::Outcome(None), _) => {
                let (refusal, newest) = self.failure.take().unwrap_or_else(|| {
                    (
                        Refusal::Aborted("The coordinator has aborted the commit.".into()),
                        Timestamp(0),
                    )
                });
                Some((Err(refusal), newest))
            }
            (Answer::Refused(refusal, newest), Some(piece)) => match piece.step {
                Step::Commit(..) => Some((Err(refusal), newest)),
                _ => self.fail(refusal, newest, requests),
            },
            (Answer::Prepared(at), Some(piece)) => {
                self.least = self.least.max(at);
                let is_full = self.participants.len() >= self.named_pieces;
                match self.participants.iter_mut().rfind(|(range, _)| *range == flight.range) {
                    Some((_, span)) if is_full => span.widen(&piece.span),
                    _ => self.participants.push((flight.range, piece.span.clone())),
                }
                None
            }
            // No correct leader answers so.
            _ => self.fail(super::transactions::wounded(), Timestamp(0), requests),
        }
    }

    /// Lets a piece be cut and sent again, because its route has changed.
    pub fn take_back(&mut self, flight: &Flight, cx: &Context<'_, impl Parent>) -> Option<Ending> {
        let RangeRequest::Piece(piece) = &flight.request else { return None };
        self.rounds = Rounds::Two;
        if piece.writes.is_empty() && piece.claims.is_empty() {
            // It is the decision after votes.
            self.last = Some((piece.span.clone(), Writes::default(), Vec::new()));
        } else {
            self.todo.push(Portion::new(Writes::clone(&piece.writes), piece.claims.clone()));
        }
        let gives_up = self.has_asked && cx.is_mutant(Mutant::UnknownAsAborted);
        gives_up.then(|| (Err(Refusal::Aborted("The leader has changed.".into())), Timestamp(0)))
    }
}

impl Gateway {
    /// Takes the decisions and votes that this node's own replicas have applied as answers.
    pub fn find_commits(&mut self, cx: &mut Context<'_, impl Parent>) {
        let applied = |flight: &Flight| {
            let RangeRequest::Piece(piece) = &flight.request else { return None };
            let range = cx.groups.get(flight.range)?.machine();
            if let Step::Vote(_, vote) = &piece.step
                && let Some(at) = range.voted_at(piece.commit, &vote.key)
            {
                return Some((flight.id, Answer::Prepared(at)));
            }
            let at = range.head.outcomes.recorded(piece.commit)??;
            Some((flight.id, Answer::Outcome(Some(at))))
        };
        let flights = self.tasks.values().flat_map(|task| &task.requests.flights);
        for (id, answer) in Vec::from_iter(flights.filter_map(applied)) {
            self.answer(id, answer, cx);
        }
    }

    /// Begins a commit, or continues one with a further part.
    pub(super) fn take_writes(
        &mut self,
        transaction: Transaction,
        known: Timestamp,
        operation: &mut Operation,
        now: Timestamp,
        cx: &Context<'_, impl Parent>,
    ) -> Result<Commit, Refusal> {
        let open = self.transactions.get_mut(&transaction.number);
        let Some(mut commit) = open.and_then(|open| open.commit.take()) else {
            return self.begin_commit(transaction, known, operation, now, cx);
        };
        if let Err(refusal) = commit.size.add(operation, cx) {
            self.commits.remove(&commit.id.sequence);
            return Err(refusal);
        }
        commit.todo.push(core::mem::take(&mut operation.writes));
        commit.is_partial = is_partial(&operation.request);
        // §4.1.2, Start.
        commit.least = commit.least.max(now);
        Ok(*commit)
    }

    fn begin_commit(
        &mut self,
        transaction: Transaction,
        known: Timestamp,
        operation: &mut Operation,
        now: Timestamp,
        cx: &Context<'_, impl Parent>,
    ) -> Result<Commit, Refusal> {
        let mut size = Size { weight: 0, bytes: 0, has_removals: false, fullest: cx.fullest };
        size.add(operation, cx)?;
        let is_partial = is_partial(&operation.request);
        if is_partial && !operation.writes.has_writes() {
            return Err(Refusal::Aborted("The first part of the commit has no write.".into()));
        }
        let open = self.transactions.get_mut(&transaction.number);
        let claims = open.map(|open| core::mem::take(&mut open.claims)).unwrap_or_default();
        // A coordinator releases its locks first, and the last lock is often the most wanted one.
        // With fences it is the first key, the catalog's, whose readers a prepare would block.
        // A prepare would also block the readers of the feed.
        let latest = match operation.writes.last_key() {
            _ if !operation.writes.fences.is_empty() => None,
            Some(last) if last.starts_with(feed::PREFIX) => Some(last.clone()),
            _ => claims.last().map(|claim| claim.span.start.clone()),
        };
        let has_writes = operation.writes.has_writes();
        let rounds = Rounds::of(&operation.writes, is_partial, cx.local);
        let portion = Portion { claims, ..core::mem::take(&mut operation.writes) };
        self.last_sequence += 1;
        self.commits.insert(self.last_sequence, cx.local.now);
        Ok(Commit {
            id: CommitId {
                gateway: cx.local.me,
                boot: cx.local.boot,
                sequence: self.last_sequence,
            },
            owner: Contender { age: transaction.age, id: cx.name(transaction.number) },
            known,
            now,
            anchor: latest.or_else(|| portion.start().cloned()).filter(|_| has_writes),
            todo: Vec::from([portion]),
            is_partial,
            size,
            last: None,
            participants: Vec::new(),
            named_pieces: cx.local.settings.batches.named_pieces,
            // §4.1.2, Start.
            least: now,
            rounds,
            has_asked: false,
            failure: None,
        })
    }

    /// Sends the pieces that can be sent, and returns the result of a commit without writes, or
    /// of a part that is not the last.
    pub(super) fn send_pieces(
        &mut self,
        commit: &mut Commit,
        requests: &mut Requests,
        cx: &mut Context<'_, impl Parent>,
    ) -> Option<Ending> {
        let (local, limit) = (cx.local, cx.local.settings.groups.part_bytes);
        if let Some(anchor) = commit.anchor.as_ref().filter(|_| commit.failure.is_some()) {
            let route =
                self.route(local.routes.find(anchor)).filter(|_| requests.flights.is_empty())?;
            requests.send(
                route,
                RangeRequest::Inquire(commit.id, anchor.clone(), None),
                Vec::new(),
                cx,
            );
            return None;
        }
        if commit.rounds == Rounds::Undecided {
            self.send_votes(commit, requests, cx);
        }
        while has_room(requests, &local.settings)
            && let Some(portion) = commit.todo.last_mut()
        {
            let Some(start) = portion.start() else {
                commit.todo.pop();
                continue;
            };
            let route = self.route(local.routes.find(start))?;
            let piece = portion.cut(&route.span, limit, local.settings.batches.packed_changes)?;
            match &commit.anchor {
                // The span of a later part's piece can cover the anchor too.
                Some(anchor) if piece.0.contains(anchor) && commit.last.is_none() => {
                    commit.last = Some(piece)
                }
                anchor => {
                    let is_staged =
                        commit.size.weight > local.unstaged_bytes() && !piece.1.changes.is_empty();
                    let step = if is_staged { Step::Stage } else { Step::Prepare };
                    let step = anchor.clone().map_or(Step::Validate, step);
                    self.send_piece(commit, (route, step), piece, requests, cx);
                }
            }
        }
        if !requests.flights.is_empty() {
            return None;
        }
        if commit.rounds == Rounds::One {
            return Some(commit.announce(cx));
        }
        if commit.is_partial {
            return Some((Ok(Response::Done), Timestamp(0)));
        }
        let Some((span, ..)) = &commit.last else {
            assert!(commit.anchor.is_none(), "The piece with the anchor waits or is in flight.");
            return Some((Ok(Response::Committed(commit.now)), commit.now));
        };
        let route = self.route(local.routes.find(&span.start))?;
        let (span, writes, claims) = commit.last.take()?;
        if !route.span.covers(&span) {
            commit.todo.push(Portion::new(writes, claims));
            return self.send_pieces(commit, requests, cx);
        }
        commit.has_asked = true;
        let participants = commit.participants.iter().map(|(_, span)| span.clone()).collect();
        let step = Step::Commit(commit.least, participants);
        self.send_piece(commit, (route, step), (span, writes, claims), requests, cx);
        None
    }

    pub(super) fn send_piece(
        &mut self,
        commit: &Commit,
        (route, step): (&Route, Step),
        (span, writes, claims): (Span, Writes, Vec<Claim>),
        requests: &mut Requests,
        cx: &mut Context<'_, impl Parent>,
    ) {
        let Commit { id, owner, known, now, .. } = *commit;
        self.transactions.get_mut(&owner.id.number).into_iter().for_each(|open| open.visit(route));
        let (settled, writes) = (self.settled(cx), Arc::new(writes));
        let piece = Piece { commit: id, settled, owner, now, known, step, span, claims, writes };
        requests.send(route, RangeRequest::Piece(Arc::new(piece)), Vec::new(), cx);
    }

    /// Returns the commits that this gateway will never ask about again. A slow one is an
    /// exception, so that the ranges need not keep the outcomes of all later ones.
    fn settled(&self, cx: &Context<'_, impl Parent>) -> Settled {
        let is_slow = |since: u64| cx.local.now - since > cx.local.settings.retry;
        let slow = self.commits.iter().take_while(|(_, since)| is_slow(**since));
        let except = Vec::from_iter(slow.map(|(sequence, _)| *sequence));
        let below =
            self.commits.keys().nth(except.len()).copied().unwrap_or(self.last_sequence + 1);
        Settled { below: (cx.local.boot, below), except }
    }
}

fn has_room(requests: &Requests, settings: &Settings) -> bool {
    let weights = requests.flights.iter().map(|flight| match &flight.request {
        RangeRequest::Piece(piece) => piece.writes.weight(),
        _ => 0,
    });
    requests.flights.len() < settings.batches.pieces
        && weights.sum::<usize>() < MAX_FULL_PIECES * settings.groups.part_bytes.max(1)
}

fn is_partial(request: &Request) -> bool {
    matches!(request, Request::CommitPart { part: Part::First | Part::Middle, .. })
}

impl Size {
    /// Adds the writes of a call, and checks the limits.
    fn add(&mut self, operation: &Operation, cx: &Context<'_, impl Parent>) -> Result<(), Refusal> {
        let (writes, settings) = (&operation.writes, &cx.local.settings);
        self.weight += writes.weight() as u64;
        self.bytes += operation.bytes;
        self.has_removals |= writes.has_removals();
        let Size { weight, bytes, has_removals, fullest } = *self;
        let limit = settings.max_transaction_bytes;
        if weight > limit {
            let more = if is_partial(&operation.request) { " or more" } else { "" };
            return Err(Refusal::TooLarge(format!(
                "The transaction has {weight} bytes{more}. The limit is {limit}; divide it, or \
                 raise --max-transaction-bytes."
            )));
        }
        let is_exempt = bytes == 0 || bytes <= SMALL_BYTES && has_removals;
        if !is_exempt && fullest + bytes > settings.max_bytes {
            return Err(Refusal::TooLarge(format!(
                "{} of {} bytes. Remove rows, add nodes, or raise the limit.",
                Refusal::NODE_IS_FULL,
                settings.max_bytes
            )));
        }
        Ok(())
    }
}
