//! The choice of the peer for a second copy.

use std::time::Duration;

use dapper::copies::Rota;

#[test]
fn peers_take_turns_and_one_that_fails_rests() {
    let (mut rota, peers) = (Rota::default(), ["a", "b", "c"].map(String::from));
    let second = Duration::from_secs;
    let orders = [(); 3].map(|()| rota.next(&peers, second(0)));
    assert_eq!(orders, [[0, 1, 2], [1, 2, 0], [2, 0, 1]]);

    assert!(rota.note_failure("b", second(1)));
    assert_eq!([(); 2].map(|()| rota.next(&peers, second(5))), [[2, 0], [0, 2]]);
    assert!(rota.next(&peers[1..2], second(5)).is_empty());
    assert_eq!(rota.next(&peers[1..2], second(6)), [0]);

    assert!(!rota.note_failure("b", second(6)), "It is logged once.");
    rota.note_success("b");
    assert_eq!(rota.next(&peers[1..2], second(6)), [0]);
}
