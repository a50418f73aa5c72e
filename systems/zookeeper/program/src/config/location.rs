//! The directory of a node's log. It follows `dataLogDir`, so `dataDir` records where it was last.
//! A node would otherwise serve an empty or outdated tree after that setting has changed.

use std::ffi::OsStr;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use commands::failure::Failure;
use commands::file;
use commands::print::print_notice;
use node::data_folder;
use node::log::{self, has_log, is_same};

use crate::apache;

/// The subdirectory that has the log.
const SUBDIRECTORY: &str = "synod";

/// The file in `dataDir` with the path of that subdirectory, on one line. A path inside `dataDir`
/// is relative, so that `dataDir` can be moved or copied.
const RECORD: &str = "synod-location";

/// The file in that subdirectory with the name of Apache ZooKeeper's last log, as the node has
/// found it. Another last log shows that ZooKeeper has run since, so the node's data is outdated.
const APACHE_RECORD: &str = "apache-log";

/// The directories that a `zoo.cfg` names.
pub struct Location {
    data: PathBuf,
    logs: PathBuf,
    /// The directory in which the node is to run.
    pub own: PathBuf,
}

impl Location {
    /// Returns the location for a `dataDir` and a `dataLogDir`.
    pub fn new(data: &str, logs: Option<&str>) -> Location {
        let logs = PathBuf::from(logs.unwrap_or(data));
        Location { data: data.into(), own: logs.join(SUBDIRECTORY), logs }
    }

    /// Fails if the node would leave its data behind. A node that `awaits_data` from a cluster or
    /// an import may lack its log, since it serves no empty tree.
    pub fn check(&self, awaits_data: bool) -> Result<(), Failure> {
        self.check_apache_log()?;
        let record = self.data.join(RECORD);
        let last = self.last().map_err(|error| file::fail(&record, error))?;
        let usual = self.data.join(SUBDIRECTORY);
        let is_other_log = |path: &&PathBuf| has_log(path) && !is_same(path, &self.own);
        let mut candidates = last.iter().chain([&usual, &self.data, &self.logs]);
        let own = self.own.display();
        match candidates.find(is_other_log) {
            Some(other) if !has_log(&self.own) => {
                let why = format!(
                    "it has this node's data, but dataDir and dataLogDir now name {own}. Move its \
                     files there, or change the settings back"
                );
                Err(file::fail(other, why))
            }
            Some(other) if last.as_ref() == Some(other) => {
                let why = format!(
                    "this node last ran here, so the log in {own} may be outdated. Change \
                     dataLogDir back, or delete {} if that log is a current copy",
                    record.display()
                );
                Err(file::fail(other, why))
            }
            Some(other) => {
                print_notice(format_args!(
                    "This node uses {own}, not the log in {}.",
                    other.display()
                ));
                Ok(())
            }
            None if awaits_data || has_log(&self.own) => Ok(()),
            None => self.check_empty_start(last.as_deref()),
        }
    }

    /// Creates the node's directory, and records it in `dataDir`.
    pub fn record(&self) -> Result<(), Failure> {
        log::create_dir(&self.own).map_err(|error| Failure::new(error.to_string()))?;
        if let Some(name) = self.apache_log()
            && self.recorded_apache_log()?.as_ref() != Some(&name)
        {
            data_folder::replace(&self.own, APACHE_RECORD, name.as_bytes())
                .map_err(|error| file::fail(&self.own, error))?;
        }
        if self.last().is_ok_and(|last| last.is_some_and(|last| is_same(&last, &self.own))) {
            return Ok(());
        }
        let write = || {
            node::private::create_dir_all(&self.data)?;
            let own = std::path::absolute(&self.own)?;
            let path = own.strip_prefix(std::path::absolute(&self.data)?).unwrap_or(&own);
            data_folder::replace(&self.data, RECORD, &[path.as_os_str().as_bytes(), b"\n"].concat())
        };
        // A `dataDir` that has only `myid` may be read-only.
        if let Err(error) = write() {
            print_notice(format_args!(
                "Cannot write to {}: {error}. This node will not notice a change of dataLogDir.",
                self.data.display()
            ));
        }
        Ok(())
    }

    /// Fails if Apache ZooKeeper has run after this node, as after a return to it.
    fn check_apache_log(&self) -> Result<(), Failure> {
        if let Some(name) = self.apache_log()
            && has_log(&self.own)
            && self.recorded_apache_log()?.is_some_and(|recorded| recorded != name)
        {
            let apache_logs = self.logs.join(apache::FOLDER);
            let why = format!(
                "Apache ZooKeeper has run since this node began, and has written {name}. To \
                 import its data again, move {} away on every server. To keep Synod's data, move \
                 this directory away",
                self.own.display()
            );
            return Err(file::fail(&apache_logs, why));
        }
        Ok(())
    }

    /// Returns the name of Apache ZooKeeper's last log.
    fn apache_log(&self) -> Option<String> {
        apache::last_log(&self.logs.join(apache::FOLDER)).map(|zxid| format!("log.{zxid:x}"))
    }

    fn recorded_apache_log(&self) -> Result<Option<String>, Failure> {
        let record = self.own.join(APACHE_RECORD);
        match fs::read_to_string(&record) {
            Ok(name) => Ok(Some(name)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(file::fail(&record, error)),
        }
    }

    /// Fails if a node without any log should have data.
    fn check_empty_start(&self, last: Option<&Path>) -> Result<(), Failure> {
        if let Some(last) = last
            && !last.is_dir()
        {
            // The volume of `dataDir` is there, so an operator has deleted this one.
            let is_reset = last == self.own && is_same(&self.data, &self.logs);
            if !is_reset {
                let why = format!(
                    "it had this node's data, and is missing. Mount its volume, or name its new \
                     place in dataLogDir. If it is lost, use --join, or delete {} to start empty",
                    self.data.join(RECORD).display()
                );
                return Err(file::fail(last, why));
            }
        }
        let apache_logs = self.logs.join(apache::FOLDER);
        let has_apache_logs = fs::read_dir(&apache_logs).is_ok_and(|mut it| it.next().is_some());
        if has_apache_logs && !self.data.join(apache::FOLDER).is_dir() {
            let why = "it has logs of Apache ZooKeeper, but dataDir has no snapshots. Correct \
                       dataDir, or move these logs away";
            return Err(file::fail(&apache_logs, why));
        }
        Ok(())
    }

    /// Returns the directory of the last start, if it was recorded.
    fn last(&self) -> io::Result<Option<PathBuf>> {
        match fs::read(self.data.join(RECORD)) {
            Ok(line) => Ok(Some(self.data.join(OsStr::from_bytes(line.trim_ascii_end())))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }
}
