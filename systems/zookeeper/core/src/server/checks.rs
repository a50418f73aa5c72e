//! The mutants of a server, and the properties that the simulator verifies.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use model::{Epoch, Event, Invariant, Mark, Protocol, named};
use replica::Message;

use super::connection::State;
use super::{Contact, Member, Ordered, Purpose, Server};

named! {
    /// The deliberate bugs of a server.
    pub enum Mutant {
        /// A read does not wait for the earlier writes of its connection.
        ReadOvertakes,
        /// Responses go out before the events of the same transactions.
        LateEvents,
        /// A node resumes a session from its own state, which may be older than what the client
        /// saw.
        LocalResume,
        /// A node answers although no renewal covers the request.
        NoRenewal,
        /// A `sync` does not ask the leader.
        LocalSync,
        /// Connections stay open when the node receives a whole state.
        KeepsWatches,
        /// A restored watch ignores what has happened since the client's last response.
        ForgetsMissed,
        /// The leader proposes the changes of a `reconfig` one by one, without an intent.
        NoIntent,
        /// A `reconfig` fails if the leader does not answer, although it may take effect.
        RefusesUnknownPlan,
        /// A node responds to the `reconfig` that has removed it without firing the client's watch.
        SilentRemoval,
        /// A request that is larger than the window of its connection waits for ever.
        StarvesLargeRequest,
        /// A node counts the timeout of a session that it holds from the handshake.
        ForgetsRequests,
        /// The leader lets a silent node keep its sessions alive forever.
        NoRevocation,
    }
}

impl<O: Protocol + Order<Command = Ordered>> Protocol for Server<O> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "nodes at one slot have the same totals", holds: Self::totals_agree }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "several transactions share a command",
            seen: |_, server| server.connections.values().any(|it| it.sent.len() > 1),
        },
        Mark {
            name: "a read waits for a renewal",
            seen: |_, server| {
                server.connections.values().any(|it| it.is_renewing && !it.queue.is_empty())
            },
        },
        Mark {
            name: "a request arrives behind a barrier",
            seen: |event, server| {
                matches!(event, Event::Request(_))
                    && server.connections.values().any(|it| it.is_syncing && it.queue.len() > 1)
            },
        },
        Mark {
            name: "a leader changes several members",
            seen: |_, server| server.configuring.len() > 1,
        },
        Mark {
            name: "a leader has proposed a step of a plan",
            seen: |_, server| {
                !server.configuring.is_empty() && server.database().totals().configuration > 0
            },
        },
        Mark {
            name: "a node learns that its holds are revoked",
            seen: |_, server| server.database().revocation(server.member.id()).is_some(),
        },
        Mark {
            name: "a node releases a session",
            seen: |_, server| server.pending.values().any(|it| *it == Purpose::Release),
        },
        Mark { name: "a client removes its own node", seen: |_, server| server.owes_response() },
        Mark { name: "a node is isolated", seen: |_, server| server.contact == Contact::Isolated },
        Mark {
            name: "a node receives a state",
            seen: |event, _| matches!(event, Event::Message(_, Message::State(_))),
        },
    ];

    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        after.check_connections()?;
        after.check_progress()?;
        after.check_contact()?;
        after.check_retries(before)?;
        Member::check_step(&before.member, &after.member)
    }

    fn is_periodic(message: &Self::Message) -> bool {
        Member::<O>::is_periodic(message)
    }

    /// Without requests, every session ends, and takes its ephemeral znodes and its watches along.
    fn check_at_rest(servers: &[&Self]) -> Result<(), String> {
        for server in servers {
            let (node, totals) = (server.member.id(), server.database().totals());
            let left = [
                ("sessions", totals.sessions as usize),
                ("ephemeral znodes", totals.ephemerals as usize),
                ("connections", server.connections.len()),
                ("watches", server.watches.counts().2),
                ("calls without a reply", server.pending.len()),
            ];
            if let Some((what, count)) = left.into_iter().find(|(_, count)| *count > 0) {
                return Err(format!("{node} still has {count} {what}."));
            }
            server.database().check()?;
            if server.published_members().is_none() {
                return Err(format!("The configuration at {node} does not list the members."));
            }
        }
        Member::check_at_rest(&Vec::from_iter(servers.iter().map(|server| &server.member)))
    }

    fn is_joining(&self) -> bool {
        self.member.is_joining()
    }

    const EPOCH_NAME: &'static str = O::EPOCH_NAME;

    fn epoch(&self) -> Option<Epoch> {
        self.member.epoch()
    }
}

impl<O: Order<Command = Ordered>> Server<O> {
    fn totals_agree(servers: &[&Self]) -> Result<(), String> {
        for pair in servers.windows(2) {
            let [one, other] = pair else { continue };
            let slot = one.member.replica().applied();
            if slot == other.member.replica().applied()
                && one.database().totals() != other.database().totals()
            {
                let (one, other) = (one.member.id(), other.member.id());
                return Err(format!("{one} and {other} have different totals at slot {slot}."));
            }
        }
        Ok(())
    }

    /// Checks that exactly the open connections are listed, and that each still owns its session.
    fn check_connections(&self) -> Result<(), String> {
        let mut open = 0;
        for (id, connection) in &self.connections {
            let State::Open(owner) = connection.state else { continue };
            let generation = self.database().session(owner.session).map(|it| it.generation);
            if generation != Some(owner.generation)
                || self.by_session.get(&owner.session) != Some(id)
            {
                return Err(format!("c{id} is open, but no longer owns its {owner}."));
            }
            let hold = self.database().hold_of(owner.session);
            let is_own = hold.is_some_and(|it| it.generation == owner.generation);
            if connection.is_held != is_own {
                return Err(format!("c{id} and the database differ about the hold on {owner}."));
            }
            open += 1;
        }
        if open != self.by_session.len() || self.watches.counts().0 > self.connections.len() {
            return Err("A closed connection still has a session or a watch.".into());
        }
        if !self.watches.is_consistent() {
            return Err("The indexes of the watches contradict each other.".into());
        }
        Ok(())
    }

    /// Checks that no connection waits for a reply that cannot come. Its client would give up and
    /// connect again, which hides the fault.
    fn check_progress(&self) -> Result<(), String> {
        for (id, connection) in &self.connections {
            let (mut commands, mut renewals, mut barriers) = (0, 0, 0);
            for purpose in self.pending.values().filter(|it| it.connection() == Some(*id)) {
                match purpose {
                    Purpose::Renewal(..) => renewals += 1,
                    Purpose::Barrier(..) => barriers += 1,
                    _ => commands += 1,
                }
            }
            let awaited =
                [!connection.sent.is_empty(), connection.is_renewing, connection.is_syncing];
            if awaited.map(usize::from) != [commands, renewals, barriers] {
                return Err(format!("c{id} waits for other calls than the replica has."));
            }
            let awaits_tick = connection.is_held
                && connection.queue.iter().any(|it| !connection.covers(it.arrived));
            let continues = awaited.contains(&true) || awaits_tick || self.active.contains(id);
            if !connection.queue.is_empty() && !continues {
                return Err(format!("c{id} has requests, and nothing will continue them."));
            }
        }
        Ok(())
    }

    /// Checks that the connections fit what the replica knows of a leader.
    fn check_contact(&self) -> Result<(), String> {
        let has_leader = self.member.replica().leader().1.is_some();
        let fits = |state| match self.contact {
            Contact::Isolated => matches!(state, State::ReadOnly(_)),
            Contact::Led | Contact::Waiting => !matches!(state, State::ReadOnly(_)),
        };
        if has_leader != (self.contact == Contact::Led)
            || !self.connections.values().all(|it| fits(it.state))
        {
            return Err(format!("The leader or a connection does not fit {:?}.", self.contact));
        }
        Ok(())
    }

    /// Checks that a step does not make the replica give up a command for which a client waits.
    fn check_retries(&self, before: &Self) -> Result<(), String> {
        let retried = |server: &Self| server.member.replica().requests_in_flight();
        let is_awaited = self.connections.values().any(|it| !it.sent.is_empty() || it.is_renewing);
        if is_awaited && retried(before) > 0 && retried(self) == 0 {
            return Err("The replica has dropped a command for which a client waits.".into());
        }
        Ok(())
    }
}
