//! The two traits by which the manual lets a user write a model.

pub use checker::{Specification, System};

fn main() {}
