//! The cost of taking a lock, alone and against all other agents.

use std::prelude::rust_2024::*;
use std::vec;

use exhibit::Lab;
use exhibit::theory::{Measure, even_run};
use model::NodeId;

use super::Node;
use super::interface::{Action, Request, Verb};
use crate::lab::costs::{SETTLED, count_messages};
use crate::shared::Session;

/// Returns the costs for a store and `nodes - 1` agents.
///
/// Each contender reads the free key and commits. All but one meet a conflict, and read again to
/// find the lock taken.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    let agents = nodes as u16 - 1;
    vec![
        Measure::exact(
            nodes,
            "store calls per free lock",
            "one agent takes a lock in an existing session",
            count_calls(nodes, 1),
            ("1 read + 1 commit", 2.0),
        ),
        Measure::exact(
            nodes,
            "store calls per contended lock",
            "all k = n - 1 agents try to take the same lock at the same moment",
            count_calls(nodes, agents),
            ("2k + (k - 1)", f64::from(3 * agents - 1)),
        ),
    ]
}

/// Counts the calls of the store with which some agents try to lock one key, each in its session.
fn count_calls(nodes: usize, contenders: u16) -> f64 {
    let create = |agent| {
        (SETTLED / 2, NodeId(agent), Request::Call(agent, Action::Create(Session::default())))
    };
    let lock = |agent| {
        let steps = vec![(Verb::Lock(agent as u8), "a".into())];
        (SETTLED, NodeId(agent), Request::Call(contenders + agent, Action::Transact(steps)))
    };
    let requests = Vec::from_iter((1..=contenders).map(create).chain((1..=contenders).map(lock)));
    let trace = even_run(&Lab::<Node>::new(nodes), &requests, 1);
    count_messages(&trace, &["Read for ", "Commit for "])
}
