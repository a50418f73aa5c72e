//! `start`: runs a node from ZooKeeper's `zoo.cfg` and `myid`, by turning them into flags of
//! `serve`.

mod java;
mod location;
mod logins;
mod placement;
mod ports;
mod properties;
mod script;
mod servers;
mod settings;
mod standby;
mod tls;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use commands::failure::{Failure, UNKNOWN};
use commands::file;
use commands::print::{print_line, print_notice};
use location::Location;
use node::Address;
use placement::Placement;
use properties::Property;
use servers::Servers;

use crate::apache;
use crate::launch::{DynamicFile, Launch};

const EXAMPLES: &str = "\
The node keeps its files in the subdirectory synod of dataLogDir, or else of dataDir. A setting that
Synod cannot obey is refused, with its line. So is a Java option that decides who gets in, as in
SERVER_JVMFLAGS. A server without data joins the other servers if they run already. Nodes of Synod
and of Apache ZooKeeper cannot form one cluster.

  synod start /etc/zookeeper/conf/zoo.cfg
  synod start zoo.cfg --print
  synod start zoo.cfg -- --linearizable-reads";

/// The subdirectory of a node that has the secrets which `start` derives from its settings.
const KEYS: &str = "keys";

/// The arguments of `start`.
#[derive(clap::Args, Default)]
#[command(after_help = EXAMPLES)]
pub struct Start {
    /// The file zoo.cfg
    file: PathBuf,
    /// Join the other servers, which run already. The log of a founder is moved to a subdirectory
    #[arg(long)]
    join: bool,
    /// The name under which the others reach this server, if its own line has 0.0.0.0 [default: the
    /// one in their files, or else that of this machine]
    #[arg(long, value_name = "NAME")]
    host: Option<String>,
    /// Print the arguments of serve, one in each line. It starts, asks and writes nothing
    #[arg(long)]
    print: bool,
    /// Wait until `reconfig` adds this removed server again
    #[arg(long, hide = true, conflicts_with = "print")]
    removed: bool,
    /// Start only if the other servers give this founder another place than at its last attempt
    #[arg(long, hide = true)]
    refused: bool,
    /// Further flags of serve
    #[arg(last = true, value_name = "FLAGS")]
    further: Vec<OsString>,
}

/// The old data of a server, and the way to the nodes that have started from the same file.
pub struct Site {
    pub data: PathBuf,
    pub logs: PathBuf,
    /// The peer addresses, beginning with that of this server.
    pub endpoints: Vec<Address>,
    /// The flags with the credentials for them.
    pub credentials: Vec<String>,
}

/// The settings that nothing has taken yet, and what the others have led to.
#[derive(Default)]
struct Settings {
    left: BTreeMap<String, Property>,
    /// `dataLogDir`, if it is set.
    logs: Option<PathBuf>,
    /// `dynamicConfigFile`, if it is set.
    dynamic_file: Option<PathBuf>,
    flags: Vec<String>,
    /// The flags that the operator has added.
    further: Vec<String>,
    notes: Vec<String>,
    problems: Vec<String>,
    launch: Launch,
    /// The directory for derived secrets, or `None` if no file may be read.
    keys: Option<PathBuf>,
    /// The token of the peers, if it follows from a JAAS file.
    peer_token: Option<String>,
    /// The certificate for peers, in PEM.
    peer_certificate: Option<String>,
}

impl Start {
    /// Replaces this process by one that serves.
    pub fn run(self) -> Result<(), Failure> {
        let (mut settings, location, data) = self.read()?;
        let servers = settings.translate(|| myid(&data.join("myid")));
        settings.check(&self.file)?;
        let servers = servers.expect("Without servers, the settings have a problem.");
        let awaits_data = ["rejoin", "await-import"].iter().any(|flag| settings.has_flag(flag));
        location.check(self.join || servers.is_observer() || awaits_data)?;
        let mut placement = Placement::read(&servers, &location.own, self.join)?;
        settings.launch.arguments = self.arguments();
        if settings.has_flag("reconfig-enabled") {
            let path = settings.dynamic_file.take();
            settings.launch.dynamic_file = path.map(|path| DynamicFile { path, id: servers.id });
        }
        if self.removed {
            return standby::run(&settings, &servers, placement);
        }
        if !self.print {
            location.record()?;
            settings.write_secrets().map_err(Failure::new)?;
            placement.ask_others(&settings.caller()?)?;
        }
        let host = self.host.clone().unwrap_or_else(|| placement.host());
        settings.place_ports(&servers, &host);
        placement.place(&mut settings, &host);
        settings.check_peer_certificate(&servers, &host);
        settings.check(&self.file)?;
        let last_attempt = Launch::of_this_process().and_then(|launch| launch.new_cluster);
        if self.refused && settings.launch.new_cluster == last_attempt {
            return Err(Failure::verdict(UNKNOWN)); // That attempt has said why.
        }
        settings.notes.iter().for_each(print_notice);
        let flags = ["serve".into()].into_iter().chain(settings.flags).map(OsString::from);
        let arguments = Vec::from_iter(flags.chain(self.further.clone()));
        if self.print {
            arguments.iter().for_each(|argument| print_line(argument.display()));
            return Ok(());
        }
        let Err(failure) = settings.launch.execute(&arguments);
        Err(failure)
    }

    /// Returns the arguments with which the node can start again.
    fn arguments(&self) -> Vec<OsString> {
        let host = self.host.as_ref().map(|host| format!("--host={host}").into());
        let own = host.into_iter().chain([self.file.clone().into(), "--".into()]);
        own.chain(self.further.clone()).collect()
    }

    /// Reads the files and the Java options. Also returns the node's location, and `dataDir`.
    fn read(&self) -> Result<(Settings, Location, PathBuf), Failure> {
        let further = self.further.iter().map(|flag| flag.to_string_lossy().into()).collect();
        let mut settings = Settings { further, ..Settings::default() };
        settings.add(&self.file)?;
        settings.launch.shown_file = settings.without_secrets();
        if let Some(dynamic) = settings.take("dynamicConfigFile") {
            settings.add(dynamic.value.as_ref())?;
            settings.take("version");
            settings.dynamic_file = Some(dynamic.value.into());
        }
        let data =
            settings.take("dataDir").ok_or_else(|| file::fail(&self.file, "dataDir is missing"))?;
        let logs = settings.take("dataLogDir");
        for directory in logs.iter().chain([&data]) {
            settings.check_directory(directory);
        }
        settings.logs = logs.as_ref().map(|it| PathBuf::from(&it.value));
        settings.add_java_options(&self.file)?;
        let location = Location::new(&data.value, logs.as_ref().map(|it| it.value.as_str()));
        let old = Path::new(&data.value).join(apache::FOLDER);
        if old.is_dir() {
            settings.switch("await-import");
            settings.notes.push(format!(
                "{} has the data of Apache ZooKeeper. This node refuses clients unless `migrate` \
                 has loaded it into the cluster. After that, or to start without it, move the \
                 directory away.",
                old.display()
            ));
        }
        settings.flag("data", location.own.display());
        settings.keys = Some(location.own.join(KEYS));
        Ok((settings, location, data.value.into()))
    }
}

impl Site {
    /// Reads a `zoo.cfg` as `start` does, and writes nothing.
    pub fn read(file: &Path) -> Result<Site, Failure> {
        let start = Start { file: file.into(), print: true, ..Start::default() };
        let (mut settings, location, data) = start.read()?;
        let servers = settings.translate(|| myid(&data.join("myid")));
        settings.check(file)?;
        let servers = servers.expect("Without servers, the settings have a problem.");
        let host = Placement::read(&servers, &location.own, false)?.host();
        let own = servers.peer_port().map(|port| Address { host, port });
        Ok(Site {
            logs: settings.logs.clone().unwrap_or(data.clone()),
            data,
            endpoints: own.into_iter().chain(servers.others().map(|it| it.peers.clone())).collect(),
            credentials: settings.operator_flags(),
        })
    }
}

/// Returns whether a server that started from this `zoo.cfg` now would not be standalone.
pub(crate) fn describes_ensemble(file: &Path) -> bool {
    let start = Start { file: file.into(), print: true, ..Start::default() };
    let Ok((mut settings, _, data)) = start.read() else { return false };
    settings.take_servers(|| myid(&data.join("myid")));
    !settings.has_flag("standalone")
}

/// Translates the text of a `zoo.cfg` for the server with the id 1, and discards the result.
pub fn translate_text(text: &str) {
    let left = properties::parse(text).into_iter().map(|it| (it.key.clone(), it)).collect();
    let mut settings = Settings { left, ..Settings::default() };
    settings.add_variable("JVMFLAGS", text);
    settings.check_script("java.env", text);
    script::evaluate(text, script::Variables::new());
    if let Some(servers) = settings.translate(|| Ok(1)) {
        settings.place_ports(&servers, "host");
    }
}

fn myid(path: &Path) -> Result<u64, String> {
    let text = file::read(path).map_err(|failure| failure.to_string())?;
    text.trim().parse().map_err(|_| format!("{} must have the id of this server", path.display()))
}

impl Settings {
    /// Takes all settings. Returns the servers and the ports, whose flags depend on the cluster.
    fn translate(&mut self, myid: impl FnOnce() -> Result<u64, String>) -> Option<Servers> {
        let servers = self.take_servers(myid);
        let has_secure_port = servers.as_ref().is_some_and(|it| it.ports.has_tls());
        let has_admin_server = servers.as_ref().is_none_or(|it| it.ports.has_admin_server());
        self.take_peer_tls(has_admin_server);
        self.take_client_tls(has_secure_port);
        self.take_logins();
        self.take_others();
        servers
    }

    /// Fails with all problems so far.
    fn check(&self, file: &Path) -> Result<(), Failure> {
        if self.problems.is_empty() {
            return Ok(());
        }
        Err(Failure::new(format!("{}:\n  {}", file.display(), self.problems.join("\n  "))))
    }

    /// Adds the settings of a file. As in ZooKeeper, the last one with a key counts, and the
    /// file may be in Latin-1.
    fn add(&mut self, path: &Path) -> Result<(), Failure> {
        let properties = properties::parse(&file::read_or_latin1(path)?);
        for property in properties {
            if let Some(earlier) = self.left.insert(property.key.clone(), property.clone())
                && earlier.value != property.value
            {
                let Property { key, origin, .. } = property;
                let key = key.escape_debug();
                self.notes.push(format!("{key} in {} is overridden by {origin}.", earlier.origin));
            }
        }
        Ok(())
    }

    /// Refuses a name that was meant for a shell. The node would serve an empty tree from it.
    fn check_directory(&mut self, property: &Property) {
        let name = &property.value;
        let has_comment = name.split_whitespace().any(|word| word.starts_with('#'));
        let is_for_shell = has_comment || name.starts_with(['"', '\'', '~', '$']);
        if name.is_empty() {
            self.refuse(property, "it needs the name of a directory");
        } else if is_for_shell && !Path::new(name).is_dir() {
            self.refuse(property, "write the plain path, without quotes, variables or a comment");
        }
    }

    fn without_secrets(&self) -> String {
        let is_secret = |key: &str| {
            ["password", "digest", "secret"].iter().any(|it| key.to_lowercase().contains(it))
        };
        let shown = self.left.values().filter(|it| !is_secret(&it.key));
        shown.map(|it| format!("{}={}\n", it.key, it.value)).collect()
    }

    fn take(&mut self, key: &str) -> Option<Property> {
        self.left.remove(key)
    }

    fn value(&mut self, key: &str) -> Option<String> {
        self.take(key).map(|property| property.value)
    }

    fn take_all(&mut self, prefix: &str) -> Vec<Property> {
        self.left.extract_if(.., |key, _| key.starts_with(prefix)).map(|(_, it)| it).collect()
    }

    fn number<N: FromStr>(&mut self, key: &str) -> Option<N> {
        let property = self.take(key)?;
        property.value.parse().map_err(|_| self.refuse(&property, "it is no valid number")).ok()
    }

    fn boolean(&mut self, key: &str) -> Option<bool> {
        let property = self.take(key)?;
        let value = property.value.to_lowercase().parse();
        value.map_err(|_| self.refuse(&property, "it takes true or false")).ok()
    }

    fn is_true(&mut self, key: &str) -> bool {
        self.boolean(key) == Some(true)
    }

    fn flag(&mut self, name: &str, value: impl Display) {
        self.flags.push(format!("--{name}={value}"));
    }

    fn switch(&mut self, name: &str) {
        self.flags.push(format!("--{name}"));
    }

    /// Returns the value of a flag so far, or of one that the operator has added. That of a switch
    /// has no meaning.
    fn flag_value(&self, name: &str) -> Option<&str> {
        let mut words = self.flags.iter().chain(&self.further).map(String::as_str);
        let rest = words.find_map(|word| {
            let rest = word.strip_prefix("--")?.strip_prefix(name)?;
            (rest.is_empty() || rest.starts_with('=')).then_some(rest)
        })?;
        Some(rest.strip_prefix('=').or(words.next()).unwrap_or_default())
    }

    fn has_flag(&self, name: &str) -> bool {
        self.flag_value(name).is_some()
    }

    /// Notes why a setting cannot be obeyed. Its value may be a password, so that is left out.
    fn refuse(&mut self, property: &Property, why: &str) {
        self.problems.push(format!("{}, {}: {why}", property.origin, property.key.escape_debug()));
    }
}
