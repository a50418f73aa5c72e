//! Formats keys, values, lists and members in one short line, for traces.

use alloc::string::String;
use core::ascii;
use core::fmt::{self, Display};

use model::NodeId;
use replica::{Member, MemberChange};

/// The maximum number of bytes shown of a key or a value: enough for a path such as
/// `/registry/pods/default`, and few enough that a put fits into 100 columns.
const SHOWN_BYTES: usize = 24;

/// The maximum number of items shown of a list.
const SHOWN_ITEMS: usize = 4;

/// Prints bytes as ASCII with escapes, abbreviated if they are long (`abc..+1000`).
pub(super) struct Text<'a>(pub &'a [u8]);

impl Display for Text<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = self.0.len().min(SHOWN_BYTES);
        for byte in &self.0[..shown] {
            write!(f, "{}", ascii::escape_default(*byte))?;
        }
        match self.0.len() - shown {
            0 => Ok(()),
            rest => write!(f, "..+{rest}"),
        }
    }
}

/// Prints a list in brackets, abbreviated if it is long (`[a b c d ..+120]`). `{:#}` prints all.
pub(super) struct List<'a, T>(pub &'a [T]);

impl<T: Display> Display for List<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = if f.alternate() { self.0.len() } else { self.0.len().min(SHOWN_ITEMS) };
        f.write_str("[")?;
        for (i, item) in self.0[..shown].iter().enumerate() {
            write!(f, "{}{item}", if i == 0 { "" } else { " " })?;
        }
        match self.0.len() - shown {
            0 => f.write_str("]"),
            rest => write!(f, " ..+{rest}]"),
        }
    }
}

/// Prints a change of the members with all that decides the results of later ones: the peer URLs
/// and the learners. It omits the URLs if they are the members' names, as in simulated servers.
pub(super) struct WholeChange<'a>(pub &'a MemberChange);

impl Display for WholeChange<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let has_other_url = |member: &Member| member.peers != [member.name.as_str()];
        write!(f, "{}", self.0)?;
        match self.0 {
            // Alarms and the release of seats have these forms.
            MemberChange::Move(NodeId(u16::MAX), _)
            | MemberChange::Publish(NodeId(u16::MAX), _) => Ok(()),
            MemberChange::Found(all) if all.iter().any(|it| it.is_learner || has_other_url(it)) => {
                for member in all {
                    let role = if member.is_learner { "learner" } else { "voter" };
                    write!(f, " [{role} {}{}]", member.peers.join(","), remark(&member.peers))?;
                }
                Ok(())
            }
            MemberChange::Publish(_, member) if has_other_url(member) => {
                write!(f, " at {}{}", member.peers.join(","), remark(&member.peers))
            }
            MemberChange::Add(Member { peers, .. }) | MemberChange::Move(_, peers) => {
                f.write_str(remark(peers))
            }
            _ => Ok(()),
        }
    }
}

/// Returns a remark if a list of URLs reads like another one.
fn remark(urls: &[String]) -> &'static str {
    if urls.iter().any(|url| url.is_empty() || url.contains(',')) { " invalid" } else { "" }
}
