//! The flags of a server.

use std::path::PathBuf;
use std::sync::OnceLock;

use gfs_beside::{GfsAccount, GfsFlags};
use login::{Login, Token};
use node::tls::Credentials;

use super::blobs::Blobs;
use crate::wire::SERVICE;

// The flags.
#[derive(clap::Args)]
pub struct Coda {
    /// The file with the secret that all servers and clients share. Its holders can read and change
    /// every file. `up` creates one
    #[arg(long, value_name = "FILE")]
    pub(super) token_file: Option<PathBuf>,
    /// The certificate of the client port, in PEM. Clients then need TLS
    #[arg(long, value_name = "FILE", requires = "key_file")]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Clients need a certificate that one of these has signed, besides the token
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    trusted_ca_file: Option<PathBuf>,
    #[command(flatten)]
    pub(super) contents: ContentFlags,
    #[arg(skip)]
    loaded: OnceLock<Settings>,
}

// The flags that lead to the contents of files.
#[derive(clap::Args)]
pub struct ContentFlags {
    /// The directory in GFS for the contents of files [default: /coda]
    #[arg(long, value_name = "PATH")]
    gfs_folder: Option<String>,
    #[command(flatten)]
    pub gfs: GfsFlags,
}

impl ContentFlags {
    /// Returns the contents, if the flags name a GFS.
    pub fn blobs(&self) -> Result<Option<Blobs>, String> {
        let folder = self.gfs_folder.as_deref().unwrap_or("/coda");
        if !folder.starts_with('/') {
            return Err(format!("--gfs-folder must begin with a slash, as /{folder} does"));
        }
        self.gfs.client(GfsAccount::default())?.map(|it| Blobs::new(&it, folder)).transpose()
    }
}

/// The token and the GFS that the flags name.
#[derive(Clone)]
pub struct Settings {
    pub login: Option<Login>,
    pub blobs: Option<Blobs>,
}

impl Coda {
    /// Reads the files that the flags name.
    pub(super) fn load(&self) -> Result<(), String> {
        let tls = Credentials::for_port(&self.cert_file, &self.key_file, &self.trusted_ca_file)?;
        let token = self.token_file.as_deref().map(Token::read).transpose()?;
        let blobs = self.contents.blobs()?;
        let login = token.map(|token| Login { service: &SERVICE, token, tls });
        _ = self.loaded.set(Settings { login, blobs });
        Ok(())
    }

    pub(super) fn settings(&self) -> Settings {
        self.loaded.get().expect("The platform prepares a system first.").clone()
    }

    /// Returns the flags of TLS that a client needs, each after a space.
    pub(super) fn tls_hint(&self) -> &'static str {
        match (&self.cert_file, &self.trusted_ca_file) {
            (None, _) => "",
            (Some(_), None) => " --trusted-ca-file FILE",
            (Some(_), Some(_)) => " --trusted-ca-file FILE --cert-file FILE --key-file FILE",
        }
    }

    pub(super) fn has_tls(&self) -> bool {
        self.cert_file.is_some()
    }
}
