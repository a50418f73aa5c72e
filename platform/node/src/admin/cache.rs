//! Lets all browsers share one survey of the cluster.

use std::time::{Duration, Instant};

use tokio::sync::Mutex;

use super::load::Window;

/// The time for which all browsers get the same view of the cluster.
const CACHE_TIME: Duration = Duration::from_secs(1);

/// The last view of the cluster for each window, with the time at which it was complete.
#[derive(Debug, Default)]
pub struct SurveyCache<T>([Mutex<Option<(Instant, T)>>; Window::MINUTES.len()]);

impl<T: Clone> SurveyCache<T> {
    /// Returns a recent view, or runs the survey. Other callers wait for its result.
    pub async fn get_or_run(&self, window: Window, survey: impl Future<Output = T>) -> T {
        let mut last = self.0[window.index].lock().await;
        if let Some((at, view)) = &*last
            && at.elapsed() < CACHE_TIME
        {
            return view.clone();
        }
        let view = survey.await;
        *last = Some((Instant::now(), view.clone()));
        view
    }
}
