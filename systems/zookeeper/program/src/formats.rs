//! Asks the other members which formats of the database they know. The answers move the cluster to
//! the latest format, and then keep earlier programs out of it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use commands::system::FormatGate;
use futures_util::future::join_all;
use model::NodeId;
use node::Url;
use node::request_queue::RequestError;
use replica::{Operation, ReplicatedCommand};
use tokio::time::sleep;
use tracing::warn;
use zookeeper::database::{Command, FORMAT};
use zookeeper::server::Call;

use crate::front::Front;
use crate::survey::{self, Caller};

/// The pause between two looks for new connections. A member that joins waits for the next one.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// The pause between two questions to a member without the latest format.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The age at which any answer is renewed, because a member can restart between two looks.
const MAX_AGE: Duration = Duration::from_secs(30);

const GATE: FormatGate = FormatGate::new(FORMAT).with_question(survey::FORMAT);

/// Moves the cluster to the latest format once every member knows it. Only the leader asks them.
pub async fn upgrade(front: &Front) {
    let Front { node, config, .. } = front;
    let is_raised = || async { Ok::<_, RequestError>(current_format(front).await >= Some(FORMAT)) };
    let raise = || async {
        for (format, command) in [(3, Command::Upgrade), (4, Command::SkipAnyVersion)] {
            if current_format(front).await < Some(format) {
                let operation = Operation::Update(ReplicatedCommand::Machine(command));
                node.call(operation.into(), 0).await?;
            }
        }
        Ok(())
    };
    let attempt = || async {
        if front.leads() {
            GATE.attempt(node, config, is_raised(), raise()).await
        } else {
            is_raised().await
        }
    };
    GATE.repeat(node, attempt).await;
}

/// Tells the server the format of each member that connects, forever.
pub async fn follow(front: &Front) {
    let mut next_checks = BTreeMap::<NodeId, Instant>::new();
    loop {
        sleep(LOOK_INTERVAL).await;
        let mut members = front.node.status().connected();
        next_checks.retain(|member, time| members.contains(member) && Instant::now() < *time);
        members.retain(|member| *member != front.config.me && !next_checks.contains_key(member));
        let results = join_all(members.iter().map(|member| check(front, *member))).await;
        for (member, is_current) in members.into_iter().zip(results) {
            let pause = if is_current { MAX_AGE } else { RETRY_INTERVAL };
            next_checks.insert(member, Instant::now() + pause);
        }
    }
}

/// Asks a member, and passes its answer on. Returns whether it knows the latest format.
async fn check(front: &Front, member: NodeId) -> bool {
    let Some(format) = ask(front, member).await else { return false };
    if format < FORMAT
        && let Some(current) = current_format(front).await
        && format < current
    {
        warn!(
            event = "outdated",
            "{member} cannot read database format {current}, so it is ignored. Upgrade its \
             program, and start it with an empty directory"
        );
    }
    front.node.call(Call::NoteFormat(member, format), 0).await.is_ok() && format >= FORMAT
}

async fn ask(front: &Front, member: NodeId) -> Option<u64> {
    let members = front.node.report().await?.members;
    let url: Url = members.iter().find(|it| it.number == member)?.peers.first()?.parse().ok()?;
    let caller = Caller::of(&front.config);
    tokio::task::spawn_blocking(move || caller.ask_format(url.address()?)).await.ok()?
}

async fn current_format(front: &Front) -> Option<u64> {
    front.inspect().await?.format
}
