//! An index of all commands and subcommands, by which rights and statistics name them.

use std::collections::HashMap;
use std::sync::LazyLock;

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::{self, arity_error, error, fits_arity, is};
use foldhash::fast::FixedState;

use super::categories::{Categories, Traits};
use super::table::{Known, OWN, look_up, quote, refused_names};

/// No command has a longer name.
const MAX_NAME_BYTES: usize = 32;

/// The subcommands of Redis, also those that a node refuses.
const SUBCOMMANDS: &[(&str, &str)] = &[
    ("acl", "cat deluser dryrun genpass getuser help list load log save setuser users whoami"),
    (
        "client",
        "caching getname getredir help id info kill list no-evict pause reply setinfo setname \
         tracking trackinginfo unblock unpause",
    ),
    ("command", "count docs getkeys getkeysandflags help info list"),
    ("config", "get help resetstat rewrite set"),
    ("function", "delete dump flush help kill list load restore stats"),
    ("latency", "doctor graph help histogram history latest reset"),
    ("memory", "doctor help malloc-stats purge stats usage"),
    ("object", "encoding freq help idletime refcount"),
    ("pubsub", "channels help numpat numsub shardchannels shardnumsub"),
    ("script", "debug exists flush help kill load"),
    ("slowlog", "get help len reset"),
    ("xgroup", "create createconsumer delconsumer destroy help setid"),
    ("xinfo", "consumers groups help stream"),
];

static CATALOG: LazyLock<Catalog> = LazyLock::new(Catalog::new);

/// A command or a subcommand.
pub struct Entry {
    /// Its place among [`all`].
    pub id: usize,
    /// Its name, as in `get` and `client|list`.
    pub name: String,
    /// The two parts of that name. A command has no second one.
    pub command: &'static str,
    pub subcommand: Option<&'static str>,
    pub categories: Categories,
    /// Its meaning in the leaderless and in the consistent mode, if that has it.
    meanings: [Option<Known>; 2],
    arity: i8,
    /// The number of its subcommands, which follow it.
    subcommands: usize,
}

#[derive(Default)]
struct Catalog {
    entries: Vec<Entry>,
    commands: HashMap<&'static [u8], usize, FixedState>,
}

/// Returns all entries.
pub fn all() -> &'static [Entry] {
    &CATALOG.entries
}

/// Returns the entry of the command with this name, in any case.
pub fn command(name: &[u8]) -> Option<&'static Entry> {
    let mut buffer = [0; MAX_NAME_BYTES];
    let lower = buffer.get_mut(..name.len())?;
    lower.copy_from_slice(name);
    lower.make_ascii_lowercase();
    CATALOG.commands.get(&*lower).map(|id| &all()[*id])
}

/// Returns the entry of the subcommand that these words name, or else that of their command.
pub fn find(words: &[Bytes]) -> Option<&'static Entry> {
    let entry = command(words.first()?)?;
    words.get(1).and_then(|word| entry.subcommand(word)).or(Some(entry))
}

/// Returns the entry with a name such as `client|list`.
pub fn named(name: &[u8]) -> Option<&'static Entry> {
    all().iter().find(|entry| is(name, &entry.name))
}

/// Returns the error for a subcommand that is not among `supported`, or has the wrong arguments.
pub fn misuse(command: &str, subcommand: &[u8], supported: &[&str]) -> Reply {
    if let Some(name) = supported.iter().find(|name| is(subcommand, name)) {
        return arity_error(&format!("{command}|{name}"));
    }
    error(format!(
        "unknown subcommand '{}'. {} has {}.",
        quote(subcommand),
        command.to_uppercase(),
        supported.join(", ").to_uppercase()
    ))
}

impl Entry {
    /// Returns the meaning of words that name this entry, as [`look_up`] does.
    pub fn meaning(&self, words: &[Bytes], is_consistent: bool) -> Result<Known, Reply> {
        match self.meaning_in(is_consistent) {
            Some(known) if fits_arity(self.arity, words.len()) => Ok(known),
            _ => look_up(words, is_consistent),
        }
    }

    /// Returns its meaning in a mode, unless that refuses it.
    pub fn meaning_in(&self, is_consistent: bool) -> Option<Known> {
        self.meanings[usize::from(is_consistent)]
    }

    pub fn subcommands(&self) -> &'static [Entry] {
        &all()[self.id + 1..][..self.subcommands]
    }

    pub fn subcommand(&self, word: &[u8]) -> Option<&'static Entry> {
        self.subcommands().iter().find(|entry| entry.subcommand.is_some_and(|it| is(word, it)))
    }
}

impl Catalog {
    fn new() -> Catalog {
        let mut catalog = Catalog::default();
        for (group, it) in commands::all() {
            let traits = Traits { group, access: Some(it.access), blocks: it.timeout.is_some() };
            catalog.add(it.name, it.arity, traits);
        }
        for &(name, arity, group) in OWN {
            catalog.add(name, arity, Traits { group, access: None, blocks: false });
        }
        for name in refused_names() {
            catalog.add(name, -1, Traits { group: "", access: None, blocks: false });
        }
        catalog
    }

    fn add(&mut self, command: &'static str, arity: i8, traits: Traits) {
        assert!(command.len() <= MAX_NAME_BYTES, "The name of a command fits the buffer.");
        if self.commands.contains_key(command.as_bytes()) {
            return;
        }
        self.commands.insert(command.as_bytes(), self.entries.len());
        let example = vec![Bytes::from(command); arity.unsigned_abs().into()];
        let meanings = [false, true].map(|is_consistent| look_up(&example, is_consistent).ok());
        let family = SUBCOMMANDS.iter().filter(|(name, _)| *name == command);
        let family = Vec::from_iter(family.flat_map(|(_, names)| names.split(' ').map(Some)));
        for subcommand in [None].into_iter().chain(family.iter().copied()) {
            let name = subcommand.map_or(command.into(), |it| format!("{command}|{it}"));
            self.entries.push(Entry {
                id: self.entries.len(),
                categories: Categories::of(command, &name, traits),
                name,
                command,
                subcommand,
                meanings,
                arity,
                subcommands: if subcommand.is_none() { family.len() } else { 0 },
            });
        }
    }
}
