//! `bench`: measures running agents. It registers its own instances, and removes them afterwards.

use std::collections::BTreeMap;
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use commands::failure::Failure;
use commands::print::{print_json, print_line, print_notice};
use hyper::Method;
use serde_json::json;
use tokio::task::{JoinSet, LocalSet};

use crate::agent::DNS;
use crate::client::{Api, query};

/// The requests in flight, over HTTP and over DNS.
const CLIENTS: u32 = 32;

/// The number of instances of each service.
const GROUP: u32 = 5;

/// The number of changes whose way to another agent is timed.
const CHANGES: usize = 100;

/// The arguments of `bench`.
#[derive(Args)]
pub struct Bench {
    /// The HTTP APIs of the agents. Queries go to the last one, with DNS on its port plus 3
    #[arg(
        long = "endpoints",
        value_name = "ADDRESSES",
        value_delimiter = ',',
        default_value = "127.0.0.1:8500,127.0.0.1:8510,127.0.0.1:8520"
    )]
    agents: Vec<SocketAddr>,
    /// The number of instances, five of each service
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u32).range(5..=1_000_000))]
    instances: u32,
    /// The seconds of queries
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// The domain of the agents
    #[arg(long, default_value = "consul")]
    domain: String,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
}

type Figures = BTreeMap<&'static str, f64>;

impl Bench {
    pub fn run(self) -> Result<(), Failure> {
        let figures = LocalSet::new().block_on(&commands::program::runtime()?, async {
            let figures = self.measure().await;
            let removed = self.change_all(false).await;
            figures.and_then(|figures| removed.map(|()| figures))
        });
        let figures = figures.map_err(Failure::new)?;
        if self.json {
            return print_json(&figures);
        }
        figures.iter().for_each(|(name, value)| print_line(format!("{value:12.2}  {name}")));
        Ok(())
    }

    async fn measure(&self) -> Result<Figures, String> {
        let progress = |text| (!self.json).then(|| print_notice(text));
        progress("registering instances");
        let began = Instant::now();
        self.change_all(true).await?;
        let registrations = f64::from(self.instances) / began.elapsed().as_secs_f64();
        progress("timing changes");
        let delay = self.time_changes().await?;
        progress("sending queries");
        Ok(Figures::from([
            ("registrations/s", registrations),
            ("ms until another agent has a change", delay.as_secs_f64() * 1e3),
            ("DNS queries/s", self.send_queries().map_err(|error| format!("DNS: {error}"))?),
        ]))
    }

    /// Registers or deregisters all instances, spread over the agents.
    async fn change_all(&self, registers: bool) -> Result<(), String> {
        let mut clients = JoinSet::new();
        for client in 0..CLIENTS {
            let mut api = Api::new(self.agents[client as usize % self.agents.len()]);
            let numbers = (client..self.instances).step_by(CLIENTS as usize);
            clients.spawn_local(async move {
                for number in numbers {
                    let port = (number % GROUP + 1) as u16;
                    change(&mut api, number, registers.then_some(port)).await?;
                }
                Ok(())
            });
        }
        clients.join_all().await.into_iter().collect()
    }

    /// Returns the median time from a registration at the first agent until the last one has it.
    async fn time_changes(&self) -> Result<Duration, String> {
        let (mut writer, mut reader) = (Api::new(self.agents[0]), Api::new(self.last()));
        let (mut index, mut times) = (String::new(), Vec::new());
        for port in (1000..).take(CHANGES) {
            let began = Instant::now();
            let read = async {
                loop {
                    let path = format!("/v1/health/service/bench-0?index={index}&wait=10s");
                    let response =
                        reader.send(Method::GET, &path, String::new()).await?.success()?;
                    index = response.index;
                    if response.body.contains(&format!("\"Port\":{port},")) {
                        return Ok(began.elapsed());
                    } else if began.elapsed() > Duration::from_secs(10) {
                        return Err(format!("{} does not learn of changes", self.last()));
                    }
                }
            };
            times.push(tokio::try_join!(change(&mut writer, 0, Some(port)), read)?.1);
        }
        times.sort();
        Ok(times[CHANGES / 2])
    }

    /// Returns the rate of responses with all instances of a service.
    fn send_queries(&self) -> Result<f64, Box<dyn std::error::Error>> {
        let names =
            (0..self.instances / GROUP).map(|it| format!("bench-{it}.service.{}", self.domain));
        let queries = names.map(|name| query(&name)).collect::<Result<Vec<_>, _>>()?;
        let (mut queries, mut server) = (queries.iter().cycle(), self.last());
        server.set_port(server.port().saturating_add(DNS));
        let socket = UdpSocket::bind(if server.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" })?;
        socket.connect(server).and(socket.set_read_timeout(Some(Duration::from_secs(5))))?;
        let mut send = || socket.send(queries.next().expect("There is a service.")).map(drop);
        (0..CLIENTS).try_for_each(|_| send())?;
        let (began, mut count, mut response) = (Instant::now(), 0u32, [0; 512]);
        while began.elapsed().as_secs() < self.seconds {
            socket.recv(&mut response)?;
            if u32::from(response[7]) != GROUP {
                return Err(format!("a response has {} of {GROUP} records", response[7]).into());
            }
            count += 1;
            send()?;
        }
        Ok(f64::from(count) / began.elapsed().as_secs_f64())
    }

    fn last(&self) -> SocketAddr {
        self.agents[self.agents.len() - 1]
    }
}

/// Registers an instance with a port, or deregisters it.
async fn change(api: &mut Api, number: u32, port: Option<u16>) -> Result<(), String> {
    let (id, name) = (format!("bench-{number}"), format!("bench-{}", number / GROUP));
    let (path, body) = match port {
        Some(port) => ("register".into(), json!({ "ID": id, "Name": name, "Port": port })),
        None => (format!("deregister/{id}"), json!({})),
    };
    let path = format!("/v1/agent/service/{path}");
    let response = api.send(Method::PUT, &path, body.to_string()).await?;
    if response.status == 404 && port.is_none() { Ok(()) } else { response.success().map(drop) }
}
