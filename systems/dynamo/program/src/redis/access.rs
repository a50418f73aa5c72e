//! The flags that decide who may connect: a password, and TLS.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{Digest, SHA256, digest};
use commands::failure::Failure;
use commands::system::Logins;
use net::Reloading;
use net::tls::Acceptor;
use node::tls::Credentials;

use super::acl::user::hexadecimal;

/// The longest password in bytes. `HELLO` with it fits into the limit for unknown clients.
const MAX_PASSWORD: usize = 4096;

/// The hash of the password.
enum Password {
    Fixed(Digest),
    File(Reloading<Digest>),
}

/// The flags. Clones share the files that [`Flags::load`] reads.
#[derive(clap::Args, Clone)]
#[group(skip)]
#[command(next_help_heading = "Access of clients")]
pub struct Flags {
    /// Clients must send this password with AUTH. Other users of the machine can see a flag, so
    /// prefer --requirepass-file
    #[arg(long, value_name = "PASSWORD", conflicts_with = "requirepass_file")]
    requirepass: Option<String>,
    /// A file whose only line is that password. A change takes effect within a second
    #[arg(long, value_name = "FILE")]
    requirepass_file: Option<PathBuf>,
    /// Serve clients only over TLS, with this certificate in PEM
    #[arg(long, value_name = "FILE", requires = "key_file")]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Clients need a certificate that one of these has signed
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    trusted_ca_file: Option<PathBuf>,
    #[arg(skip)]
    password: Arc<OnceLock<Password>>,
    #[arg(skip)]
    tls: Arc<OnceLock<Acceptor>>,
}

impl Flags {
    /// Reads the files. A node notices changes of them while it runs.
    pub fn load(&self) -> Result<(), Failure> {
        if self.has_password() {
            // The file may be a pipe, which has its content only once.
            return Ok(());
        }
        if let Some(path) = &self.requirepass_file {
            let file = Reloading::open(path, |text| hash(text.trim_end_matches(['\r', '\n'])));
            _ = self.password.set(Password::File(file.map_err(Failure::new)?));
        } else if let Some(password) = &self.requirepass {
            _ = self.password.set(Password::Fixed(hash(password).map_err(Failure::new)?));
        }
        let tls = Credentials::for_port(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        if let Some(credentials) = tls.map_err(Failure::new)? {
            _ = self.tls.set(credentials.acceptor());
        }
        Ok(())
    }

    /// Returns how clients log in, if they must.
    pub fn logins(&self) -> Option<Logins> {
        if let Some(password) = &self.requirepass {
            return Some(Logins::from_password(password));
        }
        let is_required = self.requirepass_file.is_some() || self.trusted_ca_file.is_some();
        // Any text is a password, even one that looks like a comment.
        is_required.then(|| Logins::from_users_file(self.requirepass_file.as_deref(), |_| true))
    }

    pub(super) fn has_password(&self) -> bool {
        self.password.get().is_some()
    }

    /// Returns whether a password is that of the flags, in constant time.
    pub(super) fn is_password(&self, password: &[u8]) -> bool {
        let given = digest(&SHA256, password);
        self.digest()
            .is_some_and(|own| verify_slices_are_equal(own.as_ref(), given.as_ref()).is_ok())
    }

    /// Returns the hash of that password, as `ACL` shows it.
    pub(super) fn password_hash(&self) -> Option<String> {
        self.digest().map(|own| hexadecimal(own.as_ref()))
    }

    fn digest(&self) -> Option<Digest> {
        match self.password.get()? {
            Password::Fixed(own) => Some(*own),
            Password::File(file) => file.get_unless_deleted().as_deref().copied(),
        }
    }

    /// Returns the server's side of TLS, if the port has it.
    pub(super) fn tls(&self) -> Option<&Acceptor> {
        self.tls.get()
    }
}

fn hash(password: &str) -> Result<Digest, String> {
    if !(1..=MAX_PASSWORD).contains(&password.len()) || password.contains('\n') {
        return Err(format!(
            "the password of --requirepass or --requirepass-file must be one line of 1 to \
             {MAX_PASSWORD} bytes"
        ));
    }
    Ok(digest(&SHA256, password.as_bytes()))
}
