//! The two generals: whatever rules they agree on, they can act differently if messengers can be
//! lost.

use checker::Verdict;
use exhibit::theory::faultless_run;
use exhibit::{AtStart, Lab, explored};
use model::NodeId;
use protocols_consensus::lab::disagreement;
use protocols_consensus::two_generals::{AtDawn, General, Order, Rules};

use crate::find;

/// Returns all rules with up to eight messengers by which both generals attack if none is lost.
fn rules() -> impl Iterator<Item = Rules> {
    (0..=8).flat_map(|messengers| {
        let Rules { enough: [first, second], .. } = Rules::cautious(messengers);
        let pairs = (0..=first).flat_map(move |a| (0..=second).map(move |b| [a, b]));
        pairs.map(move |enough| Rules { messengers, enough })
    })
}

/// With the order, and if no messenger is lost, both generals attack.
#[test]
fn both_generals_attack_if_no_messenger_is_lost() {
    for Rules { messengers, enough: [first, second] } in rules() {
        let parameters = format!("k={messengers} first={first} second={second}");
        let lab = Lab::<General>::new(2).with(&parameters);
        let trace = faultless_run(&lab, 1, &[(AtStart::TIME, NodeId(0), Order)], 2);
        let attack = AtDawn::Attack.to_string();
        let attacks = trace.events.iter().filter(|event| event.indications.contains(&attack));
        assert_eq!(attacks.count(), 2, "{parameters}");
    }
}

/// If both generals wait for all messengers that are sent to them, both attack with the order, and
/// neither without it. If the first waits for one more, he never attacks, but the second does.
#[test]
fn the_generals_agree_if_no_messenger_is_lost() {
    let generals = find("two-generals").expect("The registry contains two-generals.");
    for messengers in 1..=8 {
        let report = explored(generals, 2, &format!("k={messengers}"), None);
        assert_eq!((report.verdict, report.is_vacuous()), (Verdict::Holds, false), "{report}");
        let one_more = format!("k={messengers} first={}", messengers / 2 + 1);
        let report = explored(generals, 2, &one_more, None);
        assert_eq!(report.verdict, Verdict::Violated, "{report}");
    }
}

#[test]
fn every_rule_has_a_run_in_which_the_generals_disagree() {
    let mut count = 0;
    for Rules { messengers, enough: [first, second] } in rules() {
        let report = disagreement(&[("k", messengers), ("first", first), ("second", second)]);
        assert_eq!(report.verdict, Verdict::Violated, "{report}");
        let violation = report.violation.as_ref().expect("The report names the violation.");
        assert!(violation.text.contains("attacks, but"), "{report}");
        count += 1;
    }
    assert_eq!(count, 95);
}
