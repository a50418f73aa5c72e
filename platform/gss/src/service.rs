//! An [`Acceptor`] with a keytab's file, the clock and the system's random numbers.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use crate::acceptor::{Acceptor, Login};
use crate::crypto::Entropy;
use crate::keytab::{self, Entry};
use crate::refusal::{Refusal, code};

/// The logins of one process. Its threads share it.
#[derive(Debug)]
pub struct Service {
    keytab: PathBuf,
    principal: Option<String>,
    state: Mutex<(Acceptor, Entropy)>,
}

impl Service {
    /// Checks a keytab. With a principal, whose realm is optional, only its keys are used.
    ///
    /// # Errors
    /// Returns a sentence if the file cannot be read, or has no such key.
    pub fn open(keytab: &Path, principal: Option<&str>) -> Result<Service, String> {
        let keys = read(keytab, principal)
            .map_err(|why| format!("cannot use the keytab {}: {why}", keytab.display()))?;
        let mut secret = [0; 32];
        getrandom::fill(&mut secret).map_err(|error| format!("no random numbers: {error}"))?;
        Ok(Service {
            keytab: keytab.into(),
            principal: principal.map(String::from),
            state: Mutex::new((Acceptor::new(keys, now()), Entropy::new(secret))),
        })
    }

    /// Accepts a client's first token. It reads the keytab again, so new keys need no restart.
    ///
    /// # Errors
    /// Fails as [`Acceptor::accept`] does, or if the keytab has become unusable.
    pub fn accept(&self, token: &[u8]) -> Result<Login, Refusal> {
        let keys = read(&self.keytab, self.principal.as_deref()).map_err(|why| {
            Refusal::new(code::SVC_UNAVAILABLE, format!("the server cannot use its keytab: {why}"))
        })?;
        let (acceptor, entropy) = &mut *self.state.lock().unwrap_or_else(PoisonError::into_inner);
        acceptor.set_keys(keys);
        acceptor.accept(token, now(), entropy)
    }
}

fn read(file: &Path, principal: Option<&str>) -> Result<Vec<Entry>, String> {
    let bytes = std::fs::read(file).map_err(|error| error.to_string())?;
    let (mut entries, _) = keytab::decode(&bytes).ok_or("it is no keytab")?;
    if let Some(wanted) = principal {
        entries.retain(|it| wanted == it.name || wanted == format!("{}@{}", it.name, it.realm));
    }
    if entries.is_empty() {
        return Err(format!("it has no AES key of {}", principal.unwrap_or("any principal")));
    }
    Ok(entries)
}

fn now() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() as i64
}
