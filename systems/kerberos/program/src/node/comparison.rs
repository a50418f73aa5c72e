//! Compares the rules of this node with those of the other members. A right that is withdrawn in
//! one node's `--acl-file` would otherwise remain at the others.
//!
//! A member without that flag has no say, because a site may serve `kadmin` at one node only. A
//! node stores the rules that differ from its own. They count until their member answers with other
//! ones or is removed, so that a dead member revives no right. A member that died with the same
//! ACL blocks no new right.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use commands::system::ask_members;
use kerberos::acl::Acl;
use model::NodeId;
use node::peers::MAX_QUESTION;
use node::request_queue::lock;
use node::{Config, data_folder};
use serde::{Deserialize, Serialize};

use super::Node;
use super::centre::Centre;

/// The question at the peer port. Its answer repeats it, and adds a digest of the rules. A node
/// with `--acl-file` then adds [`ACL_MARK`] and the file's text.
pub const QUESTION: &[u8] = b"rules?";

const ACL_MARK: &[u8] = b"acl:";

const INTERVAL: Duration = Duration::from_secs(5);

/// The file of the data directory that has the [`OtherRules`].
const FILE: &str = "other-rules.json";

/// The last known rules of the members that differ from this node.
pub type OtherRules = BTreeMap<NodeId, Rules>;

/// The rules in an answer.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Rules {
    digest: [u8; 32],
    /// The text of `--acl-file`.
    acl: Option<String>,
}

/// Returns the rules that this node has stored.
pub fn load(data: &Path) -> Result<OtherRules, String> {
    let path = data.join(FILE);
    let loaded = match fs::read(&path) {
        Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| error.to_string()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(OtherRules::new()),
        Err(error) => Err(error.to_string()),
    };
    loaded.map_err(|why| {
        let path = path.display();
        format!(
            "cannot read {path}: {why}. Make sure that --acl-file is current, and delete {FILE}"
        )
    })
}

pub fn answer(centre: &Centre) -> Vec<u8> {
    let Some(file) = centre.acl() else {
        return [QUESTION, &centre.digest_of_rules(&Acl::default())].concat();
    };
    let mut answer = [QUESTION, &centre.digest_of_rules(&file.acl), ACL_MARK].concat();
    // A longer file permits nothing at the nodes whose rules differ.
    if answer.len() + file.text.len() <= MAX_QUESTION {
        answer.extend(file.text.bytes());
    }
    answer
}

/// Says that two nodes differ, in the same words at both.
pub fn describe(one: NodeId, other: NodeId) -> String {
    format!(
        "{} and {} differ in --acl-file, --dict-file, --trust-path, lifetimes or lockouts.",
        one.min(other),
        one.max(other)
    )
}

/// Keeps [`Centre::differing`] and the KDC's other ACLs current, forever.
pub async fn run(node: Node, centre: Arc<Centre>, config: Config, mut stored: OtherRules) {
    // From then on, the node knows the members.
    centre.is_founded.wait().await;
    let mut others = stored.clone();
    loop {
        let answers = ask_members(&node, &config, QUESTION).await;
        let Some(report) = node.report().await else {
            tokio::time::sleep(INTERVAL).await;
            continue;
        };
        let file = centre.acl().unwrap_or_default();
        let own = centre.digest_of_rules(&file.acl);
        for (member, answer) in &answers {
            let Some(mut rules) = parse(answer) else { continue };
            // Only other settings differ, so its death must block no new right.
            rules.acl.take_if(|text| Acl::parse_until_error(text).0 == file.acl);
            others.insert(*member, rules);
        }
        others.retain(|member, rules| {
            rules.digest != own && report.members.iter().any(|it| it.number == *member)
        });
        if others != stored {
            let text = serde_json::to_vec(&others).expect("Rules are valid JSON.");
            match data_folder::replace(&config.data, FILE, &text) {
                Ok(()) => stored = others.clone(),
                Err(error) => tracing::warn!(event = "setting", "cannot write {FILE}: {error}"),
            }
        }
        note_differences(&centre, &others);
        tokio::time::sleep(INTERVAL).await;
    }
}

fn note_differences(centre: &Centre, others: &OtherRules) {
    let texts = others.values().filter_map(|it| it.acl.as_deref());
    let acls = texts.map(|text| Acl::parse_until_error(text).0).collect();
    centre.kdc().set_other_acls(acls);
    _ = centre.has_compared.set(());
    let mut differing = lock(&centre.differing);
    for other in others.keys().filter(|other| !differing.contains(other)) {
        tracing::warn!(event = "setting", "{}", describe(centre.me, *other));
    }
    *differing = others.keys().copied().collect();
}

/// Reads an answer, unless it is an error.
fn parse(answer: &[u8]) -> Option<Rules> {
    let (digest, rest) = answer.strip_prefix(QUESTION)?.split_first_chunk()?;
    let text = rest.strip_prefix(ACL_MARK).map(String::from_utf8_lossy);
    Some(Rules { digest: *digest, acl: text.map(String::from) })
}
