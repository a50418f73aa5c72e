//! Reads the head of a repository: see gitrepository-layout(5).
//!
//! `cargo install --git` works on a machine without the program `git`, so the files come first.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The commit that is checked out.
pub struct Head {
    pub hash: String,
    /// Existing files, of which one changes or disappears when the head moves.
    pub files: Vec<PathBuf>,
}

/// Returns the head of the repository or worktree whose top folder is `root`.
pub fn read(root: &Path) -> Option<Head> {
    let mut own = root.join(".git");
    if own.is_file() {
        own = root.join(text(&own)?.strip_prefix("gitdir: ")?);
    }
    let shared = own.join(text(&own.join("commondir")).unwrap_or_default());
    let head = text(&own.join("HEAD"))?;
    let mut files = vec![own.join("HEAD")];
    let hash = match head.strip_prefix("ref: ") {
        None => head,
        Some(branch) => {
            let (loose, packed) = (shared.join(branch), shared.join("packed-refs"));
            let hash = text(&loose).or_else(|| find_packed(&packed, branch));
            // A commit on a packed branch creates the loose file, and only the log shows that.
            let others = [packed, own.join("logs/HEAD"), shared.join("reftable/tables.list")];
            files.extend(if loose.is_file() { vec![loose] } else { others.into() });
            hash.or_else(|| ask_git(&own))?
        }
    };
    files.retain(|file| file.is_file());
    let is_hash = hash.len() >= 40 && hash.bytes().all(|digit| digit.is_ascii_hexdigit());
    is_hash.then_some(Head { hash, files })
}

fn text(file: &Path) -> Option<String> {
    Some(fs::read_to_string(file).ok()?.trim().to_string())
}

fn find_packed(file: &Path, branch: &str) -> Option<String> {
    let packed = text(file)?;
    let mut rows = packed.lines().filter_map(|line| line.split_once(' '));
    rows.find(|(_, name)| *name == branch).map(|(hash, _)| hash.to_string())
}

/// Returns the head of a repository that keeps its branches in the binary format reftable.
fn ask_git(folder: &Path) -> Option<String> {
    let mut git = Command::new("git");
    let output = git.arg("--git-dir").arg(folder).args(["rev-parse", "HEAD"]).output().ok()?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_head_is_found_in_every_layout() {
        let root = std::env::temp_dir().join(format!("git-commit-{}", std::process::id()));
        let write = |file: &str, text: &str| {
            fs::create_dir_all(root.join(file).parent().unwrap()).unwrap();
            fs::write(root.join(file), format!("{text}\n")).unwrap();
        };
        let hash = |folder: &str| read(&root.join(folder)).map(|head| head.hash);
        let [a, b, c] = ["a", "b", "c"].map(|digit| digit.repeat(40));

        write("main/.git/HEAD", "ref: refs/heads/main");
        assert_eq!(hash("main"), None, "There is no commit yet.");
        write("main/.git/packed-refs", &format!("# sorted\n{c} refs/heads/m\n{a} refs/heads/main"));
        assert_eq!(hash("main"), Some(a));
        write("main/.git/refs/heads/main", &b);
        assert_eq!(hash("main"), Some(b));
        let watched = ["HEAD", "refs/heads/main"].map(|file| root.join("main/.git").join(file));
        assert_eq!(read(&root.join("main")).unwrap().files, watched);

        write("tree/.git", "gitdir: ../main/.git/worktrees/tree");
        write("main/.git/worktrees/tree/commondir", "../..");
        for head in ["ref: refs/heads/m", &c] {
            write("main/.git/worktrees/tree/HEAD", head);
            assert_eq!(hash("tree").as_ref(), Some(&c));
        }
        write("main/unpacked/Cargo.lock", "");
        assert_eq!(hash("main/unpacked"), None);
        fs::remove_dir_all(root).unwrap();
    }
}
