//! Keeps the peer port from bypassing the users of `ACL`: a node that joins gets keys and users.
//!
//! The platform protects that port if flags demand logins. But the users alone demand them once
//! `default` is limited. A change of the members then needs a credential, unless its sender could
//! read the node's files anyway. Members that restart ask for no change.

use std::sync::Arc;

use commands::system::{answer_member_question, only_reads_members};
use dynamo_consistent::Store;
use node::Config;
use node::peers::Question;
use replica::joiner::{Inquiry, Response};

use super::cluster::Cluster;
use super::front::Front;
use crate::members;

const UNKNOWN_USERS: &str = "it cannot read the users of its cluster yet. Try again, or run this \
    on its machine as its own user";

/// Returns whether the users decide if the sender may ask a question.
pub fn depends_on_users(question: &Question) -> bool {
    let is_inquiry = serde_json::from_slice::<Inquiry>(&question.bytes).is_ok();
    let changes_members = is_inquiry && !only_reads_members(&question.bytes);
    let is_from_owner = || question.addresses().and_then(net::socket_owner::is_root_or_self);
    changes_members && !question.has_credential() && !is_from_owner().unwrap_or(false)
}

/// Changes the members if any client can get every right. Dead members must be removable without a
/// majority, so the users that the node knows decide then, as they do for a login.
pub async fn answer(question: Question, front: Arc<Front>, config: Arc<Config>) {
    if !front.accounts.are_known().await {
        let failure = serde_json::to_vec(&Response::Failed(UNKNOWN_USERS.into()));
        return question.answer(&failure.expect("A response is valid JSON."));
    }
    front.accounts.catch_up().await;
    let user = front.accounts.default_user();
    let change = ["acl".into(), "setuser".into(), user.name.clone()];
    if !user.is_on || !user.is_open || user.rights.check_words(&change).is_err() {
        return question.deny();
    }
    let answer = match &front.cluster {
        Cluster::Leaderless(node) => members::answer(&question.bytes, &config, node).await,
        Cluster::Consistent(node) => {
            answer_member_question::<Store, _>(&question.bytes, &config, node).await
        }
    };
    question.answer(&answer);
}
