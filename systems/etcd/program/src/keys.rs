//! `synod keys`: creates the keys of a cluster whose order tolerates Byzantine nodes.

use std::path::PathBuf;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use commands::failure::Failure;
use commands::name::command;
use commands::report::Format;
use model::NodeId;
use node::log::quoted;
use serde_json::json;
use server::{NodeKeys, Scheme};

const EXAMPLES: &str = "\
Each file has the secrets of one node, and the public keys of all. Copy each to the machine of its
node and to a safe place, and delete it here: two of four files are enough to break the cluster.

  synod keys --nodes 4 --out keys
  synod serve --order pbft --keys keys/n0.keys --name a --initial-cluster a=...,b=...,c=...,d=...

`synod up` creates the keys of its own nodes.";

/// The arguments of `synod keys`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Keys {
    /// The number of nodes, which never changes. 3f + 1 nodes tolerate f that lie
    #[arg(long, default_value_t = 4)]
    nodes: u16,
    /// The signatures of a quorum: a list with ed25519, which is faster for a few nodes, or a
    /// single one with bls
    #[arg(long, default_value_t, value_parser = scheme())]
    scheme: Scheme,
    /// The directory for the files n0.keys, n1.keys and so on; created if it does not exist
    #[arg(long, value_name = "DIR", default_value = "synod-keys")]
    out: PathBuf,
    #[command(flatten)]
    format: Format,
}

impl Keys {
    /// Writes the files, and prints what to do with them.
    pub fn run(self) -> Result<(), Failure> {
        let Keys { nodes, scheme, out, format } = self;
        let set = server::create_keys(&out, nodes, scheme);
        let set = set.map_err(|error| Failure::new(error.to_string()))?;
        let [first, last] = [0, nodes - 1].map(|it| quoted(&NodeKeys::file_in(&out, NodeId(it))));
        let text = format!(
            "Created the set of keys {set} for {nodes} nodes, with {scheme}: {first} to {last}.\n\
             Give each node only its own file:  {} --order pbft --keys {first} ...\n\
             Founders with names are numbered in the order of their names.",
            command("serve")
        );
        let directory = out.to_string_lossy();
        format
            .print(json!({ "set": set.to_string(), "nodes": nodes, "directory": directory }), text);
        Ok(())
    }
}

/// Parses the name of a scheme.
pub fn scheme() -> impl TypedValueParser<Value = Scheme> {
    PossibleValuesParser::new(Scheme::NAMES).try_map(|name| name.parse())
}
