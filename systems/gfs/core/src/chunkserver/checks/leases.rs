//! The order of mutations at one replica.
//!
//! The primary orders an attempt at most once, and not after its client has given it up. Every
//! replica writes exactly that order, while its disk has room and no copy, version or failure has
//! ended the lease. A mutation is acknowledged when all replicas have reported its sync.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use model::NodeId;

use crate::chunk::{ChunkId, Version, Watermark};
use crate::chunkserver::{Chunkserver, Work};
use crate::disk::{Done, Fault, Job, Minimum, Name};
use crate::message::{
    Attempt, Bulk, Message, Position, Purpose, Receipt, ToAgent, ToChunkserver, ToMaster,
};
use crate::witness::{Cause, Checked, Path, Step, require};

/// The leases of a chunkserver that have not ended, and its room.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Leases {
    open: BTreeMap<ChunkId, Lease>,
    /// The bytes of each attempt, with the value of `orders` at their first arrival.
    pushed: BTreeMap<Attempt, (u64, Bytes)>,
    /// The number of mutations that it has ordered as a primary.
    orders: u64,
    /// The free bytes at the last measurement, less those that leases have stored since.
    free: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Lease {
    version: Version,
    /// The primary and the secondaries, each with the number of mutations that it has reported.
    servers: Vec<(NodeId, u64)>,
    /// The offset and the bytes of each mutation, by its serial number.
    order: BTreeMap<u64, (u64, Bytes)>,
    /// The numbers of mutations that the disk has got, and that it has synced.
    written: u64,
    synced: u64,
    /// The length of the replica after the last sync.
    length: u64,
    uses_reserve: bool,
    has_yielded: bool,
    /// At the primary: the mutation of each attempt.
    attempts: BTreeMap<Attempt, Ordered>,
    /// At the primary: the number below which each start of a client has given up its attempts.
    oldest: BTreeMap<(NodeId, u32), u64>,
    /// At the primary: the NFS writes that it has ordered.
    requests: BTreeSet<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Ordered {
    /// The value of `orders` before it.
    moment: u64,
    end: u64,
    serial: u64,
    receipt: Receipt,
    is_answered: bool,
}

impl Leases {
    pub fn note_result(
        &mut self,
        job: &Job,
        work: &Work,
        result: &Result<Done, Fault>,
        server: &Chunkserver,
        step: &Step<'_>,
    ) {
        if *result == Err(Fault::Full) || (*job == Job::Measure && result.is_err()) {
            self.free = 0;
        }
        match (work, result) {
            (_, Ok(Done::Measured(space))) => self.free = space.free,
            (&Work::Advance((chunk, version), _, _, _, ref servers), &Ok(Done::Length(length))) => {
                let servers = servers.iter().map(|node| (*node, 0)).collect();
                self.open.insert(chunk, Lease { version, servers, length, ..Lease::default() });
            }
            (&Work::Write(name, count), &Ok(Done::Length(length))) => {
                if !is_open(server, name) {
                    return;
                }
                let Some(lease) = self.lease(name) else { return };
                let Job::Write { writes, .. } = job else { return };
                let written: u64 = writes.iter().map(|(_, data)| data.len() as u64).sum();
                let growth = length.saturating_sub(lease.length).min(written);
                lease.synced = count;
                lease.length = length;
                self.free = self.free.saturating_sub(growth);
                step.mark(Path::ReserveIsUsed, growth > 0 && self.free < step.cx.settings.reserve);
            }
            (&Work::Write(name, _), _) => self.end(name),
            _ => {}
        }
    }

    pub fn check_cause(&mut self, server: &Chunkserver, step: &Step<'_>) -> Checked {
        if let Cause::Bulk(_, Bulk { attempt, purpose: Purpose::Push(_), data }) = step.cause {
            self.pushed.entry(*attempt).or_insert((self.orders, data.clone()));
            let held: usize = server.pushed.values().map(|it| it.data.len()).sum();
            require!(held == server.pushed_bytes, "miscounts its {held} pushed bytes");
            require!(held <= step.cx.settings.buffer, "holds {held} pushed bytes");
        }
        if let Some((from, message)) = step.for_chunkserver() {
            let result = self.check_message(from, message, server, step);
            result.map_err(|why| format!("takes `{message}`, {why}"))?;
        }
        if self.pushed.len() != server.pushed.len() {
            self.pushed.retain(|attempt, _| server.pushed.contains_key(attempt));
        }
        Ok(())
    }

    pub fn check_job(
        &mut self,
        job: &Job,
        least: Minimum,
        work: &Work,
        step: &Step<'_>,
    ) -> Checked {
        match (job, work) {
            (Job::Write { replica, writes, mutations }, _) => {
                let lease = self.lease(*replica).ok_or("after the end of its lease")?;
                require!(lease.written == lease.synced, "before the last one has ended");
                let expected = (lease.written..*mutations).map(|serial| lease.order.get(&serial));
                require!(expected.eq(writes.iter().map(Some)), "but not in the primary's order");
                require!(least.length >= lease.length, "and would not notice a short file");
                lease.written = *mutations;
                step.mark(Path::BatchIsFull, lease.order.contains_key(mutations));
            }
            (_, Work::Fetch(_, fetch, _)) if fetch.is_copy => {
                self.end((fetch.chunk, fetch.version));
            }
            (_, Work::Advance((chunk, _), ..) | Work::Install((chunk, _)))
            | (Job::Remove { chunk, version: Some(_) }, _) => _ = self.open.remove(chunk),
            _ => {}
        }
        Ok(())
    }

    pub fn check_claim(
        &mut self,
        message: &Message,
        server: &Chunkserver,
        step: &Step<'_>,
    ) -> Checked {
        match *message {
            Message::Chunkserver(ToChunkserver::Applied(chunk, version, Ok(count))) => {
                let synced = self.lease((chunk, version)).map(|lease| lease.synced);
                require!(synced >= Some(count), "but has not synced so many under a lease");
            }
            Message::Chunkserver(ToChunkserver::Apply {
                attempt, chunk, serial, offset, ..
            }) => {
                let ordered = self.open.get(&chunk).and_then(|it| it.attempts.get(&attempt));
                let place = ordered.map(|it| (it.serial, it.receipt.offset));
                require!(place == Some((serial, offset)), "but has ordered {place:?}");
            }
            Message::Master(ToMaster::Yielded(chunk, version)) => {
                let Some(lease) = self.lease((chunk, version)) else { return Ok(()) };
                let is_idle = lease.attempts.values().all(|it| it.is_answered);
                require!(is_idle || !is_open(server, (chunk, version)), "with writes in flight");
                lease.has_yielded = true;
            }
            Message::Master(ToMaster::Heartbeat(ref heartbeat)) => {
                let free = self.free.saturating_sub(step.cx.settings.reserve);
                require!(heartbeat.space.free <= free, "with more than its {free} free bytes");
            }
            Message::Agent(attempt, ToAgent::Synced(receipt)) => {
                let expected = self.acknowledge(attempt, step)?;
                require!(receipt == expected, "with {receipt:?} instead of {expected:?}");
            }
            Message::Agent(attempt, ToAgent::Mutated(offset)) => {
                let expected = self.acknowledge(attempt, step)?.offset;
                require!(offset == expected, "which is at {expected}");
            }
            _ => {}
        }
        Ok(())
    }

    fn check_message(
        &mut self,
        from: NodeId,
        message: &ToChunkserver,
        server: &Chunkserver,
        step: &Step<'_>,
    ) -> Checked {
        match *message {
            ToChunkserver::Mutate { attempt, oldest, chunk, version, at } => {
                let is_ordered = server.orders > self.orders;
                if let Some(lease) = self.lease((chunk, version)) {
                    let least = lease.oldest.entry((attempt.node, attempt.boot)).or_default();
                    *least = oldest.max(*least);
                    let is_new = attempt.number >= *least && !lease.attempts.contains_key(&attempt);
                    step.mark(Path::MutationIsRepeated, !is_new);
                    require!(is_new || !is_ordered, "which is a duplicate or was given up");
                }
                if is_ordered {
                    self.check_room(chunk, step)?;
                    self.order(attempt, (chunk, version), at, step)?;
                    self.orders = server.orders;
                    self.check_memory(chunk, server)?;
                } else if is_open(server, (chunk, version)) && self.pushed.contains_key(&attempt) {
                    step.mark(Path::ConditionFails, at.is_conditional());
                }
            }
            ToChunkserver::Apply { attempt, chunk, version, serial, offset } => {
                let data = self.pushed.get(&attempt).map(|(_, data)| data.clone());
                let (Some(lease), Some(data)) = (self.lease((chunk, version)), data) else {
                    return Ok(());
                };
                step.mark(Path::MutationIsEarly, serial > lease.order.len() as u64);
                lease.order.entry(serial).or_insert((offset, data));
                if is_open(server, (chunk, version)) {
                    self.check_room(chunk, step)?;
                }
            }
            ToChunkserver::Applied(chunk, version, Ok(count)) => {
                let servers =
                    self.lease((chunk, version)).into_iter().flat_map(|it| &mut it.servers);
                servers.filter(|it| it.0 == from).for_each(|it| it.1 = count.max(it.1));
            }
            ToChunkserver::UseReserve(chunk, version) => {
                self.lease((chunk, version)).into_iter().for_each(|it| it.uses_reserve = true);
            }
            _ => {}
        }
        Ok(())
    }

    fn order(&mut self, attempt: Attempt, name: Name, at: Position, step: &Step<'_>) -> Checked {
        let (arrival, data) = self.pushed.get(&attempt).cloned().ok_or("without its bytes")?;
        let moment = self.orders;
        let lease = self.lease(name).ok_or("after the end of its lease")?;
        require!(lease.servers[0].0 == step.cx.me && !lease.has_yielded, "but may order none");
        let length = lease.attempts.values().map(|it| it.end).fold(lease.length, u64::max);
        let offset = at.offset().unwrap_or(length);
        let end = offset + data.len() as u64;
        let overtakes =
            |it: &Ordered| it.moment >= arrival && it.receipt.offset < end && offset < it.end;
        match at {
            Position::At(_) => {}
            Position::End(size) => {
                require!(end <= size, "which does not fit");
            }
            Position::Unchanged(_) | Position::Once { .. } => {
                require!(!lease.attempts.values().any(overtakes), "which is overtaken");
            }
        }
        if let Position::Once { request, .. } = at {
            require!(lease.requests.insert(request), "after another copy of its request");
        }
        let serial = lease.order.len() as u64;
        let watermark = Watermark::new(lease.version, serial + 1);
        let receipt = Receipt { offset, watermark, is_overwrite: offset < length };
        lease
            .attempts
            .insert(attempt, Ordered { moment, end, serial, receipt, is_answered: false });
        lease.order.insert(serial, (offset, data));
        Ok(())
    }

    /// Checks that the primary would still refuse any pushed bytes that a mutation has overtaken.
    fn check_memory(&self, chunk: ChunkId, server: &Chunkserver) -> Checked {
        let (Some(lease), Some(session)) = (self.open.get(&chunk), server.sessions.get(&chunk))
        else {
            return Ok(());
        };
        for (attempt, pushed) in &server.pushed {
            let mut later = lease.attempts.values().filter(|it| it.moment >= pushed.arrival.orders);
            let remembers =
                later.all(|it| session.has_changed(&(it.receipt.offset..it.end), pushed.arrival));
            require!(remembers, "and forgets a mutation that has overtaken {attempt}");
        }
        Ok(())
    }

    fn acknowledge(&mut self, attempt: Attempt, step: &Step<'_>) -> Result<Receipt, String> {
        let Some((_, &ToChunkserver::Applied(chunk, version, _))) = step.for_chunkserver() else {
            return Err("without the report of a sync".into());
        };
        let lease = self.lease((chunk, version)).ok_or("after the end of its lease")?;
        let ordered = lease.attempts.get_mut(&attempt).ok_or("which it has not ordered")?;
        let is_synced = lease.servers.iter().all(|(_, count)| *count > ordered.serial);
        require!(is_synced, "before all replicas have synced it");
        ordered.is_answered = true;
        Ok(ordered.receipt)
    }

    fn check_room(&self, chunk: ChunkId, step: &Step<'_>) -> Checked {
        let reserve = step.cx.settings.reserve;
        let uses_reserve = self.open.get(&chunk).is_some_and(|lease| lease.uses_reserve);
        let kept = if uses_reserve { reserve / 2 } else { reserve };
        require!(self.free > kept, "although {} bytes are free and {kept} reserved", self.free);
        Ok(())
    }

    fn lease(&mut self, (chunk, version): Name) -> Option<&mut Lease> {
        self.open.get_mut(&chunk).filter(|lease| lease.version == version)
    }

    fn end(&mut self, name: Name) {
        if self.lease(name).is_some() {
            self.open.remove(&name.0);
        }
    }
}

/// Returns whether the chunkserver still has a lease. It may end one at any time.
fn is_open(server: &Chunkserver, (chunk, version): Name) -> bool {
    server.sessions.get(&chunk).is_some_and(|session| session.version == version)
}
