//! Where clients must log in, operators need a credential too.

use std::fs;
use std::io::Read;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::client::{Client, get};
use crate::{PROGRAM, cluster, expect_output, run};

const PASSWORD: &str = "the-password-of-the-console";

#[test]
fn backups_changes_of_members_and_the_console_need_a_credential() {
    let directory = tempfile::tempdir().unwrap();
    let [users, password, saved] =
        ["users", "password", "saved"].map(|it| directory.path().join(it).display().to_string());
    assert!(run(&["user", "postgres", "--users-file", &users], "word").0);
    fs::write(&password, PASSWORD).unwrap();
    let cluster = cluster(1, &["--users-file", &users, "--console-password-file", &password]);
    let node = cluster.peer_endpoint(0);

    expect_output(&["members", &node], true, "n0");
    for (command, succeeds, outcome) in [
        (["backup", &saved, "--endpoints", &node], true, "keys"),
        (["members", &node, "--remove", "n7"], false, "member not found"),
    ] {
        let with = |file| [&command[..], &["--logins-file", file]].concat();
        expect_output(&command, false, "needs a credential");
        expect_output(&with(&password), false, "needs a credential");
        expect_output(&with(&users), succeeds, outcome);
    }
    let (has_succeeded, text) = run(&["restore", &saved, "--endpoints", &node], "");
    assert!(!has_succeeded && text.contains("needs a credential"), "{text}");
    assert!(!text.contains("not its client port"), "{text}");

    fs::write(&users, "#revoked\n").unwrap();
    let guessed = ["members", &node, "--remove", "n7", "--logins-file", &users];
    expect_output(&guessed, false, "needs a credential");

    assert!(get(cluster.base_port(), "/ranges").starts_with("HTTP/1.1 401"));
    assert!(get(cluster.base_port(), "/database").starts_with("HTTP/1.1 401"));
    let headers = format!("host: localhost\r\nauthorization: Bearer {PASSWORD}");
    let request = format!("GET /ranges HTTP/1.1\r\n{headers}\r\nconnection: close\r\n\r\n");
    let mut console = Client::open(&format!("127.0.0.1:{}", cluster.base_port() + 2));
    let mut page = String::new();
    console.raw(request.as_bytes()).flush().stream.read_to_string(&mut page).unwrap();
    assert!(page.contains("Ranges: "), "{page}");
}

#[test]
fn the_password_of_postgres_protects_the_console() {
    let cluster = cluster(1, &[]);
    let mut client = Client::new(&cluster.endpoint(0));
    client.rows("CREATE TABLE secret (id int PRIMARY KEY); ALTER TABLE secret SPLIT AT VALUES (1)");
    let shown =
        || ["/ranges", "/database"].map(|it| get(cluster.base_port(), it).contains("secret"));
    testkit::wait_for("the split", || (shown() == [true; 2]).then_some(()));
    client.rows("ALTER ROLE postgres PASSWORD 'own'");
    assert_eq!(shown(), [false; 2]);
}

#[test]
fn the_password_of_postgres_protects_the_peer_port_of_every_node() {
    const NOBODY: u32 = 65_534;
    let directory = tempfile::tempdir().unwrap();
    if !cfg!(target_os = "linux") || directory.path().metadata().unwrap().uid() != 0 {
        return eprintln!("SKIPPED: becoming another user needs root on Linux");
    }
    // That user may be unable to enter the directory of the build.
    let program = directory.path().join("program");
    assert!(Command::new("cp").arg(PROGRAM).arg(&program).status().unwrap().success());
    for path in [directory.path(), &program] {
        fs::set_permissions(path, fs::Permissions::from_mode(0o777)).unwrap();
    }
    let cluster = cluster(2, &[]);
    let expect = |user, line: &str, expected| {
        let mut command = Command::new(&program);
        command.args(line.split(' ')).arg(cluster.peer_endpoint(1));
        let output = command.uid(user).current_dir(&directory).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains(expected), "{line}: {text}");
    };
    Client::new(&cluster.endpoint(1)).rows("CREATE TABLE t (id int)");
    expect(NOBODY, "backup open --endpoints", "keys");
    expect(NOBODY, "members --remove n7", "member not found");
    Client::new(&cluster.endpoint(0)).rows("ALTER ROLE postgres PASSWORD 'own'");
    for line in ["backup closed --endpoints", "restore open --endpoints", "members --remove n7"] {
        expect(NOBODY, line, "needs a credential");
    }
    expect(NOBODY, "members", "n0");
    expect(0, "backup own --endpoints", "keys");
}
