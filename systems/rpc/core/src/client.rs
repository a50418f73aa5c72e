//! The client's side of a call: when it is sent again, and what its failure means.
//!
//! A driver calls [`Client::begin`], and then [`Client::transmit`] at once and after every silence
//! or broken connection. It passes each reply to [`Client::receive`], and calls
//! [`Client::give_up`] when its time is over.

use core::fmt::{self, Display};

use onc::xdr;
use serde::{Deserialize, Serialize};

use crate::Mutant;
use crate::message::AuthError::{BadCredential, RejectedCredential};
use crate::message::{Refusal, Session, Stamp};

model::named! {
    /// How often a call may be executed.
    pub enum Semantics {
        /// The call is sent once. Any loss leaves its outcome unknown.
        Maybe,
        /// The call is repeated until it is answered, also to a server that has restarted. It suits
        /// idempotent procedures.
        AtLeastOnce,
        /// The call is repeated within a session. A result means that it was executed exactly once.
        /// A server without sessions gets the call only once.
        AtMostOnce,
    }
}

/// The failure of a call.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum CallError {
    /// The procedure has had no effect, and never will. The caller may repeat the call.
    NotExecuted(Cause),
    /// The procedure may have run, or may still run.
    Unknown(Cause),
}

/// The reason why a call has failed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Cause {
    /// No reply has arrived in time.
    Timeout,
    /// The server cannot be reached, or has closed the connection.
    Unreachable,
    /// The server has restarted, or has evicted the session.
    SessionLost,
    /// The server has refused the call.
    Refused(Refusal),
    /// The arguments have no encoding.
    BadArguments(xdr::Error),
    /// The call is larger than this number of bytes, which is the limit of its transport.
    TooLarge(usize),
    /// The result cannot be decoded.
    BadResult(xdr::Error),
}

/// A message that a driver must send.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Transmission {
    /// Asks for a session, which is `session` if the server still has that.
    Open { xid: u32, session: Session },
    /// A copy of the call.
    Call { xid: u32, stamp: Option<Stamp> },
}

/// What a driver does after a reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// Ignores the reply, which belongs to an earlier message.
    Wait,
    /// Calls [`Client::transmit`] at once.
    Transmit,
    /// Ends the call, with the reply's result or with this error.
    Finish(Result<(), CallError>),
}

/// One client of one server. It has one call at a time.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    /// Whether the transport itself may deliver a message twice, as UDP does.
    is_duplicating: bool,
    binding: Binding,
    /// Whether the server must confirm the binding before the next call.
    is_in_doubt: bool,
    /// The xid of the latest message.
    xid: u32,
    phase: Phase,
    mutant: Option<Mutant>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Binding {
    None,
    /// The session, and the number of its latest call.
    Session(Session, u64),
    /// The server has no sessions.
    Plain,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Idle,
    /// The call waits for a session. No copy of it can be executed.
    Opening {
        is_second_session: bool,
    },
    Calling {
        form: Form,
        copies: Copies,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Form {
    Once,
    Repeated,
    Stamped { is_second_session: bool },
}

/// The number of copies of a call that have left.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Copies {
    None,
    One,
    Several,
}

impl Client {
    /// Creates a client whose xids follow `xid`. That must differ from those of recent clients at
    /// the same address, so a driver draws it at random.
    pub fn new(xid: u32, is_duplicating: bool, mutant: Option<Mutant>) -> Client {
        let (binding, phase) = (Binding::None, Phase::Idle);
        Client { is_duplicating, binding, is_in_doubt: true, xid, phase, mutant }
    }

    /// Makes the next call confirm its session first. A driver calls it after a pause, in which the
    /// server may have restarted. That costs a round trip, and spares the call an unknown outcome.
    pub fn doubt_session(&mut self) {
        self.is_in_doubt = true;
    }

    /// Begins a call.
    pub fn begin(&mut self, semantics: Semantics) {
        match semantics {
            Semantics::Maybe => self.enter(Phase::calling(Form::Once)),
            Semantics::AtLeastOnce => self.enter(Phase::calling(Form::Repeated)),
            Semantics::AtMostOnce if self.is_in_doubt => {
                self.enter(Phase::Opening { is_second_session: false });
            }
            Semantics::AtMostOnce => self.call_as_bound(false),
        }
    }

    /// Returns whether [`transmit`](Client::transmit) would return a message.
    pub fn may_transmit(&self) -> bool {
        match self.phase {
            Phase::Idle => false,
            Phase::Opening { .. } => true,
            Phase::Calling { form, copies } => form != Form::Once || copies == Copies::None,
        }
    }

    /// Returns the next message, and assumes that it arrives. `lease` is that of a [`Stamp`].
    pub fn transmit(&mut self, lease: u32) -> Option<Transmission> {
        if !self.may_transmit() {
            return None;
        }
        let (xid, (session, sequence)) = (self.xid, self.session());
        let Phase::Calling { form, copies } = &mut self.phase else {
            return Some(Transmission::Open { xid, session });
        };
        *copies = if *copies == Copies::None { Copies::One } else { Copies::Several };
        let is_stamped = matches!(form, Form::Stamped { .. });
        let has_session = matches!(self.binding, Binding::Session(..));
        assert!(has_session || !is_stamped, "A stamped call keeps its session until it ends.");
        let stamp = is_stamped.then_some(Stamp { session, sequence, lease });
        Some(Transmission::Call { xid, stamp })
    }

    /// Returns whether a copy of the call has left, so that it may be executed.
    pub fn is_in_flight(&self) -> bool {
        matches!(self.phase, Phase::Calling { copies: Copies::One | Copies::Several, .. })
    }

    /// Returns whether the client waits for a session, so that a result must be decoded as one.
    pub fn is_opening(&self) -> bool {
        matches!(self.phase, Phase::Opening { .. })
    }

    /// Handles a reply. A result has a session if the client is opening one.
    pub fn receive(&mut self, xid: u32, reply: Result<Option<Session>, Refusal>) -> Step {
        if xid != self.xid && self.mutant != Some(Mutant::AcceptAnyReply) {
            return Step::Wait;
        }
        match (self.phase, reply) {
            (Phase::Idle, _) => Step::Wait,
            (Phase::Opening { is_second_session }, reply) => {
                self.binding = match (reply, self.session()) {
                    (Ok(Some(new)), (old, sequence)) if new == old => {
                        Binding::Session(old, sequence)
                    }
                    (Ok(Some(new)), _) => Binding::Session(new, 0),
                    _ => Binding::Plain,
                };
                self.is_in_doubt = false;
                self.call_as_bound(is_second_session);
                Step::Transmit
            }
            (Phase::Calling { .. }, Ok(_)) => {
                self.phase = Phase::Idle;
                Step::Finish(Ok(()))
            }
            (Phase::Calling { form, copies }, Err(refusal)) => self.refused(form, copies, refusal),
        }
    }

    /// Ends the call without a reply.
    pub fn give_up(&mut self, cause: Cause) -> CallError {
        let is_unknown = self.is_in_flight() && self.mutant != Some(Mutant::TimeoutIsFailure);
        (self.phase, self.is_in_doubt) = (Phase::Idle, true);
        if is_unknown { CallError::Unknown(cause) } else { CallError::NotExecuted(cause) }
    }

    fn refused(&mut self, form: Form, copies: Copies, refusal: Refusal) -> Step {
        self.phase = Phase::Idle;
        let cause = Cause::Refused(refusal);
        Step::Finish(Err(match (form, refusal) {
            (_, Refusal::SystemError) => CallError::Unknown(cause),
            (
                Form::Stamped { is_second_session },
                Refusal::Auth(RejectedCredential | BadCredential),
            ) => {
                self.is_in_doubt = true;
                // The server has refused one copy. It may have executed another before it forgot.
                // A server of another kind at the same address may call the stamp malformed.
                let was_only_copy = copies == Copies::One && !self.is_duplicating;
                if !was_only_copy && self.mutant != Some(Mutant::RepeatInNewSession) {
                    CallError::Unknown(Cause::SessionLost)
                } else if is_second_session {
                    CallError::NotExecuted(Cause::SessionLost)
                } else {
                    self.enter(Phase::Opening { is_second_session: true });
                    return Step::Transmit;
                }
            }
            // A session gives all copies the same answer.
            (Form::Stamped { .. }, _) => CallError::NotExecuted(cause),
            // An earlier copy may have reached an earlier incarnation.
            _ if copies == Copies::Several => CallError::Unknown(cause),
            _ => CallError::NotExecuted(cause),
        }))
    }

    fn call_as_bound(&mut self, is_second_session: bool) {
        let Binding::Session(_, sequence) = &mut self.binding else {
            return self.enter(Phase::calling(Form::Once));
        };
        *sequence += 1;
        self.enter(Phase::calling(Form::Stamped { is_second_session }));
    }

    fn enter(&mut self, phase: Phase) {
        (self.xid, self.phase) = (self.xid.wrapping_add(1), phase);
    }

    fn session(&self) -> (Session, u64) {
        match self.binding {
            Binding::Session(session, sequence) => (session, sequence),
            Binding::None | Binding::Plain => Default::default(),
        }
    }
}

impl Phase {
    fn calling(form: Form) -> Phase {
        Phase::Calling { form, copies: Copies::None }
    }
}

impl Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CallError::NotExecuted(cause) => write!(f, "the call was not executed: {cause}"),
            CallError::Unknown(cause) => write!(f, "the call may have been executed: {cause}"),
        }
    }
}

impl core::error::Error for CallError {}

impl Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Timeout => f.write_str("no reply has arrived in time"),
            Cause::Unreachable => f.write_str("the server cannot be reached"),
            Cause::SessionLost => f.write_str("the server has restarted or evicted the session"),
            Cause::Refused(refusal) => refusal.fmt(f),
            Cause::BadArguments(error) => write!(f, "the arguments are invalid: {error}"),
            Cause::TooLarge(limit) => write!(f, "this transport carries at most {limit} bytes"),
            Cause::BadResult(error) => write!(f, "the result is invalid: {error}"),
        }
    }
}
