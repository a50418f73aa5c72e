//! Changes the master key of a realm once every member holds the next one.

use std::sync::OnceLock;
use std::time::Duration;

use commands::system::all_members_answer;
use kerberos::MasterKey;
use kerberos::kdc::Rotation;
use node::Config;
use tokio::time::sleep;

use super::Node;
use super::centre::Centre;
use crate::secrets::entropy;

/// The beginning of a question at the peer port. The check of a master key follows, and the answer
/// says whether that is the newest key of the node.
pub const QUESTION: &[u8] = b"master key?";

const YES: &[u8] = b"yes";

/// The pause before a retry.
const INTERVAL: Duration = Duration::from_secs(2);

/// The question to which this process answers yes.
static OWN_QUESTION: OnceLock<Vec<u8>> = OnceLock::new();

/// Notes the newest master key of this process.
pub fn prepare(newest: &MasterKey) {
    _ = OWN_QUESTION.set([QUESTION, &newest.check()].concat());
}

pub fn answer(question: &[u8]) -> Vec<u8> {
    if OWN_QUESTION.get().is_some_and(|own| own == question) { YES.into() } else { b"no".into() }
}

/// Returns once no record needs the earlier key, or the change has failed.
pub async fn run(node: &Node, centre: &Centre, config: &Config) {
    let question = OWN_QUESTION.get().expect("A node prepares before it starts.");
    tracing::info!(event = "master-key", "the master key changes once all members have the next");
    while !all_members_answer(node, config, question, |answer| answer == YES).await {
        sleep(INTERVAL).await;
    }
    let mut rotation = Rotation::new(entropy());
    let mut operation = rotation.resume();
    loop {
        let Ok(reply) = centre.database.execute(operation).await else {
            sleep(INTERVAL).await;
            operation = rotation.resume();
            continue;
        };
        operation = match rotation.advance(&centre.kdc(), reply) {
            Ok(Some(next)) => next,
            Ok(None) => break,
            Err(why) => {
                return tracing::error!(event = "master-key", "the key cannot change: {why}");
            }
        };
    }
    tracing::info!(
        event = "master-key",
        "the master key has changed: take a backup, and restart each node with the new key as \
         --master-key-file"
    );
}
