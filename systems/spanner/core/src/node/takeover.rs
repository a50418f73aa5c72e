//! How the survivor of a lost majority goes on alone: in the cluster's log, in every range, and as
//! the only clock.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use model::{Moment, Process};
use replica::joiner::Takeover;
use replica::{SoleLeader, TakeoverReport};
use spanner_keys::changes::HISTORY_KEY;
use spanner_keys::{Read, Timestamp};
use truetime::Voters;

use super::{Node, Stage};
use crate::range::{Loader, Rewriter, Rows, Salvage, SalvagedRows};

const MICROS_PER_MILLI: u64 = 1_000;
const NANOS_PER_MICRO: u64 = 1_000;

impl Node {
    /// Makes this node the only member, as [`replica::Membership::take_over`] does.
    ///
    /// # Errors
    /// Returns why its replicas do not form a consistent database.
    pub fn take_over(&mut self, is_repeated: bool) -> Result<TakeoverReport, String> {
        self.take_over_streamed(is_repeated, |_| Some(Rows::new()))
    }

    /// Does the same as [`Node::take_over`] for the data of a layer above.
    ///
    /// `review` knows how commits depend on others that they have not read. It returns the rows to
    /// set so that the [recent rows](Salvage::recent_rows) can stay, or `None` if they cannot.
    ///
    /// # Errors
    /// Returns why its replicas do not form a consistent database.
    pub fn take_over_reviewed(
        &mut self,
        is_repeated: bool,
        review: fn(&Salvage) -> Option<Rows>,
    ) -> Result<TakeoverReport, String> {
        self.take_over_with(is_repeated, |salvage| {
            salvage.hold_recent_rows();
            review(salvage)
        })
    }

    /// Does the same as [`Node::take_over_reviewed`], but holds no recent rows in memory.
    ///
    /// # Errors
    /// Returns why its replicas do not form a consistent database.
    pub fn take_over_streamed(
        &mut self,
        is_repeated: bool,
        review: fn(&SalvagedRows<'_>) -> Option<Rows>,
    ) -> Result<TakeoverReport, String> {
        self.take_over_with(is_repeated, |salvage| review(&SalvagedRows(salvage)))
    }

    fn take_over_with(
        &mut self,
        is_repeated: bool,
        review: impl Fn(&mut Salvage) -> Option<Rows>,
    ) -> Result<TakeoverReport, String> {
        if let Stage::Unreadable(format) = self.stage {
            return Err(format!(
                "the log has format {format}. Run the version that has written it"
            ));
        }
        let mut report = self.member.take_over(&SoleLeader::RAFT, is_repeated);
        if !matches!(report.decision, Takeover::Commit(_)) {
            return Ok(report);
        }
        let (mut salvage, loss) = self.salvage(review)?;
        // A follower of the changes may have commits that are lost now.
        let history = salvage.rows(&Read::Get(HISTORY_KEY.into()).span());
        salvage.write(history.into_iter().map(|(key, _)| (key, Bytes::new())).collect());
        salvage.check_rows()?;
        report.losses.extend(loss);
        self.become_only_clock(salvage.latest());
        self.groups.take_over(salvage.into_ranges());
        self.closing.traces.clear();
        Ok(report)
    }

    /// Returns one consistent state of the recovered replicas, and a sentence about what it lacks.
    pub(crate) fn salvage(
        &mut self,
        review: impl Fn(&mut Salvage) -> Option<Rows>,
    ) -> Result<(Salvage, Option<String>), String> {
        let named_pieces = self.local.settings.batches.named_pieces;
        let loader = self.store.directory.as_ref().map_or(Loader::none(), |it| it.loader.clone());
        // The takeover counts as a start, so that its files have numbers of their own.
        self.local.boot += 1;
        let rewriter = Rewriter::new(loader, &self.local.settings, self.local.boot);
        let mut salvage =
            Salvage::of(&mut self.groups, &self.closing.traces, named_pieces, rewriter)?;
        let proven = salvage.proven;
        let latest = salvage.latest();
        if proven >= latest {
            return Ok((salvage, None));
        }
        let describe = |time: Timestamp| {
            let millis = latest.0.saturating_sub(time.0).div_ceil(MICROS_PER_MILLI);
            format!("timestamp {}, {millis} ms before this node's last one", time.0)
        };
        if !self.closing.is_aligned {
            let mut loss = format!(
                "an earlier version has written this log, in which a range that lags looks idle. \
                 Check the commits after {}",
                describe(proven)
            );
            if let Some(torn) = salvage.first_torn() {
                salvage.undo_after(Timestamp(torn.0 - 1))?;
                loss += &format!(". All are undone from {}", describe(torn));
            }
            let rows = review(&mut salvage).unwrap_or_default();
            salvage.write(rows);
            return Ok((salvage, Some(loss)));
        }
        let flaw = if salvage.lag() > self.longest_idle_lag() {
            "a range of this node was behind"
        } else if salvage.first_torn().is_some() {
            "a range of this node lacks its part of a commit"
        } else if !salvage.is_tail_whole() {
            "the logs of this node do not show that its last commits are whole"
        } else if let Some(rows) = review(&mut salvage) {
            salvage.write(rows);
            let loss = format!(
                "every commit is kept up to {}. Each later one is lost, or is kept whole with all \
                 that it has read",
                describe(proven)
            );
            let loss = salvage.has_tail().then_some(loss);
            return Ok((salvage, loss));
        } else {
            "this node lacks a definition that its last commits need"
        };
        salvage.undo_after(proven)?;
        let loss = format!(
            "{flaw}. The data is that of {}, and all later commits are undone",
            describe(proven)
        );
        Ok((salvage, Some(loss)))
    }

    /// Returns the microseconds within which an idle replica follows a commit of another range: two
    /// rounds, an election and the lease after it. That is 5 s with the usual settings.
    fn longest_idle_lag(&self) -> u64 {
        let settings = &self.local.settings;
        let ticks = 2 * (self.round_ticks() + settings.groups.election);
        (settings.groups.tick * ticks as u32 + settings.lease).as_micros() as u64
    }

    /// Makes this node's clock the true time, and lets it start after every stored timestamp.
    fn become_only_clock(&mut self, latest: Timestamp) {
        let mut record = self.time.records().pop().unwrap_or_default();
        let registry = self.member.machine_mut().inner_mut();
        let version = registry.clocks.version.max(record.voters.version) + 1;
        registry.clocks = Voters { version, nodes: Vec::from([self.local.me]) };
        record.voters = registry.clocks.clone();
        record.ceiling = record.ceiling.max(Moment((latest.0 + 1) * NANOS_PER_MICRO));
        record.epoch += 1;
        self.time.recover(record);
    }
}
