//! An operator's removal of a member, which waits until no chunk needs that member.

use std::time::Duration;

use commands::system::{STILL_DRAINING, answer_member_question};
use gfs::Metadata;
use gfs::message::Removal;
use gfs::task::{Outcome, Task};
use model::NodeId;
use node::peers::Question;
use replica::joiner::{Inquiry, MemberCall, Response};
use tokio::time::{Instant, sleep, timeout_at};

use super::{FileSystem, unexpected};

/// The time for which a removal waits for a drain. `members` waits 10 s for its answer, and the
/// change of the members may take 2 s and a commit.
const PATIENCE: Duration = Duration::from_secs(6);

/// The time between two looks at a member that is being drained.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

const ALL_DRAINING: &str = "all other servers are being drained, so none could take its chunks. \
    Let a node join, or keep a server with `synod gfs drain SERVER --cancel`";

impl FileSystem {
    /// Takes an operator's request to remove a member, and returns any other question. A node that
    /// joins again names its cluster. It may remove its former self, whose disk it now has.
    pub(super) fn adopt_removal(&self, question: Question) -> Option<Question> {
        let Ok(Inquiry::Call { cluster: None, call: MemberCall::Remove(member) }) =
            serde_json::from_slice(&question.bytes)
        else {
            return Some(question);
        };
        let files = self.clone();
        tokio::spawn(async move {
            let answer = files.remove(member, &question.bytes).await.unwrap_or_else(|why| {
                serde_json::to_vec(&Response::Failed(why)).expect("A response is valid JSON.")
            });
            question.answer(&answer);
        });
        None
    }

    async fn remove(&self, member: NodeId, question: &[u8]) -> Result<Vec<u8>, String> {
        let has_begun_drain = self.vacate(member).await?;
        let answer =
            answer_member_question::<Metadata, _>(question, &self.0.config, &self.0.node).await;
        if has_begun_drain && matches!(serde_json::from_slice(&answer), Ok(Response::Failed(_))) {
            _ = self.drain(member, false).await; // `servers` shows a drain that remains.
        }
        Ok(answer)
    }

    /// Waits until no chunk needs a member. Returns whether it has begun a drain for that.
    async fn vacate(&self, member: NodeId) -> Result<bool, String> {
        let deadline = Instant::now() + PATIENCE;
        let mut obstacle = String::from("the master has not checked its replicas. Try again");
        let mut has_begun_drain = false;
        let mut first = 0;
        while Instant::now() < deadline {
            let check = self.begin(Task::CheckRemoval(member, first), None).wait();
            let Ok(outcome) = timeout_at(deadline, check).await else { break };
            match outcome.map_err(|failure| failure.to_string())? {
                Outcome::Checked(Removal::Safe) => return Ok(has_begun_drain),
                Outcome::Checked(Removal::SafeBefore(next)) => first = next,
                Outcome::Checked(Removal::NeedsDrain) => {
                    self.drain(member, true).await.map_err(|failure| failure.to_string())?;
                    has_begun_drain = true;
                    first = 0;
                }
                Outcome::Checked(Removal::Draining(left)) => {
                    if let Ok(Ok(servers)) = timeout_at(deadline, self.servers()).await
                        && servers.iter().all(|server| server.is_draining)
                    {
                        if has_begun_drain {
                            _ = self.drain(member, false).await; // `servers` shows what remains.
                        }
                        return Err(ALL_DRAINING.into());
                    }
                    obstacle = format!(
                        "{STILL_DRAINING}, and still has {left} of its replicas. Repeat this \
                         command with --wait, or keep it with `synod gfs drain {member} --cancel`"
                    );
                    sleep(POLL_INTERVAL).await;
                }
                Outcome::Checked(Removal::Loses(chunk)) => {
                    return Err(format!(
                        "it is down, and no live node has a sound replica of chunk {chunk:x}. \
                         Start it again. If its disk is lost, purge the files that `synod gfs \
                         fsck` names, and the deleted ones with `synod gfs rm --deleted`"
                    ));
                }
                other => return Err(unexpected(&other).to_string()),
            }
        }
        Err(obstacle)
    }
}
