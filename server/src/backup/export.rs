//! Writes the store as a backup of etcd: a database in its schema, then the SHA-256 of that.

use std::io::{self, Write};

use api::etcd::authpb::{self, permission::Type};
use api::etcd::{key_value, mvccpb};
use bytes::Bytes;
use prost::Message;
use sha2::{Digest, Sha256};
use store::etcd::{Auth, Etcd, Keys, Permission};

use super::bolt::{Layout, Tree, Writer};
use super::schema::{self, LeaseRow, RoleRow, UserRow, encode_revision};

/// The size of a piece in bytes: far below the 4 MiB that clients of gRPC accept.
const PIECE: usize = 256 << 10;

/// The number of users that a warning names.
const NAMED_USERS: usize = 20;

/// Passes the bytes of a backup to `send` in pieces, each with the number of bytes of the database
/// that follow it. Stops when `send` returns false.
///
/// The first pages name the last ones. So a first pass only counts pages, and no pass keeps any.
pub fn write(state: &Etcd, send: impl FnMut(Vec<u8>, u64) -> bool) {
    if let Some(users) = users_that_etcd_refuses(state.auth()) {
        tracing::warn!(
            event = "backup",
            "etcd cannot check the passwords of these users, because their hashes are not those of \
             bcrypt: {users}. Synod restores them. Before a move to etcd, set each again with \
             `etcdctl user passwd`, and save another backup"
        );
    }
    let layout = write_buckets(state, io::sink()).expect("A sink accepts everything.");
    let (buffer, hasher) = (Vec::new(), Sha256::new());
    let mut pieces = Pieces { send, buffer, hasher, remaining: layout.size() };
    let written = pieces.write_all(&layout.first_pages());
    let written = written.and_then(|()| write_buckets(state, &mut pieces));
    if written.and_then(|_| pieces.flush()).is_ok() {
        (pieces.send)(pieces.hasher.finalize().to_vec(), 0);
    }
}

/// Returns the names of the users who could not log in at etcd, if there are any.
pub(super) fn users_that_etcd_refuses(auth: &Auth) -> Option<String> {
    let is_portable =
        |hash: &str| hash.starts_with("$2") || ["", schema::UNUSABLE_HASH].contains(&hash);
    let mut users = auth.users.iter().filter(|(_, user)| !is_portable(&user.password));
    let names = users.by_ref().take(NAMED_USERS).map(|(name, _)| format!("{name:?}"));
    let names = Vec::from_iter(names).join(", ");
    match users.count() {
        0 => Some(names).filter(|names| !names.is_empty()),
        more => Some(format!("{names} and {more} more")),
    }
}

fn write_buckets(state: &Etcd, out: impl Write) -> io::Result<Layout> {
    let mut file = Writer::new(out);
    file.bucket(schema::KEYS, |rows| write_versions(state, rows))?;
    // Without a `storageVersion`, every version of etcd accepts the file.
    file.bucket(schema::META, |rows| {
        let keys = [schema::FINISHED_COMPACTION, schema::SCHEDULED_COMPACTION].into_iter();
        keys.filter(|_| state.compacted() >= 0)
            .try_for_each(|key| rows.add(key, encode_revision(state.compacted(), 0)))
    })?;
    file.bucket(schema::LEASES, |rows| {
        let mut leases = state.granted_leases().map(|(id, ttl)| LeaseRow { id, ttl });
        leases.try_for_each(|lease| rows.add(lease.id.to_be_bytes(), lease.encode_to_vec()))
    })?;
    write_auth(state.auth(), &mut file)?;
    schema::CLUSTER_BUCKETS.iter().try_for_each(|name| file.bucket(name, |_| Ok(())))?;
    file.finish()
}

fn write_versions(state: &Etcd, rows: &mut Tree<'_, impl Write>) -> io::Result<()> {
    state.history().try_for_each(|(index, kv)| {
        let mut key = encode_revision(kv.mod_revision, index);
        let row = match kv.version {
            0 => {
                key.push(schema::TOMBSTONE);
                mvccpb::KeyValue { key: kv.key, ..mvccpb::KeyValue::default() }
            }
            _ => key_value(kv),
        };
        rows.add(key, row.encode_to_vec())
    })
}

fn write_auth(auth: &Auth, file: &mut Writer<impl Write>) -> io::Result<()> {
    let has_secret = auth.secret != [0; 4];
    file.bucket(schema::AUTH, |rows| {
        rows.add(schema::AUTH_ENABLED, [u8::from(auth.is_enabled)])?;
        // etcd counts from 1, and so does a store once it has a secret.
        rows.add(schema::AUTH_REVISION, (auth.revision + u64::from(!has_secret)).to_be_bytes())
    })?;
    file.bucket(schema::USERS, |rows| {
        auth.users.iter().try_for_each(|(name, user)| {
            let row = UserRow {
                name: name.clone(),
                password: user.password.clone().into(),
                roles: user.roles.iter().cloned().collect(),
                options: Some(authpb::UserAddOptions { no_password: user.password.is_empty() }),
            };
            rows.add(name.as_str(), row.encode_to_vec())
        })
    })?;
    file.bucket(schema::ROLES, |rows| {
        auth.roles.iter().try_for_each(|(name, permissions)| {
            let permissions = permissions.iter().map(permission_row).collect();
            rows.add(name.as_str(), RoleRow { name: name.clone(), permissions }.encode_to_vec())
        })
    })?;
    file.bucket(schema::OWN, |rows| {
        if has_secret {
            rows.add(schema::OWN_SECRET, auth.secret.map(u64::to_be_bytes).as_flattened())?;
        }
        rows.add(schema::OWN_VERSION, schema::VERSION.to_be_bytes())
    })
}

fn permission_row(permission: &Permission) -> authpb::Permission {
    let perm_type = match (permission.read, permission.write) {
        (true, true) => Type::Readwrite as i32,
        (true, false) => Type::Read as i32,
        (false, true) => Type::Write as i32,
        (false, false) => schema::NO_PERMISSION,
    };
    let range_end = match &permission.keys {
        Keys::One(_) => Bytes::new(),
        Keys::From(_) => Bytes::from_static(&[0]),
        Keys::Between(_, end) => end.clone(),
    };
    authpb::Permission { perm_type, key: permission.keys.first().clone(), range_end }
}

/// Cuts bytes into pieces, and hashes them.
struct Pieces<F> {
    send: F,
    buffer: Vec<u8>,
    hasher: Sha256,
    /// The number of bytes that were not sent yet.
    remaining: u64,
}

impl<F: FnMut(Vec<u8>, u64) -> bool> Write for Pieces<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.len() == PIECE {
            self.flush()?;
        }
        let count = bytes.len().min(PIECE - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        let piece = std::mem::replace(&mut self.buffer, Vec::with_capacity(PIECE));
        self.hasher.update(&piece);
        self.remaining -= piece.len() as u64;
        let is_sent = (self.send)(piece, self.remaining);
        if is_sent { Ok(()) } else { Err(io::ErrorKind::BrokenPipe.into()) }
    }
}
