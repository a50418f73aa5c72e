//! Deliberate bugs, which the simulator must catch.

use model::named;

named! {
    /// A mutant of MapReduce.
    pub enum Mutant {
        /// An attempt that reports after another one has committed commits as well.
        BothCommit,
        /// A map whose output is lost does not run again.
        KeepsLostMaps,
        /// The counters of a map that runs again are added again.
        CountsTwice,
        /// A publisher fails if the rename was done by an attempt that crashed before its report.
        ForgetsRename,
        /// A job can be killed while its output is being published.
        KillsPublisher,
        /// An attempt that writes after the clean-up of its job creates the job's folder again.
        RecreatesFolder,
        /// A reduce goes on after the map at which its connection has failed.
        SkipsBrokenMap,
        /// A reduce merges the outputs of maps in the order in which it has fetched them.
        MergesAsFetched,
        /// A publisher takes any output that exists for that of its job.
        AdoptsOutput,
    }
}
