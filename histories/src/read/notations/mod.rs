//! The notation of each included model.
//!
//! | model | functions | value of the call; of the response |
//! |---|---|---|
//! | register | `read`, `write` | nil or a value |
//! | cas-register | also `cas` | `[old new]`; false if it found another value |
//! | kv | `get`, `put`, `append` | a string; an integer stands for its digits |
//! | multi-register | `txn` | `[[:r x nil] [:w y 3]]`; the same with the values that were read |
//! | queue | `enqueue`, `dequeue` | a value; the value that was taken, or nil |
//! | stack | `push`, `pop` | the same |
//! | set | `add`, `remove`, `contains`, `read` | a value; if changed or present; all values |
//! | counter | `add`, `increment`, `decrement`, `add-and-get`, `read` | an integer or 1; the sum |
//! | lock | `acquire`, `release` | the owner, by default the process; false if refused |
//! | revisions | `get`, `put`, `swap` | nil; a value; `[revision new]`; see below |
//!
//! Values and keys are of any kind. A call or response that needs a value must have one, even if
//! that is nil.
//!
//! A revisions store returns `[value revision]` for a get, or nil if the key was never written; the
//! new revision for a put; and either of the two for a swap. The response of an add-and-get may be
//! the sum, or the pair of the number added and the sum. The `ok` of an operation that returns
//! nothing may leave out its value: write, cas, append, enqueue, push, add, remove, acquire,
//! release, and the put of kv.

mod counter;
mod kv;
mod list;
mod lock;
mod multi_register;
mod register;
mod revisions;
mod set;
mod terms;
