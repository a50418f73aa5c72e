//! Values as Go reads them, rewritten to the plain form that the flags of `synod serve` have.

use std::ffi::{OsStr, OsString};

use commands::file::check_path;
use commands::service::flag_file::Syntax;
use server::parse_duration;

/// The type of a flag's value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// On a command line, the flag alone means true, and a value must follow an equals sign.
    Boolean,
    Integer,
    Duration,
    Text,
    /// The name of a file or a folder.
    Path,
    /// Texts with commas between them.
    List,
    /// The flag stands alone or has any value after an equals sign.
    Switch,
}

impl Kind {
    /// Returns whether a flag without an equals sign takes the next argument as its value.
    pub fn takes_next_argument(self) -> bool {
        !matches!(self, Kind::Boolean | Kind::Switch)
    }

    /// Returns the plain form of a value, which is empty for the default. `syntax` is that of the
    /// file which has the value.
    ///
    /// # Errors
    /// Returns what the value must be.
    pub fn normalize(self, value: &OsStr, syntax: Option<Syntax>) -> Result<OsString, String> {
        let lossy = value.to_string_lossy();
        let items = || lossy.split([',', '\n']).map(str::trim).filter(|item| !item.is_empty());
        let text = match self {
            Kind::List => items().collect::<Vec<_>>().join(","),
            _ => lossy.to_string(),
        };
        if let Some(control) = text.chars().find(|c| c.is_control()) {
            let hint = match syntax {
                Some(_) => "put a text with backslashes in single quotes",
                None => "remove it",
            };
            return Err(format!("it contains the control character {control:?}: {hint}"));
        }
        let plain = match self {
            Kind::Path => return check_path(&text).map(|()| value.into()),
            _ if value.to_str().is_none() => return Err("it must be valid UTF-8".into()),
            // An unset variable of a shell must not switch a check off.
            Kind::Boolean => boolean(&text, syntax).ok_or("it must be true or false")?.to_string(),
            _ if text.is_empty() => text,
            Kind::Integer => integer(&text, syntax).ok_or("it must be a whole number")?.to_string(),
            Kind::Duration => duration(&text, syntax)?,
            Kind::Text | Kind::List | Kind::Switch => text,
        };
        Ok(plain.into())
    }
}

/// Parses a boolean as Go does, or as YAML 1.1 does in such a file.
pub fn boolean(text: &str, syntax: Option<Syntax>) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ if syntax != Some(Syntax::Yaml) => None,
        _ => match text.to_lowercase().as_str() {
            "y" | "yes" | "on" => Some(true),
            "n" | "no" | "off" => Some(false),
            _ => None,
        },
    }
}

/// Parses an integer as Go does: 0x10, 0o20, 020, 0b10000 and 1_6 are all 16. A file can also have
/// 8e9, which is how templates print a large number.
fn integer(text: &str, syntax: Option<Syntax>) -> Option<i128> {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => (-1, digits),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    if !digits.starts_with(|c: char| c.is_ascii_digit()) || digits.ends_with('_') {
        return None;
    }
    let digits = digits.replace('_', "").to_lowercase();
    let (radix, rest) = match digits.split_at_checked(2) {
        Some(("0x", rest)) => (16, rest),
        Some(("0o", rest)) => (8, rest),
        Some(("0b", rest)) => (2, rest),
        _ if digits.starts_with('0') => (8, digits.as_str()),
        _ => (10, digits.as_str()),
    };
    let float = || {
        let number: f64 = digits.parse().ok().filter(|_| syntax.is_some())?;
        (number.fract() == 0.0 && number < u64::MAX as f64).then_some(number as u64)
    };
    Some(sign * i128::from(u64::from_str_radix(rest, radix).ok().or_else(float)?))
}

/// Returns a duration with its unit. A number in etcd's file counts nanoseconds, and etcd treats a
/// negative duration like 0.
fn duration(text: &str, syntax: Option<Syntax>) -> Result<String, String> {
    let nanoseconds = integer(text, syntax).filter(|_| syntax == Some(Syntax::Yaml));
    let text = nanoseconds.map_or(text.into(), |number| format!("{number}ns"));
    let positive = text.strip_prefix('-');
    let is_zero = parse_duration(positive.unwrap_or(&text))?.is_zero();
    Ok(if is_zero || positive.is_some() { "0s".into() } else { text })
}
