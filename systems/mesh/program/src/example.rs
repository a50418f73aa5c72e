//! The services that `up` starts: `front` calls `catalog` and three instances of `reviews`. Each
//! has a proxy, and knows nothing else of the mesh.

use std::net::SocketAddr;
use std::thread::{self, JoinHandle};

use children::Process;
use commands::cluster::up::UpFlags;
use commands::failure::Failure;
use commands::file;
use commands::print::print_notice;
use commands::service::export::ExportFlags;
use serde_json::{Value, json};

use crate::proxy::child;
use crate::up::loopback;

const SERVICES: [&str; 3] = ["front", "catalog", "reviews"];

/// Each instance that is called: its service, and the distances of its port and of its proxy's from
/// the base port. Agents and the store leave 4, 5, 8 and 9 of each ten free.
const CALLED: [(&str, u16, u16); 4] =
    [("reviews", 4, 5), ("reviews", 14, 15), ("reviews", 24, 25), ("catalog", 8, 9)];

/// The distances of `front`, of its proxy's admin port, and of the ports at which it calls.
const FRONT: u16 = 18;
const PROXY_ADMIN: u16 = 19;
const UPSTREAMS: [(&str, u16); 2] = [("catalog", 28), ("reviews", 29)];

/// The days for which the certificates are valid. Each start renews them.
const DAYS: u32 = 365;

/// The example of one cluster.
pub struct Example<'a>(&'a UpFlags);

impl Example<'_> {
    pub fn new(flags: &UpFlags) -> Example<'_> {
        Example(flags)
    }

    pub fn front(&self) -> SocketAddr {
        self.address(FRONT)
    }

    /// Writes the file of services of each agent, or removes it.
    pub fn define(&self, is_wanted: bool) -> Result<(), Failure> {
        let called = CALLED.map(|(name, own, proxy)| (name, own, Some(proxy)));
        let all = called.into_iter().chain([("front", FRONT, None)]);
        let definitions = all.map(|(name, own, proxy)| {
            let (address, proxy) = (self.address(own), proxy.map(|it| self.address(it).port()));
            // The services listen before the agents start.
            let check = json!({
                "http": format!("http://{address}/health"), "interval": "1s", "status": "passing",
            });
            let meta = proxy.map(|port| json!({ "sidecar_port": port.to_string() }));
            let (id, port) = (format!("{name}-{}", address.port()), address.port());
            json!({ "name": name, "id": id, "port": port, "meta": meta, "check": check })
        });
        let (definitions, nodes) = (Vec::from_iter(definitions), usize::from(self.0.nodes));
        for node in 0..nodes {
            let path = self.0.data.join(format!("n{node}/services/example.json"));
            if path.exists() && !is_example(&file::read(&path)?) {
                if is_wanted {
                    return Err(file::fail(&path, "the example needs this name: rename the file"));
                }
                continue;
            }
            let own = Vec::from_iter(definitions.iter().skip(node).step_by(nodes));
            let done = match is_wanted {
                true => node::private::write(&path, format!("{:#}\n", json!({ "services": own }))),
                false if path.exists() => std::fs::remove_file(&path),
                false => Ok(()),
            };
            done.map_err(|error| file::fail(&path, error))?;
        }
        Ok(())
    }

    /// Starts the services and their proxies. They end when the result is dropped. The proxy of
    /// `front` waits for the agents, so a thread starts it.
    pub fn start(
        &self,
        export: &ExportFlags,
    ) -> Result<(Vec<Process>, JoinHandle<Option<Process>>), Failure> {
        let (folder, mut processes) = (self.0.data.join("example"), Vec::new());
        // A string of JSON is one of TOML too.
        let spans = export.otlp_endpoint.as_ref().map(|url| {
            let (url, count) = (json!(url.to_string()), export.trace_one_in.unwrap_or(1));
            format!("otlp_endpoint = {url}\ntrace_one_in = {count}\n")
        });
        let spans = spans.unwrap_or_default();
        for name in SERVICES {
            mesh_proxy::identity::issue(&folder, name, DAYS).map_err(Failure::new)?;
        }
        for (name, own, proxy) in CALLED {
            let (own, proxy) = (self.address(own), self.address(proxy));
            processes.push(child::start(&["example", name, &format!("--listen={own}")], drop)?);
            let config = format!(
                "{spans}certificates = \"{name}\"\n\n[inbound]\nlisten = \"{proxy}\"\n\
                 to = [\"{own}\"]\nallow = [\"front\"]\n"
            );
            let path = folder.join(format!("{name}-{}.toml", own.port()));
            processes.push(child::start_proxy(&path, &config)?);
        }
        let agents = Vec::from_iter((0..self.0.nodes).map(|it| self.0.clients(it).to_string()));
        let admin = self.address(PROXY_ADMIN);
        let mut config =
            format!("{spans}agents = {agents:?}\nadmin = \"{admin}\"\ncertificates = \"front\"\n");
        let mut arguments = format!("example front --workers=32 --listen={}", self.front());
        for (name, distance) in UPSTREAMS {
            let address = self.address(distance);
            config += &format!(
                "\n[[upstream]]\nservice = \"{name}\"\nlisten = \"{address}\"\nmax_requests = 16\n"
            );
            arguments += &format!(" --call={name}={address}");
        }
        processes.push(child::start(&Vec::from_iter(arguments.split(' ')), drop)?);
        let start = move || child::start_proxy(&folder.join("front.toml"), &config);
        Ok((processes, thread::spawn(move || start().inspect_err(|why| print_notice(why)).ok())))
    }

    fn address(&self, distance: u16) -> SocketAddr {
        loopback(self.0.base_port + distance)
    }
}

/// Returns whether a file defines nothing but instances of the example, at any ports.
fn is_example(text: &str) -> bool {
    let Ok(file) = serde_json::from_str::<Value>(text) else { return text.is_empty() };
    let is_own =
        |it: &Value| SERVICES.iter().any(|name| it["id"] == format!("{name}-{}", it["port"]));
    file["service"].is_null() && file["services"].as_array().is_some_and(|it| it.iter().all(is_own))
}
