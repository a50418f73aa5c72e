//! `synod quorum`: reads and writes that trust no single node.

mod client;
mod node;
mod votes;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{ErrorKind, IsTerminal, Write as _, stdout};
use std::net::ToSocketAddrs;
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use ::node::{Location, Url};
use api::etcd::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest};
use api::etcd::mvccpb::KeyValue;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::{Args, Subcommand, value_parser};
use commands::failure::{Failure, LIVENESS_VIOLATION};
use commands::print::{print_line, print_notice};
use commands::program::runtime;
use serde_json::{Value, json};
use server::open_channel;
use tokio::time::Instant;

use crate::access::ClientTls;
use client::{Client, Finding, Findings};
use node::{Node, Write};
use votes::Answer;

/// The exit code of a write whose outcome is unknown.
const UNKNOWN_OUTCOME: u8 = LIVENESS_VIOLATION;

/// The longest timeout in seconds: half of the time for which the store knows an idempotency key.
const MAX_TIMEOUT: u64 = 30;

/// The client addresses of the four nodes that `up` starts for a Byzantine engine.
const ENDPOINTS: &str = "127.0.0.1:2379,127.0.0.1:2389,127.0.0.1:2399,127.0.0.1:2409";

const HELP: &str = "\
An etcd client believes the node that it asks. This command asks all nodes, and believes a reply
only if f+1 of them send it, so that a correct node is among them. It names the nodes that disagree.

  synod up --order pbft
  synod quorum put greeting hello
  synod quorum get greeting
  synod quorum del --prefix greet
  synod quorum get greeting --endpoints https://db1:2379,https://db2:2379,https://db3:2379

A read is linearizable, and a write takes effect once. Each begins with a read, so the user must be
allowed to read the key. The exit code is 0 if f+1 nodes agree, 2 if the command has failed without
changing anything, and 4 if a write may or may not have taken effect.";

/// The arguments of `synod quorum`.
#[derive(Args)]
#[command(after_help = HELP)]
pub struct Quorum {
    #[command(subcommand)]
    operation: Operation,
}

#[derive(Subcommand)]
enum Operation {
    /// Print keys and their values, each on a line
    Get {
        #[command(flatten)]
        keys: Keys,
        #[command(flatten)]
        flags: Flags,
    },
    /// Write a key
    Put {
        /// The key
        #[arg(id = "name", value_name = "KEY")]
        key: OsString,
        /// Its value
        value: OsString,
        #[command(flatten)]
        flags: Flags,
    },
    /// Delete keys, and print their number
    Del {
        #[command(flatten)]
        keys: Keys,
        #[command(flatten)]
        flags: Flags,
    },
}

#[derive(Args)]
struct Keys {
    /// The key
    #[arg(id = "name", value_name = "KEY")] // `--key` is a file.
    key: OsString,
    /// Use all keys that begin with KEY
    #[arg(long)]
    prefix: bool,
}

#[derive(Args)]
struct Flags {
    /// The client addresses of the nodes, one for each. Take them from a source that you trust, and
    /// not from a node
    #[arg(long, value_name = "ADDRESSES", default_value = ENDPOINTS)]
    endpoints: String,
    /// The number f of nodes that may lie [default: less than a third of the endpoints, at least 1]
    #[arg(long, value_name = "F", value_parser = value_parser!(u16).range(1..))]
    faulty: Option<u16>,
    /// Give up after this many seconds
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u64).range(1..=MAX_TIMEOUT))]
    timeout: u64,
    #[command(flatten)]
    tls: ClientTls,
    /// Log in as this user, at every node
    #[arg(long, value_name = "NAME:PASSWORD", env = "ETCDCTL_USER", hide_env_values = true,
        value_parser = crate::serve::user)]
    user: Option<(String, String)>,
    /// Print one line of JSON, with keys and values in Base64
    #[arg(long)]
    json: bool,
}

impl Quorum {
    /// Performs the operation, and prints its result and the nodes that disagree.
    pub fn run(self) -> Result<(), Failure> {
        runtime()?.block_on(self.perform())
    }

    async fn perform(&self) -> Result<(), Failure> {
        let (Operation::Get { flags, .. }
        | Operation::Put { flags, .. }
        | Operation::Del { flags, .. }) = &self.operation;
        let mut client = flags.client()?;
        let result = match &self.operation {
            Operation::Get { keys, .. } => {
                let [key, range_end] = keys.range().map(Into::into);
                client.read(RangeRequest { key, range_end, ..<_>::default() }).await
            }
            Operation::Put { key, value, .. } => {
                let [key, value] = [key, value].map(|text| text.as_bytes().to_vec().into());
                client.write(Write::Put(PutRequest { key, value, ..<_>::default() })).await
            }
            Operation::Del { keys, .. } => {
                let [key, range_end] = keys.range().map(Into::into);
                let delete = DeleteRangeRequest { key, range_end, prev_kv: false };
                client.write(Write::Delete(delete)).await
            }
        };
        if !flags.json {
            print_findings(&client.findings);
        }
        match result {
            Ok(answer) if flags.json => print_line(self.to_json(&answer, &client.findings)),
            Ok(answer) => self.print(&answer)?,
            Err(why) if client.may_have_written() => return Err(unknown(&why, flags.json)),
            Err(why) if matches!(self.operation, Operation::Get { .. }) => {
                return Err(Failure::new(why));
            }
            Err(why) => return Err(Failure::new(format!("nothing was written: {why}"))),
        }
        Ok(())
    }

    /// Prints what `etcdctl` prints.
    fn print(&self, answer: &Answer) -> Result<(), Failure> {
        match self.operation {
            Operation::Put { .. } => print_line("OK"),
            Operation::Del { .. } => print_line(answer.count),
            Operation::Get { .. } => {
                let mut lines = answer.pairs.iter().flat_map(|pair| [&pair.key, &pair.value]);
                return lines.try_for_each(|line| print_bytes(line));
            }
        }
        Ok(())
    }

    fn to_json(&self, answer: &Answer, findings: &Findings) -> Value {
        let pair = |pair: &KeyValue| {
            let KeyValue { key, value, create_revision, mod_revision, version, lease } = pair;
            json!({
                "key": BASE64_STANDARD.encode(key), "value": BASE64_STANDARD.encode(value),
                "create_revision": create_revision, "mod_revision": mod_revision,
                "version": version, "lease": lease,
            })
        };
        let mut line = json!(findings);
        line["revision"] = answer.revision.into();
        match self.operation {
            Operation::Get { .. } => line["kvs"] = answer.pairs.iter().map(pair).collect(),
            Operation::Del { .. } => line["deleted"] = answer.count.into(),
            Operation::Put { .. } => {}
        }
        line
    }
}

impl Keys {
    /// Returns the key and the end of the range, as etcd's API expects them. A zero byte as the end
    /// means that there is none.
    fn range(&self) -> [Vec<u8>; 2] {
        let key = self.key.as_bytes().to_vec();
        let end = match key.iter().rposition(|byte| *byte < u8::MAX) {
            _ if !self.prefix => Vec::new(),
            Some(last) => [&key[..last], &[key[last] + 1]].concat(),
            None => vec![0],
        };
        [if self.prefix && key.is_empty() { vec![0] } else { key }, end]
    }
}

impl Flags {
    fn client(&self) -> Result<Client, Failure> {
        let urls = Url::parse_list(&self.endpoints).map_err(Failure::new)?;
        check_distinct(&urls)?;
        let faulty = self.faulty.map_or(((urls.len() - 1) / 3).max(1), usize::from);
        if urls.len() <= 2 * faulty {
            return Err(Failure::new(format!(
                "with f = {faulty}, at least {} endpoints are needed, so that f+1 of them are \
                 correct: name all nodes with --endpoints",
                2 * faulty + 1
            )));
        }
        let (tls, timeout) = (self.tls.load()?, Duration::from_secs(self.timeout));
        let node = |url: &Url| {
            let channel = open_channel(&tls, &url.to_string(), timeout);
            let channel = channel.map_err(|error| Failure::new(error.to_string()))?;
            Ok(Node::new(url.to_string(), channel, self.user.clone()))
        };
        let nodes = urls.iter().map(node).collect::<Result<_, Failure>>()?;
        Ok(Client { nodes, faulty, deadline: Instant::now() + timeout, findings: <_>::default() })
    }
}

/// Refuses URLs that lead to the same socket. A liar could claim another member id at each.
fn check_distinct(urls: &[Url]) -> Result<(), Failure> {
    let mut known = BTreeMap::new();
    for (index, url) in urls.iter().enumerate() {
        let mut places = vec![url.with_tls(false).to_string()];
        match &url.location {
            Location::Port(address) => {
                let sockets = address.to_string().to_socket_addrs().into_iter().flatten();
                places
                    .extend(sockets.map(|it| format!("{} {}", it.ip().to_canonical(), it.port())));
            }
            Location::Socket(path) => {
                places.extend(std::fs::canonicalize(path).map(|path| path.display().to_string()));
            }
        }
        for place in places {
            let first = *known.entry(place).or_insert(index);
            if first != index {
                let text = format!("{} and {url} are the same node: name it once", urls[first]);
                return Err(Failure::new(text));
            }
        }
    }
    Ok(())
}

fn print_findings(Findings { disagreed, silent, duplicates }: &Findings) {
    for Finding { endpoint, reply } in disagreed {
        print_notice(format_args!("{endpoint} disagrees with the others: {reply}"));
    }
    for Finding { endpoint, reply } in silent {
        print_notice(format_args!("{endpoint}: {reply}"));
    }
    for [first, second] in duplicates {
        print_notice(format_args!("{first} and {second} claim to be the same member"));
    }
}

/// Prints a line: with escapes on a terminal, and unchanged elsewhere.
fn print_bytes(line: &[u8]) -> Result<(), Failure> {
    if stdout().is_terminal() {
        print_line(String::from_utf8_lossy(line));
        return Ok(());
    }
    match stdout().write_all(&[line, b"\n"].concat()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(Failure::new(format!("cannot write to standard output: {error}")))
        }
        _ => Ok(()),
    }
}

/// Prints the error of a write that may have taken effect, and returns its exit code.
fn unknown(why: &str, as_json: bool) -> Failure {
    let text = format!("the write may or may not have taken effect: {why}");
    match as_json {
        true => print_line(json!({ "error": text, "outcome": "unknown" })),
        false => print_notice(text),
    }
    Failure::verdict(UNKNOWN_OUTCOME)
}
