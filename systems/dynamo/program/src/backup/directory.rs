//! Saves the keys in the log of one node.

use std::io;
use std::sync::Arc;
use std::time::SystemTime;

use commands::backup::{DataCopy, Output};
use dynamo::key::Key;
use dynamo::node::Settings;
use dynamo::roster::Roster;
use dynamo::store::Store;
use dynamo_types::commands::dump;
use dynamo_types::{Author, Dot, Edit, Object, Stamp};

use super::file::Saved;

/// Writes all keys. Returns their number, and what may be missing.
pub fn save(copy: &DataCopy, output: &mut Output) -> io::Result<(u64, Vec<String>)> {
    let layout = Settings::default().layout;
    let mut store = Store::new(layout, Roster::default());
    copy.replay(|record| store.apply(&record))?;
    let now = SystemTime::UNIX_EPOCH.elapsed().map_err(io::Error::other)?.as_millis() as u64;
    let mut count = 0;
    for slot in store.replicas().values().flat_map(|replica| replica.slots(0)) {
        let Some(saved) = read(&slot.key, slot.object.clone(), now) else { continue };
        saved.write(output)?;
        count += 1;
    }
    let mut warnings = vec![copy.warning()];
    let complete = store.replicas().values().filter(|it| it.header().is_complete).count();
    let all = layout.partitions().len();
    if complete < all {
        warnings.push(format!(
            "that node had a complete replica of only {complete} of the {all} partitions. Save \
             and restore the directories of the other nodes too"
        ));
    }
    Ok((count, warnings))
}

/// Returns a key as its node would serve it. The node may have stopped before it has applied the
/// markers of an outage.
fn read(key: &Key, mut object: Arc<Object>, now: u64) -> Option<Saved> {
    let author = Author { dot: Dot::default(), stamp: Stamp::default(), now };
    let mut edit = Edit::new(&mut object, author);
    edit.apply_outage_markers();
    edit.remove_expired();
    let value = dump(edit.object(), now)?;
    let expiry = edit.object().expiry().unwrap_or(0);
    Some(Saved { database: key.database, expiry, name: key.name.clone(), value })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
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
        let saved = read(&Key::new(0, "k".into()), object, 0).unwrap();
        write(&mut other, 4, "set k 51");
        assert_eq!(Some(saved.value), dump(&other, 0));
    }
}
