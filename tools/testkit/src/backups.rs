//! Checks what `backup` and `restore` promise in every system, as far as that needs no cluster.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// Checks a program on its kept backups, whose JSON must all have this count.
pub fn check_kept_backups(program: &str, samples: &[&str], (field, count): (&str, u64)) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file");
    let refuses = |bytes: &[u8], line: &str, why: &str| {
        fs::write(&file, bytes).unwrap();
        let result = run(program, &file, line, 2);
        assert!(result["error"].as_str().unwrap().contains(why), "{line}: {result}");
        assert!(fs::read(&file).unwrap() == bytes, "{line} has changed the file");
    };
    for sample in samples {
        let sample = Path::new("tests/samples").join(sample);
        for line in [r#""$0" restore "$1" --check"#, r#"cat "$1" | "$0" restore - --check"#] {
            assert_eq!(run(program, &sample, line, 0)[field], count, "{sample:?}");
        }
        let whole = fs::read(&sample).unwrap();
        let mut flipped = whole.clone();
        flipped[whole.len() / 2] ^= 1;
        for damaged in [&flipped, &whole[..whole.len() - 1], &whole.repeat(2)] {
            refuses(damaged, r#""$0" restore "$1" --check"#, "incomplete or damaged");
        }
    }
    let foreign = b"synod archive 1 other 1\n";
    refuses(foreign, r#""$0" restore "$1""#, "`synod-other restore`");
    refuses(foreign, r#""$0" backup "$1""#, "exists already");
    assert_eq!(directory.path().read_dir().unwrap().count(), 1);
}

/// Runs `backup --data`, and returns its JSON. The directory must not change, and the backup must
/// be private and have a warning.
pub fn back_up_directory(program: &str, data: &Path, backup: &Path, flags: &str) -> Value {
    let contents = || {
        let paths = data.read_dir().unwrap().map(|entry| entry.unwrap().path());
        BTreeMap::from_iter(paths.map(|path| (path.clone(), fs::read(path).ok())))
    };
    let neighbours = || backup.parent().unwrap().read_dir().unwrap().count();
    let before = (contents(), neighbours() + 1);
    let line = format!(r#""$0" backup "$1" --data '{}' {flags}"#, data.display());
    let both = run(program, backup, &format!("{line} --endpoints 127.0.0.1:1"), 2);
    assert!(both["error"].as_str().unwrap().contains("cannot be used with"), "{both}");
    let result = run(program, backup, &line, 0);
    assert!((contents(), neighbours()) == before, "The data has changed, or its copy is left.");
    assert_eq!(backup.metadata().unwrap().permissions().mode() & 0o077, 0);
    assert!(result["warnings"][0].is_string(), "{result}");
    result
}

/// Sends a backup with these flags through a pipe, and through a repository. `restore --check`
/// must find a count in both.
pub fn check_pipe_and_repository(program: &str, flags: &str, (field, count): (&str, &Value)) {
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path().join("repository");
    run(program, &place, r#""$0" repository init "$1""#, 0);
    for line in [
        format!(r#""$0" backup - {flags} | "$0" restore - --check"#),
        format!(
            r#""$0" backup --repository "$1" {flags} >&2; "$0" restore --repository "$1" --check"#
        ),
    ] {
        assert_eq!(&run(program, &place, &line, 0)[field], count, "{line}");
    }
    let verified = run(program, &place, r#""$0" repository verify "$1""#, 0);
    assert_eq!(verified["backups"], 1, "{verified}");
}

/// Checks that a repository must be created, and that it takes the backups with the flags of an
/// `other` cluster only once it is given to that one.
pub fn check_repository_refuses(program: &str, own: &str, other: &str) {
    let directory = tempfile::tempdir().unwrap();
    let back_up = |flags: &str, code| {
        let line = format!(r#""$0" backup --repository "$1" {flags}"#);
        run(program, directory.path(), &line, code)["error"].to_string()
    };
    assert!(back_up(own, 2).contains("repository init"));
    run(program, directory.path(), r#""$0" repository init "$1""#, 0);
    back_up(own, 0);
    back_up(own, 0);
    assert!(back_up(other, 2).contains("belongs to the cluster"));
    back_up(&format!("{other} --new-cluster"), 0);
    back_up(other, 0);
    assert!(back_up(own, 2).contains("belongs to the cluster"));
}

/// Runs a line of a shell with `--json`. `$0` is the program, and `$1` the file.
fn run(program: &str, file: &Path, line: &str, code: i32) -> Value {
    let line = format!("{line} --json");
    let output = Command::new("sh").args(["-c", &line, program]).arg(file).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}
