//! The measured costs of requests.

use dynamo::lab::entries;

#[test]
fn the_messages_and_delays_of_requests_agree_with_their_formulas() {
    for nodes in [3, 5] {
        let measures = (entries()[0].runs().unwrap().theory)(nodes);
        assert_eq!(measures.len(), 16);
        for measure in measures {
            assert!(measure.holds(), "{measure}");
        }
    }
}
