//! A step that breaks a rule is found, and its story shows it.

use std::sync::atomic::AtomicBool;

use exhibit::Lab;
use model::{NodeId, Rule};
use protocols_order::raft::{Message, Raft};
use simulator::{Campaign, Subject, SystemModel, Violation, campaign};

/// Raft with a rule that it does not follow: heartbeats need no disk.
struct Strict(Lab<Raft<u64>>);

impl Subject for Strict {
    type Process = Raft<u64>;
    type Monitor = <Lab<Raft<u64>> as Subject>::Monitor;

    const RULES: &'static [Rule<Raft<u64>>] = &[Rule {
        name: "heartbeats wait for the disk",
        holds: |step| step.waits_for_disk(|sent| matches!(sent, Message::Heartbeat { .. })),
    }];

    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn nodes(&self) -> usize {
        self.0.nodes
    }

    fn process(&self, node: NodeId) -> Raft<u64> {
        self.0.process(node)
    }

    fn monitor(&self) -> Self::Monitor {
        self.0.monitor()
    }

    fn model(&self) -> SystemModel {
        self.0.model()
    }
}

#[test]
fn a_broken_rule_has_a_story_that_ends_with_its_step() {
    let (subject, runs) = (Strict(Lab::new(3)).into(), Campaign { runs: 1, ..Campaign::default() });
    let report = campaign(&subject, &runs, &AtomicBool::new(false), &mut |_| {});
    let failure = report.first_failure.expect("The first heartbeat breaks the rule.");
    let expected = Violation::Invariant(Strict::RULES[0].name.into(), String::new());
    assert!(failure.violation.is_like(&expected), "{failure}");
    let story = failure.story.expect("Stories check rules, too.");
    assert!(story.trim_end().ends_with("heartbeat"), "{story}");
}
