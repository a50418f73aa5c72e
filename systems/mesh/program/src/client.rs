//! Clients of an agent's HTTP API and of its DNS, for the commands of this program.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use hyper::{Method, Request, Version};
use net::http::Client;
use node::tls::{Credentials, Stream, Tls};
use serde_json::Value;
use simple_dns::{CLASS, Name, Packet, Question, TYPE};
use tokio::time::timeout;

/// The time limit of a request. It is longer than any pause that `chaos` injects.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// The time limit of a new connection, which allows for one lost SYN.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The largest response in bytes: a million instances of 1 KiB.
const MAX_RESPONSE: usize = 1 << 30;

pub type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// A client of one agent. It connects again after a failure.
pub struct Api {
    address: String,
    pub token: Option<String>,
    tls: Tls,
    /// Whether the agent's last response has said that it cannot follow the store.
    pub is_stale: bool,
    client: Option<Client<Stream, String>>,
}

pub struct Response {
    pub status: u16,
    /// The index for the next blocking query.
    pub index: String,
    pub body: String,
}

impl Api {
    pub fn new(address: impl ToString) -> Api {
        Api {
            address: address.to_string(),
            token: None,
            tls: Tls::default(),
            is_stale: false,
            client: None,
        }
    }

    /// Returns the same client, which uses TLS if it has credentials.
    pub fn with_tls(self, credentials: Option<Arc<Credentials>>) -> Api {
        Api { tls: Tls { clients: credentials, peers: None }, ..self }
    }

    /// Returns the JSON at a path.
    pub async fn get(&mut self, path: &str) -> Result<Value, String> {
        let body = self.send(Method::GET, path, String::new()).await?.success()?.body;
        serde_json::from_str(&body).map_err(|_| format!("{} is not an agent", self.address))
    }

    /// Returns any response, or why there is none.
    pub async fn send(
        &mut self,
        verb: Method,
        path: &str,
        body: String,
    ) -> Result<Response, String> {
        let outcome = timeout(TIMEOUT, self.exchange(verb, path, body)).await;
        let outcome = outcome.unwrap_or_else(|late| Err(late.into()));
        outcome.map_err(|error| format!("cannot reach {}: {error}", self.address))
    }

    async fn exchange(&mut self, method: Method, path: &str, body: String) -> Outcome<Response> {
        let mut client = match self.client.take() {
            Some(client) => client,
            None => {
                let url: node::Url = self.address.parse()?;
                let stream = timeout(CONNECT_TIMEOUT, self.tls.connect(&url, "http/1.1")).await??;
                Client::over(stream).await?
            }
        };
        let mut request = Request::builder().method(method).uri(path).header("host", &self.address);
        if let Some(token) = &self.token {
            request = request.header("x-consul-token", token);
        }
        let (head, body) = client.fetch(request.body(body)?, MAX_RESPONSE).await?.into_parts();
        let body = String::from_utf8(body.into())?;
        if head.version == Version::HTTP_11 && !head.headers.contains_key("connection") {
            self.client = Some(client);
        }
        self.is_stale = head.headers.get("x-consul-knownleader").is_some_and(|it| it == "false");
        let index = head.headers.get("x-consul-index").and_then(|it| it.to_str().ok());
        Ok(Response { status: head.status.as_u16(), index: index.unwrap_or_default().into(), body })
    }
}

impl Response {
    /// Fails with the agent's reason, unless the status is 200.
    pub fn success(self) -> Result<Response, String> {
        if self.status == 200 { Ok(self) } else { Err(self.body.trim().into()) }
    }
}

/// Returns the query for the SRV records of a name.
pub fn query(name: &str) -> Result<Vec<u8>, String> {
    let name = Name::new(name).map_err(|_| format!("{name} is not a name of DNS"))?;
    let mut packet = Packet::new_query(1);
    packet.questions.push(Question::new(name, TYPE::SRV.into(), CLASS::IN.into(), false));
    packet.build_bytes_vec().map_err(|error| error.to_string())
}
