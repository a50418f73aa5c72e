//! The queue of finished spans, and the thread that sends them to a collector.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{io, thread};

use hyper::HeaderMap;
use net::Backoff;
use tokio::runtime::{Builder, Runtime};
use tokio_rustls::rustls::ClientConfig;

use crate::endpoint::{Endpoint, Failure, Rejection, TlsSource};
use crate::mutex::lock;
use crate::record::{Record, Value};
use crate::sampling::{Rate, is_exporting, set_rate};
use crate::{headers, otlp};

/// The number of spans that wait for the collector: about 4 MiB. Further ones are dropped.
pub const MAX_QUEUED: usize = 16_384;

/// The spans of one request. With 1 KiB each, they stay below gRPC's usual limit of 4 MiB.
const MAX_BATCH: usize = 2048;

/// The time between two exports, which lets 32,768 spans a second leave.
const INTERVAL: Duration = Duration::from_millis(500);

/// The time that a collector has for a request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The attempts to send a batch. With the pauses between them, they outlast a collector's restart.
const MAX_ATTEMPTS: u32 = 6;

/// The pauses after failures in a row.
const BACKOFF: Backoff = Backoff::new(INTERVAL, Duration::from_secs(30));

/// The time for which a process that stops waits for the collector.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// The shortest time between two warnings about the collector.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

static QUEUE: Mutex<Vec<Record>> = Mutex::new(Vec::new());
static SENT: AtomicU64 = AtomicU64::new(0);
static DROPPED: AtomicU64 = AtomicU64::new(0);

/// Where spans go, and how their process is named there.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The collector.
    pub endpoint: Endpoint,
    /// The attribute `service.name`.
    pub service: String,
    /// The attribute `service.instance.id`.
    pub instance: String,
    /// The share of the requests without a `traceparent` that are sampled.
    pub rate: Rate,
}

/// The numbers of sampled spans since the start of the process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Counts {
    /// The collector has accepted these.
    pub sent: u64,
    /// These were lost, because the collector was too slow, absent, or refused them.
    pub dropped: u64,
}

/// The export of this process's spans. Dropping it sends the last ones, for a second at most.
#[must_use = "The export ends when this is dropped."]
pub struct Exporter {
    stop: Sender<()>,
    ended: Receiver<()>,
}

impl Exporter {
    /// Starts the export. A process has at most one at a time.
    ///
    /// # Errors
    /// Fails if one runs already, if `OTEL_EXPORTER_OTLP_HEADERS` is invalid, if the operating
    /// system refuses a thread, or if the endpoint has TLS.
    pub fn start(settings: Settings) -> io::Result<Exporter> {
        if settings.endpoint.has_tls() {
            return Err(io::Error::other("this endpoint needs Exporter::start_with_tls"));
        }
        Exporter::spawn(settings, None)
    }

    /// Starts the export to an endpoint that may have TLS. It calls `tls` for each connection, so
    /// certificates can change.
    ///
    /// # Errors
    /// Fails for the other reasons of [`Exporter::start`].
    pub fn start_with_tls(
        settings: Settings,
        tls: impl Fn() -> Arc<ClientConfig> + Send + 'static,
    ) -> io::Result<Exporter> {
        Exporter::spawn(settings, Some(Box::new(tls)))
    }

    fn spawn(settings: Settings, tls: Option<TlsSource>) -> io::Result<Exporter> {
        if is_exporting() {
            return Err(io::Error::other("this process exports its spans already"));
        }
        let Settings { endpoint, service, instance, rate } = settings;
        let mut resource =
            vec![("service.name", (*service).into()), ("service.instance.id", (*instance).into())];
        // A collector knows by this name which spans have the same clock.
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname");
        resource.extend(host.map(|name| ("host.name", name.trim().into())));
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let (quiet_until, batch) = (Instant::now(), Vec::new());
        let headers = headers::from_environment()?;
        let mut uploads = Uploads {
            endpoint,
            tls,
            headers,
            resource,
            runtime,
            batch,
            attempts: 0,
            backoff: BACKOFF,
            quiet_until,
        };
        let ((stop, stopping), (end, ended)) = (mpsc::channel(), mpsc::channel());
        thread::Builder::new().name("spans".into()).spawn(move || {
            let mut pause = INTERVAL;
            while stopping.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                pause = uploads.send_all();
            }
            uploads.send_all();
            drop(end);
        })?;
        set_rate(Some(rate));
        Ok(Exporter { stop, ended })
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        set_rate(None);
        _ = self.stop.send(());
        _ = self.ended.recv_timeout(STOP_TIMEOUT);
    }
}

/// Returns what has become of the sampled spans.
pub fn counts() -> Counts {
    Counts { sent: SENT.load(Relaxed), dropped: DROPPED.load(Relaxed) }
}

/// Queues a span if an exporter runs.
pub(crate) fn push(record: &Record) {
    if is_exporting() {
        let mut queue = lock(&QUEUE);
        match queue.len() < MAX_QUEUED {
            true => queue.push(record.clone()),
            false => _ = DROPPED.fetch_add(1, Relaxed),
        }
    }
}

/// The state of the thread.
struct Uploads {
    endpoint: Endpoint,
    tls: Option<TlsSource>,
    headers: HeaderMap,
    resource: Vec<(&'static str, Value)>,
    runtime: Runtime,
    /// The spans that are being sent, and how often that has failed.
    batch: Vec<Record>,
    attempts: u32,
    backoff: Backoff,
    quiet_until: Instant,
}

impl Uploads {
    /// Sends batches until one fails or is not full. Returns the pause until the next one.
    fn send_all(&mut self) -> Duration {
        loop {
            let mut queue = lock(&QUEUE);
            let count = queue.len().min(MAX_BATCH - self.batch.len());
            self.batch.extend(queue.drain(..count));
            drop(queue);
            let count = self.batch.len();
            if count == 0 {
                return INTERVAL;
            }
            match self.post() {
                Err(failure) => return self.note_failure(&failure),
                Ok(None) => self.end_batch(0),
                Ok(Some(Rejection { count, why })) => {
                    self.end_batch(count.unwrap_or(u64::MAX));
                    self.warn(&why);
                }
            }
            self.backoff.reset();
            if count < MAX_BATCH {
                return INTERVAL;
            }
        }
    }

    fn post(&self) -> Result<Option<Rejection>, Failure> {
        let message = otlp::encode(&self.resource, &self.batch);
        let post = self.endpoint.post(&message, &self.headers, self.tls.as_ref());
        let post = async { tokio::time::timeout(TIMEOUT, post).await };
        self.runtime.block_on(post).map_err(|_| "it does not answer")?
    }

    /// Returns the pause until the next attempt.
    fn note_failure(&mut self, failure: &Failure) -> Duration {
        self.attempts += 1;
        if self.attempts == MAX_ATTEMPTS {
            self.end_batch(u64::MAX);
        }
        self.warn(&failure.why);
        self.backoff.pause().max(failure.pause.unwrap_or_default())
    }

    fn warn(&mut self, why: &str) {
        if self.quiet_until <= Instant::now() {
            self.quiet_until = Instant::now() + WARNING_INTERVAL;
            tracing::warn!(
                event = "tracing",
                "cannot send spans to {}: {why}. Check that a collector runs there. Collectors \
                 usually take http:// on port 4318 and grpc:// on 4317. A token goes into \
                 OTEL_EXPORTER_OTLP_HEADERS, and the file of a private CA into \
                 OTEL_EXPORTER_OTLP_CERTIFICATE",
                self.endpoint
            );
        }
    }

    /// Counts at most this many spans of the batch as dropped, and the others as sent.
    fn end_batch(&mut self, dropped: u64) {
        let all = self.batch.len() as u64;
        DROPPED.fetch_add(dropped.min(all), Relaxed);
        SENT.fetch_add(all.saturating_sub(dropped), Relaxed);
        self.batch.clear();
        self.attempts = 0;
    }
}
