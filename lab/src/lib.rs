//! The lab: the registry of the built-in protocols, and experiments that span several families.
//!
//! The traits by which a protocol joins the lab are those of the crate `exhibit`. They have the
//! same names here, so that a user's protocol needs only this crate.

pub mod availability;
pub mod cap;
pub mod compare;
mod registry;

pub use exhibit::{
    AtStart, Card, CheckOptions, ClosedLoop, Cost, Deepened, DeepeningProgress, Entry, Exhibit,
    Explored, Family, Formula, JsonEvent, Lab, Open, Parameter, Parameters, Pinned, RunSource,
    Runs, Setting, Settings, SimOptions, Standalone, Watch, course_names, exhibit, explore,
    explored, names, node, parameters, register, shortest, state_space, theory, words, words_of,
};
pub use protocols::consensus::lab::{disagreement, flp};
pub use protocols::link::lab::throughput;
pub use protocols::time::lab::exercises as clock_exercises;
pub use registry::{REGISTRY, canon_table, find};
