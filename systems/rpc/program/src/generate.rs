//! `generate`.

use std::path::PathBuf;

use clap::Args;
use commands::failure::Failure;
use commands::file;
use commands::print::print_line;

const EXAMPLES: &str = "\
The code needs the crates xdr and rpc-runtime. A build script does the same with
rpc_stubs::build(\"counter.x\").

  synod rpc generate counter.x --output src/counter.rs";

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Generate {
    /// The interface, in the language of rpcgen
    #[arg(value_name = "FILE.x")]
    interface: PathBuf,
    /// Write to this file instead of the standard output
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Leave out clients and servers. The types need only the crate xdr, and no std
    #[arg(long)]
    types_only: bool,
}

impl Generate {
    pub fn run(self) -> Result<(), Failure> {
        let generated = rpc_stubs::generate(&self.interface).map_err(crate::fail)?;
        let code = generated.types + if self.types_only { "" } else { &generated.stubs };
        let Some(output) = &self.output else {
            print_line(code.trim_end());
            return Ok(());
        };
        let target = output.canonicalize().ok();
        if generated.files.iter().any(|source| source.canonicalize().ok() == target) {
            return Err(file::fail(output, "this is the interface: choose another --output"));
        }
        file::write(output, code)
    }
}
