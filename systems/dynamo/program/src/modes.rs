//! What `up` and the console say about the two modes.

/// Two lines: which mode runs and what it suits, and the same for the other one.
pub type Advice = [&'static str; 2];

pub const LEADERLESS: Advice = [
    "Leaderless mode: writable during a partition. It suits caches and counters.",
    "Locks, queues, ids and transactions need a consistent cluster, which is the default.",
];

pub const CONSISTENT: Advice = [
    "Consistent mode: every command is atomic. It suits locks, queues, ids and transactions.",
    "It needs a majority of its nodes. A cluster that is founded with --leaderless does not.",
];

/// Returns the commands that `up` suggests for a port, and the advice as comments of a shell.
pub fn hints(port: u16, advice: Advice) -> Vec<String> {
    let commands = ["set greeting hello", "get greeting"];
    let commands = commands.map(|command| format!("redis-cli -p {port} {command}"));
    [commands, advice.map(|line| format!("# {line}"))].concat()
}

/// Returns the advice for a page.
pub fn paragraph([own, other]: Advice) -> String {
    format!("<p>{own}<br>{other}</p>")
}
