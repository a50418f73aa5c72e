//! Packs scripts that stand in for the programs. `cli/tests/installed.rs` tests the real output.

use std::fs;

use tempfile::TempDir;

use super::content::Content;
use super::*;

/// A program that answers what `dist` asks. The file `NAME.commit` has its commit.
const SCRIPT: &str = r#"#!/bin/sh
case $1 in
    --version) echo "${0##*/} 1.2.3"; cat "$0.commit" ;;
    manual) mkdir -p "$2"; echo page >"$2/${0##*/}.1" ;;
    *) echo "$@" ;;
esac"#;

/// The files that both forms have below their prefix, besides the programs.
const FILES: [&str; 12] = [
    "lib/systemd/system/synod.service",
    "share/bash-completion/completions/synod-etcd",
    "share/fish/vendor_completions.d/synod.fish",
    "share/man/man1/synod.1.gz",
    "share/man/man1/synod-zookeeper.1.gz",
    "share/doc/synod/LICENSE-APACHE",
    "share/doc/synod/LICENSE-MIT",
    "share/doc/synod/LICENSE-LIBRARIES",
    "share/doc/synod/README.md",
    "share/doc/synod/docs/install.md",
    "share/doc/synod/html/docs/install.html",
    "share/doc/synod/deploy/synod.toml",
];

fn programs_of_one_commit() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for program in programs() {
        // A file that this process writes could be inherited by another test's child, and be busy.
        let write = r#"printf '%s\n' "$1" >"$0" && chmod 700 "$0" && echo commit: a >"$0.commit""#;
        command("sh", "-c").args([write, program, SCRIPT]).current_dir(&folder).read().unwrap();
    }
    folder
}

fn assert_is_complete(unpacked: &Path, prefix: &str, zsh: &str) {
    for file in programs().map(|it| format!("bin/{it}")).chain(FILES.map(String::from)) {
        assert!(unpacked.join(&file).is_file(), "{file} is missing");
    }
    let text = |file: &str| fs::read_to_string(unpacked.join(file)).expect(file);
    let canon = text("share/doc/synod/CANON.md");
    assert!(canon.contains("| `raft` (`protocols/order/src/raft/mod.rs`) |"), "{canon}");
    assert!(text("share/doc/synod/docs/lab/stories.md").contains("](../../lab/stories)"));
    assert_eq!(text(zsh), "completions zsh --program synod\n");
    assert!(text(FILES[0]).contains(&format!("\nExecStart={prefix}/bin/synod serve")));
}

#[test]
fn the_archive_has_the_layout_of_usr_local() {
    let folder = programs_of_one_commit();
    let content = Content::collect(folder.path(), String::new()).unwrap();
    let archive = pack_archive(&content, "host", folder.path(), 1).unwrap();
    let listed = command("tar", "-xvvzf").arg(archive).current_dir(&folder).capture().unwrap();
    let listed = listed.out + &listed.err;
    let program = listed.lines().find(|line| line.ends_with("/bin/synod")).expect(&listed);
    assert!(program.contains("-rwxr-xr-x"), "{program}");
    let unpacked = folder.path().join("synod-1.2.3-host");
    assert_is_complete(&unpacked, "/usr/local", "share/zsh/site-functions/_synod");
}

#[test]
fn the_package_names_its_libraries_and_keeps_a_node_on_this_machine() {
    if find_program("dpkg-shlibdeps").is_err() {
        return eprintln!("SKIPPED: building a Debian package needs dpkg-dev");
    }
    let folder = programs_of_one_commit();
    let content = Content::collect(folder.path(), String::new()).unwrap();
    // A script uses no library.
    fs::copy(find_program("true").unwrap(), folder.path().join("synod-etcd")).unwrap();
    let package = debian::pack(&content, folder.path(), 1).unwrap();
    let tree = folder.path().join("tree");
    command("dpkg-deb", "--raw-extract").args([&package, &tree]).read().unwrap();
    assert_is_complete(&tree.join("usr"), "/usr", "share/zsh/vendor-completions/_synod");
    let text = |file: &str| fs::read_to_string(tree.join(file)).expect(file);
    assert!(text("DEBIAN/control").contains("\nDepends: libc6 (>= "));
    assert!(text("DEBIAN/control").contains(", ca-certificates\n"));
    assert_eq!(text("DEBIAN/conffiles"), "/etc/synod.toml\n");
    let settings = text("etc/synod.toml");
    let listeners = Vec::from_iter(settings.lines().filter(|line| line.starts_with("listen-")));
    assert!(listeners.len() == 2 && listeners.iter().all(|it| it.contains("//127.0.0.1:")));
}

#[test]
fn programs_of_different_commits_are_refused() {
    let folder = programs_of_one_commit();
    fs::write(folder.path().join("synod-etcd.commit"), "commit: b").unwrap();
    let error = Content::collect(folder.path(), String::new()).err().unwrap().to_string();
    assert!(error.contains("commit: a") && error.contains("commit: b"), "{error}");
}
