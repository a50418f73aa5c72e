//! `completions`: turns a command line into a script for a shell.

use clap::{Args, Command};
use clap_complete::Shell;
use serde_json::json;

use crate::failure::Failure;
use crate::print::print_line;

/// The shell and the program whose completions to print.
#[derive(Args)]
#[command(after_help = "\
The archive and the Debian package have these files. After `cargo install`, add one line to the
configuration of your shell:

  source <(synod completions bash)   in ~/.bashrc
  source <(synod completions zsh)    in ~/.zshrc, after compinit
  synod completions fish | source    in ~/.config/fish/config.fish
")]
pub struct Completions {
    /// The shell that reads the script
    shell: Shell,
    /// The program whose commands and flags are completed; `synod` also knows synod-etcd [default:
    /// this one]
    #[arg(long)]
    program: Option<String>,
    /// Print the script as one line of JSON
    #[arg(long)]
    json: bool,
}

impl Completions {
    /// Prints the script for one of these programs, of which the first is the running one.
    ///
    /// # Errors
    /// Fails if no program has the given name.
    pub fn run(self, programs: Vec<Command>) -> Result<(), Failure> {
        let Completions { shell, program, json } = self;
        let program = program.unwrap_or_else(|| programs[0].get_name().into());
        let names = Vec::from_iter(programs.iter().map(Command::get_name)).join(" or ");
        let unknown = || Failure::new(format!("there is no program {program:?}: choose {names}"));
        let mut command =
            programs.into_iter().find(|it| it.get_name() == program).ok_or_else(unknown)?;
        // For a program with `-` in its name, the library's script for bash finds no subcommand.
        let name = if shell == Shell::Bash { program.replace('-', "_") } else { program.clone() };
        let mut script = Vec::new();
        clap_complete::generate(shell, &mut command, &name, &mut script);
        let script = String::from_utf8_lossy(&script)
            .replace(&format!("-o default {name}"), &format!("-o default {program}"));
        match json {
            true => print_line(json!({ "program": program, "script": script })),
            false => print_line(script.trim_end()),
        }
        Ok(())
    }
}
