//! From the options of a job to its submission.

mod catalog;
pub mod configuration;
mod formats;
mod inputs;
pub mod options;
mod programs;
pub mod properties;
mod sampling;
mod settings;
mod snapshots;
mod staging;

use std::io;

use mapreduce::interface::Submission;
use mapreduce::master::check_size;

use crate::formats::codec::Codec;
use crate::net::token::{Token, random};
use crate::plan::Plan;
use crate::storage::Storage;
use options::Options;
pub use settings::Settings;

/// A job whose staging folder exists.
pub struct Prepared {
    pub plan: Plan,
    pub submission: Submission,
    /// What the user should know, such as the settings without an effect.
    pub notices: Vec<String>,
}

/// The facts that a client knows about the workers.
#[derive(Clone, Copy)]
pub struct Workers {
    /// Whether they have the same user in GFS as the client.
    pub have_same_user: bool,
    /// Whether all that run now know the format of plans with side files.
    pub are_current: bool,
}

/// Checks a job against its files, and creates its staging folder.
pub fn prepare(
    options: &Options,
    storage: &Storage,
    token: &Token,
    workers: Workers,
) -> io::Result<Prepared> {
    let nonce = u64::from_le_bytes(random());
    let Settings { mut plan, name, policy, division, has_ranges, notices } =
        Settings::new(options, nonce).map_err(io::Error::other)?;
    let storage = &storage.with_umask(plan.umask);
    if storage.entry(&plan.output)?.is_some() {
        let why = format!("the output {} exists: remove it, or choose another", plan.output);
        return Err(io::Error::other(why));
    }
    // Any program may leave side files.
    plan.allows_side_files = workers.are_current;
    let mut files = inputs::find(&options.input, division.subdirectories, storage)?;
    let mut codecs = files.iter().filter_map(|file| Codec::of(&file.location));
    plan.extras.has_later_codecs = codecs.any(|codec| !codec.is_in_first_format());
    let staged = staging::create(&mut plan, options, storage).and_then(|()| {
        snapshots::take(&mut plan, &mut files, storage, workers.have_same_user)?;
        let mut splits = inputs::divide(&files, &division, &plan, storage)?;
        for (index, split) in (0..).zip(&mut splits) {
            split.place = token.seal_split(&plan, index, &split.place);
        }
        for name in ["mapreduce_job_maps", "mapred_map_tasks"] {
            plan.environment.push((name.into(), splits.len().to_string()));
        }
        let reduces = plan.reduces;
        let mut submission =
            Submission { nonce, name, plan: token.seal(&plan), splits, reduces, policy };
        check_size(&submission).map_err(io::Error::other)?;
        if has_ranges && plan.reduces > 1 {
            plan.partitioner = sampling::find_ranges(&plan, &files, storage)?;
            submission.plan = token.seal(&plan);
            check_size(&submission).map_err(io::Error::other)?;
        }
        Ok(submission)
    });
    // The first error says more than one of the removal.
    let submission = staged.inspect_err(|_| _ = plan.clean_up(storage))?;
    Ok(Prepared { plan, submission, notices })
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIXED: Workers = Workers { have_same_user: true, are_current: false };

    /// A job that has a setting of each kind that format 2 has added.
    const LATER_JOB: &str = "-input /in -output /out -inputformat NLineInputFormat -mapper cat \
        -reducer aggregate -outputformat SequenceFileOutputFormat -lazyOutput -partitioner fields \
        -D mapred.output.compress=true -D dfs.replication=2 -D mapreduce.map.env=A=b \
        -D mapred.output.compression.codec=org.apache.hadoop.io.compress.SnappyCodec";

    /// A job that has both variants that format 3 has added.
    const COPYING_JOB: &str = "-input /in -output /out -inputformat AutoInputFormat -reducer NONE \
        -outputformat SequenceFileOutputFormat";

    /// A job that has the setting that format 4 has added.
    const PRIVATE_JOB: &str =
        "-input /in -output /out -mapper cat -D fs.permissions.umask-mode=077";

    #[test]
    fn a_plan_has_format_1_unless_a_worker_of_that_format_would_misread_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| format!("{}/{name}", folder.path().display());
        for name in ["in", "in.gz", "in.bz2", "a.zip"] {
            std::fs::write(path(name), "").unwrap();
        }
        let format = |more: &str| {
            let words = format!("-input @in -output @out {more}").replace('@', &path(""));
            let options = Options::parse(&Vec::from_iter(words.split(' '))).unwrap();
            let job = prepare(&options, &Storage::default(), &Token::ephemeral(), MIXED).unwrap();
            job.plan.encode()[0]
        };
        let tuned = "-input @in.gz -files @a.zip -D mapreduce.map.memory.mb=1 \
                     -D mapred.output.compress=true -inputformat TextInputFormat";
        assert_eq!(format(&format!("-mapper cat {tuned}")), 1);
        assert_eq!(format("-reducer cat"), 2);
        for more in [
            "-input @in.bz2",
            "-archives @a.zip",
            "-reducer aggregate",
            "-partitioner fields",
            "-lazyOutput",
            "-inputformat KeyValueTextInputFormat",
            "-outputformat SequenceFileOutputFormat",
            "-D stream.map.input.ignoreKey=false",
            "-D stream.reduce.input=keyonlytext",
            "-D mapreduce.reduce.env=A=b",
            "-D mapred.output.compress=true \
             -D mapred.output.compression.codec=org.apache.hadoop.io.compress.BZip2Codec",
        ] {
            assert_eq!(format(&format!("-mapper cat {more}")), 2, "{more}");
        }
        assert_eq!(format("-outputformat SequenceFileOutputFormat"), 3);
        assert_eq!(format("-inputformat SequenceFileInputFormat -reducer NONE"), 3);
        assert_eq!(format("-mapper cat -D fs.permissions.umask-mode=077"), 4);
    }

    #[test]
    fn the_kept_plans_have_their_settings() {
        for (name, job) in [("plan-2", LATER_JOB), ("plan-3", COPYING_JOB), ("plan-4", PRIVATE_JOB)]
        {
            let options = Options::parse(&Vec::from_iter(job.split(' '))).unwrap();
            let plan = Settings::new(&options, 7).unwrap().plan;
            let sample = format!("{}/tests/samples/{name}", env!("CARGO_MANIFEST_DIR"));
            if std::env::var_os("SYNOD_BLESS").is_some() && !std::fs::exists(&sample).unwrap() {
                std::fs::write(&sample, plan.encode()).unwrap();
            }
            let kept = Plan::decode(&std::fs::read(sample).unwrap()).unwrap();
            assert_eq!(kept.extras, plan.extras);
            assert_eq!(kept.umask, plan.umask);
            assert_eq!((kept.mapper, kept.partitioner), (plan.mapper, plan.partitioner));
        }
    }

    #[test]
    fn a_split_with_a_changed_path_is_refused() {
        let (folder, token) = (tempfile::tempdir().unwrap(), Token::ephemeral());
        let [input, output] = ["in-1", "out"].map(|it| format!("{}/{it}", folder.path().display()));
        std::fs::write(&input, "a\n").unwrap();
        let options = Options::parse(&["-input", &input, "-output", &output, "-mapper", "cat"]);
        let Prepared { plan, submission, .. } =
            prepare(&options.unwrap(), &Storage::default(), &token, MIXED).unwrap();
        let mut sealed = submission.splits[0].place.to_vec();
        assert_eq!(token.open_split(&plan, 0, &sealed).unwrap()[0].file.path, input);
        assert!(token.open_split(&plan, 1, &sealed).is_err());
        let at = memchr::memmem::find(&sealed, input.as_bytes()).unwrap();
        sealed[at + input.len() - 1] = b'2';
        let error = token.open_split(&plan, 0, &sealed).unwrap_err();
        assert!(error.to_string().contains("not signed for this job"), "{error}");
    }
}
