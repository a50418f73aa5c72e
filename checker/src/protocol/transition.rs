//! A transition of a protocol: an action at one node.

use std::fmt::{self, Display};

use model::NodeId;

/// An event or a fault at a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// A message in flight arrives, by its number.
    Deliver(u32),
    /// A forged message arrives that was never in flight, by its number.
    Forge(u32),
    /// A timer fires, by its index among those that are set.
    Timeout(u32),
    /// A client makes a request, by its index among those of the node.
    Request(u32),
    Flush,
    /// The oldest frame becomes durable.
    Sync,
    Crash,
    Restart,
    /// The node restarts with only the summary of its log.
    Repair,
    /// A message is lost because its sender has crashed, by its number.
    Lose(u32),
    /// Time passes on all clocks.
    Tick,
}

impl Action {
    /// Returns a number that identifies the action. Delivering a message and forging it have the
    /// same effect on the node, so they have the same code.
    pub fn code(self) -> u32 {
        let (kind, argument) = match self {
            Action::Deliver(message) | Action::Forge(message) => (0, message),
            Action::Timeout(timer) => (1, timer),
            Action::Request(request) => (2, request),
            Action::Flush => (3, 0),
            Action::Sync => (4, 0),
            Action::Crash => (5, 0),
            Action::Restart => (6, 0),
            Action::Lose(message) => (7, message),
            Action::Tick => (8, 0),
            Action::Repair => (9, 0),
        };
        argument << 4 | kind
    }

    /// Returns the action with this code, if it is one that a node takes.
    pub fn from_code(code: u32) -> Option<Action> {
        let argument = code >> 4;
        Some(match code & 15 {
            0 => Action::Deliver(argument),
            1 => Action::Timeout(argument),
            2 => Action::Request(argument),
            3 => Action::Flush,
            4 => Action::Sync,
            5 => Action::Crash,
            6 => Action::Restart,
            9 => Action::Repair,
            _ => return None,
        })
    }
}

/// An action at one node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Transition {
    pub node: NodeId,
    pub action: Action,
    /// The index of the way in which the node's nondeterministic choices are resolved.
    pub branch: u16,
}

impl Transition {
    /// Returns a number that identifies the transition. The numbers are ordered by node.
    pub fn code(self) -> u64 {
        let is_forged = u64::from(matches!(self.action, Action::Forge(_)));
        let action = u64::from(self.action.code());
        u64::from(self.node.0) << 49 | is_forged << 48 | u64::from(self.branch) << 32 | action
    }
}

/// A transition as the steps of a story. There are several if the node makes choices, or if a
/// message is duplicated first.
pub struct StorySteps {
    /// The steps, in order.
    pub lines: Vec<String>,
}

impl Display for StorySteps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.lines.join("\n"))
    }
}
