//! The variables of etcd that `synod up` passes on to its nodes, and those that it refuses.

use crate::failure::Failure;
use crate::serve::Serve;
use crate::settings::Settings;

/// The beginnings of the flags that describe a single node, or that `synod up` sets itself.
const OF_ONE_NODE: [&str; 10] = [
    "name",
    "data",
    "wal-dir",
    "config-file",
    "listen-",
    "advertise-",
    "initial-",
    "discovery-",
    "force-new-cluster",
    "log-outputs",
];

/// The values of such flags that hold for every node.
const USUAL: [(&str, &str); 4] = [
    ("initial-cluster-state", "new"),
    ("force-new-cluster", "false"),
    ("log-outputs", "default"),
    ("log-outputs", "stdout"),
];

/// Checks the variables before a node starts. Returns whether they make clients use TLS.
pub fn check() -> Result<bool, Failure> {
    let settings = Settings::of_environment::<Serve>().map_err(Failure::new)?;
    let mut has_tls = false;
    for (name, value, origin) in settings.obeyed() {
        let value = value.to_string_lossy().to_lowercase();
        let is_of_one_node = OF_ONE_NODE.iter().any(|prefix| name.starts_with(prefix));
        let why = if is_of_one_node && !USUAL.contains(&(name, &value)) {
            "chooses the names, folders, addresses and output of its nodes itself"
        } else if name == "log-level" && !["info", "debug", "trace"].contains(&value.as_str()) {
            "follows its nodes through their events of the level info"
        } else {
            has_tls |= name == "cert-file" || (name == "auto-tls" && value == "true");
            continue;
        };
        return Err(Failure::new(format!(
            "{origin} is refused: `synod up` {why}. Unset the variable, or use `synod serve`"
        )));
    }
    Ok(has_tls)
}
