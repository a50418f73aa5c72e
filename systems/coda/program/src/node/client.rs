//! The client of `bench` and `chaos`. It has no cache, and uses files as keys with values.
//!
//! A `put` is a whole reintegration of one file, and a `get` is a lookup and a download. The later
//! of two concurrent writers keeps the name, so the history is linearizable.
//!
//! It has no TLS, and reads the token that `SYNOD_CODA_TOKEN_FILE` names. Each client of `bench`
//! leaves a file `bench-cN`.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;
use coda::interface::{Query, Reply};
use coda::object::{Contents, Kind, Link, Object, Piece};
use coda::transaction::{Change, Identity, PART_BYTES, Transaction};
use coda::version::Id;
use commands::system::{Call, CallError, Client};
use histories::ModelName;
use model::Random;
use replica::Operation;
use serde_json::Value;
use tokio::task::spawn_blocking;

use super::surroundings::OWN_CLUSTER;
use crate::remote::{
    Remote, ServerFlags, TOKEN_VARIABLE, USUAL_TOKEN_FILE, now, own_access, unexpected,
};

/// The number of files on which the clients of `chaos` meet.
const KEYS: u64 = 16;

pub struct FileClient(Arc<Session>);

struct Session {
    remote: Remote,
    identity: Identity,
    transactions: AtomicU64,
}

impl Client for FileClient {
    const MODEL: ModelName = ModelName::Kv;
    const WRITES: &[&str] = &["put"];
    const READS: &[&str] = &["get"];

    fn draw(operation: &'static str, number: u64, random: &mut Random) -> Call {
        let value = (operation == "put").then(|| format!("v{number}")).into();
        Call { operation, key: Some(format!("k{}", random.below(KEYS))), value }
    }

    async fn connect(node: SocketAddr) -> io::Result<FileClient> {
        let named = std::env::var_os(TOKEN_VARIABLE).unwrap_or(USUAL_TOKEN_FILE.into());
        let token_file = OWN_CLUSTER.get().map_or(named.into(), |it| it.token_file.clone());
        let flags = ServerFlags {
            servers: vec![node.to_string()],
            token_file,
            trusted_ca_file: None,
            cert_file: None,
            key_file: None,
        };
        let connect = move || {
            let remote = flags.remote().map_err(|failure| failure.to_string())?;
            let session = Session { identity: remote.register()?, remote, transactions: 0.into() };
            if OWN_CLUSTER.get().is_none() {
                session.put("", "the first version")?;
            }
            Ok::<_, String>(FileClient(session.into()))
        };
        spawn_blocking(connect).await?.map_err(io::Error::other)
    }

    async fn call(&mut self, call: &Call) -> Result<Value, CallError> {
        let (session, key, value) =
            (self.0.clone(), call.key.clone().unwrap_or_default(), call.value.clone());
        let call = move || match value.as_str() {
            Some(value) => {
                session.put(&key, value).map(|()| Value::Null).map_err(CallError::Refused)
            }
            None => session.get(&key).map(Value::from),
        };
        spawn_blocking(call).await.map_err(io::Error::from)?
    }
}

impl Session {
    /// Returns the name of a key. In a user's volume each client has one file, so none conflict.
    fn link(&self, key: &str) -> Link {
        let own = format!("bench-{}", self.identity.client);
        Link::new(Id::ROOT, if OWN_CLUSTER.get().is_some() { key } else { &own }.as_bytes())
    }

    fn lookup(&self, key: &str) -> Result<Option<Object>, String> {
        match self.remote.call(Operation::Read(Query::Lookup(self.link(key))))? {
            Reply::Found(object) => Ok(object),
            _ => Err(unexpected()),
        }
    }

    fn put(&self, key: &str, value: &str) -> Result<(), String> {
        let number = self.transactions.fetch_add(1, Relaxed) + 1;
        let (before, id) = (self.lookup(key)?, Id::new(self.identity.client, number));
        let new = || Object::new(id, Kind::File, Some(self.link(key)), own_access(0o644), now());
        let mut after = before.clone().unwrap_or_else(new);
        let (version, checksum) =
            (after.contents.version.followed_by(id), crc32c::crc32c(value.as_bytes()));
        after.contents = Contents { version, size: value.len() as u64, checksum };
        let piece = Piece { blob: after.contents.blob().ok_or("a value is empty")?, index: 0 };
        let transaction = Transaction::new(
            self.identity,
            number,
            [Change { before, after: Some(after) }],
            PART_BYTES,
        );
        let bytes = || Ok(Bytes::copy_from_slice(value.as_bytes()));
        self.remote.commit(&transaction, || {
            match self.remote.upload(transaction.id, piece, value.len(), bytes)? {
                None => Ok(()),
                Some(_) => Err(unexpected()),
            }
        })
    }

    fn get(&self, key: &str) -> Result<String, CallError> {
        let Some(blob) =
            self.lookup(key).map_err(CallError::Refused)?.and_then(|it| it.contents.blob())
        else {
            return Ok(String::new());
        };
        match self
            .remote
            .download(self.identity.volume, Piece { blob, index: 0 })
            .map_err(CallError::Refused)?
        {
            Some(bytes) if crc32c::crc32c(&bytes) == blob.checksum => {
                Ok(String::from_utf8_lossy(&bytes).into())
            }
            _ => Err(CallError::Invalid(format!("GFS lacks the contents of {key}"))),
        }
    }
}
