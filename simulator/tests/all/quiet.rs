//! Tests of quiet runs: once clients make no more requests, nodes must have nothing left to do.

use std::fmt::{self, Display};
use std::time::Duration;

use model::{Never, NodeId, NodeSet, Out, Process};
use monitors::Monitor;
use serde::{Deserialize, Serialize};
use simulator::timed::{Conditions, MILLIS, SECONDS, Violation};
use simulator::trace::Epoch;
use simulator::{
    AnySubject, Clients, DrawRequest, Options, Plan, Subject, SystemModel, Workload, draw, perform,
};

/// Something that nodes do without end, although no client ever makes a request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Habit {
    SendHeartbeats,
    SendOther,
    EchoHeartbeats,
    SendToItself,
    Save,
    /// Saves ten times a second, and ends after this many times.
    SaveUpTo(u64),
    Output,
    ChangeEpoch,
    SetDueTimer,
    /// Waits for all others, so that none of them stays down.
    WaitForAll,
    /// Only n1 waits, as after the loss of its disk.
    LastWaitsForAll,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Heartbeat,
    Other,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Tick;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Count(u64);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Idler {
    me: NodeId,
    habit: Habit,
    epoch: u64,
    saved: u64,
}

impl Process for Idler {
    type Request = Never;
    type Indication = Count;
    type Message = Message;
    type Timer = Tick;
    type Record = Count;

    fn recover(&mut self, Count(saved): Count) {
        self.saved = saved;
    }

    fn records(&self) -> Vec<Count> {
        vec![Count(self.saved)]
    }

    fn start(&mut self, out: &mut Out<Self>) {
        match self.habit {
            Habit::EchoHeartbeats => out.send(NodeId(1 - self.me.0), Message::Heartbeat),
            _ => self.timer(Tick, out),
        }
    }

    fn message(&mut self, from: NodeId, _: Message, out: &mut Out<Self>) {
        if matches!(self.habit, Habit::EchoHeartbeats | Habit::SendToItself) {
            out.send(from, Message::Heartbeat);
        }
    }

    fn timer(&mut self, _: Tick, out: &mut Out<Self>) {
        let other = NodeId(1 - self.me.0);
        match self.habit {
            Habit::SendHeartbeats => out.send(other, Message::Heartbeat),
            Habit::SendOther => out.send(other, Message::Other),
            Habit::SaveUpTo(last) if self.saved == last => {}
            Habit::Save | Habit::SaveUpTo(_) => {
                self.saved += 1;
                out.save(Count(self.saved));
            }
            Habit::Output => out.indicate(Count(7)),
            Habit::ChangeEpoch => self.epoch += 1,
            Habit::SendToItself => out.send(self.me, Message::Other),
            Habit::EchoHeartbeats | Habit::SetDueTimer => {}
            Habit::WaitForAll | Habit::LastWaitsForAll => {}
        }
        let is_due = self.habit == Habit::SetDueTimer;
        let span = if is_due { Duration::ZERO } else { Duration::from_millis(100) };
        out.set(Tick, span..span);
    }
}

/// A monitor that permits everything.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Anything;

impl Monitor<Never, Count> for Anything {
    fn indicated(&mut self, _: NodeId, _: &Count) -> Result<(), String> {
        Ok(())
    }
}

impl Subject for Habit {
    type Process = Idler;
    type Monitor = Anything;

    fn name(&self) -> &'static str {
        "idler"
    }

    fn nodes(&self) -> usize {
        2
    }

    fn process(&self, me: NodeId) -> Idler {
        Idler { me, habit: *self, epoch: 0, saved: 0 }
    }

    fn monitor(&self) -> Anything {
        Anything
    }

    fn model(&self) -> SystemModel {
        SystemModel::faultless(2)
    }

    fn is_periodic(&self, message: &Message) -> bool {
        *message == Message::Heartbeat
    }

    fn epoch(&self, process: &Idler) -> Option<Epoch> {
        Some(Epoch { number: process.epoch, leads: false })
    }

    fn is_joining(&self, process: &Idler) -> bool {
        *self == Habit::WaitForAll || (*self == Habit::LastWaitsForAll && process.me == NodeId(1))
    }

    fn check_at_rest(&self, processes: &[&Idler]) -> Result<(), String> {
        match processes.len() == self.nodes() {
            true => Ok(()),
            false => Err("A node is missing.".into()),
        }
    }
}

/// Clients that are busy until a time.
#[derive(Clone, Copy)]
struct BusyUntil(Option<u64>);

impl Workload<Never, Count> for BusyUntil {
    fn clients<'a>(
        &self,
        _: &Plan,
        _: DrawRequest<'a, Never>,
    ) -> Box<dyn Clients<Never, Count> + 'a> {
        Box::new(*self)
    }
}

impl Clients<Never, Count> for BusyUntil {
    fn next(&self) -> Option<u64> {
        self.0
    }

    fn act(&mut self, now: u64, _: NodeSet) -> Option<(NodeId, Never)> {
        self.0.take_if(|end| *end <= now);
        None
    }

    fn settled(&self) -> Result<(), String> {
        if self.0.is_none() { Ok(()) } else { Err("The clients are busy.".into()) }
    }
}

fn violation(habit: Habit, quiet: bool) -> Option<Violation> {
    violation_of(&AnySubject::from(habit), quiet)
}

/// Returns the violation of a run without requests and faults. Its last settling span ends at 25 s.
fn violation_of(subject: &AnySubject, quiet: bool) -> Option<Violation> {
    let drawn = draw(subject, 1, &Options::default());
    let plan = Plan {
        conditions: Conditions::calm(),
        heal: 20 * SECONDS,
        settle: SECONDS,
        quiet,
        ..drawn
    };
    perform(subject, &plan, 1, 0).violation
}

#[test]
fn nodes_without_a_task_may_only_send_heartbeats() {
    assert_eq!(violation(Habit::SendHeartbeats, true), None);
    for (habit, expected) in [
        (Habit::SendOther, "still sends n"),
        (Habit::EchoHeartbeats, "timers fired 0 times"),
        (Habit::Save, "still saves count"),
        (Habit::Output, "still outputs count 7"),
        (Habit::ChangeEpoch, "although no node has failed"),
    ] {
        let found = violation(habit, true);
        let Some(Violation::Liveness(what)) = &found else { panic!("{habit:?}: {found:?}") };
        assert!(what.contains(expected), "{habit:?}: {what}");
        assert_eq!(violation(habit, false), None, "Clients may be the reason for {habit:?}.");
    }
}

#[test]
fn nodes_get_time_to_rest_after_clients_that_finish_in_the_last_span() {
    let run = |habit: Habit, end| violation_of(&AnySubject::new(habit, BusyUntil(Some(end))), true);
    let (late, too_late) = (24_600 * MILLIS, 25_100 * MILLIS);
    assert_eq!(run(Habit::SaveUpTo(227), late), None);
    assert!(run(Habit::SaveUpTo(227), 22 * SECONDS).is_some());
    assert!(run(Habit::SaveUpTo(227), too_late).is_some());
    assert!(run(Habit::Save, late).is_some());
}

/// A node outside the core can be the leader if it stays up. It does so only if the core waits.
#[test]
fn the_checks_at_rest_see_every_node_that_stays_up() {
    for (habit, is_found_missing) in
        [(Habit::WaitForAll, false), (Habit::SendHeartbeats, true), (Habit::LastWaitsForAll, true)]
    {
        let subject = AnySubject::from(habit);
        let drawn = draw(&subject, 1, &Options::default());
        let plan = Plan { core: NodeSet::first(1), settle: SECONDS, quiet: true, ..drawn };
        let found = perform(&subject, &plan, 1, 0).violation;
        assert_eq!(found.is_some(), is_found_missing, "{habit:?}: {found:?}");
    }
}

#[test]
fn a_run_with_endless_events_ends_with_a_violation_that_names_them() {
    for (habit, event) in [
        (Habit::SetDueTimer, ": tick timeout\"."),
        (Habit::SendToItself, " → itself: Heartbeat\"."),
    ] {
        let found = violation(habit, false);
        let Some(Violation::Liveness(what)) = &found else { panic!("{habit:?}: {found:?}") };
        assert!(what.contains("does not end") && what.ends_with(event), "{what}");
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Display for Tick {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("tick")
    }
}

impl Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "count {}", self.0)
    }
}
