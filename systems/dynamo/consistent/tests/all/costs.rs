//! The measured costs of a write.

use dynamo_consistent::lab::entries;

#[test]
fn the_messages_and_delays_of_a_write_agree_with_their_formulas() {
    let runs = entries()[0].runs().unwrap();
    for nodes in runs.theory_sizes {
        let measures = (runs.theory)(*nodes);
        assert_eq!(measures.len(), 4);
        for measure in measures {
            assert!(measure.holds(), "{measure}");
        }
    }
}
