//! The file of users, and the command `user`, which changes it.
//!
//! Each line is `"NAME" "VERIFIER"`, as in PgBouncer's file of users. Empty lines and those that
//! begin with `#` or `;` are comments.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;

use commands::failure::Failure;
use commands::file;
use commands::report::Format;
use serde_json::json;

use crate::private_file::replace;
use crate::scram::Verifier;

/// The only user of the node that `backup --data` starts. No role can have this name.
pub const NO_USER: &str = "none";

/// The greatest length of a name in bytes, as in PostgreSQL.
const MAX_NAME: usize = 63;

const EXAMPLES: &str = "\
The password is the first line of standard input. The file keeps only a verifier of it. A node
reads the file at each login, so a change needs no restart. Each node needs its own copy.
A user also needs a role: log in as postgres, and run CREATE ROLE NAME LOGIN.
A removed user can still log in if its role has a password: ALTER ROLE NAME NOLOGIN ends that.

  IFS= read -rs word && printf '%s\\n' \"$word\" | synod user postgres --users-file users
  synod up --users-file users";

/// The verifier of each user.
#[derive(Default)]
pub struct Users(BTreeMap<String, Verifier>);

impl Users {
    /// Parses the text of a file. An error names its line, but never quotes it.
    pub fn parse(text: &str) -> Result<Users, String> {
        let mut users = Users::default();
        for (number, line) in (1..).zip(text.lines()) {
            let fail = |why: &str| format!("line {number}: {why}");
            let Some((name, verifier)) = split(line).map_err(fail)? else { continue };
            if users.0.insert(name.into(), verifier.parse().map_err(fail)?).is_some() {
                return Err(fail("an earlier line has the same user"));
            }
        }
        Ok(users)
    }

    /// Returns whether nobody can log in.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether it has a user.
    pub fn contains(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Returns the verifier of a user. An unknown one gets a verifier that no password matches.
    pub fn verifier(&self, name: &str) -> Verifier {
        // All nodes have this secret, and no client does.
        let secret = self.0.values().next().map(Verifier::to_string).unwrap_or_default();
        let unknown = Verifier::for_unknown_user(name, secret.as_bytes());
        self.0.get(name).cloned().unwrap_or(unknown)
    }
}

/// The arguments of `user`.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct User {
    /// The name of the user
    #[arg(value_parser = parse_name)]
    name: String,
    /// The file of users; created if it does not exist
    #[arg(long, value_name = "FILE")]
    users_file: PathBuf,
    /// Remove the user. Its open connections end within seconds
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    format: Format,
}

impl User {
    /// Sets the user's password, or removes the user.
    pub fn run(self) -> Result<(), Failure> {
        let User { name, users_file: path, remove, format } = &self;
        let old = if path.exists() { file::read(path)? } else { String::new() };
        if !Users::parse(&old).map_err(|why| file::fail(path, why))?.0.contains_key(name) && *remove
        {
            return Err(file::fail(path, format!("it has no user {name}")));
        }
        let is_other = |line: &&str| !matches!(split(line), Ok(Some((user, _))) if user == name);
        let mut new = String::from_iter(old.lines().filter(is_other).flat_map(|line| [line, "\n"]));
        if !remove {
            new += &format!("\"{name}\" \"{}\"\n", Verifier::new(&read_password()?));
        }
        replace(path, |file| file.write_all(new.as_bytes())).map_err(|it| file::fail(path, it))?;
        let change = if *remove { "no longer has" } else { "has the password of" };
        let json = json!({ "user": name, "removed": remove });
        format.print(json, format_args!("{} {change} {name}.", path.display()));
        Ok(())
    }
}

/// Returns the name and the verifier of a line, unless it is a comment.
fn split(line: &str) -> Result<Option<(&str, &str)>, &'static str> {
    match Vec::from_iter(line.trim().split('"'))[..] {
        [first, ..] if first.starts_with(['#', ';']) => Ok(None),
        [""] => Ok(None),
        ["", name, gap, verifier, ""] if gap.trim().is_empty() => Ok(Some((name, verifier))),
        _ => Err("expected \"NAME\" \"VERIFIER\", as the command `user` writes it"),
    }
}

fn parse_name(name: &str) -> Result<String, String> {
    let is_plain = !name.contains(|it: char| it == '"' || it.is_control());
    match is_plain && (1..=MAX_NAME).contains(&name.len()) {
        true => Ok(name.into()),
        false => {
            Err(format!("a name has 1 to {MAX_NAME} bytes, and no quote or control character"))
        }
    }
}

fn read_password() -> Result<String, Failure> {
    if io::stdin().is_terminal() {
        return Err(Failure::new(
            "the terminal would show the password: pass it through a pipe, as --help shows",
        ));
    }
    let line = io::stdin().lines().next().transpose();
    let line = line.map_err(|error| Failure::new(format!("cannot read the password: {error}")))?;
    match line.map(|line| line.trim_matches(['\u{feff}', '\r']).to_owned()) {
        // Clients normalise other characters with the tables of SASLprep before they hash them.
        Some(password) if !password.is_ascii() => Err(Failure::new(
            "this command takes only passwords in ASCII. For another one, copy the verifier that \
             PostgreSQL has for it in pg_authid into the file",
        )),
        Some(password) if !password.is_empty() => Ok(password),
        _ => Err(Failure::new("standard input has no password")),
    }
}
