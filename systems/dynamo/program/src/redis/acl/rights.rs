//! What a user may do, and the rules that say so.

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::channels::Space;
use dynamo_types::commands::{error, is, keyword, matches};

use crate::redis::catalog::{self, Entry};
use crate::redis::categories::Category;
use crate::redis::keys::{Need, SortOptions, keys_of};
use crate::redis::table::{Known, quote};

pub const SYNTAX_ERROR: &str = "Syntax error";

const UNKNOWN_NAME: &str = "Unknown command or category name in ACL";

/// The commands, keys and channels of a user. At first there are none.
#[derive(Clone, Default)]
pub struct Rights {
    /// Whether a command is allowed if no rule concerns it.
    allows_others: bool,
    /// The last one that concerns a command counts.
    rules: Vec<(bool, Target)>,
    keys: Vec<(Bytes, Need)>,
    channels: Vec<Bytes>,
}

/// The commands that a rule concerns.
#[derive(Clone)]
enum Target {
    Category(Category),
    /// A subcommand, or a command with all its subcommands.
    Command(&'static Entry),
    /// A command with this first argument.
    FirstArgument(&'static Entry, Bytes),
}

/// What a user lacks for a command.
pub enum Denial {
    Command(&'static Entry),
    Key(Bytes),
    Channel(Bytes),
    /// This option of `SORT` can read any key.
    Sort(&'static str),
}

impl Rights {
    /// Applies a rule of `ACL SETUSER`, or says what is wrong with it.
    pub fn apply(&mut self, rule: &Bytes) -> Result<(), &'static str> {
        if rule.iter().any(|byte| byte.is_ascii_whitespace() || *byte == 0) {
            return Err(SYNTAX_ERROR);
        }
        let words =
            ["allkeys", "resetkeys", "allchannels", "resetchannels", "allcommands", "nocommands"];
        match (keyword(rule, &words), &rule[..]) {
            ("allkeys", _) => self.apply(&"~*".into())?,
            ("allchannels", _) | (_, b"&*") => self.channels = vec!["*".into()],
            ("resetkeys", _) => self.keys.clear(),
            ("resetchannels", _) => self.channels.clear(),
            ("allcommands", _) => self.add_command_rule(true, b"@all")?,
            ("nocommands", _) => self.add_command_rule(false, b"@all")?,
            (_, [b'+', name @ ..]) => self.add_command_rule(true, name)?,
            (_, [b'-', name @ ..]) => self.add_command_rule(false, name)?,
            (_, [b'~' | b'%', ..]) => self.add_keys(rule)?,
            (_, [b'&', ..]) if self.has_all_channels() => {
                return Err("A pattern after &* or allchannels has no effect. Begin with \
                    resetchannels");
            }
            (_, [b'&', pattern @ ..]) => {
                if !self.channels.iter().any(|known| known == pattern) {
                    self.channels.push(rule.slice(1..));
                }
            }
            _ => return Err(SYNTAX_ERROR),
        }
        Ok(())
    }

    /// Returns whether they allow everything.
    pub fn are_complete(&self) -> bool {
        self.allows_others
            && self.rules.is_empty()
            && self.has_all_keys()
            && self.has_all_channels()
    }

    /// Checks a command, given its entry and its meaning.
    pub fn check(
        &self,
        entry: &'static Entry,
        known: Known,
        words: &[Bytes],
    ) -> Result<(), Denial> {
        if self.are_complete() {
            return Ok(());
        }
        let rule = self.rules.iter().rfind(|(_, target)| target.concerns(entry, words));
        if !rule.map_or(self.allows_others, |(is_allowed, _)| *is_allowed) {
            return Err(Denial::Command(entry));
        }
        if entry.command == "dynamo.log" {
            // The log has all keys, users and messages, and earlier rules cannot name this command.
            self.check_words(&["dynamo.snapshot".into()])?;
            self.check_words(&["dynamo.users".into()])?;
            if !self.has_all_channels() {
                return Err(Denial::Channel("*".into()));
            }
        }
        if entry.command == "dynamo.users" {
            // It shows the same hashes, and rules from before it existed cannot name it.
            self.check_words(&["acl".into(), "list".into()])?;
        }
        if !self.has_all_keys() {
            self.check_keys(entry, known, words)?;
        }
        let (space, names) = match entry.command {
            "publish" | "spublish" => (Space::Channel, &words[1..2]),
            "subscribe" | "ssubscribe" => (Space::Channel, &words[1..]),
            "psubscribe" => (Space::Pattern, &words[1..]),
            _ => return Ok(()),
        };
        match names.iter().find(|name| !self.allow_topic(space, name)) {
            Some(name) => Err(Denial::Channel(name.clone())),
            None => Ok(()),
        }
    }

    /// Checks words that may be no valid command. Those pass, and fail when they run.
    pub fn check_words(&self, words: &[Bytes]) -> Result<(), Denial> {
        let Some(entry) = catalog::find(words) else { return Ok(()) };
        match entry.meaning(words, true).or_else(|_| entry.meaning(words, false)) {
            Ok(known) => self.check(entry, known, words),
            Err(_) => Ok(()),
        }
    }

    /// Returns whether they allow a channel. A pattern must be one of theirs, letter by letter.
    pub fn allow_topic(&self, space: Space, name: &[u8]) -> bool {
        let allows = |own: &Bytes| match space {
            Space::Pattern => own == name,
            Space::Channel | Space::Shard => matches(own, name),
        };
        self.has_all_channels() || self.channels.iter().any(allows)
    }

    /// Returns the rules that give these rights to a new user.
    pub fn rules(&self) -> Vec<Bytes> {
        let mut rules = self.key_rules();
        if !self.has_all_channels() {
            rules.push("resetchannels".into());
        }
        rules.extend(self.channel_rules());
        rules.extend(self.command_rules());
        rules
    }

    pub fn key_rules(&self) -> Vec<Bytes> {
        let rule = |(pattern, need): &(Bytes, Need)| match (need.reads, need.writes) {
            (true, false) => join("%R~", pattern),
            (false, true) => join("%W~", pattern),
            _ => join("~", pattern),
        };
        self.keys.iter().map(rule).collect()
    }

    pub fn channel_rules(&self) -> Vec<Bytes> {
        self.channels.iter().map(|pattern| join("&", pattern)).collect()
    }

    pub fn command_rules(&self) -> Vec<Bytes> {
        let sign = |is_allowed: bool| if is_allowed { "+" } else { "-" };
        let rule = |(is_allowed, target): &(bool, Target)| join(sign(*is_allowed), &target.name());
        let first = join(sign(self.allows_others), b"@all");
        [first].into_iter().chain(self.rules.iter().map(rule)).collect()
    }

    fn has_all_keys(&self) -> bool {
        self.keys.iter().any(|(pattern, need)| pattern == "*" && need.reads && need.writes)
    }

    fn has_all_channels(&self) -> bool {
        self.channels.first().is_some_and(|pattern| pattern == "*")
    }

    fn check_keys(&self, entry: &Entry, known: Known, words: &[Bytes]) -> Result<(), Denial> {
        for (key, need) in keys_of(known, words) {
            let covers = |own: &Need| own.reads >= need.reads && own.writes >= need.writes;
            if !self.keys.iter().any(|(pattern, own)| covers(own) && matches(pattern, key)) {
                return Err(Denial::Key(key.clone()));
            }
        }
        let reads_all = || self.keys.iter().any(|(pattern, own)| pattern == "*" && own.reads);
        if entry.command == "dynamo.snapshot" && !reads_all() {
            return Err(Denial::Key("*".into()));
        }
        if matches!(entry.command, "sort" | "sort_ro")
            && let Some(option) = SortOptions::of(words).indirection
            && !reads_all()
        {
            return Err(Denial::Sort(option));
        }
        Ok(())
    }

    fn add_keys(&mut self, rule: &Bytes) -> Result<(), &'static str> {
        let tilde = rule.iter().position(|byte| *byte == b'~').ok_or(SYNTAX_ERROR)?;
        let mut need = match &rule[..tilde].to_ascii_uppercase()[..] {
            b"" | b"%RW" | b"%WR" => Need { reads: true, writes: true },
            b"%R" => Need { reads: true, writes: false },
            b"%W" => Need { reads: false, writes: true },
            _ => return Err(SYNTAX_ERROR),
        };
        let pattern = rule.slice(tilde + 1..);
        let known = self.keys.iter().position(|(own, _)| *own == pattern);
        if self.has_all_keys() && known.is_none() {
            return Err("A pattern after ~* or allkeys has no effect. Begin with resetkeys");
        }
        if let Some(index) = known {
            need.reads |= self.keys[index].1.reads;
            need.writes |= self.keys[index].1.writes;
            self.keys[index].1 = need;
        } else {
            self.keys.push((pattern, need));
        }
        if self.has_all_keys() {
            self.keys.retain(|(pattern, _)| pattern == "*");
        }
        Ok(())
    }

    fn add_command_rule(&mut self, is_allowed: bool, name: &[u8]) -> Result<(), &'static str> {
        if is(name, "@all") {
            self.allows_others = is_allowed;
            self.rules.clear();
            return Ok(());
        }
        let target = Target::parse(is_allowed, name)?;
        self.rules.retain(|(_, earlier)| !target.replaces(earlier));
        if is_allowed != self.allows_others || !self.rules.is_empty() {
            self.rules.push((is_allowed, target));
        }
        Ok(())
    }
}

impl Target {
    fn parse(is_allowed: bool, name: &[u8]) -> Result<Target, &'static str> {
        if let Some(category) = name.strip_prefix(b"@") {
            return Category::find(category).map(Target::Category).ok_or(UNKNOWN_NAME);
        }
        if let Some(entry) = catalog::named(name) {
            return Ok(Target::Command(entry));
        }
        let bar = name.iter().rposition(|byte| *byte == b'|').ok_or(UNKNOWN_NAME)?;
        let entry = catalog::named(&name[..bar]).ok_or(UNKNOWN_NAME)?;
        if !is_allowed || !entry.subcommands().is_empty() {
            return Err(UNKNOWN_NAME);
        }
        if entry.subcommand.is_some() {
            return Err("Allowing first-arg of a subcommand is not supported");
        }
        match &name[bar + 1..] {
            [] => Err(SYNTAX_ERROR),
            argument => Ok(Target::FirstArgument(entry, argument.to_ascii_lowercase().into())),
        }
    }

    fn concerns(&self, entry: &Entry, words: &[Bytes]) -> bool {
        match self {
            Target::Category(category) => entry.categories.contains(*category),
            Target::Command(own) => includes(own, entry),
            Target::FirstArgument(own, argument) => {
                own.id == entry.id
                    && words.get(1).is_some_and(|it| it.eq_ignore_ascii_case(argument))
            }
        }
    }

    fn replaces(&self, earlier: &Target) -> bool {
        match (self, earlier) {
            (Target::Command(own), Target::Command(other) | Target::FirstArgument(other, _)) => {
                includes(own, other)
            }
            _ => self.name() == earlier.name(),
        }
    }

    fn name(&self) -> Bytes {
        match self {
            Target::Category(category) => join("@", category.name().as_bytes()),
            Target::Command(entry) => entry.name.as_str().into(),
            Target::FirstArgument(entry, argument) => join(&format!("{}|", entry.name), argument),
        }
    }
}

impl Denial {
    /// Returns the error for a client.
    pub fn error(&self) -> Reply {
        let lack = match self {
            Denial::Command(entry) => format!("run the '{}' command", entry.name),
            Denial::Key(_) => "access one of the keys used as arguments".into(),
            Denial::Channel(_) => "access one of the channels used as arguments".into(),
            Denial::Sort(option) => {
                let option = option.to_uppercase();
                return error(format!(
                    "{option} option of SORT denied due to insufficient ACL permissions."
                ));
            }
        };
        Reply::Error(format!("NOPERM this user has no permissions to {lack}"))
    }

    /// Returns the kind and the name of what is missing.
    pub fn subject(&self) -> (&'static str, String) {
        match self {
            Denial::Command(entry) => ("command", entry.name.clone()),
            Denial::Key(name) => ("key", quote(name)),
            Denial::Channel(name) => ("channel", quote(name)),
            Denial::Sort(_) => ("key", "*".into()),
        }
    }
}

fn includes(whole: &Entry, part: &Entry) -> bool {
    whole.id == part.id || whole.subcommand.is_none() && whole.command == part.command
}

fn join(prefix: &str, rest: &[u8]) -> Bytes {
    [prefix.as_bytes(), rest].concat().into()
}
