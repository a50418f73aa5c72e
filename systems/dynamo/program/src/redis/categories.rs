//! The categories of commands, by which `ACL` grants rights.

use dynamo_types::commands::{Access, is};

/// Their names, in the order of their bits.
pub const NAMES: [&str; 21] = [
    "keyspace",
    "read",
    "write",
    "set",
    "sortedset",
    "list",
    "hash",
    "string",
    "bitmap",
    "hyperloglog",
    "geo",
    "stream",
    "pubsub",
    "admin",
    "fast",
    "slow",
    "blocking",
    "dangerous",
    "connection",
    "transaction",
    "scripting",
];

/// The commands that take constant or logarithmic time. All others are slow.
const FAST: &str = "append auth bitfield_ro bzpopmax bzpopmin dbsize decr decrby discard echo \
    exists expire expireat expiretime get getbit getdel getex getset hdel hello hexists hget \
    hincrby hincrbyfloat hlen hmget hmset hset hsetnx hstrlen incr incrby incrbyfloat lastsave \
    llen lpop lpush lpushx mget move multi persist pexpire pexpireat pexpiretime pfadd ping pttl \
    publish quit renamenx reset role rpop rpush rpushx sadd scard select setnx sismember \
    smismember smove spop spublish srem strlen swapdb time touch ttl type unlink unwatch watch \
    xack xadd xautoclaim xclaim xdel xlen xsetid zadd zcard zcount zincrby zlexcount zmscore \
    zpopmax zpopmin zrank zrem zrevrank zscore \
    hexpire hexpireat hexpiretime hgetdel hgetex hpersist hpexpire hpexpireat hpexpiretime hpttl \
    hsetex httl";

/// The commands for operators. A name without a bar stands for all its subcommands.
const ADMIN: &str = "acl|deluser acl|dryrun acl|getuser acl|list acl|load acl|log acl|save \
    acl|setuser acl|users bgrewriteaof bgsave client|kill client|list client|no-evict client|pause \
    client|unblock client|unpause config debug lastsave latency monitor pfdebug pfselftest role \
    replconf save shutdown slowlog sync \
    dynamo.follow dynamo.log dynamo.snapshot dynamo.users";

/// The further categories of commands, where their groups and their access do not tell them.
const FURTHER: &[(&str, &str)] = &[
    ("fast", FAST),
    ("admin", ADMIN),
    ("dangerous", ADMIN),
    ("dangerous", "flushall flushdb info keys restore sort sort_ro swapdb dynamo.extend"),
    ("keyspace", "dbsize flushall flushdb swapdb"),
    ("read", "dbsize keys randomkey scan dynamo.get"),
    ("write", "flushall flushdb swapdb dynamo.put"),
    ("write", "function|delete function|flush function|load function|restore"),
    ("connection", "command wait"),
    ("set", "sort sort_ro"),
    ("sortedset", "sort sort_ro"),
    ("list", "sort sort_ro"),
];

/// A set of categories.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub struct Categories(u32);

/// One category.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Category(usize);

/// What the tables of commands say about one.
#[derive(Clone, Copy)]
pub struct Traits {
    /// Its group in Redis' manual.
    pub group: &'static str,
    pub access: Option<Access>,
    pub blocks: bool,
}

impl Category {
    pub fn find(name: &[u8]) -> Option<Category> {
        NAMES.iter().position(|it| is(name, it)).map(Category)
    }

    pub fn name(self) -> &'static str {
        NAMES[self.0]
    }
}

impl Categories {
    /// Returns those of a command, given its name and the name with its subcommand.
    pub fn of(command: &str, full_name: &str, traits: Traits) -> Categories {
        let mut all = Categories::default();
        all.add(match (traits.group, command) {
            (_, "sort" | "sort_ro" | "wait") => "",
            ("generic", _) => "keyspace",
            ("sorted-set", _) => "sortedset",
            ("transactions", _) => "transaction",
            (group, _) => group,
        });
        match traits.access {
            Some(Access::Read) => all.add("read"),
            Some(Access::Write | Access::Grow) => all.add("write"),
            None => {}
        }
        if traits.blocks {
            all.add("blocking");
        }
        for (category, names) in FURTHER {
            if names.split(' ').any(|name| name == command || name == full_name) {
                all.add(category);
            }
        }
        if !all.iter().any(|it| it.name() == "fast") {
            all.add("slow");
        }
        all
    }

    pub fn contains(self, category: Category) -> bool {
        self.0 >> category.0 & 1 == 1
    }

    pub fn iter(self) -> impl Iterator<Item = Category> {
        (0..NAMES.len()).map(Category).filter(move |it| self.contains(*it))
    }

    /// Adds the category with a name, if there is one.
    fn add(&mut self, name: &str) {
        if let Some(Category(bit)) = Category::find(name.as_bytes()) {
            self.0 |= 1 << bit;
        }
    }
}
