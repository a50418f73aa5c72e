//! The reasons why a call fails.

use std::fmt;

use grpc_codec::Code;

/// The reason why a call has failed. Its text is a sentence.
#[derive(Debug)]
#[non_exhaustive]
pub enum Error {
    /// The server has ended the call with this status and this text.
    Status(Code, String),
    /// The server has ended the call with this status of HTTP, and none of gRPC.
    NoStatus(http::StatusCode),
    /// The connection has failed, or the peer has reset the stream.
    Transport(h2::Error),
    /// A message has more bytes than this limit.
    TooLarge(usize),
    /// The stream has ended within a message.
    Truncated,
    /// The budget has no room for the request.
    Overloaded,
    /// The client has given the call up.
    Cancelled,
}

impl Error {
    /// Returns the code of the call.
    pub fn code(&self) -> Code {
        match self {
            Error::Status(code, _) => *code,
            Error::Transport(error) if is_refusal(error) => Code::Unavailable,
            Error::NoStatus(_) | Error::Transport(_) => Code::Unknown,
            Error::TooLarge(_) => Code::ResourceExhausted,
            Error::Truncated => Code::Internal,
            Error::Overloaded => Code::Unavailable,
            Error::Cancelled => Code::Cancelled,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Status(_, text) => f.write_str(text),
            Error::NoStatus(status) => {
                write!(f, "The server has answered {status} without a status of gRPC.")
            }
            Error::Transport(error) if is_refusal(error) => {
                f.write_str("The server has refused the call.")
            }
            Error::Transport(error) => write!(f, "The connection has failed: {error}."),
            Error::TooLarge(limit) => {
                write!(f, "The message has more than {limit} bytes. Send smaller ones.")
            }
            Error::Truncated => f.write_str("The stream ends within a message."),
            Error::Overloaded => {
                f.write_str("The server holds too many large requests. Try again.")
            }
            Error::Cancelled => f.write_str("The client has cancelled the call."),
        }
    }
}

impl std::error::Error for Error {}

impl From<h2::Error> for Error {
    fn from(error: h2::Error) -> Error {
        Error::Transport(error)
    }
}

/// Returns whether HTTP/2 promises that the server has not begun the call.
fn is_refusal(error: &h2::Error) -> bool {
    error.reason() == Some(h2::Reason::REFUSED_STREAM)
}
