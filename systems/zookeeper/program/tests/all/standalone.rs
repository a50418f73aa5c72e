//! A single server that replaces one of Apache's: its directories, Java options and peer port.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;
use testkit::{Running, free_ports};

use crate::PROGRAM;
use crate::client::Client;

struct Machine {
    root: TempDir,
    port: u16,
}

impl Machine {
    fn new() -> Machine {
        let machine = Machine { root: tempfile::tempdir().unwrap(), port: free_ports(1) };
        machine.configure("");
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    /// Writes `zoo.cfg` with further lines, in which `~` stands for the root.
    fn configure(&self, lines: &str) {
        let usual = "admin.enableServer=false\ndataDir=~/data";
        let text = format!("clientPort={}\n{usual}\n{lines}", self.port);
        let text = text.replace('~', self.root.path().to_str().unwrap());
        fs::write(self.path("zoo.cfg"), text).unwrap();
    }

    fn spawn(&self, flags: &[&str]) -> Running {
        let file = self.path("zoo.cfg");
        let arguments = [&["start", file.to_str().unwrap(), "--", "--with-parent"], flags].concat();
        Running::spawn(PROGRAM, &Vec::from_iter(arguments.into_iter().map(String::from)))
    }

    fn start(&self, flags: &[&str]) -> (Running, Client) {
        let mut node = self.spawn(flags);
        node.wait_for("ready to serve");
        (node, Client::new(&format!("127.0.0.1:{}", self.port)))
    }

    /// Returns what `start --print` says with these variables.
    fn print(&self, variables: &[(&str, &str)]) -> Result<String, String> {
        let mut command = Command::new(PROGRAM);
        self.run(command.env_clear().envs(variables.iter().copied()), "start zoo.cfg --print")
    }

    fn run(&self, command: &mut Command, line: &str) -> Result<String, String> {
        let output = command.args(line.split(' ')).current_dir(&self.root).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    fn assert_refuses(&self, lines: &str, reason: &str) {
        self.configure(lines);
        let text = self.print(&[]).unwrap_err();
        assert!(text.contains(reason), "{lines}: {text}");
    }
}

#[test]
fn no_change_of_its_directories_leaves_the_data_behind() {
    let machine = Machine::new();
    let rename = |from, to| fs::rename(machine.path(from), machine.path(to)).unwrap();
    let (node, mut client) = machine.start(&[]);
    client.create("/topics", b"kept", 0).unwrap();
    node.stop();
    machine.assert_refuses("dataLogDir=~/fast", "data/synod: it has this node's data");
    machine.assert_refuses("dataDir=~/data/synod", "it has this node's data");
    fs::remove_file(machine.path("data/synod-location")).unwrap();
    machine.assert_refuses("dataLogDir=~/fast", "data/synod: it has this node's data");

    fs::create_dir(machine.path("fast")).unwrap();
    rename("data/synod", "fast/synod");
    let (node, mut client) = machine.start(&[]);
    assert_eq!(client.get("/topics", false).unwrap().0, b"kept");
    node.stop();
    for lines in ["", "dataLogDir=~/faster"] {
        machine.assert_refuses(lines, "fast/synod: it has this node's data");
    }
    rename("fast", "unmounted");
    machine.assert_refuses("dataLogDir=~/fast", "is missing");
    rename("unmounted", "fast");
    machine.run(&mut Command::new("cp"), "-R fast/synod data/synod").unwrap();
    machine.assert_refuses("", "may be outdated");

    fs::create_dir_all(machine.path("apache/version-2")).unwrap();
    fs::write(machine.path("apache/version-2/log.1"), "").unwrap();
    machine.assert_refuses("dataDir=~/new\ndataLogDir=~/apache", "dataDir has no snapshots");
}

#[test]
fn a_second_move_does_not_serve_the_data_of_the_first() {
    let machine = Machine::new();
    let rename = |from, to| fs::rename(machine.path(from), machine.path(to)).unwrap();
    fs::create_dir(machine.path("data")).unwrap();
    let sample = fs::canonicalize("tests/samples/apache").unwrap();
    machine.run(Command::new("cp").arg("-R").arg(sample), "data/version-2").unwrap();
    let import = || {
        let mut node = machine.spawn(&[]);
        node.wait_for("ready to serve");
        machine.run(&mut Command::new(PROGRAM), "migrate zoo.cfg --last-zxid=0x100000009").unwrap();
        node.stop();
        machine.start(&[]).0.stop();
    };
    rename("data/version-2/log.200000001", "later");
    import();

    // Apache ZooKeeper runs again, and begins a new log.
    rename("later", "data/version-2/log.200000001");
    machine.assert_refuses("", "Apache ZooKeeper has run");
    rename("data/version-2", "apache");
    machine.start(&[]).0.stop();
    rename("apache", "data/version-2");
    machine.assert_refuses("", "Apache ZooKeeper has run");
    rename("data/synod", "first");
    import();
}

#[test]
fn it_needs_no_myid_for_its_only_line() {
    let machine = Machine::new();
    let line = "server.7=127.0.0.1:2888:3888";
    machine.configure(line);
    assert!(machine.print(&[]).unwrap().contains("--name=server.7\n"));
    machine.assert_refuses(&format!("{line}\nstandaloneEnabled=false"), "myid");
    machine.assert_refuses(&format!("{line}\nserver.8=127.0.0.1:2889:3889"), "myid");
}

#[test]
fn another_program_may_have_the_port_of_a_disabled_admin_server() {
    let machine = Machine::new();
    let port = machine.port + 5;
    machine.configure(&format!("admin.serverPort={port}"));
    assert!(machine.print(&[]).unwrap().contains(&format!("--admin=127.0.0.1:{port}\n")));
    let _other = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let (_node, mut client) = machine.start(&[]);
    client.create("/served", b"", 0).unwrap();
}

#[test]
fn the_sasl_user_super_is_named_unless_it_is_a_super_user() {
    let machine = Machine::new();
    fs::write(machine.path("jaas"), r#"Server { M required user_super="secret"; };"#).unwrap();
    machine.configure("java.security.auth.login.config=jaas");
    assert!(machine.print(&[]).unwrap().contains("Set superUser=super"));
    machine.configure("java.security.auth.login.config=jaas\nsuperUser=super");
    assert!(!machine.print(&[]).unwrap().contains("Set superUser=super"));
}

#[test]
fn its_configuration_is_empty() {
    let machine = Machine::new();
    let (_node, mut client) = machine.start(&[]);
    client.create("/later", b"", 0).unwrap();
    assert_eq!(client.get("/zookeeper/config", false).unwrap().0, b"");
}

#[test]
fn a_java_option_is_obeyed_refused_or_named() {
    let machine = Machine::new();
    let logins = "-Xmx1g -Djava.security.auth.login.config='jaas.conf' -Dzookeeper.log.dir=logs \
                  -Dzookeeper.sessionRequireClientSASLAuth=true -Dzookeeper.sasl.client=false";
    for name in ["SERVER_JVMFLAGS", "JVMFLAGS", "KAFKA_OPTS", "JAVA_TOOL_OPTIONS"] {
        let text = machine.print(&[(name, logins)]).unwrap();
        for part in ["--jaas-file=jaas.conf\n", "--require-sasl\n", "log.dir in"] {
            assert!(text.contains(part), "{part} in {text}");
        }
    }
    for option in
        ["-Dzookeeper.enforce.auth.enabled=true", "-Dzookeeper.authProvider.1=Own", "@file"]
    {
        assert!(machine.print(&[("JVMFLAGS", option)]).unwrap_err().contains("JVMFLAGS"));
    }
    let read_only = machine.print(&[("JVMFLAGS", "-Dreadonlymode.enabled=true")]).unwrap();
    assert!(read_only.contains("--read-only-mode"));
    assert!(machine.print(&[("ZOO_ENABLE_AUTH", "yes")]).unwrap().contains("ZOO_ENABLE_AUTH"));
    machine.configure("java.security.auth.login.config=own.conf");
    assert!(machine.print(&[("JVMFLAGS", logins)]).unwrap().contains("--jaas-file=own.conf"));
}

#[test]
fn a_java_option_turns_on_tls_between_peers() {
    let machine = Machine::new();
    let options = "-Dzookeeper.sslQuorum=true -Dzookeeper.ssl.quorum.keyStore.location=own.pem \
                   -Dzookeeper.ssl.quorum.trustStore.location=ca.pem";
    let text = machine.print(&[("SERVER_JVMFLAGS", options)]).unwrap();
    assert!(text.contains("--peer-trusted-ca-file=ca.pem"), "{text}");
    let script = format!("# TLS\r\nexport JVMFLAGS=\"$JVMFLAGS {options}\"\r\n");
    fs::write(machine.path("java.env"), &script).unwrap();
    assert!(machine.print(&[]).unwrap().contains("--peer-trusted-ca-file=ca.pem\n"));
    fs::write(machine.path("java.env"), format!("if test -f own.pem; then\n{script}fi")).unwrap();
    fs::write(machine.path("zookeeper-env.sh"), "JVMFLAGS=-Dzookeeper.sslQuorum=false").unwrap();
    machine.assert_refuses("", "java.env, sslQuorum");
}

#[test]
fn a_script_that_demands_logins_needs_the_same_setting_in_the_file() {
    let machine = Machine::new();
    let script = "# JVMFLAGS=-Dzookeeper.skipACL=yes\n\
        export CLIENT_JVMFLAGS=\"-Xmx1g \\\n -Dzookeeper.ssl.keyStore.password=secret\"\n\
        SERVER_JVMFLAGS=\"-Dzookeeper.sessionRequireClientSASLAuth=$STRICT\"\n";
    fs::write(machine.path("java.env"), script).unwrap();
    machine.assert_refuses("", "java.env, sessionRequireClientSASLAuth");
    machine.configure("sessionRequireClientSASLAuth=true");
    assert!(machine.print(&[]).unwrap().contains("--require-sasl"));
}

#[test]
fn its_peer_port_refuses_another_user() {
    const NOBODY: u32 = 65_534;
    let machine = Machine::new();
    let (node, _client) = machine.start(&[]);
    let peers = format!("127.0.0.1:{}", machine.port + 1);
    machine.run(&mut Command::new(PROGRAM), &format!("backup own --endpoints={peers}")).unwrap();
    if !cfg!(target_os = "linux") || !rustix::process::geteuid().is_root() {
        return eprintln!("SKIPPED: becoming another user needs root on Linux");
    }
    // That user may be unable to enter the directory of the build.
    machine.run(Command::new("cp").arg(PROGRAM), "program").unwrap();
    machine.run(&mut Command::new("chmod"), "-R a+rX own program").unwrap();
    fs::set_permissions(&machine.root, fs::Permissions::from_mode(0o1777)).unwrap();
    let as_nobody = |line: &str| {
        let mut command = Command::new(machine.path("program"));
        machine.run(command.uid(NOBODY).gid(NOBODY), &format!("{line} {peers}"))
    };
    assert!(as_nobody("members").unwrap().contains(&peers));
    for line in ["backup copy --endpoints", "restore own --endpoints", "members --remove n0"] {
        let text = as_nobody(line).unwrap_err();
        assert!(text.contains("own user and root"), "{line}: {text}");
    }
    node.stop();
    let ensemble = format!("standaloneEnabled=false\nserver.1={peers}:{}", machine.port + 2);
    fs::write(machine.path("myid"), "1").unwrap();
    machine.configure(&format!("dataDir=~\n{ensemble}"));
    let (node, _client) = machine.start(&["--peer-bind=0.0.0.0"]);
    assert!(as_nobody("backup copy --endpoints").unwrap_err().contains("own user and root"));
    machine.run(&mut Command::new(PROGRAM), &format!("backup second --endpoints={peers}")).unwrap();
    node.stop();
    machine.configure("");
    let _running = machine.start(&["--open-peer-port"]);
    as_nobody("backup copy --endpoints").unwrap();
}

#[test]
fn a_script_turns_acls_off_only_if_java_would_see_that() {
    let machine = Machine::new();
    let skip = "-Dzookeeper.skipACL=yes";
    for (given, script, skips) in [
        (skip, r#"JVMFLAGS="$JVMFLAGS -Dzookeeper.skipACL=no""#.into(), false),
        ("", format!("JAVA_TOOL_OPTIONS={skip}\nexport JAVA_TOOL_OPTIONS"), true),
        ("", format!("JVMFLAGS=-Xmx1g # was {skip}"), false),
        ("", format!("CLIENT_JVMFLAGS=\"$CLIENT_JVMFLAGS\n{skip}\""), false),
    ] {
        fs::write(machine.path("java.env"), &script).unwrap();
        let text = machine.print(&[("JVMFLAGS", given)]).unwrap();
        assert_eq!(text.contains("--skip-acl"), skips, "{script}");
    }
    fs::write(machine.path("java.env"), format!("JAVA_TOOL_OPTIONS={skip}")).unwrap();
    machine.assert_refuses("", "unexported JAVA_TOOL_OPTIONS");
}
