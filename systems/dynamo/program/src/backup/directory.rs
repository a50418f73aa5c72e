//! Saves the keys in the directory of one node.

use std::io;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;
use commands::backup::DataCopy;
use commands::system::OverRaft;
use dynamo::node::Settings;
use dynamo::roster::Roster;
use dynamo::store::{Slot, Store};
use dynamo_types::commands::{DATABASES, MAX_KEY_BYTES, dump, dump_in_pieces};
use dynamo_types::{Author, Dot, Edit, Field, Kind, Object, Stamp};
use model::NodeId;
use node::{Protocol, log};
use protocols_order::raft;

use super::cluster::unexpected;
use super::contents::Contents;
use super::file::{Destination, Label};
use crate::disk::Directory;
use crate::redis::users_in;

/// Writes all keys and users.
pub fn save(copy: &DataCopy, file: &mut dyn Destination) -> io::Result<Contents> {
    let now = SystemTime::UNIX_EPOCH.elapsed().map_err(io::Error::other)?.as_millis() as u64;
    let mut contents = if is_consistent(copy.path()) {
        let store = OverRaft::<dynamo_consistent::Store>::salvage(copy, raft::Record::Commit)?;
        save_store(&store, now, file)?
    } else {
        save_ring(copy, now, file)?
    };
    contents.warnings.insert(0, copy.warning());
    Ok(contents)
}

/// Writes the keys and users that a consistent store has at a time in milliseconds since 1970.
pub fn save_store(
    store: &dynamo_consistent::Store,
    now: u64,
    file: &mut dyn Destination,
) -> io::Result<Contents> {
    let mut saver = Saver::new(file, now);
    for (database, name, value) in store.values() {
        // A collection takes many times its memory as an object, and has no siblings.
        let needs_object = database >= DATABASES || value.string().is_some();
        let object = if needs_object { value.to_object() } else { Object::default() };
        let label = Label { database, expiry: value.expiry().unwrap_or(0), name };
        saver.put(&label, &object, &value.dump_in_pieces(now))?;
    }
    saver.finish()
}

fn save_ring(copy: &DataCopy, now: u64, file: &mut dyn Destination) -> io::Result<Contents> {
    let Settings { layout, packed_bytes, .. } = Settings::default();
    let mut store = Store::new(layout, Roster::default());
    copy.replay(|record| store.replay(&record, packed_bytes))?;
    let owner = copy.owner()?;
    let files = Directory::new(copy.path(), owner.cluster, NodeId(owner.node)).files();
    let mut saver = Saver::new(file, now);
    let mut written = Ok(());
    let read = store.visit(&files, |Slot { key, mut object, .. }| {
        settle(&mut object, now);
        let pieces = if object.bytes() > MAX_KEY_BYTES {
            dump_in_pieces(&object, now)
        } else {
            Vec::from_iter(dump(&object, now))
        };
        let expiry = object.expiry().unwrap_or(0);
        let label = Label { database: key.database, expiry, name: key.name.clone() };
        written = saver.put(&label, &object, &pieces);
        if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    written?;
    read.map_err(|why| copy.explain(why))?;
    saver.contents.warnings.extend(missing_partitions(&store));
    saver.finish()
}

/// Writes keys at once, and the users among them at the end.
struct Saver<'a> {
    file: &'a mut dyn Destination,
    now: u64,
    contents: Contents,
    users: Vec<Bytes>,
}

impl<'a> Saver<'a> {
    fn new(file: &'a mut dyn Destination, now: u64) -> Saver<'a> {
        Saver { file, now, contents: Contents::default(), users: Vec::new() }
    }

    fn put(&mut self, label: &Label, object: &Object, pieces: &[Bytes]) -> io::Result<()> {
        if label.database >= DATABASES {
            let users = users_in(label.database, &label.name, object);
            self.users.extend(users.map_err(|why| unexpected(&why))?);
            return Ok(());
        }
        self.contents.put_key(self.file, label, pieces)?;
        if object.kind(self.now) == Some(Kind::String) {
            self.contents.put_siblings(self.file, &object.siblings(&Field::first(Kind::String)))?;
        }
        Ok(())
    }

    fn finish(mut self) -> io::Result<Contents> {
        self.contents.put_users(self.file, &self.users)?;
        Ok(self.contents)
    }
}

fn is_consistent(data: &Path) -> bool {
    log::owner(data).is_some_and(|owner| owner.engine.protocol == Protocol::Raft)
}

/// Returns a warning if a leaderless node lacks some partitions.
fn missing_partitions(store: &Store) -> Option<String> {
    let complete = store.replicas().values().filter(|it| it.header().is_complete).count();
    let all = Settings::default().layout.partitions().len();
    (complete < all).then(|| {
        format!(
            "that node had a complete replica of only {complete} of the {all} partitions. Save \
             and restore the directories of the other nodes too"
        )
    })
}

/// Makes a key what its node would serve. The node may have stopped before it has applied the
/// markers of an outage.
fn settle(object: &mut Arc<Object>, now: u64) {
    let author = Author { dot: Dot::default(), stamp: Stamp::default(), now };
    let mut edit = Edit::new(object, author);
    edit.apply_outage_markers();
    edit.remove_expired();
}

#[cfg(test)]
mod tests {
    use dynamo_types::{Actor, Change, commands};

    use super::*;

    fn write(object: &mut Arc<Object>, time: u64, line: &'static str) -> Change {
        let dot = Dot { actor: Actor(time), count: 1 };
        let mut edit = Edit::new(object, Author { dot, stamp: Stamp { time, tag: time }, now: 0 });
        edit.enable_flags(true);
        commands::execute(&Vec::from_iter(line.split(' ').map(Bytes::from)), &mut edit);
        edit.finish()
    }

    #[test]
    fn a_counter_is_saved_with_the_increment_that_has_missed_its_reset() {
        let mut object = Arc::default();
        write(&mut object, 1, "set k 10");
        let mut other = Arc::clone(&object);
        write(&mut object, 2, "set k 50");
        Arc::make_mut(&mut object).apply(&write(&mut other, 3, "incr k"));
        settle(&mut object, 0);
        write(&mut other, 4, "set k 51");
        assert_eq!(dump(&object, 0), dump(&other, 0));
    }
}
