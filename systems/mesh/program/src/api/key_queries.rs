//! Reads of keys. They go to the store, and may wait for a change there.
//!
//! All clients with the same query share one watch, and those that ask at the same time one read.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use hyper::header::{CONTENT_SECURITY_POLICY, HeaderValue};
use mesh::shared::{self, Entry, Request, Scope, Span};
use net::http::{JSON, TEXT};
use serde_json::{Value, json};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, timeout_at};

use super::feeds::Feeds;
use super::keys::describe;
use super::parameters::{Consistency, Parameters, ReadOptions};
use super::reply::{self, Refusal, Reply};
use crate::agent::{Progress, Running};

/// The pause before a watch that has failed is opened again.
const PAUSE: Duration = Duration::from_millis(200);

/// The state that the clients of one query share.
#[derive(Default)]
pub struct Feed {
    /// The last read, with the time at which it began.
    last: Mutex<Option<(Instant, Result<Answer, String>)>>,
    /// The news of the watch, once a client waits. The watch ends with this receiver.
    news: OnceLock<watch::Receiver<News>>,
}

/// A reason to read again.
#[derive(Clone, Copy)]
struct News {
    /// The revision of the last change.
    revision: u64,
    /// The number of times that the watch has failed, and so may have missed a change.
    failures: u64,
    at: Instant,
}

#[derive(Clone)]
struct Answer {
    /// The revision of the store, and the index for the client.
    revision: u64,
    index: u64,
    /// The content type and the body, unless nothing is found.
    found: Option<(&'static str, Bytes)>,
}

#[derive(Debug)]
struct Query<'a> {
    key: &'a str,
    scope: Scope,
    separator: String,
    is_raw: bool,
    is_stale: bool,
    is_pretty: bool,
}

pub async fn query(
    running: &Arc<Running>,
    feeds: &Feeds<Feed>,
    key: &str,
    mut parameters: Parameters,
) -> Result<Reply, Refusal> {
    let options = parameters.read_options()?;
    let query = Query::take(key, options.consistency, &mut parameters)?;
    parameters.finish()?;
    let needs_quorum = !query.is_stale;
    let answer = async {
        let key = resolve(running, key, query.scope, query.is_stale).await?;
        await_change(running, feeds, &Query { key: &key, ..query }, &options).await
    };
    let answer = tokio::select! {
        biased;
        answer = answer => answer?,
        why = running.shared.give_up(), if needs_quorum => return Err(Refusal::of_store(why)),
    };
    let mut reply = match answer.found {
        Some((kind, body)) => reply::bytes(200, kind, body),
        None => reply::bytes(404, TEXT, Bytes::new()),
    };
    reply.headers_mut().insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox"));
    Ok(reply::indexed(running, reply, answer.index))
}

/// Returns the key that a path names. As in Consul, `/a//b` names `a/b`. But a transaction can
/// create a key with extra slashes, and such a key comes first.
pub async fn resolve(
    running: &Running,
    path: &str,
    scope: Scope,
    is_stale: bool,
) -> Result<String, Refusal> {
    let clean: String = path.split_inclusive('/').filter(|part| *part != "/").collect();
    if clean == path {
        return Ok(clean);
    }
    let scope = if scope == Scope::One { Scope::One } else { Scope::Names };
    let request = Request::Read { key: path.into(), scope, is_stale, has_marks: false };
    let (_, reply) = running.shared.perform(request).await.map_err(Refusal::of_store)?;
    let exists = matches!(reply, shared::Reply::Entries(_, entries) if !entries.is_empty());
    Ok(if exists { path.into() } else { clean })
}

/// Returns the answer once its index is greater than the client's, or the wait is over.
async fn await_change(
    running: &Arc<Running>,
    feeds: &Feeds<Feed>,
    query: &Query<'_>,
    options: &ReadOptions,
) -> Result<Answer, Refusal> {
    let feed = feeds.join(format!("{query:?}"), Feed::default);
    let deadline = Instant::now() + options.wait;
    let mut failures = feed.news.get().map_or(0, |news| news.borrow().failures);
    let mut answer = feed.read(running, query, Instant::now()).await?;
    let first = answer.index;
    while answer.index <= options.index && answer.index == first {
        let revision = answer.revision;
        drop(answer);
        let start = || start_watch(running.clone(), query.scope.span(query.key), revision);
        let mut news = feed.news.get_or_init(start).clone();
        let is_new = |news: &News| news.revision > revision || news.failures > failures;
        let heard = timeout_at(deadline, async { news.wait_for(is_new).await.map(|it| *it) }).await;
        let Ok(Ok(heard)) = heard else {
            answer = feed.read(running, query, Instant::now()).await?;
            break;
        };
        failures = heard.failures;
        answer = feed.read(running, query, heard.at).await?;
        // A stale read at a node that lags does not have the change yet.
        if answer.revision < heard.revision && answer.index == first {
            sleep(PAUSE).await;
            answer = feed.read(running, query, Instant::now()).await?;
        }
        if Instant::now() >= deadline {
            break;
        }
    }
    Ok(answer)
}

impl<'a> Query<'a> {
    fn take(
        key: &'a str,
        consistency: Consistency,
        parameters: &mut Parameters,
    ) -> Result<Query<'a>, String> {
        let scope = match (parameters.is_present("keys"), parameters.is_present("recurse")) {
            (true, _) => Scope::Names,
            (false, true) => Scope::Tree,
            (false, false) if key.is_empty() => return Err("Missing key name".into()),
            (false, false) => Scope::One,
        };
        // Consul also takes this spelling.
        let separator = parameters.take("separator")?.or(parameters.take("seperator")?);
        Ok(Query {
            key,
            scope,
            separator: separator.unwrap_or_default(),
            is_raw: parameters.is_present("raw"),
            is_stale: consistency == Consistency::Stale,
            is_pretty: parameters.is_pretty,
        })
    }

    fn render(&self, entries: &[Entry]) -> Option<(&'static str, Bytes)> {
        let first = entries.first()?;
        let value = match self.scope {
            Scope::One if self.is_raw => return Some((TEXT, first.content.value.clone())),
            Scope::One | Scope::Tree => Value::from_iter(entries.iter().map(describe)),
            Scope::Names => {
                let mut names = Vec::from_iter(entries.iter().map(|it| self.shorten(&it.key)));
                names.dedup();
                json!(names)
            }
        };
        Some((JSON, reply::encode(&value, self.is_pretty)))
    }

    /// Cuts a name after the first separator that follows the prefix.
    fn shorten<'n>(&self, name: &'n str) -> &'n str {
        match name[self.key.len()..].find(&self.separator) {
            Some(at) if !self.separator.is_empty() => {
                &name[..self.key.len() + at + self.separator.len()]
            }
            _ => name,
        }
    }
}

impl Feed {
    /// Returns the result of a read that has begun after a time.
    async fn read(
        &self,
        running: &Running,
        query: &Query<'_>,
        after: Instant,
    ) -> Result<Answer, Refusal> {
        let last = &mut *self.last.lock().await;
        if let Some((began, result)) = last
            && *began > after
        {
            return result.clone().map_err(Refusal::of_store);
        }
        let began = Instant::now();
        let has_marks = query.scope != Scope::One;
        let request = Request::Read {
            key: query.key.into(),
            scope: query.scope,
            is_stale: query.is_stale,
            has_marks,
        };
        let result = running.shared.perform(request).await.map(|(revision, reply)| {
            let shared::Reply::Entries(index, entries) = reply else {
                unreachable!("A read returns entries.");
            };
            let found = match last {
                Some((_, Ok(old))) if old.index == index => old.found.clone(),
                _ => query.render(&entries),
            };
            Answer { revision, index, found }
        });
        *last = Some((began, result.clone()));
        result.map_err(Refusal::of_store)
    }
}

/// Watches some keys after a revision, for as long as a receiver exists.
fn start_watch(running: Arc<Running>, span: Span, revision: u64) -> watch::Receiver<News> {
    let (news, receiver) = watch::channel(News { revision, failures: 0, at: Instant::now() });
    tokio::spawn(async move {
        tokio::select! {
            () = news.closed() => {}
            () = follow(&running, &span, revision, &news) => {}
        }
    });
    receiver
}

async fn follow(running: &Running, span: &Span, mut after: u64, news: &watch::Sender<News>) {
    let pool = &running.shared.pool;
    let progress = Progress::default();
    loop {
        let link = pool.client.current();
        let watch = async {
            let Ok(mut follower) = pool.watch(&link, span, after + 1).await else { return };
            while let Ok(pairs) = follower.next(&progress).await {
                if let Some(last) = pairs.last() {
                    let revision = last.mod_revision as u64;
                    news.send_modify(|it| *it = News { revision, at: Instant::now(), ..*it });
                }
            }
        };
        tokio::select! {
            () = watch => {}
            () = pool.client.abandoned(&link) => {}
        }
        sleep(PAUSE).await;
        // The next watch begins now, and the clients read what they may have missed.
        let probe = Request::Read {
            key: String::new(),
            scope: Scope::One,
            is_stale: true,
            has_marks: false,
        };
        after = running.shared.perform(probe).await.map_or(after, |(revision, _)| revision);
        news.send_modify(|it| {
            *it = News { revision: after, failures: it.failures + 1, at: Instant::now() };
        });
    }
}
