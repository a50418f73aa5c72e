//! The first packet of a connection.

use super::fields::{Malformed, Reader};

/// The greatest size of that packet, and of each message of a login. PostgreSQL has the same.
pub const MAX_STARTUP_BYTES: usize = 10_000;

/// The major version of the packets that do not begin a session.
const SPECIAL: usize = 1234;

/// What a client sends first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Opening {
    /// It asks for TLS.
    Tls,
    /// It asks for the encryption of GSSAPI.
    Gssapi,
    /// It cancels the statement of another connection.
    Cancel(CancelKey),
    /// It begins a session in version 3 of the protocol.
    Startup(Startup),
    /// It speaks this other major and minor version.
    Unsupported(usize, usize),
}

/// The number of a session, and the secret that lets a client cancel its statement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CancelKey {
    /// What PostgreSQL calls the ID of the backend's process.
    pub session: i32,
    /// A random number.
    pub secret: i32,
}

/// The wishes of a client for its session.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Startup {
    /// The newest minor version that it speaks.
    pub minor: usize,
    /// Its user; empty if it names none.
    pub user: String,
    /// Its database, which is by default the name of the user.
    pub database: String,
    /// The switches of PostgreSQL's server that it sets: see [`Startup::all_settings`].
    pub options: String,
    /// The settings that are parameters of their own.
    pub settings: Vec<(String, String)>,
    /// The extensions of the protocol that it asks for.
    pub extensions: Vec<String>,
}

impl Opening {
    /// Decodes the packet, without its length.
    ///
    /// # Errors
    /// Fails unless it has exactly the fields of its version.
    pub fn decode(body: &[u8]) -> Result<Opening, Malformed> {
        let mut body = Reader(body);
        let opening = match (body.count()?, body.count()?) {
            (SPECIAL, 5678) => Opening::Cancel(CancelKey::decode(&mut body)?),
            (SPECIAL, 5679) => Opening::Tls,
            (SPECIAL, 5680) => Opening::Gssapi,
            (3, minor) => Opening::Startup(Startup::decode(minor, &mut body)?),
            (major, minor) => return Ok(Opening::Unsupported(major, minor)),
        };
        body.finish(opening)
    }
}

impl CancelKey {
    /// Reads a key.
    ///
    /// # Errors
    /// Fails if the body is too short.
    pub fn decode(body: &mut Reader<'_>) -> Result<CancelKey, Malformed> {
        Ok(CancelKey { session: body.int()?, secret: body.int()? })
    }

    /// Returns the bytes that [`decode`](CancelKey::decode) reads.
    pub fn encode(self) -> Vec<u8> {
        [self.session.to_be_bytes(), self.secret.to_be_bytes()].concat()
    }
}

impl Startup {
    /// Returns the settings in the order in which they apply: first those of the options, which are
    /// `-c NAME=VALUE` or `--NAME=VALUE`.
    ///
    /// # Errors
    /// Returns the first other word of the options.
    pub fn all_settings(&self) -> Result<Vec<(String, String)>, String> {
        let (mut settings, mut words) = (Vec::new(), split_words(&self.options).into_iter());
        while let Some(word) = words.next() {
            let setting = match word.as_str() {
                "-c" => words.next(),
                _ => word.strip_prefix("--").or(word.strip_prefix("-c")).map(String::from),
            };
            let (name, value) = setting.as_ref().and_then(|it| it.split_once('=')).ok_or(word)?;
            settings.push((name.replace('-', "_"), value.into()));
        }
        settings.extend_from_slice(&self.settings);
        Ok(settings)
    }

    fn decode(minor: usize, body: &mut Reader<'_>) -> Result<Startup, Malformed> {
        let mut startup = Startup { minor, ..Startup::default() };
        loop {
            match body.text()? {
                "" => break,
                "user" => startup.user = body.text()?.into(),
                "database" => startup.database = body.text()?.into(),
                "options" => startup.options = body.text()?.into(),
                name if name.starts_with("_pq_.") => {
                    body.text()?;
                    startup.extensions.push(name.into());
                }
                name => startup.settings.push((name.into(), body.text()?.into())),
            }
        }
        if startup.database.is_empty() {
            startup.database.clone_from(&startup.user);
        }
        Ok(startup)
    }
}

/// Splits a text at its spaces. A backslash makes the next character a part of the word.
fn split_words(text: &str) -> Vec<String> {
    let (mut words, mut word, mut characters) = (Vec::new(), String::new(), text.chars());
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.extend(characters.next()),
            _ if character.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(character),
        }
    }
    words.into_iter().chain([word]).filter(|word| !word.is_empty()).collect()
}
