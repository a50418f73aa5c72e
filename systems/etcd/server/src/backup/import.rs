//! Reads the store from a database in etcd's schema.

use std::collections::BTreeMap;

use api::etcd::authpb::{self, permission::Type};
use api::etcd::{key_value_of, mvccpb};
use bytes::Bytes;
use prost::Message;
use store::etcd::{Auth, Etcd, KeyValue, Keys, MIN_TTL, Permission, User};

use super::bolt::Reader;
use super::schema::{self, LeaseRow, RoleRow, UserRow, decode_revision};

type Result<T> = std::result::Result<T, String>;

/// The rows of a bucket, by key.
type Rows = BTreeMap<Bytes, Bytes>;

/// The highest revision or version that is accepted. The other half of the numbers lasts 146,000
/// years at a million writes a second.
pub const MAX_REVISION: i64 = i64::MAX / 2;

/// An open database of etcd.
pub struct Database<'a> {
    reader: Reader<'a>,
    /// The buckets that were not read yet.
    buckets: Rows,
    meta: Rows,
    /// The rows of Synod's own bucket, unless etcd has written the file since.
    own: Rows,
}

impl<'a> Database<'a> {
    pub fn open(mut reader: Reader<'a>) -> Result<Database<'a>> {
        let buckets: Rows = reader.buckets()?.into_iter().collect();
        if !buckets.contains_key(schema::KEYS) {
            return Err("it is a database of bbolt, but not one of etcd: it has no keys".into());
        }
        let mut database = Database { reader, buckets, meta: Rows::new(), own: Rows::new() };
        database.meta = database.rows(schema::META)?;
        if !database.meta.contains_key(schema::APPLIED_INDEX) {
            database.own = database.rows(schema::OWN)?;
        }
        Ok(database)
    }

    /// Returns the version of the format, if Synod has written the file.
    pub fn own_version(&self) -> Result<Option<u64>> {
        self.own.get(schema::OWN_VERSION).map(|version| number(version)).transpose()
    }

    /// Returns whether a member of etcd or of Synod has written the file. They end every backup
    /// with a checksum, unlike a tool that builds a database.
    pub fn is_from_member(&self) -> bool {
        self.meta.contains_key(schema::APPLIED_INDEX) || !self.own.is_empty()
    }

    /// Reads the store. `secret` signs its tokens, unless the file has one.
    pub fn read(mut self, secret: [u64; 4]) -> Result<Etcd> {
        let mut leases = BTreeMap::new();
        self.visit(schema::LEASES, |key, value| {
            let LeaseRow { id, ttl } = decode(value, "lease")?;
            leases.insert(id, ttl.max(MIN_TTL));
            if id != 0 && key[..] == id.to_be_bytes() { Ok(()) } else { Err(malformed("lease")) }
        })?;
        let mut state = Etcd::from_history(Vec::new(), self.compacted()?, leases);
        self.visit(schema::KEYS, |key, value| add_version(&mut state, &key, value))?;
        let auth = self.auth(secret)?;
        for bucket in self.buckets.values() {
            self.reader.rows(bucket, |_, _| Ok(()))?; // Damage anywhere discredits the whole file.
        }
        Ok(state.with_auth(auth))
    }

    /// Calls `visit` for every row of a bucket. A bucket that does not exist is empty.
    fn visit(&mut self, name: &[u8], visit: impl FnMut(Bytes, Bytes) -> Result<()>) -> Result<()> {
        self.buckets.remove(name).map_or(Ok(()), |bucket| self.reader.rows(&bucket, visit))
    }

    fn rows(&mut self, name: &[u8]) -> Result<Rows> {
        let mut rows = Rows::new();
        self.visit(name, |key, value| {
            rows.insert(key, value);
            Ok(())
        })?;
        Ok(rows)
    }

    /// Returns the oldest readable revision. A compaction that has not finished has removed
    /// versions already, and etcd completes it at its next start.
    fn compacted(&self) -> Result<i64> {
        let keys = [schema::FINISHED_COMPACTION, schema::SCHEDULED_COMPACTION];
        keys.iter().filter_map(|key| self.meta.get(*key)).try_fold(-1, |latest, value| {
            let (revision, ..) = decode_revision(value).ok_or_else(|| malformed("compaction"))?;
            Ok(revision.max(latest))
        })
    }

    fn auth(&mut self, secret: [u64; 4]) -> Result<Auth> {
        let settings = self.rows(schema::AUTH)?;
        let is_enabled = match settings.get(schema::AUTH_ENABLED).map(|value| &value[..]) {
            None | Some([0]) => false,
            Some([1]) => true,
            Some(_) => return Err(malformed("setting of authentication")),
        };
        let revision = settings.get(schema::AUTH_REVISION).map_or(Ok(0), |value| number(value))?;
        let secret = match self.own.get(schema::OWN_SECRET).map(|bytes| bytes.as_chunks()) {
            None => secret,
            Some((&[a, b, c, d], [])) => [a, b, c, d].map(u64::from_be_bytes),
            Some(_) => return Err(malformed("secret")),
        };
        let mut auth = Auth { is_enabled, revision, secret, ..Auth::default() };
        self.visit(schema::USERS, |key, value| {
            let UserRow { name, password, roles, options } = decode(value, "user")?;
            let has_password = options.is_none_or(|options| !options.no_password);
            let hash = String::from_utf8(password).ok();
            let password = match hash.filter(|hash| !hash.is_empty()) {
                _ if !has_password => String::new(),
                hash => hash.unwrap_or_else(|| schema::UNUSABLE_HASH.into()),
            };
            let user = User { password, roles: roles.into_iter().collect() };
            auth.users.insert(same_name(name, &key, "user")?, user);
            Ok(())
        })?;
        self.visit(schema::ROLES, |key, value| {
            let RoleRow { name, permissions } = decode(value, "role")?;
            let permissions = permissions.into_iter().map(permission_of).collect();
            auth.roles.insert(same_name(name, &key, "role")?, permissions);
            Ok(())
        })?;
        Ok(auth)
    }
}

/// Adds a row of the bucket of keys to the store.
fn add_version(state: &mut Etcd, key: &[u8], value: Bytes) -> Result<()> {
    let place = decode_revision(key).filter(|(revision, ..)| *revision > 0);
    let (revision, index, is_deleted) = place.ok_or_else(|| malformed("revision"))?;
    if value.is_empty() {
        state.skip_to_revision(revision); // `etcdutl snapshot restore --bump-revision` writes this.
        return Ok(());
    }
    let mut kv = key_value_of(decode::<mvccpb::KeyValue>(value, "key")?);
    let is_plausible = kv.mod_revision == revision
        && (0..=revision).contains(&kv.create_revision)
        && (1..=MAX_REVISION).contains(&kv.version);
    if kv.key.is_empty() || !(is_deleted || is_plausible) || index > MAX_REVISION {
        return Err(malformed(&format!("key of revision {revision}")));
    }
    if is_deleted {
        let (key, value, mod_revision) = (kv.key, Bytes::new(), revision);
        kv = KeyValue { key, value, create_revision: 0, mod_revision, version: 0, lease: 0 };
    }
    state.extend_history(index, &kv);
    Ok(())
}

fn permission_of(row: authpb::Permission) -> Permission {
    let kind = Type::try_from(row.perm_type).ok();
    Permission {
        // A range can share the bytes of a whole page, which the store must not keep.
        keys: Keys::new(row.key.to_vec().into(), row.range_end.to_vec().into()),
        read: matches!(kind, Some(Type::Read | Type::Readwrite)),
        write: matches!(kind, Some(Type::Write | Type::Readwrite)),
    }
}

/// Returns the name in a row, if it is the row's key.
fn same_name(name: String, key: &[u8], what: &str) -> Result<String> {
    if name.as_bytes() == key { Ok(name) } else { Err(malformed(what)) }
}

fn decode<T: Message + Default>(value: Bytes, what: &str) -> Result<T> {
    T::decode(value).map_err(|error| format!("{}: {error}", malformed(what)))
}

fn number(bytes: &[u8]) -> Result<u64> {
    bytes.try_into().map(u64::from_be_bytes).map_err(|_| malformed("number"))
}

fn malformed(what: &str) -> String {
    format!("it is damaged: a {what} is malformed")
}
