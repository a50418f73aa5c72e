//! The shell `sqlite3` as a client, and as the reference for what writes do.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use crate::install;
use crate::process::{Run, command};
use crate::system::Check;

/// The checks that CI runs.
pub const CHECKS: &[Check] = &[
    Check {
        name: "sqlite3",
        about: "replicas dump alike, and as sqlite3 does after their SQL in the order of commits",
        run: compare,
    },
    Check {
        name: "dump",
        about: "a file and a dump of sqlite3 are adopted, and a write has the same effect on them",
        run: move_in,
    },
];

const SCHEMA: &str = "
    CREATE TABLE rooms (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, seats REAL);
    CREATE TABLE meetings (room REFERENCES rooms ON DELETE CASCADE, title);
    CREATE TABLE tags (tag PRIMARY KEY, uses) WITHOUT ROWID";

/// The effect of each depends on the writes before it. `#` stands for a small number.
const UPDATES: [&str; 5] = [
    // With `=`, a premise would fail the write if the name has gone to another row meanwhile.
    "DELETE FROM rooms WHERE name LIKE 'r#'; INSERT INTO rooms (name, seats) VALUES ('r#', #.5)",
    "INSERT INTO meetings SELECT max(id), x'0#' FROM rooms",
    "INSERT INTO tags VALUES (#, 1) ON CONFLICT DO UPDATE SET uses = uses * 3 + #",
    "UPDATE rooms SET seats = seats * 2 + (SELECT count(*) FROM meetings)",
    "DELETE FROM tags WHERE uses % 4 = #",
];

const REPLICAS: usize = 4;

fn compare(program: &Path) -> Result<()> {
    let (sqlite3, folder) = (install::debian("sqlite3", "sqlite3")?, tempfile::tempdir()?);
    let program = std::path::absolute(program)?;
    let bayou = |replica: usize, arguments: &[&str]| {
        let mut bayou = command(&program, "");
        bayou.args(arguments).arg(format!("--data=n{replica}")).current_dir(&folder).read()
    };
    let carry = |from, to| bayou(from, &["export", "file"]).and(bayou(to, &["import", "file"]));
    let shell = |file: PathBuf, input: &str| command(&sqlite3, "-bail").arg(file).arg(input).read();
    let file = |replica: usize, view: &str| folder.path().join(format!("n{replica}/{view}.db"));
    let check_alike = |a, b, view| {
        let is_alike = shell(file(a, view), ".dump")? == shell(file(b, view), ".dump")?;
        ensure!(is_alike, "the {view} databases of n{a} and n{b} differ");
        Ok(())
    };
    // The reference chooses rowids as SQLite does.
    bayou(0, &["create", "--keys=sequential"])?;
    let mut writes = vec![(bayou(0, &["write", SCHEMA])?, SCHEMA.to_string())];
    for replica in 1..REPLICAS {
        bayou(replica - 1, &["invite", "invitation"])?;
        bayou(replica, &["create", "--from=invitation"])?;
    }
    for number in 0..60 {
        let sql = UPDATES[number % 5].replace('#', &(number % 3).to_string());
        writes.push((bayou(number % REPLICAS, &["write", &sql])?, sql));
        if number % 7 == 6 {
            let (a, b) = (number % REPLICAS, (number + 1 + number % 3) % REPLICAS);
            bayou(a, &["truncate", "--keep=8"])?;
            carry(a, b).and(carry(b, a)).and(carry(a, b))?;
            check_alike(a, b, "tentative")?;
        }
    }
    (1..REPLICAS).try_for_each(|replica| carry(replica, 0).map(drop))?;
    for replica in 1..REPLICAS {
        carry(0, replica)?;
        check_alike(0, replica, "committed").and(check_alike(0, replica, "tentative"))?;
    }
    let order = "SELECT stamp || '@' || replica FROM bayou_committed ORDER BY number";
    let mut script = "PRAGMA foreign_keys = ON".to_string();
    for name in shell(file(0, "committed"), order)?.lines() {
        let write = writes.iter().find(|(response, _)| response.split(' ').next() == Some(name));
        script.extend(write.map(|(_, sql)| format!("; {sql}")));
    }
    let (reference, dump) = (folder.path().join("reference.db"), ".dump rooms meetings tags");
    shell(reference.clone(), &script)?;
    let (expected, found) =
        (shell(reference, dump)?, shell(file(REPLICAS - 1, "committed"), dump)?);
    ensure!(expected == found, "sqlite3 computes\n{expected}\nbut the replicas have\n{found}");
    println!("{} writes on {REPLICAS} replicas give what sqlite3 computes", writes.len());
    Ok(())
}

fn move_in(program: &Path) -> Result<()> {
    const OLD: &str = "
        CREATE TABLE bills (id INTEGER PRIMARY KEY AUTOINCREMENT, sum);
        CREATE VIRTUAL TABLE notes USING fts5 (text);
        INSERT INTO bills (sum) VALUES (1), (2), (3);
        INSERT INTO notes VALUES ('paid');
        DELETE FROM bills WHERE id > 1";
    const NEXT: &str = "INSERT INTO bills (sum) VALUES (4); INSERT INTO notes VALUES ('not paid')";
    const QUERY: &str = "SELECT * FROM bills; SELECT rowid, * FROM notes('paid')";
    let (sqlite3, folder) = (install::debian("sqlite3", "sqlite3")?, tempfile::tempdir()?);
    let program = std::path::absolute(program)?;
    let shell = |file: &str, input: &str| {
        command(&sqlite3, "-bail").args([file, input]).current_dir(&folder).read()
    };
    shell("old.db", OLD)?;
    std::fs::write(folder.path().join("old.sql"), shell("old.db", ".dump")?)?;
    let sources = [("old.db", "file"), ("old.sql", "dump")];
    for (source, data) in sources {
        for arguments in [["adopt", source], ["write", NEXT]] {
            let mut bayou = command(&program, "");
            bayou.args(arguments).args(["--data", data]).current_dir(&folder).read()?;
        }
    }
    shell("old.db", NEXT)?;
    let expected = shell("old.db", QUERY)?;
    for (source, data) in sources {
        let found = shell(&format!("{data}/committed.db"), QUERY)?;
        ensure!(expected == found, "sqlite3 has\n{expected}\nbut {source} has given\n{found}");
    }
    Ok(())
}
