//! The stories of the lesson.

use crate::support::run;

#[test]
fn the_stories_end_as_the_lesson_says() {
    let story = |name: &str| run(&["story", &format!("bigtable-fence/{name}")]).unwrap();
    assert!(story("recovery").contains("#2 read [1]"));
    assert!(["#1 unknown", "#4 read []"].iter().all(|effect| story("fence").contains(effect)));
    assert!(story("no-fence").contains("violation: #4 has read [], but #1 was written before."));
}
