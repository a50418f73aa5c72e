//! The parameters of a request. An operation takes those that it knows. HDFS ignores the rest, so
//! clients send their own settings along.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use percent_encoding::percent_decode_str;

use super::error::{Error, Result};

/// The maximum number of parameters: a dozen, and the names of all extended attributes.
const MAX_PARAMETERS: usize = 64;

/// The greatest offset, length or time, which Java's `long` holds.
pub const MAX_LONG: u64 = i64::MAX as u64;

/// The parameters that say which bytes, file or node a request concerns, or what it destroys. An
/// operation that cannot obey one refuses it.
const BINDING: [&str; 12] = [
    "destination",
    "drain",
    "ecpolicy",
    "fileid",
    "id",
    "newlength",
    "node",
    "offset",
    "purge",
    "replica",
    "setid",
    "special",
];

/// The modes that are recognized in decimal, as fsspec sends a number. No such text is also one of
/// them in octal.
const USUAL_MODES: [u16; 20] = [
    0o400, 0o440, 0o444, 0o500, 0o550, 0o555, 0o600, 0o640, 0o644, 0o660, 0o664, 0o666, 0o700,
    0o711, 0o744, 0o750, 0o755, 0o770, 0o775, 0o777,
];

/// The bit that lets the owner read.
const OWNER_READS: u16 = 0o400;

/// The names in lower case, and the values. As in HDFS, an empty value counts as none.
pub struct Parameters(Vec<(String, String)>);

impl Parameters {
    pub fn parse(query: &str) -> Result<Parameters> {
        let mut all = Vec::new();
        for (name, value) in query.split('&').map(|it| it.split_once('=').unwrap_or((it, ""))) {
            if all.len() == MAX_PARAMETERS {
                return Err(Error::argument(format!(
                    "A request has at most {MAX_PARAMETERS} parameters."
                )));
            }
            if !value.is_empty() {
                let name = decode(name)?.to_ascii_lowercase();
                all.push((name, decode(&value.replace('+', " "))?.into_owned()));
            }
        }
        Ok(Parameters(all))
    }

    /// Takes all values of a parameter that may be repeated.
    pub fn all(&mut self, name: &str) -> Vec<String> {
        self.0.extract_if(.., |(given, _)| given == name).map(|(_, value)| value).collect()
    }

    pub fn text(&mut self, name: &str) -> Result<Option<String>> {
        let mut values = self.all(name);
        values.dedup();
        if values.len() > 1 {
            return Err(invalid(name, "It is given several times."));
        }
        Ok(values.pop())
    }

    /// Takes a parameter with a parser, whose error says what was expected.
    pub fn parsed<T>(
        &mut self,
        name: &str,
        parse: impl FnOnce(&str) -> std::result::Result<T, String>,
    ) -> Result<Option<T>> {
        self.text(name)?.map(|text| parse(&text).map_err(|why| invalid(name, &why))).transpose()
    }

    pub fn boolean(&mut self, name: &str) -> Result<Option<bool>> {
        self.parsed(name, |text| {
            let parsed = text.to_ascii_lowercase().parse();
            parsed.map_err(|_| format!("Failed to parse \"{text}\" to Boolean."))
        })
    }

    /// Takes a boolean that is false by default.
    pub fn flag(&mut self, name: &str) -> Result<bool> {
        Ok(self.boolean(name)?.unwrap_or(false))
    }

    pub fn number(&mut self, name: &str, range: RangeInclusive<u64>) -> Result<Option<u64>> {
        self.parsed(name, |text| {
            let number = text.parse().ok().filter(|number| range.contains(number));
            let (least, most) = range.into_inner();
            number.ok_or_else(|| format!("\"{text}\" is not an integer from {least} to {most}."))
        })
    }

    /// Takes a time in milliseconds since 1970. The value -1 stands for none.
    pub fn time(&mut self, name: &str) -> Result<Option<u64>> {
        self.0.retain(|(given, value)| given != name || value != "-1");
        self.number(name, 0..=MAX_LONG)
    }

    pub fn mode(&mut self, name: &str) -> Result<Option<u16>> {
        self.parsed(name, octal_mode)
    }

    /// Takes the mode that fsspec sends under its own name, as a text or as a number.
    pub fn mode_of_fsspec(&mut self) -> Result<Option<u16>> {
        self.parsed("permissions", |text| {
            if let Some(mode) = USUAL_MODES.into_iter().find(|mode| mode.to_string() == text) {
                return Ok(mode);
            }
            let mode = octal_mode(text)?;
            if mode & OWNER_READS == 0 && !text.starts_with('0') {
                return Err(format!("\"{text}\" may be decimal. Give an octal text such as 0640."));
            }
            Ok(mode)
        })
    }

    pub fn path(&mut self, name: &str) -> Result<Option<String>> {
        self.parsed(name, |text| match text.starts_with('/') {
            true => Ok(without_empty_names(text)),
            false => Err(format!("\"{text}\" is not an absolute path.")),
        })
    }

    /// Takes words with commas between them, and returns which of the known ones are among them.
    pub fn words<const N: usize>(
        &mut self,
        name: &str,
        known: [&str; N],
    ) -> Result<Option<[bool; N]>> {
        self.parsed(name, |text| {
            let mut found = [false; N];
            for word in text.split(',').map(str::trim) {
                let index = known.iter().position(|it| it.eq_ignore_ascii_case(word));
                let supported = || format!("\"{word}\" is not one of {}.", known.join(", "));
                found[index.ok_or_else(supported)?] = true;
            }
            Ok(found)
        })
    }

    /// Notes a setting that is accepted, and has no effect.
    pub fn ignore(&mut self, setting: String) {
        self.0.push((setting, String::new()));
    }

    /// Returns the names of the parameters that the operation has not taken, unless one binds it.
    pub fn finish(self, operation: &str) -> Result<Vec<String>> {
        if let Some((name, _)) = self.0.iter().find(|(name, _)| BINDING.contains(&name.as_str())) {
            return Err(Error::unsupported(format!(
                "{operation} has no parameter \"{name}\" here. Leave it out."
            )));
        }
        Ok(self.0.into_iter().map(|(name, _)| name).collect())
    }
}

/// Returns a path with one slash in the place of several, as Hadoop's `Path` does.
pub fn without_empty_names(path: &str) -> String {
    let mut characters = Vec::from_iter(path.chars());
    characters.dedup_by(|next, last| *next == '/' && *last == '/');
    characters.into_iter().collect()
}

fn octal_mode(text: &str) -> std::result::Result<u16, String> {
    let mode = u16::from_str_radix(text, 8).ok().filter(|mode| *mode <= 0o1777);
    mode.ok_or_else(|| format!("\"{text}\" is not an octal number from 0 to 1777."))
}

/// Returns the value of a parameter that an operation needs.
pub fn required<T>(name: &str, value: Option<T>) -> Result<T> {
    value.ok_or_else(|| Error::argument(format!("Required param {name} is null or empty")))
}

/// Decodes the escapes of a part of a URL.
pub fn decode(text: &str) -> Result<Cow<'_, str>> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map_err(|_| Error::argument("The escapes in the URL are not UTF-8."))
}

pub fn invalid(name: &str, why: &str) -> Error {
    Error::argument(format!("Invalid value for webhdfs parameter \"{name}\": {why}"))
}
