//! The context of the code that runs now, which a thread keeps (Dapper, section 2.2).

use std::cell::Cell;
use std::pin::Pin;
use std::task::{self, Poll};

use crate::context::Context;

thread_local! {
    static CURRENT: Cell<Option<Context>> = const { Cell::new(None) };
}

/// Returns the context of the request for which this code runs, if that has one.
#[inline]
pub fn current() -> Option<Context> {
    CURRENT.get()
}

/// Runs a function in a context. Work for another thread takes the [`current`] one along this way.
#[inline]
pub fn inside<T>(context: Option<Context>, run: impl FnOnce() -> T) -> T {
    struct Restore(Option<Context>);
    impl Drop for Restore {
        #[inline]
        fn drop(&mut self) {
            CURRENT.set(self.0);
        }
    }
    let _restore = Restore(CURRENT.replace(context));
    run()
}

/// A future that is always polled in one context.
pub struct Scoped<F> {
    context: Option<Context>,
    future: F,
}

impl<F: Future + Unpin> Scoped<F> {
    /// Wraps a future. Use [`std::pin::pin`] to make it `Unpin`.
    pub fn new(context: Option<Context>, future: F) -> Scoped<F> {
        Scoped { context, future }
    }
}

impl<F: Future + Unpin> Future for Scoped<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, task: &mut task::Context<'_>) -> Poll<F::Output> {
        inside(self.context, || Pin::new(&mut self.future).poll(task))
    }
}
