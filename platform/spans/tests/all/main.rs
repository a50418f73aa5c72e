//! Tests of contexts, of the export, and of the counts of responses.

mod context;
mod export;
mod responses;
