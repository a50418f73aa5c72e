//! The flags with which a program reaches GFS.

use std::path::PathBuf;

use gfs_client::{Client, Config};
use net::Token;
use node::Address;
use node::tls::Credentials;
use serde::{Deserialize, Serialize};

// The flags.
#[derive(clap::Args, Clone, Default)]
#[allow(missing_docs)]
pub struct GfsFlags {
    /// The WebHDFS ports of some nodes of GFS
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', value_parser = address)]
    pub gfs: Vec<String>,
    /// The user in GFS, where it trusts names [default: HADOOP_USER_NAME or your own name]
    #[arg(long, value_name = "NAME")]
    gfs_user: Option<String>,
    /// A file with the token of a user of GFS
    #[arg(long, value_name = "FILE")]
    gfs_token_file: Option<PathBuf>,
    /// Reach GFS with TLS, and trust the authorities in this file
    #[arg(long, value_name = "FILE")]
    gfs_trusted_ca_file: Option<PathBuf>,
    /// A certificate, if GFS demands one. Its common name is the user
    #[arg(long, value_name = "FILE", requires_all = ["gfs_key_file", "gfs_trusted_ca_file"])]
    gfs_cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "gfs_cert_file")]
    gfs_key_file: Option<PathBuf>,
}

/// The nodes of a GFS, and a user there.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct GfsAccount {
    /// The WebHDFS ports.
    pub nodes: Vec<String>,
    /// The name of the user.
    pub user: Option<String>,
}

impl GfsFlags {
    /// Returns the nodes and the user. Those that no flag names come from `usual`.
    pub fn account(&self, usual: GfsAccount) -> GfsAccount {
        let nodes = if self.gfs.is_empty() { usual.nodes } else { self.gfs.clone() };
        if nodes.is_empty() {
            return GfsAccount::default();
        }
        let user = self.gfs_user.clone().or(usual.user).or(std::env::var("HADOOP_USER_NAME").ok());
        GfsAccount { nodes, user: user.or_else(gfs_client::own_user) }
    }

    /// Returns the settings of a client, or `None` if neither the flags nor `usual` name a node.
    ///
    /// # Errors
    /// Fails if a file that the flags name cannot be used.
    pub fn config(&self, usual: GfsAccount) -> Result<Option<Config>, String> {
        Ok(self.load(usual)?.map(|(config, _)| config))
    }

    /// Returns a client with those settings, which follows the changes of its token file.
    ///
    /// # Errors
    /// Fails as [`GfsFlags::config`] does, or if an address is wrong.
    pub fn client(&self, usual: GfsAccount) -> Result<Option<Client>, String> {
        let Some((config, token)) = self.load(usual)? else { return Ok(None) };
        Ok(Some(Client::new(config).map_err(|error| error.to_string())?.with_token(token)))
    }

    fn load(&self, usual: GfsAccount) -> Result<Option<(Config, Option<Token>)>, String> {
        let GfsAccount { nodes, user } = self.account(usual);
        if nodes.is_empty() {
            return Ok(None);
        }
        let token = self.gfs_token_file.as_deref().map(Token::open_first).transpose()?;
        let trusted = &self.gfs_trusted_ca_file;
        let tls = Credentials::for_caller(&self.gfs_cert_file, &self.gfs_key_file, trusted)?;
        let tls = tls.map(|credentials| credentials.client());
        // A token or a certificate names its user.
        let user = user.filter(|_| token.is_none() && self.gfs_cert_file.is_none());
        let first = token.as_ref().map(Token::current);
        Ok(Some((Config { user, token: first, tls, ..Config::new(nodes) }, token)))
    }

    /// Returns whether the flags name a token or TLS, which a GFS that `up` starts does not have.
    pub fn has_credentials(&self) -> bool {
        self.gfs_token_file.is_some() || self.gfs_trusted_ca_file.is_some()
    }
}

/// Checks that a text is `HOST:PORT`.
///
/// # Errors
/// Says that it is not.
pub fn address(text: &str) -> Result<String, String> {
    text.parse::<Address>().map(|_| text.into()).map_err(|_| format!("{text} is not HOST:PORT"))
}
