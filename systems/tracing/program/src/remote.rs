//! A client of one collector, for commands and for the other collectors.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::http::request::Builder;
use hyper::{Request, Response};
use net::Token;
use net::http::Client;
use node::Url;
use node::tls::{Stream, Tls};
use serde_json::Value;

use crate::api::MAX_RESPONSE_BYTES;
use crate::http::export::{PROTOBUF, TRACES};

/// An open connection to a collector.
pub type Connection = Client<Stream>;

/// The way to a collector.
#[derive(Clone)]
pub struct Remote {
    pub url: Url,
    pub tls: Tls,
    pub token: Option<Token>,
    /// The time that a request may take.
    pub timeout: Duration,
}

impl Remote {
    /// Returns the response to a `GET`.
    pub async fn get(&self, path: &str) -> Result<Response<Bytes>, String> {
        self.send(Request::get(path), Bytes::new()).await
    }

    /// Returns the JSON at a path.
    pub async fn json(&self, path: &str) -> Result<Value, String> {
        let json = serde_json::from_slice(self.get(path).await?.body());
        json.map_err(|_| format!("{} is no collector of Synod", self.url))
    }

    /// Sends spans by OTLP, and returns once they are durable.
    pub async fn export(&self, export: Bytes) -> Result<(), String> {
        self.send(Request::post(TRACES).header(CONTENT_TYPE, PROTOBUF), export).await.map(drop)
    }

    /// Sends a request on a connection of its own. A response without success is an error.
    pub async fn send(&self, head: Builder, body: Bytes) -> Result<Response<Bytes>, String> {
        self.check(self.fetch(head, body).await?)
    }

    /// Sends a request on a connection of its own, and returns a response with any status.
    pub async fn fetch(&self, head: Builder, body: Bytes) -> Result<Response<Bytes>, String> {
        self.fetch_over(&mut None, head, body).await
    }

    /// Sends a request on `connection`, or on a new one if that is closed. The connection stays
    /// there if a response has come.
    pub async fn fetch_over(
        &self,
        connection: &mut Option<Connection>,
        head: Builder,
        body: Bytes,
    ) -> Result<Response<Bytes>, String> {
        let mut head = head.header(HOST, self.host());
        if let Some(value) = self.authorization() {
            head = head.header(AUTHORIZATION, value);
        }
        let exchange = self.exchange(connection, head, body);
        let exchange = tokio::time::timeout(self.timeout, exchange).await;
        let response = exchange.unwrap_or_else(|_| Err("it does not respond in time".into()));
        response.map_err(|why| format!("cannot reach {}: {why}", self.url))
    }

    /// Fails with the reason in a response without success.
    pub fn check(&self, response: Response<Bytes>) -> Result<Response<Bytes>, String> {
        if response.status().is_success() {
            return Ok(response);
        }
        let json: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let status = String::from_utf8_lossy(dapper::wire::last(response.body(), 2).bytes());
        let why = json["error"].as_str().unwrap_or(&status);
        Err(format!("{} responds with {}. {why}", self.url, response.status()))
    }

    /// Returns the header's value that presents the token.
    pub fn authorization(&self) -> Option<String> {
        self.token.as_ref().map(|token| format!("Bearer {}", token.current()))
    }

    pub fn host(&self) -> String {
        self.url.address().map_or("localhost".into(), ToString::to_string)
    }

    async fn exchange(
        &self,
        connection: &mut Option<Connection>,
        head: Builder,
        body: Bytes,
    ) -> Result<Response<Bytes>, Box<dyn std::error::Error + Send + Sync>> {
        let mut client = if let Some(mut client) = connection.take()
            && client.is_open().await
        {
            client
        } else {
            Client::over(self.tls.connect(&self.url, "http/1.1").await?).await?
        };
        // A response ends with the span that exceeds its limit.
        let response = client.fetch(head.body(Full::new(body))?, 2 * MAX_RESPONSE_BYTES).await?;
        *connection = Some(client);
        Ok(response)
    }
}
