//! The state that the ports of a collector share.

use std::sync::Arc;

use net::LimitedPort;
use node::tls::Credentials;
use tokio::sync::Semaphore;

use super::access::Access;
use super::body::Budget;
use crate::api::Dialect;
use crate::cluster::Cluster;
use crate::collector::Workers;

/// The exports that are decoded at a time. Each may expand to 64 MiB.
const MAX_DECODERS: usize = 4;

/// The reads at a time. Each holds the answers of all collectors.
const MAX_READS: usize = 8;

/// The state that all connections to a collector share.
pub struct Server {
    pub(super) cluster: Cluster,
    pub(super) access: Access,
    pub(super) budget: Budget,
    pub(super) decoders: Workers,
    pub(super) renderers: Workers,
    pub(super) reads: Semaphore,
}

impl Server {
    pub fn new(cluster: Cluster, access: Access) -> Arc<Server> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let (decoders, renderers) = (Workers::new(cores.min(MAX_DECODERS)), Workers::new(1));
        let (budget, reads) = (Budget::new(), Semaphore::new(MAX_READS));
        Arc::new(Server { cluster, access, budget, decoders, renderers, reads })
    }

    /// Serves a port forever. A connection above its limit is closed, which exporters retry.
    pub async fn run(self: Arc<Self>, port: LimitedPort, dialect: Dialect) {
        let tls = self.access.tls.clone().map(Credentials::acceptor);
        let respond = move |request, connection| {
            let server = self.clone();
            async move { server.respond(request, &connection, dialect).await }
        };
        net::http::Server::api().with_tls(tls).serve_with_http2(port, respond).await;
    }
}
