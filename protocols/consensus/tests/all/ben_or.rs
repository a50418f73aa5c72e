//! Symmetry reduction of Ben-Or's protocol.

use std::sync::atomic::AtomicBool;

use checker::Report;
use exhibit::{CheckOptions, Entry, Settings, Watch};

use crate::find;

fn explored(entry: &Entry, mutant: Option<&String>, symmetry: bool) -> Report {
    let settings = Settings { mutant: mutant.cloned(), ..Settings::default() };
    let watch = Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
    let check = CheckOptions { settings, symmetry, ..CheckOptions::default() };
    entry.check(&check, watch).expect("The protocol can be explored.")
}

/// Nodes that propose the same value are interchangeable. Treating them so changes neither the
/// verdict, of the protocol or of a mutant, nor the length of a shortest counterexample.
#[test]
fn symmetry_changes_no_verdict() {
    let entry = find("ben-or").expect("The registry contains ben-or.");
    let mutants = (entry.mutants)();
    for mutant in mutants.iter().map(Some).chain([None]) {
        let reduced = explored(entry, mutant, true);
        let full = explored(entry, mutant, false);
        let found = (reduced.verdict, reduced.steps);
        assert_eq!(found, (full.verdict, full.steps), "{reduced}{full}");
        assert!(reduced.distinct < full.distinct, "{reduced}{full}");
    }
}
