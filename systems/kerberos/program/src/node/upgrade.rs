//! Raises the format of a realm once every member runs a program that knows the new one. Until
//! then, old and new programs execute the log alike, so nodes can be upgraded one by one.

use std::time::Duration;

use commands::system::{MemberProcess, Ordered, ReplicatedState};
use kerberos::database::{Command, Database, FORMAT};
use node::{Config, Handle, Url, peers};
use protocols_order::raft::Raft;
use replica::Operation;

/// The question at the peer port whose answer is one byte: the newest format that a node knows. A
/// program that knows only format 1 answers with an error.
pub const QUESTION: &[u8] = b"format?";

/// The time limit of that question, and the pause before it is repeated.
const INTERVAL: Duration = Duration::from_secs(2);

type Node = Handle<MemberProcess<Database, Raft<Ordered<Database>>>>;

/// Returns once the realm has the current format.
pub async fn run(node: &Node, database: &ReplicatedState<Database>, config: &Config) {
    loop {
        if are_all_upgraded(node, config.clone()).await
            && database.execute(Operation::Update(Command::Upgrade)).await.is_ok()
        {
            return;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn are_all_upgraded(node: &Node, config: Config) -> bool {
    let Some(report) = node.report().await else { return false };
    let ask_all = move || {
        let mut others = report.members.iter().filter(|member| member.number != config.me);
        others.all(|member| member.peers.iter().any(|url| is_upgraded(url, &config)))
    };
    tokio::task::spawn_blocking(ask_all).await.unwrap_or(false)
}

fn is_upgraded(url: &str, config: &Config) -> bool {
    let Ok(url) = url.parse::<Url>() else { return false };
    let Some(address) = url.address() else { return false };
    let answer = peers::ask(address, config.tls.as_deref(), config.engine, QUESTION, INTERVAL);
    matches!(answer.as_deref(), Ok(&[format]) if format >= FORMAT)
}
