//! A data folder and a cluster that carry out the steps of a joiner.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};

use model::{Moment, NodeId};

use crate::directory::{Directory, Member, MemberChange};
use crate::joiner::{
    Answer, Folder, Intent, Joiner, Listing, MemberCall, Place, Question, Roster, Settings, Step,
};

pub const CLUSTER: u64 = 7 << 32;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct World {
    pub folder: Folder,
    pub directory: Directory,
    /// The members that run. The first one leads.
    pub running: Vec<NodeId>,
    /// A member that is cut off from the others, with the directory that it still has.
    pub cut_off: Option<(NodeId, Directory)>,
    pub now: Moment,
}

pub fn url(host: &str) -> String {
    format!("http://{host}:1")
}

pub fn urls(hosts: &[&str]) -> Vec<String> {
    hosts.iter().map(|host| url(host)).collect()
}

/// Returns a voter that has started.
pub fn member(host: &str) -> Member {
    Member { name: host.into(), peers: vec![url(host)], ..Member::default() }
}

/// Returns the settings of the node `d`, which joins again through `a` and `b`.
pub fn settings(intent: Intent) -> Settings {
    Settings { rejoin: urls(&["a", "b"]), ..Settings::new(url("d"), intent) }
}

pub fn join() -> Intent {
    Intent::Join(urls(&["a", "b"]))
}

pub fn claim(others: &[&str]) -> Intent {
    Intent::Claim { own: urls(&["d"]), others: urls(others) }
}

/// Returns the intent of `d` to found a cluster with these nodes.
pub fn found(cluster: u64, others: &[&str]) -> Intent {
    let founders = others.iter().chain(&["d"]).map(|host| member(host)).collect();
    let place = Place::founder(cluster, NodeId(others.len() as u16), founders);
    Intent::Found { place, own: urls(&["d"]), others: urls(others) }
}

impl World {
    /// Returns an empty folder beside a cluster of the running founders `a`, `b` and `c`.
    pub fn new() -> World {
        let mut world = World { running: NodeId::first(3).collect(), ..World::default() };
        world.change(MemberChange::Found(["a", "b", "c"].map(member).into()));
        world
    }

    /// Returns the same with a member `d` that an operator has added.
    pub fn with_added(is_learner: bool) -> World {
        let mut world = World::new();
        world.change(MemberChange::Add(Member { name: String::new(), is_learner, ..member("d") }));
        world
    }

    /// Returns the same after `d` has run in the folder, and has stopped.
    pub fn with_started(is_learner: bool) -> World {
        let mut world = World::with_added(is_learner);
        world.run(settings(join()));
        world.change(MemberChange::Publish(NodeId(3), member("d")));
        (world.folder.has_log, world.folder.has_data) = (true, true);
        world
    }

    pub fn without_log(mut self) -> World {
        (self.folder.has_log, self.folder.has_data) = (false, false);
        self
    }

    pub fn wiped(self) -> World {
        World { folder: Folder::default(), ..self }
    }

    pub fn change(&mut self, change: MemberChange) -> NodeId {
        self.directory.apply(change).expect("The change is valid.")
    }

    /// Starts a node without faults, and returns its steps.
    pub fn run(&mut self, settings: Settings) -> Vec<String> {
        let mut joiner = Joiner::new(self.folder.clone(), settings, self.now);
        let mut steps = vec![joiner.step().to_string()];
        while let Some(answer) = self.carry_out(joiner.step()) {
            joiner.advance(answer, self.now);
            steps.push(joiner.step().to_string());
        }
        steps
    }

    /// Returns the answer to a step, or `None` if it is the last.
    pub fn carry_out(&mut self, step: &Step) -> Option<Answer> {
        match step {
            Step::Ask(question) => return Some(self.answer(question)),
            Step::Write(record) => self.folder.apply(record),
            Step::Wait(time) => self.now = self.now + *time,
            Step::Start(_) | Step::Refuse(_) => return None,
        }
        Some(Answer::Done)
    }

    pub fn call(&mut self, call: &MemberCall) -> Answer {
        match call.change().map(|change| self.directory.apply(change)).transpose() {
            Ok(changed) => Answer::Members(Listing::of(CLUSTER, &self.directory, changed)),
            Err(error) => Answer::Failed(error.to_string()),
        }
    }

    fn answer(&mut self, question: &Question) -> Answer {
        match question {
            Question::Call { contact, call } => match self.roster(contact) {
                Ok(_) => self.call(call),
                Err(reason) => Answer::Failed(reason),
            },
            Question::Probe { node, .. } => Answer::Running(self.running.contains(node)),
            Question::Rosters(urls) => {
                Answer::Rosters(urls.iter().map(|url| self.roster(url)).collect())
            }
        }
    }

    fn roster(&self, url: &String) -> Result<Roster, String> {
        let found = self.directory.members().find(|(_, member)| member.peers.contains(url));
        let (node, _) = found.filter(|(node, _)| self.running.contains(node)).ok_or("down")?;
        let stale = self.cut_off.as_ref().filter(|(other, _)| *other == node);
        let directory = stale.map_or(&self.directory, |(_, directory)| directory).clone();
        Ok(Roster { cluster: CLUSTER, node, leads: node == self.running[0], applied: 0, directory })
    }
}
