//! Generates `systems/etcd/api/src/etcd/generated` from `systems/etcd/api/proto`. Run it after
//! every change of a `.proto` file:
//!
//! ```text
//! cargo run --manifest-path systems/etcd/api/generate/Cargo.toml
//! ```
//!
//! With `--check` it writes nothing and fails if the committed files are out of date.

use std::error::Error;
use std::path::Path;
use std::{env, fs};

use prost::Message;

const HEADER: &str = "\
// Generated from systems/etcd/api/proto by systems/etcd/api/generate. Do not edit; run:
// cargo run --manifest-path systems/etcd/api/generate/Cargo.toml

";

fn main() -> Result<(), Box<dyn Error>> {
    let only_check = env::args().any(|argument| argument == "--check");
    let api = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let scratch = env::temp_dir().join(format!("synod-generate-{}", std::process::id()));
    fs::create_dir_all(&scratch)?;

    let names =
        ["auth.proto", "mvcc.proto", "rpc.proto", "lock.proto", "election.proto", "health.proto"];
    let files = protox::compile(names, [api.join("proto")])?;
    let descriptors = files.encode_to_vec();
    tonic_prost_build::configure()
        .bytes(".") // Keys and values are slices of the received buffer, not copies.
        .build_transport(false) // Callers connect their clients themselves.
        .emit_rerun_if_changed(false)
        .out_dir(&scratch)
        .compile_fds(files)?;

    let mut outdated = Vec::new();
    let binary = api.join("src/etcd/generated/descriptors.bin");
    if only_check && fs::read(&binary)? != descriptors {
        outdated.push("descriptors.bin");
    } else if !only_check {
        fs::write(binary, descriptors)?;
    }
    let packages = [
        "authpb.rs",
        "etcdserverpb.rs",
        "mvccpb.rs",
        "v3lockpb.rs",
        "v3electionpb.rs",
        "grpc.health.v1.rs",
    ];
    for package in packages {
        let code = fs::read_to_string(scratch.join(package))?;
        let generated = HEADER.to_string() + &without_servers(&code);
        let committed = api.join("src/etcd/generated").join(package);
        if only_check && fs::read_to_string(&committed)? != generated {
            outdated.push(package);
        } else if !only_check {
            fs::write(committed, generated)?;
        }
    }
    fs::remove_dir_all(&scratch)?;
    match outdated.is_empty() {
        true => Ok(()),
        false => Err(format!("out of date: {}", outdated.join(", ")).into()),
    }
}

/// Returns the code without tonic's servers, because etcd routes its requests itself. The trait and
/// the name of each service stay. tonic has no setting that generates only those.
fn without_servers(code: &str) -> String {
    const SERVER: &str = "    #[derive(Debug)]\n    pub struct ";
    const NAME: &str = "    /// Generated gRPC service name\n";
    const NAMED_SERVICE: &str = "    impl<T> tonic::server::NamedService";

    let mut kept = String::new();
    let mut rest = code;
    while let Some((before, server)) = rest.split_once(SERVER) {
        let (_, name) = server.split_once(NAME).expect("The name follows the server.");
        let (name, last) = name.split_once(NAMED_SERVICE).expect("An impl follows the name.");
        let (_, after) = last.split_once("\n    }\n").expect("The impl ends.");
        kept.extend([before, NAME, name]);
        rest = after;
    }
    kept + rest
}
