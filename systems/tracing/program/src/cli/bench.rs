//! `bench`: exports over gRPC, and reads.

use std::error::Error;

use clap::Args;
use commands::cluster::bench::{self, BenchFlags, Target, WARM_UP};
use commands::failure::Failure;
use dapper::draft::{self, Draft};
use futures_util::future::try_join_all;
use grpc::client::{self, HTTP2};
use hyper::HeaderMap;
use hyper::header::AUTHORIZATION;
use measure::{Measurement, Round};
use model::Random;

use super::flags::Endpoint;
use super::read::items;
use super::shop::{self, EXPORT_SPANS, JAEGER_SPANS, Order, TRACE};
use crate::http::export::GRPC_TRACES;
use crate::remote::Remote;
use crate::units::now;

#[derive(Args)]
#[command(mut_arg("clients", |flag| flag.default_values(["1", "4"])))]
pub struct Bench {
    /// What a request does: export sends 512 spans, show reads a trace, search lists 20 traces of a
    /// service, and jaeger sends 512 spans to a Jaeger in its own protocol
    #[arg(long, value_delimiter = ',', default_value = "export",
        value_parser = ["export", "show", "search", "jaeger"])]
    operations: Vec<String>,
    #[command(flatten)]
    flags: BenchFlags,
    #[command(flatten)]
    endpoint: Endpoint,
}

struct Measured {
    name: String,
    remote: Remote,
}

impl Bench {
    pub async fn run(self) -> Result<(), Failure> {
        self.flags.check()?;
        let remote = self.endpoint.remote()?;
        let targets = [Measured { name: remote.url.to_string(), remote }];
        let fields = [("spans_per_export", EXPORT_SPANS.into())];
        let results = bench::run(&self.flags, &self.operations, &targets, &fields).await;
        self.flags.write_chart(&results.map_err(Failure::new)?)
    }
}

impl Target for Measured {
    fn name(&self) -> &str {
        &self.name
    }

    async fn measure(
        &self,
        operation: &str,
        clients: usize,
        flags: &BenchFlags,
    ) -> Result<Measurement, String> {
        let paths = self.paths(operation).await?;
        let round = Round::new(flags.rate, WARM_UP, flags.time());
        let client = async |number: usize| {
            let mut random = Random::new(now() ^ (number as u64) << 48);
            if paths.is_empty() {
                let sent = self.send(operation == "jaeger", &round, &mut random).await;
                return sent.map_err(|why| format!("cannot reach {}: {why}", self.name));
            }
            while let Some(from) = round.next().await {
                let path = &paths[random.below(paths.len() as u64) as usize];
                round.record(from, self.remote.get(path).await.map(drop));
            }
            Ok(())
        };
        try_join_all((0..clients).map(client)).await?;
        Ok(round.finish())
    }
}

impl Measured {
    /// Returns the paths that an operation reads.
    async fn paths(&self, operation: &str) -> Result<Vec<String>, String> {
        match operation {
            "search" => Ok(TRACE.map(|span| format!("/api/search?service={}", span.0)).into()),
            "show" => {
                let found = self.remote.json("/api/search?limit=1000").await?;
                let ids = items(&found["traces"]).filter_map(|trace| trace["trace_id"].as_str());
                let paths = Vec::from_iter(ids.map(|id| format!("/api/traces/{id}")));
                if paths.is_empty() { Err("there is no trace to show".into()) } else { Ok(paths) }
            }
            _ => Ok(Vec::new()),
        }
    }

    /// Sends exports on one connection. The services take turns, and the last traces are completed.
    async fn send(
        &self,
        is_jaeger: bool,
        round: &Round,
        random: &mut Random,
    ) -> Result<(), Box<dyn Error>> {
        let stream = Box::new(self.remote.tls.connect(&self.remote.url, HTTP2).await?);
        let (sender, connection) = client::open(stream, &client::settings(), None).await?;
        tokio::spawn(connection);
        let (path, encode) = match is_jaeger {
            true => (JAEGER_SPANS, shop::as_jaeger as fn(&[Draft]) -> _),
            false => (GRPC_TRACES, draft::export as _),
        };
        let url: hyper::Uri = format!("http://{}{path}", self.remote.host()).parse()?;
        let mut due = round.next().await;
        while due.is_some() {
            let orders = (0..EXPORT_SPANS / 2).map(|_| Order::draw(random, now(), 8));
            let orders = Vec::from_iter(orders);
            for service in 0..TRACE.len() / 2 {
                let message = shop::export(&orders, service, encode);
                let mut headers = HeaderMap::new();
                if let Some(value) = self.remote.authorization() {
                    headers.insert(AUTHORIZATION, value.parse()?);
                }
                let call = async {
                    client::call(sender.clone(), url.clone(), headers, &message)
                        .await?
                        .finish()
                        .await
                };
                let status = match tokio::time::timeout(self.remote.timeout, call).await? {
                    Err(grpc::Error::Transport(error)) => return Err(error.into()),
                    status => status.map_err(|error| error.to_string()),
                };
                if let Some(from) = due {
                    round.record(from, status);
                    due = round.next().await;
                }
            }
        }
        Ok(())
    }
}
