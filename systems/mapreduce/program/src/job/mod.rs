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

/// Checks a job against its files, and creates its staging folder. `have_same_user` says whether
/// the workers have the same user in GFS as the client.
pub fn prepare(
    options: &Options,
    storage: &Storage,
    token: &Token,
    have_same_user: bool,
) -> io::Result<Prepared> {
    let nonce = u64::from_le_bytes(random());
    let Settings { mut plan, name, policy, division, has_ranges, notices } =
        Settings::new(options, nonce).map_err(io::Error::other)?;
    let storage = &storage.with_umask(plan.umask);
    if storage.entry(&plan.output)?.is_some() {
        let why = format!("the output {} exists: remove it, or choose another", plan.output);
        return Err(io::Error::other(why));
    }
    let mut files = inputs::find(&options.input, division.subdirectories, storage)?;
    let staged = staging::create(&mut plan, options, storage).and_then(|()| {
        snapshots::take(&mut plan, &mut files, storage, have_same_user)?;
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
            prepare(&options.unwrap(), &Storage::default(), &token, true).unwrap();
        let mut sealed = submission.splits[0].place.to_vec();
        assert_eq!(token.open_split(&plan, 0, &sealed).unwrap()[0].file.path, input);
        assert!(token.open_split(&plan, 1, &sealed).is_err());
        let at = memchr::memmem::find(&sealed, input.as_bytes()).unwrap();
        sealed[at + input.len() - 1] = b'2';
        let error = token.open_split(&plan, 0, &sealed).unwrap_err();
        assert!(error.to_string().contains("not signed for this job"), "{error}");
    }
}
