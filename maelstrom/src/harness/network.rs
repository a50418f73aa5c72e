//! The network between the nodes, with its faults.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write;
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use model::{NodeId, Random};
use serde_json::Value as Json;
use simulator::trace::{Clock, EventKind, Fate, Recorder, Trace};

use super::config::{Config, LatencyDistribution};
use super::line::{printable, shorten};
use super::partitions::Partition;
use super::process::{Output, Process};
use super::services::{SERVICES, Services};
use crate::Message;
use crate::message::PROTOCOL_MESSAGE;

/// How many events the diagram of a test keeps.
const MAX_EVENTS: usize = 100_000;

/// How long a caller lets one step take at most, so that it notices Ctrl-C.
pub(super) const STOP_INTERVAL: Duration = Duration::from_millis(100);

/// How many outputs of nodes may wait for the harness. Beyond that, a node that writes is blocked.
const MAX_OUTPUTS: usize = 10_000;

/// The nodes, the services, and the messages between them.
pub(super) struct Network {
    processes: Vec<Process>,
    outputs: Receiver<Output>,
    services: Services,
    /// Responses of services that clients have not received yet.
    from_services: VecDeque<Message>,
    /// How many clients have existed. Their names are `c0`, `c1` and so on.
    clients: u64,
    began: Instant,
    latency: Duration,
    distribution: LatencyDistribution,
    loss_ppm: u32,
    random: Random,
    /// Messages in flight, by the time of their arrival and their number.
    in_flight: BTreeMap<(Instant, u64), Message>,
    /// The number of the last message.
    last: u64,
    partition: Option<Partition>,
    /// How many messages nodes and services have sent each other.
    between_nodes: u64,
    recorder: Recorder,
}

impl Network {
    /// Starts the processes of all nodes.
    ///
    /// # Errors
    /// The program cannot be started.
    pub(super) fn start(config: &Config) -> Result<Network, String> {
        let (sender, outputs) = mpsc::sync_channel(MAX_OUTPUTS);
        let start = |node| Process::start(config, node, sender.clone());
        Ok(Network {
            processes: (0..config.nodes).map(start).collect::<Result<_, _>>()?,
            outputs,
            services: Services::new(config.seed),
            from_services: VecDeque::new(),
            clients: 0,
            began: Instant::now(),
            latency: config.latency,
            distribution: config.latency_distribution,
            loss_ppm: config.loss_ppm,
            random: Random::child(config.seed, "network"),
            in_flight: BTreeMap::new(),
            last: 0,
            partition: None,
            between_nodes: 0,
            recorder: Recorder::new(MAX_EVENTS),
        })
    }

    /// Returns the process of a node.
    pub(super) fn process(&mut self, node: usize) -> &mut Process {
        &mut self.processes[node]
    }

    /// Returns a time in nanoseconds since the test began.
    pub(super) fn nanoseconds(&self, at: Instant) -> u64 {
        at.saturating_duration_since(self.began).as_nanos() as u64
    }

    /// Returns the number of a new client.
    pub(super) fn new_client(&mut self) -> u64 {
        self.clients += 1;
        self.clients - 1
    }

    /// Sends a request of a client to a node.
    pub(super) fn request(&mut self, client: u64, node: NodeId, body: Json) {
        self.send(Message { src: format!("c{client}"), dest: node.to_string(), body });
    }

    /// Delivers the messages that have arrived, then handles one output of a node. Returns a
    /// message for a client, with the client's number, or `None` by the deadline at the latest.
    ///
    /// # Errors
    /// A node writes something invalid, or exits.
    pub(super) fn step(&mut self, deadline: Instant) -> Result<Option<(u64, Message)>, String> {
        for (number, message) in self.arrived() {
            self.record_arrival(number, &message);
            if let Some(node) = self.node(&message.dest) {
                self.processes[node].write(number, &message);
            } else {
                let response = self.services.handle(&message);
                self.send(response);
            }
        }
        let next = self.in_flight.keys().next().map_or(deadline, |key| key.0.min(deadline));
        let output = match self.from_services.pop_front() {
            Some(message) => Some((self.lane(&message.src), message)),
            None => self.receive(next)?,
        };
        let Some((lane, message)) = output else { return Ok(None) };
        let Some(client) = self.client(&message.dest) else {
            self.send(message);
            return Ok(None);
        };
        self.record(Some(lane), EventKind::Flush, String::new());
        self.recorder.indicate(format!("{} ({})", describe(&message), message.dest));
        Ok(Some((client, message)))
    }

    /// Checks that no node has exited.
    ///
    /// # Errors
    /// How the first such node has exited.
    pub(super) fn check_processes(&mut self) -> Result<(), String> {
        match self.processes.iter_mut().position(Process::has_exited) {
            Some(node) => Err(self.describe_exit(node)),
            None => Ok(()),
        }
    }

    /// Kills all nodes, so that they leave the processors to the checker.
    pub(super) fn stop_nodes(&mut self) {
        self.processes.iter_mut().for_each(Process::kill);
    }

    fn describe_exit(&mut self, node: usize) -> String {
        format!("n{node} exited by itself: {}", self.processes[node].exit_status())
    }

    /// Returns the next message that a node writes, or `None` at the deadline. As in Maelstrom, its
    /// `src` may be any name that exists: a node may forward a client's request unchanged.
    fn receive(&mut self, deadline: Instant) -> Result<Option<(usize, Message)>, String> {
        let timeout = deadline.saturating_duration_since(Instant::now());
        let why = match self.outputs.recv_timeout(timeout) {
            Err(_) => return Ok(None),
            Ok(Output::Closed(node)) => return Err(self.describe_exit(node)),
            Ok(Output::Message(node, Message { src, .. })) if !self.exists(&src) => format!(
                "n{node} sent a message with src {:?}; src must be its own name, n{node}, or that \
                 of the client whose request it forwards",
                shorten(&src)
            ),
            Ok(Output::Message(node, Message { dest, .. })) if !self.exists(&dest) => format!(
                "n{node} sent a message to {:?}, which does not exist; there are n0 to n{}, the \
                 clients that have sent requests, lin-kv, seq-kv, lww-kv and lin-tso",
                shorten(&dest),
                self.processes.len() - 1
            ),
            Ok(Output::Message(node, message)) => return Ok(Some((node, message))),
            Ok(Output::Invalid(node, line)) => format!(
                "n{node} wrote a line that is not a message: {}\n\
                 (each line on standard output must be a JSON object with src, dest and body; \
                 standard error may contain anything)",
                printable(&line)
            ),
        };
        Err(why)
    }

    /// Sends a message to a node or a service. Messages of clients have neither latency nor faults:
    /// latency there would hide anomalies.
    fn send(&mut self, message: Message) {
        if self.client(&message.src).is_some() {
            return self.send_from_client(&message);
        }
        self.between_nodes += 1;
        let is_lost = self.is_partitioned(&message)
            || self.is_between_nodes(&message)
                && self.random.chance(u64::from(self.loss_ppm), 1_000_000);
        let number = self.record_send(&message);
        if is_lost {
            self.record_loss(number, &message);
        } else {
            let arrival = Instant::now() + self.draw_latency();
            self.in_flight.insert((arrival, number), message);
        }
    }

    fn send_from_client(&mut self, message: &Message) {
        self.last += 1;
        let text = format!("{} ({})", describe(message), message.src);
        self.record(Some(self.lane(&message.dest)), EventKind::Request, text);
        match self.node(&message.dest) {
            Some(node) => self.processes[node].write(self.last, message),
            // A node has forwarded the request to a service, which responds to the client.
            None => self.from_services.push_back(self.services.handle(message)),
        }
    }

    fn draw_latency(&mut self) -> Duration {
        // A fraction above 0 and up to 1.
        let fraction = (self.random.below(1 << 20) + 1) as f64 / f64::from(1 << 20);
        match self.distribution {
            LatencyDistribution::Constant => self.latency,
            LatencyDistribution::Uniform => self.latency.mul_f64(2.0 * fraction),
            LatencyDistribution::Exponential => self.latency.mul_f64(-fraction.ln()),
        }
    }

    fn record(&mut self, lane: Option<usize>, what: EventKind, text: String) {
        let at = self.nanoseconds(Instant::now());
        self.recorder.begin(at, lane.map(|lane| NodeId(lane as u16)), what, text);
    }

    fn record_send(&mut self, message: &Message) -> u64 {
        self.last += 1;
        let to = NodeId(self.lane(&message.dest) as u16);
        self.record(Some(self.lane(&message.src)), EventKind::Flush, String::new());
        self.recorder.send(self.last, to, describe(message), Fate::InFlight);
        self.last
    }

    fn record_arrival(&mut self, number: u64, message: &Message) {
        let from = NodeId(self.lane(&message.src) as u16);
        let what = EventKind::Deliver { message: number, from };
        self.record(Some(self.lane(&message.dest)), what, describe(message));
    }

    fn record_loss(&mut self, number: u64, message: &Message) {
        let what = EventKind::Lost { message: number };
        self.record(Some(self.lane(&message.dest)), what, describe(message));
    }

    /// Returns the messages that have arrived by now. A partition that began in the meantime has
    /// lost some.
    fn arrived(&mut self) -> Vec<(u64, Message)> {
        let now = Instant::now();
        let mut arrived = Vec::new();
        while let Some(entry) = self.in_flight.first_entry()
            && entry.key().0 <= now
        {
            let number = entry.key().1;
            arrived.push((number, entry.remove()));
        }
        let (lost, arrived): (Vec<_>, Vec<_>) =
            arrived.into_iter().partition(|(_, message)| self.is_partitioned(message));
        lost.iter().for_each(|(number, message)| self.record_loss(*number, message));
        arrived
    }

    /// Begins a partition, or ends the current one.
    pub(super) fn set_partition(&mut self, partition: Option<Partition>) {
        match &partition {
            Some(partition) => self.record(None, EventKind::Fault, partition.to_string()),
            None if self.partition.is_some() => {
                self.record(None, EventKind::Fault, "the partition ends".into());
            }
            None => {}
        }
        self.partition = partition;
    }

    /// Ends all faults.
    pub(super) fn heal(&mut self) {
        self.set_partition(None);
        self.loss_ppm = 0;
    }

    /// Returns how many messages nodes and services have sent each other.
    pub(super) fn messages_between_nodes(&self) -> u64 {
        self.between_nodes
    }

    /// Returns all messages as a trace.
    pub(super) fn trace(&self, name: &str) -> Trace {
        let nodes = self.processes.len();
        let names = SERVICES.iter().zip(nodes..);
        let names = names.map(|(name, lane)| (NodeId(lane as u16), (*name).to_string())).collect();
        Trace { names, ..self.recorder.trace(name, nodes, Clock::Nanoseconds) }
    }

    fn is_partitioned(&self, message: &Message) -> bool {
        match (&self.partition, self.node(&message.src), self.node(&message.dest)) {
            (Some(partition), Some(from), Some(to)) => partition.drops(from, to),
            _ => false,
        }
    }

    fn is_between_nodes(&self, message: &Message) -> bool {
        self.node(&message.src).is_some() && self.node(&message.dest).is_some()
    }

    fn exists(&self, name: &str) -> bool {
        self.node(name).is_some() || self.client(name).is_some() || SERVICES.contains(&name)
    }

    /// Returns the number of the node with this name.
    fn node(&self, name: &str) -> Option<usize> {
        number_after('n', name)
            .map(|node| node as usize)
            .filter(|&node| node < self.processes.len())
    }

    /// Returns the number of the client with this name.
    fn client(&self, name: &str) -> Option<u64> {
        number_after('c', name).filter(|&client| client < self.clients)
    }

    /// Returns the lane of the diagram for a node, or for a service.
    fn lane(&self, name: &str) -> usize {
        let service = || SERVICES.iter().position(|service| *service == name).unwrap_or_default();
        self.node(name).unwrap_or_else(|| self.processes.len() + service())
    }
}

/// Returns the number in a name such as `n7`. `n07` and `n+7` are other names.
fn number_after(letter: char, name: &str) -> Option<u64> {
    let digits = name.strip_prefix(letter)?;
    digits.parse().ok().filter(|_| digits == "0" || !digits.starts_with(['0', '+']))
}

/// Describes a message in one line: its type and its fields, but not its numbers.
fn describe(message: &Message) -> String {
    let (mut kind, mut body) = (message.kind(), &message.body);
    if kind == PROTOCOL_MESSAGE {
        // Our own nodes wrap the messages of their protocols.
        body = &body["message"];
        while let Some((name, inner)) = only_field(body) {
            (kind, body) = (name, inner);
        }
    }
    let mut text = kind.to_string();
    let is_shown = |name: &str| !["type", "msg_id", "in_reply_to"].contains(&name);
    if !body.is_object() {
        let _ = write!(text, " {body}");
    }
    for (name, value) in body.as_object().into_iter().flatten() {
        if is_shown(name) {
            let _ = write!(text, " {name}={value}");
        }
    }
    shorten(&printable(&text))
}

/// Returns the only field of an object, if it has just one and that is an object or a list.
fn only_field(body: &Json) -> Option<(&str, &Json)> {
    let fields = body.as_object().filter(|fields| fields.len() == 1)?;
    let (name, value) = fields.iter().next()?;
    (value.is_object() || value.is_array()).then_some((name, value))
}
