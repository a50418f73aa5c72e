//! Finds the place of a node: carries out the steps of a [`Joiner`], which makes all decisions.

use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::time::Instant;
use std::{io, thread};

use model::{Moment, NodeId};
use node::{Error, data_folder, log};
use replica::joiner::{
    Answer, Folder, Listing, MemberCall, Place, Question, Record, Refusal, Settings, Step,
};
use replica::{Joiner, Member};

use crate::peer_client::PeerClient;

/// The files in which a data directory remembers its place. The caller has locked the directory.
pub trait PlaceFiles {
    /// Returns what the directory holds.
    ///
    /// # Errors
    /// Fails if a file that the node needs cannot be read.
    fn read(&self, data: &Path) -> Result<Folder, PlaceError>;

    /// Makes a record durable. `folder` has the record already.
    ///
    /// # Errors
    /// Fails if the disk does.
    fn write(&self, data: &Path, record: &Record, folder: &Folder) -> io::Result<()>;

    /// Returns the names of the files that describe a log, and are set aside with it.
    fn files_of_log(&self) -> &[&str];
}

/// The way to the members through which a node joins.
pub trait Contacts {
    /// Checks that this node could run in the cluster of a contact, before it asks to be added.
    ///
    /// # Errors
    /// Returns why it could not.
    fn check_cluster(&self, contact: &str) -> Result<(), Error> {
        let _ = contact;
        Ok(())
    }

    /// Lists or changes the members. A change follows a list from the same contact.
    ///
    /// # Errors
    /// Returns why the call was refused or has no answer. In the second case it may take effect.
    fn call(&mut self, contact: &str, call: &MemberCall) -> Result<Listing, String>;

    /// Returns whether exactly this member answers. A call has listed it.
    fn is_running(&self, cluster: u64, node: NodeId, member: &Member) -> bool;
}

/// The reason why a node has no place. Its program explains it, in terms of its own flags.
#[derive(Debug)]
pub enum PlaceError {
    /// The node must not start.
    Refused(Refusal),
    /// The file of its place is damaged, as this text says.
    Damaged(String),
    /// The directory or the cluster cannot be used.
    Failed(Error),
}

impl From<Error> for PlaceError {
    fn from(error: Error) -> PlaceError {
        PlaceError::Failed(error)
    }
}

/// Returns the place of the node with this data directory, which then remembers it. It draws
/// [`Settings::random`] itself.
///
/// # Errors
/// Fails if the node must not start, or if the directory cannot be used.
pub fn find_place(
    data: &Path,
    mut settings: Settings,
    files: &dyn PlaceFiles,
    contacts: &mut dyn Contacts,
    peers: &PeerClient,
) -> Result<Place, PlaceError> {
    let _lock = log::lock(data).map_err(Error::Log)?;
    let began = Instant::now();
    let mut folder = files.read(data)?;
    settings.random = RandomState::new().hash_one(std::process::id());
    let mut joiner = Joiner::new(folder.clone(), settings, Moment::ZERO);
    loop {
        let answer = match joiner.step() {
            Step::Ask(Question::Call { contact, call }) => {
                if matches!(call, MemberCall::Add(_)) {
                    contacts.check_cluster(contact)?;
                }
                contacts.call(contact, call).map_or_else(Answer::Failed, Answer::Members)
            }
            Step::Ask(Question::Probe { cluster, node, member }) => {
                Answer::Running(contacts.is_running(*cluster, *node, member))
            }
            Step::Ask(Question::Rosters(urls)) => Answer::Rosters(peers.rosters(urls)),
            Step::Write(record) => {
                folder.apply(record);
                write(data, files, record, &folder)?;
                Answer::Done
            }
            Step::Wait(time) => {
                thread::park_timeout(*time);
                Answer::Done
            }
            Step::Start(place) => return Ok(place.clone()),
            Step::Refuse(refusal) => return Err(PlaceError::Refused(refusal.clone())),
        };
        joiner.advance(answer, Moment::ZERO + began.elapsed());
    }
}

fn write(
    data: &Path,
    files: &dyn PlaceFiles,
    record: &Record,
    folder: &Folder,
) -> Result<(), Error> {
    let fail = |error| Error::Config(format!("cannot write to {}: {error}", data.display()));
    if *record == Record::SetAside {
        log::set_segments_aside(data).map_err(Error::Log)?;
        data_folder::set_log_aside(data, files.files_of_log()).map_err(fail)?;
    }
    files.write(data, record, folder).map_err(fail)
}
