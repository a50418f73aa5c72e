//! Moves a cluster to format 2 once all members read it, so that they can be upgraded one by one.

use std::sync::Arc;
use std::time::Duration;

use commands::system::{OverRaft, Replication, all_members_answer};
use node::{Config, Handle};
use replica::Operation;
use rpc::binder::{Binder, Command, FORMAT, Query, Reply};

use super::procedures::Node;

/// The question for the newest format that a node reads. A node of format 1 answers with an error.
pub const QUESTION: &[u8] = b"format?";

/// The pause before a retry.
const INTERVAL: Duration = Duration::from_secs(1);

type Process = <OverRaft<Binder> as Replication>::Process;

/// Returns once the cluster has format 2.
pub async fn run(node: Arc<Node>, handle: Handle<Process>, config: Config) {
    handle.ready().await;
    loop {
        match node.state.execute(Operation::Read(Query::IsUpgraded)).await {
            Ok(Reply::Done(true)) => break,
            Ok(_) if all_members_answer(&handle, &config, QUESTION, is_upgraded).await => {
                let upgraded = node.state.execute(Operation::Update(Command::Upgrade)).await;
                if upgraded.is_ok() {
                    break;
                }
            }
            _ => {}
        }
        tokio::time::sleep(INTERVAL).await;
    }
    tracing::info!(event = "format", "the registrations have format {FORMAT}");
}

fn is_upgraded(answer: &[u8]) -> bool {
    serde_json::from_slice(answer).is_ok_and(|format: u64| format >= FORMAT)
}
