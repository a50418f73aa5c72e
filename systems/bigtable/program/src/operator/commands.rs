//! `tablets`, `split`, `move` and `compact`.

use std::collections::BTreeSet;

use bytes::Bytes;
use clap::Args;
use commands::cluster::top::bytes;
use commands::failure::Failure;
use commands::print::{print_json, print_line};
use commands::report::Format;
use commands::service::endpoints::first_reachable;
use commands::system::Operator;
use model::NodeId;
use node::Address;
use serde_json::json;
use table::{Column, Table};

use super::{ORDER, Order, Summary, find_table, rows, table_id};
use crate::flags::Bigtable;

// The server that a command asks.
#[derive(Args)]
struct Target {
    /// The peer addresses of some servers [default: the usual one on 127.0.0.1]
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    endpoints: Vec<Address>,
    #[command(flatten)]
    operator: Operator,
}

/// The arguments of `tablets`.
#[derive(Args)]
pub struct Tablets {
    /// The ID or the whole name of a table [default: all tables]
    table: Option<String>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

/// The arguments of `split`.
#[derive(Args)]
pub struct Split {
    /// The ID or the whole name of the table
    table: String,
    /// The first row of the second tablet. \xHH stands for any byte
    #[arg(value_parser = rows::parse)]
    row: Bytes,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    format: Format,
}

/// The arguments of `move`.
#[derive(Args)]
pub struct Move {
    /// The ID or the whole name of the table
    table: String,
    /// Any row of the tablet. \xHH stands for any byte
    #[arg(value_parser = rows::parse)]
    row: Bytes,
    /// The number of the server, such as n2. The master may move the tablet again, for balance
    #[arg(long, value_name = "SERVER", value_parser = server)]
    to: NodeId,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    format: Format,
}

/// The arguments of `compact`.
#[derive(Args)]
pub struct Compact {
    /// The ID or the whole name of the table
    table: String,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    format: Format,
}

impl Target {
    fn ask(&self, verb: &str, order: &Order) -> Result<Vec<Summary>, Failure> {
        let address = first_reachable(&self.endpoints, Address::to_string).cloned();
        let contact = self.operator.contact::<Bigtable>(address)?;
        let question =
            postcard::serialize_with_flavor(order, vec![ORDER]).expect("It has an encoding.");
        let hint = "--endpoints takes the peer port of a running server. If the servers \
            have TLS there, this command needs their --peer flags";
        let answer = contact.ask(&question).map_err(|why| format!("{why}. {hint}"));
        let decoded = answer.and_then(|answer| {
            postcard::from_bytes(&answer).unwrap_or_else(|_| Err("its answer is invalid".into()))
        });
        decoded.map_err(|why| Failure::new(format!("{} cannot {verb}: {why}", contact.address)))
    }

    fn begin(&self, verb: &str, noun: &str, order: &Order, format: Format) -> Result<(), Failure> {
        self.ask(verb, order)?;
        let text = format!("The {noun} has begun. `synod-bigtable tablets` shows the result.");
        format.print(json!({ "begun": noun }), text);
        Ok(())
    }
}

impl Tablets {
    pub fn run(self) -> Result<(), Failure> {
        let mut all = Vec::new();
        let ended = loop {
            let order = Order::Tablets { table: self.table.clone(), from: all.len() };
            match self.target.ask("list the tablets", &order) {
                Ok(page) if !page.is_empty() => all.extend(page),
                ended => break ended.map(drop),
            }
        };
        if self.json {
            let line = |it: &Summary| {
                json!({
                    "table": it.table, "start": it.start.escape_ascii().to_string(),
                    "server": it.server, "state": it.state, "files": it.files,
                    "file_bytes": it.file_bytes, "memtable_bytes": it.memtable_bytes,
                    "load": it.load,
                })
            };
            ended?;
            return print_json(&json!({ "tablets": Vec::from_iter(all.iter().map(line)) }));
        }
        if !all.is_empty() {
            print_line(describe(&all).trim_end());
        }
        ended
    }
}

impl Split {
    pub fn run(self) -> Result<(), Failure> {
        if self.row.is_empty() {
            return Err(Failure::new("no row precedes the empty key, so nothing splits there"));
        }
        let Split { table, row, target, format } = self;
        target.begin("split", "split", &Order::Split { table, row }, format)
    }
}

impl Move {
    pub fn run(self) -> Result<(), Failure> {
        let Move { table, row, to, target, format } = self;
        target.begin("move the tablet", "move", &Order::Move { table, row, to }, format)
    }
}

impl Compact {
    pub fn run(self) -> Result<(), Failure> {
        let Compact { table, target, format } = self;
        target.begin("compact", "compaction", &Order::Compact { table }, format)
    }
}

fn describe(tablets: &[Summary]) -> String {
    let mut table = Table::new([
        Column::left("table", 0),
        Column::left("first row", 0),
        Column::left("server", 0),
        Column::right("files", 0),
        Column::right("in files", 0),
        Column::right("in memory", 0),
        Column::right("requests/s", 0),
        Column::left("state", 0),
    ]);
    let names = BTreeSet::from_iter(tablets.iter().map(|it| &*it.table));
    // A table is shown as the commands take it: by its ID, unless that is ambiguous.
    let ambiguous = BTreeSet::from_iter(
        names.iter().filter(|name| find_table(names.iter().copied(), table_id(name)).is_err()),
    );
    for it in tablets {
        let server = it.server.map(|server| server.to_string()).unwrap_or_default();
        let (stored, held) = (bytes(it.file_bytes), bytes(it.memtable_bytes));
        let id = if ambiguous.contains(&&*it.table) { &it.table } else { table_id(&it.table) };
        let start = it.start.escape_ascii();
        table.push([&id, &start, &server, &it.files, &stored, &held, &it.load, &it.state]);
    }
    table.to_string()
}

fn server(text: &str) -> Result<NodeId, &'static str> {
    let number = text.strip_prefix('n').and_then(|number| number.parse().ok());
    number.map(NodeId).ok_or("expected a number that `members` prints, such as n2")
}
