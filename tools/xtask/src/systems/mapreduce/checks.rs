//! The same jobs on Synod and on Hadoop streaming, whose parts must be equal byte for byte.

use std::fs;
use std::path::{Path, absolute};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use tempfile::TempDir;

use super::cluster::Cluster;
use super::inputs::{Random, example, write_records, write_text};
use super::{libraries, probes};
use crate::java::Project;
use crate::process::{Run, command};
use crate::system::{Check, SuiteOptions};

/// Hadoop streaming, with a program that runs many jobs.
pub const HADOOP: Project = Project("systems/mapreduce/conformance");

/// The checks that CI runs.
pub const CHECKS: &[Check] = &[
    Check {
        name: "examples",
        about: "the examples beside Hadoop streaming, also on GFS and while nodes are killed",
        run: examples,
    },
    Check {
        name: "differential",
        about: "awkward inputs and 10 random jobs beside Hadoop streaming",
        run: |program| differential(program, 10),
    },
    Check {
        name: "formats",
        about: "properties, codecs, formats and archives beside Hadoop streaming",
        run: formats,
    },
    Check {
        name: "libraries",
        about: "jobs of mrjob and Luigi, which call `hadoop`",
        run: libraries::check,
    },
];

const COMPARATOR: &str = "-D|mapreduce.job.output.key.comparator.class=\
                          org.apache.hadoop.mapreduce.lib.partition.KeyFieldBasedComparator";

/// Jobs on the awkward inputs, with `|` between their words.
const AWKWARD: &[&str] = &[
    "-input|odd|-mapper|cat|-numReduceTasks|3",
    "-input|odd|-mapper|cat|-reducer|NONE",
    "-input|odd/{a,b}*,odd/[^ab]*.gz|-mapper|tr ' ' '\r'|-reducer|wc -l|-numReduceTasks|20",
    "-input|odd/empty|-mapper|wc -l|-reducer|cat",
    "-input|odd|-cmdenv|X=a=b|-reducer|uniq -c|-mapper|sh -c \"echo ${mapreduce_map_input_file##*/}\
     _$X$mapreduce_job_reduces$mapreduce_task_ismap $0; cat > /dev/null\" '' zero",
    "-D|mapreduce.output.fileoutputformat.compress=true|-D|mapred.output.compression.codec=\
     org.apache.hadoop.io.compress.GzipCodec|-input|odd|-mapper|cat",
    "-D|stream.map.output.field.separator=::|-D|stream.reduce.input.field.separator=,|\
     -D|stream.reduce.output.field.separator= |-D|stream.num.reduce.output.key.fields=2|\
     -D|mapreduce.output.textoutputformat.separator=;|-input|odd|-mapper|cat|-reducer|cat",
];

/// A directory with inputs, the jobs on them, and Hadoop's outputs.
struct Comparison {
    folder: TempDir,
    jobs: Vec<Vec<String>>,
}

/// Runs more random jobs.
pub fn suite(program: &Path, options: &SuiteOptions) -> Result<()> {
    let is_plain = options.packages.is_empty() && options.run == "." && !options.build_only;
    ensure!(is_plain, "this suite takes no options");
    differential(program, 200)
}

fn examples(program: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    fs::create_dir(folder.path().join("texts"))?;
    for seed in 0..6 {
        write_text(&folder.path().join(format!("texts/book{seed}")), 40_000, seed)?;
    }
    write_records(&folder.path().join("records"), 300_000)?;
    let jobs = vec![
        example("word-count", &["-input", "texts", "-numReduceTasks", "3"])?,
        example("grep", &["-input", "texts", "-cmdenv", "PATTERN=q[a-f]+z"])?,
        example("sort", &["-input", "records", "-numReduceTasks", "3"])?,
        example("inverted-index", &["-input", "texts", "-numReduceTasks", "2"])?,
    ];
    let comparison = Comparison::new(folder, jobs)?;
    comparison.run_locally(program)?;
    comparison.run_on_gfs(&absolute(program)?, &["texts", "records"])?;
    let mut cluster = Cluster::start(program, 3)?;
    let (mut round, mut lost) = (0, 0);
    // Each job meets the crash of every node, and so of the master's leader.
    while round < comparison.jobs.len() || lost == 0 {
        let (index, output) = (round % comparison.jobs.len(), format!("killed{round}"));
        let mut run = cluster.client(&format!("run --detach -output {output}"));
        let job = run.args(&comparison.jobs[index]).current_dir(comparison.folder.path()).read()?;
        for node in 0..3 {
            cluster.nodes[node].keep_running(Duration::from_millis(40))?;
            cluster.crash((round + node) % 3)?;
        }
        let result = cluster.client(&format!("follow --json {job}")).read()?;
        let result: Value = serde_json::from_str(&result)?;
        lost += result["counters"]["Scheduling"]["Lost attempts"].as_u64().unwrap_or(0);
        comparison.compare(index, &output)?;
        round += 1;
        ensure!(round < 40, "no crash has hit a running job");
    }
    println!("{round} jobs on a cluster have Hadoop's output, after {lost} lost attempts");
    Ok(())
}

fn differential(program: &Path, count: u64) -> Result<()> {
    let folder = tempfile::tempdir()?;
    write_awkward(&folder.path().join("odd"))?;
    let mut jobs = Vec::from_iter(AWKWARD.iter().map(ToString::to_string));
    for seed in 0..count {
        jobs.push(random_job(folder.path(), seed)?);
    }
    let jobs = jobs.iter().map(|job| words(job)).collect();
    Comparison::new(folder, jobs)?.run_locally(program)
}

fn formats(program: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut jobs = probes::prepare(folder.path())?;
    let mut writers = Vec::new();
    let mut pairs = Vec::new();
    for (index, trip) in probes::round_trips().into_iter().enumerate() {
        let mut run = command(absolute(program)?, &format!("run -output ours{index}"));
        run.args(words(&trip.writer)).current_dir(folder.path()).read()?;
        writers.push(words(&format!("{}|-output|theirs{index}", trip.writer)));
        pairs.push((jobs.len(), jobs.len() + 1));
        jobs.extend(["ours", "theirs"].map(|it| format!("{}|-input|{it}{index}", trip.reader)));
    }
    let jobs = jobs.iter().map(|job| words(job)).collect();
    let comparison = Comparison::after(writers, folder, jobs)?;
    comparison.run_locally(program)?;
    // Both have read the files of both alike. Those must also have the same records.
    pairs
        .into_iter()
        .try_for_each(|(ours, theirs)| comparison.compare(theirs, &format!("synod{ours}")))
}

fn words(job: &str) -> Vec<String> {
    job.split('|').map(String::from).collect()
}

/// Writes files in which equal keys have equal values, because Hadoop does not fix their order.
fn write_awkward(folder: &Path) -> Result<()> {
    fs::create_dir(folder)?;
    let long = format!("{}\tlong\n", "é".repeat(100_000));
    for (name, content) in [
        ("a crlf", &b"\xEF\xBB\xBFone two\r\n\r\nthree\rfour five six\r\rlast"[..]),
        ("b", b"\xff\xfe\tlatin \xe9\nnul\0byte\t\0\nk\tv\tw\ntab at the end\t\nx::y z::w\n"),
        ("c", b"\xEF\xBB\xBF"),
        ("d", long.as_bytes()),
        ("empty", b""),
        ("member", b"first member\nsecond "),
        ("_hidden", b"never\n"),
        (".hidden", b"never\n"),
    ] {
        fs::write(folder.join(name), content)?;
    }
    let gzip = "gzip -c member > two.gz && gzip -c b >> two.gz && rm member";
    command("sh", "-c").arg(gzip).current_dir(folder).read().map(drop)
}

/// Writes an input, and returns a job with random rules for its keys. The last rule compares the
/// whole key, so that the order is total.
fn random_job(folder: &Path, seed: u64) -> Result<String> {
    let (mut random, mut text) = (Random(seed), String::new());
    let (separator, end) = (random.pick(&["\t", ",", ":"]), random.pick(&["\n", "\r\n", "\r"]));
    for _ in 0..400 {
        let word = random.pick(&["aa", "ab", "abc", "Zz", "éa", "日本", "a b"]);
        let sign = random.pick(&["", "", "-"]);
        let (whole, fraction) = (1 + random.below(120), random.pick(&["", "", ".5", ".25", ".50"]));
        let last = random.below(30);
        text +=
            &format!("{word}{separator}{sign}{whole}{fraction}{separator}{last}{separator}v{end}");
    }
    fs::write(folder.join(format!("in{seed}")), text)?;
    let order = random.pick(&["-k2,2n", "-k2,2nr", "-k1,1r -k3n", "-k1.2,1.2 -k3,3r", "-r -k2,3"]);
    let fields = random.pick(&["-k1,1", "-k2,3", "-k1.2,1.2 -k3", "-k3,3 -k1,2.1"]);
    let mut job = format!(
        "-D|stream.map.output.field.separator={separator}|-D|stream.num.map.output.key.fields=3|\
         -D|mapreduce.map.output.key.field.separator={separator}|-D|mapreduce.job.maps={}|\
         {COMPARATOR}|-D|mapreduce.partition.keycomparator.options={order} -k1",
        1 + random.below(5)
    );
    if random.below(3) > 0 {
        job += &format!(
            "|-D|mapreduce.partition.keypartitioner.options={fields}|\
             -partitioner|org.apache.hadoop.mapred.lib.KeyFieldBasedPartitioner"
        );
    }
    job += random.pick(&["", "|-reducer|cat", "|-reducer|uniq -c"]);
    Ok(format!("{job}|-input|in{seed}|-mapper|cat|-numReduceTasks|{}", 1 + random.below(4)))
}

impl Comparison {
    /// Runs the jobs on Hadoop.
    fn new(folder: TempDir, jobs: Vec<Vec<String>>) -> Result<Comparison> {
        Comparison::after(Vec::new(), folder, jobs)
    }

    /// Does the same after other jobs, which name their outputs themselves.
    fn after(first: Vec<Vec<String>>, folder: TempDir, jobs: Vec<Vec<String>>) -> Result<Self> {
        let mut java = Project::build(&[HADOOP], folder.path())?;
        java.arg("synod.Jobs").current_dir(folder.path());
        let with_output = |(index, job): (usize, &Vec<String>)| {
            [&job[..], &["-output".into(), format!("hadoop{index}")]].concat()
        };
        let all = first.into_iter().chain(jobs.iter().enumerate().map(with_output));
        for (index, job) in all.enumerate() {
            let file = folder.path().join(format!("job{index}"));
            fs::write(&file, job.join("\0") + "\0")?;
            java.arg(file);
        }
        java.read()?;
        Ok(Comparison { folder, jobs })
    }

    fn run_locally(&self, program: &Path) -> Result<()> {
        for (index, job) in self.jobs.iter().enumerate() {
            let mut run = command(absolute(program)?, &format!("run -output synod{index}"));
            run.args(job).current_dir(self.folder.path()).read()?;
            self.compare(index, &format!("synod{index}"))?;
        }
        println!("{} jobs have Hadoop's output", self.jobs.len());
        Ok(())
    }

    /// Runs the jobs on the cluster of `up`, with inputs and outputs in the GFS that it starts.
    fn run_on_gfs(&self, program: &Path, inputs: &[&str]) -> Result<()> {
        let (port, gfs) = (ports::reserve(30), program.with_file_name("synod-gfs"));
        ensure!(gfs.exists(), "this check needs {}", gfs.display());
        let in_folder = |program: &Path, words: String| {
            let mut command = command(program, &words);
            command.current_dir(self.folder.path());
            command
        };
        let files =
            |words: String| in_folder(&gfs, format!("{words} --endpoints 127.0.0.1:{}", port + 5));
        let client =
            |words: &str| in_folder(program, format!("{words} --endpoints 127.0.0.1:{port}"));
        let mut up =
            in_folder(program, format!("up --base-port {port}")).stdout(Stdio::null()).start()?;
        up.wait_for(Duration::from_secs(60), || client("jobs").read())?;
        for input in inputs {
            files(format!("put {input} /{input}")).read()?;
        }
        for (index, job) in self.jobs.iter().enumerate() {
            let moved = |word: &String| match inputs.contains(&&**word) {
                true => format!("gfs:///{word}"),
                false => word.clone(),
            };
            let mut run = client(&format!("run --json -output gfs:///out/gfs{index}"));
            let result: Value = serde_json::from_str(&run.args(job.iter().map(moved)).read()?)?;
            let near = result["counters"]["Scheduling"]["Data-local maps"].as_u64();
            ensure!(near >= result["maps"]["total"].as_u64(), "maps are far from chunks: {result}");
            files(format!("get /out/gfs{index}")).read()?;
            self.compare(index, &format!("gfs{index}"))?;
        }
        let left = files("ls /out".into()).read()?;
        ensure!(!left.contains("_staging"), "a job has not cleaned up:\n{left}");
        println!("{} jobs on GFS have Hadoop's output", self.jobs.len());
        up.stop()
    }

    fn compare(&self, index: usize, output: &str) -> Result<()> {
        let job = &self.jobs[index];
        let mut both = [self.read(output)?, self.read(&format!("hadoop{index}"))?];
        if job.iter().any(|word| word == "NONE") {
            // Hadoop numbers its maps by their sizes, and Synod by their places in the input.
            both.iter_mut().for_each(|(_, contents)| contents.sort());
        }
        let [(names, contents), (expected_names, expected)] = both;
        ensure!(names == expected_names, "{job:?} has {names:?}, on Hadoop {expected_names:?}");
        ensure!(contents.iter().any(|it| !it.is_empty()), "{job:?} has an empty output");
        for (own, other) in contents.iter().zip(&expected) {
            let same = own.iter().zip(other).take_while(|(a, b)| a == b).count();
            let show = |it: &[u8]| {
                it[same.saturating_sub(60)..it.len().min(same + 60)].escape_ascii().to_string()
            };
            ensure!(own == other, "{job:?} has\n{}\nand on Hadoop\n{}", show(own), show(other));
        }
        Ok(())
    }

    /// Returns the names and the decompressed contents of an output, without Hadoop's checksums.
    fn read(&self, output: &str) -> Result<(Vec<String>, Vec<Vec<u8>>)> {
        let folder = self.folder.path().join(output);
        let names = fs::read_dir(&folder)?.flatten().map(|it| it.file_name().display().to_string());
        let mut names = Vec::from_iter(names.filter(|name| !name.ends_with(".crc")));
        names.sort();
        let read = |name: &String| match name.ends_with(".gz") {
            true => command("gzip", "-dc").arg(folder.join(name)).output().map(|it| it.stdout),
            false => fs::read(folder.join(name)),
        };
        let contents = names.iter().map(read).collect::<Result<_, _>>()?;
        Ok((names, contents))
    }
}
