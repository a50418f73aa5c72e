//! The way from a command to the ports for clients.

use std::path::PathBuf;
use std::time::Duration;

use bigtable_api::{Client, ClientOptions};
use commands::failure::Failure;
use net::Token;
use node::tls::Credentials;

const TOKEN_VARIABLE: &str = "SYNOD_BIGTABLE_TOKEN_FILE";
const AUTHORITIES_VARIABLE: &str = "SYNOD_BIGTABLE_TRUSTED_CA_FILE";
const CERTIFICATE_VARIABLE: &str = "SYNOD_BIGTABLE_CERT_FILE";
const KEY_VARIABLE: &str = "SYNOD_BIGTABLE_KEY_FILE";

// The flags with which a command logs in.
#[derive(clap::Args)]
pub struct Login {
    /// A file with the token of the servers
    #[arg(long, value_name = "FILE", env = TOKEN_VARIABLE)]
    token_file: Option<PathBuf>,
    /// Use TLS, and trust the authorities in this file
    #[arg(long, value_name = "FILE", env = AUTHORITIES_VARIABLE)]
    trusted_ca_file: Option<PathBuf>,
    /// The certificate of this client, if the servers demand one
    #[arg(long, value_name = "FILE", env = CERTIFICATE_VARIABLE,
        requires_all = ["key_file", "trusted_ca_file"])]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", env = KEY_VARIABLE, requires = "cert_file")]
    key_file: Option<PathBuf>,
}

impl Login {
    /// Returns the login of a command that has no flags for it.
    pub fn from_environment() -> Login {
        let file = |variable| std::env::var_os(variable).map(PathBuf::from);
        Login {
            token_file: file(TOKEN_VARIABLE),
            trusted_ca_file: file(AUTHORITIES_VARIABLE),
            cert_file: file(CERTIFICATE_VARIABLE),
            key_file: file(KEY_VARIABLE),
        }
    }

    /// Returns a client that has reached a server. A wrong address or flag thus fails at once.
    pub async fn connect(
        &self,
        endpoints: &[String],
        timeout: Duration,
    ) -> Result<Client, Failure> {
        let client = self.client(endpoints.to_vec(), timeout)?;
        client.reach().await.map(|()| client).map_err(|error| Failure::new(error.message))
    }

    /// Returns a client that tries a request for at most `timeout`.
    pub fn client(&self, endpoints: Vec<String>, timeout: Duration) -> Result<Client, Failure> {
        let token = self.token_file.as_deref().map(Token::open).transpose();
        let token = token.map_err(Failure::new)?;
        let tls = Credentials::for_caller(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        let tls = tls.map_err(Failure::new)?.map(|credentials| credentials.client());
        Ok(Client::with_token(ClientOptions { endpoints, token: None, tls, timeout }, token))
    }
}
