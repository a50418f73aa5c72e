//! Tests of contexts and of the export.

mod context;
mod export;
