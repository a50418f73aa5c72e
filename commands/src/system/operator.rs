//! The way from an operator's command to the port for peers of a member.

use std::path::PathBuf;

use clap::Args;
use net::Token;
use node::Address;
use node::peers::{Access, LoginSecret};
use replica::joiner::MemberCall;
use startup::{CALL_TIMEOUT, PeerClient};

use super::addresses::{PEERS, loopback, peer_url};
use super::definition::{System, engine};
use super::peer_tls::PeerTls;
use crate::failure::Failure;
use crate::file;

/// The flags of a command that calls a member at its port for peers.
#[derive(Args)]
pub struct Operator {
    #[command(flatten)]
    tls: PeerTls,
    /// The file with the token of the nodes, if they have one
    #[arg(long, value_name = "FILE")]
    peer_token_file: Option<PathBuf>,
    /// The file against which the nodes check their clients, such as their --users-file. It is the
    /// credential for nodes that have logins and no peer token
    #[arg(long, value_name = "FILE")]
    logins_file: Option<PathBuf>,
}

/// A member that a command calls.
pub struct Contact {
    /// Its address for peers.
    pub address: Address,
    pub(super) url: String,
    pub(super) client: PeerClient,
}

impl Operator {
    /// Returns the member at this address, or at the system's usual one on this machine.
    ///
    /// # Errors
    /// Fails if the file of a credential cannot be used.
    pub fn contact<S: System>(&self, address: Option<Address>) -> Result<Contact, Failure> {
        let address = address.unwrap_or_else(|| loopback(S::PORT + PEERS).into());
        let tls = self.tls.of_operator()?;
        let url = peer_url(&address, tls.is_some());
        let client = PeerClient { engine: engine::<S>(), tls, access: self.access()? };
        Ok(Contact { address, url, client })
    }

    fn access(&self) -> Result<Access, Failure> {
        let token = self.peer_token_file.as_deref().map(Token::open).transpose();
        let mut access = Access { token: token.map_err(Failure::new)?, ..Access::default() };
        // A node must prove the token too, so that a restore does not go to a stranger. With both
        // files, the same command works throughout a switch.
        if let Some(path) = &self.logins_file {
            let secret = LoginSecret::File(path.clone());
            if !secret.is_usable() {
                return Err(file::fail(path, "it is missing, empty or unreadable"));
            }
            access.login_secret = Some(secret);
            access.allows_no_token = true;
        }
        Ok(access)
    }
}

impl Contact {
    /// Returns the number of its cluster.
    ///
    /// # Errors
    /// Returns why there is no answer.
    pub fn cluster(&self) -> Result<u64, String> {
        Ok(self.client.call(&self.url, &MemberCall::List)?.cluster)
    }

    /// Sends a question, and returns what [`Replication::answer`](super::Replication::answer) says.
    ///
    /// # Errors
    /// Returns why there is no answer. The question may have had its effect.
    pub fn ask(&self, question: &[u8]) -> Result<Vec<u8>, String> {
        self.client.exchange(&self.url, question, CALL_TIMEOUT)
    }
}
