//! The commands that list, save and restore the registrations of one machine.

use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};

use archive::{Format, Reader};
use clap::{Args, Subcommand};
use commands::backup::{
    BackupFlags, DataCopy, DataFlag, Origin, Output, RestoreFlags, Summary, origin_at,
};
use commands::failure::Failure;
use commands::print::{print_line, visible};
use commands::system::System;
use rpc::binder::{PROGRAM, from_universal, owner};
use rpc_runtime::binder::wire::{Binding, BindingItem, rpcbind};
use rpc_runtime::{Client, Semantics};

use crate::binder::{Flags, salvage};
use crate::fail;

/// The only record of a backup is the reply to DUMP. A registration takes about 60 bytes, so the
/// limit holds a million.
pub const FORMAT: Format = Format::new("rpc", 2, 64 << 20);

#[derive(Subcommand)]
pub enum Command {
    /// List the servers that a binder knows on its machine
    Registrations {
        #[command(flatten)]
        binder: Binder,
        /// Print JSON, one object per line
        #[arg(long)]
        json: bool,
    },
    /// Save these registrations to a file
    Backup {
        #[command(flatten)]
        flags: BackupFlags,
        #[command(flatten)]
        source: DataFlag,
        /// The machine whose registrations are saved, if the directory has those of several
        #[arg(long, value_name = "IP", requires = "data")]
        host: Option<IpAddr>,
        #[command(flatten)]
        binder: Binder,
    },
    /// Add the registrations of a backup to a binder on this machine
    Restore {
        #[command(flatten)]
        flags: RestoreFlags,
        #[command(flatten)]
        binder: Binder,
    },
}

#[derive(Args)]
pub struct Binder {
    /// The address of a node, or of any rpcbind. It is a single one, because each machine has its
    /// own registrations
    #[arg(
        id = "endpoints",
        long = "endpoints",
        visible_alias = "binder",
        value_name = "IP:PORT",
        default_value = "127.0.0.1:7111"
    )]
    binder: SocketAddr,
}

impl Command {
    pub fn run(self) -> Result<(), Failure> {
        match self {
            Command::Registrations { binder, json } => {
                let all = binder.client().dump().map_err(fail)?;
                if !json {
                    print_line("   program  version  network  address");
                }
                for BindingItem { binding } in &all {
                    print_line(if json { as_json(binding) } else { row(binding) });
                }
            }
            Command::Backup { flags, source, host, binder } => {
                flags.save(&FORMAT, |output| match &source.data {
                    Some(data) => {
                        let copy = DataCopy::of_log(data, Flags::NUMBER, &flags.file)?;
                        Ok(save_machine(&copy, host, output)?.warn([copy.warning()]))
                    }
                    None => {
                        let all = binder.client().dump().map_err(io::Error::other);
                        let all = all.map_err(DataFlag::suggest)?;
                        // Any rpcbind may answer, and none has a name.
                        let is_empty = all.iter().all(|it| it.binding.program == PROGRAM);
                        let origin = Origin { is_empty, ..origin_at(&[binder.binder]) };
                        Ok(save(all, output)?.with_origin(&origin))
                    }
                })?;
            }
            Command::Restore { flags, binder } => {
                let describe = |all: &Vec<_>| describe(all.len());
                flags.restore(&FORMAT, read_backup, describe, |_, all| load(&binder, all))?;
            }
        }
        Ok(())
    }
}

impl Binder {
    fn client(&self) -> rpcbind::Client {
        rpcbind::Client(Client::tcp(self.binder).with_semantics(Semantics::Maybe))
    }
}

pub fn read_backup<R: Read>(input: &mut Reader<R>) -> io::Result<Vec<BindingItem>> {
    xdr::Decoder::new(input.expect_record()?.into()).list().map_err(|_| archive::damaged())
}

/// Saves one machine, because a restore gives all registrations to the machine of its binder.
fn save_machine(copy: &DataCopy, host: Option<IpAddr>, output: &mut Output) -> io::Result<Summary> {
    let mut machines = salvage(copy)?;
    let known = Vec::from_iter(machines.keys().copied());
    let host = match (host, &known[..]) {
        (_, []) => return save(Vec::new(), output),
        (None, [only]) => *only,
        (Some(host), _) if known.contains(&host) => host,
        _ => {
            let why =
                format!("the machines with registrations are {known:?}: name one with --host");
            return Err(io::Error::other(why));
        }
    };
    let summary = save(machines.remove(&host).unwrap_or_default(), output)?;
    Ok(summary.with("host", host.to_string()).worded(|text| format!("{text}, of {host}")))
}

fn save(mut all: Vec<BindingItem>, output: &mut Output) -> io::Result<Summary> {
    all.retain(|it| it.binding.program != PROGRAM);
    output.append(&rpcbind::DUMP.reply(&all).map_err(fail)?.to_vec())?;
    Ok(describe(all.len()).worded(|_| format!("Registrations saved: {}", all.len())))
}

fn load(binder: &Binder, mut all: Vec<BindingItem>) -> io::Result<Summary> {
    let mut client = binder.client();
    let mut refused = Vec::new();
    for BindingItem { binding } in &mut all {
        if binding.owner.as_str().and_then(owner::user).is_none() {
            binding.owner = owner::NOBODY.into();
        }
        if !client.set(binding).map_err(fail)? {
            refused.push(row(binding));
        }
    }
    let count = all.len() - refused.len();
    let mut summary = describe(count).worded(|_| format!("Registrations restored: {count}"));
    if !refused.is_empty() {
        let rows = refused.join("\n");
        summary.omission =
            Some(format!("the binder refuses these, whose programs may have moved:\n{rows}"));
    }
    Ok(summary)
}

fn describe(count: usize) -> Summary {
    Summary::new(format!("{count} registrations")).with("registrations", count)
}

fn row(binding: &Binding) -> String {
    let Binding { program, version, network, .. } = binding;
    format!("{program:10}  {version:7}  {:7}  {}", visible(network), address(binding))
}

fn as_json(binding: &Binding) -> String {
    let object = serde_json::json!({
        "program": binding.program,
        "version": binding.version,
        "network": binding.network.to_string(),
        "address": address(binding),
    });
    object.to_string()
}

fn address(Binding { address, .. }: &Binding) -> String {
    let socket = address.as_str().and_then(from_universal);
    socket.map_or_else(|| visible(address), |it| it.to_string())
}
