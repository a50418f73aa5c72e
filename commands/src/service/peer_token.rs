//! The flags with which the nodes of a cluster authenticate each other without certificates.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use net::Token;
use node::peers::Access;

use crate::failure::Failure;

/// The token of a node, and the proofs that its peers may lack during a switch.
#[derive(Args, Clone)]
pub struct PeerTokenFlags {
    /// A file with a secret that all nodes share, from `openssl rand -hex 32`. Only its holders can
    /// then use the peer port. It is never sent, and encrypts nothing. To replace it, first add the
    /// new one as a second line on all nodes
    #[arg(long, value_name = "FILE")]
    peer_token_file: Option<PathBuf>,
    /// Also talk to peers that lack this. To switch a running cluster, restart each node with this
    /// flag and the token or the certificate, and then each node again without this flag
    #[arg(long, value_name = "PROOF", value_delimiter = ',')]
    allow_peers_without: Vec<Proof>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Proof {
    Token,
    Tls,
}

impl PeerTokenFlags {
    /// Reads the token.
    ///
    /// # Errors
    /// Fails if the file has no valid token, or if peers may lack a token that this node lacks too.
    pub fn load(&self) -> Result<Access, Failure> {
        let token = self.peer_token_file.as_deref().map(Token::open).transpose();
        let access = Access {
            token: token.map_err(Failure::new)?,
            allows_no_token: self.allow_peers_without.contains(&Proof::Token),
            allows_no_tls: self.allow_peers_without.contains(&Proof::Tls),
            ..Access::default()
        };
        if access.allows_no_token && access.token.is_none() {
            return Err(Failure::new("--allow-peers-without token needs --peer-token-file"));
        }
        Ok(access)
    }
}
