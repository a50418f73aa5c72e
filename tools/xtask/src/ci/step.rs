//! A step of CI: its name, its work and its time limit.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::profile::Profile;

/// The usual limit of a further step, which includes the installation of its clients.
const USUAL_LIMIT: Duration = Duration::from_mins(15);

/// When a step runs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// In every run of CI.
    Required,
    /// Before the further steps, which need its result. It checks nothing, so the deadline may
    /// interrupt it, and the next run continues its work.
    Preparation,
    /// In CI, as far as its deadline allows.
    Further,
    /// Only in the full gate.
    Gate,
}

type Work = Box<dyn Fn(&Context) -> Result<()>>;

pub struct Step {
    /// Its kind, then any system and check, as in `conformance etcd tour`.
    pub name: String,
    pub stage: Stage,
    /// The time that a further step needs before the deadline, and after which it counts as hung.
    pub limit: Duration,
    /// Parts of the paths whose change makes it run early.
    watched: Vec<String>,
    work: Work,
}

impl Step {
    pub fn new(stage: Stage, name: &str, work: impl Fn(&Context) -> Result<()> + 'static) -> Step {
        let work = Box::new(work);
        Step { name: name.into(), stage, limit: USUAL_LIMIT, watched: Vec::new(), work }
    }

    /// Sets the watched parts of paths, which spaces separate.
    pub fn watching(self, parts: &str) -> Step {
        Step { watched: parts.split(' ').map(String::from).collect(), ..self }
    }

    pub fn within(self, limit: Duration) -> Step {
        Step { limit, ..self }
    }

    /// Does the work in this process, with the `synod` that the user has named, if any.
    pub fn perform(&self, given: Option<PathBuf>) -> Result<()> {
        let is_quick = self.stage == Stage::Required;
        let profile = if is_quick { Profile::Quick } else { Profile::Optimised };
        (self.work)(&Context { given, profile })
    }

    pub fn watches(&self, file: &str) -> bool {
        self.watched.iter().any(|part| file.contains(part))
    }

    /// Returns whether `name` is its whole name, its kind or its system.
    fn is_called(&self, name: &str) -> bool {
        self.name == name || self.name.split(' ').take(2).any(|word| word == name)
    }
}

/// Keeps the steps with one of the names. No name means all steps.
pub fn keep_named(steps: &mut Vec<Step>, names: &[String]) -> Result<()> {
    for name in names {
        let exists = steps.iter().any(|step| step.is_called(name));
        ensure!(exists, "there is no step `{name}`. --list prints all steps");
    }
    steps.retain(|step| names.is_empty() || names.iter().any(|name| step.is_called(name)));
    Ok(())
}

/// The programs that a step checks.
pub struct Context {
    /// The `synod` that the user has named.
    given: Option<PathBuf>,
    profile: Profile,
}

impl Context {
    /// Returns the program `synod`. It builds the programs, unless the user has named one.
    pub fn synod(&self) -> Result<PathBuf> {
        match &self.given {
            Some(given) => Ok(given.clone()),
            None => Ok(self.profile.build_programs(&["--workspace".into()])?.join("synod")),
        }
    }

    /// Returns `synod` or a program beside it.
    pub fn program(&self, name: &str) -> Result<PathBuf> {
        let synod = self.synod()?;
        Ok(if name == "synod" { synod } else { synod.with_file_name(name) })
    }
}
