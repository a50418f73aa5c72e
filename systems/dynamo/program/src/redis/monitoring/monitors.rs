//! `MONITOR`: the connections that see the commands of this node's other clients.

use std::fmt::Write;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use bytes::Bytes;
use dynamo_types::Reply;

use super::slowlog::is_secret;
use crate::redis::catalog::Entry;
use crate::redis::categories::Category;
use crate::redis::mailbox::lock;
use crate::redis::registry::Profile;

/// The connections that have sent `MONITOR`.
#[derive(Default)]
pub struct Monitors {
    all: Mutex<Vec<Arc<Profile>>>,
    /// Whether there are any, so that usually no command takes the lock.
    has_any: AtomicBool,
}

impl Monitors {
    /// Executes `MONITOR`.
    pub fn add(&self, profile: &Arc<Profile>) -> Reply {
        self.remove(profile.id);
        profile.details().is_monitor = true;
        let mut all = lock(&self.all);
        all.push(profile.clone());
        self.has_any.store(true, Ordering::Relaxed);
        Reply::ok()
    }

    pub fn remove(&self, id: u64) {
        if self.has_any.load(Ordering::Relaxed) {
            let mut all = lock(&self.all);
            all.retain(|profile| profile.id != id);
            self.has_any.store(!all.is_empty(), Ordering::Relaxed);
        }
    }

    /// Shows a command that has run. As in Redis, those of operators stay hidden.
    pub fn show(&self, entry: &Entry, words: &[Bytes], database: u8, client: &Profile) {
        if !self.has_any.load(Ordering::Relaxed)
            || Category::find(b"admin").is_some_and(|admin| entry.categories.contains(admin))
        {
            return;
        }
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let remote = client.socket.remote;
        let mut line =
            format!("{}.{:06} [{database} {remote}]", now.as_secs(), now.subsec_micros());
        for (index, word) in words.iter().enumerate() {
            add_quoted(
                if is_secret(entry, words, index) { b"(redacted)" } else { word },
                &mut line,
            );
        }
        for monitor in lock(&self.all).iter().filter(|monitor| monitor.id != client.id) {
            // One that reads too slowly is closed.
            _ = monitor.mailbox.post(vec![Reply::Status(line.clone())]);
        }
    }
}

fn add_quoted(word: &[u8], line: &mut String) {
    line.push_str(" \"");
    for byte in word {
        match byte {
            b'\'' => line.push('\''),
            _ => _ = write!(line, "{}", byte.escape_ascii()),
        }
    }
    line.push('"');
}
