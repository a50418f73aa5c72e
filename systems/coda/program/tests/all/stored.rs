//! The kept samples of a server's log, a cache and a backup. Also the stories and the parsers.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use model::Random;

use crate::support::{PROGRAM, Site, has_fuse};

pub fn sample(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples/v1").join(name)
}

#[test]
fn a_server_with_the_kept_log_takes_the_changes_in_the_kept_cache() {
    if !has_fuse() {
        return;
    }
    let copy = |name, to: &Path| {
        assert!(Command::new("cp").arg("-r").arg(sample(name)).arg(to).status().unwrap().success())
    };
    let site = Site::prepared(1, &[], |data| copy("servers/.", data));
    copy("cache", &site.path("a.cache"));
    let _mounts = [site.mount("a", &[]), site.mount("b", &[])];
    site.sync("a b");
    assert_eq!(
        site.shell("cat a/d/f b/offline; readlink b/link; ls b"),
        "later\nnot sent yet\nd/f\nd\nlink\noffline"
    );
    assert_eq!(site.status("b")["conflicts"][0]["copy"], "d/f.conflict-1");
}

/// Starts a server on a copy of the kept log of a format. That much needs no FUSE.
fn serve_kept_log(format: u8) -> Site {
    Site::prepared(1, &[], |data| {
        let kept = sample(&format!("../v{format}/servers/."));
        let copied = Command::new("cp").arg("-r").arg(kept).arg(data).status();
        assert!(copied.unwrap().success());
    })
}

#[test]
fn the_kept_log_of_format_2_has_a_joined_directory_and_equal_files() {
    let site = serve_kept_log(2);
    if !has_fuse() {
        return;
    }
    let _mount = site.mount("a", &[]);
    assert_eq!(site.shell("cd a; echo * */*"), "n n/a n/b n/same");
}

#[test]
fn the_kept_log_of_format_3_has_a_save_by_rename_that_met_a_removal() {
    let site = serve_kept_log(3);
    if !has_fuse() {
        return;
    }
    let _mount = site.mount("a", &[]);
    assert_eq!(site.status("a")["conflicts"][0]["kind"], "removed");
}

#[test]
fn the_kept_log_of_format_4_has_a_repair_after_a_join() {
    let site = serve_kept_log(4);
    if !has_fuse() {
        return;
    }
    let _mount = site.mount("a", &[]);
    assert_eq!(site.shell("cd a; echo * */* */*/*"), "e e/d e/d/x");
    assert_eq!(site.status("a")["conflicts"], serde_json::json!([]));
}

#[test]
fn the_kept_log_of_format_5_has_a_file_that_returned_to_a_taken_name() {
    let site = serve_kept_log(5);
    if !has_fuse() {
        return;
    }
    let _mount = site.mount("a", &[]);
    assert_eq!(site.shell("cd a; stat -c '%n %s' *"), "f 6\nf.conflict-1 8");
}

#[test]
fn the_kept_log_of_format_6_has_two_repairs_that_each_kept_their_own_side() {
    let site = serve_kept_log(6);
    if !has_fuse() {
        return;
    }
    let _mount = site.mount("a", &[]);
    assert_eq!(site.shell("cd a; stat -c '%n %s' *"), "f 8\nf.conflict-2 6");
}

#[test]
fn the_kept_log_of_format_7_takes_a_change_of_a_sparse_file_from_the_kept_cache_of_format_3() {
    let site = serve_kept_log(7);
    if !has_fuse() {
        return;
    }
    site.shell(&format!("cp -r '{}' a.cache", sample("../v7/cache").display()));
    let _mounts = [site.mount("a", &[]), site.mount("b", &[])];
    site.sync("a b");
    let look = "tail -c 12 b/sparse; coda undelete b/removed >/dev/null; stat -c %s b/*
        python3 -c 'import os; print(os.getxattr(\"b/sparse\", \"user.tag\"))'";
    assert_eq!(site.shell(look), "end\noffline\n4\n8388620\nb'red'");
}

#[test]
fn the_kept_log_of_format_8_has_small_files_and_takes_those_in_a_pack_of_the_kept_cache() {
    let mut site = serve_kept_log(8);
    if has_fuse() {
        site.shell(&format!("cp -r '{}' a.cache", sample("../v8/cache").display()));
        let _mounts = [site.mount("a", &[]), site.mount("b", &[])];
        site.sync("a b");
        assert_eq!(site.shell("cat b/sent b/unsent"), "attached\npacked");
    }
    site.servers.kill(0);
    let gfs = format!("--gfs {} --gfs-folder /other", site.gfs.endpoint(0));
    site.shell(&format!("coda backup copy --data {} {gfs}", site.servers.node_data(0).display()));
}

#[test]
fn the_kept_backup_is_restored_whole_or_not_at_all() {
    let mut site = Site::new(1);
    let mut bytes = fs::read(sample("backup")).unwrap();
    fs::write(site.path("kept"), &bytes).unwrap();
    bytes.pop();
    fs::write(site.path("short"), &bytes).unwrap();
    site.fails("coda restore short", "incomplete or damaged");
    assert_eq!(
        site.shell("coda restore kept; coda backup again"),
        "restored 5 objects with 14 bytes\nsaved 5 objects with 14 bytes"
    );
    site.fails("echo text > notes; coda backup notes", "is no backup");
    site.fails("coda backup short", "--replace");
    site.shell("coda backup short --replace");
    site.fails("coda restore again", "the volume has files");

    site.servers.kill(0);
    site.fails("coda backup salvaged", "--data");
    let gfs = format!("--gfs {}", site.gfs.endpoint(0));
    let data = site.servers.node_data(0);
    let command = format!("coda backup salvaged --data {}", data.display());
    site.fails(&command, "needs the server's --gfs");
    site.fails(&format!("{command} {gfs} --gfs-folder /other"), "GFS lacks");
    testkit::back_up_directory(crate::support::PROGRAM, &data, &site.path("salvaged"), &gfs);
    assert!(site.shell("coda restore salvaged --check").contains("5 objects with 14 bytes"));
    site.servers.restart(0).unwrap();
    if has_fuse() {
        let _mount = site.mount("a", &[]);
        assert_eq!(site.shell("coda repair a/d/f --keep earlier; cat a/link"), "repaired\nearlier");
    }
}

#[test]
fn the_stories_have_their_recorded_effects() {
    for name in ["merge", "conflict", "last-writer-wins", "cycle"] {
        let output =
            Command::new(PROGRAM).args(["story", &format!("coda/{name}")]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}

#[test]
fn no_input_makes_a_parser_panic() {
    let table = b"1 2 0:3 / /a\\040b rw - fuse synod-coda:/c%20d rw\n".to_vec();
    let files = ["backup", "cache/journal"].map(|name| fs::read(sample(name)).unwrap());
    let mut random = Random::new(1);
    for round in 0..2000 {
        let small = Vec::from_iter((0..40).map(|_| random.below(3) as u8));
        let mut input = [&files[0], &files[1], &table, &small][round % 4].clone();
        let at = random.below(input.len() as u64) as usize;
        input[at] = random.bits() as u8;
        input.truncate(at + 1 + random.below(2000) as usize);
        synod_coda::fuzzing::decode(&input);
    }
}

#[test]
fn the_kept_backups_are_verified_without_a_cluster() {
    testkit::check_kept_backups(PROGRAM, &["v1/backup", "v2.backup"], ("objects", 5));
    testkit::check_kept_backups(PROGRAM, &["v7/backup"], ("objects", 2));
}
