//! The two ends of `serve` after which `start` runs again, in the same process.
//!
//! - A removed server waits until `reconfig` adds it again. The platform ends it like one that was
//!   asked to stop, so only its status tells.
//! - A founder is refused if other servers have appeared since `start` asked them. It may be able
//!   to join them, or to take the number of their cluster.

use std::env;
use std::process::ExitCode;
use std::sync::OnceLock;

use commands::failure::UNKNOWN;
use commands::print::print_notice;

use crate::front::Front;
use crate::launch::Launch;

/// The node of this process.
static NODE: OnceLock<Front> = OnceLock::new();

/// Remembers a node that has started.
pub fn watch(front: &Front) {
    _ = NODE.set(front.clone()); // A process runs only one.
}

/// Replaces this process by `start`, if it has ended with this code in one of the two ways.
pub fn after_exit(code: ExitCode) {
    let Some(launch) = Launch::of_this_process() else { return };
    let has_run_serve = env::args_os().nth(1).is_some_and(|command| command == "serve");
    let may_be_refused = has_run_serve && launch.new_cluster.is_some() && code == UNKNOWN.into();
    let flag = match NODE.get() {
        Some(front) if code == ExitCode::SUCCESS && may_be_added_again(front) => "--removed",
        None if may_be_refused => "--refused",
        _ => return,
    };
    let Err(failure) = launch.start_again(&[flag]);
    print_notice(failure);
}

fn may_be_added_again(Front { node, config, flags, .. }: &Front) -> bool {
    let is_removed = node.status().is_dismissed() || node.status().has_departed(config.me);
    is_removed && flags.reconfig_enabled
}
