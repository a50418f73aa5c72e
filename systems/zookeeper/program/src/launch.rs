//! The part of `zoo.cfg` that `start` passes to `serve` beside the flags. It has passwords, so it
//! travels in a variable of the environment, which other users cannot read.

use std::convert::Infallible;
use std::ffi::OsString;
use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

use commands::failure::Failure;
use node::{atomic_file, data_folder};
use serde::{Deserialize, Serialize};
use zookeeper::dynamic_file::Update;
use zookeeper::server_list::ServerList;

use crate::keystore::Conversion;

const VARIABLE: &str = "STARTED_FROM_ZOO_CFG";

/// The file in the node's directory that has its [`Record`].
const RECORD: &str = "servers.json";

/// The settings of a node that has started from `zoo.cfg`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Launch {
    /// The arguments of `start`, after its name.
    pub arguments: Vec<OsString>,
    /// The record that the node writes once its log has accepted these founders.
    pub record: Record,
    /// Whether its line had `:observer` at an earlier start, and no longer has.
    pub wants_vote: bool,
    /// The cluster that the node is to found with others, if it has no log yet.
    pub new_cluster: Option<u64>,
    pub conversions: Vec<Conversion>,
    /// The file that follows the members, if `reconfig` may change them.
    pub dynamic_file: Option<DynamicFile>,
    /// The admin port, to which the AdminServer passes other requests.
    pub console: Option<SocketAddr>,
    pub tick_time: u32,
    /// `initLimit` and `syncLimit`, which `conf` shows.
    pub limits: Vec<(String, String)>,
    /// The settings without passwords.
    pub shown_file: String,
}

/// The `dynamicConfigFile` of a server.
#[derive(Clone, Serialize, Deserialize)]
pub struct DynamicFile {
    pub path: PathBuf,
    /// The id of that server.
    pub id: u64,
}

/// The memory of a node about its earlier files.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Record {
    pub list: ServerList,
    /// The id and the last peer address of each founder, if this node is one of them. The log needs
    /// the same founders at every start, whatever the file lists by then.
    pub founders: Vec<(u64, String)>,
    /// Whether the node has ever served. Until then, its log has nothing of value.
    pub has_served: bool,
    pub was_observer: bool,
    /// The version of `/zookeeper/config` whose changes the [`DynamicFile`] has.
    #[serde(default)]
    pub configuration: String,
}

impl Launch {
    /// Returns the settings that `start` has given to this process.
    pub fn of_this_process() -> Option<Launch> {
        serde_json::from_str(&env::var(VARIABLE).ok()?).ok()
    }

    /// Returns the path of `zoo.cfg`, which is the last argument before `--`.
    pub(crate) fn file(&self) -> Option<&Path> {
        self.arguments.iter().take_while(|word| *word != "--").last().map(Path::new)
    }

    /// Replaces this process by `start`, with the same arguments and these further flags.
    pub fn start_again(&self, flags: &[&str]) -> Result<Infallible, Failure> {
        let words = ["start"].iter().chain(flags).map(OsString::from);
        self.execute(&Vec::from_iter(words.chain(self.arguments.clone())))
    }

    /// Replaces this process by one with these arguments, which gets these settings.
    pub fn execute(&self, arguments: &[OsString]) -> Result<Infallible, Failure> {
        let text = serde_json::to_string(self).map_err(|why| Failure::new(why.to_string()))?;
        let execute = |program| Command::new(program).args(arguments).env(VARIABLE, text).exec();
        let error = env::current_exe().map_or_else(|error| error, execute);
        Err(Failure::new(format!("cannot start the node: {error}")))
    }
}

impl DynamicFile {
    /// Changes the file, if it lacks an update.
    pub fn write(&self, update: &Update<'_>) -> Result<(), Failure> {
        let old = commands::file::read_or_latin1(&self.path)?;
        let new = update.apply(&old);
        if new.lines().eq(old.lines()) {
            return Ok(());
        }
        let replace = || {
            let path = self.path.canonicalize()?;
            let permissions = path.metadata()?.permissions();
            atomic_file::replace(&path, |file| {
                file.set_permissions(permissions)?;
                file.write_all(new.as_bytes())
            })
        };
        replace().map_err(|error| commands::file::fail(&self.path, error))
    }
}

impl Record {
    /// Reads the record in a node's directory. An earlier release has written none.
    pub fn read(directory: &Path) -> Result<Option<Record>, Failure> {
        let file = directory.join(RECORD);
        match fs::read(&file) {
            Ok(text) => serde_json::from_slice(&text).map(Some).map_err(|why| {
                Failure::damaged(format!(
                    "{} is damaged: {why}. Delete it, and start once with the servers that have \
                     founded the cluster",
                    file.display()
                ))
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(commands::file::fail(&file, error)),
        }
    }

    /// Writes the record, unless the directory has it already.
    pub fn write(&self, directory: &Path) -> io::Result<()> {
        if Record::read(directory).is_ok_and(|old| old.as_ref() == Some(self)) {
            return Ok(());
        }
        data_folder::replace(directory, RECORD, &serde_json::to_vec(self)?)
    }
}
