//! The calls that a server makes to its node for clients and for the operator.

use std::time::Duration;

use model::{NodeId, NodeSet, Out, Process};
use replica::{MemberChange, MemberError, Operation, ReplicatedCommand, ReplicatedReply, seat};
use served::Input;
use spanner_keys::{Refusal, Span, Timestamp};
use truetime::Source;

use super::checks::check_cover;
use super::deployment::entry;
use super::interface::{Action, Members, Remains, Request, Response, Timer};
use super::node_rehearsals::rehearse_part_of_commit;
use super::script::{Id, Mode, Outcome, Waiting, decode, encode};
use super::server::Server;
use super::session::Session;
use crate::{Call, Overview, RangeId, Reply};

/// The longest time from a commit to the abort that races with it.
const CANCEL_DELAY: Duration = Duration::from_millis(20);

/// The one who waits for the reply to a call.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Caller {
    Session(Id),
    /// A request that only needs to know whether it has succeeded.
    Request(Id),
    Inspection(Id, Members),
    Nobody,
}

impl Caller {
    /// Returns the number of the request, unless it is a transaction.
    pub(super) fn request(&self) -> Option<Id> {
        match self {
            Caller::Request(id) | Caller::Inspection(id, _) => Some(*id),
            Caller::Session(_) | Caller::Nobody => None,
        }
    }
}

impl Server {
    pub(super) fn begin(&mut self, Request { id, action }: Request, out: &mut Out<Self>) {
        let change = |change| Call::Member(Operation::Update(ReplicatedCommand::Member(change)));
        let is_off = self.running().is_none();
        let is_ready = self.running().is_some_and(|node| node.member.is_ready());
        let (caller, call) = match action {
            Action::Join(members) => return self.empty_disk(id, Some(members), out),
            Action::Wipe => return self.empty_disk(id, None, out),
            Action::Rot(choice) => {
                if self.deployment.address == NodeId(0) {
                    self.drive.let_rot(choice.into());
                }
                return;
            }
            Action::SetClock(millis) => return self.clock_error = millis,
            Action::Heal(precedes_fault) => {
                self.has_healed = true;
                if precedes_fault {
                    // A range cannot spare both a replica and a link.
                    self.drive.end_rot();
                    // A queue for locks would take minutes to pass a slow disk.
                    self.sessions.values_mut().for_each(|session| session.script.pause = 0);
                }
                return;
            }
            Action::Rest => {
                self.is_resting = true;
                return self.set_slow_disk(false, out);
            }
            Action::Forget => return self.forget(out),
            Action::Restart => return self.begin_stop(out),
            Action::Disturb(disturbance) => return self.disturb(disturbance, out),
            Action::Time(asked, time) => {
                (Caller::Nobody, Call::Machine(self.deployment.reading(asked, time)))
            }
            Action::Run(_) if is_off => {
                return out.indicate(Response::Ended(id, Outcome::Failed("no member".into())));
            }
            Action::Run(script) => {
                self.sessions.insert(id, Session::new(id, script, self.known));
                return self.resume(id, out);
            }
            Action::Advise(key, advice) => (Caller::Nobody, Call::Advise(encode(key), advice)),
            _ if !is_ready => return out.indicate(Response::Answer(id, false)),
            Action::Salvage => return self.salvage(id, out),
            Action::Split(key) => {
                (Caller::Request(id), spanner_keys::Request::Split(encode(key)).into())
            }
            Action::Inspect(members) => (Caller::Inspection(id, members), Call::Overview),
            Action::Add(member) | Action::AddLearner(member) => {
                let is_learner = matches!(action, Action::AddLearner(_));
                // As a joining node does, the operator leaves the name to the new member.
                let member = replica::Member { name: String::new(), is_learner, ..entry(member) };
                (Caller::Request(id), change(MemberChange::Add(member)))
            }
            Action::Promote(member) => (Caller::Request(id), change(MemberChange::Promote(member))),
            Action::Remove(member) => (Caller::Request(id), change(MemberChange::Remove(member))),
        };
        self.call(caller, call, out);
    }

    /// Gives up the calls in flight, as the program does with those that take too long.
    fn forget(&mut self, out: &mut Out<Self>) {
        let before = self.last_call + 1;
        self.with_node(out, |node, out| node.request(Input::Forget { before }, out));
        for call in Vec::from_iter(self.calls.range(..before).map(|(call, _)| *call)) {
            self.take_reply(call, None, out);
        }
    }

    /// Asks the time service in each period, if the node uses one and is not at rest.
    pub(super) fn ask_time(&self, out: &mut Out<Self>) {
        let truetime::Settings { source, period, .. } = self.deployment.settings.clock;
        if source == Source::Machine && !(self.is_resting && self.sessions.is_empty()) {
            out.indicate(Response::AsksTime(out.now()));
            out.set(Timer::AskTime, period..period);
        }
    }

    /// Makes the next call of a transaction.
    pub(super) fn resume(&mut self, id: Id, out: &mut Out<Self>) {
        let time = self.running().and_then(|node| node.time.now_if_agreed(out.now()));
        if let Some((node, session)) = self.running().zip(self.sessions.get(&id))
            && session.parts > 0
            && !self.deployment.is_served
            && let Err(why) = rehearse_part_of_commit(node, session, out.now())
        {
            out.indicate(Response::Misstates(format!("#{id} commits, but {why}.")));
        }
        let Some(session) = self.sessions.get_mut(&id) else { return };
        session.called_at = Timestamp(time.map_or(0, |it| it.latest));
        let withdraws = session.script.waiting == Waiting::Withdraws;
        if withdraws || (session.is_writing() && session.script.is_cancelled) {
            out.set(Timer::Cancel(id), Duration::ZERO..CANCEL_DELAY);
        }
        let call = session.call().into();
        session.is_calling = true;
        self.call(Caller::Session(id), call, out);
        if let Some(session) = self.sessions.get_mut(&id) {
            session.is_calling = false;
        }
    }

    /// Withdraws the call of a transaction, or aborts it, as its script says.
    pub(super) fn cancel(&mut self, id: Id, out: &mut Out<Self>) {
        let request = match self.sessions.get(&id) {
            Some(it) if it.script.waiting == Waiting::Withdraws => {
                spanner_keys::Request::Withdraw(it.number())
            }
            Some(it) => spanner_keys::Request::Abort(it.number()),
            None => spanner_keys::Request::Abort(id),
        };
        self.call(Caller::Nobody, request.into(), out);
    }

    /// Takes the reply to a call, or `None` if its result is lost.
    pub(super) fn take_reply(&mut self, call: u64, reply: Option<Reply>, out: &mut Out<Self>) {
        let Some(caller) = self.calls.remove(&call) else { return };
        match (caller, reply) {
            (caller, Some(Reply::Later(number))) => self.call(caller, Call::Await(number), out),
            (Caller::Session(id), Some(Reply::Keys(result))) => self.advance(id, result, out),
            (Caller::Session(id), _) => self.advance(id, Err(Refusal::Unknown(String::new())), out),
            (Caller::Inspection(id, members), Some(Reply::Overview(overview))) => {
                out.indicate(Response::Answer(id, self.is_sound(&members, &overview)));
            }
            (Caller::Request(id) | Caller::Inspection(id, _), reply) => {
                // These errors show that an earlier attempt has succeeded.
                let has_succeeded = matches!(
                    reply,
                    Some(
                        Reply::Keys(Ok(_))
                            | Reply::Member(ReplicatedReply::Changed(
                                Ok(_)
                                    | Err(MemberError::UrlExists
                                        | MemberError::NotFound
                                        | MemberError::NotLearner),
                                _
                            ))
                    )
                );
                out.indicate(Response::Answer(id, has_succeeded));
            }
            (Caller::Nobody, _) => {}
        }
    }

    pub(super) fn call(&mut self, caller: Caller, call: Call, out: &mut Out<Self>) {
        if self.running().is_some() {
            self.last_call += 1;
            let id = self.last_call;
            self.calls.insert(id, caller);
            self.with_node(out, |node, out| node.request(Input::Call { id, call }, out));
        }
    }

    fn advance(
        &mut self,
        id: Id,
        result: Result<spanner_keys::Response, Refusal>,
        out: &mut Out<Self>,
    ) {
        if let Some(session) = self.sessions.get(&id)
            && let Err(why) = self.check_result(session, &result, out.now())
        {
            out.indicate(Response::Misstates(format!("#{id} gets {result:?}, but {why}.")));
        }
        let Some(session) = self.sessions.get_mut(&id) else { return };
        let holds_locks =
            matches!(session.script.mode, Mode::Locked(_)) && !session.is_committing();
        if let Err(Refusal::Exists(key)) = &result
            && let Some(key) = decode(key)
        {
            out.indicate(Response::Exists(id, key));
        }
        let outcome = session.answer(result);
        self.known = self.known.max(session.known);
        let Some(outcome) = outcome else {
            let pause = Duration::from_millis(session.script.pause.into());
            return out.set(Timer::Resume(id), Duration::ZERO..pause);
        };
        if !matches!(outcome, Outcome::Done { .. }) && !session.seen.is_empty() {
            out.indicate(Response::Saw(id, session.seen.clone()));
        }
        for follower in session.followers.drain(..) {
            out.indicate(Response::Followed(id, follower.into()));
        }
        session.feeds.drain(..).for_each(|feed| out.indicate(Response::Fed(id, feed)));
        let abort = spanner_keys::Request::Abort(session.number());
        self.audit.read_sets.end(session.number());
        self.sessions.remove(&id);
        out.indicate(Response::Ended(id, outcome));
        if holds_locks {
            self.call(Caller::Nobody, abort.into(), out);
        }
    }

    /// Lets a checkpoint of the node go on alone, and reports its rows unless it refuses.
    fn salvage(&self, id: Id, out: &mut Out<Self>) {
        let mut copy = Server::new(self.deployment.clone());
        self.records().into_iter().for_each(|record| copy.recover(record));
        let Some(node) = copy.node else { return };
        let mut node = node.with_directory(self.drive.snapshot());
        // The claim of an only replica is true only if it really stops.
        if node.groups.from(RangeId(0)).any(|(_, group)| node.groups.is_sole_member(group)) {
            return;
        }
        let Ok((salvage, _)) = node.salvage(|_| Some(Vec::new())) else { return };
        let rows = salvage.timed_rows(&Span::default()).into_iter();
        let rows = rows.filter_map(|it| Some((decode(&it.key)?, (decode(&it.value?)?, it.at))));
        out.indicate(Response::Salvaged(
            id,
            Remains { proven: salvage.proven, rows: rows.collect() },
        ));
    }

    /// Returns whether the log, the clock and every range have these members, as far as they need.
    fn is_sound(&self, members: &Members, overview: &Overview) -> bool {
        let Some(node) = self.running() else { return false };
        let all = Vec::from_iter(members.clone().map(NodeId));
        let seats: NodeSet = all.iter().copied().map(seat).collect();
        let wanted = self.deployment.settings.replication.min(all.len());
        let has_replicas = |replicas: &[NodeId]| {
            replicas.len() >= wanted && replicas.iter().all(|replica| all.contains(replica))
        };
        node.member.settled_voters().is_some_and(|it| self.deployment.has_right_voters(it, seats))
            && node.time.voters().nodes == all
            && node.time.is_settled()
            && node.short_ranges() == 0
            && check_cover(overview.ranges.iter().map(|route| &route.span).collect()).is_ok()
            && overview.ranges.iter().all(|route| has_replicas(&route.replicas))
    }
}
