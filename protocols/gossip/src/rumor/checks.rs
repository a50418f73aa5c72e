//! The invariants, rules and coverage marks of [`RumorMongering`].

use alloc::string::String;
use alloc::vec::Vec;

use model::{Effect, Event, Invariant, Mark, Protocol, Rule, Value};
use protocols_broadcast::delivered_were_sent;

use super::{Message, Mutant, Round, RumorMongering, Settings};

impl<V: Value> Protocol for RumorMongering<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "known rumors were sent", holds: known_were_sent }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a node spreads its hot rumors in every round",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let is_round = step.event == Event::Timer(Round);
                let must_act = !after.hot.is_empty() && (is_round || before.hot.is_empty());
                let spreads = step.sends(|sent| matches!(sent, Message::Rumors(_)));
                step.sets(&Round) == must_act
                    && spreads == (must_act && is_round)
                    && (!spreads || after.is_waiting)
                    && (after.hot.is_empty() || !step.effects.contains(&Effect::Cancel(Round)))
            },
        },
        Rule {
            name: "new rumors become hot, and the sender learns which were known",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let Some((_, Message::Rumors(rumors))) = step.received() else { return true };
                let ids = rumors.iter().map(|(id, _)| *id);
                let (known, new): (Vec<_>, Vec<_>) = ids.partition(|id| before.known.contains(*id));
                let is_fresh = |id| after.hot.iter().any(|it| it.id == id && it.unnecessary == 0);
                let response = Message::Known(known);
                new.into_iter().all(is_fresh) && step.sends(|sent| *sent == response)
            },
        },
        Rule {
            name: "only an unnecessary contact cools a rumor",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                before.nodes == 1
                    || before.hot.iter().all(|old| {
                        let was_unnecessary = match &step.event {
                            Event::Message(_, Message::Known(_)) if after.is_waiting => {
                                return false;
                            }
                            Event::Message(_, Message::Known(known)) => known.contains(&old.id),
                            Event::Timer(Round) => before.is_waiting,
                            _ => false,
                        };
                        let count = old.unnecessary + u32::from(was_unnecessary);
                        let Settings { interest, has_coin, .. } = before.settings;
                        match after.hot.iter().find(|new| new.id == old.id) {
                            Some(new) => new.unnecessary == count && (has_coin || count < interest),
                            None => was_unnecessary && (has_coin || count >= interest),
                        }
                    })
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node loses interest",
            seen: |event, node| {
                let Event::Message(_, Message::Known(known)) = event else { return false };
                !known.is_empty() && node.hot.is_empty()
            },
        },
        Mark {
            name: "a contact already knows a rumor, but the node stays interested",
            seen: |event, node| {
                let Event::Message(_, Message::Known(known)) = event else { return false };
                node.hot.iter().any(|rumor| known.contains(&rumor.id))
            },
        },
    ];
}

fn known_were_sent<V: Value>(nodes: &[&RumorMongering<V>]) -> Result<(), String> {
    delivered_were_sent(&nodes.iter().map(|n| (n.me, n.sent, &n.known)).collect::<Vec<_>>())
}
