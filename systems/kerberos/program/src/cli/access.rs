//! How a command finds a node, and proves that an administrator runs it.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use commands::failure::Failure;
use commands::file;
use commands::program::runtime;
use commands::service::endpoints::first_reachable;
use kerberos::admin::{Request, Response};
use kerberos::keytab::{self, Entry};
use kerberos::principal::{ROOT, ticket_service};
use kerberos::{MasterKey, code};
use node::Address;
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::node::MASTER_KEY_VARIABLE;
use crate::remote::{Error, Link, Session};
use crate::secrets::{announced, read_master_key};

/// The time after which a node counts as hung: twice that in which it fails a request by itself.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The flags of every command of an administrator.
#[derive(Args)]
#[command(next_help_heading = "The node, and an administrator's credential")]
pub struct Access {
    /// The client addresses of some nodes. The first that can be reached is called
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',',
        default_value = "127.0.0.1:8800", value_parser = address)]
    endpoints: Vec<Address>,
    #[command(flatten)]
    pub credentials: Credentials,
}

/// The file that proves an administrator. The user who has run `up` needs none.
#[derive(Args)]
pub struct Credentials {
    /// The cluster's master key. The user who has run `up` needs no credential
    #[arg(long, value_name = "FILE", env = MASTER_KEY_VARIABLE)]
    pub master_key_file: Option<PathBuf>,
    /// A keytab whose first principal was added with --admin. It is used instead of a master key
    #[arg(long, value_name = "FILE")]
    pub keytab: Option<PathBuf>,
}

/// An administrator who has logged in.
pub struct Admin {
    runtime: Runtime,
    session: Session,
}

impl Access {
    pub fn connect(&self) -> Result<Admin, Failure> {
        let runtime = runtime()?;
        let endpoint =
            first_reachable(&self.endpoints, Address::to_string).expect("The flag has a default.");
        let log_in = async {
            let link = Link::stream(endpoint.to_string()).await.map_err(|error| {
                format!("cannot reach {endpoint}: {error}. Name a running node with --endpoints")
            });
            let mut session = self.credentials.log_in(link?).await?;
            session.fallback = session.link.node().ok();
            Ok::<_, String>(session)
        };
        let session = runtime.block_on(async { timeout(TIMEOUT, log_in).await });
        let session = session.unwrap_or_else(|_| Err(format!("{endpoint} does not answer")));
        Ok(Admin { runtime, session: session.map_err(Failure::new)? })
    }

    /// Returns the master key with which an administrator has logged in.
    pub fn master_key(&self, admin: &Admin) -> Result<MasterKey, Failure> {
        if let Some(file) = &self.credentials.master_key_file {
            return read_master_key(file).map_err(Failure::new);
        }
        let known = admin.session.fallback.map(|node| announced(node.port()));
        let found = known.into_iter().flatten().find(|it| it.root_key() == admin.session.key);
        found.ok_or_else(|| Failure::new("this command needs the cluster's --master-key-file"))
    }
}

impl Credentials {
    /// Logs in at the administrators' service.
    pub async fn log_in(&self, mut link: Link) -> Result<Session, String> {
        let node = link.node().map_err(|error| error.to_string())?;
        let realm = link.realm().await.map_err(|error| format!("{node}: {error}"))?;
        let (name, keys) = match (&self.keytab, &self.master_key_file) {
            (Some(file), _) => read_first_key(file).map(|entry| (entry.name, vec![entry.key]))?,
            (None, Some(file)) => (ROOT.into(), vec![read_master_key(file)?.root_key()]),
            (None, None) => {
                let own = announced(node.port()).into_iter().filter(|_| node.ip().is_loopback());
                (ROOT.into(), own.map(|master| master.root_key()).collect())
            }
        };
        for key in keys {
            let mut session = Session::new(link, &realm, &name, key);
            match session.admin_ticket().await {
                Ok(_) => return Ok(session),
                Err(Error::Protocol(it)) if it.code == code::PREAUTH_FAILED => link = session.link,
                Err(error) => return Err(format!("{name} cannot log in at {node}: {error}")),
            }
        }
        Err(format!(
            "{node} needs the credential of one of its administrators: name its master key with \
             --master-key-file or {MASTER_KEY_VARIABLE}, or a current keytab with --keytab"
        ))
    }
}

impl Admin {
    pub fn realm(&self) -> &str {
        &self.session.client.realm
    }

    /// Returns a name without its realm, which must be this one unless it names a trust.
    pub fn local_name(&self, name: &str) -> Result<String, Failure> {
        match name.rsplit_once('@') {
            Some((local, realm))
                if realm != self.realm() && local == ticket_service(self.realm()) =>
            {
                Ok(name.into())
            }
            Some((_, realm)) if realm != self.realm() => Err(Failure::new(format!(
                "this cluster has the realm {}, and not {realm}",
                self.realm()
            ))),
            split => Ok(split.map_or(name, |(name, _)| name).into()),
        }
    }

    /// Returns the name and the realm of a principal of the database.
    pub fn split<'a>(&'a self, name: &'a str) -> (&'a str, &'a str) {
        name.split_once('@').unwrap_or((name, self.realm()))
    }

    /// Returns such a name with its realm.
    pub fn full_name(&self, name: &str) -> String {
        let (name, realm) = self.split(name);
        format!("{name}@{realm}")
    }

    pub fn call(&mut self, request: &Request) -> Result<Response, Failure> {
        self.call_if_supported(request)?.ok_or_else(|| Failure::new(Error::Unsupported.to_string()))
    }

    /// Passes each encrypted page of a backup to `visit`, with the number of its records.
    pub fn back_up<E: From<Failure>>(
        &mut self,
        mut visit: impl FnMut(Bytes, usize) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut after = String::new();
        loop {
            match self.call(&Request::BackupInstant(after))? {
                Response::Page(_, _, 0) => return Ok(()),
                Response::Page(page, last, count) => {
                    visit(page, count as usize)?;
                    after = last;
                }
                _ => return Err(unexpected().into()),
            }
        }
    }

    /// Returns the number that tells the realm from all others, unless the node runs release 5.
    pub fn identify(&mut self) -> Result<Option<u64>, Failure> {
        match self.call_if_supported(&Request::Identify)? {
            Some(Response::Number(number)) => Ok(Some(number)),
            Some(_) => Err(unexpected()),
            None => Ok(None),
        }
    }

    fn call_if_supported(&mut self, request: &Request) -> Result<Option<Response>, Failure> {
        let called = async { timeout(TIMEOUT, self.session.administer(request)).await };
        let doubt = |why| Failure::new(format!("{why}. A change may still take effect"));
        match self.runtime.block_on(called) {
            Ok(Ok(response)) => Ok(Some(response)),
            Ok(Err(Error::Unsupported)) => Ok(None),
            Ok(Err(error @ Error::Link(_))) => Err(doubt(error.to_string())),
            Ok(Err(error)) => Err(Failure::new(error.to_string())),
            Err(_) => Err(doubt("the node does not answer".into())),
        }
    }
}

/// Returns the newest key of the first principal in a keytab.
fn read_first_key(path: &Path) -> Result<Entry, String> {
    Ok(read_newest_keys(path)?.swap_remove(0))
}

/// Returns the newest key of each principal, in the order of a keytab. Fails if there is none.
pub fn read_newest_keys(path: &Path) -> Result<Vec<Entry>, String> {
    let fail = |why: &str| file::fail(path, why).to_string();
    let bytes = std::fs::read(path).map_err(|error| fail(&error.to_string()))?;
    let (entries, _) = keytab::decode(&bytes).ok_or_else(|| fail("it is no keytab"))?;
    let mut newest: Vec<Entry> = Vec::new();
    let mut positions = HashMap::new();
    for entry in entries {
        let position = *positions.entry(entry.name.clone()).or_insert(newest.len());
        match newest.get_mut(position) {
            Some(known) if known.version < entry.version => *known = entry,
            Some(_) => {}
            None => newest.push(entry),
        }
    }
    if newest.is_empty() {
        return Err(fail("it has no key"));
    }
    Ok(newest)
}

pub fn address(text: &str) -> Result<Address, String> {
    text.parse().map_err(|_| format!("{text} is not HOST:PORT"))
}

/// Returns the failure for a response of another kind than the request has.
pub fn unexpected() -> Failure {
    Failure::new("the node's response does not fit the request: use the same version as the node")
}
