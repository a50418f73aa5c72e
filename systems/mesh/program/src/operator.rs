//! `members` and `top`: what an agent sees, in the terminal.

use std::path::PathBuf;

use clap::Args;
use commands::cluster::top;
use commands::failure::Failure;
use commands::print::{print_line, visible};
use commands::service::endpoints::{ask_any, first_reachable};
use hyper::Method;
use node::tls::Credentials;
use node::{Address, Url};
use serde_json::Value;
use table::{Column, Table};

use crate::client::Api;

/// The arguments of `members`.
#[derive(Args)]
#[command(after_help = "An agent adds itself with `synod serve --join`.")]
pub struct Members {
    /// The HTTP API of any agent
    #[arg(default_value = "127.0.0.1:8500")]
    address: Url,
    /// The HTTP APIs of some agents. The first that can be reached is asked
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', conflicts_with = "address")]
    endpoints: Vec<Url>,
    /// Remove the instances of this agent from the catalog. It must have failed or left
    #[arg(long, value_name = "NAME")]
    remove: Option<String>,
    /// A file with the token of the agents
    #[arg(long, value_name = "FILE", requires = "remove")]
    token_file: Option<PathBuf>,
    /// Use TLS, and trust the CAs in this file
    #[arg(long, value_name = "FILE")]
    trusted_ca_file: Option<PathBuf>,
    /// A client certificate, if the agent demands one
    #[arg(long, value_name = "FILE", requires = "key_file")]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
}

/// The arguments of `top`.
#[derive(Args)]
#[command(after_help = "A browser shows the same at that address.")]
pub struct Top {
    /// The admin port of any agent
    #[arg(default_value = "127.0.0.1:8502")]
    address: Address,
    /// The admin ports of some agents. The first that answers is asked
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', conflicts_with = "address")]
    endpoints: Vec<Address>,
    /// Print the state once, as JSON
    #[arg(long)]
    json: bool,
}

impl Members {
    pub fn run(self) -> Result<(), Failure> {
        let host_and_port = |url: &Url| url.address().map(Address::to_string).unwrap_or_default();
        let url = first_reachable(&self.endpoints, host_and_port).unwrap_or(&self.address);
        let tls = Credentials::for_caller(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        let tls = tls.map_err(Failure::new)?;
        let Some(address) = url.address() else {
            return Err(Failure::new("an agent has no Unix socket: give HOST:PORT"));
        };
        if url.is_secure() && tls.is_none() {
            return Err(Failure::new("https:// needs the agents' CA in --trusted-ca-file"));
        }
        let mut api = Api::new(address).with_tls(tls);
        api.token =
            self.token_file.as_deref().map(net::token::read).transpose().map_err(Failure::new)?;
        let members = commands::program::runtime()?.block_on(async {
            if let Some(name) = &self.remove {
                mesh::check_label("the name of an agent", name)?;
                let path = format!("/v1/agent/force-leave/{name}");
                api.send(Method::PUT, &path, String::new()).await?.success()?;
            }
            api.get("/v1/agent/members").await
        });
        let mut members = members.map_err(Failure::new)?;
        match self.remove {
            _ if self.json => print_line(members),
            Some(name) => print_line(format!("The instances of {name} are removed.")),
            None => {
                for member in members.as_array_mut().into_iter().flatten() {
                    let states = ["unknown", "alive", "leaving", "left", "failed"];
                    let state = states.get(member["Status"].as_u64().unwrap_or(0) as usize);
                    member["State"] = state.copied().into();
                }
                print_line(table(&members, ["Name", "State", "Addr", "Port", "Tags"]).trim_end());
            }
        }
        Ok(())
    }
}

impl Top {
    pub fn run(self) -> Result<(), Failure> {
        let wrong = |why| format!("{why}\nName an admin port: that of the HTTP API plus 2");
        let agents = if self.endpoints.is_empty() { vec![self.address] } else { self.endpoints };
        let ask_one = async |agent: &Address| Api::new(agent).get("/status").await;
        let ask = async || ask_any(&agents, &ask_one).await.map_err(wrong);
        top::run(self.json, ask, |state| {
            let problem = state["problem"].as_str().or(state["store_problem"].as_str());
            format!(
                "{}: {}\n\n{}\n{}",
                text(&state["name"]),
                visible(problem.unwrap_or("it serves, and follows etcd")),
                table(&state["members"], ["name", "state", "address", "instances"]),
                table(&state["services"], ["name", "passing", "warning", "critical"]),
            )
        })
    }
}

/// Returns some fields of each object in a list.
fn table<const N: usize>(rows: &Value, fields: [&'static str; N]) -> String {
    let mut table = Table::new(fields.map(|field| Column::left(field, 8)));
    for row in rows.as_array().into_iter().flatten() {
        let cells = fields.map(|field| text(&row[field]));
        table.push(cells.each_ref().map(|cell| cell as &dyn std::fmt::Display));
    }
    table.to_string()
}

fn text(value: &Value) -> String {
    visible(value.as_str().map_or_else(|| value.to_string(), String::from))
}
