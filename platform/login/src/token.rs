//! The secret that the nodes of a cluster share with its clients. It never leaves a process.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use aws_lc_rs::hmac::{self, HMAC_SHA256, Key};

/// The minimum length of a token in bytes. An eavesdropper can try out a short one.
const MIN_LENGTH: usize = 16;

/// A keyed hash, or a random challenge.
pub type Tag = [u8; 32];

/// A token.
#[derive(Clone)]
pub struct Token(Key);

/// Returns bytes that nobody can predict.
pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).expect("The system has random numbers.");
    bytes
}

impl Token {
    /// Returns a token that only this process knows.
    pub fn ephemeral() -> Token {
        Token(Key::new(HMAC_SHA256, &random::<32>()))
    }

    /// Reads a token from its file.
    pub fn read(file: &Path) -> Result<Token, String> {
        let name = file.display();
        let text = fs::read(file).map_err(|it| format!("cannot read the token {name}: {it}"))?;
        match text.trim_ascii() {
            text if text.len() >= MIN_LENGTH => Ok(Token(Key::new(HMAC_SHA256, text))),
            _ => Err(format!(
                "the token in {name} has fewer than {MIN_LENGTH} bytes: make one with \
                 openssl rand -hex 32"
            )),
        }
    }

    /// Writes a new token into a private file, unless that exists.
    pub fn create(file: &Path) -> io::Result<()> {
        let folder = file.parent().unwrap_or(Path::new("."));
        let mut new = tempfile::NamedTempFile::new_in(folder)?;
        writeln!(new, "{}", random::<32>().map(|byte| format!("{byte:02x}")).concat())?;
        new.as_file().sync_all()?;
        match new.persist_noclobber(file) {
            Err(failure) if failure.error.kind() != ErrorKind::AlreadyExists => Err(failure.error),
            _ => Ok(()),
        }
    }

    /// Returns a keyed hash. One that was made for one purpose is useless for another, and the
    /// login has the purposes 0 and 1.
    pub fn sign(&self, purpose: u8, bytes: &[u8]) -> Tag {
        let tag = hmac::sign(&self.0, &[&[purpose], bytes].concat());
        tag.as_ref().try_into().expect("SHA-256 has 32 bytes.")
    }

    /// Returns whether a holder of this token has made a keyed hash.
    pub fn has_signed(&self, purpose: u8, bytes: &[u8], tag: &Tag) -> bool {
        hmac::verify(&self.0, &[&[purpose], bytes].concat(), tag).is_ok()
    }
}
