//! The reference model of the database: its sessions, and its tree at every zxid. It takes from the
//! journal only the commands and their times, and checks the rest.

use std::collections::BTreeMap;

use model::NodeId;

use super::tree_model::{Author, Tree, split};
use crate::database::{
    Applied, Batch, Command, GRACE, Handshake, Hold, JournalEntry, Ownership, Session,
};
use crate::request::Transaction;
use crate::response::{Error, Outcome, Response, SessionId, Zxid};

pub struct Timeline<'a> {
    /// The states in the order of their zxids. There is at least one.
    trees: Vec<Tree>,
    /// The transactions of clients, each with its batch and its result.
    pub transactions: BTreeMap<Zxid, (&'a Batch, &'a Transaction, Outcome)>,
    /// The servers in each version of `/zookeeper/config`.
    pub configurations: Vec<(Zxid, &'a str)>,
    /// The last transaction before the intent of a `reconfig`, by the version that it changes.
    pub intents: BTreeMap<Zxid, Zxid>,
    configuration_version: u64,
    sessions: BTreeMap<SessionId, Session>,
    is_upgraded: bool,
    holds: BTreeMap<SessionId, Hold>,
    /// The nodes whose holds are revoked, each with the number of its revocation.
    revoked: BTreeMap<NodeId, u64>,
    revocations: u64,
}

/// What ends at a deadline, in the order in which it does at one time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Ending<'a> {
    /// The parent, and the path.
    Znode(&'a str, &'a str),
    Session(SessionId),
}

impl<'a> Timeline<'a> {
    /// Executes a journal. Fails where the database has done something else.
    pub fn of(journal: &'a [JournalEntry]) -> Result<Timeline<'a>, String> {
        let mut timeline = Timeline {
            trees: vec![Tree::default()],
            transactions: BTreeMap::new(),
            configurations: Vec::new(),
            intents: BTreeMap::new(),
            configuration_version: 0,
            sessions: BTreeMap::new(),
            is_upgraded: false,
            holds: BTreeMap::new(),
            revoked: BTreeMap::new(),
            revocations: 0,
        };
        for JournalEntry { command, time, reply, zxid, deadline, limits } in journal {
            timeline.follow_intent(command)?;
            timeline.check_is_needed(command)?;
            let own = timeline.apply(command, *time, limits.sessions_at_once);
            let expected = (&own, timeline.last().zxid, timeline.next_ending().map(|it| it.0));
            let actual = (reply, *zxid, *deadline);
            if actual != expected {
                return Err(format!(
                    "After `{command}`, the reply, the zxid and the next deadline are {actual:?}, \
                     but should be {expected:?}."
                ));
            }
        }
        Ok(timeline)
    }

    /// Returns the state at a zxid, if the journal reaches it.
    pub fn at(&self, zxid: Zxid) -> Option<&Tree> {
        self.trees.get(usize::try_from(zxid - self.trees[0].zxid).ok()?)
    }

    /// Checks that a configuration has at most one intent, and that no other command drops it.
    fn follow_intent(&mut self, command: &Command) -> Result<(), String> {
        let Command::Configure(version, text) = command else { return Ok(()) };
        let Some(&(base, servers)) = self.configurations.last() else { return Ok(()) };
        let replaces = *version == 0 || (*version > self.configuration_version && text == servers);
        if replaces && self.intents.contains_key(&base) {
            return Err(format!("`{command}` replaces a reconfig that was decided."));
        }
        if *version == 0 {
            self.intents.insert(base, self.last().zxid);
        }
        Ok(())
    }

    /// Checks that no ping or read has written a command, and that an older node could read it.
    fn check_is_needed(&self, command: &Command) -> Result<(), String> {
        let renewed = match command {
            Command::Hold(..) | Command::Release(_) | Command::Revoke(_) if !self.is_upgraded => {
                return Err(format!("`{command}` comes before the upgrade."));
            }
            Command::Hold(owner, _) => owner,
            Command::Batch(batch) if batch.transactions.is_empty() => &batch.owner,
            _ => return Ok(()),
        };
        if self.is_held(renewed) {
            return Err(format!("`{command}` is in the log, but a node holds that session."));
        }
        Ok(())
    }

    fn is_held(&self, owner: &Ownership) -> bool {
        self.holds.get(&owner.session).is_some_and(|hold| hold.generation == owner.generation)
    }

    fn apply(&mut self, command: &'a Command, time: u64, at_once: usize) -> Applied {
        match command {
            Command::Connect(handshake) => return self.connect(handshake, time),
            Command::Batch(batch) => return self.execute(batch, time),
            Command::Sweep => self.sweep(time, at_once),
            Command::Upgrade => self.is_upgraded = true,
            Command::Hold(owner, node) => return self.hold(*owner, *node, time),
            Command::Release(owners) => {
                for (owner, silence) in owners {
                    self.release(owner, *silence, time);
                }
            }
            Command::Revoke(node) if !self.revoked.contains_key(node) => {
                self.revocations += 1;
                self.revoked.insert(*node, self.revocations);
            }
            Command::Reclaim(node, number) if self.revoked.get(node) == Some(number) => {
                let mut holds = self.holds.clone();
                holds.retain(|_, hold| hold.node == *node);
                if holds.len() < at_once {
                    self.revoked.remove(node);
                }
                for session in holds.into_keys().take(at_once) {
                    self.free(session, (time + GRACE + 1) as i64, time);
                }
            }
            Command::Revoke(_) | Command::Reclaim(..) | Command::SkipAnyVersion => {}
            Command::Configure(version, servers) if *version > self.configuration_version => {
                self.configuration_version = *version;
                if self.configurations.last().is_none_or(|(_, last)| last != servers) {
                    self.begin().configure(servers);
                    self.configurations.push((self.last().zxid, servers));
                }
            }
            Command::Configure(..) | Command::Import(_) => {}
        }
        Applied::Done
    }

    fn connect(&mut self, handshake: &Handshake, time: u64) -> Applied {
        let Handshake { mut session, password, timeout, seen } = *handshake;
        if seen > self.last().zxid {
            return Applied::Behind;
        }
        let (generation, deadline) = match self.sessions.get(&session) {
            Some(old) if old.password == password => (old.generation + 1, old.deadline),
            None if session == 0 => {
                session = (1 << 56) + self.begin().zxid;
                (0, 0)
            }
            _ => return Applied::Refused(Error::SessionExpired),
        };
        let mut state = Session { password, timeout, generation, deadline };
        renew(&mut state, time);
        self.sessions.insert(session, state);
        Applied::Connected(Ownership { session, generation })
    }

    fn hold(&mut self, owner: Ownership, node: NodeId, time: u64) -> Applied {
        let Ownership { session, generation } = owner;
        let Some(state) = self.sessions.get_mut(&session) else {
            return Applied::Refused(Error::SessionExpired);
        };
        if state.generation != generation {
            return Applied::Refused(Error::SessionMoved);
        }
        renew(state, time);
        self.free(session, (time + GRACE + 1) as i64, time);
        if !self.revoked.contains_key(&node) {
            let Session { timeout, deadline, .. } = self.sessions[&session];
            let reserve = deadline - time;
            self.holds.insert(session, Hold { node, generation, timeout, reserve });
        }
        Applied::Done
    }

    fn release(&mut self, owner: &Ownership, silence: u32, time: u64) {
        if !self.is_held(owner) {
            return;
        }
        let last_request = time as i64 - i64::from(silence);
        let latest = (last_request + self.holds[&owner.session].reserve as i64).max(time as i64);
        if let Some(state) = self.sessions.get_mut(&owner.session)
            && state.generation == owner.generation
        {
            state.deadline = state.deadline.min(latest as u64);
        }
        self.free(owner.session, last_request + GRACE as i64 / 2, time);
    }

    /// Ends the hold on a session, if it has one. Its timeout then counts from the time `start`.
    fn free(&mut self, session: SessionId, start: i64, time: u64) {
        if let Some((hold, state)) =
            self.holds.remove(&session).zip(self.sessions.get_mut(&session))
        {
            let end = (start + i64::from(hold.timeout)).max(time as i64);
            state.deadline = state.deadline.max(end as u64);
        }
    }

    fn execute(&mut self, batch: &'a Batch, time: u64) -> Applied {
        let session = batch.owner.session;
        let Some(state) = self.sessions.get_mut(&session) else {
            return Applied::Refused(Error::SessionExpired);
        };
        if state.generation != batch.owner.generation {
            return Applied::Refused(Error::SessionMoved);
        }
        if batch.renews {
            renew(state, time);
        }
        let client = &batch.identity;
        let author = Author { session, client, time, time_of_day: batch.time_of_day };
        let mut results = Vec::new();
        for transaction in &batch.transactions {
            let outcome = match transaction {
                _ if !self.sessions.contains_key(&session) => Err(Error::SessionExpired),
                Transaction::One(write) => self.begin().write(write, &author),
                Transaction::Multi(all) => {
                    Ok(Response::Multi(self.begin().write_all(all, &author)))
                }
                Transaction::Close => {
                    self.end_session(session, time);
                    Ok(Response::Done)
                }
            };
            let zxid = self.last().zxid;
            self.transactions.entry(zxid).or_insert((batch, transaction, outcome.clone()));
            results.push((zxid, outcome));
        }
        Applied::Executed(results)
    }

    fn sweep(&mut self, time: u64, mut left: usize) {
        while let Some((deadline, ending)) = self.next_ending()
            && deadline <= time
            && left > 0
        {
            left -= 1;
            match ending {
                Ending::Session(session) => self.end_session(session, time),
                Ending::Znode(_, path) => {
                    let path = path.to_string();
                    self.begin().delete(&path, time);
                }
            }
        }
    }

    fn next_ending(&self) -> Option<(u64, Ending<'_>)> {
        let free = self.sessions.iter().filter(|(id, _)| !self.holds.contains_key(id));
        let sessions = free.map(|(id, it)| (it.deadline, Ending::Session(*id)));
        let znodes = self.last().znodes.iter();
        let znodes = znodes
            .filter_map(|(path, it)| Some((it.deadline()?, Ending::Znode(split(path).0, path))));
        sessions.chain(znodes).min()
    }

    fn end_session(&mut self, session: SessionId, time: u64) {
        self.sessions.remove(&session);
        self.holds.remove(&session);
        let tree = self.begin();
        for path in tree.ephemerals(session) {
            tree.delete(&path, time);
        }
    }

    /// Returns the state of the next transaction.
    fn begin(&mut self) -> &mut Tree {
        let last = self.last();
        let next = Tree { zxid: last.zxid + 1, znodes: last.znodes.clone(), events: Vec::new() };
        self.trees.push(next);
        self.trees.last_mut().expect("It was just added.")
    }

    fn last(&self) -> &Tree {
        &self.trees[self.trees.len() - 1]
    }
}

fn renew(session: &mut Session, time: u64) {
    session.deadline = session.deadline.max(time + u64::from(session.timeout) + GRACE + 1);
}
