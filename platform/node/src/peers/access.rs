//! The secrets that admit a caller to a peer port, beside the certificates of TLS.
//!
//! # Trust between peers
//!
//! Without a token, certificates or a file of logins, a node trusts every connection whose hello
//! contains the cluster ID. That ID is no secret: every response to a client contains it, and an
//! inquiry reveals it with the members.
//!
//! Except with PBFT and HotStuff, a node trusts its peers to follow the protocol and to remember
//! what they saved. A forged vote or acknowledgement can violate agreement, and a term of 2^64 - 1
//! makes further elections impossible.
//!
//! A peer can also stop a node, by saying that it was removed or has lost its data. But no
//! malformed message makes a node panic. It ignores an Append that no leader can have sent. It also
//! ignores one that contradicts a committed entry, which means that a majority has lost data: its
//! applied slot then no longer advances.
//!
//! # Pinned certificates
//!
//! A CA proves only that a peer is some member. A Byzantine protocol must know which one, so its
//! nodes pin one certificate to each number. Every connection then has TLS, whatever its URL says.
//!
//! - Each end compares the certificate with the peer's number before it reads any other field. So
//!   an impostor replaces no connection.
//! - Any member may send an inquiry. A founder with pins sends none before it starts, because one
//!   false answer could stop it.
//!
//! A frame that is no valid message is dropped, and logged at most once a second. `synod-etcd`'s
//! commands have a fixed depth of nesting, so that none overflows the stack of the node that
//! decodes it.

use std::path::PathBuf;
use std::{fmt, fs};

use aws_lc_rs::hmac::{self, HMAC_SHA256, Key};
use net::Token;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// A value that changes whenever a secret does.
pub(super) type Fingerprint = [u8; 32];

/// The secrets that a node or a command proves, and the proofs that it demands. The default has
/// and demands none.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// The token of the cluster. Both ends of every connection must prove it.
    pub token: Option<Token>,
    /// The secret against which the nodes check their clients. It authenticates the sender of a
    /// question unless the token is required, and the members if there is no token.
    pub login_secret: Option<LoginSecret>,
    /// The secret that replaces that of the logins, while the nodes change to it.
    pub next_login_secret: Option<LoginSecret>,
    /// For logins whose secret no rightful member ever lacks: an empty file that the node creates
    /// once all members have proven the secret. From then on it talks to no member without it.
    pub login_mark: Option<PathBuf>,
    /// Whether the other end may lack the token, because the cluster is switching.
    pub allows_no_token: bool,
    /// Whether the other end may lack TLS, for the same reason. Pinned certificates override this.
    pub allows_no_tls: bool,
}

/// The secret against which a node checks the logins of its clients.
#[derive(Clone)]
pub enum LoginSecret {
    /// The whole current content of a file.
    File(PathBuf),
    /// A password. It equals a file that has only this line.
    Password(String),
    /// The content of a file, while the function finds a secret in it. A stranger could guess a
    /// file that has only comments or names.
    CheckedFile(PathBuf, fn(&[u8]) -> bool),
    /// The content that a file had.
    Content(Vec<u8>),
}

impl Access {
    /// Returns whether an end without the token is refused.
    pub fn requires_token(&self) -> bool {
        self.token.is_some() && !self.allows_no_token
    }

    /// Returns a warning if a node's peer port is less protected than its operator may think.
    /// `has_logins` concerns its clients, and `checks_certificates` its peers.
    pub fn warning(&self, has_logins: bool, checks_certificates: bool) -> Option<&'static str> {
        if self.allows_no_token || self.allows_no_tls {
            return Some(
                "--allow-peers-without leaves the peer port open. Once all nodes run with it, \
                 restart each one without it",
            );
        }
        if !has_logins || self.token.is_some() || checks_certificates {
            return None;
        }
        Some(if self.login_secret.as_ref().is_some_and(LoginSecret::is_usable) {
            "only the file of logins protects the peer port, and only while all members have \
             identical copies and there are no workers. Give all nodes --peer-token-file or \
             --peer-cert-file"
        } else {
            "clients must log in, but the peer port is open: anybody who reaches it can pose as a \
             node. Give all nodes --peer-token-file or --peer-cert-file"
        })
    }

    pub(super) fn is_sealed(&self) -> bool {
        self.login_mark.as_ref().is_some_and(|mark| mark.exists())
    }

    /// Returns the fingerprint of the secret of the logins, if that is usable.
    pub(super) fn login_fingerprint(&self) -> Option<Fingerprint> {
        let tag = hmac::sign(&self.login_secret.as_ref()?.key()?, &[]);
        Some(tag.as_ref().try_into().expect("SHA-256 has 32 bytes."))
    }

    /// Returns the keys that this end offers and accepts now.
    pub(super) fn keys(&self) -> Vec<Key> {
        let tokens = self.token.as_ref().map(Token::accepted).unwrap_or_default();
        let mut keys = Vec::from_iter(tokens.iter().map(|it| Key::new(HMAC_SHA256, it.as_bytes())));
        if !self.requires_token() {
            let secrets = self.login_secret.iter().chain(&self.next_login_secret);
            keys.extend(secrets.filter_map(LoginSecret::key));
        }
        keys
    }
}

impl LoginSecret {
    /// Returns whether the secret can be read, and is not empty.
    pub fn is_usable(&self) -> bool {
        self.key().is_some()
    }

    /// Returns the secret as it is now, whatever happens to its file later.
    pub fn frozen(self) -> LoginSecret {
        self.content().map_or(self, LoginSecret::Content)
    }

    fn content(&self) -> Option<Vec<u8>> {
        match self {
            // A pipe would block the event loop.
            LoginSecret::File(file) | LoginSecret::CheckedFile(file, _) if !file.is_file() => None,
            LoginSecret::File(file) => fs::read(file).ok(),
            LoginSecret::CheckedFile(file, has_secret) => {
                fs::read(file).ok().filter(|bytes| has_secret(bytes))
            }
            LoginSecret::Password(password) => Some(password.clone().into_bytes()),
            LoginSecret::Content(bytes) => Some(bytes.clone()),
        }
    }

    fn key(&self) -> Option<Key> {
        let mut bytes = self.content()?;
        bytes.retain(|byte| *byte != b'\r');
        let secret = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&bytes).trim_ascii();
        if secret.is_empty() { None } else { Some(Key::new(HMAC_SHA256, secret)) }
    }
}

impl fmt::Debug for LoginSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LoginSecret")
    }
}
