//! The measured costs of TrueTime and of a commit.

use truetime::lab::{CLOCK, COMMIT};

#[test]
fn the_costs_agree_with_their_formulas() {
    for entry in [CLOCK, COMMIT] {
        let runs = entry.runs().unwrap();
        for nodes in runs.theory_sizes {
            let measures = (runs.theory)(*nodes);
            assert!(!measures.is_empty());
            for measure in measures {
                assert!(measure.holds(), "{measure}");
            }
        }
    }
}
