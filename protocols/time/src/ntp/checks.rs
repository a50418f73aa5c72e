//! The invariants, rules and coverage marks of [`Ntp`].

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use model::{Event, Invariant, Mark, Protocol, Rule, Transition};

use super::{Message, Mutant, Ntp, Source, Timer};
use crate::{SERVER, replies_were_given};

impl Protocol for Ntp {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "counted replies were sent", holds: counted_were_sent }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a node has the stratum after that of its best source",
            holds: |step| {
                let node = &step.after;
                let samples = || node.sources.values().flat_map(|source| &source.samples);
                let Some(best) = node.best else {
                    return node.stratum() == (node.me == SERVER).then_some(1);
                };
                let is_closer = |source: &Source| {
                    source
                        .samples
                        .iter()
                        .map(|it| it.stratum)
                        .max()
                        .is_some_and(|it| it < best.stratum)
                };
                node.stratum() == Some(best.stratum.saturating_add(1))
                    && samples().any(|it| *it == best)
                    && !node.sources.values().any(is_closer)
            },
        },
        Rule {
            name: "a node keeps few samples, and uses none that a later, faster one replaces",
            holds: |step| {
                let node = &step.after;
                node.sources.values().all(|Source { samples, .. }| {
                    let mut from_best = samples.iter().skip_while(|it| Some(**it) != node.best);
                    let is_fastest = from_best
                        .next()
                        .is_none_or(|best| from_best.all(|it| it.delay >= best.delay));
                    is_fastest && samples.len() <= node.settings.samples
                })
            },
        },
        Rule {
            name: "polls go towards the reference clock, and get one reply",
            holds: |step| {
                let is_poll = |message: &Message| matches!(message, Message::Poll { .. });
                step.sent().all(|(to, sent)| !is_poll(sent) || to < step.before.me)
                    && (step.event != Event::Timer(Timer::Answer) || step.is_idempotent())
            },
        },
        Rule { name: "a node skips only polls that a duplicate could answer", holds: polls_differ },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "an earlier sample is better than the latest",
            seen: |event, node| {
                let latest = |source: &Source| source.samples.back().copied();
                matches!(event, Event::Message(_, Message::Reply { .. }))
                    && node.best.is_some()
                    && node.sources.values().all(|source| latest(source) != node.best)
            },
        },
        Mark {
            name: "a node is in stratum 3",
            seen: |_, node| node.stratum().is_some_and(|stratum| stratum > 2),
        },
    ];

    fn is_periodic(_: &Message) -> bool {
        true
    }
}

/// Few runs have a reply that arrives before the clock has advanced, so this rule tries one.
fn polls_differ(step: &Transition<Ntp>) -> bool {
    let Some((to, &Message::Poll { sent })) = step.sent().next() else { return true };
    let (received, replied, error) = (sent, sent, Duration::ZERO);
    let reply =
        || Event::Message(to, Message::Reply { sent, received, replied, error, stratum: 1 });
    let later = sent + Duration::from_millis(1);
    [(sent, sent), (sent, later), (later, later)].into_iter().all(|(returned, now)| {
        let answered = Transition::new(&step.after, reply(), returned);
        let poll = Transition::new(&answered.after, Event::Timer(Timer::Poll), now);
        poll.then(reply()).is_ignored() && (now == sent || poll.sent().any(|(node, _)| node == to))
    })
}

/// A node counts no more replies than its source has sent.
fn counted_were_sent(nodes: &[&Ntp]) -> Result<(), String> {
    let replies = nodes.iter().map(|node| (node.me, &node.counted, &node.given));
    replies_were_given(&replies.collect::<Vec<_>>())
}
