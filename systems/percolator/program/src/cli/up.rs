//! `up`: runs a Bigtable, and creates the tables of the examples.

use std::time::Duration;

use children::{PORTS_PER_NODE, Process};
use clap::Args;
use commands::cluster::beside;
use commands::cluster::up::UpFlags;
use commands::failure::Failure;
use commands::installed;
use commands::print::print_or_continue;
use commands::program::runtime;
use commands::service::export::ExportFlags;
use commands::service::hold::HoldFlag;
use commands::service::lifetime::Lifetime;
use percolator_client::{Bigtable, BigtableOptions, Client, Settings};
use serde_json::json;
use tokio::sync::oneshot;

use super::fail;

const PORT: u16 = 8086;

/// The time in which Bigtable and all that it stands on must start.
const START_TIMEOUT: Duration = Duration::from_secs(180);

#[derive(Args)]
#[command(
    mut_arg("base_port", |it| it.default_value("8086").help("The first port of Bigtable")),
    mut_arg("data", |it| it.default_value("synod-percolator-data")),
)]
pub struct Up {
    #[command(flatten)]
    pub cluster: UpFlags,
    #[command(flatten)]
    export: ExportFlags,
    #[command(flatten)]
    hold: HoldFlag,
}

/// A running `synod-bigtable up`. Dropping it stops it.
pub struct LocalBigtable {
    pub servers: Vec<String>,
    /// Receives the reason if it ends by itself.
    ended: oneshot::Receiver<String>,
    _process: Process,
}

impl Up {
    pub fn run(self) -> Result<(), Failure> {
        let flags = &self.cluster;
        if !flags.json {
            print_or_continue("Starting the lock service, GFS and Bigtable.");
        }
        self.export.pass_down();
        self.hold.pass_down();
        let mut bigtable = LocalBigtable::start(flags)?;
        let mut lifetime = Lifetime::begin(flags.with_parent)?;
        runtime()?.block_on(async {
            let options = BigtableOptions { endpoints: bigtable.servers.clone(), ..<_>::default() };
            let client = Client::new(Bigtable::new(options), Settings::default());
            client.create_tables(&["accounts", "documents", "duplicates"]).await.map_err(fail)?;
            match flags.json {
                true => print_or_continue(json!({ "event": "ready", "servers": bigtable.servers })),
                false => print_hints(flags, &bigtable.servers.join(",")),
            }
            lifetime.report_ready();
            tokio::select! {
                () = lifetime.until_stop() => Ok(()),
                why = &mut bigtable.ended => {
                    Err(Failure::new(format!("Bigtable has ended: {}", why.unwrap_or_default())))
                }
            }
        })
    }
}

impl LocalBigtable {
    /// Starts Bigtable, and waits until it serves.
    pub fn start(flags: &UpFlags) -> Result<LocalBigtable, Failure> {
        flags.check_ports()?;
        let missing = || Failure::new(installed::describe_missing("synod-bigtable"));
        let program = installed::system("bigtable").ok_or_else(missing)?;
        let (end, ended) = oneshot::channel();
        let mut end = Some(end);
        let on_exit = move |why| _ = end.take().map(|end| end.send(why));
        let process = beside::run_up("Bigtable", &program, flags, &[], START_TIMEOUT, on_exit);
        let process =
            process.map_err(|why| Failure::new(format!("cannot start Bigtable: {why}")))?;
        let ports = (0..flags.nodes).map(|node| flags.base_port + PORTS_PER_NODE * node);
        let servers = ports.map(|port| format!("127.0.0.1:{port}")).collect();
        Ok(LocalBigtable { servers, ended, _process: process })
    }
}

fn print_hints(flags: &UpFlags, servers: &str) {
    print_or_continue(format!("Bigtable serves at {servers}. Ctrl-C stops it.\n\nTry"));
    if flags.base_port != PORT {
        print_or_continue(format!("  export BIGTABLE_EMULATOR_HOST=127.0.0.1:{}", flags.base_port));
    }
    print_or_continue(
        "  synod-percolator transaction 'add accounts bob balance -7' 'add accounts joe balance 7'
  synod-percolator scan accounts",
    );
}
