//! The answer of a program that was built without the lab to a command of the lab.

use std::ffi::OsString;

use clap::Command;

use crate::failure::Failure;
use crate::name::name;

/// The commands that some program has only with its feature `lab`.
const COMMANDS: &[&str] = &[
    "chaos",
    "check",
    "cut",
    "explore",
    "list",
    "proxy-chaos",
    "run",
    "sim",
    "sim-sql",
    "story",
    "theory",
    "trace",
    "verify",
];

/// Returns the command of the lab that the arguments name, unless the program has one of that name.
/// The arguments begin with the name of the program.
pub fn missing_command<'a>(program: &Command, arguments: &'a [OsString]) -> Option<&'a str> {
    let command = arguments.iter().skip(1).find(|word| *word != "help")?.to_str()?;
    (COMMANDS.contains(&command) && program.find_subcommand(command).is_none()).then_some(command)
}

/// Returns the error for such a command, with the remedy.
pub fn refuse(command: &str) -> Failure {
    Failure::new(format!(
        "`{command}` belongs to the lab, and this program was built without it. Install the whole \
         program with `cargo install --locked --force --git URL {} --features lab`, where URL is \
         that of its repository",
        name()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn missing(line: &str) -> Option<String> {
        let program = Command::new("program").subcommand(Command::new("list"));
        let arguments = Vec::from_iter(line.split(' ').map(OsString::from));
        missing_command(&program, &arguments).map(String::from)
    }

    #[test]
    fn only_a_command_of_the_lab_that_the_program_lacks_is_missing() {
        assert_eq!(missing("program sim --all").as_deref(), Some("sim"));
        assert_eq!(missing("program help chaos").as_deref(), Some("chaos"));
        for line in ["program", "program list", "program config check", "program smi"] {
            assert_eq!(missing(line), None, "{line}");
        }
    }

    #[cfg(feature = "lab")]
    #[test]
    fn every_command_of_the_lab_is_known() {
        use clap::Subcommand;

        let lab = crate::lab::LabCommand::augment_subcommands(Command::new("program"));
        for command in lab.get_subcommands().map(Command::get_name) {
            assert!(COMMANDS.contains(&command), "{command}");
        }
    }
}
