//! `members`: lists the members of a cluster, or removes one.

use clap::Args;
use model::NodeId;
use node::Address;
use replica::joiner::MemberCall;
use serde_json::json;

use super::addresses::{PEERS, address, loopback, peer_url};
use super::definition::{System, engine};
use super::join::PeerClient;
use super::peer_tls::PeerTls;
use crate::failure::Failure;
use crate::print::print_line;

/// The arguments of `members`.
#[derive(Args)]
#[command(
    after_help = "A node adds itself with `synod serve --join`. To replace a node, remove it \
    first, and then let an empty one join. Both need a majority of the members. If the nodes use \
    TLS, this command needs the same flags."
)]
pub struct Members {
    /// The peer address of any member. Without it, the usual one on 127.0.0.1
    #[arg(value_parser = address)]
    address: Option<Address>,
    /// Remove this member for good, such as n3. It stops if it is running
    #[arg(long, value_name = "MEMBER", value_parser = member)]
    remove: Option<NodeId>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    tls: PeerTls,
}

impl Members {
    /// Makes the change, if there is one, and prints the members after it.
    pub fn run<S: System>(self) -> Result<(), Failure> {
        let address = self.address.unwrap_or_else(|| loopback(S::PORT + PEERS).into());
        let tls = self.tls.of_operator()?;
        let call = self.remove.map_or(MemberCall::List, MemberCall::Remove);
        let contact = peer_url(&address, tls.is_some());
        let listing = PeerClient { engine: engine::<S>(), tls }
            .call(&contact, &call)
            .map_err(|why| Failure::new(format!("{address} cannot {call}: {why}")))?;
        if self.json {
            let members = listing.members.iter().map(|(number, it)| {
                json!({ "number": number, "clients": it.clients, "peers": it.peers })
            });
            let (cluster, members) = (format!("{:016x}", listing.cluster), Vec::from_iter(members));
            print_line(json!({ "cluster": cluster, "removed": self.remove, "members": members }));
            return Ok(());
        }
        self.remove.iter().for_each(|member| print_line(format_args!("{member} is removed.")));
        for (number, member) in &listing.members {
            let (clients, peers) = (member.clients.join(","), member.peers.join(","));
            print_line(match clients.is_empty() {
                true => format!("{number}  has not started  peers {peers}"),
                false => format!("{number}  clients {clients}  peers {peers}"),
            });
        }
        Ok(())
    }
}

fn member(text: &str) -> Result<NodeId, &'static str> {
    let number = text.strip_prefix('n').unwrap_or(text).parse();
    number.map(NodeId).map_err(|_| "expected the number of a member, such as n3")
}
