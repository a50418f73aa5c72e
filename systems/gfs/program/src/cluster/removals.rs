//! An operator's removal of a member, which waits until no chunk needs that member.

use std::time::Duration;

use commands::system::{STILL_DRAINING, answer_with_workers};
use gfs::Metadata;
use gfs::departure::{Departure, Step};
use gfs::message::Removal;
use gfs::task::{Outcome, Task};
use model::NodeId;
use node::peers::Question;
use replica::MemberError;
use replica::joiner::{Denial, Inquiry, MemberCall, Response};
use replica::workers::is_worker;
use tokio::time::{Instant, sleep, timeout_at};

use super::{Failure, FileSystem, unexpected};

/// The time for which a removal waits for a drain. `members` waits 10 s for its answer, and the
/// change of the members may take 2 s and a commit.
const PATIENCE: Duration = Duration::from_secs(6);

/// The time between two looks at a member that is being drained.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

const ALL_DRAINING: &str = "all other servers are being drained, so none could take its chunks. \
    Let a node join, or keep a server with `synod gfs drain SERVER --cancel`";

/// The answers after which the members certainly have not changed.
const REFUSALS: [Denial; 4] = [
    Denial::NotReady,
    Denial::NeededForQuorum,
    Denial::Member(MemberError::LastVoter),
    Denial::Member(MemberError::NotFound),
];

/// Why a member cannot be removed.
enum Obstacle {
    /// The operator may try again, so a drain goes on.
    Passing(String),
    /// A further drain would not help.
    Lasting(String),
}

impl From<Failure> for Obstacle {
    fn from(failure: Failure) -> Obstacle {
        Obstacle::Passing(failure.to_string())
    }
}

impl FileSystem {
    /// Takes an operator's request to remove a member, and returns any other question. A node that
    /// joins again names its cluster. It may remove its former self, whose disk it now has.
    pub(super) fn adopt_removal(&self, question: Question) -> Option<Question> {
        if is_worker(self.me()) {
            return Some(question);
        }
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
        let format = self.format().await.map_err(|failure| failure.to_string())?;
        let mut departure = Departure::new(member, format);
        let Err(obstacle) = self.vacate(&mut departure).await else {
            return Ok(self.change_members(departure, question).await);
        };
        match obstacle {
            Obstacle::Passing(why) => {
                self.abandon(departure).await;
                Err(why)
            }
            Obstacle::Lasting(why) => {
                self.undo(departure).await;
                Err(why)
            }
        }
    }

    /// Removes a member that no chunk needs, and returns the answer to the operator.
    async fn change_members(&self, departure: Departure, question: &[u8]) -> Vec<u8> {
        let answer =
            answer_with_workers::<Metadata, _>(question, &self.0.config, &self.0.node).await;
        if let Ok(Response::Failed(why)) = serde_json::from_slice(&answer)
            && REFUSALS.iter().any(|refusal| refusal.to_string() == why)
        {
            self.undo(departure).await;
        }
        answer
    }

    /// Gives up a removal. If that fails, `servers` shows a drain that remains.
    async fn abandon(&self, departure: Departure) {
        if let Some(command) = departure.abandon() {
            _ = self.command(command).await;
        }
    }

    /// Gives up a removal, and the drain that it has begun.
    async fn undo(&self, departure: Departure) {
        let member = departure.member();
        let has_begun_drain = departure.has_begun_drain();
        self.abandon(departure).await;
        if has_begun_drain {
            _ = self.drain(member, false).await;
        }
    }

    /// Waits until no chunk needs a member.
    async fn vacate(&self, departure: &mut Departure) -> Result<(), Obstacle> {
        let member = departure.member();
        let deadline = Instant::now() + PATIENCE;
        let mut obstacle = String::from("the master has not checked its replicas. Try again");
        let mut first = 0;
        while Instant::now() < deadline {
            let check = self.begin(Task::CheckRemoval(member, first), None).wait();
            let Ok(outcome) = timeout_at(deadline, check).await else { break };
            let removal = match outcome? {
                Outcome::Checked(removal) => removal,
                other => return Err(unexpected(&other).into()),
            };
            first = 0;
            match departure.note_checked(removal) {
                Step::Remove => return Ok(()),
                Step::Check(next) => first = next,
                Step::Log(command) => departure.note_logged(&self.command(command).await?),
                Step::Blocked(Removal::Draining(left)) => {
                    if let Ok(Ok(servers)) = timeout_at(deadline, self.servers()).await
                        && servers.iter().all(|server| server.is_draining)
                    {
                        return Err(Obstacle::Lasting(ALL_DRAINING.into()));
                    }
                    obstacle = format!(
                        "{STILL_DRAINING}, and still has {left} of its replicas. Retry this \
                         command with --wait, or keep it with `synod gfs drain {member} --cancel`"
                    );
                    sleep(POLL_INTERVAL).await;
                }
                Step::Blocked(Removal::Loses(chunk)) => {
                    return Err(Obstacle::Passing(format!(
                        "it is down, and no live node has a sound replica of chunk {chunk:x}. \
                         Start it again. If its disk is lost, purge the files that `synod gfs \
                         fsck` names, and the deleted ones with `synod gfs rm --deleted`"
                    )));
                }
                Step::Blocked(Removal::OnlyMember) => {
                    return Err(Obstacle::Lasting(MemberError::LastVoter.to_string()));
                }
                other => return Err(unexpected(&other).into()),
            }
        }
        Err(Obstacle::Passing(obstacle))
    }
}
