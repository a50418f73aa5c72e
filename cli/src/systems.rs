//! The systems that are programs of their own: `synod NAME` executes `synod-NAME`.

use std::ffi::OsString;
use std::path::PathBuf;

use commands::failure::Failure;
use commands::installed;
use commands::lab::external;
use commands::print::print_line;

use crate::presets::Preset;

// The constant SYSTEMS, from build.rs.
include!(concat!(env!("OUT_DIR"), "/systems.rs"));

/// The system whose program is a part of `synod`.
const BUILT_IN: &str = "etcd";

/// Replaces this process by the program of a system. Returns `Ok` if there is no such system.
pub fn forward(name: &str, arguments: &[OsString]) -> Result<(), Failure> {
    if name == BUILT_IN {
        return Ok(());
    }
    match installed::system(name) {
        Some(program) => Err(installed::execute(&program, arguments)),
        None if SYSTEMS.contains(&name) => {
            Err(Failure::new(installed::describe_missing(&format!("synod-{name}"))))
        }
        None => Preset::find(name).map_or(Ok(()), |preset| Err(preset.execute(arguments))),
    }
}

/// Returns the section of the help text that names the installed systems, if there are any.
pub fn help() -> String {
    let row =
        |(name, program): (String, PathBuf)| format!("  synod {name:<31} {}\n", program.display());
    let rows: String = others().map(row).collect();
    if rows.is_empty() { rows } else { format!("\nInstalled systems:\n{rows}") }
}

/// Prints the installed systems whose protocols are unknown, in the columns of `synod list`.
pub fn print_list() {
    for (name, program) in others().filter(|(name, _)| external::find(name).is_none()) {
        print_line(format_args!(
            "{name:<24} the program {}: see `synod {name} --help`",
            program.display()
        ));
    }
}

fn others() -> impl Iterator<Item = (String, PathBuf)> {
    installed::systems().into_iter().filter(|(name, _)| name != BUILT_IN)
}
