//! Deliberate bugs, which the simulator or the checker must catch.

use model::named;

named! {
    /// A mutant of tracing.
    pub enum Mutant {
        /// Each service decides by itself whether it records a request.
        SamplesAtEachHop,
        /// A call carries the trace's ID, but not the ID of the calling span.
        DropsParent,
        /// A reader shows a span as often as it was exported.
        ShowsRepeats,
        /// A reader believes the clock of every host.
        TrustsClocks,
        /// A collector acknowledges blocks that it has not synced.
        SkipsSync,
        /// A collector does not sync the name of a new segment.
        ForgetsName,
        /// A collector appends after the remains of a write that a power cut has torn.
        KeepsTornWrite,
        /// A collector makes room by deleting its newest full segment.
        DeletesNewest,
        /// A collector deletes after it has written, so a power cut can leave too much.
        DeletesLate,
        /// A collector acknowledges the exports of a commit that has found the disk full.
        AcknowledgesWhenFull,
        /// Readers see a commit only after the next one.
        PublishesLate,
        /// A reader says that no collector has a trace, although one is silent.
        SilenceMeansNone,
        /// A search warns only of the collectors that fail at its last question.
        ForgetsSilence,
        /// A search drops a trace whose anchor arrives between two of its questions.
        DropsMovedTrace,
    }
}
