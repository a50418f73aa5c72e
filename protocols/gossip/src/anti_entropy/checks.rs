//! The invariants, rules and coverage marks of [`AntiEntropy`].

use alloc::string::String;
use alloc::vec::Vec;

use model::{Event, Invariant, Mark, Protocol, Rule, Value};
use protocols_broadcast::delivered_were_sent;

use super::{AntiEntropy, Direction, Message, Mutant, Part, children};

impl<V: Value> Protocol for AntiEntropy<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "entries were sent", holds: entries_were_sent }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "nodes exchange only what differs, in the chosen direction",
            holds: |step| {
                let before = step.before;
                let pushes = step.sends(|sent| matches!(sent, Message::Entries(_)));
                let pulls = step.sends(|sent| matches!(sent, Message::Pull(_)));
                let has_any =
                    |parts: &[Part]| parts.iter().any(|it| before.entries_of(*it).count() > 0);
                match step.received() {
                    Some((_, Message::Pull(leaves))) => pushes == has_any(leaves),
                    Some((_, Message::Hashes(hashes))) => {
                        let different =
                            hashes.iter().filter(|(part, hash)| before.hash(*part) != *hash);
                        let (leaves, branches): (Vec<_>, Vec<_>) = different
                            .map(|(part, _)| *part)
                            .partition(|it| matches!(it, Part::Leaf(..)));
                        pushes == (before.direction != Direction::Pull && has_any(&leaves))
                            && pulls == (before.direction != Direction::Push && !leaves.is_empty())
                            && step.sends(|sent| matches!(sent, Message::Ask(_)))
                                != branches.is_empty()
                    }
                    _ => true,
                }
            },
        },
        Rule {
            name: "each level of the tree has every entry once",
            holds: |step| {
                let after = &step.after;
                let count = |parts: &[Part]| -> usize {
                    parts.iter().map(|part| after.entries_of(*part).count()).sum()
                };
                let branches: Vec<_> = children(Part::Root).collect();
                !matches!(step.event, Event::Request(_))
                    || (count(&branches) == after.entries.len()
                        && count(&children(branches[0]).collect::<Vec<_>>())
                            == count(&branches[..1]))
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "databases agree",
            seen: |event, node| {
                let Event::Message(_, Message::Hashes(hashes)) = event else { return false };
                !node.entries.is_empty()
                    && hashes.iter().all(|&(part, hash)| node.hash(part) == hash)
            },
        },
        Mark {
            name: "a message has an entry that is not new",
            seen: |event, node| {
                let Event::Message(_, Message::Entries(entries)) = event else { return false };
                node.entries.len() > entries.len()
            },
        },
    ];

    /// Once all databases agree, nodes send nothing but requests for hashes and their answers.
    fn is_periodic(message: &Message<V>) -> bool {
        matches!(message, Message::Ask(_) | Message::Hashes(_))
    }
}

fn entries_were_sent<V: Value>(nodes: &[&AntiEntropy<V>]) -> Result<(), String> {
    delivered_were_sent(&nodes.iter().map(|n| (n.me, n.sent, &n.known)).collect::<Vec<_>>())
}
