//! The variables of etcd that `synod up` passes on to its nodes, ignores or refuses.

use commands::failure::Failure;
use commands::name::command;

use crate::serve::Serve;
use crate::settings::Settings;

/// The beginnings of the flags whose values `synod up` chooses itself.
const CHOSEN: [&str; 6] = ["name", "data", "listen-", "advertise-", "initial-", "log-outputs"];

/// The flags that describe a single node, and that are too important to be ignored.
const REFUSED: [&str; 4] = ["config-file", "wal-dir", "force-new-cluster", "discovery-srv"];

/// What the variables mean for the nodes.
#[derive(Default)]
pub struct Environment {
    /// Whether clients connect with TLS.
    pub has_tls: bool,
    /// The variables that the nodes must not obey.
    pub ignored: Vec<String>,
    /// The arguments that override these variables.
    pub overrides: Vec<String>,
}

impl Environment {
    /// Checks the variables before a node starts.
    pub fn read() -> Result<Environment, Failure> {
        let settings = Settings::of_environment::<Serve>().map_err(Failure::new)?;
        let mut environment = Environment::default();
        for (name, value, origin) in settings.obeyed() {
            let value = value.to_string_lossy().to_lowercase();
            let joins = name == "initial-cluster-state" && value != "new";
            if joins || (REFUSED.contains(&name) && value != "false") {
                let [up, serve] = ["up", "serve"].map(command);
                return Err(Failure::new(format!(
                    "{origin} is refused: it describes a single node, and `{up}` starts a \
                     cluster. Unset the variable, or use `{serve}`"
                )));
            }
            // `synod up` follows its nodes through their events of the level info.
            let is_quiet = name == "log-level" && !["info", "debug", "trace"].contains(&&*value);
            if is_quiet || CHOSEN.iter().any(|prefix| name.starts_with(prefix)) {
                environment.ignored.push(origin.to_string());
                environment.overrides.extend((name != "data").then(|| format!("--{name}=")));
            }
            environment.has_tls |= name == "cert-file" || (name == "auto-tls" && value == "true");
        }
        Ok(environment)
    }
}
