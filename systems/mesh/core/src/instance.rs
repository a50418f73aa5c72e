//! An instance of a service with its health checks, and their limits.
//!
//! The store holds these types as JSON, so their names are a format.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;
use core::time::Duration;

use model::Moment;
use serde::{Deserialize, Serialize};

/// The maximum size of an instance's texts in bytes. Consul allows 64 pairs of metadata with 640
/// bytes each, which is 40 KiB.
const MAX_BYTES: usize = 64 << 10;

/// The maximum number of checks of one instance.
const MAX_CHECKS: usize = 16;

/// The maximum number of checks of a node. With their outputs, they fit into [`MAX_BYTES`].
const MAX_NODE_CHECKS: usize = 48;

/// The ID of the instance that holds the checks which clients have registered for a whole node.
/// It belongs to no service, and no other instance can have such an ID.
pub const NODE: &str = "\u{1}node";

/// The ID of the instance that holds the node's address and metadata, and its checks from files.
pub(crate) const CONFIGURED_NODE: &str = "\u{1}configured";

/// The maximum length of an ID in bytes. The ID of a check usually contains that of its instance.
const MAX_ID: usize = 512;

/// The maximum length of a check's output in bytes. Longer output is cut.
const MAX_OUTPUT: usize = 1024;

/// The shortest and the longest time of a check.
const TIMES: [Duration; 2] = [Duration::from_millis(10), Duration::from_secs(365 * 24 * 3600)];

/// One process that offers a service.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Instance {
    /// Its name among the instances of its agent.
    pub id: String,
    /// The name of the service. Queries ignore its case.
    pub service: String,
    /// Usually an IP address or the name of a host. If it is empty, the agent's address counts.
    pub address: String,
    /// Its port, or 0.
    pub port: u16,
    /// Labels by which queries select instances.
    pub tags: Vec<String>,
    /// Texts for its clients.
    pub meta: BTreeMap<String, String>,
    /// Further addresses with their ports, by name.
    pub tagged_addresses: BTreeMap<String, (String, u16)>,
    /// Its weights in SRV records: while all checks pass, and while one warns.
    pub weights: [u16; 2],
    /// Its checks.
    pub checks: Vec<Check>,
    /// Whether a file defines it. It then ends with its definition.
    pub is_from_file: bool,
    /// Whether a client may change its tags, which then outlast a reload of its file.
    #[serde(default)]
    pub allows_tag_override: bool,
    /// The revisions of all but its checks.
    #[serde(default)]
    pub revisions: Revisions,
}

/// A health check with its last result.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Check {
    /// What is checked.
    pub definition: CheckDefinition,
    /// The result.
    pub health: Health,
    /// The reason for the result. If it changes alone, other agents see that with a delay.
    pub output: String,
    /// The end of its time to live in nanoseconds since 1970, if its agent has left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<Moment>,
    /// Whether a client has added it to an instance from a file. It then outlasts a reload.
    #[serde(default)]
    pub is_from_client: bool,
    /// The revisions of its definition and its result.
    #[serde(default)]
    pub revisions: Revisions,
}

/// The revisions of an instance, a check or an external node. The store has them as JSON.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Revisions {
    /// The revision that has created it, or 0 until it is written.
    pub created: u64,
    /// The revision of its last change, or 0 until that is written.
    pub modified: u64,
}

/// What a check tests, and how its results count.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct CheckDefinition {
    /// Its name among the checks of its agent.
    pub id: String,
    /// Its name for people.
    pub name: String,
    /// A text for people.
    pub notes: String,
    /// The source of its results.
    pub kind: Kind,
    /// The numbers of probes in a row that make it pass, and that make it critical.
    pub thresholds: [u32; 2],
    /// The number of failed probes in a row that make it warn before it is critical, or 0.
    #[serde(default)]
    pub failures_before_warning: u32,
    /// The time after which the instance is deregistered if the check stays critical.
    pub deregister_after: Option<Duration>,
}

/// The source of a check's results.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Kind {
    /// The agent probes the instance.
    Probe {
        /// What it connects to.
        target: Target,
        /// The time from a result to the next probe.
        interval: Duration,
        /// The time limit of a probe.
        timeout: Duration,
    },
    /// The instance reports. The check is critical after this time without a report.
    Ttl(Duration),
    /// An operator has taken the instance out of service.
    Maintenance,
    /// A client registers the results of an external node. The text describes the check for it.
    External(String),
}

/// What a probe connects to.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Target {
    /// `HOST:PORT` must accept a connection.
    Tcp(String),
    /// A request must succeed.
    Http {
        /// Its URL.
        url: String,
        /// Its method.
        method: String,
        /// Its headers.
        headers: Vec<(String, String)>,
        /// Its body.
        body: String,
        /// Whether a redirect is a failure. Otherwise the probe follows it.
        #[serde(default)]
        refuses_redirects: bool,
        /// The settings for TLS and gRPC.
        #[serde(default)]
        options: HttpOptions,
    },
}

/// The settings of a probe's request that its URL cannot have.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HttpOptions {
    /// Whether it is gRPC's health check. Its body is then the name of the service.
    pub is_grpc: bool,
    /// Whether any certificate is accepted.
    pub skips_verification: bool,
    /// The name that the certificate must have. If it is empty, that is the URL's host.
    pub server_name: String,
}

/// The result of a check, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Health {
    /// The instance works.
    Passing,
    /// It works, but should get less traffic.
    Warning,
    /// It gets no traffic.
    Critical,
}

impl Health {
    /// All results.
    pub const ALL: [Health; 3] = [Health::Passing, Health::Warning, Health::Critical];

    /// Returns its name in Consul's API.
    pub fn name(self) -> &'static str {
        ["passing", "warning", "critical"][self as usize]
    }
}

impl Instance {
    /// Returns an empty instance that stands for the node: the one of its files, or of its clients.
    pub fn node(is_from_file: bool) -> Instance {
        let id = if is_from_file { CONFIGURED_NODE } else { NODE };
        Instance { id: id.into(), is_from_file, ..Instance::default() }
    }

    /// Returns whether it stands for the node.
    pub fn is_node(&self) -> bool {
        self.service.is_empty() && [NODE, CONFIGURED_NODE].contains(&self.id.as_str())
    }

    /// Returns the worst result of its checks.
    pub fn health(&self) -> Health {
        self.checks.iter().map(|check| check.health).max().unwrap_or(Health::Passing)
    }

    /// Returns whether it has a tag, in any case.
    pub fn has_tag(&self, tag: &str) -> bool {
        self.tags.iter().any(|own| own.eq_ignore_ascii_case(tag))
    }

    /// Checks its names and limits.
    ///
    /// # Errors
    /// Returns what is wrong, as a sentence.
    pub fn validate(&self) -> Result<(), String> {
        let (what, max_checks) = if self.is_node() {
            ("a node", MAX_NODE_CHECKS)
        } else {
            check_id(&self.service).map_err(|why| why.replace("an ID", "the name of a service"))?;
            check_id(&self.id)?;
            ("an instance", MAX_CHECKS)
        };
        check_address(&self.address)?;
        let own = self.checks.iter().filter(|it| it.definition.kind != Kind::Maintenance);
        if own.count() > max_checks {
            return Err(format!("{what} has at most {max_checks} checks"));
        }
        if self.size() > MAX_BYTES {
            return Err(format!("the definition of {what} has at most {MAX_BYTES} bytes"));
        }
        for (index, Check { definition, .. }) in self.checks.iter().enumerate() {
            definition.validate()?;
            if self.checks[..index].iter().any(|it| it.definition.id == definition.id) {
                return Err(format!("two checks have the ID {:?}", definition.id));
            }
        }
        Ok(())
    }

    /// Returns an upper bound of its size in bytes, without escapes.
    pub(crate) fn size(&self) -> usize {
        let pairs = self.meta.iter().flat_map(|(key, value)| [key, value]);
        let addresses = self.tagged_addresses.iter().flat_map(|(key, (host, _))| [key, host]);
        let texts = [&self.id, &self.service, &self.address].into_iter().chain(&self.tags);
        let checks = self.checks.iter().map(|check| check.definition.size() + MAX_OUTPUT);
        texts.chain(pairs).chain(addresses).map(|text| text.len() + 8).chain(checks).sum()
    }
}

impl Check {
    /// The output of a check whose time to live has ended.
    pub(crate) const EXPIRED: &str = "TTL expired";

    /// Returns whether it is critical only because its time to live has ended.
    pub(crate) fn has_expired(&self) -> bool {
        let has_ttl = matches!(self.definition.kind, Kind::Ttl(_));
        has_ttl && self.health == Health::Critical && self.output == Check::EXPIRED
    }

    /// Returns a check with its first result, and no output.
    pub fn new(definition: CheckDefinition, health: Health) -> Check {
        Check {
            definition,
            health,
            output: String::new(),
            expires: None,
            is_from_client: false,
            revisions: Revisions::default(),
        }
    }

    /// Sets its output, cut to the limit.
    pub fn set_output(&mut self, mut output: String) {
        output.truncate(output.floor_char_boundary(MAX_OUTPUT));
        self.output = output;
    }
}

impl CheckDefinition {
    /// Returns a check that counts every result at once.
    pub fn new(id: String, kind: Kind) -> CheckDefinition {
        let (name, notes) = (id.clone(), String::new());
        CheckDefinition {
            id,
            name,
            notes,
            kind,
            thresholds: [1, 1],
            failures_before_warning: 0,
            deregister_after: None,
        }
    }

    fn validate(&self) -> Result<(), String> {
        check_id(&self.id)?;
        let times = match self.kind {
            Kind::Probe { interval, timeout, .. } => [Some(interval), Some(timeout)],
            Kind::Ttl(time) => [Some(time), None],
            Kind::Maintenance | Kind::External(_) => [None, None],
        };
        let mut times = times.into_iter().flatten().chain(self.deregister_after);
        match times.find(|time| !(TIMES[0]..=TIMES[1]).contains(time)) {
            Some(time) => Err(format!("the times of a check are 10ms to a year, not {time:?}")),
            None => Ok(()),
        }
    }

    fn size(&self) -> usize {
        let target = match &self.kind {
            Kind::Probe { target: Target::Tcp(address), .. } => address.len(),
            Kind::Probe {
                target: Target::Http { url, method, headers, body, options, .. },
                ..
            } => {
                let headers = headers.iter().map(|(name, value)| name.len() + value.len() + 8);
                let texts = [url, method, body, &options.server_name].map(String::len);
                texts.into_iter().chain(headers).sum()
            }
            Kind::External(description) => description.len(),
            Kind::Ttl(_) | Kind::Maintenance => 0,
        };
        self.id.len() + self.name.len() + self.notes.len() + target
    }
}

/// Checks that a text can be one label of a name in DNS.
///
/// # Errors
/// Returns the rule, as a sentence about `what`.
pub fn check_label(what: &str, label: &str) -> Result<(), String> {
    let is_allowed = |it: u8| it.is_ascii_alphanumeric() || it == b'-' || it == b'_';
    match (1..=63).contains(&label.len()) && label.bytes().all(is_allowed) {
        true => Ok(()),
        false => Err(format!("{what} has 1 to 63 letters, digits, - or _, unlike {label:?}")),
    }
}

/// Returns whether an address is an IP address or the name of a host, so that DNS can return it.
pub fn is_host(address: &str) -> bool {
    let name = address.strip_suffix('.').unwrap_or(address);
    let is_number = name.bytes().all(|it| it == b'.' || it.is_ascii_digit());
    address.parse::<IpAddr>().is_ok() || !is_number && check_name("", name, 253).is_ok()
}

/// Checks the limits of an address. As in Consul, it need not be that of a host.
pub(crate) fn check_address(address: &str) -> Result<(), String> {
    if address.len() > MAX_ID || address.contains(char::is_control) {
        return Err(format!("an address has at most {MAX_ID} bytes, and no control character"));
    }
    Ok(())
}

fn check_name(what: &str, name: &str, limit: usize) -> Result<(), String> {
    match name.len() > limit {
        true => Err(format!("{what} has at most {limit} characters")),
        false => name.split('.').try_for_each(|label| check_label(what, label)),
    }
}

fn check_id(id: &str) -> Result<(), String> {
    match (1..=MAX_ID).contains(&id.len()) && !id.contains(char::is_control) {
        true => Ok(()),
        false => Err(format!("an ID has 1 to {MAX_ID} bytes, and no control character")),
    }
}

/// Returns whether two checks get their results from the same place, whatever their times are.
pub(crate) fn has_same_source(one: &Kind, other: &Kind) -> bool {
    match (one, other) {
        (Kind::Probe { target, .. }, Kind::Probe { target: other, .. }) => target == other,
        (Kind::Ttl(_), Kind::Ttl(_)) => true,
        _ => false,
    }
}
