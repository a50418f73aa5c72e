//! Reports the errors of a node's only disk. That stays in use, because the errors may pass.

use std::time::{Duration, Instant};

use gfs::disk::{Done, Fault};
use node::health::Problem;

/// The time for which an error counts. Reads may succeed between writes that fail.
const MEMORY: Duration = Duration::from_secs(10);

/// The last error of the disk, and its time.
#[derive(Default)]
pub struct RecentError(Option<(Instant, String)>);

impl RecentError {
    /// Takes the result of a job, and returns what is wrong with the disk.
    pub fn note(&mut self, result: &Result<Done, Fault>, now: Instant) -> Option<Problem> {
        if let Err(Fault::Io(why)) = result {
            self.0 = Some((now, why.clone()));
        }
        self.0.take_if(|(time, _)| now >= *time + MEMORY);
        let (_, why) = self.0.as_ref()?;
        Some(Problem::Impaired(format!("the disk of the replicas fails: {why}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_counts_for_a_while_although_other_jobs_succeed() {
        let (mut recent, start) = (RecentError::default(), Instant::now());
        let success = Ok(Done::Listed(Vec::new()));
        assert_eq!(recent.note(&Err(Fault::Full), start), None);
        assert!(recent.note(&Err(Fault::Io("input/output error".into())), start).is_some());
        assert!(recent.note(&success, start + MEMORY / 2).is_some());
        assert_eq!(recent.note(&success, start + MEMORY), None);
    }
}
