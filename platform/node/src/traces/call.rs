//! The span of a call, from its submission until its response is delivered.

use std::fmt::Display;
use std::sync::{Arc, OnceLock};

use spans::{Context, Kind, Record, Span};

/// What the clients' thread and the event loop share about a call that is recorded.
#[derive(Debug)]
pub struct TracedCall {
    pub(super) context: Context,
    /// The span in which it was submitted. For the result of a job, that is the job's visit.
    pub(super) parent: Option<u64>,
    pub(super) submitted: u64,
    pub(super) name: OnceLock<String>,
    /// When the process has replied.
    pub(super) replied: OnceLock<u64>,
}

impl TracedCall {
    /// Begins the span of a call, if it is recorded. A call outside any trace may begin one.
    #[inline]
    pub fn begin(may_sample: bool) -> Option<(Span, Arc<TracedCall>)> {
        let span = match spans::current() {
            None if may_sample => Span::server("call", None),
            context => Span::below(context, "call", Kind::Internal),
        };
        let context = span.context().filter(|_| span.is_recorded())?;
        let (submitted, name, replied) = (spans::now(), OnceLock::new(), OnceLock::new());
        let parent = spans::current().map(|parent| parent.span);
        Some((span, Arc::new(TracedCall { context, parent, submitted, name, replied })))
    }

    /// Ends the span.
    pub fn end(&self, mut span: Span, error: Option<impl Display>) {
        self.name.get().inspect(|name| span.rename(name));
        error.inspect(|error| span.fail(error));
        if let Some(replied) = self.replied.get() {
            Record::below(self.context, "response", *replied, spans::now()).finish();
        }
    }
}
