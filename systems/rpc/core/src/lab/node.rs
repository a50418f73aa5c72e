//! A server and its clients as nodes. They drive the types that the runtime drives.

use std::collections::VecDeque;
use std::fmt::{self, Display};
use std::time::Duration;

use model::{Event, Mark, NodeId, Out, Process, Protocol};
use serde::{Deserialize, Serialize};

use super::Settings;
use super::monitor::{Call, Outcome};
use crate::Mutant;
use crate::client::{CallError, Cause, Client, Semantics, Step, Transmission};
use crate::message::{AuthError, Refusal, Session};
use crate::server::{Admission, CallId, Limits, Server};

/// The node of the server. All others are clients.
pub const SERVER: NodeId = NodeId(0);

const INTERVAL: Duration = Duration::from_millis(50);
const LEASE_MILLIS: u32 = 200;
const DEADLINE: Duration = Duration::from_millis(600);

/// The reply to a call: the number of the call that was executed.
type Reply = Result<u64, Refusal>;

/// A datagram.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names are those of the client's transmissions")]
pub enum Message {
    Request(Transmission, Call),
    Opened { xid: u32, session: Session },
    Reply { xid: u32, reply: Reply },
}

model::named! {
    /// The timers.
    pub enum Timer {
        /// A client sends its message again.
        Repeat,
        /// A client gives up.
        Deadline,
        /// The procedure that has waited longest takes its next step.
        Work,
    }
}

/// A server or a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    me: NodeId,
    semantics: Semantics,
    limits: Limits,
    mutant: Option<Mutant>,
    /// The number of starts. It stands for the random numbers of a real incarnation.
    starts: u64,
    role: Role,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Role {
    Down,
    Client(Client, Option<Call>),
    /// The server, and its running procedures.
    Server(Server<Reply>, VecDeque<Execution>),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Execution {
    id: Option<CallId>,
    call: Call,
    client: NodeId,
    xid: u32,
}

impl Node {
    pub(super) fn new(me: NodeId, settings: &Settings, mutant: Option<Mutant>) -> Node {
        let (sessions, reply_bytes) = (settings.sessions, settings.replies);
        let limits = Limits { sessions, plain_calls: 0, reply_bytes };
        Node { me, semantics: settings.semantics, limits, mutant, starts: 0, role: Role::Down }
    }

    fn transmit(&mut self, out: &mut Out<Node>) {
        let Role::Client(client, Some(call)) = &mut self.role else { return };
        if let Some(transmission) = client.transmit(LEASE_MILLIS) {
            // The message waits for the number of starts, so that no restart repeats its xid.
            out.send_durable(SERVER, Message::Request(transmission, *call));
            out.set(Timer::Repeat, INTERVAL..INTERVAL);
        }
    }

    fn give_up(&mut self, out: &mut Out<Node>) {
        if let Role::Client(client, Some(_)) = &mut self.role {
            let error = client.give_up(Cause::Timeout);
            self.end_call(Err(error), out);
        }
    }

    fn end_call(&mut self, result: Result<u64, CallError>, out: &mut Out<Node>) {
        let Role::Client(_, pending) = &mut self.role else { return };
        let Some(Call { number, .. }) = pending.take() else { return };
        out.cancel(Timer::Repeat);
        out.cancel(Timer::Deadline);
        out.indicate(match result {
            Ok(result) => Outcome::Returned(number, result),
            Err(CallError::NotExecuted(_)) => Outcome::NotExecuted(number),
            Err(CallError::Unknown(_)) => Outcome::Unknown(number),
        });
    }

    fn receive(&mut self, xid: u32, reply: Reply, opened: Option<Session>, out: &mut Out<Node>) {
        let Role::Client(client, _) = &mut self.role else { return };
        match client.receive(xid, reply.map(|_| opened)) {
            Step::Wait => {}
            Step::Transmit => self.transmit(out),
            Step::Finish(end) => self.end_call(end.map(|()| reply.unwrap_or_default()), out),
        }
    }

    fn serve(&mut self, client: NodeId, message: Transmission, call: Call, out: &mut Out<Node>) {
        let Role::Server(server, running) = &mut self.role else { return };
        let (xid, stamp) = match message {
            Transmission::Call { xid, stamp } => (xid, stamp),
            Transmission::Open { xid, session } => {
                // The session waits for the number of starts, so that no restart repeats it.
                let session = server.open(session);
                return out.send_durable(client, Message::Opened { xid, session });
            }
        };
        let id = stamp.map(|it| CallId::Stamped(it.session, it.sequence));
        let lease = Duration::from_millis(stamp.map_or(0, |it| it.lease.into()));
        let reply = match id.map(|id| server.admit(id, out.now(), lease, true)) {
            Some(Admission::Running | Admission::Drop) => return,
            Some(Admission::Repeat(reply)) => reply,
            Some(Admission::Forgotten) => Err(Refusal::Auth(AuthError::RejectedCredential)),
            Some(Admission::Execute) | None => {
                out.indicate(Outcome::Executed(call.number));
                if running.is_empty() {
                    out.set(Timer::Work, Duration::ZERO..INTERVAL / 2);
                }
                return running.push_back(Execution { id, call, client, xid });
            }
        };
        // A reply is true whatever the server remembers later.
        out.send(client, Message::Reply { xid, reply });
    }

    fn work(&mut self, out: &mut Out<Node>) {
        let Role::Server(server, running) = &mut self.role else { return };
        let Some(execution) = running.pop_front() else { return };
        let Execution { id, call, client, xid } = execution;
        let is_orphan = id.is_some_and(|id| server.is_orphan(id, out.now()));
        if call.is_endless && id.is_some() && !is_orphan {
            running.push_back(execution);
        } else {
            // Only a long procedure asks whether it is an orphan, and half of those finish anyway.
            let is_ended = call.is_endless && is_orphan && call.number % 20 < 10;
            let reply = if is_ended { Err(Refusal::SystemError) } else { Ok(call.number) };
            if is_ended {
                out.indicate(Outcome::OrphanEnded(call.number));
            }
            id.into_iter().for_each(|id| server.finish(id, reply, 1, out.now()));
            // The procedure has run, whatever the server remembers later.
            out.send(client, Message::Reply { xid, reply });
        }
        if !running.is_empty() {
            out.set(Timer::Work, INTERVAL / 10..INTERVAL / 2);
        }
    }
}

impl Process for Node {
    type Request = Call;
    type Indication = Outcome;
    type Message = Message;
    type Timer = Timer;
    type Record = u64;

    fn recover(&mut self, starts: u64) {
        self.starts = starts;
    }

    fn records(&self) -> Vec<u64> {
        vec![self.starts]
    }

    fn start(&mut self, out: &mut Out<Node>) {
        self.starts += 1;
        out.save(self.starts);
        self.role = match self.me {
            SERVER => Role::Server(Server::new(self.starts, self.limits, self.mutant), [].into()),
            _ => Role::Client(Client::new((self.starts as u32) << 16, true, self.mutant), None),
        };
    }

    /// Begins a call. A client that still waits for another one gives that up.
    fn request(&mut self, call: Call, out: &mut Out<Node>) {
        self.give_up(out);
        let Role::Client(client, pending) = &mut self.role else { return };
        *pending = Some(call);
        client.begin(self.semantics);
        out.set(Timer::Deadline, DEADLINE..DEADLINE);
        self.transmit(out);
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Node>) {
        match message {
            Message::Request(transmission, call) => self.serve(from, transmission, call, out),
            Message::Opened { xid, session } => self.receive(xid, Ok(0), Some(session), out),
            Message::Reply { xid, reply } => self.receive(xid, reply, None, out),
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Node>) {
        match timer {
            Timer::Repeat => self.transmit(out),
            Timer::Deadline => self.give_up(out),
            Timer::Work => self.work(out),
        }
    }
}

impl Protocol for Node {
    type Mutant = Mutant;

    const MARKS: &'static [Mark<Node>] = &[Mark {
        name: "a server refuses a session that it has forgotten",
        seen: |event, _| {
            matches!(event, Event::Message(_, Message::Reply { reply: Err(Refusal::Auth(_)), .. }))
        },
    }];

    fn check_step(_: &Node, after: &Node) -> Result<(), String> {
        let Role::Server(server, _) = &after.role else { return Ok(()) };
        let (sessions, _, replies) = server.usage();
        if sessions > after.limits.sessions || replies > after.limits.reply_bytes {
            return Err(format!("The server holds {sessions} sessions and {replies} replies."));
        }
        Ok(())
    }

    fn check_at_rest(nodes: &[&Node]) -> Result<(), String> {
        for node in nodes {
            if let Role::Server(_, running) = &node.role
                && let Some(orphan) = running.front()
            {
                return Err(format!("The orphan #{} is still running.", orphan.call.number));
            }
        }
        Ok(())
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request(Transmission::Open { .. }, _) => f.write_str("Open"),
            Message::Request(Transmission::Call { stamp, .. }, call) => {
                write!(f, "Call #{}", call.number)?;
                stamp.map_or(Ok(()), |it| {
                    write!(f, " session={} sequence={}", it.session, it.sequence)
                })
            }
            Message::Opened { session, .. } => write!(f, "Opened session={session}"),
            Message::Reply { reply: Ok(number), .. } => write!(f, "Reply #{number}"),
            Message::Reply { reply: Err(Refusal::SystemError), .. } => f.write_str("Failed"),
            Message::Reply { .. } => f.write_str("NoSuchSession"),
        }
    }
}
