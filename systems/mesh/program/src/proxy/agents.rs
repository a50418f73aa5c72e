//! The agents that a proxy asks for instances.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node::tls::Credentials;

use super::config::{Config, resolve};
use crate::client::Api;

#[derive(Clone, Default)]
pub struct Agents {
    addresses: Vec<String>,
    tls: Option<Arc<Credentials>>,
}

impl Agents {
    /// Looks up addresses and reads certificates. Their paths are relative to `directory`.
    pub fn new(config: &Config, directory: &Path) -> Result<Agents, String> {
        if config.agent_cert_file.is_some() != config.agent_key_file.is_some() {
            return Err("give `agent_cert_file` and `agent_key_file` together".into());
        }
        let locate = |file: &Option<PathBuf>| file.as_ref().map(|file| directory.join(file));
        let tls = Credentials::for_caller(
            &locate(&config.agent_cert_file),
            &locate(&config.agent_key_file),
            &locate(&config.agent_ca_file),
        )?;
        if tls.is_some() && config.agents.is_empty() {
            return Err("`agent_ca_file` and `agent_cert_file` need `agents`".into());
        }
        let addresses = config.agents.iter().map(|text| parse_address(text.trim(), tls.is_some()));
        Ok(Agents { addresses: addresses.collect::<Result<_, _>>()?, tls })
    }

    pub fn count(&self) -> usize {
        self.addresses.len()
    }

    /// Returns a new client of the agent that has this turn.
    pub fn client(&self, turn: usize) -> Api {
        Api::new(&self.addresses[turn % self.count()]).with_tls(self.tls.clone())
    }
}

fn parse_address(text: &str, has_tls: bool) -> Result<String, String> {
    if !has_tls {
        if text.starts_with("https://") {
            return Err(format!("{text:?} needs the agents' CA in `agent_ca_file`"));
        }
        return Ok(resolve(text)?.to_string());
    }
    if text.starts_with("http://") {
        return Err(format!("{text:?} has no TLS: write https://, or remove the agents' files"));
    }
    // The host name is kept, because the agent's certificate must have it.
    let address = text.trim_start_matches("https://").trim_end_matches('/');
    resolve(address)?;
    Ok(address.into())
}
