//! Continuous backups of the store.

use std::io;
use std::path::Path;
use std::time::Duration;

use commands::backup::{Feed, Recording};
use commands::failure::Failure;
use commands::log_feed::{self, Link, LogFeed, base_format};
use server::JournalLink;

use crate::download::RootLogin;

/// The name of the format of bases.
const BASES: &str = "etcdbase";

struct Member(JournalLink);

/// Returns the feed of the members with these URLs.
pub fn open(urls: &str, login: &RootLogin) -> Result<Box<dyn Feed>, Failure> {
    let user = login.login()?;
    let tls = login.tls.load()?;
    let connect = move |url: &str, timeout| -> io::Result<Box<dyn Link>> {
        Ok(Box::new(Member(JournalLink::open(url, &tls, user.as_ref(), timeout)?)))
    };
    let endpoints = urls.split(',').map(|url| url.trim().into()).collect();
    Ok(Box::new(LogFeed::new(base_format(BASES), endpoints, Box::new(connect))))
}

/// Writes the snapshot file of a recording.
pub fn replay(recording: Recording<'_>, file: &Path) -> io::Result<()> {
    server::write_backup(log_feed::replay(&base_format(BASES), recording)?, file)
}

impl Link for Member {
    fn ask(&mut self, question: &[u8], timeout: Duration) -> io::Result<Vec<u8>> {
        self.0.ask(question, timeout)
    }

    fn next_piece(&mut self, timeout: Duration) -> io::Result<Vec<u8>> {
        self.0.next_piece(timeout)
    }
}
