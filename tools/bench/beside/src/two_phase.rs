//! Two-phase commit as a model for stateright. It is the same abstract specification as
//! `specifications::TwoPhase`, and its state also has 64 bits.
//!
//! Source: J. Gray, L. Lamport, Consensus on Transaction Commit, ACM TODS 31(1), 2006, section 3
//! and its TLA+ module `TwoPhase`.

use stateright::{Model, Property};

/// Two-phase commit with this number of resource managers.
#[derive(Clone)]
pub struct TwoPhase {
    pub managers: u32,
}

/// A packed state. Each resource manager has two bits for its state, one for whether the
/// transaction manager knows that it is prepared, and one for whether it has sent Prepared. The
/// transaction manager has two bits for its state. Two more bits show whether Commit and Abort were
/// sent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct State(u64);

/// The actions of the TLA+ module.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    LearnPrepared(u32),
    Commit,
    Abort,
    Prepare(u32),
    ChooseToAbort(u32),
    LearnCommit(u32),
    LearnAbort(u32),
}

const WORKING: u64 = 0;
const PREPARED: u64 = 1;
const COMMITTED: u64 = 2;
const ABORTED: u64 = 3;

/// The maximum number of resource managers. Each takes 4 bits and the rest of the state takes 4, so
/// 15 would fit into 64 bits. The layout has room for 14, like the specification that this one is
/// compared with.
const MAX_MANAGERS: u32 = 14;
const KNOWN_PREPARED: u32 = 2 * MAX_MANAGERS;
const PREPARED_SENT: u32 = 3 * MAX_MANAGERS;
const DECISION: u32 = 4 * MAX_MANAGERS;
const COMMIT_SENT: u64 = 1 << (DECISION + 2);
const ABORT_SENT: u64 = 1 << (DECISION + 3);

/// The lower of the two state bits of every resource manager.
const LOW_BITS: u64 = 0x5555_5555_5555_5555;

impl State {
    fn manager(self, manager: u32) -> u64 {
        self.0 >> (2 * manager) & 3
    }

    fn with_manager(self, manager: u32, to: u64) -> State {
        State(self.0 & !(3 << (2 * manager)) | to << (2 * manager))
    }

    fn has(self, bits: u64) -> bool {
        self.0 & bits == bits
    }

    fn is_open(self) -> bool {
        self.0 >> DECISION & 3 == WORKING
    }
}

impl TwoPhase {
    fn committed(&self, state: State) -> u64 {
        let states = state.0 & ((1 << (2 * self.managers)) - 1);
        states >> 1 & !states & LOW_BITS
    }

    fn aborted(&self, state: State) -> u64 {
        let states = state.0 & ((1 << (2 * self.managers)) - 1);
        states >> 1 & states & LOW_BITS
    }
}

impl Model for TwoPhase {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State(0)]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let state = *state;
        let is_open = state.is_open();
        if is_open {
            if state.has(((1 << self.managers) - 1) << KNOWN_PREPARED) {
                actions.push(Action::Commit);
            }
            actions.push(Action::Abort);
        }
        for manager in 0..self.managers {
            if is_open && state.has(1 << (PREPARED_SENT + manager)) {
                actions.push(Action::LearnPrepared(manager));
            }
            if state.manager(manager) == WORKING {
                actions.push(Action::Prepare(manager));
                actions.push(Action::ChooseToAbort(manager));
            }
            if state.has(COMMIT_SENT) {
                actions.push(Action::LearnCommit(manager));
            }
            if state.has(ABORT_SENT) {
                actions.push(Action::LearnAbort(manager));
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let state = *state;
        Some(match action {
            Action::LearnPrepared(manager) => State(state.0 | 1 << (KNOWN_PREPARED + manager)),
            Action::Commit => State(state.0 | COMMITTED << DECISION | COMMIT_SENT),
            Action::Abort => State(state.0 | ABORTED << DECISION | ABORT_SENT),
            Action::Prepare(manager) => {
                State(state.with_manager(manager, PREPARED).0 | 1 << (PREPARED_SENT + manager))
            }
            Action::ChooseToAbort(manager) | Action::LearnAbort(manager) => {
                state.with_manager(manager, ABORTED)
            }
            Action::LearnCommit(manager) => state.with_manager(manager, COMMITTED),
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("consistency", |model: &TwoPhase, state: &State| {
                model.committed(*state) == 0 || model.aborted(*state) == 0
            }),
            Property::sometimes("a resource manager committed", |model: &TwoPhase, state| {
                model.committed(*state) != 0
            }),
            Property::sometimes("a resource manager aborted", |model: &TwoPhase, state| {
                model.aborted(*state) != 0
            }),
        ]
    }
}
