//! Checks each reply to a transaction against the clock and the replicas of its gateway.

use model::Moment;
use spanner_keys::{Page, Refusal, Request, Response, Timestamp, View, feed};

use super::answers;
use super::audit::{Verdict, require};
use super::contents::passed;
use super::server::Server;
use super::session::Session;
use crate::Node;
use crate::message::{Answer, Reads};
use crate::spans::Keys;

const IN_THE_FUTURE: &str = "a commit that it shows may lie in the future";
/// §4.1.2, Start.
const BEFORE_THE_CALL: &str = "its time may be before the call";

impl Server {
    /// Returns what is wrong with the result of a transaction's current call.
    pub(super) fn check_result(
        &self,
        session: &Session,
        result: &Result<Response, Refusal>,
        now: Moment,
    ) -> Verdict {
        let Some(node) = self.running() else { return Ok(()) };
        let earliest = Timestamp(node.time.now(now).map_or(u64::MAX, |it| it.earliest));
        let read_sets = &self.audit.read_sets;
        match result {
            Ok(Response::Committed(at)) => {
                require(*at >= session.called_at, BEFORE_THE_CALL)?;
                require(*at < earliest, IN_THE_FUTURE)?;
                let limit = self.deployment.settings.max_transaction_bytes;
                require(session.least_weight() <= limit, "the transaction is too large")?;
                require(!session.script.inserts_twice(), "it inserts a key that it has set")?;
                read_sets.check_claimed(session.number())
            }
            Ok(Response::Read { at, pages }) => {
                let Request::Read { view, known, reads } = session.call() else { return Ok(()) };
                let Some(at) = *at else {
                    // A call without reads confirms that the state is still the latest one.
                    let least = if reads.is_empty() { session.called_at } else { Timestamp(0) };
                    return read_sets.check_confirmed(session.number(), least);
                };
                let is_strong = !matches!(view, View::At(_));
                require(!is_strong || at >= session.called_at, BEFORE_THE_CALL)?;
                let is_feed = reads.iter().any(|read| feed::since(read).is_some());
                if session.is_calling && !self.deployment.is_served {
                    let is_held = node.gateway.hold().is_some_and(|hold| hold <= at);
                    require(is_strong || is_held, "it does not keep that time readable")?;
                    let reads = Reads { locker: None, at, now: at, known, reads };
                    self.check_local_reads(node, &reads, pages, earliest)?;
                }
                if is_feed {
                    // It omits removals, so only its rows say which commits it shows.
                    let rows = pages.iter().flat_map(|page| &page.rows);
                    let mut shown = rows.filter_map(|(_, row)| feed::decode(row));
                    return require(shown.all(|(time, _)| time < earliest), IN_THE_FUTURE);
                }
                require(!self.has_written(node, pages, earliest..=at), IN_THE_FUTURE)
            }
            Ok(Response::Done) => match session.call() {
                Request::Unlock(_, mark) | Request::Downgrade(_, mark) => {
                    read_sets.check_unlocked(session.number(), mark)
                }
                Request::CommitPart { .. } => {
                    let limit = self.deployment.settings.max_transaction_bytes;
                    require(session.least_weight_so_far() <= limit, "the transaction is too large")
                }
                _ => Ok(()),
            },
            Err(Refusal::Fenced(at)) => require(*at < earliest, IN_THE_FUTURE),
            _ => Ok(()),
        }
    }

    /// Checks that some replica of this node could serve each page, with commits that have passed.
    fn check_local_reads(
        &self,
        node: &Node,
        reads: &Reads,
        pages: &[Page],
        earliest: Timestamp,
    ) -> Verdict {
        for (read, page) in reads.reads.iter().zip(pages) {
            let keys = passed(read, page).unwrap_or_else(|| read.span());
            let one = Reads { reads: vec![read.clone()], ..*reads };
            let answer = Answer::Read(vec![page.clone()], Timestamp(earliest.0 - 1), None);
            let ranges = node.replicas().filter(|(_, _, it)| it.span().contains(&keys.start));
            let verdicts = ranges
                .map(|(_, _, it)| answers::check((it, None), &self.drive, (&one, None), &answer));
            verdicts.reduce(Result::or).unwrap_or(Err("no replica has its keys"))?;
        }
        Ok(())
    }

    /// Returns whether a replica of this node has a version of some row within these times.
    fn has_written(
        &self,
        node: &Node,
        pages: &[Page],
        times: std::ops::RangeInclusive<Timestamp>,
    ) -> bool {
        let has_row = |key: &[u8]| pages.iter().flat_map(|it| &it.rows).any(|row| row.0 == key);
        let recent = node.replicas().filter(|(_, _, it)| it.head.changed >= *times.start());
        let mut versions = recent.flat_map(|(_, _, range)| self.drive.versions(range));
        !times.is_empty() && versions.any(|it| times.contains(&it.at) && has_row(&it.key))
    }
}
