//! `--force-new-cluster`: what the store adds to a [takeover](startup::take_over).

use model::order::Order;
use node::Error;
use node::forced::{self, refusal};
use replica::joiner::Takeover;
use replica::{Command, Membership, SoleLeader};
use startup::Force;
use store::etcd::{self, Etcd};

use crate::config::Config;
use crate::replay::apply;

/// Makes this node the only member. `new` creates it before it has read its log.
///
/// # Errors
/// Fails if the node lacks the data for it, if another member runs, or if the disk fails.
pub fn take_over<O>(
    config: &Config,
    leader: &SoleLeader<O>,
    new: &dyn Fn() -> Membership<O, Etcd>,
) -> Result<(), Error>
where
    O: Order<Command = Command<etcd::Command>, Record: Send, Base: Send>,
{
    let decide =
        |member: &mut Membership<O, Etcd>, is_repeated| Ok(member.take_over(leader, is_repeated));
    // The folder keeps its place, because the voters come from the log.
    let force = Force { new, apply, decide: &decide, save: &|| Ok(()), is_isolated: false };
    let config = config.of_node();
    let report = startup::take_over(&config, &force)?;
    if report.decision == Takeover::IgnoreIfOthersRun
        && startup::find_running_member(&report.former, &config).is_none()
    {
        return Err(refusal(&format!(
            "it was used at an earlier start, and members have joined since. Remove the flag. If \
             these members are lost too, delete {} and start again",
            config.data.join(forced::FILE).display()
        )));
    }
    startup::warn_of_takeover(&report);
    Ok(())
}
