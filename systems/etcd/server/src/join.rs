//! Joins a running cluster: asks it for a place, and remembers the answer in the data folder.
//!
//! A node that has lost its data joins again the same way. It gets a new number, and its old self
//! is removed, unless that member still answers.

use std::fs::{self, File};
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use api::etcd::etcdserverpb::auth_client::AuthClient;
use api::etcd::etcdserverpb::cluster_client::ClusterClient;
use api::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use api::etcd::etcdserverpb::{
    AuthenticateRequest, Member, MemberAddRequest, MemberListRequest, MemberRemoveRequest,
    ResponseHeader, StatusRequest,
};
use model::NodeId;
use node::Address;
use tonic::metadata::AsciiMetadataValue;
use tonic::service::Interceptor;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

use crate::config::{self, Addresses, Config, Listen};
use crate::error::Error;
use crate::log;
use crate::peers::PeersError;
use crate::place::{MEMBER_FILE, Place};
use crate::private;
use crate::tls::Tls;

/// An empty file that exists while a learner has left the cluster and has not joined again. The
/// cluster no longer knows its role then.
const LEARNER_FILE: &str = "learner";

/// The time limit of each request: an election and the commit of a change.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The time that a member has to show that it runs, before a node with its address replaces it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The ends of the errors for a stranger, for a certificate that names no user, and for a user
/// without the role root.
const NOT_ROOT: [&str; 3] = ["user name is empty", "user name not found", "permission denied"];

/// The header with which a list of members names each one that is to remain a learner. The list
/// itself also shows a future voter as a learner, until it has caught up.
pub(crate) const LEARNER_HEADER: &str = "synod-learner";

/// The members through which a node joins.
#[derive(Clone)]
pub struct JoinVia {
    /// Their addresses for clients.
    pub members: Vec<Address>,
    /// The name and the password of a user with the role root, if authentication is enabled.
    pub user: Option<(String, String)>,
}

/// Returns whether the folder belongs to a node that has joined a running cluster.
pub fn has_joined(data: &Path) -> bool {
    data.join(MEMBER_FILE).exists()
}

/// Asks for a new place, which [`join`] uses from then on. The old files stay where they are
/// unless the cluster grants one.
///
/// # Errors
/// Fails if no member accepts the node, or if the data folder cannot be used.
pub fn join_again(
    data: &Path,
    own: &Addresses,
    listen: &Listen,
    via: &JoinVia,
    tls: &Tls,
) -> Result<(), Error> {
    let _lock = log::lock(data).map_err(Error::Log)?;
    let listen = listen.peers.unwrap_or_else(|| own.peers.listen());
    let place = ask_for_place(data, own, listen, via, tls)?;
    take_place(data, &place)
}

/// Makes a locked folder that of a new member.
pub(crate) fn take_place(data: &Path, place: &Place) -> Result<(), Error> {
    log::set_segments_aside(data).map_err(Error::Log)?;
    let saved = set_learner(data, false)
        .and_then(|()| move_old_files(data))
        .and_then(|()| place.write(data));
    saved.map_err(|error| Error::Join(cannot_write(data, &error)))
}

fn cannot_write(data: &Path, error: &io::Error) -> String {
    format!("cannot write to {}: {error}", data.display())
}

/// Creates or removes the [`LEARNER_FILE`], durably.
fn set_learner(data: &Path, is_learner: bool) -> io::Result<()> {
    let file = data.join(LEARNER_FILE);
    if is_learner {
        private::create(file)?;
    } else if file.exists() {
        fs::remove_file(file)?;
    }
    File::open(data)?.sync_all()
}

/// Returns the configuration of a node that joins a running cluster, or has joined it earlier.
/// `own` are the addresses under which others reach it.
///
/// # Errors
/// Fails if no member accepts the node, or if the data folder cannot be used.
pub fn join(
    data: &Path,
    own: Addresses,
    listen: Listen,
    via: &JoinVia,
    tls: Tls,
) -> Result<Config, Error> {
    log::check_folder(data).map_err(Error::Log)?;
    // Without its log, the node has forgotten its votes, so it must not keep its identity.
    if !has_joined(data) || !log::exists(data).map_err(Error::Log)? {
        join_again(data, &own, &listen, via, &tls)?;
    }
    let place = Place::of_joined_node(data)?;
    let usual = Config::founder(NodeId(0), 0, Vec::new(), data.to_owned());
    Ok(place.configure(None, own, Config { listen, tls, ..usual }))
}

/// Asks the members one after the other until one has added this node.
fn ask_for_place(
    data: &Path,
    own: &Addresses,
    listen: SocketAddr,
    via: &JoinVia,
    tls: &Tls,
) -> Result<Place, Error> {
    // A program that listens at this address could be the member that would be replaced.
    TcpListener::bind(listen)
        .map_err(|source| Error::Peers(PeersError::Listen { address: listen, source }))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(Error::System)?;
    if via.members.is_empty() {
        return Err(Error::Join("the log is gone: name some members with --rejoin".into()));
    }
    let mut reasons = Vec::new();
    for contact in &via.members {
        match runtime.block_on(ask(data, own, contact, via, tls)) {
            Ok(place) => return Ok(place),
            Err(status) if NOT_ROOT.iter().any(|end| status.message().ends_with(end)) => {
                reasons.push(format!("{contact} checks users: add --join-user root:PASSWORD"));
            }
            Err(status) if status.message() == "transport error" => {
                reasons.push(format!("{contact} does not answer as a member's URL for clients"));
            }
            Err(status) => reasons.push(format!("{contact}: {}", status.message())),
        }
    }
    Err(Error::Join(format!("no member has accepted this node. {}", reasons.join("; "))))
}

/// Asks one member for a place. A member with the same address that has started is an earlier life
/// of this node, which has lost its data.
async fn ask(
    data: &Path,
    own: &Addresses,
    contact: &Address,
    via: &JoinVia,
    tls: &Tls,
) -> Result<Place, Status> {
    let channel = tls.channel(&tls.client_url(contact), TIMEOUT);
    let channel = channel.map_err(|error| Status::internal(error.to_string()))?;
    let token = log_in(channel.clone(), via).await?;
    let add_token = move |mut request: Request<()>| {
        if let Some(token) = &token {
            request.metadata_mut().insert("token", token.clone());
        }
        Ok(request)
    };
    let mut cluster = ClusterClient::with_interceptor(channel, add_token.clone());
    let all = cluster.member_list(MemberListRequest { linearizable: true }).await?;
    let (headers, all, _) = all.into_parts();
    let is_own = |url: &String| Address::from_url(url).as_ref() == Some(&own.peers);
    for member in all.members.iter().filter(|member| member.peer_ur_ls.iter().any(is_own)) {
        if member.name.is_empty() {
            // An operator has added it, perhaps as a learner, and no node has started as it yet.
            let place = place_of(all.header.as_ref(), Some(member), &all.members);
            return place.ok_or_else(|| Status::internal("the list of members is incomplete"));
        }
        if is_running(member, tls, add_token.clone()).await {
            return Err(Status::already_exists(format!(
                "the member {} is running at {}: correct --initial-advertise-peer-urls, or stop \
                 that member",
                member.name, own.peers
            )));
        }
        let mut learners = headers.get_all(LEARNER_HEADER).iter();
        set_learner(data, learners.any(|id| *id == member.id.to_string()))
            .map_err(|error| Status::internal(cannot_write(data, &error)))?;
        cluster.member_remove(MemberRemoveRequest { id: member.id }).await?;
    }
    let is_learner = data.join(LEARNER_FILE).exists();
    let request = MemberAddRequest { peer_ur_ls: vec![tls.peer_url(&own.peers)], is_learner };
    let added = cluster.member_add(request).await?.into_inner();
    let place = place_of(added.header.as_ref(), added.member.as_ref(), &added.members);
    place.ok_or_else(|| Status::internal("the member's reply has no place in it"))
}

/// Returns whether a member answers at one of its URLs for clients.
async fn is_running(member: &Member, tls: &Tls, add_token: impl Interceptor + Clone) -> bool {
    for url in &member.client_ur_ls {
        let Ok(channel) = tls.channel(url, PROBE_TIMEOUT) else { continue };
        let mut client = MaintenanceClient::with_interceptor(channel, add_token.clone());
        let status = client.status(StatusRequest {}).await.ok();
        // A proxy in front of several members may lead to another one.
        if status.and_then(|it| it.into_inner().header).is_some_and(|it| it.member_id == member.id)
        {
            return true;
        }
    }
    false
}

/// Returns the token of the user, if there is one and the cluster checks users.
async fn log_in(channel: Channel, via: &JoinVia) -> Result<Option<AsciiMetadataValue>, Status> {
    let Some((name, password)) = via.user.clone() else { return Ok(None) };
    match AuthClient::new(channel).authenticate(AuthenticateRequest { name, password }).await {
        Err(status) if status.code() == Code::FailedPrecondition => Ok(None),
        response => Ok(response?.into_inner().token.parse().ok()),
    }
}

/// Returns the place of a new member among all members.
fn place_of(
    header: Option<&ResponseHeader>,
    member: Option<&Member>,
    members: &[Member],
) -> Option<Place> {
    let cluster = header?.cluster_id;
    let number = |member: &Member| config::node(cluster, member.id);
    let members = members.iter().filter_map(|member| {
        let (name, peers) = (member.name.clone(), member.peer_ur_ls.clone());
        Some((number(member)?, store::Member { name, peers, ..store::Member::default() }))
    });
    Some(Place::new(cluster, number(member?)?, members).joined())
}

/// Moves the files of an earlier member of a cluster to a folder beside the new ones. They may be
/// damaged, or the beginning of a log that the other members have refused.
fn move_old_files(data: &Path) -> io::Result<()> {
    let entries: Vec<_> = fs::read_dir(data)?.collect::<Result<_, _>>()?;
    let is_old = |path: PathBuf| {
        path.is_file() && !path.ends_with(log::LOCK) && !path.ends_with(MEMBER_FILE)
    };
    let mut files = entries.iter().filter(|entry| is_old(entry.path())).peekable();
    if files.peek().is_none() {
        return Ok(());
    }
    let is_free = |folder: &PathBuf| !folder.exists();
    let old = (1..).map(|number| data.join(format!("old-{number}"))).find(is_free);
    let old = old.expect("There are more numbers than folders.");
    private::create_dir(&old)?;
    files.try_for_each(|file| fs::rename(file.path(), old.join(file.file_name())))
}
