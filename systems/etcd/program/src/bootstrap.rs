//! How a node with a name finds its place in a cluster: in its data folder, or else by etcd's flags
//! for a first start.

use std::path::Path;
use std::slice;

use clap::{Args, ValueEnum};
use commands::failure::Failure;
use model::NodeId;
use node::Address;
use replica::joiner::{Intent, Place};
use server::Config;

use crate::discovery::Discovery;
use crate::founders::{Founders, NodeList};
use crate::named::{self, Named};

/// The flags of a first start, beside those of the [`Founders`].
#[derive(Args)]
pub struct Bootstrap {
    /// Whether this node founds a cluster, or joins one after `etcdctl member add`. A node with
    /// data ignores it
    #[arg(long, value_name = "STATE", env = "ETCD_INITIAL_CLUSTER_STATE", default_value = "new")]
    initial_cluster_state: ClusterState,
    #[command(flatten)]
    discovery: Discovery,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ClusterState {
    New,
    Existing,
}

impl Bootstrap {
    /// Returns how a node that starts is to find its place. Peers reach it at `own`.
    pub fn intent(&self, named: &Named, own: &Address, config: &Config) -> Result<Intent, Failure> {
        let founders = &named.founders;
        // A node with data reads neither its flags for a first start nor DNS.
        if server::has_data(&config.data) {
            return place_in_folder(founders, own, config).map(Intent::Given);
        }
        self.check_sources(founders)?;
        let list = match self.discovery.domain() {
            Some(domain) => self.discovery.list(domain, own, &config.tls)?,
            None => checked_list(named, own, config)?,
        };
        self.first_intent(founders, &list, &config.data)
    }

    /// Checks the flags as [`Bootstrap::intent`] does, but writes nothing and asks no other node.
    /// The place has only this node, unless the flags or the folder name the others.
    pub fn check(&self, named: &Named, own: &Address, config: &Config) -> Result<Place, Failure> {
        let alone = Place::founder(0, NodeId(0), vec![config.own()]);
        if server::has_data(&config.data) {
            return Ok(server::load_place(&config.data).map_err(fail)?.unwrap_or(alone));
        }
        self.check_sources(&named.founders)?;
        if self.discovery.domain().is_some() {
            return Ok(alone);
        }
        match self.intent(named, own, config)? {
            Intent::Found { place, .. } => Ok(place),
            intent => match server::check_intent(config, intent) {
                Ok(()) => Ok(alone),
                Err(refusal) => Err(Failure::new(server::explain_refusal(&refusal, config))),
            },
        }
    }

    /// Returns what a node does that does not found a cluster with the nodes in its flags.
    pub fn describe(&self, data: &Path) -> Option<String> {
        if server::has_data(data) {
            return Some("has data, so it ignores the flags for a first start".into());
        }
        let domain = self.discovery.domain();
        match self.initial_cluster_state {
            ClusterState::New => {
                domain.map(|it| format!("founds a cluster with the nodes of {it}"))
            }
            ClusterState::Existing => Some("joins a cluster to which it was added".into()),
        }
    }

    /// Returns a warning if the node is to join, but an earlier start has made it a founder.
    pub fn warning(&self, data: &Path) -> Option<String> {
        let is_waiting =
            server::has_data(data) && !server::has_joined(data) && !server::knows_members(data);
        (is_waiting && self.initial_cluster_state == ClusterState::Existing).then(|| {
            format!(
                "--initial-cluster-state existing is ignored: {} belongs to a founder whose \
                 cluster has not begun. To join a running cluster instead, empty that directory",
                data.display()
            )
        })
    }

    /// Returns the flags with which `synod restore` prepares the folder of this node.
    pub fn restore_flags(&self, named: &Named, own: &Address) -> String {
        if self.discovery.domain().is_some() {
            return "--name NAME --initial-cluster NAME=PEER_URL,...".into();
        }
        let advertised = named.advertised_peers().first().map(ToString::to_string);
        named.founders.to_flags(&advertised.unwrap_or_else(|| format!("http://{own}")))
    }

    /// Returns what the flags for a first start ask of the node with this list and this folder.
    fn first_intent(
        &self,
        founders: &Founders,
        list: &NodeList,
        data: &Path,
    ) -> Result<Intent, Failure> {
        let (own, others) = list.own_and_other_urls();
        Ok(match self.initial_cluster_state {
            ClusterState::New => Intent::Found { place: founders.place(list, data)?, own, others },
            ClusterState::Existing => Intent::Claim { own, others },
        })
    }

    fn check_sources(&self, founders: &Founders) -> Result<(), Failure> {
        match self.discovery.domain().is_some() && founders.are_listed() {
            true => Err(Failure::new("choose one of --initial-cluster and --discovery-srv")),
            false => Ok(()),
        }
    }
}

/// Returns the nodes in the flags, unless they contradict what this node advertises.
fn checked_list(named: &Named, own: &Address, config: &Config) -> Result<NodeList, Failure> {
    let advertised = match named.advertised_peers() {
        [] => vec![own.clone()],
        given => named::addresses(given),
    };
    let list = named.founders.list(&advertised, &config.tls)?;
    advertised.iter().try_for_each(|address| list.check_advertised(address))?;
    Ok(list)
}

/// Returns the place of a node with data.
fn place_in_folder(founders: &Founders, own: &Address, config: &Config) -> Result<Place, Failure> {
    let data = &config.data;
    if let Some(place) = server::load_place(data).map_err(fail)? {
        return Ok(place);
    }
    // A folder of the earliest format has no file for its place.
    let by_flags = || founders.listed_place(slice::from_ref(own), &config.tls, data);
    let unchanged = by_flags().ok().filter(|place| server::fits_log(place, data));
    match unchanged.or_else(|| server::place_in_log(data)) {
        Some(place) => server::save_place(data, &place).map(|()| place).map_err(fail),
        None => by_flags(), // Recovery says whose log this is.
    }
}

fn fail(error: node::Error) -> Failure {
    Failure::new(error.to_string())
}
