//! Lets a procedure of several requests be written as one function.
//!
//! The state of a procedure is its transcript: the responses that it has had. A procedure never
//! waits. It names the request whose response it lacks, and runs again from its start once the
//! transcript has that. It must therefore take the same path each time, so it reads everything
//! that can change through [`Script::note`].

use alloc::string::String;
use alloc::vec::Vec;

use super::refusal::Refusal;
use super::request::{Error, FileRequest, LockRequest, Request, Response};
use crate::job::Fault;

/// What a procedure has learned, in that order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Transcript(Vec<Entry>);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Entry {
    Response(Result<Response, Error>),
    Note(u64),
}

/// One pass of a procedure over its transcript.
pub struct Script<'a> {
    entries: &'a mut Vec<Entry>,
    next: usize,
}

/// The reason why a procedure has no result.
#[derive(Debug)]
pub enum Halt {
    /// It needs the response to this request.
    Ask(Request),
    /// It has failed. A later attempt may succeed.
    Fault(Fault),
    /// Other servers hold locks, which end if those servers are dead.
    Occupied,
    /// An earlier attempt is still doing the same work.
    Superseded,
    /// The node must not run.
    Refusal(Refusal),
}

impl Transcript {
    pub fn add(&mut self, response: Result<Response, Error>) {
        self.0.push(Entry::Response(response));
    }

    pub fn replay(&mut self) -> Script<'_> {
        Script { entries: &mut self.0, next: 0 }
    }
}

impl Script<'_> {
    /// Returns the response to a request.
    pub fn ask(&mut self, request: Request) -> Result<Result<Response, Error>, Halt> {
        let Some(entry) = self.entries.get(self.next) else { return Err(Halt::Ask(request)) };
        let Entry::Response(response) = entry else { panic!("A procedure must repeat its path.") };
        self.next += 1;
        Ok(response.clone())
    }

    pub fn ask_gfs(
        &mut self,
        path: &str,
        request: FileRequest,
    ) -> Result<Result<Response, Error>, Halt> {
        self.ask(Request::File(path.into(), request))
    }

    pub fn ask_locks(&mut self, request: LockRequest) -> Result<Result<Response, Error>, Halt> {
        self.ask(Request::Locks(request))
    }

    /// Returns whether the procedure has come here for the first time.
    pub fn is_first_pass(&self) -> bool {
        self.next == self.entries.len()
    }

    /// Returns the number that `read` has returned in the first pass that came here.
    pub fn note(&mut self, read: impl FnOnce() -> u64) -> u64 {
        if self.is_first_pass() {
            self.entries.push(Entry::Note(read()));
        }
        let Entry::Note(number) = self.entries[self.next] else {
            panic!("A procedure must repeat its path.")
        };
        self.next += 1;
        number
    }
}

impl Halt {
    pub fn failed(why: impl Into<String>) -> Halt {
        Halt::Fault(Fault::Failed(why.into()))
    }

    /// Returns the failure for a response that does not fit its request.
    pub fn unexpected() -> Halt {
        Halt::failed("a response has another kind than its request")
    }
}

impl From<Refusal> for Halt {
    fn from(refusal: Refusal) -> Halt {
        Halt::Refusal(refusal)
    }
}
