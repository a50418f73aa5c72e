//! Boxed futures and mutexes.

use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A boxed future.
pub type Task<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
