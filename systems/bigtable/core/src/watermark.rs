//! Records in the lock service how long a log has been.
//!
//! A log in an older copy of GFS looks like one whose server has died earlier. So its writer stores
//! its durable length, the *watermark*, outside GFS, and a replay that ends before that fails.
//! `--recover` begins without watermarks, and thereby accepts the loss.
//!
//! No write waits for its watermark. The lock service may keep its history forever, so watermarks
//! become rarer: each waits one tick longer than the last. An idle log writes none.
//!
//! An operator who puts a copy of GFS back stops the servers or GFS first. So a log does not wait
//! for its turn when its server stops, or when GFS has stored nothing for 5 s.

use alloc::format;
use alloc::string::String;
use alloc::vec;

use serde::{Deserialize, Serialize};

use crate::descriptor::{Folder, Session};
use crate::job::{Job, Key};
use crate::locks::encode;

/// The keys for the logs of one folder. Sessions reuse them, so nobody has to delete one. Of two
/// logs that share a key, only one is checked.
const KEYS: u64 = 4_096;

/// The longest pause, which is 10 minutes. A busy log then writes 53,000 watermarks a year.
const MAX_PAUSE_TICKS: u64 = 6_000;

/// The time after which a log takes GFS for stopped, which is 5 s. An election there is shorter.
pub const STALL_TICKS: u64 = 50;

/// The value of a key, in postcard's format.
#[derive(Serialize, Deserialize)]
pub struct Watermark {
    pub session: Session,
    pub length: u64,
}

/// The times at which a log writes its watermarks.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Schedule {
    pause: u64,
    next_tick: u64,
}

impl Watermark {
    /// Returns the job that stores it while the writer holds its lock.
    pub fn write(&self, folder: Folder, lock: (String, u64)) -> Job {
        let key = key(folder, self.session);
        Job::Swap { conditions: vec![lock], key, value: encode(self), lease: None }
    }

    /// Returns the job that reads the watermark of a log.
    pub fn read(folder: Folder, session: Session) -> Job {
        Job::Range(key(folder, session))
    }

    /// Returns the length of a session's log in the result of either job, or 0.
    pub fn length_in(keys: &[Key], session: Session) -> u64 {
        match keys.first().map(|key| postcard::from_bytes::<Watermark>(&key.value)) {
            Some(Ok(watermark)) if watermark.session == session => watermark.length,
            _ => 0,
        }
    }
}

impl Schedule {
    pub fn is_due(&self, ticks: u64) -> bool {
        self.next_tick <= ticks
    }

    /// Begins the pause after a watermark.
    pub fn advance(&mut self, ticks: u64) {
        self.pause = MAX_PAUSE_TICKS.min(self.pause + 1);
        self.next_tick = ticks + self.pause;
    }
}

fn key(folder: Folder, session: Session) -> String {
    format!("watermarks/{}/{:04}", folder.name(), session % KEYS)
}
