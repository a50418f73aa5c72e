//! `members`: lists the members of a cluster, removes one, or promotes one.

use std::thread;
use std::time::{Duration, Instant};

use clap::Args;
use model::NodeId;
use node::Address;
use replica::Member;
use replica::joiner::{Listing, MemberCall};
use replica::workers::Registration;
use serde_json::json;

use super::addresses::address;
use super::definition::{Replication, System};
use super::join::remove_member;
use super::operator::{Contact, Operator};
use super::tolerance::{self, Quorum};
use super::workers::list_workers;
use crate::failure::Failure;
use crate::print::{print_line, print_notice};

/// The beginning of the error with which a system asks for a removal to be repeated, because the
/// member has not handed all its data over yet.
pub const STILL_DRAINING: &str = "it is being drained";

/// The time between two looks at a member that leaves, and between two notices about it.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const NOTICE_INTERVAL: Duration = Duration::from_secs(5);

/// The time for which a wait goes on while no member answers: several elections and call timeouts.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(30);

/// The arguments of `members`.
#[derive(Args)]
#[command(
    after_help = "A node adds itself with `synod serve --join`. To replace a node, remove it \
    first, and then let an empty one join. In a system with a leader, both need a majority. If \
    the nodes use TLS or a peer token, this command needs the same flags."
)]
pub struct Members {
    /// The peer address of any member [default: the usual one on 127.0.0.1]
    #[arg(value_parser = address)]
    address: Option<Address>,
    /// The peer addresses of several members. The first one that answers is used
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', value_parser = address,
        conflicts_with = "address")]
    endpoints: Vec<Address>,
    /// Remove this member for good: by its number, such as n3, or by its name. It stops if it is
    /// running
    #[arg(long, value_name = "MEMBER")]
    remove: Option<String>,
    /// Return only when that member has handed its data over, and has stopped
    #[arg(long, requires = "remove")]
    wait: bool,
    /// Remove that member although the failure of one more would then stop the cluster
    #[arg(long, requires = "remove")]
    accept_no_fault_tolerance: bool,
    /// Give this learner a vote
    #[arg(long, value_name = "MEMBER", conflicts_with = "remove")]
    promote: Option<String>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    operator: Operator,
}

impl Members {
    /// Makes the change, if there is one, and prints the members after it.
    pub fn run<S: System>(self) -> Result<(), Failure> {
        let (contact, listing) = self.first_to_answer(Operator::contact::<S>)?;
        // The second mode of a system without a leader has one.
        let Contact { client, url, .. } = &contact;
        let is_second_mode =
            || client.protocol_at(url).is_some_and(|it| it != client.engine.protocol);
        let quorum = match S::Replication::NEEDS_LEADER || is_second_mode() {
            true => Quorum::Majority,
            false => Quorum::AtLeast(S::Replication::FEWEST_MEMBERS),
        };
        self.run_at(contact, listing, S::WORKER_ROLE, quorum)
    }

    fn run_at(
        self,
        contact: Contact,
        mut listing: Listing,
        worker_role: Option<&str>,
        quorum: Quorum,
    ) -> Result<(), Failure> {
        let mut workers = Vec::new();
        if worker_role.is_some() {
            let fail =
                |why| Failure::new(format!("{} cannot list workers: {why}", contact.address));
            workers = list_workers(&contact.client, &contact.url).map_err(fail)?;
        }
        let mut all = listing.clone();
        all.members.extend(workers.iter().map(|(number, it)| (*number, it.member.clone())));
        let removed = self.remove.as_ref().map(|it| find(it, &all)).transpose()?;
        let promoted = self.promote.as_ref().map(|it| find(it, &listing)).transpose()?;
        if let Some(member) = removed
            && !self.accept_no_fault_tolerance
        {
            tolerance::check_removal(&contact, &listing, member, quorum)?;
        }
        // A change goes to one member only: without an answer, it may still take effect.
        if let Some(change) = removed.map(MemberCall::Remove).or(promoted.map(MemberCall::Promote))
        {
            let after = self.change(&contact, &change, quorum == Quorum::Majority)?;
            listing = match removed {
                Some(member) if self.wait => wait_until_gone(&contact, member, &all)?,
                _ => after,
            };
            workers.retain(|(number, _)| Some(*number) != removed);
        }
        if self.json {
            let members = listing.members.iter().map(|(number, it)| {
                json!({
                    "number": number, "name": it.name, "clients": it.clients, "peers": it.peers,
                    "learner": it.is_learner,
                })
            });
            let (cluster, members) = (format!("{:016x}", listing.cluster), Vec::from_iter(members));
            let mut all = json!({ "cluster": cluster, "removed": removed, "members": members });
            if worker_role.is_some() {
                all["workers"] = workers.iter().map(describe_worker).collect();
            }
            print_line(all);
            return Ok(());
        }
        match removed.map(|member| (member, listing.members.contains_key(&member))) {
            Some((member, true)) => {
                print_line(format!("{member} hands its data over, and then stops."))
            }
            Some((member, false)) => print_line(format!("{member} is removed.")),
            None => {}
        }
        listing.members.iter().for_each(|(number, member)| print_line(line(*number, member)));
        for (number, Registration { member, is_expired, .. }) in &workers {
            let lease = if *is_expired { ", lease expired" } else { "" };
            let role = worker_role.unwrap_or_default();
            print_line(format!("{}  {role}{lease}", line(*number, member)));
        }
        Ok(())
    }

    /// Returns the first of the named members that lists the members.
    fn first_to_answer(
        &self,
        contact_at: fn(&Operator, Option<Address>) -> Result<Contact, Failure>,
    ) -> Result<(Contact, Listing), Failure> {
        let mut addresses = Vec::from_iter(self.endpoints.iter().cloned().map(Some));
        if addresses.is_empty() {
            addresses.push(self.address.clone());
        }
        let mut failures = Vec::new();
        for address in addresses {
            let contact = contact_at(&self.operator, address)?;
            match contact.client.call(&contact.url, &MemberCall::List) {
                Ok(listing) => return Ok((contact, listing)),
                Err(why) => {
                    failures.push(format!("{} cannot list members: {why}", contact.address))
                }
            }
        }
        let hint = "Name the peer port of a running member, not its client port";
        Err(Failure::new(format!("{}. {hint}", failures.join("; "))))
    }

    fn change(
        &self,
        contact: &Contact,
        call: &MemberCall,
        has_leader: bool,
    ) -> Result<Listing, Failure> {
        let Contact { address, url, client } = contact;
        loop {
            let result = match *call {
                MemberCall::Remove(it) if has_leader => remove_member(client, url, it),
                _ => client.call(url, call),
            };
            match result {
                Ok(listing) => return Ok(listing),
                // The node has waited for some seconds itself.
                Err(why) if self.wait && why.starts_with(STILL_DRAINING) => {
                    let progress = why.split(". ").next().unwrap_or_default();
                    print_notice(format_args!("Waiting: {progress}."));
                }
                Err(why) => return Err(Failure::new(format!("{address} cannot {call}: {why}"))),
            }
        }
    }
}

/// Returns the members once this one is not among them, and does not run. The contact may be that
/// member, so the others of the listing `before` its removal are asked too.
fn wait_until_gone(
    contact: &Contact,
    member: NodeId,
    before: &Listing,
) -> Result<Listing, Failure> {
    let Contact { url, client, .. } = contact;
    let urls = [url].into_iter().chain(before.members.values().flat_map(|it| &it.peers));
    let runs = |it: &Member| client.progress_of(before.cluster, member, it).is_some();
    let mut answered_at = Instant::now();
    let mut noticed_at = Instant::now();
    while answered_at.elapsed() < OUTAGE_TIMEOUT {
        if let Some(now) = urls.clone().find_map(|url| client.call(url, &MemberCall::List).ok()) {
            if !now.members.contains_key(&member) && !before.members.get(&member).is_some_and(runs)
            {
                return Ok(now);
            }
            answered_at = Instant::now();
        }
        if noticed_at.elapsed() >= NOTICE_INTERVAL {
            print_notice(format_args!("Waiting until {member} has handed its data over."));
            // A new master of Bigtable has forgotten the drain. No other member gets the number.
            _ = client.call(url, &MemberCall::Remove(member));
            noticed_at = Instant::now();
        }
        thread::park_timeout(POLL_INTERVAL);
    }
    Err(Failure::new(format!("the removal of {member} has begun, but no member answers any more")))
}

/// Returns the member with this number, such as `n3`, or with this name. A bare number is neither:
/// other products count their servers differently, and the wrong one would be removed.
fn find(text: &str, listing: &Listing) -> Result<NodeId, Failure> {
    if let Some(number) = text.strip_prefix('n').and_then(|number| number.parse().ok()) {
        return Ok(NodeId(number));
    }
    let members = listing.members.iter();
    match Vec::from_iter(members.clone().filter(|(_, it)| !text.is_empty() && it.name == text))[..]
    {
        [(number, _)] => Ok(*number),
        _ => {
            let known = members.map(|(number, it)| format!("{number} ({})", it.name));
            let known = Vec::from_iter(known).join(", ");
            Err(Failure::new(format!("{text:?} does not name one member: choose among {known}")))
        }
    }
}

fn describe_worker((number, registration): &(NodeId, Registration)) -> serde_json::Value {
    let Member { name, clients, peers, .. } = &registration.member;
    json!({
        "number": number, "name": name, "clients": clients, "peers": peers,
        "expired": registration.is_expired,
    })
}

fn line(number: NodeId, member: &Member) -> String {
    let (clients, peers) = (member.clients.join(","), member.peers.join(","));
    if clients.is_empty() {
        return format!("{number}  has not started  peers {peers}");
    }
    let name =
        if clients.ends_with(&member.name) { "".into() } else { format!("{}  ", member.name) };
    let role = if member.is_learner { "  learner" } else { "" };
    format!("{number}  {name}clients {clients}  peers {peers}{role}")
}
