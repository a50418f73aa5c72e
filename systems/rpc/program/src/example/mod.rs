//! A server and a client that are written as a user's would be.

mod server;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand, value_parser};
use commands::failure::Failure;
use commands::print::print_line;
use commands::service::export::{self, ExportFlags};
use model::Named;
use rpc_runtime::{CallError, Client, Semantics, Server, Transport};
pub use server::Counter;
use spans::Span;
use stubs::{Delayed, Sum, Term, counter};

use crate::fail;

/// The code that the build script has generated from `counter.x`.
pub mod stubs {
    include!(concat!(env!("OUT_DIR"), "/counter_types.rs"));
    include!(concat!(env!("OUT_DIR"), "/counter_stubs.rs"));
}

/// The commands of the example.
#[derive(Subcommand)]
pub enum Command {
    /// Serve the counter over TCP and UDP
    Serve {
        /// The address; with port 0, each transport gets a free one
        #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:0")]
        listen: SocketAddr,
        /// Also serve LRPC at this Unix socket
        #[arg(long, value_name = "PATH")]
        local: Option<PathBuf>,
        /// Register with this binder
        #[arg(long = "endpoints", visible_alias = "binder", value_name = "IP:PORT")]
        binder: Option<SocketAddr>,
        /// Where its spans go
        #[command(flatten)]
        spans: ExportFlags,
    },
    /// Add numbers to the counter, and print it
    Add {
        /// The numbers
        #[arg(allow_negative_numbers = true)]
        numbers: Vec<i64>,
        /// Let the server wait this long before it adds each number
        #[arg(long, value_name = "MILLISECONDS")]
        delay: Option<u32>,
        /// How to call
        #[command(flatten)]
        flags: ClientFlags,
        /// Where its spans go
        #[command(flatten)]
        spans: ExportFlags,
    },
    /// Print the calls per second of one client
    Bench {
        /// Send this many bytes instead of making null calls
        #[arg(long, value_parser = value_parser!(u32).range(1..=4 << 20))]
        bytes: Option<u32>,
        /// The duration
        #[arg(long, default_value_t = 1000)]
        milliseconds: u64,
        /// How to call
        #[command(flatten)]
        flags: ClientFlags,
    },
}

/// The way to the server.
#[derive(Args)]
pub struct ClientFlags {
    /// Ask this binder for the server
    #[arg(
        long = "endpoints",
        visible_alias = "binder",
        value_name = "IP:PORT",
        default_value = "127.0.0.1:7111"
    )]
    binder: SocketAddr,
    /// Call the server at this address, without a binder
    #[arg(long, value_name = "IP:PORT", conflicts_with = "binder")]
    server: Option<SocketAddr>,
    /// Call through shared memory, at this Unix socket
    #[arg(long, value_name = "PATH", conflicts_with_all = ["binder", "server", "udp"])]
    local: Option<PathBuf>,
    /// Use UDP instead of TCP
    #[arg(long)]
    udp: bool,
    /// maybe, at-least-once or at-most-once
    #[arg(long, default_value = "at-most-once",
        value_parser = |it: &str| Semantics::from_name(it).ok_or("there are no such semantics"))]
    semantics: Semantics,
    /// The time after which a call fails
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 25_000)]
    timeout: u32,
}

impl Command {
    pub(crate) fn run(self) -> Result<(), Failure> {
        match self {
            Command::Serve { listen, local, binder, spans } => {
                let _exporter = export::start(spans.settings("counter", listen))?;
                serve(listen, local, binder)
            }
            Command::Add { numbers, delay, flags, spans } => {
                let _exporter = export::start(spans.settings("client", std::process::id()))?;
                let mut client = flags.client()?;
                let span = Span::server("add", None);
                match span.run(|| add(&mut client, &numbers, delay)).map_err(fail)? {
                    Sum::Counted(sum) => print_line(sum),
                    Sum::Default(_) => return Err(fail("the sum would not fit into 64 bits")),
                }
                Ok(())
            }
            Command::Bench { bytes, milliseconds, flags } => {
                let rate =
                    measure(&mut flags.client()?, bytes, Duration::from_millis(milliseconds));
                print_line(format!("{:.0} calls per second", rate.map_err(fail)?));
                Ok(())
            }
        }
    }
}

impl ClientFlags {
    fn client(self) -> Result<counter::Client, Failure> {
        let transport = if self.udp { Transport::Udp } else { Transport::Tcp };
        let client = match (self.local, self.server) {
            (Some(path), _) => Client::local(path),
            (None, Some(server)) if self.udp => Client::udp(server),
            (None, Some(server)) => Client::tcp(server),
            (None, None) => {
                Client::find(self.binder, counter::PROGRAM, counter::VERSION, transport).map_err(
                    |why| fail(format!("the binder {} gives no server: {why}", self.binder)),
                )?
            }
        };
        let timeout = Duration::from_millis(self.timeout.into());
        Ok(counter::Client(client.with_semantics(self.semantics).with_timeout(timeout)))
    }
}

fn serve(
    address: SocketAddr,
    local: Option<PathBuf>,
    binder: Option<SocketAddr>,
) -> Result<(), Failure> {
    let server = Server::new(vec![counter::service(Counter::default())]).map_err(fail)?;
    let listeners = server.listen_tcp(address).and_then(|it| Ok((it, server.listen_udp(address)?)));
    let (tcp, udp) = listeners.map_err(|why| fail(format!("cannot listen at {address}: {why}")))?;
    let listen = |path: PathBuf| {
        let listener = server.listen_local(&path);
        listener.map_err(|why| fail(format!("cannot listen at {}: {why}", path.display())))
    };
    let _local = local.map(listen).transpose()?;
    if let Some(binder) = binder {
        let result = server.register(&tcp, binder).and_then(|()| server.register(&udp, binder));
        result.map_err(|why| fail(format!("cannot register with the binder {binder}: {why}")))?;
    }
    print_line(format!("Serving TCP at {} and UDP at {}", tcp.address(), udp.address()));
    tcp.wait()
}

fn add(
    client: &mut counter::Client,
    numbers: &[i64],
    delay: Option<u32>,
) -> Result<Sum, CallError> {
    let Some(milliseconds) = delay else {
        return client.add(&numbers.iter().map(|&value| Term { value }).collect());
    };
    numbers.iter().try_fold(client.add(&Vec::new())?, |sum, &value| match sum {
        Sum::Counted(_) => client.add_later(&Delayed { value, milliseconds }),
        overflowed => Ok(overflowed),
    })
}

fn measure(
    client: &mut counter::Client,
    bytes: Option<u32>,
    time: Duration,
) -> Result<f64, CallError> {
    let payload = bytes.map(|length| client.0.buffer(length as usize, |bytes| bytes.fill(7)));
    client.null()?;
    let (began, mut calls) = (Instant::now(), 0.0);
    while calls == 0.0 || began.elapsed() < time {
        for _ in 0..100 {
            match &payload {
                Some(payload) => _ = client.measure(payload)?,
                None => client.null()?,
            }
        }
        calls += 100.0;
    }
    Ok(calls / began.elapsed().as_secs_f64())
}
