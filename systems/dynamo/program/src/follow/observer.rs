//! An ordinary connection to the Redis, for its state and its settings.

use std::io;

use commands::program::runtime;
use tokio::runtime::Runtime;

use super::end::End;
use super::source::Source;
use crate::backup::cluster::strings;
use crate::backup::login::{Link, receive};

/// The first major version of Redis that replicates every expiry as a time of day.
const OLDEST_VERSION: u32 = 7;

pub struct Observer<'a> {
    source: &'a Source,
    link: Link,
    runtime: Runtime,
}

/// The end of a Redis' changes.
pub struct Reading {
    pub history: String,
    pub offset: u64,
    /// Its milliseconds since 1970, just before it has reported the offset.
    pub time: u64,
}

impl<'a> Observer<'a> {
    pub fn connect(source: &'a Source) -> io::Result<Observer<'a>> {
        let runtime = runtime()?;
        let link = runtime.block_on(source.connect())?;
        Ok(Observer { source, link, runtime })
    }

    /// Asks where its changes end. Fails for a replica, whose changes name no database.
    pub fn read(&mut self) -> Result<Reading, End> {
        let time = self.ask(&[b"TIME"])?;
        let info = self.ask(&[b"INFO", b"replication"])?.concat();
        let field =
            |name: &str| info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        if field("role") == Some("slave") {
            let why = "it is a replica. Name its master, which takes the writes";
            return Err(End::Lasting(self.source.blame(&why).to_string()));
        }
        let parse = || {
            Some(Reading {
                history: field("master_replid")?.into(),
                offset: field("master_repl_offset")?.parse().ok()?,
                time: millis(&time)?,
            })
        };
        Ok(parse().ok_or_else(|| self.source.blame(&"it reports no state of replication"))?)
    }

    /// Fails for a Redis that replicates times to live, which would begin anew in the cluster.
    pub fn check_version(&mut self) -> Result<(), End> {
        let info = self.ask(&[b"INFO", b"server"])?.concat();
        let version = info.lines().find_map(|line| line.strip_prefix("redis_version:"));
        let major = version.and_then(|it| it.split('.').next()?.parse::<u32>().ok());
        if major.is_some_and(|major| major >= OLDEST_VERSION) {
            return Ok(());
        }
        let why = format!(
            "it is older than Redis {OLDEST_VERSION}, so keys would expire early. Upgrade it, or \
             move its data with `redis-cli --rdb` and `restore`"
        );
        Err(End::Lasting(self.source.blame(&why).to_string()))
    }

    /// Changes a setting, and returns its earlier value.
    pub fn replace_setting(&mut self, name: &str, value: &str) -> io::Result<String> {
        let earlier = self.ask(&[b"CONFIG", b"GET", name.as_bytes()])?.pop();
        self.ask(&[b"CONFIG", b"SET", name.as_bytes(), value.as_bytes()])?;
        Ok(earlier.unwrap_or_default())
    }

    /// Returns the strings in the reply to a command.
    fn ask(&mut self, words: &[&[u8]]) -> io::Result<Vec<String>> {
        self.link.send(words);
        let reply = self.runtime.block_on(receive(&mut self.link));
        let all = strings(&reply.map_err(|why| self.source.blame(&why))?).unwrap_or_default();
        Ok(all.iter().map(|it| String::from_utf8_lossy(it).into()).collect())
    }
}

/// Returns the milliseconds since 1970 in a reply to `TIME`.
pub fn millis(time: &[impl AsRef<[u8]>]) -> Option<u64> {
    let [seconds, micros] = time else { return None };
    let number = |word: &[u8]| str::from_utf8(word).ok()?.parse::<u64>().ok();
    Some(number(seconds.as_ref())? * 1_000 + number(micros.as_ref())? / 1_000)
}
