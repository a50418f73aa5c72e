//! The flags of a node.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use clap::value_parser;
use gfs_beside::GfsFlags;
use node::tls::{Credentials, TlsFiles};

use crate::driver::{MAX_SLOTS, usual_slots};
use crate::net::connection::Dialer;
use crate::net::token::Token;
use crate::net::wire::GfsAccount;
use crate::storage::Storage;

/// The milliseconds after which a silent worker is lost: long enough for a busy machine, because
/// all its maps run again.
const USUAL_TIMEOUT: u64 = 10_000;

// The flags.
#[derive(clap::Args)]
pub struct MapReduce {
    /// The file with the secret that all nodes and clients share. Its holders can run any program
    /// on the workers. `up` creates one [default: none, and the node only replicates the master]
    #[arg(long, value_name = "FILE")]
    pub(super) token_file: Option<PathBuf>,
    /// The number of tasks that the node runs at once [default: one for each core]
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u32).range(0..=MAX_SLOTS))]
    slots: Option<u32>,
    /// Milliseconds without a heartbeat after which the tasks of this node run elsewhere [default:
    /// 10000]
    #[arg(long, value_name = "MS", value_parser = value_parser!(u64).range(500..=3_600_000))]
    pub(super) worker_timeout: Option<u64>,
    /// The certificate of the client port, in PEM. Clients and the shuffle then need TLS
    #[arg(long, value_name = "FILE", requires_all = ["key_file", "trusted_ca_file"])]
    pub(super) cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// The authorities that have signed the certificates of the other nodes
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    pub(super) trusted_ca_file: Option<PathBuf>,
    /// Clients and the other nodes need a certificate of those authorities, besides the token
    #[arg(long, requires = "cert_file")]
    pub(super) client_cert_auth: bool,
    /// Start no GFS with `up`, so that jobs use only local directories
    #[arg(long, conflicts_with = "gfs")]
    pub(super) no_gfs: bool,
    #[command(flatten)]
    pub(super) gfs: GfsFlags,
    #[arg(skip)]
    loaded: OnceLock<Settings>,
}

/// What the flags mean.
#[derive(Clone)]
pub struct Settings {
    pub token: Option<Token>,
    pub tls: Option<Arc<Credentials>>,
    pub storage: Storage,
    pub gfs: GfsAccount,
    pub slots: u32,
    pub timeout: u64,
}

impl MapReduce {
    /// Reads the files that the flags name.
    pub(super) fn load(&self) -> Result<(), String> {
        let files = self.cert_file.clone().zip(self.key_file.clone()).map(|(certificate, key)| {
            let trusted = self.trusted_ca_file.clone();
            TlsFiles {
                certificate,
                key,
                trusted,
                requires_certificates: self.client_cert_auth,
                is_self_signed: false,
            }
        });
        let tls = files.map(Credentials::load).transpose().map_err(|error| error.to_string())?;
        _ = self.loaded.set(Settings {
            token: self.token_file.as_deref().map(Token::read).transpose()?,
            tls: tls.map(Arc::new),
            storage: Storage::from_flags(&self.gfs, GfsAccount::default())?,
            gfs: self.gfs.account(GfsAccount::default()),
            slots: self.slots.unwrap_or_else(usual_slots),
            timeout: self.worker_timeout.unwrap_or(USUAL_TIMEOUT),
        });
        Ok(())
    }

    pub(super) fn settings(&self) -> Settings {
        self.loaded.get().expect("The platform prepares a system first.").clone()
    }
}

impl Settings {
    pub fn dialer(&self) -> Option<Dialer> {
        self.token.clone().map(|token| Dialer { token, tls: self.tls.clone() })
    }
}
