//! The choice of nodes, and retries.

use std::time::Duration;

use nfs::router::{Router, Step, Timing};

fn first_node(router: &Router, file: u64, seconds: u64) -> Step {
    let now = Duration::from_secs(seconds);
    router.next(&mut router.begin(file, now), now)
}

/// Returns the nodes that a request asks while all are silent, and the seconds until it gives up.
fn ask_silent_nodes(nodes: usize) -> (Vec<usize>, u64) {
    let (mut router, mut now) = (Router::new(nodes, Timing::default()), Duration::ZERO);
    let (mut route, mut asked) = (router.begin(1, now), Vec::new());
    loop {
        match router.next(&mut route, now) {
            Step::Ask(node) => {
                asked.push(node);
                now += Timing::default().timeout;
                router.note_failure(node, now);
            }
            Step::Pause(range) => now += range.end,
            Step::GiveUp => return (asked, now.as_secs()),
        }
    }
}

#[test]
fn a_file_leaves_its_home_only_while_that_is_suspected() {
    let mut router = Router::new(3, Timing::default());
    assert_eq!([3, 4, 5].map(|file| first_node(&router, file, 0)), [0, 1, 2].map(Step::Ask));
    router.note_failure(1, Duration::ZERO);
    assert_eq!([4, 5].map(|seconds| first_node(&router, 4, seconds)), [2, 1].map(Step::Ask));
    router.note_success(1);
    assert_eq!(first_node(&router, 4, 1), Step::Ask(1));
}

#[test]
fn a_request_gives_up_after_a_minute_but_not_before_it_has_asked_every_node() {
    assert_eq!(ask_silent_nodes(3), (vec![1, 2, 0, 1], 60));
    assert_eq!(ask_silent_nodes(6), (vec![1, 2, 3, 4, 5, 0], 90));
}
