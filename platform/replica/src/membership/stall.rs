//! Notices a new member that hears its leader, but gets nothing of the log.
//!
//! A member whose folder is emptied before it has published its name takes its place again. Its
//! leader still counts the entries that it has acknowledged, and never sends them a second time.

use core::time::Duration;

use model::Moment;
use served::Output;

/// The time after which such a member warns. A leader needs two round trips to find its empty log.
const PATIENCE: Duration = Duration::from_secs(5);

/// Whether a new member waits for the beginning of its log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) enum Stall {
    #[default]
    None,
    Since(Moment),
    Reported,
}

impl Stall {
    /// Notes a message of the leader. Returns a warning, once, if the member has waited too long.
    pub fn note<R>(&mut self, has_nothing: bool, now: Moment) -> Option<Output<R>> {
        match *self {
            _ if !has_nothing => *self = Stall::None,
            Stall::None => *self = Stall::Since(now),
            Stall::Since(since) if now - since >= PATIENCE => {
                *self = Stall::Reported;
                let text = "the leader sends this node nothing of the log. If its folder was \
                            emptied while it was catching up, stop it, remove its member, and let \
                            it join again with an empty folder";
                return Some(Output::Warning { event: "stalled".into(), text: text.into() });
            }
            Stall::Since(_) | Stall::Reported => {}
        }
        None
    }
}
