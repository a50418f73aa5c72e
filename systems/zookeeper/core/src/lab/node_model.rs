//! The duties of a node that the tree does not decide: it obeys its settings, and ends the
//! connections that it cannot serve.

use std::collections::BTreeMap;

use model::NodeId;
use served::{Exit, Input, Output};
use simulator::InterfaceEvent;

use super::{Event, Indication};
use crate::database::Command;
use crate::request::{Request, Transaction, Write};
use crate::response::{Error, Outcome, Response};
use crate::server::{Call, ConnectionId, Greeting, Reply, Settings, Welcome};

/// One node since its start.
#[derive(Default)]
struct Node<'a> {
    /// The calls without a reply.
    calls: BTreeMap<u64, Sent<'a>>,
    connections: BTreeMap<ConnectionId, Connection>,
    /// The calls below this one have timed out.
    forgotten: u64,
    has_leader: bool,
    /// The time of its first output without a leader.
    alone_since: Option<u64>,
    is_full: bool,
}

/// A call, and what was known of its node when it was sent.
struct Sent<'a> {
    call: &'a Call,
    at: u64,
    forgotten: u64,
    is_full: bool,
}

struct Connection {
    is_read_only: bool,
    /// Whether its client waits for the end of a plan that removes the node.
    awaits_removal: bool,
}

/// Checks a run of nodes with these settings.
pub fn check(events: &[(u64, Event)], settings: &Settings) -> Result<(), String> {
    let mut nodes = BTreeMap::<NodeId, Node<'_>>::new();
    for (now, event) in events {
        match event {
            InterfaceEvent::Request(id, Input::Call { id: number, call }) => {
                let node = nodes.entry(*id).or_default();
                let sent =
                    Sent { call, at: *now, forgotten: node.forgotten, is_full: node.is_full };
                node.calls.insert(*number, sent);
            }
            InterfaceEvent::Request(id, Input::Forget { before }) => {
                nodes.entry(*id).or_default().forgotten = *before;
            }
            InterfaceEvent::Indication(id, output) => {
                let checked = nodes.entry(*id).or_default().observe(*id, *now, output, settings);
                checked.map_err(|why| format!("{id} outputs `{output}`, but {why}."))?;
            }
            InterfaceEvent::Crash(id) => _ = nodes.remove(id),
            _ => {}
        }
    }
    Ok(())
}

impl Node<'_> {
    fn observe(
        &mut self,
        me: NodeId,
        now: u64,
        output: &Indication,
        settings: &Settings,
    ) -> Result<(), String> {
        if let Output::Leader { leader, .. } = output {
            self.has_leader = leader.is_some();
        }
        self.alone_since = if self.has_leader { None } else { self.alone_since.or(Some(now)) };
        match output {
            Output::Notice(Reply::Closed(id, _)) => _ = self.connections.remove(id),
            Output::Exit(Exit::Removed)
                if self.connections.values().any(|it| it.awaits_removal) =>
            {
                return Err("the client that has removed it waits for the response".into());
            }
            Output::Reply { id, reply } => {
                let Some(sent) = self.calls.remove(id) else { return Ok(()) };
                return self.check_reply(me, &sent, reply, settings);
            }
            _ => {}
        }
        Ok(())
    }

    fn check_reply(
        &mut self,
        me: NodeId,
        sent: &Sent<'_>,
        reply: &Reply,
        settings: &Settings,
    ) -> Result<(), String> {
        match (sent.call, reply) {
            (Call::Connect(id, greeting), Reply::Connected(welcome)) => {
                let is_read_only = welcome.is_read_only;
                self.connections.insert(*id, Connection { is_read_only, awaits_removal: false });
                self.check_welcome(greeting, welcome, settings)
            }
            (Call::Request(id, _, request), Reply::Response(_, outcome)) => {
                let Some(connection) = self.connections.get_mut(id) else {
                    return Err("the connection has ended".into());
                };
                connection.awaits_removal =
                    matches!(outcome, Ok(Response::Plan(plan)) if plan.removes(me));
                if sent.is_full && matches!(outcome, Ok(Response::Created(..))) {
                    return Err("its database is full".into());
                }
                connection.check_refusal(request, outcome, settings)
            }
            (_, Reply::Overview(overview)) => {
                // The journal has a copy of all that deletions can free.
                self.is_full |= overview.size / 2 > settings.max_size;
                self.check_closed(sent, settings)
            }
            (_, Reply::Journal(_, entries)) => {
                entries.iter().try_for_each(|it| check_command(&it.command, settings))
            }
            _ => Ok(()),
        }
    }

    fn check_welcome(
        &self,
        greeting: &Greeting,
        welcome: &Welcome,
        settings: &Settings,
    ) -> Result<(), String> {
        let mut timeouts = [settings.min_timeout, greeting.handshake.timeout, settings.max_timeout];
        timeouts.sort_unstable();
        if welcome.timeout != timeouts[1] {
            return Err(format!(
                "the timeout is {} ms instead of {}",
                welcome.timeout, timeouts[1]
            ));
        }
        let may_be_read_only =
            settings.has_read_only_mode && greeting.can_be_read_only && !self.has_leader;
        if welcome.is_read_only && !may_be_read_only {
            return Err("it has a leader, or the client or its settings forbid that mode".into());
        }
        Ok(())
    }

    /// Checks that it has ended the connections that it could not serve when a call was sent.
    fn check_closed(&self, sent: &Sent<'_>, settings: &Settings) -> Result<(), String> {
        // The client would take the next response for the one that it has missed.
        for (id, old) in self.calls.range(..sent.forgotten) {
            if matches!(old.call, Call::Connect(..) | Call::Request(..)) {
                return Err(format!("#{id} has timed out, and its connection is still open"));
            }
        }
        // A removed node waits twice, and its clock may be slow.
        let patience = settings.patience.as_nanos() as u64 * 5 / 2;
        let is_isolated = self.alone_since.is_some_and(|since| sent.at > since + patience);
        match self.connections.iter().find(|(_, it)| is_isolated && !it.is_read_only) {
            Some((id, _)) => Err(format!("it keeps c{id} from trying a node that has a leader")),
            None => Ok(()),
        }
    }
}

impl Connection {
    /// Checks that only a read-only connection refuses requests, and only those that need a leader.
    fn check_refusal(
        &self,
        request: &Request,
        outcome: &Outcome,
        settings: &Settings,
    ) -> Result<(), String> {
        let needs_leader = match request {
            // The session may be one that only this node knows.
            Request::Transaction(Transaction::Close) => return Ok(()),
            Request::Transaction(_) | Request::Sync | Request::Reconfigure(_) => true,
            Request::Read(_) | Request::MultiRead(_) => settings.has_linearizable_reads,
            _ => false,
        };
        if (self.is_read_only && needs_leader) != (*outcome == Err(Error::NotReadOnly)) {
            return Err(format!("that is wrong for `{request}` in the mode of its connection"));
        }
        Ok(())
    }
}

/// Checks that a command in the log has obeyed the settings.
fn check_command(command: &Command, settings: &Settings) -> Result<(), String> {
    let is_refusal = |it: &Transaction| matches!(it, Transaction::One(Write::Refuse(_)));
    let has_room = settings.max_size >= Settings::default().max_size;
    match command {
        Command::Connect(handshake)
            if !(settings.min_timeout..=settings.max_timeout).contains(&handshake.timeout) =>
        {
            Err(format!("`{command}` has another timeout than its client was granted"))
        }
        Command::Batch(batch) if has_room && batch.transactions.iter().any(is_refusal) => {
            Err(format!("there was room for `{command}`"))
        }
        _ => Ok(()),
    }
}
