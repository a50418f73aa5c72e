//! The names that people look for: `synod postgres` and `synod redis` run a system's program with
//! the defaults that those applications expect.

use std::env;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;

use commands::failure::Failure;
use commands::installed;

const PRESETS: [Preset; 2] = [
    Preset { name: "postgres", system: "spanner", flag: Some("--postgres") },
    Preset { name: "redis", system: "dynamo", flag: None },
];

/// The commands that found a cluster, and so take the switch of a preset.
const FOUNDING_COMMANDS: [&str; 4] = ["up", "serve", "drill", "chaos"];

/// Another name for a system, with a switch if its defaults need one.
pub struct Preset {
    name: &'static str,
    system: &'static str,
    flag: Option<&'static str>,
}

impl Preset {
    pub fn find(name: &str) -> Option<&'static Preset> {
        PRESETS.iter().find(|it| it.name == name)
    }

    /// Replaces this process by the program of the system. Returns only if that fails.
    pub fn execute(&self, arguments: &[OsString]) -> Failure {
        let Some(program) = installed::system(self.system) else {
            return Failure::new(installed::describe_missing(&format!("synod-{}", self.system)));
        };
        let mut command = Command::new(&program);
        // A variable is the weakest source of a setting, so a flag or a file can override it.
        let prefix = format!("SYNOD_{}", self.system.to_uppercase());
        let data_of_up = format!("{prefix}_UP_DATA");
        if env::var_os(&data_of_up).is_none() && env::var_os(format!("{prefix}_DATA")).is_none() {
            command.env(data_of_up, format!("synod-{}-data", self.name));
        }
        let error = command.args(self.with_flag(arguments)).exec();
        Failure::new(format!("cannot execute {}: {error}", program.display()))
    }

    fn with_flag(&self, arguments: &[OsString]) -> Vec<OsString> {
        let mut all = arguments.to_vec();
        let Some(flag) = self.flag else { return all };
        let has = |word: &str| arguments.iter().any(|it| it == word);
        match arguments {
            _ if has(flag) => {}
            [command, ..] if FOUNDING_COMMANDS.iter().any(|it| command == it) => {
                all.insert(1, flag.into());
            }
            [command, action, ..] if command == "config" && action == "check" => {
                if !has("--") {
                    all.push("--".into());
                }
                all.push(flag.into());
            }
            _ => {}
        }
        all
    }
}
