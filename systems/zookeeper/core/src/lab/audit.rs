//! Compares everything that clients have received with the reference model.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use model::NodeId;
use replica::Machine;
use served::{Input, Output};
use simulator::InterfaceEvent;
use simulator::timed::MILLIS;

use super::connection_model::ConnectionModel;
use super::reconfig_model::ReconfigModel;
use super::timeline::Timeline;
use super::{Event, FOREIGN_ZXID, backup, is_wrong};
use crate::Database;
use crate::database::{GRACE, JournalEntry};
use crate::response::Zxid;
use crate::server::{Call, ConnectionId, Export, Reply};

/// The age of the oldest state that a node may show: the grace, on a clock that is a tenth slow.
const MAX_STALENESS: u64 = GRACE * MILLIS * 10 / 9;

struct Audit<'a> {
    timeline: Timeline<'a>,
    connections: BTreeMap<(NodeId, ConnectionId), ConnectionModel>,
    /// The time at which a client first saw each zxid that was then the highest.
    first_seen: BTreeMap<Zxid, u64>,
    reconfigs: ReconfigModel,
    /// The parts of each backup so far, with the place of the next one.
    backups: BTreeMap<(NodeId, Zxid), (Database, Option<Bytes>)>,
}

/// Checks a run as far as its clients have fetched the journal. `refused` has the calls that have
/// taken a plan to a leader, for a client that has then got an error.
pub fn check(events: &[(u64, Event)], refused: &[u64]) -> Result<(), String> {
    let journal = journal(events)?;
    let (connections, first_seen, reconfigs, backups) = Default::default();
    let timeline = Timeline::of(&journal)?;
    let mut audit = Audit { timeline, connections, first_seen, reconfigs, backups };
    let mut calls = BTreeMap::new();
    for (now, event) in events {
        match event {
            InterfaceEvent::Request(node, Input::Call { id, call }) => {
                calls.insert((node, id), (*now, call));
                if let Call::BeginPlan(plan, _) = call
                    && !refused.contains(id)
                {
                    audit.reconfigs.begun.insert(*id, (**plan).clone());
                }
            }
            InterfaceEvent::Indication(node, Output::Reply { id, reply }) => {
                let Some((sent, call)) = calls.remove(&(node, id)) else { continue };
                if matches!(reply, Reply::Response(_, Err(_))) {
                    audit.reconfigs.begun.remove(id);
                }
                let checked = audit.check_reply(*node, sent..*now, call, reply);
                checked
                    .map_err(|why| format!("{node} answers `{call}` with `{reply}`, but {why}."))?;
            }
            InterfaceEvent::Indication(node, Output::Notice(Reply::Event(owners, event))) => {
                for owner in owners {
                    if let Some(connection) = audit.connections.get_mut(&(*node, *owner)) {
                        connection.received.push_back(event.clone());
                    }
                }
            }
            InterfaceEvent::Indication(node, Output::Leader { leader, .. }) => {
                audit.reconfigs.note_leader(*node, *leader, *now);
            }
            InterfaceEvent::Crash(node) => audit.reconfigs.note_leader(*node, None, *now),
            _ => {}
        }
    }
    audit.reconfigs.check_changes(&audit.timeline)
}

fn journal(events: &[(u64, Event)]) -> Result<Vec<JournalEntry>, String> {
    let mut journal = Vec::new();
    for (_, event) in events {
        let InterfaceEvent::Indication(node, Output::Reply { reply, .. }) = event else { continue };
        let Reply::Journal(first, entries) = reply else { continue };
        for (index, entry) in (*first as usize..).zip(entries) {
            if index == journal.len() {
                journal.push(entry.clone());
            } else if journal.get(index).is_some_and(|known| known != entry) {
                return Err(format!("{node} differs from another node at `{}`.", entry.command));
            }
        }
    }
    Ok(journal)
}

impl Audit<'_> {
    fn check_reply(
        &mut self,
        node: NodeId,
        time: Range<u64>,
        call: &Call,
        reply: &Reply,
    ) -> Result<(), String> {
        if let Reply::Response(zxid, outcome) = reply {
            let sent = (node, time.clone(), call);
            self.reconfigs.check_response(&self.timeline, sent, *zxid, outcome)?;
        }
        match (call, reply) {
            (Call::Connect(id, greeting), Reply::Connected(welcome)) => {
                if is_wrong(&greeting.handshake.password) {
                    return Err("the password is wrong".into());
                }
                if greeting.handshake.seen == FOREIGN_ZXID {
                    return Err("the client has seen a later state".into());
                }
                let client = greeting.identity.clone();
                let connection = ConnectionModel::new(*welcome, greeting.handshake.seen, client);
                self.connections.insert((node, *id), connection);
            }
            (Call::Request(id, _, request), Reply::Response(zxid, outcome)) => {
                let Some(connection) = self.connections.get_mut(&(node, *id)) else {
                    return Ok(());
                };
                connection.check(&self.timeline, request, *zxid, outcome)?;
                match self.first_seen.range(zxid + 1..).next() {
                    None => _ = self.first_seen.entry(*zxid).or_insert(time.end),
                    Some(_) if connection.welcome.is_read_only => {}
                    Some((later, seen)) if seen + MAX_STALENESS < time.start => {
                        return Err(format!("a client saw {later:#x} more than the grace before"));
                    }
                    Some(_) => {}
                }
            }
            (Call::Export(place), Reply::Export(Some(export))) => {
                if place.as_ref().is_some_and(|(zxid, _)| *zxid != export.zxid) {
                    return Err("that is a part of another state".into());
                }
                let place = place.clone().unwrap_or_default().1;
                self.add_to_backup(node, place, export)?;
            }
            (Call::Export(None), Reply::Export(None)) => return Err("no import runs".into()),
            _ => {}
        }
        Ok(())
    }

    /// Takes the part that begins at a place, and checks the backup after its last one.
    fn add_to_backup(&mut self, node: NodeId, place: Bytes, export: &Export) -> Result<(), String> {
        let (database, expected) = self.backups.entry((node, export.zxid)).or_default();
        if !place.is_empty() && *expected != Some(place) {
            return Ok(());
        }
        database.add_part(export.part.clone());
        expected.clone_from(&export.next);
        match self.timeline.at(export.zxid) {
            Some(tree) if export.next.is_none() => backup::check(database, tree),
            _ => Ok(()),
        }
    }
}
