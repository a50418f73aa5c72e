//! The report, the checkpoints and the long work of a role.

use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use model::{NodeId, Out};
use served::{Progress, Report, Served};

use super::process::{Inner, RESERVED_NUMBERS};
use super::uplink::Uplink;
use super::{CommandOf, HasWorkers, Kind, OperationOf, ReplyOf, Role, RoleMessage, RoleTimer};
use crate::{Command, Machine, Member, Replicated, Work};

impl<O, M> Served for Role<O, M>
where
    M: HasWorkers + Machine<Command: Send, Query: Send, Reply: Send, Part: Send> + Send,
    O: Order<Command = Command<CommandOf<M>>, Record: Send, Base: Send>,
{
    type Call = OperationOf<M>;
    type Reply = ReplyOf<M>;
    type Work = Work<Replicated<M>>;

    fn report(&self) -> Report {
        let member = match &self.kind {
            Kind::Seated(seat) => &seat.member,
            Kind::Worker(uplink) => return describe(self.me, uplink),
        };
        let (mut report, workers) = (member.report(), member.machine().inner().workers().iter());
        for (_, _, left) in report.gauges.iter_mut().filter(|it| it.0 == "member_numbers_left") {
            *left = (*left - RESERVED_NUMBERS as i64).max(0);
        }
        let expired = workers.clone().filter(|(_, it)| it.is_expired).count();
        report.gauges.extend([
            (
                "registered_workers",
                "The workers: members that do not replicate the log.",
                workers.len() as i64,
            ),
            ("expired_workers", "Those of them whose lease has expired.", expired as i64),
        ]);
        report
    }

    fn check_recovered(&self) -> Result<(), String> {
        self.member().map_or(Ok(()), Inner::check_recovered)
    }

    fn checkpoint(&self) -> Option<impl Iterator<Item = Self::Record> + Send + 'static> {
        self.member()?.checkpoint()
    }

    fn can_checkpoint(&self) -> bool {
        self.member().is_some_and(Inner::can_checkpoint)
    }

    fn progress(&self) -> Progress {
        match &self.kind {
            Kind::Seated(seat) => seat.member.progress(),
            Kind::Worker(it) => {
                Progress { calls_in_flight: it.calls_in_flight(), ..Progress::default() }
            }
        }
    }

    fn is_commit_notice(message: &Self::Message) -> bool {
        matches!(message, RoleMessage::Member(it) if Inner::<O, M>::is_commit_notice(it))
    }

    fn awaits_commit(message: &Self::Message) -> bool {
        matches!(message, RoleMessage::Member(it) if Inner::<O, M>::awaits_commit(it))
    }

    fn is_work_timer(timer: &Self::Timer) -> bool {
        matches!(timer, RoleTimer::Member(it) if Inner::<O, M>::is_work_timer(it))
    }

    fn take_work(&mut self, has_idle_thread: bool) -> Option<Self::Work> {
        self.member_mut()?.take_work(has_idle_thread)
    }

    fn finish_work(&mut self, work: Self::Work, out: &mut Out<Self>) -> Option<Self::Work> {
        let mut rest = None;
        self.with_member(out, |member, out| rest = member.finish_work(work, out));
        rest
    }

    fn leader(&self) -> Option<NodeId> {
        match &self.kind {
            Kind::Seated(seat) => Served::leader(&seat.member),
            Kind::Worker(uplink) => uplink.leader(),
        }
    }
}

/// Returns the report of a worker. It lists the seated members, and no other worker.
fn describe<M: HasWorkers>(me: NodeId, uplink: &Uplink<M>) -> Report {
    let describe = |(&number, member): (&NodeId, &Member)| {
        let role = match number {
            _ if number == me => "worker",
            _ if uplink.leader() == Some(number) => "leader",
            _ if member.is_learner => "learner",
            _ => "follower",
        };
        let Member { name, peers, clients, .. } = member.clone();
        served::Member { number, name, role, peers, clients }
    };
    let members = uplink.seated.members.iter().chain([(&me, &uplink.own)]).map(describe).collect();
    Report { role: "worker", problem: None, members, gauges: Vec::new() }
}
