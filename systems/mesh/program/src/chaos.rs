//! `chaos`: real agents and a real store under kills and pauses.
//!
//! Each agent has one client, which registers and deregisters instances, and reads them back. An
//! instance must always be as the last acknowledged command has left it, or as a later command has.
//! After the faults, all agents must give the same answer in DNS. Then one is killed for good, and
//! its instances must leave the answers of the others.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use children::{NodeProcesses, Output, PORTS_PER_NODE, free_ports};
use clap::{Args, value_parser};
use commands::failure::{Failure, LIVENESS_VIOLATION, PANIC, VIOLATION};
use commands::print::{print_line, print_notice};
use commands::watch::interrupt;
use hyper::Method;
use model::{NodeId, Random};
use serde_json::json;
use simple_dns::rdata::RData;
use simple_dns::{Packet, RCODE};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::agent::DNS;
use crate::client::{self, Api};
use crate::up::{loopback, store_program};

/// The number of agents, and of nodes of the store. The agents come first.
const NODES: u16 = 3;

/// The number of IDs that each client uses.
const IDS: u64 = 8;

/// The time in which a cluster without faults must agree.
const DEADLINE: Duration = Duration::from_secs(60);

const TICK: Duration = Duration::from_millis(50);

/// The arguments of `chaos`.
#[derive(Args)]
#[command(after_help = "The exit code is 0 if nothing is violated, 1 for safety, 4 for liveness, \
    5 if a process exits by itself, and 2 if the result is unknown.")]
pub struct Chaos {
    /// The seconds of faults
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u64).range(1..=86_400))]
    seconds: u64,
    /// The seed of the faults and the commands
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Print each fault
    #[arg(long)]
    trace: bool,
    /// Print the result as one line of JSON
    #[arg(long)]
    json: bool,
}

struct Cluster<'a> {
    processes: NodeProcesses,
    /// The programs of an agent and of the store.
    programs: [PathBuf; 2],
    folder: &'a Path,
    base_port: u16,
}

/// The client of one agent.
struct Client {
    api: Api,
    node: u16,
    /// For each ID, the ports that it may have. `None` stands for a deregistered instance.
    possible: BTreeMap<String, Vec<Option<u16>>>,
    acknowledged: u64,
    unknown: u64,
}

impl Chaos {
    pub fn run(self) -> Result<(), Failure> {
        let fail = |error: std::io::Error| Failure::new(error.to_string());
        let folder = tempfile::tempdir().map_err(fail)?;
        let mut cluster = Cluster {
            processes: NodeProcesses::new(usize::from(2 * NODES)),
            programs: [std::env::current_exe().map_err(fail)?, store_program()?],
            folder: folder.path(),
            base_port: free_ports(2 * NODES),
        };
        commands::program::runtime()?.block_on(self.perform(&mut cluster))
    }

    async fn perform(&self, cluster: &mut Cluster<'_>) -> Result<(), Failure> {
        let mut clients = [0, 1, 2].map(|node| Client::new(cluster.port(node), node));
        cluster.heal()?;
        cluster.agree(&mut clients, "before any fault").await?;
        let ([a, b, c], is_over) = (&mut clients, &AtomicBool::new(false));
        let (faults, ..) = tokio::try_join!(
            self.inject(cluster, is_over),
            a.work(self.seed, is_over),
            b.work(self.seed, is_over),
            c.work(self.seed, is_over)
        )?;
        cluster.agree(&mut clients, "after the faults").await?;
        cluster.processes.kill(NodeId(0));
        cluster.agree(&mut clients[1..], "after the end of n0").await?;
        let acknowledged: u64 = clients.iter().map(|it| it.acknowledged).sum();
        let unknown: u64 = clients.iter().map(|it| it.unknown).sum();
        print_line(match self.json {
            true => json!({ "faults": faults, "acknowledged": acknowledged, "unknown": unknown })
                .to_string(),
            false => format!(
                "No violation: {faults} faults, {acknowledged} commands acknowledged, and \
                 {unknown} with an unknown outcome."
            ),
        });
        Ok(())
    }

    /// Injects faults, heals them, and returns their number.
    async fn inject(
        &self,
        cluster: &mut Cluster<'_>,
        is_over: &AtomicBool,
    ) -> Result<u64, Failure> {
        let (mut random, began) = (Random::child(self.seed, "faults"), Instant::now());
        let (mut ends, mut faults) = (BTreeMap::new(), 0);
        for tick in 0..self.seconds * 20 {
            cluster.check()?;
            for (node, _) in ends.extract_if(.., |_, end| *end <= tick) {
                cluster.resume(node)?;
            }
            let node = NodeId(random.below((2 * NODES).into()) as u16);
            if random.chance(1, 12) && !ends.contains_key(&node) {
                let kind = random.below(15);
                let all = NodeId::first((2 * NODES).into()).filter(|it| kind == 0 || *it == node);
                for node in all {
                    let is_kill = kind < 10 && cluster.processes.kill(node);
                    cluster.processes.pause(node, true);
                    let longest = 4 << random.below(6);
                    ends.insert(node, tick + 1 + random.below(longest));
                    faults += 1;
                    let (verb, at) = (if is_kill { "kill" } else { "pause" }, began.elapsed());
                    let role = if node.0 < NODES { "agent" } else { "store" };
                    self.trace.then(|| print_notice(format!("{at:6.1?} {verb} {role} {node}")));
                }
            }
            if tick % 200 == 199 && !self.json {
                print_notice(format!("{} of {} s, {faults} faults", (tick + 1) / 20, self.seconds));
            }
            sleep(TICK).await;
        }
        is_over.store(true, Relaxed);
        cluster.heal().map(|()| faults)
    }
}

impl Cluster<'_> {
    fn port(&self, node: u16) -> u16 {
        self.base_port + PORTS_PER_NODE * node
    }

    fn heal(&mut self) -> Result<(), Failure> {
        self.processes.nodes().try_for_each(|node| self.resume(node))
    }

    /// Ends the pause of a process, or starts it again.
    fn resume(&mut self, node: NodeId) -> Result<(), Failure> {
        if self.processes.is_running(node) {
            self.processes.pause(node, false);
            return Ok(());
        }
        let (role, index) = (node.0 / NODES, node.0 % NODES);
        let list = |role: u16, write: fn(u16) -> String| {
            Vec::from_iter((0..NODES).map(|it| write(self.port(role * NODES + it)))).join(",")
        };
        let members = list(role, |port| format!("{}/{}", loopback(port), loopback(port + 1)));
        let own = match role {
            0 => {
                format!("--gossip-interval=100 --store={}", list(1, |it| loopback(it).to_string()))
            }
            _ => "--cluster=c0ffee --auto-compaction-retention=1s".into(),
        };
        let words = format!("serve --json --with-parent --node={index} --members={members} {own}");
        let mut arguments = Vec::from_iter(words.split(' ').map(String::from));
        if role > 0 {
            arguments.push(format!("--data={}", self.folder.join(node.to_string()).display()));
        }
        self.processes
            .start(node, &self.programs[usize::from(role)], &arguments)
            .map_err(Failure::new)
    }

    /// Fails if a process has exited by itself, or after Ctrl-C.
    fn check(&mut self) -> Result<(), Failure> {
        while let Some(received) = self.processes.receive(Duration::ZERO) {
            match received.output {
                // Another program has taken the port for a moment.
                Output::Exited(exit) if exit.stderr.contains("in use") => {
                    self.resume(received.node)?
                }
                Output::Exited(exit) => {
                    return Err(verdict(PANIC, format!("{} has exited: {exit}", received.node)));
                }
                Output::Line(_) => {}
            }
        }
        match interrupt().load(Relaxed) {
            true => Err(Failure::new("stopped by Ctrl-C")),
            false => Ok(()),
        }
    }

    /// Waits until the agents of these clients all answer with exactly their instances.
    async fn agree(&mut self, clients: &mut [Client], when: &str) -> Result<(), Failure> {
        let began = Instant::now();
        loop {
            self.check()?;
            let (mut expected, mut answers, mut are_up) = (Vec::new(), Vec::new(), true);
            for client in clients.iter_mut() {
                let own = client.read().await?;
                are_up &= own.is_some();
                expected.extend(own.into_iter().flatten());
                let server = loopback(self.port(client.node) + DNS);
                answers.push(ports_in_dns(server, "web.service.consul").await.ok());
            }
            expected.sort_unstable();
            if are_up && answers.iter().all(|answer| answer.as_ref() == Some(&expected)) {
                return Ok(());
            } else if began.elapsed() > DEADLINE {
                let text = format!("{when}, the agents answer {answers:?} instead of {expected:?}");
                return Err(verdict(LIVENESS_VIOLATION, text));
            }
            sleep(TICK).await;
        }
    }
}

impl Client {
    fn new(port: u16, node: u16) -> Client {
        let possible = (0..IDS).map(|id| (id.to_string(), vec![None])).collect();
        Client { api: Api::new(loopback(port)), node, possible, acknowledged: 0, unknown: 0 }
    }

    async fn work(&mut self, seed: u64, is_over: &AtomicBool) -> Result<(), Failure> {
        let mut random = Random::child(seed + u64::from(self.node), "commands");
        // No two agents use the same port, so DNS has a record for each instance.
        let mut ports = (1 + self.node..u16::MAX).step_by(NODES.into()).cycle();
        while !is_over.load(Relaxed) {
            let (id, port) = (random.below(IDS), ports.next().filter(|_| random.chance(2, 3)));
            let path = port.map_or(format!("deregister/{id}"), |_| "register".into());
            let body = json!({ "ID": id.to_string(), "Name": "web", "Port": port }).to_string();
            let response =
                self.api.send(Method::PUT, &format!("/v1/agent/service/{path}"), body).await;
            let possible = self.possible.entry(id.to_string()).or_default();
            if response.is_ok_and(|it| it.status == 200 || it.status == 404 && port.is_none()) {
                self.acknowledged += 1;
                possible.clear();
            } else {
                self.unknown += 1;
            }
            possible.push(port);
            // Further commands would make more and more values possible.
            while self.read().await?.is_none() && !is_over.load(Relaxed) {
                sleep(TICK).await;
            }
            sleep(TICK / 5).await;
        }
        Ok(())
    }

    /// Returns the ports of the agent's own instances, if it answers.
    async fn read(&mut self) -> Result<Option<Vec<u16>>, Failure> {
        let Ok(services) = self.api.get("/v1/agent/services").await else { return Ok(None) };
        let mut ports = Vec::new();
        for (id, possible) in &self.possible {
            let found = services[id]["Port"].as_u64().map(|port| port as u16);
            if !possible.contains(&found) {
                let text = format!("n{} has {id} as {found:?}, not one of {possible:?}", self.node);
                return Err(verdict(VIOLATION, text));
            }
            ports.extend(found);
        }
        Ok(Some(ports))
    }
}

fn verdict(code: u8, text: String) -> Failure {
    let mut failure = Failure::new(text);
    failure.code = code;
    failure
}

/// Returns the ports of a name's SRV records in ascending order. It asks over TCP.
async fn ports_in_dns(server: SocketAddr, name: &str) -> client::Outcome<Vec<u16>> {
    let (query, mut stream) = (client::query(name)?, TcpStream::connect(server).await?);
    stream.write_all(&[&(query.len() as u16).to_be_bytes(), &query[..]].concat()).await?;
    let length = tokio::time::timeout(client::TIMEOUT, stream.read_u16()).await??;
    let mut response = vec![0; length.into()];
    stream.read_exact(&mut response).await?;
    let packet = Packet::parse(&response)?;
    if !matches!(packet.rcode(), RCODE::NoError | RCODE::NameError) {
        return Err(format!("{:?}", packet.rcode()).into());
    }
    let port = |data: &RData| if let RData::SRV(record) = data { Some(record.port) } else { None };
    let mut ports = Vec::from_iter(packet.answers.iter().filter_map(|it| port(&it.rdata)));
    ports.sort_unstable();
    Ok(ports)
}
