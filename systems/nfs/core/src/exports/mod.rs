//! The exports, in the syntax of `/etc/exports`: `/data 10.0.0.0/8(rw) 192.168.1.7(ro)`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::net::{IpAddr, Ipv6Addr, SocketAddr};

use gfs_names::path::{self, SNAPSHOTS};

use crate::ids::NOBODY;
use crate::names;

/// The export of a gateway that is given none.
pub const USUAL: &str = "/ 127.0.0.0/8(rw,no_root_squash,insecure) ::1(rw,no_root_squash,insecure)";

/// The number of exports, and of the clients of one. Each call looks at all of them.
const MAX_ENTRIES: usize = 1024;

/// The length of a path in MOUNT, in bytes.
const MAX_PATH: usize = 1024;

/// The first port that any user of a client may send from.
const FIRST_USER_PORT: u16 = 1024;

const OPTIONS: &str = "ro, rw, root_squash, no_root_squash, all_squash, no_all_squash, anonuid=N, \
    anongid=N, secure, insecure, trash, no_trash, sync, subtree_check, no_subtree_check \
    and sec=sys";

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
    /// The options that follow from all rules. The smallest network that has a client counts.
    grants: Vec<Grant>,
}

/// The options of the clients of a network, unless a smaller one has them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Grant {
    network: Network,
    options: Options,
    /// The clients of the two rules that apply, if their options differ.
    conflict: Option<[String; 2]>,
}

/// Some clients, and what they may do.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Rule {
    /// The clients as they were written.
    pub clients: String,
    network: Network,
    /// The options.
    pub options: Options,
}

/// The addresses of the clients of a rule.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Network {
    form: Form,
    /// An address of IPv6, or one of IPv4 that is mapped to it.
    address: u128,
    /// The number of its bits that a client must share.
    prefix: u32,
}

/// The ways to name clients, in their order of precedence in exports(5).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum Form {
    Host,
    Subnet,
    Everybody,
}

/// The options of a rule. The defaults are those of Linux.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Options {
    /// Whether clients may change files.
    pub is_writable: bool,
    /// Whether root becomes the anonymous user.
    pub squashes_root: bool,
    /// Whether every user does.
    pub squashes_all: bool,
    /// The number of the anonymous user.
    pub anonymous_uid: u32,
    /// The number of that user's group.
    pub anonymous_gid: u32,
    /// Whether calls must come from a port that only root can bind.
    pub needs_root_port: bool,
    /// Whether GFS keeps removed files for three days.
    pub keeps_removed: bool,
}

impl Default for Exports {
    fn default() -> Exports {
        Exports::parse(USUAL).expect("The usual export is valid.")
    }
}

impl Exports {
    /// Parses an export on each line. `#` begins a comment, and quotes protect a path with spaces.
    ///
    /// # Errors
    /// Quotes the first line that is wrong, and says why.
    pub fn parse(text: &str) -> Result<Exports, String> {
        let mut all: Vec<Export> = Vec::new();
        for line in text.lines().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with('#'))
        {
            let export =
                Export::parse(line).map_err(|why| format!("the export `{line}`: {why}"))?;
            if let Some(Export { path, .. }) = all.iter().find(|it| it.key == export.key) {
                return Err(match *path == export.path {
                    true => format!("{path} is exported twice: list all its clients on one line"),
                    false => format!("{path} and {} have the same hash: rename one", export.path),
                });
            }
            if all.len() == MAX_ENTRIES {
                return Err(format!("a gateway has at most {MAX_ENTRIES} exports"));
            }
            all.push(export);
        }
        if all.is_empty() { Err("there is no export".into()) } else { Ok(Exports(all)) }
    }

    /// Returns the exports in the order of their lines.
    pub fn all(&self) -> &[Export] {
        &self.0
    }

    /// Returns a sentence for each pair of rules that give the same clients different options.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for Export { path, grants, .. } in &self.0 {
            for [first, smallest] in grants.iter().flat_map(|grant| &grant.conflict) {
                warnings.push(format!(
                    "the export {path} gives the clients of both {first} and {smallest} only what \
                     both rules allow: put the narrower rule first, or leave one out"
                ));
            }
        }
        warnings.dedup();
        warnings
    }
}

impl Export {
    /// Returns the options of a client. It gets what both the rule that Linux would choose and the
    /// rule of its smallest network allow.
    ///
    /// # Errors
    /// Says why the client may not use the export.
    pub fn options(&self, client: SocketAddr) -> Result<&Options, &'static str> {
        let host = Network { form: Form::Host, address: bits(client.ip()), prefix: u128::BITS };
        let matching = self.grants.iter().filter(|grant| grant.network.contains(host));
        match matching.max_by_key(|grant| grant.network.prefix) {
            None => Err("the export does not list its address"),
            Some(grant) if grant.options.needs_root_port && client.port() >= FIRST_USER_PORT => {
                Err("its port is above 1023, and the export lacks the option insecure")
            }
            Some(grant) => Ok(&grant.options),
        }
    }

    fn parse(line: &str) -> Result<Export, String> {
        let split = match line.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"'),
            None => line.split_once(char::is_whitespace),
        };
        let (path, clients) = split.unwrap_or((line, ""));
        let encoded = names::encode(path.as_bytes());
        let names = path::split(&encoded).map_err(|refusal| refusal.message)?;
        if path.len() > MAX_PATH || names.last() == Some(&SNAPSHOTS) {
            return Err(format!("name a directory or one snapshot, in at most {MAX_PATH} bytes"));
        }
        let words = clients.split_whitespace().take_while(|word| !word.starts_with('#'));
        let rules = words.map(Rule::parse).collect::<Result<Vec<_>, _>>()?;
        if !(1..=MAX_ENTRIES).contains(&rules.len()) {
            return Err(format!("list 1 to {MAX_ENTRIES} clients, such as 10.0.0.0/8(rw)"));
        }
        let networks = rules.iter().map(|rule| rule.network).chain([Network::IPV4]);
        let grants = networks.filter_map(|network| Grant::of(network, &rules)).collect();
        let path = path::join(&names);
        // This is FNV-1a. Clients keep handles, so it never changes.
        let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        Ok(Export { key: path.bytes().fold(0x811c_9dc5, mix), path, rules, grants })
    }
}

impl Rule {
    fn parse(word: &str) -> Result<Rule, String> {
        let (clients, list) = match word.split_once('(') {
            Some((clients, rest)) => (clients, rest.strip_suffix(')').ok_or("a ) is missing")?),
            None => (word, ""),
        };
        let network = Network::parse(clients).ok_or_else(|| {
            format!("{clients:?} is no client: write an address, ADDRESS/BITS or *, before the (")
        })?;
        let mut options = Options {
            is_writable: false,
            squashes_root: true,
            squashes_all: false,
            anonymous_uid: NOBODY,
            anonymous_gid: NOBODY,
            needs_root_port: true,
            keeps_removed: true,
        };
        list.split_terminator(',').try_for_each(|option| options.set(option))?;
        Ok(Rule { clients: clients.into(), network, options })
    }
}

impl Grant {
    fn of(network: Network, rules: &[Rule]) -> Option<Grant> {
        // Linux takes an address before the first network, and that before `*`.
        let matching = rules.iter().filter(|rule| rule.network.contains(network));
        let first = matching.min_by_key(|rule| rule.network.form)?;
        let covering = rules.iter().filter(|rule| rule.network.is_prefix_of(network));
        let smallest = covering.min_by_key(|rule| Reverse(rule.network.prefix))?;
        let conflict = (first.options != smallest.options)
            .then(|| [first.clients.clone(), smallest.clients.clone()]);
        Some(Grant { network, options: first.options.intersect(smallest.options), conflict })
    }
}

impl Network {
    /// All addresses of IPv4. They have a grant of their own, because `::/0` does not admit them.
    const IPV4: Network = Network {
        form: Form::Subnet,
        address: 0xffff << u32::BITS,
        prefix: u128::BITS - u32::BITS,
    };

    fn parse(text: &str) -> Option<Network> {
        if text == "*" {
            return Some(Network { form: Form::Everybody, address: 0, prefix: 0 });
        }
        let Some((address, prefix)) = text.split_once('/') else {
            let address = bits(text.parse().ok()?);
            return Some(Network { form: Form::Host, address, prefix: u128::BITS });
        };
        let address: IpAddr = address.parse().ok()?;
        let width = if address.is_ipv4() { u32::BITS } else { u128::BITS };
        let prefix = u128::BITS - width.checked_sub(prefix.parse().ok()?)?;
        Some(Network { form: Form::Subnet, address: bits(address), prefix })
    }

    /// Returns whether it has all addresses of another one. No network of IPv6 has one of IPv4.
    fn contains(self, other: Network) -> bool {
        self.form == Form::Everybody
            || (self.is_ipv4() == other.is_ipv4() && self.is_prefix_of(other))
    }

    fn is_prefix_of(self, other: Network) -> bool {
        (self.address ^ other.address).leading_zeros().min(other.prefix) >= self.prefix
    }

    fn is_ipv4(self) -> bool {
        let is_mapped = Ipv6Addr::from(self.address).to_ipv4_mapped().is_some();
        is_mapped && self.prefix >= u128::BITS - u32::BITS
    }
}

impl Options {
    /// Returns the options that allow only what both allow.
    fn intersect(self, other: Options) -> Options {
        // An anonymous user whom only one of them gives to a caller could be a privileged one.
        let mapping =
            |it: Options| (it.squashes_root, it.squashes_all, it.anonymous_uid, it.anonymous_gid);
        let maps_alike = mapping(self) == mapping(other);
        Options {
            is_writable: self.is_writable && other.is_writable,
            squashes_root: self.squashes_root || other.squashes_root,
            squashes_all: self.squashes_all || other.squashes_all,
            anonymous_uid: if maps_alike { self.anonymous_uid } else { NOBODY },
            anonymous_gid: if maps_alike { self.anonymous_gid } else { NOBODY },
            needs_root_port: self.needs_root_port || other.needs_root_port,
            keeps_removed: self.keeps_removed || other.keeps_removed,
        }
    }

    fn set(&mut self, option: &str) -> Result<(), String> {
        let number = |text: &str| text.parse().map_err(|_| format!("{option} needs a number"));
        match option.split_once('=').map_or((option, None), |(name, value)| (name, Some(value))) {
            ("ro" | "rw", None) => self.is_writable = option == "rw",
            ("root_squash" | "no_root_squash", None) => {
                self.squashes_root = option == "root_squash"
            }
            ("all_squash" | "no_all_squash", None) => self.squashes_all = option == "all_squash",
            ("secure" | "insecure", None) => self.needs_root_port = option == "secure",
            ("trash" | "no_trash", None) => self.keeps_removed = option == "trash",
            ("anonuid", Some(value)) => self.anonymous_uid = number(value)?,
            ("anongid", Some(value)) => self.anonymous_gid = number(value)?,
            // It only allows a server to skip a check, and most files of exports have it.
            ("no_subtree_check", None) => {}
            // These always hold.
            ("sync" | "subtree_check", None) | ("sec", Some("sys")) => {}
            _ => return Err(format!("leave {option} out. The options are {OPTIONS}")),
        }
        Ok(())
    }
}

/// Returns an address as one of IPv6.
pub(crate) fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().into(),
        IpAddr::V6(address) => address.into(),
    }
}
