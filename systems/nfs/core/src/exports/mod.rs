//! The exports, in the syntax of `/etc/exports`: `/data 10.0.0.0/8(rw) *.example.org(ro)`.

mod clients;
mod doubts;
mod options;
mod syntax;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::net::{IpAddr, SocketAddr};

pub use clients::Hosts;
pub(crate) use clients::bits;
use clients::{Clients, Form, Network};
pub use options::{Options, SubtreeCheck};

/// The export of a gateway that is given none.
pub const USUAL: &str = "/ 127.0.0.0/8(rw,no_root_squash,insecure) ::1(rw,no_root_squash,insecure)";

/// The number of exports, and of the clients of one. Each call looks at all of them.
const MAX_ENTRIES: usize = 1024;

/// The first port that any user of a client may send from.
const FIRST_USER_PORT: u16 = 1024;

const UNLISTED: &str = "the export does not list its address";

/// The directories that clients may mount.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Exports(Vec<Export>);

/// A directory of GFS, and its clients.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Export {
    /// Its path in GFS.
    pub path: String,
    /// The number that its handles carry. It depends only on the path.
    pub(crate) key: u32,
    /// Its clients.
    pub rules: Vec<Rule>,
    /// The options that follow from all rules with addresses. The smallest network that has a
    /// client counts.
    grants: Vec<Grant>,
    hosts: Arc<Hosts>,
    /// The same export in a later text that has errors.
    limit: Option<Box<Export>>,
}

/// The options of the clients of a network, unless a smaller one has them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Grant {
    network: Network,
    options: Options,
    /// Whether only `*` has these clients.
    is_for_everybody: bool,
    /// The clients of the two rules that apply, if their options differ.
    conflict: Option<[String; 2]>,
}

/// Some clients, and what they may do.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Rule {
    /// The clients as they were written.
    pub clients: String,
    members: Clients,
    /// The options.
    pub options: Options,
    /// The options that have no effect.
    ignored: Vec<String>,
}

impl Default for Exports {
    fn default() -> Exports {
        Exports::parse(USUAL).expect("The usual export is valid.")
    }
}

impl Exports {
    /// Parses the syntax of exports(5). A rule with a name has no client before
    /// [`resolve`](Exports::resolve).
    ///
    /// # Errors
    /// Quotes the first line that is wrong, and says why.
    pub fn parse(text: &str) -> Result<Exports, String> {
        let exports = Exports::parse_or_empty(text)?;
        if exports.0.is_empty() {
            return Err("there is no export".into());
        }
        Ok(exports)
    }

    /// Parses the syntax of exports(5), and accepts a text without any export.
    ///
    /// # Errors
    /// Quotes the first line that is wrong, and says why.
    pub fn parse_or_empty(text: &str) -> Result<Exports, String> {
        let mut exports = Exports(Vec::new());
        for line in syntax::lines(text) {
            let added = syntax::parse(&line).and_then(|(path, rules)| exports.add(path, rules));
            added.map_err(|why| format!("the export `{line}`: {why}"))?;
        }
        Ok(exports.resolve(Hosts::default()))
    }

    /// Returns the exports in the order of their lines.
    pub fn all(&self) -> &[Export] {
        &self.0
    }

    /// Returns the host names in the rules.
    pub fn host_names(&self) -> BTreeSet<&str> {
        let names = self.members().filter_map(|members| match members {
            Clients::Host(name) => Some(name.as_str()),
            _ => None,
        });
        names.collect()
    }

    /// Returns the netgroups in the rules, each with its `@`.
    pub fn netgroups(&self) -> BTreeSet<&str> {
        let names = self.members().filter_map(|members| match members {
            Clients::Netgroup(name) => Some(name.as_str()),
            _ => None,
        });
        names.collect()
    }

    /// Returns whether the rights of a client depend on its names.
    pub fn needs_client_names(&self) -> bool {
        self.members().any(|it| matches!(it, Clients::Wildcard(_) | Clients::Netgroup(_)))
    }

    /// Returns the exports in which names have these meanings.
    #[must_use]
    pub fn resolve(mut self, hosts: Hosts) -> Exports {
        let hosts = Arc::new(hosts);
        for export in &mut self.0 {
            export.resolve(&hosts);
        }
        self
    }

    /// Returns a sentence for each rule that gives less than it seems to, and one for the options
    /// that have no effect.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.0.iter().flat_map(Export::warnings));
        warnings.dedup();
        if self.0.is_empty() {
            warnings.push("there is no export, so every client is refused".into());
        }
        let ignored = self.0.iter().flat_map(|export| &export.rules).flat_map(|rule| &rule.ignored);
        let ignored = Vec::from_iter(BTreeSet::from_iter(ignored.map(String::as_str)));
        if !ignored.is_empty() {
            warnings.push(format!("these options have no effect: {}", ignored.join(", ")));
        }
        warnings
    }

    /// Checks that some export admits a client. Otherwise it says why none does.
    pub(crate) fn check_client(&self, client: SocketAddr) -> Result<(), &'static str> {
        let mut why = "no export lists its address";
        for export in &self.0 {
            match self.admit(export, client) {
                Ok(_) => return Ok(()),
                Err(UNLISTED) => {}
                Err(reason) => why = reason,
            }
        }
        Err(why)
    }

    fn members(&self) -> impl Iterator<Item = &Clients> {
        let limits = self.0.iter().filter_map(|export| export.limit.as_deref());
        self.0.iter().chain(limits).flat_map(|export| &export.rules).map(|rule| &rule.members)
    }

    /// Adds the rules of a line. Several lines may have the same path.
    fn add(&mut self, path: String, rules: Vec<Rule>) -> Result<(), String> {
        let key = key_of(&path);
        let index = self.0.iter().position(|export| export.key == key).unwrap_or(self.0.len());
        if index == MAX_ENTRIES {
            return Err(format!("a gateway has at most {MAX_ENTRIES} exports"));
        }
        if index == self.0.len() {
            let (rules, grants, hosts) = Default::default();
            self.0.push(Export { path: path.clone(), key, rules, grants, hosts, limit: None });
        }
        let export = &mut self.0[index];
        if export.path != path {
            return Err(format!("{path} and {} have the same hash: rename one", export.path));
        }
        if rules.is_empty() || export.rules.len() + rules.len() > MAX_ENTRIES {
            return Err(format!("list 1 to {MAX_ENTRIES} clients, such as 10.0.0.0/8(rw)"));
        }
        let is_repeated = |new: &&Rule| export.rules.iter().any(|old| old.members == new.members);
        if let Some(Rule { clients, .. }) = rules.iter().find(is_repeated) {
            return Err(format!("{path} is exported twice to {clients}: leave one rule out"));
        }
        export.rules.extend(rules);
        Ok(())
    }
}

impl Export {
    /// Returns the options of a client. It gets what both the rule that Linux would choose and the
    /// rule of its smallest network allow. Patterns and netgroups count only before `*`.
    /// [`Exports::admit`] adds the restrictions of missing names and faulty files.
    ///
    /// # Errors
    /// Says why the client may not use the export.
    pub fn options(&self, client: SocketAddr) -> Result<&Options, &'static str> {
        let options = match self.grant(client.ip()) {
            Some(grant) if !grant.is_for_everybody => &grant.options,
            grant => self.by_name(client.ip()).or(grant.map(|it| &it.options)).ok_or(UNLISTED)?,
        };
        if options.needs_root_port && client.port() >= FIRST_USER_PORT {
            return Err("its port is above 1023, and the export lacks the option insecure");
        }
        Ok(options)
    }

    fn grant(&self, client: IpAddr) -> Option<&Grant> {
        let host = Network::of(client);
        let matching = self.grants.iter().filter(|grant| grant.network.contains(host));
        matching.max_by_key(|grant| grant.network.prefix)
    }

    fn resolve(&mut self, hosts: &Arc<Hosts>) {
        let mut rules = Vec::new();
        for rule in self.rules.iter().filter(|it| !it.members.is_missing(hosts)) {
            rules.extend(rule.members.networks(hosts).into_iter().map(|it| (it, rule)));
        }
        let networks = rules.iter().map(|(network, _)| *network).chain([Network::IPV4]);
        self.grants = networks.filter_map(|network| Grant::of(network, &rules)).collect();
        self.hosts = hosts.clone();
        if let Some(limit) = &mut self.limit {
            limit.resolve(hosts);
        }
    }

    fn warnings(&self) -> Vec<String> {
        let Export { path, rules, grants, hosts, .. } = self;
        let mut warnings = Vec::new();
        for [first, smallest] in grants.iter().flat_map(|grant| &grant.conflict) {
            warnings.push(format!(
                "the export {path} gives the clients of both {first} and {smallest} only what \
                 both rules allow: put the narrower rule first, or leave one out"
            ));
        }
        let admits_ipv4 = grants.iter().any(|grant| grant.network.contains(Network::IPV4));
        for Rule { clients, members, .. } in rules {
            if members.is_missing(hosts) {
                warnings.push(format!(
                    "the export {path} names {clients}, which cannot be resolved. Its rule admits \
                     nobody, and may restrict the clients of wider rules: correct it, or remove it"
                ));
            }
            if !admits_ipv4
                && matches!(members, Clients::Network(it) if it.is_prefix_of(Network::IPV4))
            {
                warnings.push(format!(
                    "in the export {path}, {clients} admits no client of IPv4: add 0.0.0.0/0 if \
                     it should"
                ));
            }
        }
        warnings
    }

    /// Returns the options of the first pattern that has a client, or else of the first netgroup.
    fn by_name(&self, client: IpAddr) -> Option<&Options> {
        let known = self.rules.iter().filter(|it| !it.members.is_missing(&self.hosts));
        let matching = known.filter(|it| it.members.has_by_name(client, &self.hosts));
        let first = matching.min_by_key(|rule| matches!(rule.members, Clients::Netgroup(_)));
        first.map(|rule| &rule.options)
    }
}

impl Grant {
    fn of(network: Network, rules: &[(Network, &Rule)]) -> Option<Grant> {
        // Linux takes an address before the first network, and that before `*`.
        let matching = rules.iter().filter(|(other, _)| other.contains(network));
        let (chosen, first) = matching.min_by_key(|(other, _)| other.form)?;
        let covering = rules.iter().filter(|(other, _)| other.is_prefix_of(network));
        let (_, smallest) = covering.min_by_key(|(other, _)| Reverse(other.prefix))?;
        Some(Grant {
            network,
            options: first.options.intersect(smallest.options),
            is_for_everybody: chosen.form == Form::Everybody,
            conflict: (first.options != smallest.options)
                .then(|| [first.clients.clone(), smallest.clients.clone()]),
        })
    }
}

/// Returns the number that stands for a path in handles. This is FNV-1a. Clients keep handles, so
/// it never changes.
pub(crate) fn key_of(path: &str) -> u32 {
    path.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

/// Returns the rest of a path that lies below a directory.
pub(crate) fn below<'a>(directory: &str, path: &'a str) -> Option<&'a str> {
    let rest = path.strip_prefix(directory.trim_end_matches('/'))?.strip_prefix('/')?;
    (!rest.is_empty()).then_some(rest)
}
