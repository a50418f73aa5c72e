//! The flags of a gateway.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use commands::failure::Failure;
use gfs_beside::{GfsAccount, GfsFlags};
use nfs::Settings;
use nfs::exports::Exports;
use nfs::ids::Ids;

use crate::access::{self, Access};

/// The flags of a gateway.
#[derive(clap::Args)]
pub struct Nfs {
    /// A directory of GFS and its clients, as a line of /etc/exports: '/data 10.0.0.0/8(rw)'. Can
    /// be repeated. Without an export, all of GFS is open to this machine
    #[arg(long, value_name = "LINE")]
    pub export: Vec<String>,
    /// A file with such lines. A change takes effect within two seconds
    #[arg(long, value_name = "FILE")]
    pub exports_file: Option<PathBuf>,
    /// The names that the numbers of users have in GFS [default: /etc/passwd]
    #[arg(long, value_name = "FILE")]
    passwd_file: Option<PathBuf>,
    /// The same for groups [default: /etc/group]
    #[arg(long, value_name = "FILE")]
    group_file: Option<PathBuf>,
    /// Also answer at port 111, or register with the port mapper there. Clients that cannot be
    /// given a port need this, such as QEMU
    #[arg(long)]
    portmap: bool,
    #[command(flatten)]
    pub gfs: GfsFlags,
    #[arg(skip)]
    loaded: OnceLock<Loaded>,
}

/// What the flags and their files say.
#[derive(Clone)]
pub struct Loaded {
    pub settings: Arc<Settings>,
    pub access: Arc<Access>,
    /// The client of GFS, unless `up` has yet to start one.
    pub gfs: Option<gfs_client::Client>,
    pub uses_portmap: bool,
}

impl Nfs {
    /// Reads the files that the flags name.
    pub fn load(&self) -> Result<(), Failure> {
        let gfs = self.gfs.client(GfsAccount::default()).map_err(Failure::new)?;
        let access = Arc::new(self.access().map_err(Failure::new)?);
        let settings = Settings {
            exports: Exports::clone(&access.exports.get()),
            users: Ids::clone(&access.users.get()),
            groups: Ids::clone(&access.groups.get()),
            superuser: gfs.as_ref().and_then(|gfs| gfs.config().user.clone()),
            ..Settings::default()
        };
        let gfs = gfs.as_ref().map(crate::link::client).transpose().map_err(Failure::new)?;
        _ = self.loaded.set(Loaded {
            settings: settings.into(),
            access,
            gfs,
            uses_portmap: self.portmap,
        });
        Ok(())
    }

    pub fn loaded(&self) -> &Loaded {
        self.loaded.get().expect("The platform prepares a system first.")
    }

    pub fn has_exports(&self) -> bool {
        !self.export.is_empty() || self.exports_file.is_some()
    }

    fn access(&self) -> Result<Access, String> {
        Ok(Access {
            exports: access::exports(&self.export, self.exports_file.as_deref())?,
            users: access::ids(self.passwd_file.as_deref(), "/etc/passwd")?,
            groups: access::ids(self.group_file.as_deref(), "/etc/group")?,
        })
    }
}
