//! The stories of the lesson.

use crate::support::{PROGRAM, run};

#[test]
fn the_stories_end_as_the_lesson_says() {
    let endings = [
        ("close-to-open", "#3 read [1]"),
        ("not-linearizable", "violation: #3 has read 0 from a"),
        ("repeated-call", "#1 done"),
        ("no-reply-cache", "violation: #1 has failed: MKDIR returns Exists."),
        ("new-verifier", "#2 read [1]"),
        ("constant-verifier", "violation: #2 has read 0 from a"),
    ];
    for (story, ending) in endings {
        let (is_current, text) = run(PROGRAM, &format!("story nfs/{story}"));
        assert!(is_current && text.contains(ending), "{story}: {text}");
    }
}
