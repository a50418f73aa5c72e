//! The counts of responses.

use spans::responses::{Outcome, count, tallies};

#[test]
fn no_response_is_lost_when_the_operations_are_too_many_to_tell_apart() {
    count("get", Outcome::Rejected);
    for number in 0..3000 {
        count(&format!("operation {number}"), Outcome::Failed);
        count("get", Outcome::Ok);
    }
    let all = tallies();
    let get = all.iter().find(|tally| tally.operation == "get").unwrap();
    assert_eq!(Outcome::ALL.map(|outcome| get.of(outcome)), [3000, 1, 0]);
    assert_eq!(all.iter().map(|it| it.of(Outcome::Failed)).sum::<u64>(), 3000);
    assert!(all.len() <= 1025);
}
