//! Only their owner can read the files of the store, whatever the umask is.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use super::machine::Machine;

/// Returns the mode and the path of everything in a folder, and of the folder itself.
fn modes(path: &Path) -> Vec<(u32, String)> {
    // A running node may have renamed the file.
    let Ok(metadata) = path.metadata() else { return Vec::new() };
    let inner = fs::read_dir(path).into_iter().flatten().flatten();
    let own = (metadata.permissions().mode() & 0o777, path.display().to_string());
    inner.flat_map(|entry| modes(&entry.path())).chain([own]).collect()
}

#[test]
fn everything_that_nodes_and_commands_write_is_private() {
    let machine = Machine::new();
    let mut first = machine.serve(
        "--name=a --data=all/a --wal-dir=all/wal --checkpoint-bytes=4096 --peer-auto-tls \
         --listen-client-urls=http://127.0.0.1:@0,unix://socket",
    );
    let put = format!(r#"{{"key": "a2V5", "value": "{}"}}"#, "dmFs".repeat(10_000));
    let has_checkpoint =
        || modes(&machine.path("all")).iter().any(|it| it.1.ends_with(".checkpoint"));
    machine.http(&machine.client(None), "http://127.0.0.1:@0", "/v3/kv/put", &put).unwrap();
    testkit::wait_for("a checkpoint", || has_checkpoint().then_some(()));
    let joined = machine.serve(
        "--data=all/b --join=127.0.0.1:@0 --peer-auto-tls \
            --listen-peer-urls=127.0.0.1:@2 --listen-client-urls=127.0.0.1:@1",
    );
    first.wait_for("connected to n1");
    let (is_success, output) = machine.synod("migrate http://127.0.0.1:@0 --data=all/c --nodes=1");
    assert!(is_success, "{output}");
    let mut up = machine.spawn("up --data=all/c --nodes=1 --base-port=@4 --tls=self-signed --json");
    up.wait_for("\"ready\"");
    let all = [modes(&machine.path("all")), modes(&machine.path("socket"))].concat();
    let open = all.iter().filter(|(mode, _)| ![0o600, 0o700].contains(mode));
    assert_eq!(open.map(|(mode, path)| format!("{mode:o} {path}")).collect::<Vec<_>>(), [""; 0]);
    for name in ["socket", "member.json", "cluster.json", "key.pem", ".log"] {
        assert!(all.iter().any(|(_, path)| path.ends_with(name)), "{name}");
    }
    [up, joined, first].into_iter().for_each(|node| _ = node.stop());
}

#[test]
fn a_data_folder_that_others_can_read_gets_a_warning() {
    let machine = Machine::new();
    fs::create_dir(machine.path("open")).expect("A folder can be created.");
    fs::set_permissions(machine.path("open"), Permissions::from_mode(0o755)).expect("It is ours.");
    machine.serve("--data=open --listen-client-urls=127.0.0.1:@0").wait_for("chmod 700 open");
}

#[test]
fn a_socket_does_not_replace_a_file() {
    let machine = Machine::new();
    let flags = "serve --listen-client-urls=unix://ca.key --listen-peer-urls=127.0.0.1:@0";
    assert!(machine.error(flags).contains("a file with this name exists"));
    assert!(machine.path("ca.key").is_file());
}
