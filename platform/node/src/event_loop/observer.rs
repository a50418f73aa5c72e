//! The hook through which a system follows its process on the thread of the event loop.

use served::Served;

use crate::event::Event;
use crate::peers::Question;

/// Follows a running node. The event loop calls these methods, so each must be quick.
pub trait Observer<P: Served>: Send {
    /// Receives an event for the operator.
    fn report(&mut self, event: Event);

    /// Receives a question that has arrived at the port for peers.
    fn ask(&mut self, question: Question);

    /// Sees every new state before the clients that caused it get their responses.
    fn observe(&mut self, process: &P) {
        let _ = process;
    }

    /// Returns whether a call may change the state. Only traces show this.
    fn is_update(&self, call: &P::Call) -> bool {
        let _ = call;
        true
    }
}
