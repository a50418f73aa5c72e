//! The place of a node: the file that remembers it, and joining through the peer ports.

use std::path::Path;
use std::{fs, io};

use model::NodeId;
use node::{Error, data_folder, log};
use replica::Member;
use replica::joiner::{Folder, Listing, MemberCall, Place, Record, Refusal, Settings};
use startup::{Contacts, PeerClient, PlaceError, PlaceFiles};

use crate::failure::Failure;

/// The file in the data directory that has the node's [`Folder`] as JSON.
const FILE: &str = "place.json";

/// The place of a node in [`FILE`].
pub struct PlaceFile {
    /// Whether a new node joins without a vote.
    pub is_learner: bool,
    /// See [`System::own_files`](super::System::own_files).
    pub own_files: &'static [&'static str],
}

/// Contacts that are peer URLs.
struct PeerContacts<'a> {
    client: &'a PeerClient,
    /// The cluster of the last answer.
    cluster: Option<u64>,
}

/// Returns the place of the node with this data directory, which then remembers it.
pub fn find(
    data: &Path,
    settings: Settings,
    file: &PlaceFile,
    client: &PeerClient,
) -> Result<Place, Failure> {
    let mut contacts = PeerContacts { client, cluster: None };
    startup::find_place(data, settings, file, &mut contacts, client).map_err(|error| match error {
        PlaceError::Refused(refusal) => explain(&refusal),
        PlaceError::Damaged(text) => Failure::damaged(text),
        PlaceError::Failed(error) => Failure::new(error.to_string()),
    })
}

/// Makes a data directory, which the caller has locked, remember this place.
pub fn save(data: &Path, place: &Place) -> Result<(), Error> {
    let saved = write(data, &Folder { place: Some(place.clone()), ..Folder::default() });
    saved.map_err(|error| Error::Config(format!("cannot write to {}: {error}", data.display())))
}

impl PlaceFiles for PlaceFile {
    fn read(&self, data: &Path) -> Result<Folder, PlaceError> {
        let file = data.join(FILE);
        let mut folder = match fs::read(&file) {
            Ok(text) => serde_json::from_slice(&text).map_err(|error| {
                PlaceError::Damaged(format!("{} is damaged: {error}. Restore it", file.display()))
            })?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Folder::default(),
            Err(error) => {
                return Err(
                    Error::Config(format!("cannot read {}: {error}", file.display())).into()
                );
            }
        };
        folder.has_log = log::exists(data).map_err(Error::Log)?;
        folder.has_data = log::has_log(data);
        folder.is_learner |= self.is_learner && !folder.has_data;
        Ok(folder)
    }

    fn write(&self, data: &Path, _: &Record, folder: &Folder) -> io::Result<()> {
        write(data, folder)
    }

    fn files_of_log(&self) -> &[&str] {
        self.own_files
    }
}

impl Contacts for PeerContacts<'_> {
    /// Refuses to add this node to a cluster whose messages it could not read.
    fn check_cluster(&self, contact: &str) -> Result<(), Error> {
        if self.client.protocol_at(contact).is_none_or(|it| it == self.client.engine.protocol) {
            return Ok(());
        }
        Err(Error::Config(format!(
            "the cluster at {contact} runs in another mode than this node. Start this node again \
             with an empty directory, and with the flags of the other members"
        )))
    }

    fn call(&mut self, contact: &str, call: &MemberCall) -> Result<Listing, String> {
        let meant = if *call == MemberCall::List { None } else { self.cluster };
        let listing = self.client.call_cluster(contact, meant, call);
        self.cluster = listing.as_ref().ok().map(|listing| listing.cluster);
        listing
    }

    fn is_running(&self, cluster: u64, node: NodeId, member: &Member) -> bool {
        self.client.progress_of(cluster, node, member).is_some()
    }
}

fn write(data: &Path, folder: &Folder) -> io::Result<()> {
    data_folder::replace(data, FILE, &serde_json::to_vec(folder)?)
}

/// Adds to a refusal what the operator can do about it.
fn explain(refusal: &Refusal) -> Failure {
    let advice = match refusal {
        Refusal::NoContacts | Refusal::HasStarted { .. } => {
            return Failure::damaged(format!(
                "cannot join the cluster: {refusal}. Check --data, or name the peer URLs of \
                 some members with --rejoin"
            ));
        }
        Refusal::NotAccepted(_) | Refusal::NoQuorum(_) => {
            "Check that the members run, that these are their peer URLs, and that no running \
             member has this node's address"
        }
        Refusal::AlreadyAdded | Refusal::NotAdded(_) | Refusal::NoOthers => {
            "Start this node with --join and the peer URLs of some members"
        }
        Refusal::FixedMembers => "Restore the directory of this node",
    };
    Failure::new(format!("cannot join the cluster: {refusal}. {advice}"))
}
