//! Asks a node for the state that its page shows.

use commands::cluster::request::{NoResponse, Request};
use node::Url;
use node::tls::Tls;
use serde_json::{Value, json};

/// The path of the login.
const LOGIN: &str = "/console/v3/auth/authenticate";

/// A client of the members' pages.
pub struct Console {
    pub tls: Tls,
    pub user: Option<(String, String)>,
    pub token: Option<String>,
}

impl Console {
    /// Returns the state of the first member that answers.
    pub async fn ask_any(&mut self, urls: &[Url]) -> Result<Value, String> {
        let mut reasons = Vec::new();
        for url in urls {
            match self.ask(url).await {
                Ok(state) => return Ok(state),
                Err(reason) => reasons.push(format!("cannot ask {url}: {reason}")),
            }
        }
        Err(reasons.join("; "))
    }

    async fn ask(&mut self, url: &Url) -> Result<Value, String> {
        // A token may have expired since the last request.
        if self.token.is_some()
            && let (200, state) = self.request(url, "/console", None).await?
        {
            return Ok(state);
        }
        self.log_in(url).await?;
        match self.request(url, "/console", None).await? {
            (200, state) if state["members"].is_array() => Ok(state),
            (_, error) if message(&error).ends_with("user name is empty") => {
                Err("it checks users: add --user NAME:PASSWORD".into())
            }
            (_, error) => Err(message(&error).into()),
        }
    }

    /// Gets a new token, if there is a user and the cluster checks users.
    async fn log_in(&mut self, url: &Url) -> Result<(), String> {
        self.token = None;
        let Some((name, password)) = &self.user else { return Ok(()) };
        let request = json!({ "name": name, "password": password });
        let (_, response) = self.request(url, LOGIN, Some(&request)).await?;
        self.token = response["token"].as_str().map(str::to_string);
        match message(&response) {
            reason if self.token.is_some() || reason.ends_with("is not enabled") => Ok(()),
            reason => Err(reason.into()),
        }
    }

    /// Returns the status and the JSON of a response. A request with a body is a POST.
    async fn request(
        &self,
        url: &Url,
        path: &str,
        body: Option<&Value>,
    ) -> Result<(u16, Value), String> {
        let host = url.address().map_or("localhost".into(), ToString::to_string);
        let request = Request { host: &host, path, token: self.token.as_deref(), body };
        request.send(self.tls.connect(url, "http/1.1")).await.map_err(|error| match error {
            NoResponse::Timeout => "it does not respond".into(),
            NoResponse::Failed(error) => Tls::explain(&error),
            NoResponse::Closed if url.is_secure() => {
                "it has closed the connection: see its log".into()
            }
            NoResponse::Closed => "this is no node of Synod, or it needs an https:// URL".into(),
        })
    }
}

fn message(error: &Value) -> &str {
    error["message"].as_str().unwrap_or("this is no node of Synod")
}
