//! Raises the format of a realm once every member runs a program that knows the new one. Until
//! then, old and new programs execute the log alike, so nodes can be upgraded one by one.

use std::time::Duration;

use commands::system::{MemberProcess, Ordered, ReplicatedState, all_members_answer};
use kerberos::database::{Command, Database, FORMAT};
use node::{Config, Handle};
use protocols_order::raft::Raft;
use replica::Operation;

/// The question at the peer port whose answer is one byte: the newest format that a node knows. A
/// program that knows only format 1 answers with an error.
pub const QUESTION: &[u8] = b"format?";

/// The pause before a retry.
pub const INTERVAL: Duration = Duration::from_secs(2);

pub type Node = Handle<MemberProcess<Database, Raft<Ordered<Database>>>>;

/// Returns once the realm has the current format.
pub async fn run(node: &Node, database: &ReplicatedState<Database>, config: &Config) {
    loop {
        if all_members_answer(node, config, QUESTION, is_upgraded).await
            && database.execute(Operation::Update(Command::UpgradeTo(FORMAT))).await.is_ok()
        {
            return;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

fn is_upgraded(answer: &[u8]) -> bool {
    matches!(answer, &[format] if format >= FORMAT)
}
