//! Whole jobs beside Hadoop and `sort`, the gain of backups, and the cost of nodes and data.

use std::fs;
use std::num::NonZero;
use std::path::{Path, absolute};
use std::process::Command;
use std::time::Instant;

use anyhow::{Result, ensure};

use super::cluster::Cluster;
use super::inputs::{example, write_records, write_text};
use crate::measure::{Benchmark, Contender, Round, Samples, counted};
use crate::process::{Run, command};

/// The size of an input without `--mib`.
const USUAL_MIB: u64 = 1024;

/// The examples beside Hadoop's local job runner and beside `sort`.
pub const JOBS: Benchmark = Benchmark {
    name: "jobs",
    about: "word count and sort of 1 GiB on this machine, beside Hadoop and sort",
    has_peer: true,
    round: |round, samples| {
        let mut chosen = [WORD_COUNT, SORT].into_iter().filter(|it| round.size.includes(it.name));
        chosen.try_for_each(|job| job.measure(round, samples))
    },
};

/// The effect of one slow worker.
pub const BACKUPS: Benchmark = Benchmark {
    name: "backups",
    about: "24 maps that wait for 1 s on three workers and for 20 s on the fourth",
    has_peer: false,
    round: backups,
};

/// The time of a sort on clusters.
pub const GROWTH: Benchmark = Benchmark {
    name: "growth",
    about: "a sort of 256 MiB and of 1 GiB, on 1 and on 3 nodes with one slot each",
    has_peer: false,
    round: growth,
};

/// An example, with the pipeline that computes the same.
struct Job {
    name: &'static str,
    write_input: fn(&Path, u64) -> Result<()>,
    /// It reads the file `in`, and writes `expected`.
    pipeline: &'static str,
    /// Further options for Synod. Hadoop streaming cannot sample, so it sorts only within parts.
    options: &'static str,
}

const WORD_COUNT: Job = Job {
    name: "word-count",
    write_input: |file, bytes| write_text(file, bytes, 1),
    pipeline: r#"tr ' ' '\n' < in | sort | uniq -c | awk '{ print $2 "\t" $1 }' > expected"#,
    options: "",
};

const SORT: Job = Job {
    name: "sort",
    write_input: write_records,
    pipeline: "sort in > expected",
    options: "-partitioner range",
};

impl Job {
    fn measure(&self, round: &Round, samples: &mut Samples) -> Result<()> {
        let (folder, mib) = (tempfile::tempdir()?, round.size.mib.unwrap_or(USUAL_MIB));
        let (folder, point) = (folder.path(), format!("{}, {mib} MiB", self.name));
        (self.write_input)(&folder.join("in"), mib << 20)?;
        let plain = seconds(&mut shell(self.pipeline, folder))?;
        shell("sync expected", folder).read()?;
        for contender in &round.contenders {
            let own = seconds(self.command(contender)?.current_dir(folder))?;
            shell("sort -m out/part-* | cmp - expected && rm -r out", folder).read()?;
            samples.add(contender.name, &point, "MiB/s", mib as f64 / own);
        }
        samples.add("sort", &point, "MiB/s", mib as f64 / plain);
        Ok(())
    }

    /// Returns the job with one task at a time and one reduce for each core.
    fn command(&self, contender: &Contender) -> Result<Command> {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get).to_string();
        let options = ["-input", "in", "-output", "out", "-numReduceTasks", &cores];
        let (options, program) = (example(self.name, &options)?, absolute(&contender.program)?);
        let mut run = command(&program, &format!("run {}", self.options));
        if contender.is_peer {
            ensure!(program.is_dir(), "this benchmark takes no --peer");
            run = command("java", "-Xmx4g -cp");
            run.arg(program.join("*")).arg("org.apache.hadoop.streaming.HadoopStreaming");
            let properties = [
                format!("mapreduce.local.map.tasks.maximum={cores}"),
                format!("mapreduce.local.reduce.tasks.maximum={cores}"),
                "mapreduce.client.progressmonitor.pollinterval=50".into(),
                // Its splits of local files are otherwise half as large as Synod's.
                format!("fs.local.block.size={}", 64 << 20),
                "hadoop.tmp.dir=${user.dir}/hadoop".into(),
            ];
            run.args(properties.iter().flat_map(|property| ["-D", property]));
        }
        run.args(options).env("LC_ALL", "C");
        Ok(run)
    }
}

/// The tasks wait instead of computing, so that four workers need no four cores.
fn backups(round: &Round, samples: &mut Samples) -> Result<()> {
    const MAPPER: &str = "sh -c 'if test $NODE = 0; then sleep 20; else sleep 1; fi; cat'";
    for contender in &round.contenders {
        let (folder, cluster) = (tempfile::tempdir()?, Cluster::start(&contender.program, 4)?);
        fs::write(folder.path().join("in"), "a line\n".repeat(24))?;
        for (point, has_backups) in [("with backups", true), ("without backups", false)] {
            let mut run = cluster.client(&format!(
                "run -input in -output {has_backups} -D mapreduce.job.maps=24 \
                 -D mapreduce.map.speculative={has_backups} -mapper"
            ));
            if round.size.includes(point) {
                let time = seconds(run.arg(MAPPER).current_dir(folder.path()))?;
                samples.add(contender.name, point, "s", time);
            }
        }
    }
    Ok(())
}

fn growth(round: &Round, samples: &mut Samples) -> Result<()> {
    let (folder, most) = (tempfile::tempdir()?, round.size.mib.unwrap_or(USUAL_MIB));
    for mib in [most.div_ceil(4), most] {
        write_records(&folder.path().join("in"), mib << 20)?;
        for (contender, nodes) in round.contenders.iter().flat_map(|it| [(it, 1), (it, 3)]) {
            let point = format!("{mib} MiB on {}", counted(nodes.into(), "node"));
            if !round.size.includes(&point) {
                continue;
            }
            let cluster = Cluster::start(&contender.program, nodes)?;
            let mut run = cluster.client("run -input in -output out -mapper cat -numReduceTasks 3");
            samples.add(contender.name, &point, "s", seconds(run.current_dir(folder.path()))?);
            fs::remove_dir_all(folder.path().join("out"))?;
        }
    }
    Ok(())
}

/// Runs both jobs, for profile-guided optimisation.
pub fn train(program: &Path, profiles: &Path) -> Result<()> {
    let own = Contender { name: "synod", program: program.into(), is_peer: false };
    for job in [WORD_COUNT, SORT] {
        let folder = tempfile::tempdir()?;
        (job.write_input)(&folder.path().join("in"), 32 << 20)?;
        job.command(&own)?.current_dir(folder.path()).env("LLVM_PROFILE_FILE", profiles).run()?;
    }
    Ok(())
}

fn shell(script: &str, folder: &Path) -> Command {
    let mut shell = command("sh", "-c");
    shell.arg(script).current_dir(folder).env("LC_ALL", "C");
    shell
}

fn seconds(command: &mut Command) -> Result<f64> {
    let start = Instant::now();
    command.read().map(|_| start.elapsed().as_secs_f64())
}
