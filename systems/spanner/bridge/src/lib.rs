//! Joins the SQL of `spanner-sql` to a node of `spanner`, in the program and in the simulator.

mod calls;
#[cfg(feature = "lab")]
pub mod lab;

pub use calls::call_node;
