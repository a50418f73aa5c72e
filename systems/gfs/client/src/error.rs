//! The errors of a request.

use std::{fmt, io};

use serde::Deserialize;

/// The reason why a request has not succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The cluster has refused the request.
    Refused {
        /// The short name of HDFS's exception, such as `FileNotFoundException`.
        exception: String,
        /// The node's explanation.
        message: String,
    },
    /// No node could serve the request. It has had no effect.
    Unavailable(String),
    /// The request may have taken effect, or may still do so. This is not a failure: look at the
    /// file before you repeat the request.
    Unknown(String),
    /// An argument is wrong, or a response is not one of WebHDFS.
    Invalid(String),
}

impl Error {
    /// Returns whether the path does not exist.
    pub fn is_not_found(&self) -> bool {
        self.exception() == Some("FileNotFoundException")
    }

    /// Returns whether the path exists already.
    pub fn is_already_present(&self) -> bool {
        self.exception() == Some("FileAlreadyExistsException")
    }

    /// Returns whether the file is sealed, and takes no more records or writes.
    pub fn is_sealed(&self) -> bool {
        self.exception() == Some("FileSealedException")
    }

    /// Returns whether the node lacks the operation.
    pub fn is_unsupported(&self) -> bool {
        let Error::Refused { exception, message } = self else { return false };
        exception == "UnsupportedOperationException"
            || message.starts_with("Invalid value for webhdfs parameter \"op\"")
    }

    /// Returns whether the login or a permission is missing.
    pub fn is_denied(&self) -> bool {
        matches!(
            self.exception(),
            Some("AccessControlException" | "SecurityException" | "InvalidToken")
        )
    }

    /// Returns the name of the exception, if the cluster has refused the request.
    pub fn exception(&self) -> Option<&str> {
        match self {
            Error::Refused { exception, .. } => Some(exception),
            _ => None,
        }
    }

    /// Returns the error that a response with this HTTP status and body stands for.
    pub fn from_response(status: u16, body: &[u8]) -> Error {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Body {
            remote_exception: Exception,
        }
        #[derive(Deserialize)]
        struct Exception {
            exception: String,
            message: Option<String>,
        }
        let Ok(Body { remote_exception }) = serde_json::from_slice(body) else {
            let text = String::from_utf8_lossy(&body[..body.len().min(200)]);
            let why = format!("the response has the HTTP status {status}: {:?}", text.trim());
            return match status {
                503 => Error::Unavailable(why),
                500.. => Error::Unknown(why),
                _ => Error::Invalid(format!("{why}. Is this the WebHDFS port of a GFS node?")),
            };
        };
        let Exception { exception, message } = remote_exception;
        let message = message.unwrap_or_else(|| exception.clone());
        match (exception.as_str(), status) {
            ("RetriableException" | "StandbyException", _) => Error::Unavailable(message),
            ("UnknownOutcomeException", _) | (_, 500..) => Error::Unknown(message),
            _ => Error::Refused { exception, message },
        }
    }

    /// Returns the error of a request that changes nothing, and so has no unknown outcome.
    pub(crate) fn without_effect(self) -> Error {
        match self {
            Error::Unknown(why) => Error::Unavailable(why),
            other => other,
        }
    }

    pub(crate) fn not_found(message: String) -> Error {
        Error::Refused { exception: "FileNotFoundException".into(), message }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Refused { message: why, .. } | Error::Invalid(why) => f.write_str(why),
            Error::Unavailable(why) => write!(f, "no node can serve the request: {why}"),
            Error::Unknown(why) => write!(f, "the request may or may not have taken effect: {why}"),
        }
    }
}

impl std::error::Error for Error {}

/// Keeps the error inside, where [`io::Error::downcast`] finds it.
impl From<Error> for io::Error {
    fn from(error: Error) -> io::Error {
        let kind = match &error {
            error if error.is_not_found() => io::ErrorKind::NotFound,
            error if error.is_already_present() => io::ErrorKind::AlreadyExists,
            error if error.is_denied() => io::ErrorKind::PermissionDenied,
            _ => io::ErrorKind::Other,
        };
        io::Error::new(kind, error)
    }
}
