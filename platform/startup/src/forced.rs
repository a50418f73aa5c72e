//! `--force-new-cluster`: makes the survivor of a lost majority the only member.
//!
//! [`replica::Membership::take_over`] decides, and changes the process in memory. A checkpoint
//! replaces the log in one step. The small files follow, and a start after a crash repeats all of
//! it. Because the log is replaced, the machine can skip its counters without a new command.

use model::NodeId;
use node::forced::{self, LastUse, refusal};
use node::{Config, Error};
use replica::joiner::Takeover;
use replica::{Directory, TakeoverReport};
use served::Served;

use crate::peer_client::PeerClient;

/// What a system adds to a takeover by its process `P`.
pub struct Force<'a, P: Served> {
    /// Creates the process before it has read its log.
    pub new: &'a dyn Fn() -> P,
    /// Passes a record to it, or says why the record cannot be used.
    pub apply: fn(&mut P, P::Record) -> Result<(), String>,
    /// Makes it the only member, given whether the flag is left over from an earlier takeover.
    pub decide: &'a dyn Fn(&mut P, bool) -> Result<TakeoverReport, String>,
    /// Writes the system's own files after the log is replaced.
    pub save: &'a dyn Fn() -> Result<(), Error>,
    /// Whether the directory is a copy. Then no member is asked, and no earlier takeover counts.
    pub is_isolated: bool,
}

/// Removes all other members from the log, unless the flag is left over from an earlier start.
///
/// # Errors
/// Fails if the node lacks the data for it, if another member runs, or if the disk fails.
pub fn take_over<P: Served>(config: &Config, force: &Force<P>) -> Result<TakeoverReport, Error> {
    let recovered = node::recover(config, force.new, force.apply, node::lazy_records, drop);
    let (mut process, log) = recovered.map_err(Error::Log)?;
    let is_repeated = !force.is_isolated && LastUse::load(&config.data).is_flag_left_on();
    let report = (force.decide)(&mut process, is_repeated).map_err(|why| refusal(&why))?;
    if let Some(why) = report.decision.obstacle() {
        return Err(refusal(why));
    }
    if matches!(report.decision, Takeover::Alone) {
        LastUse::note_takeover(&config.data, report.former.removed_members())?;
    }
    let Takeover::Commit(changes) = &report.decision else { return Ok(report) };
    if !force.is_isolated {
        check_others_have_stopped(&report, config)?;
    }
    let frames = node::one_per_frame(node::lazy_records(&process));
    log.begin_checkpoint().write(frames).map_err(Error::Log)?;
    (force.save)()?;
    let mut members = report.former.clone();
    for change in changes {
        _ = members.apply(change.clone()); // The process has made the same change.
    }
    LastUse::note_takeover(&config.data, members.removed_members())?;
    Ok(report)
}

/// Tells the operator what the flag has done.
pub fn warn_of_takeover(report: &TakeoverReport) {
    match report.decision {
        Takeover::Commit(_) => forced::warn_of_takeover(report.last_slot),
        Takeover::IgnoreIfOthersRun | Takeover::Ignore => forced::warn_of_ignored_flag(),
        _ => {}
    }
    for loss in &report.losses {
        tracing::warn!(event = "forced", "{loss}");
    }
}

/// Returns another one of these members that runs, with the last slot that it has applied.
pub fn find_running_member(members: &Directory, config: &Config) -> Option<(NodeId, u64)> {
    let client = PeerClient::of(config);
    let mut others = members.members().filter(|(node, _)| *node != config.me);
    others.find_map(|(node, it)| Some((node, client.progress_of(config.cluster, node, it)?)))
}

/// Refuses to split a cluster that may still work, or that another survivor has taken over.
fn check_others_have_stopped(report: &TakeoverReport, config: &Config) -> Result<(), Error> {
    let Some((node, applied)) = find_running_member(&report.former, config) else { return Ok(()) };
    let urls = report.former.get(node).map(|member| member.peers.join(",")).unwrap_or_default();
    Err(refusal(&format!(
        "{node} still runs at {urls}, and has slot (raft index) {applied}; this node has {}. If a \
         majority is lost for good, stop all members, and use the flag only on the one with the \
         highest slot",
        report.last_slot
    )))
}
