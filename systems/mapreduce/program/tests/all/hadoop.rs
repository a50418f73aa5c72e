//! The command line of Hadoop. Conformance runs mrjob and Luigi on it.

use std::process::{Command, Stdio};

use testkit::Cluster;

use crate::support::{Folder, PROGRAM, start_gfs};

/// Runs a script in a folder with a `HADOOP_HOME` of these flags. Returns all that it prints.
fn run(folder: &Folder, flags: &str, script: &str) -> String {
    let script = format!("eval \"$($0 hadoop-home \"it's\" {flags})\"; exec 2>&1; {script}");
    let mut shell = Command::new("sh");
    shell.args(["-c", &script, PROGRAM]).current_dir(folder.path("")).stdin(Stdio::null());
    let output = shell.env_remove("SYNOD_MAPREDUCE_CLUSTER").output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

const FILES: &str = r#"
    fs() { hadoop fs "$@" || echo "exit $?"; }
    fs -mkdir w/d; fs -mkdir -p w/d; fs -mkdir w
    fs -put local/a local/tree w; fs -put local/a w/a; echo new | fs -put -f - w/a
    fs -touchz w/d/_z; fs -cp w/a w/d/b; fs -appendToFile local/a w/d/b; fs -cat 'w/d/[^_]*'
    fs -mv w/a w/d/b; fs -mv w/a w/d; fs -cp w w/d
    fs -ls -C -R w; fs -ls w/none; fs -stat '%n %b %F' 'w/*/b'
    fs -test -d w; fs -test -e w/none; fs -test -q w
    fs -chmod -R 700 w/d; fs -chmod g+rX,u-w w/d/b; fs -stat %A w/d/b
    fs -ls w/tree | sed 's/^\(.\).* \([0-9]*\) [0-9-]* ..:.. /\1 \2 /'
    fs -du -s w; fs -count w | xargs
    fs -get w/tree back; cat back/b; fs -getmerge -nl w/d merged; cat merged; fs -text w/tree/c.gz
    fs -rm w; fs -rmdir w; fs -rm -r ''; fs -rm -f none; fs -rm -r -skipTrash w; fs -test -e w
"#;

const PRINTED: &str = "\
mkdir: `PARENT': No such file or directory\nexit 1
mkdir: `w': File exists\nexit 1
put: `w/a': File exists\nexit 1
new\none
mv: `w/d/b': File exists\nexit 1
cp: `w': cannot be copied or moved into itself\nexit 1
w/d\nw/d/_z\nw/d/a\nw/d/b\nw/tree\nw/tree/b\nw/tree/c.gz
ls: `w/none': No such file or directory\nexit 1
b 8 regular file\nb 4 regular file
exit 1
synod-mapreduce: -q is not supported. Usage: hadoop fs -test [-d] [-e] [-f] [-s] [-z] PATH\nexit 255
r-xr-x---
Found 2 items\n- 4 w/tree/b\n- 26 w/tree/c.gz
42  42  w\n3 5 42 w
two\n\nnew\n\nnew\none\n\nthree
rm: `w': Is a directory\nexit 1
rmdir: `w': Directory is not empty\nexit 1
rm: a path cannot be empty\nexit 1
Deleted w\nexit 1
";

#[test]
fn files_behave_alike_in_gfs_and_on_this_machine() {
    let gfs = start_gfs(&[]);
    for flags in [String::new(), format!("--gfs {} --gfs-user root", gfs.endpoint(0))] {
        let folder = Folder::new();
        folder.write("local/a", "one\n");
        folder.write("local/tree/b", "two\n");
        let printed =
            run(&folder, &flags, &format!("echo three | gzip > local/tree/c.gz\n{FILES}"));
        let parent = match flags.is_empty() {
            true => folder.path("w").display().to_string(),
            false => "gfs:///user/root/w".into(),
        };
        assert_eq!(printed, PRINTED.replace("PARENT", &parent));
    }
}

const UMASKS: &str = r#"
    umask 022
    echo 'cd ${mapreduce_task_output_dir#file:} && mkdir d && cat >d/f' >side
    for mask in 0022 077 002 u=rwx,g=rx,o=; do
        set -- -D fs.permissions.umask-mode=$mask
        hadoop fs "$@" -mkdir -p w/in; echo a | hadoop fs "$@" -put - w/in/a
        mapred streaming "$@" -files side -input w/in -output w/out -mapper 'sh side' 2>log ||
            cat log
        echo $(hadoop fs -stat %a w w/in/a w/out w/out/part-00000 w/out/_SUCCESS w/out/d w/out/d/f)
        hadoop fs -rm -r w >log
    done"#;

#[test]
fn files_and_outputs_get_the_umask() {
    let gfs = start_gfs(&[]);
    for flags in [String::new(), format!("--gfs {} --gfs-user root", gfs.endpoint(0))] {
        let expected = "755 644 755 644 644 755 644\n700 600 700 600 600 700 600\n\
                        775 664 775 664 664 775 664\n750 640 750 640 640 750 640\n";
        assert_eq!(run(&Folder::new(), &flags, UMASKS), expected, "{flags}");
    }
}

#[test]
fn a_private_output_belongs_to_the_submitter() {
    let (folder, gfs) = (Folder::new(), start_gfs(&[]));
    folder.write("token", "the secret of this test");
    let token = format!("--token-file={}", folder.path("token").display());
    let address = format!("--gfs={}", gfs.endpoint(0));
    let workers = Cluster::prepared(PROGRAM, 1, &[&token, &address, "--gfs-user=root"], |_| {});
    assert_eq!(run(&folder, &format!("{address} --gfs-user=root"), "hadoop fs -chmod 777 /"), "");
    let printed = run(
        &folder,
        &format!("--endpoints={} {token} {address} --gfs-user=ann", workers.endpoint(0)),
        "echo a | hadoop fs -put - /in
         mapred streaming -D fs.permissions.umask-mode=077 -input /in -output /out -mapper cat
         hadoop fs -stat '%u %a' /out/part-00000; hadoop fs -cat /out/part-00000",
    );
    assert!(printed.ends_with("ann 600\na\t\n"), "{printed}");
}

#[test]
fn a_job_has_the_paths_and_the_log_of_hadoop() {
    let (folder, gfs) = (Folder::new(), start_gfs(&[]));
    folder.write("count", "cat; cat word; echo reporter:counter:mine,seen,2 >&2");
    let printed = run(
        &folder,
        &format!("--gfs {} --gfs-user root --default-fs hdfs://old:8020", gfs.endpoint(0)),
        "hadoop version; echo a | hdfs dfs -put - in/a
         echo b | hadoop fs -D dfs.replication=3 -put - /w
         hadoop jar \"$HADOOP_HOME\"/share/hadoop/tools/lib/hadoop-streaming-*.jar \
             -D mapreduce.job.queuename=q -D dfs.replication=2 -files count \
             -cacheFile hdfs://old:8020/w#word -input in -output out -mapper count
         hadoop fs -cat hdfs://old:8020/user/root/x/../out/part-*; hadoop fs -stat %r out/p* /w
         hadoop fs -ls hdfs://other/; hadoop jar examples.jar wordcount
         mapred streaming -input in -output failed -mapper false; echo exit $?
         mapred job -kill job_local_0001",
    );
    for part in [
        "Hadoop 3.4.2\n",
        " WARN mapreduce.Job: mapreduce.job.queuename has no effect",
        " INFO mapreduce.Job: Running job: job_local_0001\n",
        " map 100% reduce 100%\n",
        "\n\tmine\n\t\tseen=2\n",
        "Output directory: gfs:///user/root/out\na\t\nb\t\n2\n3\n",
        "add -fs hdfs://other\n",
        "examples.jar cannot run",
        " ERROR mapreduce.Job: job 1 has failed",
        "exit 1\n",
        "job_local_0001 is no job of a cluster",
    ] {
        assert!(printed.contains(part), "{part:?} is not in\n{printed}");
    }
}

#[test]
fn a_link_with_the_name_of_hadoop_works_and_a_real_hadoop_stays() {
    let folder = Folder::new();
    folder.write("real/bin/hadoop", "theirs");
    let printed =
        run(&folder, "", "ln -s $0 hdfs; ./hdfs dfs -cat real/bin/*; $0 hadoop-home real");
    assert!(printed.starts_with("theirs") && printed.contains("another Hadoop"), "{printed}");
    assert_eq!(folder.read("real/bin"), "theirs");
}
