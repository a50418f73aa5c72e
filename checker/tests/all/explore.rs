//! Protocols are explored as their drivers run them, and counterexamples can be replayed.

use crate::{naive, small_protocols};
use checker::{Bounds, Exploration, Flushing, Network, ProtocolSystem, Report, Verdict};
use simulator::{AnySubject, Subject, story};
use small_protocols::{Counting, Flaw, Noting, counting};

fn explore<S: Subject + Clone>(subject: &S, bounds: Bounds) -> Report {
    let subject = &AnySubject::from(subject.clone());
    let one = Exploration::new(&ProtocolSystem::new(subject, bounds.clone())).run();
    let two = Exploration::new(&ProtocolSystem::new(subject, bounds)).threads(2).run();
    assert_eq!(
        (one.verdict, one.steps),
        (two.verdict, two.steps),
        "the number of threads changes nothing"
    );
    if one.verdict == Verdict::Holds {
        let counts = |report: &Report| (report.distinct, report.generated, report.depth);
        assert_eq!(counts(&one), counts(&two));
        assert_eq!(one.marks, two.marks);
    }
    one
}

fn crashes(crashes: u16) -> Bounds {
    Bounds { crashes, ..Bounds::default() }
}

#[test]
fn a_response_before_the_sync_is_caught_by_a_crash() {
    let subject = counting(Flaw::Early);
    assert_eq!(explore(&subject, crashes(0)).verdict, Verdict::Holds, "it takes a crash");
    let report = explore(&subject, crashes(1));
    assert_eq!(report.verdict, Verdict::Violated);
    // Expected: request, deliver Add, deliver Added, crash; or the crash before the response.
    assert_eq!(report.steps, 4, "{report}");
    let violation = report.violation.expect("a violated report has one");
    assert_eq!(violation.property, "acknowledged sums are kept");
    assert_eq!(violation.text, "1 was acknowledged, but the sum is 0.");
    story::check(&subject.into(), &report.story).expect("the story can be replayed");
    assert!(report.story.contains("\ncrash n1\n"), "{}", report.story);
    assert!(report.story.contains("violation: "), "{}", report.story);
}

#[test]
fn a_response_after_the_sync_survives_crashes() {
    let report = explore(&counting(Flaw::None), crashes(2));
    assert_eq!(report.verdict, Verdict::Holds, "{report}");
    assert!(report.marks[0].reached && report.outside == 0);
    assert!(report.bounds.iter().any(|bound| bound == "crashes: at most 2"));
}

#[test]
fn one_addition_has_as_many_states_as_counted_by_hand() {
    let subject = Counting { requests: vec![1], ..counting(Flaw::None) };
    // In turn: nothing, Add in flight, saved and held, synced with Added in flight, acknowledged.
    let report = explore(&subject, crashes(0));
    assert_eq!((report.distinct, report.generated, report.depth), (5, 5, 5));
}

#[test]
fn only_a_network_that_duplicates_adds_twice() {
    let subject = counting(Flaw::None);
    let report = explore(&subject, Bounds { network: Network::Duplicating, ..crashes(0) });
    // Expected: a request for 2, and Add arrives twice.
    assert_eq!((report.verdict, report.steps), (Verdict::Violated, 3), "{report}");
    story::check(&subject.into(), &report.story).expect("the story can be replayed");
    assert!(report.story.contains("\nduplicate n0 n1 Add(2)\ndeliver"), "{}", report.story);
}

#[test]
fn choices_are_enumerated_and_shown() {
    let subject = Noting { has_flaw: true };
    let report = explore(&subject, crashes(0));
    // Expected: the request at n0 is noted as 11, and flushed.
    assert_eq!((report.verdict, report.steps), (Verdict::Violated, 2), "{report}");
    assert!(report.story.contains("\nchoose 1\nrequest n0 10\n"), "{}", report.story);
    story::check(&subject.into(), &report.story).expect("the story can be replayed");
}

#[test]
fn a_panic_is_a_violation() {
    let subject = counting(Flaw::Panic);
    let report = explore(&subject, crashes(0));
    assert_eq!((report.verdict, report.steps, report.exit_code()), (Verdict::Violated, 4, 1));
    let violation = report.violation.as_ref().expect("a violated report has one");
    assert!(violation.text.starts_with("The client cannot take 1. ("), "{violation}");
    story::check(&subject.into(), &report.story).expect("the story can be replayed");
}

#[test]
fn an_unreached_mark_is_reported() {
    let subject = Counting { has_unreachable_mark: true, ..counting(Flaw::None) };
    let report = explore(&subject, crashes(0));
    assert_eq!(
        report.unreached_marks().map(|mark| mark.name).collect::<Vec<_>>(),
        ["the sum is 200"]
    );
    assert!(!report.is_vacuous());
    assert_eq!(report.headline, "holds within these bounds; 1 of 2 marks not reached");
    let first = format!("counter, 2 nodes: {}", report.headline);
    assert_eq!(report.to_string().lines().next(), Some(first.as_str()), "{report}");
    assert!(report.line().contains(&report.headline), "{}", report.line());
    let without_requests = Counting { requests: Vec::new(), ..subject };
    let report = explore(&without_requests, crashes(0));
    assert!(report.is_vacuous() && report.distinct == 1);
    assert!(report.to_string().contains("no mark was reached"), "{report}");
}

#[test]
fn only_fifo_links_keep_the_order() {
    // The sum is 1 before it is 3 only if the requests arrive in order.
    let subject = counting(Flaw::None);
    let lossy = explore(&subject, Bounds::default());
    let fifo = explore(&subject, Bounds { network: Network::Fifo { copies: 1 }, ..crashes(0) });
    assert!(fifo.distinct < lossy.distinct, "{fifo}{lossy}");
}

#[test]
fn cached_steps_lead_to_the_same_states() {
    for network in
        [Network::Lossy { copies: 1 }, Network::Lossy { copies: 2 }, Network::Duplicating]
    {
        for (flushing, crashes) in [(Flushing::Free, 0), (Flushing::Free, 1), (Flushing::Eager, 1)]
        {
            let bounds =
                Bounds { network, crashes, timeouts: Some(2), flushing, ..Bounds::default() };
            let subject = Noting::default();
            let naive = naive::Naive::new(&subject, &bounds).count();
            let report = explore(&subject, bounds);
            assert_eq!(report.verdict, Verdict::Holds);
            assert_eq!((report.distinct, report.generated), naive, "{report}");
        }
    }
}

#[test]
fn a_report_is_one_line_of_json() {
    let report = explore(&counting(Flaw::Early), crashes(1));
    let line = serde_json::to_string(&report).expect("a report is plain data");
    assert!(!line.contains('\n'));
    let value: serde_json::Value = serde_json::from_str(&line).expect("it is JSON");
    assert_eq!(value["verdict"], "violated");
    assert_eq!(value["headline"], "violated after 4 steps");
    assert_eq!(value["subject"], "counter, 2 nodes");
    assert_eq!(value["violation"]["property"], "acknowledged sums are kept");
    for field in ["distinct", "generated", "depth", "seconds", "states_per_s", "bytes_per_state"] {
        assert!(value[field].is_number(), "{field}");
    }
}
