//! The history of the clients of simulated servers, and a check that works for any machine.

use std::collections::BTreeSet;
use std::marker::PhantomData;

use exhibit::linearizability::{MAX_WORK, check_history};
use histories::{Model, Recorder};
use simulator::{HistoryVerdict, InterfaceEvent};

use crate::{Indication, Machine, Operation, Request};

/// An event at the interface of a replica with this machine.
type Event<M> = InterfaceEvent<
    Request<<M as Machine>::Command, <M as Machine>::Query>,
    Indication<<M as Machine>::Reply>,
>;

/// Checks that one order of all updates and linearizable reads explains their replies. The ids of
/// the requests are unique.
pub(super) fn check_linearizable<M: Machine>(events: &[(u64, Event<M>)]) -> HistoryVerdict {
    let (mut recorder, mut open) = (Recorder::new(), BTreeSet::new());
    for (at, (_, event)) in (1..).zip(events) {
        let recorded = match event {
            InterfaceEvent::Request(_, Request::Execute { id, operation })
                if !matches!(operation, Operation::LocalRead(_)) && open.insert(*id) =>
            {
                recorder.invoke(at, *id, operation.clone())
            }
            InterfaceEvent::Indication(_, Indication::Reply { id, reply }) if open.remove(id) => {
                recorder.ok(at, *id, reply.clone())
            }
            _ => Ok(()),
        };
        recorded.expect("Each id has one open request.");
    }
    check_history(&Sequential::<M>(PhantomData), &recorder, MAX_WORK)
}

/// A machine that executes one operation after the other, while time stands still.
struct Sequential<M>(PhantomData<M>);

impl<M: Machine> Model for Sequential<M> {
    type State = M;
    type Input = Operation<M::Command, M::Query>;
    type Output = M::Reply;
    type Key = ();

    fn initial(&self) -> M {
        M::default()
    }

    fn step(&self, state: &M, input: &Self::Input, output: Option<&M::Reply>) -> Option<M> {
        let mut next = state.clone();
        let reply = match input {
            Operation::Update(command) => next.apply(command.clone(), 0),
            Operation::Read(query) | Operation::LocalRead(query) => state.query(query),
        };
        output.map_or(next != *state, |output| *output == reply).then_some(next)
    }

    fn describe_input(&self, input: &Self::Input) -> String {
        input.to_string()
    }

    fn describe_output(&self, _: &Self::Input, output: &M::Reply) -> String {
        output.to_string()
    }
}
