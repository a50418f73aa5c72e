//! The flags of a tablet server.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bigtable::Settings;
use clap::value_parser;
use commands::failure::Failure;
use commands::file;
use commands::system::Logins;
use gfs_beside::{GfsAccount, GfsFlags, address};
use net::Token;
use node::tls::Credentials;
use store_client::Access;

use crate::jobs::{LockAccess, Services};

// The flags.
#[derive(clap::Args)]
pub struct Bigtable {
    /// The memory for rows: the block cache, memtables and compactions. Tables may be much larger
    #[arg(long, value_name = "BYTES", default_value_t = Settings::MEMORY,
        value_parser = value_parser!(u64).range(Settings::MIN_MEMORY..=1 << 50))]
    memory_bytes: u64,
    /// The size at which a tablet splits. Two neighbours merge below a quarter of it [default:
    /// 209715200]
    #[arg(long, value_name = "BYTES", value_parser = value_parser!(u64).range(64 << 10..=1 << 40))]
    split_bytes: Option<u64>,
    /// The requests a second at which a tablet splits [default: 5000]
    #[arg(long, value_name = "RATE", value_parser = value_parser!(u64).range(1..=1 << 32))]
    split_load: Option<u64>,
    /// The lease of this server's lock. If the server dies, its tablets wait this long. If the lock
    /// service is away for longer, they are recovered from the log
    #[arg(long, value_name = "SECONDS", default_value_t = Settings::default().lease_seconds,
        value_parser = value_parser!(u64).range(2..=600))]
    lease: u64,
    /// Make files and intervals so small that a little load causes compactions, splits and moves
    #[arg(long, hide = true)]
    tiny: bool,
    #[command(flatten)]
    pub access: AccessFlags,
    /// The directory of the database in GFS, and the prefix of its keys in the lock service
    #[arg(long, value_name = "PATH", default_value = "/bigtable", value_parser = root,
        help_heading = SERVICES)]
    root: String,
    /// Rebuild the keys of this database from GFS, after the lock service has lost them. Stop all
    /// servers first. It acts once, and gives the database the next number
    #[arg(long, value_name = "NUMBER", value_parser = database, help_heading = SERVICES)]
    recover: Option<u64>,
    #[command(flatten, next_help_heading = SERVICES)]
    pub gfs: GfsFlags,
    #[command(flatten)]
    pub locks: LockFlags,
    #[arg(skip)]
    loaded: OnceLock<Loaded>,
}

const SERVICES: &str = "GFS and the lock service (`up` and `chaos` start those without an address)";

// The flags of the port for clients.
#[derive(clap::Args)]
#[command(next_help_heading = "Access of clients")]
pub struct AccessFlags {
    /// A file with the token that clients must send as their OAuth access token
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Serve clients only over TLS, with this certificate in PEM
    #[arg(long, value_name = "FILE", requires = "key_file")]
    pub cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Clients need a certificate that one of these has signed
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    trusted_ca_file: Option<PathBuf>,
}

// The flags with which a node reaches the lock service.
#[derive(clap::Args)]
#[command(next_help_heading = SERVICES)]
pub struct LockFlags {
    /// The client ports of the nodes of the lock service, which is synod-etcd
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', value_parser = address)]
    pub locks: Vec<String>,
    /// The user there, who must be allowed to read and write the keys below --root
    #[arg(long, value_name = "NAME", requires = "locks_password_file")]
    locks_user: Option<String>,
    /// A file whose only line is the password of that user
    #[arg(long, value_name = "FILE", requires = "locks_user")]
    locks_password_file: Option<PathBuf>,
    /// Reach the lock service with TLS, and trust the authorities in this file
    #[arg(long, value_name = "FILE")]
    locks_trusted_ca_file: Option<PathBuf>,
    /// The certificate of this node, if the lock service demands one
    #[arg(long, value_name = "FILE", requires_all = ["locks_key_file", "locks_trusted_ca_file"])]
    locks_cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "locks_cert_file")]
    locks_key_file: Option<PathBuf>,
}

/// What the flags mean, with the content of their files.
#[derive(Clone)]
pub struct Loaded {
    pub settings: Settings,
    /// It is missing under `up` and `chaos`, which pass further flags on to their nodes.
    pub services: Option<Services>,
    pub token: Option<Token>,
    pub tls: Option<Arc<Credentials>>,
}

impl Bigtable {
    /// Reads the files that the flags name.
    pub fn load(&self) -> Result<(), Failure> {
        let (settings, locks) = (self.settings(), self.locks.access()?);
        let gfs = self.gfs.client(GfsAccount::default()).map_err(Failure::new)?;
        let (root, file_timeout) = (self.root.clone(), settings.file_timeout);
        let gfs = gfs.filter(|_| !locks.nodes.is_empty());
        let services =
            gfs.map(|gfs| Services { gfs, locks, root, lost: self.recover, file_timeout });
        let token = self.access.token_file.as_deref().map(Token::open).transpose();
        let token = token.map_err(Failure::new)?;
        _ = self.loaded.set(Loaded { settings, services, token, tls: self.access.tls()? });
        Ok(())
    }

    pub fn loaded(&self) -> &Loaded {
        self.loaded.get().expect("The platform prepares a system first.")
    }

    fn settings(&self) -> Settings {
        let mut usual = Settings::with_memory(self.memory_bytes);
        if self.tiny {
            usual = Settings {
                collection_interval: Duration::from_secs(2),
                load_interval: Duration::from_secs(1),
                major_interval: Duration::from_secs(5),
                memtable_bytes: 256 << 10,
                cache_bytes: 128 << 10,
                block_bytes: 4 << 10,
                file_bytes: 32 << 10,
                segment_bytes: 64 << 10,
                split_bytes: 96 << 10,
                split_load: 100,
                ..usual
            };
        }
        Settings {
            lease_seconds: self.lease,
            split_bytes: self.split_bytes.unwrap_or(usual.split_bytes),
            split_load: self.split_load.unwrap_or(usual.split_load),
            ..usual
        }
    }
}

impl AccessFlags {
    /// Returns how clients log in, if they must.
    pub fn logins(&self) -> Option<Logins> {
        let is_required = self.token_file.is_some() || self.trusted_ca_file.is_some();
        is_required.then(|| Logins::from_file(self.token_file.as_deref()))
    }

    /// Returns whether a client needs more than the address.
    pub fn is_restricted(&self) -> bool {
        self.token_file.is_some() || self.cert_file.is_some()
    }

    fn tls(&self) -> Result<Option<Arc<Credentials>>, Failure> {
        Credentials::for_port(&self.cert_file, &self.key_file, &self.trusted_ca_file)
            .map_err(Failure::new)
    }
}

impl LockFlags {
    /// Returns whether the flags name a user or TLS, which the service of `up` does not have.
    pub fn has_credentials(&self) -> bool {
        self.locks_user.is_some() || self.locks_trusted_ca_file.is_some()
    }

    fn access(&self) -> Result<LockAccess, Failure> {
        let password = self.locks_password_file.as_deref().map(read_password).transpose()?;
        let own = self.locks_cert_file.clone().zip(self.locks_key_file.clone());
        let mut access = Access::new(self.locks_user.clone().zip(password));
        if let Some(trusted) = self.locks_trusted_ca_file.clone() {
            let tls = Credentials::for_client(Some(trusted), own, false);
            access =
                access.with_config(&tls.map_err(|why| Failure::new(why.to_string()))?.client());
        }
        Ok(LockAccess { nodes: self.locks.clone(), access })
    }
}

/// Returns the only line of a file that is not blank. Spaces at its ends may be a part of the
/// password or an accident, so they are refused.
fn read_password(path: &Path) -> Result<String, Failure> {
    let text = file::read(path)?;
    let why = match Vec::from_iter(text.lines().filter(|line| !line.trim().is_empty()))[..] {
        [line] if line == line.trim() => return Ok(line.into()),
        [_] => "the password begins or ends with a space. Remove it, or choose another password",
        _ => "it must have one line, which is the password",
    };
    Err(file::fail(path, why))
}

fn database(text: &str) -> Result<u64, &'static str> {
    let number = u64::from_str_radix(text, 16).ok().filter(|_| text.len() == 16);
    number.ok_or("expected the 16 hexadecimal digits that name a directory below --root in GFS")
}

fn root(text: &str) -> Result<String, &'static str> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_".contains(it);
    let is_name = |name: &str| !name.is_empty() && name.chars().all(is_allowed);
    let is_path = text.strip_prefix('/').is_some_and(|rest| rest.split('/').all(is_name));
    (is_path && text.len() <= 255).then(|| text.into()).ok_or(
        "expected a path such as /bigtable, with at most 255 letters, digits and signs of -_/",
    )
}
