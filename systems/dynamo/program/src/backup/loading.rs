//! Writes the records of a backup into a running cluster, as far as its mode can take them.

use std::collections::BTreeMap;
use std::io;
use std::time::SystemTime;

use bytes::Bytes;
use commands::backup::Summary;
use commands::program::runtime;
use dynamo_types::commands::{
    MAX_KEY_BYTES, describe_piece, has_field_times, join_pieces, measure_piece, string_piece,
    without_field_times,
};
use dynamo_types::{Kind, Reply, Text};
use futures_util::future::try_join_all;
use node::Address;
use tokio::runtime::Runtime;

use super::cluster::{CONNECTIONS, connect, is_consistent, select, siblings};
use super::contents::Contents;
use super::file::{Label, Record};
use super::login::{Link, Login, receive};
use super::users;

/// The keys and the bytes that are sent together: 32 keys for each connection.
const BATCH_KEYS: usize = 32 * CONNECTIONS;
const BATCH_BYTES: usize = 4 << 20;

/// The longest name that fits into a command beside the largest payload, with room to spare.
const MAX_SENT_NAME_BYTES: usize = 512 << 10;

/// The most that a sibling takes of a key besides its value, with room for markers.
const SIBLING_BYTES: usize = 512;

/// The reason why a key is left out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    Size,
    Stream,
    Database,
    Siblings,
    FieldExpiry,
}

/// A restore in progress.
pub struct Loader {
    links: Vec<Link>,
    runtime: Runtime,
    is_consistent: bool,
    /// The last key, which may get more pieces.
    open: Option<Open>,
    /// Keys of one database, each with its only or its first piece.
    batch: Vec<(Label, Bytes)>,
    batch_bytes: usize,
    /// What the pieces of the last key take of a key, except for the first one.
    gathered_bytes: usize,
    /// The label of the last key, and whether any of its fields so far expires.
    label: Option<Label>,
    has_field_times: bool,
    /// The database that all links have selected.
    database: u8,
    /// The siblings of the last key, and the number of those that the cluster cannot take.
    siblings: Vec<Bytes>,
    lost_siblings: u64,
    users: Vec<Bytes>,
    own_user: String,
    skipped: BTreeMap<Obstacle, Vec<String>>,
}

/// A key that has more than one piece, or may have.
enum Open {
    /// Nothing of it is sent. Without a leader, it gathers the pieces that one command may have,
    /// so that such a key appears at once.
    Unsent(Label, Vec<Bytes>),
    /// The cluster has this many of its items.
    Begun(Bytes, usize),
    Skipped,
}

impl Loader {
    pub fn connect(login: &Login, endpoint: &Address) -> io::Result<Loader> {
        let runtime = runtime()?;
        let mut links = runtime.block_on(connect(login, endpoint, CONNECTIONS))?;
        Ok(Loader {
            is_consistent: runtime.block_on(is_consistent(&mut links[0]))?,
            links,
            runtime,
            open: None,
            batch: Vec::new(),
            batch_bytes: 0,
            gathered_bytes: 0,
            label: None,
            has_field_times: false,
            database: 0,
            siblings: Vec::new(),
            lost_siblings: 0,
            users: Vec::new(),
            own_user: login.user().into(),
            skipped: BTreeMap::new(),
        })
    }

    pub fn take(&mut self, record: Record) -> io::Result<()> {
        match record {
            Record::Key(label, piece) => {
                self.close()?;
                self.gathered_bytes = 0;
                self.label = Some(label.clone());
                self.has_field_times = false;
                self.open = Some(Open::Unsent(label, Vec::from_iter(self.adapt(piece)?)));
            }
            Record::Piece(piece) => {
                let open = self.open.take().ok_or_else(archive::damaged)?;
                self.open = Some(match self.adapt(piece)? {
                    Some(piece) => self.extend(open, piece)?,
                    None => open,
                });
            }
            Record::Sibling(_) if self.is_consistent => self.lost_siblings += 1,
            Record::Sibling(value) => self.siblings.push(value),
            Record::User(line) => self.users.push(line),
        }
        Ok(())
    }

    /// Leaves out the key that comes next, with all its pieces.
    pub fn skip(&mut self, name: &[u8], obstacle: Obstacle) -> io::Result<()> {
        self.close()?;
        self.label = None;
        self.open = Some(self.note(name, obstacle));
        Ok(())
    }

    /// Writes the rest, and returns the result of a restore of these contents.
    pub fn finish(mut self, contents: &Contents) -> io::Result<Summary> {
        self.close()?;
        self.flush()?;
        let write = users::write(&mut self.links[0], &self.own_user, &mut self.users);
        let warnings = self.runtime.block_on(write)?;
        let missing = self.skipped.iter().filter(|(it, _)| **it != Obstacle::FieldExpiry);
        let keys = contents.keys.saturating_sub(missing.map(|(_, names)| names.len() as u64).sum());
        let mut summary =
            Contents { keys, lost_siblings: self.lost_siblings, ..contents.clone() }.describe();
        summary.warnings.extend(warnings);
        if !self.skipped.is_empty() {
            let explain = |(obstacle, names): (&Obstacle, &Vec<String>)| {
                format!("these keys {}: {}", obstacle.text(), names.join(", "))
            };
            let reasons = Vec::from_iter(self.skipped.iter().map(explain)).join("; ");
            summary.omission = Some(format!("{reasons}. All others are restored"));
        }
        Ok(summary.worded(|all| format!("{all} are restored, except those that have expired.")))
    }

    /// Returns a piece of the last key as the cluster takes it. Without a leader, no field expires,
    /// so it leaves out those whose times have passed. Nothing may remain then.
    fn adapt(&mut self, piece: Bytes) -> io::Result<Option<Bytes>> {
        if !has_field_times(&piece) {
            return Ok(Some(piece));
        }
        let is_first = !std::mem::replace(&mut self.has_field_times, true);
        if self.is_consistent {
            return Ok(Some(piece));
        }
        if is_first && let Some(label) = self.label.clone() {
            self.note(&label.name, Obstacle::FieldExpiry);
        }
        let now = SystemTime::UNIX_EPOCH.elapsed().map_err(io::Error::other)?;
        without_field_times(&piece, now.as_millis() as u64).map_err(|_| archive::damaged())
    }

    fn extend(&mut self, open: Open, piece: Bytes) -> io::Result<Open> {
        match open {
            Open::Skipped => Ok(open),
            Open::Begun(name, count) => self.send_piece(name, count, &piece),
            Open::Unsent(label, mut pieces) => {
                self.gathered_bytes += measure(&piece)?;
                pieces.push(piece);
                if self.is_consistent || measure(&pieces[0])? + self.gathered_bytes > MAX_KEY_BYTES
                {
                    return self.send_pieces(label, &pieces);
                }
                Ok(Open::Unsent(label, pieces))
            }
        }
    }

    /// Replaces a key by its first piece, and adds the others.
    fn send_pieces(&mut self, label: Label, pieces: &[Bytes]) -> io::Result<Open> {
        let name = label.name.clone();
        let (kind, count) = describe(&pieces[0])?;
        if !self.is_consistent && kind == Kind::Stream {
            return Ok(self.note(&name, Obstacle::Stream));
        }
        if !self.send_now(label, pieces[0].clone())? {
            return Ok(Open::Skipped);
        }
        let mut rest = pieces[1..].iter().cloned();
        rest.try_fold(Open::Begun(name, count), |open, piece| self.extend(open, piece))
    }

    /// Adds a piece to a key that has `count` items. A key that cannot take it is deleted.
    fn send_piece(&mut self, name: Bytes, count: usize, piece: &Bytes) -> io::Result<Open> {
        let link = &mut self.links[0];
        if piece.len() <= MAX_KEY_BYTES {
            link.send(&[b"DYNAMO.EXTEND", &name, count.to_string().as_bytes(), piece]);
            match self.runtime.block_on(receive(link)) {
                // All earlier fields have expired, so this piece begins the key.
                Ok(Reply::Integer(0)) if self.is_consistent && self.has_field_times => {
                    let label = self.label.clone().expect("A piece follows its key.");
                    return self.send_pieces(label, std::slice::from_ref(piece));
                }
                Ok(_) => return Ok(Open::Begun(name, count + describe(piece)?.1)),
                Err(why) if why.to_string().starts_with("TOOLARGE") => {}
                Err(why) => return Err(why),
            }
        }
        link.send(&[b"DEL", &name]);
        self.runtime.block_on(receive(link))?;
        Ok(self.note(&name, Obstacle::Size))
    }

    /// Ends the last key.
    fn close(&mut self) -> io::Result<()> {
        let siblings = std::mem::take(&mut self.siblings);
        let Some(Open::Unsent(label, pieces)) = self.open.take() else { return Ok(()) };
        let payload = match &pieces[..] {
            [] => return Ok(()),
            [only] => only.clone(),
            _ => join_pieces(&pieces).map_err(|_| archive::damaged())?,
        };
        if !self.is_consistent && describe(&pieces[0])?.0 == Kind::Stream {
            self.note(&label.name, Obstacle::Stream);
            return Ok(());
        }
        if siblings.is_empty() {
            return self.add_to_batch(label, payload);
        }
        // Concurrent writes can make a key larger than any command may.
        let bytes: usize = siblings.iter().map(|value| value.len() + SIBLING_BYTES).sum();
        if !self.send_now(label.clone(), payload.clone())? {
            return Ok(());
        }
        let link = &mut self.links[0];
        if measure(&payload)? + bytes <= MAX_KEY_BYTES {
            return self.runtime.block_on(add_siblings(link, &label, &siblings));
        }
        if !self.runtime.block_on(add_large_siblings(link, &label, &payload, &siblings))? {
            self.send_now(label.clone(), payload)?;
            self.note(&label.name, Obstacle::Siblings);
        }
        Ok(())
    }

    /// Replaces a key at once. Returns whether the cluster has taken it.
    fn send_now(&mut self, label: Label, payload: Bytes) -> io::Result<bool> {
        self.flush()?;
        let refused = self.count_too_large();
        self.add_to_batch(label, payload)?;
        self.flush()?;
        Ok(self.count_too_large() == refused)
    }

    fn add_to_batch(&mut self, label: Label, payload: Bytes) -> io::Result<()> {
        // Concurrent writes can make a key larger than any command may.
        if payload.len() > MAX_KEY_BYTES || label.name.len() > MAX_SENT_NAME_BYTES {
            self.note(&label.name, Obstacle::Size);
            return Ok(());
        }
        let is_full = self.batch.len() >= BATCH_KEYS || self.batch_bytes >= BATCH_BYTES;
        if is_full || label.database != self.database {
            self.flush()?;
        }
        if label.database != self.database {
            self.database = label.database;
            let all = self.links.iter_mut().map(|link| select(link, label.database));
            self.runtime.block_on(try_join_all(all))?;
        }
        self.batch_bytes += payload.len();
        self.batch.push((label, payload));
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        let batch = std::mem::take(&mut self.batch);
        self.batch_bytes = 0;
        let shares = batch.chunks(batch.len().div_ceil(CONNECTIONS).max(1));
        let writes = self.links.iter_mut().zip(shares).map(|(link, keys)| restore(link, keys));
        for name in self.runtime.block_on(try_join_all(writes))?.concat() {
            self.note(&name, Obstacle::Size);
        }
        Ok(())
    }

    fn note(&mut self, name: &[u8], obstacle: Obstacle) -> Open {
        self.skipped.entry(obstacle).or_default().push(Text(name).to_string());
        Open::Skipped
    }

    fn count_too_large(&self) -> usize {
        self.skipped.get(&Obstacle::Size).map_or(0, Vec::len)
    }
}

impl Obstacle {
    fn text(self) -> &'static str {
        match self {
            Obstacle::Size => "are too large",
            Obstacle::Stream => "are streams, which need a consistent cluster",
            Obstacle::Siblings => "lack their siblings, which need DYNAMO.EXTEND",
            Obstacle::FieldExpiry => {
                "lack the times of their fields, which need a consistent cluster"
            }
            Obstacle::Database => "are in databases above 15",
        }
    }
}

/// Writes keys, and returns the names of those that are too large.
async fn restore(link: &mut Link, keys: &[(Label, Bytes)]) -> io::Result<Vec<Bytes>> {
    for (Label { name, expiry, .. }, payload) in keys {
        let expiry = expiry.to_string();
        link.send(&[b"RESTORE", name, expiry.as_bytes(), payload, b"ABSTTL", b"REPLACE"]);
    }
    let mut refused = Vec::new();
    for (label, _) in keys {
        if !has_fitted(link).await? {
            refused.push(label.name.clone());
        }
    }
    Ok(refused)
}

/// Adds siblings to a restored string. Its own value is written last, so that `GET` shows it.
async fn add_siblings(link: &mut Link, label: &Label, others: &[Bytes]) -> io::Result<()> {
    link.send(&[b"DYNAMO.GET", &label.name]);
    let (context, values) = siblings(&receive(link).await?)?;
    // Otherwise the key has expired.
    let Some(shown) = values.first() else { return Ok(()) };
    let mut context = &context[..];
    for value in others.iter().rev().chain([shown]) {
        link.send(&[b"DYNAMO.PUT", &label.name, std::mem::take(&mut context), value]);
        receive(link).await?;
    }
    if label.expiry > 0 {
        // A put after the expiry has begun a key without one.
        link.send(&[b"PEXPIREAT", &label.name, label.expiry.to_string().as_bytes()]);
        receive(link).await?;
    }
    Ok(())
}

/// Adds siblings that exceed what `DYNAMO.PUT` allows. Returns whether the cluster has taken them.
/// Otherwise the key may show another value than that of its payload.
async fn add_large_siblings(
    link: &mut Link,
    Label { name, expiry, .. }: &Label,
    payload: &Bytes,
    others: &[Bytes],
) -> io::Result<bool> {
    let (oldest, later) = others.split_last().expect("The key has siblings.");
    match expiry {
        0 => link.send(&[b"SET", name, oldest]),
        _ => link.send(&[b"SET", name, oldest, b"PXAT", expiry.to_string().as_bytes()]),
    }
    if !has_fitted(link).await? {
        return Ok(false);
    }
    let is_refusal = |why: &str| why.starts_with("ERR ") || why.starts_with("NOPERM");
    let pieces = later.iter().rev().cloned().map(string_piece).chain([payload.clone()]);
    for (index, piece) in pieces.enumerate() {
        link.send(&[b"DYNAMO.EXTEND", name, (index + 1).to_string().as_bytes(), &piece]);
        match has_fitted(link).await {
            Ok(true) => {}
            Err(why) if !is_refusal(&why.to_string()) => return Err(why),
            _ => return Ok(false),
        }
    }
    Ok(true)
}

/// Reads the reply to a write, and returns whether its key had room for it.
async fn has_fitted(link: &mut Link) -> io::Result<bool> {
    match receive(link).await {
        Err(why) if why.to_string().starts_with("TOOLARGE") => Ok(false),
        reply => reply.map(|_| true),
    }
}

fn describe(piece: &Bytes) -> io::Result<(Kind, usize)> {
    describe_piece(piece).map_err(|_| archive::damaged())
}

fn measure(piece: &Bytes) -> io::Result<usize> {
    measure_piece(piece).map_err(|_| archive::damaged())
}
