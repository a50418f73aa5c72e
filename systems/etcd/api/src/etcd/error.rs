//! The errors that clients receive, with the codes and texts of etcd.

use std::fmt::{self, Display};

use replica::MemberError;
use store::etcd::{AuthError, Error as StoreError};
use tonic::{Code, Status};

/// An error that a client receives.
///
/// The codes and texts are those of etcd, and clients depend on them: they distinguish errors by
/// the exact text, and after an `Unavailable` they retry reads and assume that a write may have
/// happened.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Error {
    /// The store refused the request, and changed nothing.
    Refused(StoreError),
    /// The sort order or target is unknown.
    InvalidSortOption,
    /// The relation or target of a comparison is unknown. etcd treats an unknown relation as true,
    /// and an unknown target as equal; an error is safer for the client.
    InvalidCompare,
    /// The cluster cannot be prepared for this earlier version.
    InvalidDowngrade,
    /// No downgrade can be cancelled, because there is none.
    NoDowngrade,
    /// A member has no URL, or one that is not an address.
    InvalidMemberUrls,
    /// The members of this cluster are fixed, because of the protocol that orders its commands.
    FixedMembers,
    /// The request is larger than [`Limits`](super::Limits) allow.
    RequestTooLarge,
    /// Too many requests are pending. This one was not accepted, so it can be sent again.
    TooManyRequests,
    /// The store has reached its maximum size.
    NoSpace,
    /// There is no leader.
    NoLeader,
    /// This node is not the leader, and only the leader can execute the request.
    NotLeader,
    /// The leader changed while the request was pending. It may or may not take effect.
    LeaderChanged,
    /// The server is stopping. The request may or may not take effect.
    Stopped,
    /// The request timed out. It may or may not take effect.
    TimedOut,
    /// The request timed out, and the leader failed in the meantime.
    TimedOutLeaderFailed,
    /// The request timed out, and the connection to most other nodes was lost in the meantime.
    TimedOutConnectionLost,
    /// This node took too long to apply the entries that the leader has committed.
    TimedOutCatchingUp,
    /// Too few nodes are reachable.
    Unhealthy,
    /// The states of the nodes differ.
    Corrupt,
    /// A learner does not serve this request.
    NotSupportedForLearner,
    /// The store returned a reply of the wrong kind, which is a bug in this server.
    UnexpectedReply,
}

impl Error {
    /// Returns the gRPC code.
    pub fn code(self) -> Code {
        match self {
            Self::Refused(error) => match error {
                StoreError::LeaseNotFound | StoreError::Member(MemberError::NotFound) => {
                    Code::NotFound
                }
                StoreError::Compacted | StoreError::FutureRevision | StoreError::LeaseTooLong => {
                    Code::OutOfRange
                }
                StoreError::LeaseExists | StoreError::Member(_) => Code::FailedPrecondition,
                StoreError::ReplyTooLarge | StoreError::TooManyRequests => Code::ResourceExhausted,
                StoreError::ReplyNotKept => Code::AlreadyExists,
                StoreError::Auth(error) => auth_code(error),
                StoreError::EmptyKey
                | StoreError::KeyNotFound
                | StoreError::ValueProvided
                | StoreError::LeaseProvided
                | StoreError::TooManyOperations
                | StoreError::DuplicateKey
                | StoreError::WriteInQuery => Code::InvalidArgument,
            },
            Self::InvalidSortOption
            | Self::InvalidCompare
            | Self::InvalidMemberUrls
            | Self::InvalidDowngrade
            | Self::RequestTooLarge => Code::InvalidArgument,
            Self::TooManyRequests | Self::NoSpace => Code::ResourceExhausted,
            Self::NotLeader
            | Self::NotSupportedForLearner
            | Self::NoDowngrade
            | Self::FixedMembers => Code::FailedPrecondition,
            Self::NoLeader
            | Self::LeaderChanged
            | Self::Stopped
            | Self::TimedOut
            | Self::TimedOutLeaderFailed
            | Self::TimedOutConnectionLost
            | Self::TimedOutCatchingUp
            | Self::Unhealthy => Code::Unavailable,
            Self::Corrupt => Code::DataLoss,
            Self::UnexpectedReply => Code::Internal,
        }
    }
}

/// Returns the code of an error about users and roles.
fn auth_code(error: AuthError) -> Code {
    use AuthError::{
        InvalidToken, OldRevision, PermissionDenied, RoleEmpty, RootNeeded, UserEmpty,
        WrongPassword,
    };
    match error {
        InvalidToken => Code::Unauthenticated,
        PermissionDenied => Code::PermissionDenied,
        RootNeeded | UserEmpty | RoleEmpty | WrongPassword | OldRevision => Code::InvalidArgument,
        _ => Code::FailedPrecondition,
    }
}

impl std::error::Error for Error {}

/// Writes the exact text that clients compare.
impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("etcdserver: ")?;
        f.write_str(match self {
            Self::Refused(error) => return error.fmt(f),
            Self::InvalidSortOption => "invalid sort option",
            Self::InvalidCompare => "invalid comparison in txn request",
            Self::InvalidDowngrade => "invalid downgrade target version",
            Self::NoDowngrade => "no inflight downgrade job",
            Self::InvalidMemberUrls => "given member URLs are invalid",
            Self::FixedMembers => {
                "the members are fixed, because Multi-Paxos orders the commands of this cluster; \
                 they can change only with --order raft"
            }
            Self::RequestTooLarge => "request is too large",
            Self::TooManyRequests => "too many requests",
            Self::NoSpace => "mvcc: database space exceeded",
            Self::NoLeader => "no leader",
            Self::NotLeader => "not leader",
            Self::LeaderChanged => "leader changed",
            Self::Stopped => "server stopped",
            Self::TimedOut => "request timed out",
            Self::TimedOutLeaderFailed => {
                "request timed out, possibly due to previous leader failure"
            }
            Self::TimedOutConnectionLost => "request timed out, possibly due to connection lost",
            Self::TimedOutCatchingUp => {
                "request timed out, waiting for the applied index took too long"
            }
            Self::Unhealthy => "unhealthy cluster",
            Self::Corrupt => "corrupt cluster",
            Self::NotSupportedForLearner => "rpc not supported for learner",
            Self::UnexpectedReply => "unexpected reply",
        })
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Self {
        Self::Refused(error)
    }
}

impl From<Error> for Status {
    fn from(error: Error) -> Self {
        Self::new(error.code(), error.to_string())
    }
}
