//! The files that programs leave in `mapreduce_task_output_dir`.

use crate::cluster::Site;
use crate::support::{Folder, result, start_gfs};

/// Leaves a file in a directory that all tasks share. The first attempt of each task then fails.
const WRITES: &str = r#"set -eu; cat
    cd "${mapreduce_task_output_dir#file:}"; mkdir -p all/tasks
    number=${mapreduce_task_attempt_id##*_}
    echo $number > all/tasks/$mapred_task_is_map-$mapred_task_partition
    test $number != 0 || { touch failed; exit 1; }"#;

const JOB: &str = "-input|in|-file|writes|-mapper|writes|-reducer|writes|-numReduceTasks|2|\
    -D|mapreduce.map.speculative=false|-D|mapreduce.reduce.speculative=false";

fn prepare(folder: &Folder) {
    folder.write("in/a", "a\n");
    folder.write("in/b", "b\n");
    folder.write("writes", WRITES);
}

fn check(folder: &Folder) {
    assert_eq!(folder.list("out"), ["_SUCCESS", "all", "part-00000", "part-00001"]);
    assert_eq!(folder.list("out/all/tasks"), ["false-0", "false-1", "true-0", "true-1"]);
    assert!(!folder.read("out/all/tasks").contains('0'));
}

#[test]
fn the_files_of_one_successful_attempt_of_each_task_appear_with_the_output() {
    let site = Site::steady(1);
    prepare(&site.folder);
    result(&mut site.command(&format!("run|{JOB}|-output|out")));
    check(&site.folder);

    let (folder, gfs) = (Folder::new(), start_gfs(&[]));
    prepare(&folder);
    let flags = format!("--gfs|{}|--gfs-user|root", gfs.endpoint(0));
    folder.run(&format!("{JOB}|-output|gfs:///out|{flags}"));
    let get = folder.command(&format!("hadoop|{flags}|fs|-get|gfs:///out|out")).output().unwrap();
    assert!(get.status.success(), "{get:?}");
    check(&folder);
}

#[test]
fn no_side_file_replaces_a_part_or_the_file_of_another_task() {
    let folder = Folder::new();
    prepare(&folder);
    for (name, why) in [
        ("same", "two tasks have written same"),
        ("part-00001", "part-00001 in mapreduce_task_output_dir"),
        ("_SUCCESS", "_SUCCESS in mapreduce_task_output_dir"),
    ] {
        folder
            .write("writes", format!("set -u; touch ${{mapreduce_task_output_dir#file:}}/{name}"));
        let error =
            folder.fail(1, "-input|in|-output|out|-file|writes|-mapper|writes|-reducer|NONE");
        assert!(error.contains(why), "{error}");
    }
}
