//! Checks the rules of STYLE.md and ARCHITECTURE.md that a program can check.

mod circles;
mod crates;
mod docs;
mod project;
mod protocols;
mod style;
