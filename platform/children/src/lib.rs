//! Starts, pauses and kills the processes of a cluster on this machine, and finds ports for them.

mod nodes;
mod ports;
mod process;

pub use nodes::{NodeOutput, NodeProcesses};
pub use process::{Exit, Output, Process, kill};

pub use self::ports::{MAX_NODES, PORTS_PER_NODE, free_ports};
