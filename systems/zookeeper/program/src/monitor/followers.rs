//! The lines of a leader's `mntr` that count its followers. Alerts and rolling restarts read them.

use std::time::{Duration, Instant};

use zookeeper::server::{Follower, Overview};

use crate::front::Front;

/// The shortest silence after which a member no longer counts: several election timeouts.
const SILENCE: Duration = Duration::from_secs(1);

/// The time that a synced member may take to acknowledge what a quorum has. It is half of the
/// second for which a probe of Kubernetes waits.
const MAX_LAG: Duration = Duration::from_millis(500);

/// The interval at which the acknowledgements are read meanwhile.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Returns the names and the counts. A member is synced if it has all that was committed at this
/// overview.
pub async fn count(overview: &Overview, front: &Front) -> [(&'static str, usize); 6] {
    let committed = overview.committed;
    let mut followers = overview.followers.clone();
    let voters = 1 + followers.iter().filter(|it| it.has_vote).count();
    let is_synced = |follower: &Follower| follower.acknowledged >= committed;
    let began = Instant::now();
    loop {
        followers.retain(|follower| is_alive(follower, front));
        if followers.iter().all(is_synced) || began.elapsed() >= MAX_LAG {
            break;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(later) = front.inspect().await else { break };
        followers = later.followers;
    }
    let synced = |has_role: fn(&Follower) -> bool| {
        followers.iter().filter(|it| is_synced(it) && has_role(it)).count()
    };
    [
        ("quorum_size", voters),
        ("learners", followers.len()),
        // The name of `learners` before ZooKeeper 3.6.
        ("followers", followers.len()),
        ("synced_followers", synced(|it| it.has_vote)),
        ("synced_non_voting_followers", synced(|it| !it.has_vote && !it.is_observer)),
        ("synced_observers", synced(|it| it.is_observer)),
    ]
}

/// Returns whether a member answers heartbeats. One that hangs keeps its connection.
fn is_alive(follower: &Follower, front: &Front) -> bool {
    let status = front.node.status();
    let limit = SILENCE.max(2 * front.config.election_timeout().end).max(front.config.max_silence);
    status.connected().contains(&follower.number)
        && status.contacts.silence(follower.number).is_some_and(|it| it.current < limit)
}
