//! What `up` and `chaos` provide beside their nodes: a master key, and a file for clients.

use std::net::SocketAddr;
use std::path::{Path, PathBuf, absolute};
use std::sync::OnceLock;

use children::PORTS_PER_NODE;
use commands::failure::Failure;
use commands::file;
use commands::print::print_notice;
use commands::system::Surroundings;
use serde_json::Value;

use super::flags::Kerberos;
use crate::secrets::{self, entropy, hexadecimal, write_private};

/// The file of the master key of the cluster that this process runs. The clients of `chaos` get no
/// flags, so they look here.
pub static OWN_MASTER_KEY: OnceLock<PathBuf> = OnceLock::new();

/// The file that `up` has written for clients, and its text.
static CONFIGURATION: OnceLock<(PathBuf, String)> = OnceLock::new();

pub fn create(flags: &Kerberos, data: &Path, port: Option<u16>) -> Result<Surroundings, Failure> {
    let mut around = Surroundings::default();
    let key = flags.master_key_file.clone().unwrap_or(data.join("master.key"));
    let key = absolute(&key).map_err(|error| file::fail(&key, error))?;
    if !key.exists() {
        if data.join("n0").exists() {
            let why = "it is missing, and the principals cannot be read without it: put it back, \
                       or name it with --master-key-file";
            return Err(file::fail(&key, why));
        }
        let text = hexadecimal(&entropy().bytes::<32>()) + "\n";
        let created = node::private::create_dir_all(data);
        let created = created.and_then(|()| write_private(&key, text.as_bytes()));
        created.map_err(|error| file::fail(&key, error))?;
    }
    let master = secrets::read_master_key(&key).map_err(Failure::new)?;
    if flags.master_key_file.is_none() {
        around.flags.push(format!("--master-key-file={}", key.display()));
    }
    if let Some(port) = port {
        let announced = secrets::announce(port, &key, &master).and_then(|()| {
            let Some(next) = &flags.next_master_key_file else { return Ok(()) };
            let master = secrets::read_master_key(next).map_err(std::io::Error::other)?;
            secrets::announce(port, &absolute(next)?, &master)
        });
        if let Err(error) = announced {
            let folder = secrets::links_folder();
            print_notice(format_args!(
                "commands need --master-key-file, because {} cannot be used: {error}",
                folder.display()
            ));
        }
        let cluster: Option<Value> =
            serde_json::from_str(&file::read(&data.join("cluster.json"))?).ok();
        let nodes = cluster.and_then(|cluster| cluster["nodes"].as_u64()).unwrap_or(1) as u16;
        let text = configuration(&flags.realm, (0..nodes).map(|it| port + PORTS_PER_NODE * it));
        let path = configuration_path(&absolute(data).map_err(|error| file::fail(data, error))?);
        file::write(&path, &text)?;
        _ = CONFIGURATION.set((path, text));
    }
    _ = OWN_MASTER_KEY.set(key);
    Ok(around)
}

/// Returns `krb5.conf`, or the next name if a user has written or changed that file.
fn configuration_path(data: &Path) -> PathBuf {
    let further = (2_u64..).map(|number| format!("krb5-{number}.conf"));
    let mut paths = ["krb5.conf".into()].into_iter().chain(further).map(|name| data.join(name));
    let is_free =
        |path: &PathBuf| !path.exists() || file::read(path).is_ok_and(|it| is_generated(&it));
    paths.find(is_free).expect("There are more numbers than files.")
}

/// Returns whether a text is the [`configuration`] of some realm and ports.
fn is_generated(text: &str) -> bool {
    let values = |key: &'static str| text.lines().filter_map(move |it| it.trim().strip_prefix(key));
    let realm = values("default_realm = ").next().unwrap_or_default();
    let ports = values("kdc = 127.0.0.1:").filter_map(|port| port.parse().ok());
    let current = configuration(realm, ports);
    // An old file has no `admin_server`.
    let earlier = current.split_inclusive('\n').filter(|line| !line.contains("admin_server"));
    text == current || text == String::from_iter(earlier)
}

/// Returns a `krb5.conf` with which a client asks no name server.
fn configuration(realm: &str, ports: impl Iterator<Item = u16> + Clone) -> String {
    let list = |key: &str| {
        String::from_iter(ports.clone().map(|port| format!("        {key} = 127.0.0.1:{port}\n")))
    };
    let servers = ["kdc", "kpasswd_server", "admin_server"].map(list).concat();
    format!(
        "[libdefaults]
    default_realm = {realm}
    dns_lookup_kdc = false
    dns_lookup_realm = false
    dns_uri_lookup = false
    dns_canonicalize_hostname = false
    qualify_shortname = \"\"
    rdns = false

[realms]
    {realm} = {{
{servers}    }}
"
    )
}

pub fn hints(node: SocketAddr) -> Vec<String> {
    let Some((path, text)) = CONFIGURATION.get() else { return Vec::new() };
    let path = path.display().to_string().replace('\'', "'\\''");
    vec![
        format!("export KRB5_CONFIG='{path}'"),
        format!("synod-kerberos add alice --password secret --endpoints {node}"),
        format!("echo secret | kinit alice && klist\n\n# That krb5.conf is:\n{text}"),
    ]
}
