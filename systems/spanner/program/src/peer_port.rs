//! Keeps the peer port from bypassing the passwords of roles.
//!
//! The platform protects that port if flags demand logins. But the roles alone demand them once
//! `postgres` has a password. A caller then needs a credential, unless it could read the node's
//! files anyway.

use node::peers::Question;
use spanner_sql::Database;

/// Returns a question that its sender may ask, and ends any other.
///
/// Blockers and dead members must be removable while the catalog has no quorum. So the node's copy
/// of it decides then, unless the question `reaches_rows`.
pub async fn admit(
    question: Question,
    reaches_rows: bool,
    database: &Database,
) -> Option<Question> {
    let is_from_owner = || question.addresses().and_then(net::socket_owner::is_root_or_self);
    if question.has_credential() || is_from_owner().unwrap_or(false) {
        return Some(question);
    }
    let is_current = database.refresh_catalog().await;
    match database.has_superuser_password() {
        Some(false) if is_current || !reaches_rows => return Some(question),
        Some(true) => question.deny(),
        // Without an answer, the sender may try again.
        _ => {}
    }
    None
}
