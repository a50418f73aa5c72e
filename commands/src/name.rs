//! The name of the running program, in errors, hints and help texts.
//!
//! A system's program may be installed alone, so it shows its own name wherever a text names one of
//! its commands: `synod-etcd restore` instead of `synod restore`. A message takes that from
//! [`command`] where it is made, because it may also hold a user's path or key. Help texts hold
//! neither, so they are written for `synod` and renamed as a whole.

use std::sync::OnceLock;

use clap::Command;
use clap::builder::StyledStr;

/// The program that all texts name.
const USUAL: &str = "synod";

static OWN: OnceLock<Program> = OnceLock::new();

struct Program {
    name: String,
    commands: Vec<String>,
}

/// Takes the name and the commands of this program from its command line. Only the first call has
/// an effect.
pub fn set(program: &Command) {
    let commands = program.get_subcommands().map(|command| command.get_name().into()).collect();
    let _ = OWN.set(Program { name: program.get_name().into(), commands });
    #[cfg(feature = "serve")]
    node::program::set_name(name());
}

/// Returns the name of this program.
pub fn name() -> &'static str {
    OWN.get().map_or(USUAL, |program| &program.name)
}

/// Returns a command as a user types it: after the name of this program if that has the command,
/// and otherwise after `synod`.
pub fn command(command: &'static str) -> String {
    in_text(format!("{USUAL} {command}"))
}

/// Returns a text in which this program stands before each of its commands. The text must hold
/// nothing that came from a user.
pub fn in_text(text: String) -> String {
    match OWN.get().filter(|program| program.name != USUAL) {
        Some(program) => program.rename(&text),
        None => text,
    }
}

/// Applies [`in_text`] to the help of a command, of its flags and of its subcommands.
pub fn in_help(mut command: Command) -> Command {
    if name() == USUAL {
        return command;
    }
    let rename = |text: Option<&StyledStr>| text.map(|text| in_text(text.to_string()));
    if let Some(text) = rename(command.get_about()) {
        command = command.about(text);
    }
    if let Some(text) = rename(command.get_after_help()) {
        command = command.after_help(text);
    }
    if let Some(text) = rename(command.get_after_long_help()) {
        command = command.after_long_help(text);
    }
    let command = command.mut_args(|flag| match rename(flag.get_help()) {
        Some(text) => flag.help(text),
        None => flag,
    });
    command.mut_subcommands(in_help)
}

impl Program {
    fn rename(&self, text: &str) -> String {
        let (mut renamed, mut copied) = (String::new(), 0);
        for (at, found) in text.match_indices("synod ") {
            // A path such as old/synod names a file.
            let before = text[..at].chars().next_back();
            let is_word = before.is_none_or(|it| it.is_whitespace() || "`(".contains(it));
            let mut words = text[at + found.len()..].split(|it: char| !it.is_alphanumeric());
            if is_word && words.next().is_some_and(|next| self.commands.iter().any(|it| it == next))
            {
                renamed.extend([&text[copied..at], &self.name]);
                copied = at + USUAL.len();
            }
        }
        renamed + &text[copied..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_commands_of_the_program_get_its_name() {
        let program = Program { name: "synod-x".into(), commands: vec!["up".into()] };
        let text = "synod up, or `synod up`: not synod learn, synod upgrade or old/synod up";
        let expected =
            "synod-x up, or `synod-x up`: not synod learn, synod upgrade or old/synod up";
        assert_eq!(program.rename(text), expected);
    }
}
