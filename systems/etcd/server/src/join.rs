//! Finds the place of a node before it starts: carries out the steps of a [`Joiner`], which makes
//! all decisions.

use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::path::Path;
use std::thread;
use std::time::Instant;

use model::Moment;
use node::Address;
use node::tls::Tls;
use replica::joiner::{self, Answer, Folder, Intent, Joiner, Question, Settings, Step};

use crate::config::{Addresses, Config, Listen};
use crate::error::Error;
use crate::member_calls::{JoinVia, MemberCalls};
use crate::place::{self, Place};
use crate::place_error::{ClaimError, PlaceError};
use crate::{log, roster};

/// A node that looks for its place.
pub struct Applicant<'a> {
    data: &'a Path,
    /// The URL under which it asks to be added.
    url: String,
    /// Where it will listen for peers, if that is known.
    listen: Option<SocketAddr>,
    via: &'a JoinVia,
    tls: &'a Tls,
    has_fixed_members: bool,
}

impl<'a> Applicant<'a> {
    /// Describes the node with these addresses, and with the folder, the ports, the certificates
    /// and the order of `config`. `via` are the members through which it joins if it must.
    pub fn new(config: &'a Config, own: &Addresses, via: &'a JoinVia) -> Applicant<'a> {
        let Config { data, listen, tls, order, .. } = config;
        let applicant = Applicant::at(data, own, listen, via, tls);
        Applicant { has_fixed_members: !order.changes_members(), ..applicant }
    }

    /// Returns the place of the node, which its folder then remembers.
    ///
    /// # Errors
    /// Fails if the node must not start, or if the data folder cannot be used.
    pub fn find_place(&self, intent: Intent) -> Result<Place, PlaceError> {
        let folder = place::read_folder(self.data, intent == Intent::JoinAgain)?;
        self.run(folder, intent)
    }

    /// Checks an intent for an empty folder, but writes nothing and asks no other node.
    ///
    /// # Errors
    /// Fails if the node would refuse to start, whatever the others answer.
    pub fn check(&self, intent: Intent) -> Result<(), PlaceError> {
        match self.joiner(Folder::default(), intent).step() {
            Step::Refuse(refusal) => Err(PlaceError::of(refusal.clone(), self.data, &self.url)),
            _ => Ok(()),
        }
    }

    fn at(
        data: &'a Path,
        own: &Addresses,
        listen: &Listen,
        via: &'a JoinVia,
        tls: &'a Tls,
    ) -> Applicant<'a> {
        let listen = Some(listen.peers.unwrap_or_else(|| own.peers.listen()));
        Applicant {
            data,
            url: tls.peer_url(&own.peers),
            listen,
            via,
            tls,
            has_fixed_members: false,
        }
    }

    fn joiner(&self, folder: Folder, intent: Intent) -> Joiner {
        let settings = Settings {
            rejoin: contacts(self.via),
            has_fixed_members: self.has_fixed_members,
            random: RandomState::new().hash_one(&self.url),
            ..Settings::new(self.url.clone(), intent)
        };
        Joiner::new(folder, settings, Moment::ZERO)
    }

    fn run(&self, folder: Folder, intent: Intent) -> Result<Place, PlaceError> {
        let (began, mut joiner) = (Instant::now(), self.joiner(folder, intent));
        // A node that only restarts leaves the lock to its log.
        let is_decided = matches!(joiner.step(), Step::Start(_) | Step::Refuse(_));
        let _lock = (!is_decided).then(|| log::lock(self.data)).transpose().map_err(Error::Log)?;
        let has_pins = self.tls.peers.as_ref().is_some_and(|own| own.pins().is_some());
        let mut calls = MemberCalls::new(self.via, self.tls, self.listen);
        loop {
            let answer = match joiner.step() {
                Step::Ask(Question::Call { contact, call }) => calls.call(contact, call)?,
                Step::Ask(Question::Probe { cluster, node, member }) => {
                    Answer::Running(calls.is_running(*cluster, *node, member))
                }
                // Any one answer can keep a founder from starting, and a member may lie.
                Step::Ask(Question::Rosters(urls)) if has_pins => {
                    Answer::Rosters(vec![Err("it is not asked".into()); urls.len()])
                }
                Step::Ask(Question::Rosters(urls)) => {
                    Answer::Rosters(roster::fetch_all(urls, self.tls))
                }
                Step::Write(record) => place::write(self.data, record).map(|()| Answer::Done)?,
                Step::Wait(time) => {
                    thread::park_timeout(*time);
                    Answer::Done
                }
                Step::Start(place) => return Ok(place.clone().into()),
                Step::Refuse(refusal) => {
                    return Err(PlaceError::of(refusal.clone(), self.data, &self.url));
                }
            };
            joiner.advance(answer, Moment::ZERO + began.elapsed());
        }
    }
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
    Applicant::at(data, own, listen, via, tls).find_place(Intent::JoinAgain)?;
    Ok(())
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
    let applicant = Applicant::at(data, &own, &listen, via, &tls);
    let place = applicant.find_place(Intent::Join(contacts(via)))?;
    let usual = Config::new(data.to_owned());
    Ok(place.configure(None, own, Config { listen, tls, ..usual }))
}

/// Finds the member that has one of the URLs `own`, and makes `data` its folder. `others` are the
/// URLs of some other members for their peers.
///
/// # Errors
/// Fails if there is no such member that has never started, or if the folder cannot be used.
pub fn claim_place(
    data: &Path,
    own: &[String],
    others: &[String],
    tls: &Tls,
) -> Result<Place, ClaimError> {
    let (via, url) = (&JoinVia { members: Vec::new(), user: None }, own.join(","));
    let applicant = Applicant { data, url, listen: None, via, tls, has_fixed_members: false };
    let intent = Intent::Claim { own: own.to_vec(), others: others.to_vec() };
    Ok(applicant.run(Folder::default(), intent)?)
}

/// Asks the nodes at `others` once whether they are in another cluster than `cluster`, in which a
/// member has one of the URLs `own`. Returns whether that member has started.
pub fn member_elsewhere(
    cluster: u64,
    own: &[String],
    others: &[String],
    tls: &Tls,
) -> Option<bool> {
    let rosters: Vec<_> = roster::fetch_all(others, tls).into_iter().flatten().collect();
    joiner::member_elsewhere(&rosters, cluster, own)
}

/// Returns the number of the cluster that a node founds alone: the one in the folder's log, or a
/// new one. `derived` depends on the name and the URL.
pub fn cluster_of_sole_founder(data: &Path, derived: u64) -> u64 {
    let known = log::store_owner(data).map(|owner| owner.cluster);
    joiner::cluster_of_sole_founder(known, derived, RandomState::new().hash_one(derived))
}

fn contacts(via: &JoinVia) -> Vec<String> {
    via.members.iter().map(Address::to_string).collect()
}
