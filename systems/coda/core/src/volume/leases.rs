//! The claims of clients. Each client has one lease for all of them.
//!
//! A client that is refused asks again. For as long as it does, later claims queue up behind it.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Series, Volume};
use crate::claim::{Claim, Grant, LEASE, LockMode, MAX_CLAIMS};
use crate::interface::{Refusal, Reply};
use crate::mutant::Mutant;
use crate::rows::{Table, key};
use crate::transaction::Identity;
use crate::version::{ClientId, Id};

/// The milliseconds for which a refused claim keeps its place. Its client asks four times as often.
const QUEUED: u64 = 2000;

#[derive(Default, Serialize, Deserialize)]
struct Lease {
    /// The time of the last request. It comes first, so that it can be read alone.
    renewed: u64,
    claims: Vec<Standing>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Standing {
    claim: Claim,
    granted: Option<LockMode>,
    /// The time since which it waits for its mode, if it does.
    waiting: Option<u64>,
}

/// The claims of the other clients, under their objects and under their names.
struct Rivals(BTreeMap<Id, Vec<Standing>>);

impl Volume {
    /// Replaces the claims of a client, and renews its lease.
    pub(super) fn claim(
        &mut self,
        identity: Identity,
        serial: u64,
        claims: &[Claim],
        time: u64,
    ) -> Result<Reply, Refusal> {
        if claims.len() > MAX_CLAIMS {
            return Err(Refusal::Malformed);
        }
        if let Some(superseded) = self.advance(identity, Series::Claims, serial)?
            && self.policy.mutant != Some(Mutant::ReordersClaims)
        {
            return Ok(superseded);
        }
        self.end_leases(time);
        let row = key(Table::Leases, identity.client.0.into());
        let former: Lease = self.rows().take(&row).unwrap_or_default();
        let former = BTreeMap::from_iter(former.claims.iter().map(|it| (it.claim.object, *it)));
        let rivals = self.rivals(identity.client, time);
        let (claims, grants): (Vec<Standing>, Vec<Grant>) =
            claims.iter().map(|it| rivals.judge(*it, former.get(&it.object), time)).unzip();
        if !claims.is_empty() {
            self.rows().put(&row, &Lease { renewed: time, claims });
        }
        Ok(Reply::Granted(self.header.version, grants))
    }

    /// Returns the mode in which another client excludes a claim.
    pub(super) fn rival(&self, client: ClientId, claim: Claim) -> Option<LockMode> {
        let rivals = self.rivals(client, 0);
        rivals.of(claim).filter_map(|it| it.granted).filter(|it| it.excludes(claim.mode)).max()
    }

    /// Returns the time at which the next lease ends.
    pub(super) fn next_lease_end(&self) -> Option<u64> {
        self.names.rows.scan::<u64>(Table::Leases, 0).map(|(_, renewed)| renewed + LEASE).min()
    }

    pub(super) fn end_leases(&mut self, time: u64) {
        let all = self.names.rows.scan::<u64>(Table::Leases, 0);
        for (client, _) in Vec::from_iter(all.filter(|(_, renewed)| renewed + LEASE <= time)) {
            self.rows().remove(&key(Table::Leases, client));
        }
    }

    fn rivals(&self, client: ClientId, time: u64) -> Rivals {
        let mut rivals = BTreeMap::<Id, Vec<Standing>>::new();
        let all = self.names.rows.scan::<Lease>(Table::Leases, 0);
        for (_, lease) in all.filter(|(other, _)| *other != u64::from(client.0)) {
            for mut standing in lease.claims {
                if lease.renewed + QUEUED <= time {
                    standing.waiting = None;
                }
                for subject in subjects(standing.claim) {
                    rivals.entry(subject).or_default().push(standing);
                }
            }
        }
        Rivals(rivals)
    }
}

impl Rivals {
    fn of(&self, claim: Claim) -> impl Iterator<Item = &Standing> {
        subjects(claim).into_iter().filter_map(|subject| self.0.get(&subject)).flatten()
    }

    fn judge(&self, claim: Claim, former: Option<&Standing>, time: u64) -> (Standing, Grant) {
        let former = former.filter(|it| it.claim.name == claim.name);
        let had = former.and_then(|it| it.granted).min(Some(claim.mode));
        let since = former.and_then(|it| it.waiting).unwrap_or(time);
        let holds = |it: &Standing| it.granted.is_some_and(|mode| mode.excludes(claim.mode));
        // A client that shares the file goes first, because those in the queue wait for it.
        let is_ahead = |it: &Standing| {
            had.is_none()
                && it.claim.mode.excludes(claim.mode)
                && it.waiting.is_some_and(|other| other < since)
        };
        let is_refused =
            had != Some(claim.mode) && self.of(claim).any(|it| holds(it) || is_ahead(it));
        let granted = if is_refused { had } else { Some(claim.mode) };
        let awaits = |it: &Standing| {
            it.waiting.is_some() && granted.is_some_and(|mode| mode.excludes(it.claim.mode))
        };
        let grant = Grant {
            object: claim.object,
            mode: granted,
            is_contended: self.of(claim).any(awaits),
            is_deadlock: is_refused && self.of(claim).any(|it| holds(it) && awaits(it)),
        };
        (Standing { claim, granted, waiting: is_refused.then_some(since) }, grant)
    }
}

/// Returns the two ids under which claims meet.
fn subjects(claim: Claim) -> [Id; 2] {
    [claim.object, Id::spare(claim.name.into())]
}
