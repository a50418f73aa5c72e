//! The responses that the proxy makes itself.

use std::fmt::Display;

use hyper::header::{CONTENT_TYPE, RETRY_AFTER, X_CONTENT_TYPE_OPTIONS};
use hyper::{Response, StatusCode};
use mesh_policy::{Outcome, Refusal};

use crate::download::ResponseBody;

/// The reason why a request gets no response from the service.
#[derive(Debug)]
pub struct Problem {
    pub status: StatusCode,
    /// The type of error in the field `Proxy-Status` (RFC 9209).
    pub error: &'static str,
    /// What it says about the instance. A client's own mistake says nothing.
    pub outcome: Option<Outcome>,
    /// A phrase for people.
    pub why: String,
    retry_after: Option<u64>,
}

impl Problem {
    pub fn of_client(status: StatusCode, why: impl Display) -> Problem {
        let (error, why) = ("http_request_error", why.to_string());
        Problem { status, error, outcome: None, why, retry_after: None }
    }

    pub fn of_instance(outcome: Outcome, error: &'static str, why: impl Display) -> Problem {
        let status = match outcome {
            Outcome::TimedOut => StatusCode::GATEWAY_TIMEOUT,
            _ => StatusCode::BAD_GATEWAY,
        };
        Problem { status, error, outcome: Some(outcome), why: why.to_string(), retry_after: None }
    }

    /// Returns the response. `service` is the name of the route, if the request had one.
    pub fn response(&self, service: Option<&str>) -> Response<ResponseBody> {
        let mut head = Response::builder()
            .status(self.status)
            .header(CONTENT_TYPE, "text/plain; charset=utf-8")
            .header(X_CONTENT_TYPE_OPTIONS, "nosniff")
            .header("proxy-status", format!("synod; error={}", self.error));
        if let Some(seconds) = self.retry_after {
            head = head.header(RETRY_AFTER, seconds);
        }
        let text = match service {
            Some(service) => format!("The call to {service} has failed: {}.\n", self.why),
            None => format!("The proxy refuses this request: {}.\n", self.why),
        };
        head.body(ResponseBody::whole(text.into(), None)).expect("The fields are ASCII.")
    }
}

impl From<Refusal> for Problem {
    fn from(refusal: Refusal) -> Problem {
        let (error, retry_after) = match refusal {
            Refusal::Full => ("connection_limit_reached", None),
            Refusal::NoInstance => ("destination_not_found", None),
            Refusal::Open(wait) => ("destination_unavailable", Some(wait.as_secs() + 1)),
        };
        let status = StatusCode::SERVICE_UNAVAILABLE;
        Problem { status, retry_after, ..Problem::of_instance(Outcome::Unsent, error, refusal) }
    }
}

/// Returns the innermost cause of an error, as a phrase.
pub fn cause(error: &(dyn std::error::Error + 'static)) -> String {
    match (error.downcast_ref(), error.source()) {
        (Some(error), _) => node::tls::explain_io(error),
        (None, Some(source)) => cause(source),
        (None, None) => error.to_string(),
    }
}
