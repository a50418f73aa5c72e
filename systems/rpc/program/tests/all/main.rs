//! Tests with real sockets and processes. They form one program, which is linked once.

mod binder;
mod calls;
mod drill;
mod generate;
mod repository;
mod sessions;

use std::process::Command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-rpc");

fn loopback() -> std::net::SocketAddr {
    ([127, 0, 0, 1], 0).into()
}

/// Runs the program. Returns whether it has succeeded, and both its outputs.
fn run(words: &str) -> (bool, String) {
    let output = Command::new(PROGRAM).args(words.split(' ')).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.success(), text)
}

/// Starts the example's server. Returns it with its addresses for TCP and UDP.
fn serve(flags: &str) -> (testkit::Running, [std::net::SocketAddr; 2]) {
    let words = Vec::from_iter(format!("example serve {flags}").split(' ').map(String::from));
    let mut server = testkit::Running::spawn(PROGRAM, &words);
    server.wait_for("Serving");
    let addresses = Vec::from_iter(server.log().split_whitespace().flat_map(str::parse));
    (server, addresses.try_into().unwrap())
}

#[test]
fn the_stories_end_as_the_lesson_says() {
    for (story, text, count) in [
        ("maybe", "is unknown", 2),
        ("at-least-once", "executes #1", 3),
        ("at-most-once", "executes #", 2),
        ("at-most-once", "#2 is unknown", 1),
        ("no-incarnation", "VIOLATION The server executes #1 twice", 1),
        ("orphan", "ends the orphan #2", 1),
    ] {
        let (_, output) = run(&format!("story rpc/{story}"));
        assert_eq!(output.matches(text).count(), count, "{output}");
    }
}
