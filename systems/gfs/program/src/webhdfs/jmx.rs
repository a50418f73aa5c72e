//! `/jmx`, at which scripts and exporters ask a NameNode for its state.
//!
//! Every node serves every request, so each calls itself active while it reaches the master. The
//! page needs a login.

use gfs::ServerStatus;
use serde_json::{Map, Value, json};

use super::error::{Error, Result};
use super::parameters::Parameters;
use super::response::{self, Response};
use crate::cluster::FileSystem;

/// The path of the page.
pub const PATH: &str = "/jmx";

const DOMAIN: &str = "Hadoop";
const SERVICE: &str = "service=NameNode";

/// Returns the beans that match the pattern `qry`, or the attribute that `get` names.
pub async fn beans(files: &FileSystem, host: &str, mut given: Parameters) -> Result<Response> {
    let (query, get) = (given.text("qry")?, given.text("get")?);
    let (pattern, attribute) = match &get {
        Some(get) => {
            let wrong = || Error::argument("The parameter get has the form BEAN::ATTRIBUTE.");
            let (pattern, attribute) = get.split_once("::").ok_or_else(wrong)?;
            (pattern, Some(attribute))
        }
        None => (query.as_deref().unwrap_or("*:*"), None),
    };
    let mut beans = Vec::new();
    for (name, attributes) in describe(&files.servers().await?, host) {
        let name = format!("name={name}");
        if !selects(pattern, [SERVICE, &name]) {
            continue;
        }
        let mut bean: Map<String, Value> = attributes.as_object().cloned().unwrap_or_default();
        bean.retain(|key, _| attribute.is_none_or(|wanted| wanted == key));
        if bean.is_empty() {
            return Err(Error::not_found(format!("The bean with {name} lacks this attribute.")));
        }
        bean.insert("name".into(), format!("{DOMAIN}:{SERVICE},{name}").into());
        beans.push(bean);
    }
    Ok(response::json(&json!({ "beans": beans })))
}

/// Returns the name and the attributes of each bean.
fn describe(servers: &[ServerStatus], host: &str) -> [(&'static str, Value); 4] {
    let (live, dead): (Vec<_>, Vec<_>) = servers.iter().partition(|server| server.is_alive);
    let total: u64 = live.iter().map(|server| server.capacity).sum();
    let free: u64 = live.iter().map(|server| server.free).sum();
    let used = total.saturating_sub(free);
    let status = json!({ "NNRole": "NameNode", "State": "active", "HostAndPort": host });
    let mut system = json!({
        "CapacityTotal": total,
        "CapacityUsed": used,
        "CapacityRemaining": free,
        "NumLiveDataNodes": live.len(),
        "NumDeadDataNodes": dead.len(),
        "NumDecommissioningDataNodes": live.iter().filter(|server| server.is_draining).count(),
    });
    let mut state = system.clone();
    system["tag.HAState"] = "active".into();
    state["FSState"] = "Operational".into();
    let info = json!({
        "Safemode": "",
        "Total": total,
        "Used": used,
        "Free": free,
        "LiveNodes": nodes(&live),
        "DeadNodes": nodes(&dead),
    });
    [
        ("NameNodeStatus", status),
        ("FSNamesystem", system),
        ("FSNamesystemState", state),
        ("NameNodeInfo", info),
    ]
}

/// Returns a JSON object as a text, which is how HDFS sends its DataNodes.
fn nodes(servers: &[&ServerStatus]) -> String {
    let entry = |server: &&ServerStatus| {
        let state = if server.is_draining { "Decommission In Progress" } else { "In Service" };
        let attributes = json!({
            "adminState": state,
            "capacity": server.capacity,
            "infoAddr": server.clients,
            "numBlocks": server.chunks,
            "remaining": server.free,
        });
        (server.clients.clone(), attributes)
    };
    Value::Object(servers.iter().map(entry).collect()).to_string()
}

/// Returns whether a pattern of Java's `ObjectName` selects the bean with these properties.
fn selects(pattern: &str, properties: [&str; 2]) -> bool {
    let Some((domain, wanted)) = pattern.split_once(':') else { return false };
    let (rest, wanted): (Vec<&str>, Vec<&str>) = wanted.split(',').partition(|it| *it == "*");
    let is_present = |wanted: &&str| properties.iter().any(|property| fits(wanted, property));
    fits(domain, DOMAIN)
        && wanted.iter().all(is_present)
        && (!rest.is_empty() || wanted.len() == properties.len())
}

/// Returns whether a text fits a pattern in which `*` stands for any characters.
fn fits(pattern: &str, text: &str) -> bool {
    let Some((first, pattern)) = pattern.split_once('*') else { return pattern == text };
    let (middle, last) = pattern.rsplit_once('*').unwrap_or(("", pattern));
    let inner = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    let rest = inner.and_then(|inner| {
        middle.split('*').try_fold(inner, |rest, part| Some(rest.split_once(part)?.1))
    });
    rest.is_some()
}
