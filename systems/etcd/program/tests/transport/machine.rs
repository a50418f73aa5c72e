//! A folder with certificates, in which nodes and commands run.

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use node::tls::{Credentials, Tls};
use serde_json::Value;
use tempfile::TempDir;
use testkit::{Running, free_ports, wait_for};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The extensions of an ordinary certificate.
pub const USUAL: &str = "subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth";

/// The flags with which a node demands certificates from clients.
pub const CLIENT_TLS: &str = "--cert-file=node.crt --key-file=node.key --trusted-ca-file=ca.crt";

/// The flags with which a node demands certificates from peers.
pub const PEER_TLS: &str =
    "--peer-cert-file=node.crt --peer-key-file=node.key --peer-trusted-ca-file=ca.crt";

const NEW_KEY: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";

/// A folder with the CA `ca` and its certificate `node`. In all texts, `@0` to `@9` stand for free
/// ports.
pub struct Machine {
    folder: TempDir,
    first_port: u16,
}

impl Machine {
    pub fn new() -> Machine {
        let folder = tempfile::tempdir().expect("A folder can be created.");
        let machine = Machine { folder, first_port: free_ports(1) };
        machine.self_sign("ca", "");
        machine.certify("node", "ca", USUAL);
        machine
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn expand(&self, text: &str) -> String {
        let port = |text: String, n: u16| {
            text.replace(&format!("@{n}"), &(self.first_port + n).to_string())
        };
        (0..10).fold(text.into(), port)
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.path(name), content).expect("A file can be written.");
    }

    pub fn read(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.path(name)).expect("The file can be read.")
    }

    /// Makes a self-signed certificate, which is marked as that of a CA.
    pub fn self_sign(&self, name: &str, options: &str) {
        self.openssl(&format!(
            "req -x509 {NEW_KEY} -keyout {name}.key -out {name}.crt -subj /CN={name} {options}"
        ));
    }

    /// Makes a certificate. Without extensions, OpenSSL before 3.2 gives it version 1.
    pub fn certify(&self, name: &str, issuer: &str, extensions: &str) {
        self.openssl(&format!("req {NEW_KEY} -keyout {name}.key -out {name}.csr -subj /CN={name}"));
        self.sign(name, issuer, extensions, 2);
    }

    /// Signs the request of [`Machine::certify`]. The issuer's chain follows the certificate.
    pub fn sign(&self, name: &str, issuer: &str, extensions: &str, days: i32) {
        self.write("extensions", extensions);
        let extensions = if extensions.is_empty() { "" } else { "-extfile extensions" };
        self.openssl(&format!(
            "x509 -req -in {name}.csr -CA {issuer}.crt -CAkey {issuer}.key -CAcreateserial \
             -days {days} -out {name}.crt {extensions}"
        ));
        if issuer != "ca" {
            let chain = [name, issuer].map(|name| self.read(&format!("{name}.crt")));
            self.write(&format!("{name}.crt"), chain.concat());
        }
    }

    /// Writes the list `revoked.pem` with these certificates.
    pub fn revoke(&self, names: &[&str]) {
        self.write("index", "");
        self.write("ca.cnf", "[ca]\ndefault_ca=it\n[it]\ndatabase=index\ndefault_md=sha256\n");
        let ca = "ca -config ca.cnf -cert ca.crt -keyfile ca.key";
        names.iter().for_each(|name| self.openssl(&format!("{ca} -revoke {name}.crt")));
        self.openssl(&format!("{ca} -gencrl -crldays 2 -out revoked.pem"));
    }

    pub fn openssl(&self, arguments: &str) {
        let (is_success, output) = self.run("openssl", arguments);
        assert!(is_success, "openssl {arguments}: {output}");
    }

    /// Runs a program. Returns whether it has succeeded, and its output.
    pub fn run(&self, program: &str, arguments: &str) -> (bool, String) {
        let output = Command::new("sh").args(self.script(program, arguments)).output();
        let output = output.expect("The shell can be started.");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.success(), text)
    }

    pub fn synod(&self, arguments: &str) -> (bool, String) {
        self.run(crate::PROGRAM, arguments)
    }

    /// Starts `synod` without waiting for it.
    pub fn spawn(&self, arguments: &str) -> Running {
        Running::spawn("sh", &self.script(crate::PROGRAM, &format!("{arguments} --with-parent")))
    }

    /// Returns the error with which a node exits before it listens.
    pub fn error(&self, arguments: &str) -> String {
        let mut node = self.spawn(arguments);
        let exit = node.wait_for_exit();
        assert!(!node.log().contains("listening"), "The node starts.");
        exit.stderr
    }

    /// Starts a node, and waits until it serves. It listens for peers at `@9` unless it is told.
    pub fn serve(&self, flags: &str) -> Running {
        let peers =
            if flags.contains("peer-urls") { "" } else { "--listen-peer-urls=127.0.0.1:@9" };
        let mut node = self.spawn(&format!("serve {flags} {peers}"));
        node.wait_for("ready to serve");
        node
    }

    /// Returns the credentials of a client that trusts the CA, perhaps with a certificate.
    pub fn client(&self, name: Option<&str>) -> Tls {
        let own =
            name.map(|name| (self.path(&format!("{name}.crt")), self.path(&format!("{name}.key"))));
        let credentials = Credentials::for_client(Some(self.path("ca.crt")), own, false);
        Tls { clients: Some(Arc::new(credentials.expect("The files are valid."))), peers: None }
    }

    /// Returns the body of a successful response. A request with a body is a POST.
    pub fn http(&self, tls: &Tls, url: &str, path: &str, body: &str) -> Result<String, String> {
        let url = self.expand(url).parse().expect("The URL is valid.");
        let (method, body) = (if body.is_empty() { "GET" } else { "POST" }, self.expand(body));
        let request = format!(
            "{method} {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\
             content-length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut response = String::new();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let ended = runtime.expect("There is a runtime.").block_on(async {
            let mut stream = tls.connect(&url, "http/1.1").await?;
            stream.write_all(request.as_bytes()).await?;
            stream.read_to_string(&mut response).await
        });
        match response.split_once("\r\n\r\n") {
            Some((head, body)) if head.starts_with("HTTP/1.1 200") => Ok(body.into()),
            _ => Err(format!("{ended:?} {response}")),
        }
    }

    /// Returns whether a client with this certificate gets a response at a URL.
    pub fn answers(&self, url: &str, name: Option<&str>) -> bool {
        self.http(&self.client(name), url, "/version", "").is_ok()
    }

    /// Returns the URLs of a kind of all members, with `@` for their ports.
    pub fn listed(&self, url: &str, kind: &str) -> String {
        let (tls, request) = (self.client(Some("node")), r#"{"linearizable": true}"#);
        let list = wait_for("a list of the members", || {
            match self.http(&tls, url, "/v3/cluster/member/list", request) {
                // A node that has restarted is ready before it has a leader.
                Err(response) if response.contains("503 Service Unavailable") => None,
                list => Some(list.expect("It is listed.")),
            }
        });
        let list: Value = serde_json::from_str(&list).expect("The list is JSON.");
        let members = list["members"].as_array().into_iter().flatten();
        let urls = members.filter_map(|member| member[kind].as_array()).flatten();
        let mut urls: Vec<_> = urls.filter_map(Value::as_str).collect();
        urls.sort_unstable();
        let name = |text: String, n: u16| {
            text.replace(&format!(":{}", self.first_port + n), &format!(":@{n}"))
        };
        (0..10).fold(urls.join(","), name)
    }

    /// Returns the arguments of a shell that runs a program here, with a umask that hides nothing.
    fn script(&self, program: &str, arguments: &str) -> Vec<String> {
        let script = format!("cd \"$0\" && umask 0 && exec \"$1\" {}", self.expand(arguments));
        vec!["-c".into(), script, self.folder.path().display().to_string(), program.into()]
    }
}
