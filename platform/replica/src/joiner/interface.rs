//! The inputs and outputs of a joiner.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::calls::{Listing, MemberCall};
use super::mutant::JoinerMutant;
use super::place::{Place, Record};
use super::roster::Roster;
use crate::directory::Member;

/// What an operator has given a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The URL for peers with which the node asks to be added.
    pub url: String,
    /// How it is to find its place.
    pub intent: Intent,
    /// The contacts through which it joins again if it has lost its data.
    pub rejoin: Vec<String>,
    /// Whether the order cannot change its members, so that no place can be claimed.
    pub has_fixed_members: bool,
    /// The time for which it asks its contacts again. With zero, it asks each of them once.
    pub patience: Duration,
    /// A random number, which differs at each start.
    pub random: u64,
    /// The deliberate bug, for tests.
    pub mutant: JoinerMutant,
}

/// The way in which a node is to find its place.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Intent {
    /// It founds a cluster, unless its folder has data. A sole founder draws half of the number.
    Found {
        /// The place that follows from the names and URLs of the founders.
        place: Place,
        /// Its own URLs for peers.
        own: Vec<String>,
        /// Those of the other founders.
        others: Vec<String>,
    },
    /// It has this place, unless it has had to join again. The joiner does not write it down.
    Given(Place),
    /// It becomes a member that an operator has added, unless its folder has data.
    Claim {
        /// Its own URLs for peers.
        own: Vec<String>,
        /// Those of some other members.
        others: Vec<String>,
    },
    /// It joins through these contacts, unless it has joined before and still has its log.
    Join(Vec<String>),
    /// It has run, and has found its data lost or damaged.
    JoinAgain,
}

/// What a driver does next.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Step {
    /// Asks other nodes, with a time limit.
    Ask(Question),
    /// Changes the folder durably, and answers [`Answer::Done`]. A driver that cannot do so stops.
    Write(Record),
    /// Waits, and answers [`Answer::Done`].
    Wait(Duration),
    /// Starts the node with this place. No step follows.
    Start(Place),
    /// Stops with an error. No step follows.
    Refuse(Refusal),
}

/// A question to other nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Question {
    /// Calls a member. The answer is [`Answer::Members`] or [`Answer::Failed`].
    Call {
        /// One of the contacts in the settings. Only the driver interprets it.
        contact: String,
        /// The call.
        call: MemberCall,
    },
    /// Asks whether exactly this member answers. The answer is [`Answer::Running`].
    Probe {
        /// The number of its cluster.
        cluster: u64,
        /// Its number.
        node: NodeId,
        /// Its URLs.
        member: Member,
    },
    /// Asks the nodes with these URLs for peers, all at once. The answer is [`Answer::Rosters`].
    Rosters(Vec<String>),
}

/// The result of a step.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The record is durable, or the time has passed.
    Done,
    /// The call has succeeded.
    Members(Listing),
    /// The call was refused or has no answer, for this reason. It may still take effect.
    Failed(String),
    /// Whether the member has answered.
    Running(bool),
    /// The roster of each node that was asked, or why it has given none.
    Rosters(Vec<Result<Roster, String>>),
}

/// The reason why a node cannot start.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Refusal {
    /// It has lost its log, and has no contacts through which it could join again.
    NoContacts,
    /// No contact has added it, for these reasons.
    NotAccepted(Vec<(String, Rejection)>),
    /// It is to found a cluster, but a running one has added it.
    AlreadyAdded,
    /// It is to claim a place, but the members are fixed.
    FixedMembers,
    /// It is to claim a place, but knows no other member.
    NoOthers,
    /// No member has one of these URLs, which are its own.
    NotAdded(Vec<String>),
    /// The member with its URL has started before. That member may have voted.
    HasStarted {
        /// The node's own URLs.
        own: Vec<String>,
        /// The number of the cluster.
        cluster: u64,
        /// The number of the member.
        node: NodeId,
    },
    /// Neither the leader nor a majority has answered. The others have failed for these reasons.
    NoQuorum(Vec<String>),
}

/// The reason why one contact has not added a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Rejection {
    /// A call has failed, for this reason.
    Failed(String),
    /// The member with this name has the node's URL, and is running.
    Running(String),
    /// The answer lacks the new member.
    NoPlace,
}

impl Settings {
    /// Returns the settings of a sound node that asks each contact once, and never joins again.
    pub fn new(url: String, intent: Intent) -> Settings {
        Settings {
            url,
            intent,
            rejoin: Vec::new(),
            has_fixed_members: false,
            patience: Duration::ZERO,
            random: 0,
            mutant: JoinerMutant::None,
        }
    }
}

impl Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Ask(question) => write!(f, "ask {question}"),
            Step::Write(record) => write!(f, "write: {record}"),
            Step::Wait(time) => write!(f, "wait {time:?}"),
            Step::Start(place) => write!(f, "start as {place}"),
            Step::Refuse(refusal) => write!(f, "refuse: {refusal}"),
        }
    }
}

impl Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Question::Call { contact, call } => write!(f, "{contact}: {call}"),
            Question::Probe { node, .. } => write!(f, "whether {node} runs"),
            Question::Rosters(urls) => write!(f, "{}: roster", urls.join(",")),
        }
    }
}

impl Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Done => f.write_str("done"),
            Answer::Members(listing) => listing.fmt(f),
            Answer::Failed(reason) => write!(f, "failed: {reason}"),
            Answer::Running(true) => f.write_str("running"),
            Answer::Running(false) => f.write_str("not running"),
            Answer::Rosters(all) => {
                write!(f, "{} of {} rosters", all.iter().flatten().count(), all.len())
            }
        }
    }
}

impl core::error::Error for Refusal {}

/// Says what is wrong. A program adds what to do, because only it knows its flags.
impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::NoContacts => f.write_str("the log is gone"),
            Refusal::NotAccepted(rejections) => {
                f.write_str("no member has accepted this node")?;
                rejections.iter().try_for_each(|(contact, why)| write!(f, "; {contact}: {why}"))
            }
            Refusal::AlreadyAdded => f.write_str("a running cluster has added this node"),
            Refusal::FixedMembers => f.write_str("the members of the cluster are fixed"),
            Refusal::NoOthers => f.write_str("this node knows no other member"),
            Refusal::NotAdded(own) => write!(f, "the cluster has no member at {}", own.join(",")),
            Refusal::HasStarted { own, node, .. } => {
                let url = own.join(",");
                write!(
                    f,
                    "member {node} at {url} has started before, but the data directory is empty"
                )
            }
            Refusal::NoQuorum(reasons) => {
                f.write_str("neither the leader nor a majority answers")?;
                reasons.iter().try_for_each(|reason| write!(f, "; {reason}"))
            }
        }
    }
}

impl Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Rejection::Failed(reason) => f.write_str(reason),
            Rejection::Running(name) => write!(f, "the member {name} is running at this address"),
            Rejection::NoPlace => f.write_str("the member's reply has no place in it"),
        }
    }
}
