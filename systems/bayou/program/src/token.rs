//! A session as the text that its client carries.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use bayou::{Guarantee, Session};
use model::Named;
use serde::de::DeserializeOwned;

use crate::encoding::{seal, unseal};
use crate::error::{Result, invalid};
use crate::sql::reads::Reads;

/// The beginning of a token. Its number is the version of the format.
const PREFIX: &str = "s2.";

/// That of a token without [`Reads`].
const PREFIX_1: &str = "s1.";

/// All that a session remembers.
#[derive(Default)]
pub struct Token {
    pub session: Session,
    pub reads: Reads,
}

impl Token {
    /// Parses a token of this database, `new`, or a list of guarantees.
    pub fn parse(text: &str, database: u64) -> Result<Token> {
        if let Some(text) = text.strip_prefix(PREFIX) {
            let (session, reads) = decode(text, database)?;
            return Ok(Token { session, reads });
        }
        if let Some(text) = text.strip_prefix(PREFIX_1) {
            let session = decode(text, database)?;
            return Ok(Token { reads: Reads::of_format_1(&session), session });
        }
        let mut session = Session::with_all_guarantees();
        if text != "new" {
            let names = text.split(',').map(|name| Guarantee::from_name(name.trim()));
            session.guarantees = names.collect::<Option<_>>().ok_or_else(|| {
                let all = Vec::from_iter(Guarantee::ALL.iter().map(Guarantee::to_string)).join(",");
                invalid(format!("{text:.60} is no session: give a token, new, or some of {all}"))
            })?;
        }
        Ok(Token { session, reads: Reads::default() })
    }

    pub fn to_text(&self, database: u64) -> String {
        let bytes = seal(&(database, &self.session, &self.reads));
        [PREFIX, &BASE64_URL_SAFE_NO_PAD.encode(bytes)].concat()
    }
}

fn decode<T: DeserializeOwned>(text: &str, database: u64) -> Result<T> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok();
    match bytes.and_then(|bytes| unseal::<(u64, T)>(&bytes)) {
        Some((of, content)) if of == database => Ok(content),
        Some(_) => Err(invalid("the session belongs to another database: begin a new one")),
        None => Err(invalid("the token of the session is damaged: begin a new one")),
    }
}
