//! Answers load balancers and monitoring: health, version and metrics.

use api::etcd::query;
use hyper::header::{ALLOW, HeaderValue};
use hyper::{Method, Response, StatusCode, Uri};
use percent_encoding::percent_decode_str;
use serde_json::json;
use store::etcd::{Keys, Query, Range};
use tokio::time::timeout;
use tonic::body::Body;

use crate::clients::services::maintenance::VERSION;
use crate::clients::shared::EtcdService;
use crate::clients::transport::http_response::{json, not_found, plain, text};

/// The problem of a node whose state does not show yet that it has started.
const NO_STATE: &str = "the node has no state yet";

/// A condition for a node to be alive or ready.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Check {
    /// A read of the node's own state succeeds, or the node waits for its first state. A restart
    /// would not help such a node.
    Responds,
    NotCorrupt,
    LocalRead,
    Read,
    Voter,
}

const SLOW_DISK: &str = "its disk is much slower than those of its peers";

/// The checks of `/livez`, under etcd's names.
const LIVE: &[(&str, Check)] = &[("serializable_read", Check::Responds)];

/// The checks of `/readyz`.
const READY: &[(&str, Check)] = &[
    ("data_corruption", Check::NotCorrupt),
    ("serializable_read", Check::LocalRead),
    ("linearizable_read", Check::Read),
    ("non_learner", Check::Voter),
];

/// Executes a request that is not for the gateway or the console.
pub async fn respond(method: &Method, uri: &Uri, service: &EtcdService) -> Response<Body> {
    let (path, checks) = (uri.path(), checks_of(uri));
    if path == "/metrics" {
        return text(StatusCode::OK, "text/plain; version=0.0.4", service.metrics());
    }
    if checks.is_none() && path != "/health" && path != "/version" {
        return not_found();
    }
    if method != Method::GET {
        let mut response = plain(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed\n");
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET"));
        return response;
    }
    match checks {
        Some(checks) => service.probe(checks, values(uri, "verbose").next().is_some()).await,
        None if path == "/health" => service.health(uri).await,
        None => {
            let minor = VERSION.rsplit_once('.').map_or(VERSION, |(minor, _)| minor);
            let minor = format!("{minor}.0");
            let versions = json!({ "etcdserver": VERSION, "etcdcluster": minor, "storage": minor });
            json(StatusCode::OK, &versions)
        }
    }
}

/// Returns the checks that a request asks for, if its path is that of checks.
fn checks_of(uri: &Uri) -> Option<Vec<(&'static str, Check)>> {
    let mut groups = [("/livez", LIVE), ("/readyz", READY)].into_iter();
    let (rest, all) = groups.find_map(|(path, all)| Some((uri.path().strip_prefix(path)?, all)))?;
    let mut all = all.iter().copied();
    match rest {
        "" => Some(all.filter(|(name, _)| !is_excluded(uri, name)).collect()),
        _ => all.find(|(name, _)| rest.strip_prefix('/') == Some(name)).map(|check| vec![check]),
    }
}

fn is_excluded(uri: &Uri, name: &str) -> bool {
    values(uri, "exclude").any(|excluded| excluded == name)
}

/// Returns the values of a parameter of a request.
fn values(uri: &Uri, name: &str) -> impl Iterator<Item = String> {
    let parameters = uri.query().unwrap_or_default().split('&');
    let pairs = parameters.map(|parameter| parameter.split_once('=').unwrap_or((parameter, "")));
    let values = pairs.filter(move |(other, _)| *other == name);
    values.map(|(_, value)| percent_decode_str(value).decode_utf8_lossy().into_owned())
}

impl EtcdService {
    async fn health(&self, uri: &Uri) -> Response<Body> {
        let is_local = values(uri, "serializable").next().is_some_and(|value| value == "true");
        let problem = match self.status.is_corrupt() && !is_excluded(uri, "CORRUPT") {
            true => Some("ALARM CORRUPT".into()),
            false => self.problem(is_local, is_excluded(uri, "NOSPACE")).await,
        };
        let problem = match problem {
            // The local form is that of liveness probes, and a restart makes no disk faster.
            None if !is_local && self.status.health().is_disk_slow() => Some(SLOW_DISK.into()),
            None if !is_local => self.missing_state().await,
            problem => problem,
        };
        self.handled.add_health(problem.is_none());
        let (health, reason) = (problem.is_none().to_string(), problem.unwrap_or_default());
        json(status_of(reason.is_empty()), &json!({ "health": health, "reason": reason }))
    }

    /// Waits until the node is ready, as a client's request would. Returns the problem otherwise.
    async fn missing_state(&self) -> Option<String> {
        let ready = timeout(self.config.request_timeout(), self.status.wait_until_ready());
        ready.await.err().map(|_| NO_STATE.into())
    }

    /// Runs checks. The response lists them if one fails, or if the client asks for that.
    async fn probe(&self, checks: Vec<(&str, Check)>, is_verbose: bool) -> Response<Body> {
        let (mut report, mut is_healthy) = (String::new(), true);
        for (name, check) in checks {
            let problem = self.problem_of(check).await;
            is_healthy &= problem.is_none();
            report += &match problem {
                Some(problem) => format!("[-]{name} failed: {problem}\n"),
                None => format!("[+]{name} ok\n"),
            };
        }
        let report = match (is_healthy, is_verbose) {
            (true, true) => report + "ok\n",
            (true, false) => "ok\n".into(),
            (false, _) => report + "\n",
        };
        plain(status_of(is_healthy), report)
    }

    async fn problem_of(&self, check: Check) -> Option<String> {
        match check {
            // A restart does not help a node that waits for room.
            Check::Responds if self.status.health().is_log_waiting() => None,
            Check::LocalRead | Check::Read if self.status.health().is_log_waiting() => {
                self.status.health().problem()
            }
            Check::Responds if !self.status.is_ready() => None,
            // The read would wait for the state, and longer than a probe does.
            Check::LocalRead if !self.status.is_ready() => Some(NO_STATE.into()),
            Check::Responds | Check::LocalRead => self.problem(true, true).await,
            Check::Read => self.problem(false, true).await,
            Check::NotCorrupt => {
                self.status.is_corrupt().then(|| "alarm activated: CORRUPT".into())
            }
            Check::Voter => {
                let me = self.config.me();
                if self.status.directory().is_learner(me) {
                    return Some("not supported for learner".into());
                }
                // Until then the old voters need their own majority, so none of them may go.
                let awaits_vote = self.config.place.has_joined && !self.status.is_voter(me);
                awaits_vote.then(|| "this node has joined, and does not vote yet".into())
            }
        }
    }

    /// Returns why the node cannot serve requests, if it cannot.
    pub(crate) async fn problem(&self, is_local: bool, ignores_quota: bool) -> Option<String> {
        if self.status.has_no_space() && !ignores_quota {
            return Some("ALARM NOSPACE".into());
        }
        if self.status.leader().is_none() && !is_local {
            return Some("RAFT NO LEADER".into());
        }
        let range = Range { serializable: is_local, ..Range::new(Keys::One("health".into())) };
        let read = self.queue.execute(query(Query::Range(range)), 0).await;
        read.err().map(|error| format!("RANGE ERROR:{error}"))
    }
}

fn status_of(is_healthy: bool) -> StatusCode {
    if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}
