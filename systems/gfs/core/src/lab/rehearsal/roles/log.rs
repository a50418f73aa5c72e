//! A log without consensus. It keeps every state, so that a node can lag by any number of commands.

use std::rc::Rc;

use model::NodeId;
use replica::{Directory, Machine, MemberChange};

use crate::lab::member;
use crate::metadata::{Applied, Command, Metadata};
use crate::task::Failure;

/// The replicated state after some commands.
#[derive(Clone)]
pub struct State {
    pub metadata: Metadata,
    pub members: Rc<Directory>,
}

pub struct Log {
    states: Vec<State>,
    /// The time of day and that of the log, in milliseconds.
    pub time: u64,
}

impl Log {
    /// Returns the log of a new cluster, whose first state has some commands.
    pub fn new(founders: usize, commands: Vec<Command>) -> Log {
        let mut members = Directory::default();
        let founding = MemberChange::Found(NodeId::first(founders).map(member).collect());
        members.apply(founding).expect("The directory is empty.");
        let mut metadata = Metadata::default();
        commands.into_iter().for_each(|command| _ = metadata.apply(command, 0));
        Log { states: vec![State { metadata, members: members.into() }], time: 0 }
    }

    pub fn last_index(&self) -> usize {
        self.states.len() - 1
    }

    pub fn state(&self, index: usize) -> &State {
        &self.states[index]
    }

    pub fn latest(&self) -> &State {
        self.state(self.last_index())
    }

    pub fn apply(&mut self, command: Command) -> Applied {
        let mut state = self.latest().clone();
        let reply = state.metadata.apply(command, self.time);
        self.states.push(state);
        reply
    }

    pub fn change_members(&mut self, change: MemberChange) -> Applied {
        let mut state = self.latest().clone();
        let result = Rc::make_mut(&mut state.members).apply(change);
        self.states.push(state);
        match result {
            Ok(_) => Applied::Done,
            Err(why) => Applied::Failed(Failure::Unavailable(why.to_string())),
        }
    }

    /// Applies the command that is due, as the leader does.
    pub fn sweep(&mut self) {
        if let Some((_, command)) = self.latest().metadata.due().filter(|it| it.0 <= self.time) {
            self.apply(command);
        }
    }
}
