//! The messages that Alice needs to authenticate to Bob, by the tickets that she has.

use exhibit::Lab;
use exhibit::theory::{Measure, scripted_run};
use simulator::trace::TraceEvent;

use super::Party;
use super::interface::{ALICE, MALLORY};

/// Returns the costs of the exchanges of RFC 4120, 3.1 to 3.3. Each has a request and a reply.
pub fn measures(nodes: usize) -> Vec<Measure> {
    let story = format!("request {ALICE} connect\nsettle\n").repeat(2);
    let trace = scripted_run(&Lab::<Party>::new(nodes).into(), &story);
    let convention = "from Alice's request until she trusts Bob; Mallory only passes messages on, \
                      which does not count; Alice preauthenticates without being asked";
    let measure = |what, first_message, formula| {
        let messages = count_messages(&trace.events, first_message);
        Measure::exact(nodes, what, convention, messages, formula)
    };
    vec![
        measure("messages without a ticket", "as-req", ("2 (AS) + 2 (TGS) + 2 (AP)", 6.0)),
        measure("messages with a ticket-granting ticket", "tgs-req", ("2 (TGS) + 2 (AP)", 4.0)),
        measure("messages with a ticket for the service", "ap-req", ("2 (AP)", 2.0)),
    ]
}

/// Counts the messages from Alice's last request of this kind until she next trusts Bob.
fn count_messages(events: &[TraceEvent], first_message: &str) -> f64 {
    let is_start = |event: &TraceEvent| {
        event.node == Some(ALICE) && event.sends.iter().any(|it| it.text.starts_with(first_message))
    };
    let is_end = |event: &TraceEvent| event.indications.iter().any(|it| it.starts_with("trusts"));
    let events = &events[events.iter().rposition(is_start).expect("Alice makes each request.")..];
    let events = &events[..=events.iter().position(is_end).expect("Bob answers Alice.")];
    let messages = events.iter().flat_map(|event| &event.sends);
    messages.filter(|message| message.to == MALLORY).count() as f64
}
