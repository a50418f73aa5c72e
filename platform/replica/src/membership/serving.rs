//! What a node needs to serve a member: its report, its checkpoints and its long work.

use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use model::{NodeId, Out};
use served::{Progress, Report, Served};

use super::{Membership, MembershipTimer};
use crate::directory::{Member, seat};
use crate::machine::Machine;
use crate::replica::{Command, Message, Operation, Timer, Work};

impl<M, O> Served for Membership<O, M>
where
    M: Machine<Command: Send, Query: Send, Reply: Send, Part: Send> + Send,
    O: Order<Command = Command<M::Command>, Record: Send, Base: Send>,
{
    type Call = Operation<M::Command, M::Query>;
    type Reply = M::Reply;
    type Work = Work<M>;

    fn report(&self) -> Report {
        let (replica, directory) = (&self.replica, self.directory());
        let members = directory.iter().flat_map(|directory| directory.members());
        let members: Vec<_> = members.map(|(number, it)| self.describe(number, it)).collect();
        let own = members.iter().find(|member| member.number == self.id());
        let numbers_left = directory.map_or(0, |directory| directory.numbers_left() as u64);
        let gauges = [
            ("term", "The term, view or ballot.", replica.leader().0),
            ("last_slot", "The last slot of the log.", replica.order().last_slot()),
            ("applied_slot", "The last slot that the machine has applied.", replica.applied()),
            ("state_bytes", "The approximate size of the state.", self.machine().size()),
            ("member_numbers_left", "The numbers that new members can get.", numbers_left),
        ];
        let gauges = gauges.map(|(name, help, value)| (name, help, value.cast_signed()));
        let gauges = self.machine().gauges().into_iter().chain(gauges).collect();
        let unlisted = if self.elected_at.is_some() { "leader" } else { "follower" };
        let problem = self.awaits_vote().then_some("this node has joined, and does not vote yet");
        Report { role: own.map_or(unlisted, |member| member.role), problem, members, gauges }
    }

    fn check_recovered(&self) -> Result<(), String> {
        self.setup.check_founders(&self.replica)
    }

    fn checkpoint(&self) -> Option<impl Iterator<Item = Self::Record> + Send + 'static> {
        self.replica.is_ready_for_checkpoint().then(|| self.replica.checkpoint().records())
    }

    fn can_checkpoint(&self) -> bool {
        self.replica.is_ready_for_checkpoint()
    }

    fn progress(&self) -> Progress {
        let committed = self.replica.delivered();
        let open = self.replica.order().last_slot().saturating_sub(committed);
        Progress {
            committed,
            proposed: if self.elected_at.is_some() { open } else { 0 },
            calls_in_flight: self.replica.requests_in_flight(),
            size: self.machine().size(),
        }
    }

    fn is_commit_notice(message: &Self::Message) -> bool {
        matches!(message, Message::Order(message) if O::is_commit_notice(message))
    }

    fn awaits_commit(message: &Self::Message) -> bool {
        matches!(message, Message::Forward(_))
    }

    fn is_work_timer(timer: &Self::Timer) -> bool {
        matches!(timer, MembershipTimer::Replica(Timer::Execute))
    }

    fn take_work(&mut self, has_idle_thread: bool) -> Option<Work<M>> {
        self.replica.take_work(has_idle_thread)
    }

    fn finish_work(&mut self, work: Work<M>, out: &mut Out<Self>) -> Option<Work<M>> {
        let mut rest = None;
        self.with_replica(out, |replica, out| rest = replica.finish_work(work, out));
        rest
    }

    fn leader(&self) -> Option<NodeId> {
        self.leader_number()
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Membership<O, M> {
    fn leader_number(&self) -> Option<NodeId> {
        self.replica.leader().1.map(|seat| self.seats.recipient(seat))
    }

    /// Returns whether this node has joined to vote, and the change of the voters is not committed.
    /// Until then the old voters need their own majority, so none of them may go.
    fn awaits_vote(&self) -> bool {
        let me = self.id();
        let Some(directory) = self.directory() else { return false };
        if !self.setup.founders.is_empty() || directory.is_learner(me) {
            return false;
        }
        if let (Some(limit), Some(log)) =
            (self.voter_limit(), self.replica.order().configurations())
            && log.voters.len() >= limit.voters
            && !log.voters.contains(seat(me))
        {
            return false;
        }
        if let Some(voters) = self.settled_voters() {
            return !voters.contains(seat(me));
        }
        // An earlier voter stays ready while a later member joins.
        let is_newest = directory.members().all(|(node, it)| node <= me || it.is_learner);
        let configurations = self.replica.order().configurations();
        configurations.is_some_and(|log| is_newest || !log.voters.contains(seat(me)))
    }

    /// Describes a member for operators. It counts as a learner until it really votes.
    fn describe(&self, number: NodeId, member: &Member) -> served::Member {
        let voters = self.replica.order().configurations().map(|log| log.voters);
        let role = match voters {
            _ if self.leader_number() == Some(number) => "leader",
            _ if member.name.is_empty() => "unstarted",
            _ if member.is_learner => "learner",
            Some(voters) if !voters.contains(seat(number)) => "learner",
            _ => "follower",
        };
        let Member { name, peers, clients, .. } = member.clone();
        served::Member { number, name, role, peers, clients }
    }
}

impl<M> served::Work for Work<M>
where
    M: Machine<Command: Send, Query: Send, Reply: Send> + Send,
{
    fn run(&mut self) {
        Work::run(self);
    }

    fn is_ordered(&self) -> bool {
        self.has_commands()
    }

    fn has_results(&self) -> bool {
        Work::has_results(self)
    }
}
