//! Configuration files in TOML, YAML and JSON.

use super::{check, check_file};

/// A file as installers of etcd write it: every key is there, and most are empty or off.
const INSTALLED: &str = "\
---
name: 007
data-dir:
wal-dir: ''
snapshot-count: 5000
heartbeat-interval: 250
election-timeout: 2500
quota-backend-bytes: 8.589934592e+09
listen-peer-urls: http://127.0.0.1:2380
listen-client-urls: 'http://127.0.0.1:2379' # Only for this machine.
initial-cluster: >
  007=http://127.0.0.1:2380,
  008=http://127.0.0.2:2380
initial-cluster-state: new
cors: ~
discovery: null
discovery-fallback: proxy
proxy: off
enable-pprof: yes
Enable-GRPC-Gateway: no
watch-progress-notify-interval: 5000000000
client-transport-security: &off
  ca-file:
  cert-file:
  client-cert-auth: false
  auto-tls: false
peer-transport-security:
  <<: *off
  allowed-cn: []
socket-options: {reuse-address: true}
log-outputs: [stderr]
host-whitelist:
  - a.example.com
  - b.example.com
auto-compaction-retention: 1
";

#[test]
fn a_file_of_etcd_is_read() {
    let report = check_file(INSTALLED);
    let expected = [
        ("name", "007"),
        ("data", ""),
        ("election-timeout", "2500"),
        ("quota-backend-bytes", "8589934592"),
        ("initial-cluster", "007=http://127.0.0.1:2380,008=http://127.0.0.2:2380"),
        ("enable-grpc-gateway", "false"),
        ("watch-progress-notify-interval", "5000000000ns"),
        ("peer-auto-tls", "false"),
        ("host-whitelist", "a.example.com,b.example.com"),
        ("auto-compaction-retention", "1"),
    ];
    assert_eq!(expected.map(|(name, _)| (name, report.value(name))), expected);
    report.assert_warns("socket-options.reuse-address (conf, line 30) is ignored");
}

#[test]
fn sections_mean_the_same_in_every_language() {
    let urls = "https://127.0.0.1:2380";
    let files = [
        format!("listen-peer-urls: {urls}\npeer-transport-security:\n  auto-tls: true"),
        format!("listen-peer-urls: {urls}\npeer-transport-security:\n  peer-auto-tls: on"),
        format!("listen-peer-urls = ['{urls}']\n[peer-transport-security]\nauto-tls = true"),
        format!(
            "{{\n\t\"listen-peer-urls\":\"{urls}\",\n\t\"peer-transport-security\": \
             {{\"auto-tls\":true}}\n}}"
        ),
    ];
    for file in files {
        let report = check_file(&file);
        assert_eq!((report.value("peer-auto-tls"), report.value("auto-tls")), ("true", ""));
    }
}

#[test]
fn a_file_can_be_saved_by_any_editor() {
    for text in ["# Gr\u{f6}\u{df}e\r\nname = 'a'\r\n", "# Gr\u{f6}\u{df}e\r\nname: a\r\n"] {
        let marked = format!("\u{feff}{text}");
        let wide: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [marked.as_bytes(), &wide] {
            assert_eq!(check(Some(bytes), &[], &[]).value("name"), "a");
        }
    }
}

#[test]
fn a_mistake_in_a_file_is_named_with_its_line() {
    let cases = [
        (
            "name = 'a'\ndata_dir = 'x'",
            "conf, line 2: there is no key data_dir. Did you mean data-dir?",
        ),
        ("name: a\n\nelection-timout: 1", "line 3: there is no key election-timout. Did you mean"),
        ("client-transport-security:\n  cert-fil: x", "Did you mean cert-file?"),
        ("client-transport-securty:\n  auto-tls: true", "Did you mean client-transport-security?"),
        ("client-transport-security:\n  ca-file: a", "line 2) is refused: etcd has replaced it"),
        ("[cluster]\nname = 'a'", "Did you mean name, outside of a section?"),
        ("\ndata-dir = \"D:\\temp\\new\"", "data-dir (conf, line 2) is invalid: it contains the"),
        ("data-dir = \"D:\\data\"", "backslashes in single quotes"),
        ("data-dir: ~/synod", "only a shell expands ~"),
        ("name: a\nlog-level: loud", "log-level (conf, line 2): invalid value 'loud'"),
        ("max-txn-ops: [1, 2]", "one value, not a list"),
        ("max-txn-ops: 1.5", "a whole number"),
        ("client-transport-security:\n  allowed-cn: [a]", "--client-cert-allowed-cn"),
        ("name = 'a'\nname = 'b'", "conf, line 2: this is not valid TOML"),
        ("name: a\n  data-dir: x", "conf, line 2: this is not valid YAML"),
        ("name: a\n---\nname: b", "line 3: a second document"),
        ("ETCD_NAME=a", "EnvironmentFile="),
        ("ETCD_DATA_DIR=\"a\"", "Did you mean data-dir?"),
        ("config-file: other", "cannot name another one"),
        ("name:\u{a0}a\ndata-dir: x", "line 1: there is a no-break space"),
        ("name: a\ndata-dir: \u{201c}x\u{201d}", "line 2: there is a no-break space or a curly"),
        ("just words", "expected lines like"),
    ];
    for (text, why) in cases {
        check_file(text).assert_refuses(why);
    }
    check_file("# Nothing.\n").assert_warns("conf has no settings");
    check_file("name: a\nname: b").assert_warns("name (conf, line 1) is ignored");
}

#[test]
fn a_file_that_would_fill_the_stack_or_the_memory_is_refused() {
    check_file(&format!("a: {}", "- ".repeat(100_000))).assert_refuses("conf, line 1");
    check_file(&format!("a:\n{}", "- ".repeat(100_000))).assert_refuses("at most 8 levels");
    let doubled = (1..60).map(|n| format!("a{n}: &a{n} [*a{0}, *a{0}]\n", n - 1));
    check_file(&format!("a0: &a0 x\n{}", doubled.collect::<String>())).assert_refuses("1 MiB");
}
