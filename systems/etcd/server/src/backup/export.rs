//! Writes the store as a backup of etcd: a database in its schema, then the SHA-256 of that.

use std::sync::mpsc;
use std::task::{Context, Poll, Waker};
use std::{future, iter, mem};

use api::etcd::authpb::{self, permission::Type};
use api::etcd::{key_value, mvccpb};
use bytes::Bytes;
use prost::Message;
use sha2::{Digest, Sha256};
use store::etcd::{Auth, Etcd, KeyValue, Keys, Permission, User};

use super::bolt::Writer;
use super::schema::{self, LeaseRow, RoleRow, UserRow, encode_revision};

/// The size of a piece in bytes: far below the 4 MiB that clients of gRPC accept.
const PIECE: usize = 256 << 10;

/// The number of users that a warning names.
const NAMED_USERS: usize = 20;

/// A key and a value.
type Row = (Vec<u8>, Vec<u8>);

/// The rows of a bucket, in the order of their keys.
type Rows<'a> = Box<dyn Iterator<Item = Row> + Send + 'a>;

/// Returns the bytes of a backup in pieces, each with the number of bytes of the database that
/// follow it. A piece is made when it is needed, so a client that does not read holds no thread.
pub fn write(state: Etcd) -> impl Iterator<Item = (Vec<u8>, u64)> + Send {
    if let Some(users) = users_that_etcd_refuses(state.auth()) {
        tracing::warn!(
            event = "backup",
            "etcd cannot check the passwords of these users, because their hashes are not those of \
             bcrypt: {users}. Synod restores them. Before a move to etcd, set each again with \
             `etcdctl user passwd`, and save another backup"
        );
    }
    // A future can own the state together with iterators that borrow it.
    let (sender, pieces) = mpsc::channel();
    let mut task = Some(Box::pin(async move { make_pieces(&state, &sender).await }));
    iter::from_fn(move || {
        task.take_if(|task| task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready());
        pieces.try_recv().ok()
    })
}

/// Sends one piece each time that it is polled. The first pages name the last ones, so a first pass
/// only counts pages.
async fn make_pieces(state: &Etcd, pieces: &mpsc::Sender<(Vec<u8>, u64)>) {
    let mut file = Writer::new();
    for (name, rows) in buckets(state) {
        for (key, value) in rows {
            file.add(key, value);
            file.bytes.clear();
        }
        file.end_bucket(name);
    }
    let layout = file.finish();
    let (mut hasher, mut remaining) = (Sha256::new(), layout.size());
    let mut send = async |bytes: Vec<u8>| {
        for piece in bytes.chunks(PIECE) {
            hasher.update(piece);
            remaining -= piece.len() as u64;
            _ = pieces.send((piece.to_vec(), remaining)); // The receiver owns this future.
            pause().await;
        }
    };
    file = Writer::new();
    file.bytes = layout.first_pages();
    for (name, rows) in buckets(state) {
        for (key, value) in rows {
            file.add(key, value);
            if file.bytes.len() >= PIECE {
                let rest = file.bytes.split_off(file.bytes.len() / PIECE * PIECE);
                send(mem::replace(&mut file.bytes, rest)).await;
            }
        }
        file.end_bucket(name);
    }
    file.finish();
    send(file.bytes).await;
    _ = pieces.send((hasher.finalize().to_vec(), 0));
}

/// Returns a future that is ready at its second poll.
fn pause() -> impl Future<Output = ()> {
    let mut is_over = false;
    future::poll_fn(move |_| match mem::replace(&mut is_over, true) {
        true => Poll::Ready(()),
        false => Poll::Pending,
    })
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

/// Returns the name of each bucket with its rows.
fn buckets(state: &Etcd) -> Vec<(&'static [u8], Rows<'_>)> {
    let (auth, compacted) = (state.auth(), state.compacted());
    let row = |key: &[u8], value: &[u8]| (key.to_vec(), value.to_vec());
    // Without a `storageVersion`, every version of etcd accepts the file.
    let meta = [schema::FINISHED_COMPACTION, schema::SCHEDULED_COMPACTION];
    let meta = meta.map(|key| row(key, &encode_revision(compacted, 0)));
    let leases = state.granted_leases();
    let leases =
        leases.map(|(id, ttl)| (id.to_be_bytes().into(), LeaseRow { id, ttl }.encode_to_vec()));
    // etcd counts the changes of users from 1, and so does a store once it has a secret.
    let has_secret = auth.secret != [0; 4];
    let settings = [
        row(schema::AUTH_ENABLED, &[u8::from(auth.is_enabled)]),
        row(schema::AUTH_REVISION, &(auth.revision + u64::from(!has_secret)).to_be_bytes()),
    ];
    let secret = row(schema::OWN_SECRET, auth.secret.map(u64::to_be_bytes).as_flattened());
    let version = row(schema::OWN_VERSION, &schema::VERSION.to_be_bytes());
    let mut buckets: Vec<(_, Rows<'_>)> = vec![
        (schema::KEYS, Box::new(state.history().map(version_row))),
        (schema::META, Box::new(meta.into_iter().filter(move |_| compacted >= 0))),
        (schema::LEASES, Box::new(leases)),
        (schema::AUTH, Box::new(settings.into_iter())),
        (schema::USERS, Box::new(auth.users.iter().map(user_row))),
        (schema::ROLES, Box::new(auth.roles.iter().map(role_row))),
        (schema::OWN, Box::new(has_secret.then_some(secret).into_iter().chain([version]))),
    ];
    buckets.extend(schema::CLUSTER_BUCKETS.map(|name| (name, Box::new(iter::empty()) as Rows<'_>)));
    buckets
}

fn version_row((index, kv): (i64, KeyValue)) -> Row {
    let mut key = encode_revision(kv.mod_revision, index);
    let row = match kv.version {
        0 => {
            key.push(schema::TOMBSTONE);
            mvccpb::KeyValue { key: kv.key, ..mvccpb::KeyValue::default() }
        }
        _ => key_value(kv),
    };
    (key, row.encode_to_vec())
}

fn user_row((name, user): (&String, &User)) -> Row {
    let row = UserRow {
        name: name.clone(),
        password: user.password.clone().into(),
        roles: user.roles.iter().cloned().collect(),
        options: Some(authpb::UserAddOptions { no_password: user.password.is_empty() }),
    };
    (name.clone().into(), row.encode_to_vec())
}

fn role_row((name, permissions): (&String, &Vec<Permission>)) -> Row {
    let permissions = permissions.iter().map(permission_row).collect();
    (name.clone().into(), RoleRow { name: name.clone(), permissions }.encode_to_vec())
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
