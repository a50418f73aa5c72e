//! Keeps the peer port and the console of a node from bypassing the logins of its clients.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use clap::Args;
use net::Token;
use node::peers::{Access, LoginSecret, Question};
use replica::joiner::{Inquiry, MemberCall};

use super::definition::{Replication, System};
use super::peer_tls::PeerTls;
use super::{moves, workers};
use crate::failure::Failure;
use crate::service::peer_token::PeerTokenFlags;

/// The file in the data folder that says that all members have proven the secret of the logins.
const LOGIN_MARK: &str = "peers-prove-logins";

/// The secrets of a node, beside those of its system and its certificate.
#[derive(Args)]
pub struct SecurityFlags {
    #[command(flatten)]
    peers: PeerTokenFlags,
    /// A file with the password of the console's page of data, if the system has one. Where clients
    /// must log in, the console shows their data only with it
    #[arg(long, value_name = "FILE")]
    console_password_file: Option<PathBuf>,
    #[arg(skip)]
    loaded: OnceLock<Secrets>,
}

/// The content of the files that the flags name.
pub struct Secrets {
    pub peers: Access,
    pub console_password: Option<Token>,
}

impl SecurityFlags {
    /// Checks the flags, and reads their files.
    pub fn load(&self, system: &impl System, tls: &PeerTls) -> Result<(), Failure> {
        if self.loaded.get().is_some() {
            // A file may be a pipe, which has its content only once.
            return Ok(());
        }
        let mut peers = self.peers.load()?;
        if peers.allows_no_tls && !tls.is_used() {
            let why = "--allow-peers-without tls needs --peer-cert-file or --peer-auto-tls";
            return Err(Failure::new(why));
        }
        if let Some(logins) = system.logins() {
            peers.login_secret = logins.secret;
            if logins.is_shared {
                // The node goes on with the key that it has read, even if the file vanishes.
                peers.login_secret = peers.login_secret.map(LoginSecret::frozen);
                peers.next_login_secret = logins.next_secret.map(LoginSecret::frozen);
            }
        }
        let password = self.console_password_file.as_deref().map(Token::open).transpose();
        _ = self.loaded.set(Secrets { peers, console_password: password.map_err(Failure::new)? });
        Ok(())
    }

    pub fn secrets(&self) -> &Secrets {
        self.loaded.get().expect("A node loads its flags first.")
    }

    /// Returns what the peer port of the node with this data folder proves and demands.
    pub fn peer_access(&self, system: &impl System, data: &Path) -> Access {
        let mut access = self.secrets().peers.clone();
        if system.logins().is_some_and(|logins| logins.is_shared) {
            access.login_mark = Some(data.join(LOGIN_MARK));
        }
        access
    }

    /// Returns a warning if the peer port is less protected than its operator may think.
    pub fn warning(&self, system: &impl System, tls: &PeerTls) -> Option<&'static str> {
        self.secrets().peers.warning(system.logins().is_some(), tls.checks_certificates())
    }
}

/// Returns a question that its sender may ask, and denies any other.
pub fn admit<S: System>(system: &S, question: Question) -> Option<Question> {
    let has_right = if question.is_from_worker() {
        workers::asks_for_number(&question.bytes)
    } else {
        question.has_credential() || system.logins().is_none()
    };
    if has_right || needs_no_login(&question.bytes) || S::Replication::is_routine(&question.bytes) {
        return Some(question);
    }
    question.deny();
    None
}

/// Returns whether a question at the peer port asks only who the members are.
pub fn only_reads_members(question: &[u8]) -> bool {
    matches!(
        serde_json::from_slice(question),
        Ok(Inquiry::Identity | Inquiry::Roster | Inquiry::Call { call: MemberCall::List, .. })
    )
}

/// Returns whether a question at the peer port is part of the search for a member that has moved.
pub fn searches_for_members(question: &[u8]) -> bool {
    question.starts_with(moves::PREFIX)
}

/// Returns whether a question of the platform is no command of an operator. The search for a member
/// that has moved, and the reports for a console, are traffic between members, which may share no
/// file of logins. The search ignores the addresses of a sender that no member can be.
fn needs_no_login(question: &[u8]) -> bool {
    only_reads_members(question)
        || workers::only_reads_workers(question)
        || searches_for_members(question)
        || node::admin::asks_for_report(question)
        || node::admin::is_notice(question)
}

#[cfg(test)]
mod tests {
    use model::NodeId;

    use super::*;

    #[test]
    fn members_find_each_other_without_a_login_but_nobody_removes_one() {
        assert!(needs_no_login(b"addresses {}"));
        let removal = Inquiry::Call { cluster: None, call: MemberCall::Remove(NodeId(1)) };
        assert!(!needs_no_login(&serde_json::to_vec(&removal).unwrap()));
    }
}
