//! Reads the plans, failures and stories that release 1 has saved.

mod failure;
mod fields;
mod story;
mod variant;

pub use failure::{is_former_failure, reproduce};
pub use fields::{current_field, current_variant};
pub use story::{
    adapt, comparable_effects, has_former_effects, has_reworded_violation, with_named_successors,
    without_former_states,
};
pub use variant::current_settings;
