//! Jobs on clusters of real processes.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use serde_json::Value;
use testkit::{Cluster, Running, free_ports, wait_for_console};

use crate::support::{Folder, PROGRAM, result, sorted_lines, wait_for, wait_for_end, words};

/// A mapper that waits until each node runs one, so that each has the output of a map.
const SPREADS: &str = "touch $HERE/tmp/map$mapreduce_task_partition
                       until test -e $HERE/tmp/map$1; do sleep 0.02; done; exec awk -f words.awk";

/// A reducer that leaves its process number, and waits for the file `go` before it reads.
const WAITS: &str = "echo $$ > $HERE/reduce$mapreduce_task_partition
                     until test -e $HERE/go; do sleep 0.02; done; exec awk -f sum.awk";

/// The worker's folder in a node's data.
const SCRATCH: &str = "synod-mapreduce-scratch";

const PASSWORD: &str = "the-password-of-the-console";

/// A cluster with a folder for jobs.
pub struct Site {
    pub cluster: Cluster,
    pub folder: Folder,
}

impl Site {
    /// Returns a cluster that soon gives up a dead worker.
    pub fn new(nodes: u16, prepare: impl FnOnce(&std::path::Path)) -> Site {
        Site::start(nodes, &["--slots=1", "--worker-timeout=1500"], prepare)
    }

    /// Returns a cluster that gives up no worker of a slow machine.
    pub fn steady(nodes: u16) -> Site {
        Site::start(nodes, &["--slots=1", "--worker-timeout=30000"], |_| {})
    }

    fn start(nodes: u16, more: &[&str], prepare: impl FnOnce(&std::path::Path)) -> Site {
        let folder = Folder::new();
        folder.write("token", "the secret of this test");
        // The nodes read their file again when it changes, so they have one of their own.
        folder.write("tmp/token", "the secret of this test");
        let token = format!("--token-file={}", folder.path("tmp/token").display());
        let password = format!("--console-password-file={}", folder.path("password").display());
        folder.write("password", PASSWORD);
        let flags = [&[&token, &password, "--no-gfs"][..], more].concat();
        Site { cluster: Cluster::prepared(PROGRAM, nodes, &flags, prepare), folder }
    }

    pub fn command(&self, words: &str) -> Command {
        let nodes = Vec::from_iter(self.cluster.nodes().map(|it| self.cluster.endpoint(it)));
        self.folder.command(&format!("{words}|--token-file|token|--endpoints|{}", nodes.join(",")))
    }

    /// Returns the command of a job from `in` to `out`.
    fn run(&self, words: &str) -> Command {
        let here = self.folder.path("");
        self.command(&format!("run|-input|in|-output|out|-cmdenv|HERE={}|{words}", here.display()))
    }

    /// Returns a word count of nine maps, whose reducers wait, and its right result.
    fn word_count(&self, reduces: u32) -> (Command, Vec<String>) {
        let (text, counts) = words(3000, 2);
        self.folder.write("in", text);
        self.folder.write("waits", WAITS);
        self.folder.write("tmp/spreads", SPREADS);
        let [map, sum] =
            ["words", "sum"].map(|it| crate::support::source(&format!("../examples/{it}.awk")));
        let run = self.run(&format!(
            "-file|waits|tmp/spreads|{}|{}|-mapper|spreads {}|-reducer|waits|\
             -numReduceTasks|{reduces}|-D|mapreduce.job.maps=9|\
             -D|mapreduce.reduce.speculative=false",
            map.display(),
            sum.display(),
            self.cluster.nodes().end - 1
        ));
        (run, counts)
    }

    fn page(&self, path: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", self.cluster.base_port() + 2)).unwrap();
        let headers = format!("Host: localhost\r\nAuthorization: Bearer {PASSWORD}");
        write!(stream, "GET {path} HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\r\n").unwrap();
        let mut page = String::new();
        stream.read_to_string(&mut page).unwrap();
        page
    }

    fn check_counts(&self, job: &Value, counts: &[String]) {
        assert_eq!(sorted_lines(&self.folder.read("out")), counts);
        assert_eq!(job["counters"]["Map-Reduce Framework"]["Map input records"], 3000);
        assert!(job["counters"]["Scheduling"]["Lost attempts"].as_u64() > Some(1), "{job}");
        assert!(!self.folder.list("").iter().any(|name| name.starts_with("_staging")));
    }
}

#[test]
fn a_job_survives_its_master_and_a_worker_with_finished_maps() {
    let mut site = Site::new(3, |_| {});
    let (mut run, counts) = site.word_count(3);
    let run = run.arg("--json").stdout(Stdio::piped()).spawn().unwrap();
    (0..3).for_each(|reduce| _ = site.folder.pid(&format!("reduce{reduce}")));
    let leader = site.cluster.leader_after(0);
    site.cluster.kill(leader.node);
    assert!(!site.folder.path("out").exists());
    site.folder.write("go", "");
    let job = serde_json::from_slice(&run.wait_with_output().unwrap().stdout).unwrap();
    site.check_counts(&job, &counts);
}

fn start_worker(site: &Site, contact: u16, port: u16) -> Running {
    let arguments = format!(
        "serve|--with-parent|--role=worker|--slots=1|--worker-timeout=30000|--token-file={}|\
         --data={}|--join={}|--listen=127.0.0.1:{port}/127.0.0.1:{}",
        site.folder.path("tmp/token").display(),
        site.folder.path(&format!("tmp/w{port}")).display(),
        site.cluster.peer_endpoint(contact),
        port + 1
    );
    Running::spawn(PROGRAM, &Vec::from_iter(arguments.split('|').map(String::from)))
}

#[test]
fn the_console_reports_a_killed_worker_and_not_a_stopped_one() {
    let site = Site::start(1, &["--slots=0"], |_| {});
    let admin = site.cluster.base_port() + 2;
    let ports = [free_ports(1), free_ports(1)];
    let [stopped, killed] = ports.map(|port| start_worker(&site, 0, port));
    let named = |json: &Value| ports.map(|port| json.to_string().contains(&format!(":{port}")));
    wait_for_console(admin, "both workers", |it| named(&it["members"]) == [true, true]);
    stopped.stop();
    drop(killed);
    wait_for_console(admin, "the failure alone", |it| {
        named(&it["members"]) == [false, false] && named(&it["findings"]) == [false, true]
    });
}

#[test]
fn workers_without_a_seat_run_a_job_while_the_master_changes() {
    let mut site = Site::start(3, &["--slots=0"], |_| {});
    let _workers = [0, 1, 2].map(|contact| start_worker(&site, contact, free_ports(1)));
    let (mut run, counts) = site.word_count(3);
    let run = run.arg("--json").stdout(Stdio::piped()).spawn().unwrap();
    (0..3).for_each(|reduce| _ = site.folder.pid(&format!("reduce{reduce}")));
    let leader = site.cluster.leader_after(0);
    site.cluster.kill(leader.node);
    site.folder.write("go", "");
    assert!(run.wait_with_output().unwrap().status.success());
    assert_eq!(sorted_lines(&site.folder.read("out")), counts);
}

#[test]
fn a_job_survives_the_crash_of_all_nodes() {
    let mut site = Site::new(3, |_| {});
    let (mut run, counts) = site.word_count(1);
    assert_eq!(result(run.arg("--detach"))["job"], 1);
    let reducer = site.folder.pid("reduce0");
    site.cluster.kill_all();
    wait_for_end(reducer);
    site.folder.write("go", "");
    site.cluster.start().unwrap();
    site.check_counts(&result(&mut site.command("follow|1")), &counts);
}

#[test]
fn a_damaged_map_output_is_made_again() {
    let site = Site::steady(2);
    let (mut run, counts) = site.word_count(4);
    result(run.arg("--detach"));
    (0..2).for_each(|reduce| _ = site.folder.pid(&format!("reduce{reduce}")));
    // The last byte of a map's file belongs to the last reduce, which has not begun.
    for node in 0..2 {
        let job = fs::read_dir(site.cluster.node_data(node).join(SCRATCH)).unwrap().next();
        let files =
            fs::read_dir(job.unwrap().unwrap().path()).unwrap().map(|it| it.unwrap().path());
        let oldest = files
            .filter(|it| it.is_file())
            .min_by_key(|it| it.metadata().unwrap().modified().unwrap());
        let (file, mut bytes) = oldest.map(|it| (it.clone(), fs::read(it).unwrap())).unwrap();
        *bytes.last_mut().unwrap() = b'7';
        fs::write(file, bytes).unwrap();
    }
    site.folder.write("go", "");
    site.check_counts(&result(&mut site.command("follow|1")), &counts);
}

#[test]
fn a_backup_overtakes_a_straggler() {
    let site = Site::steady(2);
    site.folder.write("in", "aaa\nbbb\nccc\nddd\n");
    let mapper = "sh -c 'case $mapred_task_id in *1_0) echo $$ > $HERE/slow; sleep 1000;; \
                  *1_[1-9]) until test -s $HERE/slow; do sleep 0.02; done;; esac; cat'";
    let job = result(
        &mut site.run(&format!("-mapper|{mapper}|-D|mapred.map.tasks=2|-D|mapred.job.name=<i>")),
    );
    assert_eq!(site.folder.read("out"), "aaa\t\nbbb\t\nccc\t\nddd\t\n");
    assert!(job["counters"]["Scheduling"]["Backup attempts"].as_u64() > Some(0));
    wait_for_end(site.folder.pid("slow"));
    let page = site.page("/jobs");
    assert!(page.contains("map1, attempt 0: stopped") && page.contains("&lt;i>"), "{page}");
    let scratch = |node| fs::read_dir(site.cluster.node_data(node).join(SCRATCH)).unwrap().count();
    wait_for("the removal of the job's files", || (scratch(0) + scratch(1) == 0).then_some(()));
}

#[test]
fn only_a_holder_of_the_token_runs_and_kills_jobs() {
    let site = Site::steady(1);
    let (mut run, _) = site.word_count(1);
    result(run.arg("--detach"));
    site.folder.write("token", "the secret of another test");
    for mut command in [run, site.command("kill|1"), site.command("jobs")] {
        let output = command.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(2) && text.contains("another token"), "{text}");
    }
    site.folder.write("token", "the secret of this test\n");
    let reducer = site.folder.pid("reduce0");
    assert!(site.command("kill|1").output().unwrap().status.success());
    assert_eq!(site.command("follow|1").output().unwrap().status.code(), Some(1));
    wait_for_end(reducer);
    assert_eq!(result(&mut site.command("jobs"))["state"], "killed");
    assert_eq!(site.folder.list(""), ["in", "password", "reduce0", "tmp", "token", "waits"]);
}

#[test]
fn jobs_and_the_shuffle_work_over_tls_with_the_token_of_up() {
    let folder = Folder::new();
    let openssl = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key \
                   -out cert -subj /CN=node -addext subjectAltName=IP:127.0.0.1 \
                   -addext basicConstraints=critical,CA:FALSE";
    let made =
        Command::new("openssl").args(openssl.split(' ')).current_dir(folder.path("")).output();
    assert!(made.unwrap().status.success());
    let files = [("cert-file", "cert"), ("key-file", "key"), ("trusted-ca-file", "cert")];
    let files = files.map(|(flag, file)| format!("--{flag}={}", folder.path(file).display()));
    let flags = [&files[0], &files[1], &files[2], "--client-cert-auth", "--no-gfs", "--slots=1"];
    let cluster = Cluster::prepared(PROGRAM, 2, &flags, |_| {});
    let token = cluster.data().join("token");
    assert_eq!(std::os::unix::fs::MetadataExt::mode(&token.metadata().unwrap()) & 0o777, 0o600);
    let (text, counts) = words(3000, 4);
    folder.write("in", text);
    let words = format!(
        "-input|in|-output|out|-D|mapred.map.tasks=12|-endpoints|{}|-token-file|{}",
        cluster.endpoint(1),
        token.display()
    );
    assert!(folder.fail(2, &format!("{words}|-mapper|cat")).contains("it needs TLS"));
    let words = format!("{words}|-trusted-ca-file|cert");
    assert!(folder.fail(2, &format!("{words}|-mapper|cat")).contains("it demands a certificate"));
    let words = format!("{words}|-cert-file|cert|-key-file|key");
    let job = result(&mut folder.example("word-count", &words));
    assert_eq!(sorted_lines(&folder.read("out")), counts);
    assert!(job["counters"]["Scheduling"]["Lost attempts"].is_null(), "{job}");
}

#[test]
fn a_node_without_clients_counts_no_requests() {
    testkit::check_counts_only_clients(&Cluster::new(PROGRAM, 1), "jobs");
}
