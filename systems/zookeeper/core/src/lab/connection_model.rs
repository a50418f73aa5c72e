//! The reference model of one connection: its logins, its watches, and each response and event.

use std::collections::VecDeque;

use super::timeline::Timeline;
use super::tree_model::{Tree, allows, is_within};
use crate::acl::{Id, Identity, READ};
use crate::request::{Read, Request, Transaction, WatchKind, Write};
use crate::response::{Error, Event, EventKind, Outcome, Response, Zxid};
use crate::server::Welcome;

pub struct ConnectionModel {
    pub welcome: Welcome,
    /// The events that have arrived, and that no transaction has explained yet.
    pub received: VecDeque<Event>,
    /// The last transaction that the client has seen.
    seen: Zxid,
    is_closed: bool,
    client: Identity,
    watches: Vec<(String, WatchKind)>,
    /// The events that must have arrived before the current response.
    due: Vec<Event>,
}

impl ConnectionModel {
    pub fn new(welcome: Welcome, seen: Zxid, client: Identity) -> ConnectionModel {
        let (received, watches, due) = Default::default();
        ConnectionModel { welcome, received, seen, is_closed: false, client, watches, due }
    }

    /// Checks the next response, and the events before it, if the timeline reaches its zxid.
    pub fn check(
        &mut self,
        timeline: &Timeline<'_>,
        request: &Request,
        zxid: Zxid,
        outcome: &Outcome,
    ) -> Result<(), String> {
        let seen = std::mem::replace(&mut self.seen, zxid);
        if zxid < seen {
            return Err(format!("its client has seen {seen:#x}"));
        }
        let Some(tree) = timeline.at(zxid) else { return Ok(()) };
        for passed in (seen + 1..=zxid).map_while(|it| timeline.at(it)) {
            self.fire(passed);
        }
        let is_read_only = self.welcome.is_read_only;
        let expected = match request {
            _ if is_read_only && *outcome == Err(Error::NotReadOnly) => outcome.clone(),
            Request::Transaction(it) if !is_read_only => self.result(timeline, it, zxid)?,
            _ => self.answer(tree, request).unwrap_or_else(|| outcome.clone()),
        };
        if *outcome != expected {
            return Err(format!("the response is {outcome:?} instead of {expected:?}"));
        }
        for event in self.due.drain(..) {
            if self.received.pop_front().as_ref() != Some(&event) {
                return Err(format!("the event `{event}` has not come before, or not in its turn"));
            }
        }
        match self.received.front() {
            Some(event) if event.zxid <= zxid => Err(format!("no watch explains `{event}`")),
            _ => Ok(()),
        }
    }

    fn result(
        &mut self,
        timeline: &Timeline<'_>,
        sent: &Transaction,
        zxid: Zxid,
    ) -> Result<Outcome, String> {
        if let Some((batch, executed, outcome)) = timeline.transactions.get(&zxid)
            && batch.owner.session == self.welcome.session
            && batch.identity == self.client
        {
            if self.is_closed {
                return Ok(Err(Error::SessionExpired));
            }
            if is_executed_as(sent, executed) {
                self.is_closed = *sent == Transaction::Close;
                return Ok(outcome.clone());
            }
        }
        Err("another transaction has that zxid, or it ran with other logins".into())
    }

    /// Returns the response to a request that the node answers alone, if the tree decides it.
    fn answer(&mut self, tree: &Tree, request: &Request) -> Option<Outcome> {
        match request {
            Request::Read(read) => return Some(self.read(tree, read)),
            Request::MultiRead(reads) => {
                let results = reads.iter().map(|read| match read {
                    Read::GetData(..) | Read::GetChildren(..) => self.read(tree, read),
                    _ => Err(Error::BadArguments),
                });
                return Some(Ok(Response::Multi(results.collect())));
            }
            Request::WhoAmI => return Some(Ok(Response::Identity(self.client.clone()))),
            Request::Login(logins) => {
                for login in logins {
                    if !self.client.logins.contains(login) {
                        self.client.logins.push(login.clone());
                    }
                }
            }
            Request::AddWatch(path, kind) => self.watches.push((path.clone(), *kind)),
            Request::RestoreWatches(seen, watches) => {
                for (path, kind) in watches {
                    self.restore(tree, path, *kind, *seen);
                }
            }
            Request::CheckWatch(path, kind) | Request::RemoveWatch(path, kind) => {
                let is_meant =
                    |it: &(String, _)| it.0 == *path && kind.is_none_or(|kind| kind == it.1);
                if !self.watches.iter().any(is_meant) {
                    return Some(Err(Error::NoWatcher));
                }
                if matches!(request, Request::RemoveWatch(..)) {
                    self.watches.retain(|it| !is_meant(it));
                }
            }
            Request::Reconfigure(_) if self.client.logins.contains(&Id::Super) => return None,
            Request::Reconfigure(_) => return Some(Err(Error::NoAuth)),
            Request::Refuse(error) => return Some(Err(*error)),
            Request::Transaction(Transaction::Close) if self.welcome.session < 0 => {}
            Request::Transaction(_) => return Some(Err(Error::NotReadOnly)),
            Request::Sync | Request::Ping => {}
        }
        Some(Ok(Response::Done))
    }

    fn read(&mut self, tree: &Tree, read: &Read) -> Outcome {
        let outcome = tree.read(read, self.welcome.session, &self.client);
        let watch = match read {
            Read::Exists(path, true) if outcome != Err(Error::NoAuth) => (path, WatchKind::Data),
            Read::GetData(path, true) if outcome.is_ok() => (path, WatchKind::Data),
            Read::GetChildren(path, true) if outcome.is_ok() => (path, WatchKind::Children),
            _ => return outcome,
        };
        self.watches.push((watch.0.clone(), watch.1));
        outcome
    }

    fn restore(&mut self, tree: &Tree, path: &str, watch: WatchKind, seen: Zxid) {
        let exists = Read::Exists(path.into(), false);
        let is_hidden =
            tree.read(&exists, self.welcome.session, &self.client) == Err(Error::NoAuth);
        let stat = tree.znodes.get(path).map(|it| it.stat);
        if watch == WatchKind::Absent && (stat.is_none() || is_hidden) {
            return self.watches.push((path.into(), WatchKind::Data));
        }
        let kind = match (stat, watch) {
            _ if is_hidden => return self.watches.push((path.into(), watch)),
            (Some(_), WatchKind::Absent) => EventKind::Created,
            (None, WatchKind::Data | WatchKind::Children) => EventKind::Deleted,
            (Some(stat), WatchKind::Data) if seen < stat.mzxid => EventKind::DataChanged,
            (Some(stat), WatchKind::Children) if seen < stat.pzxid => EventKind::ChildrenChanged,
            _ => return self.watches.push((path.into(), watch)),
        };
        self.due.push(Event { kind, path: path.into(), zxid: -1 });
    }

    fn fire(&mut self, tree: &Tree) {
        for (event, list) in &tree.events {
            let is_about_children = event.kind == EventKind::ChildrenChanged;
            let fires = |(path, kind): &(String, WatchKind)| match kind {
                WatchKind::Recursive => is_within(&event.path, path) && !is_about_children,
                _ if *path != event.path => false,
                WatchKind::Persistent => true,
                WatchKind::Children => is_about_children || event.kind == EventKind::Deleted,
                WatchKind::Data | WatchKind::Absent => !is_about_children,
            };
            if self.watches.iter().any(fires) && allows(list, &self.client, READ) {
                self.due.push(event.clone());
            }
            let lasts = |kind| matches!(kind, WatchKind::Persistent | WatchKind::Recursive);
            self.watches.retain(|it| lasts(it.1) || !fires(it));
        }
    }
}

/// Returns whether the log has a transaction as it was sent. A full node refuses its growth.
fn is_executed_as(sent: &Transaction, executed: &Transaction) -> bool {
    let stands_for = |(sent, executed): (&Write, &Write)| {
        let may_grow = match sent {
            Write::SetData(_, Some(data), _) => !data.is_empty(),
            other => matches!(other, Write::Create(_)),
        };
        sent == executed || (may_grow && *executed == Write::Refuse(Error::QuotaExceeded))
    };
    match (sent, executed) {
        (Transaction::One(sent), Transaction::One(executed)) => stands_for((sent, executed)),
        (Transaction::Multi(sent), Transaction::Multi(executed)) => {
            sent.len() == executed.len() && sent.iter().zip(executed).all(stands_for)
        }
        _ => sent == executed,
    }
}
