//! Measures clients that are granted leases and keep them alive.

use std::cell::RefCell;
use std::mem;
use std::rc::Rc;
use std::sync::{MutexGuard, PoisonError};

use api::etcd::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
    LeaseRevokeRequest,
};
use measure::{Measurement, run_clients};
use prost::Message;
use store_client::{Connection, Failure, Stream};

use crate::measurement::{WRITERS, record};
use crate::{Cluster, Pace, Task};

/// The seconds by which a lease outlives its measurement. It must not expire while another cluster
/// on the same machine is measured, but soon after an interrupted program.
const SPARE_SECONDS: i64 = 300;

impl Cluster {
    /// Measures clients that repeat the grant of a lease and one keep-alive of it, which together
    /// count as a request. Each client has one stream for its keep-alives. The leases remain until
    /// the next such measurement or [`Cluster::revoke_leases`].
    ///
    /// # Errors
    /// Fails if a connection breaks, or if an earlier lease cannot be revoked.
    #[inline(never)]
    pub fn measure_leases(&self, clients: usize, pace: Pace) -> Task<'_, Measurement> {
        Box::pin(self.run_leases(clients, pace))
    }

    async fn run_leases(&self, clients: usize, pace: Pace) -> Result<Measurement, String> {
        self.revoke_leases().await?;
        let ttl = (pace.warm_up + pace.time).as_secs() as i64 + SPARE_SECONDS;
        let (round, granted) = (Rc::new(pace.start()), Rc::new(RefCell::new(Vec::new())));
        let client = |client| {
            let (connection, round) = (self.connection(client), round.clone());
            let granted = granted.clone();
            async move {
                let (grant, mut stream) = (LeaseGrantRequest { ttl, id: 0 }.encode_to_vec(), None);
                while let Some(from) = round.next().await {
                    let both = async {
                        let LeaseGrantResponse { id, .. } =
                            connection.request("Lease", "LeaseGrant", &grant).await?;
                        granted.borrow_mut().push(id);
                        keep_alive(&connection, &mut stream, id).await
                    };
                    record(&round, from, both.await)?;
                }
                Ok(())
            }
        };
        let ended = run_clients((0..clients).map(client)).await;
        self.leases().extend(granted.take());
        ended.map(|()| round.finish())
    }

    /// Revokes the leases that measurements have left.
    ///
    /// # Errors
    /// Fails if a request does.
    #[inline(never)]
    pub fn revoke_leases(&self) -> Task<'_, ()> {
        let leases = mem::take(&mut *self.leases());
        let revoke = move |client| {
            let connection = self.connection(client);
            let own = Vec::from_iter(leases.iter().copied().skip(client).step_by(WRITERS));
            async move {
                for id in own {
                    let request = LeaseRevokeRequest { id }.encode_to_vec();
                    match connection.request("Lease", "LeaseRevoke", &request).await {
                        // It has expired.
                        Err(Failure::Refused(why)) if why.contains("lease not found") => {}
                        revoked => revoked?,
                    }
                }
                Ok(())
            }
        };
        Box::pin(run_clients((0..WRITERS).map(revoke)))
    }

    fn leases(&self) -> MutexGuard<'_, Vec<i64>> {
        self.leases.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Renews a lease. A stream that has failed is dropped, so that the next call opens another.
async fn keep_alive(
    connection: &Connection,
    open: &mut Option<Stream>,
    id: i64,
) -> Result<(), Failure> {
    let request = LeaseKeepAliveRequest { id };
    let mut stream = match open.take() {
        Some(mut stream) => stream.send(&request).map(|()| stream)?,
        None => connection.open_stream("Lease", "LeaseKeepAlive", &request).await?,
    };
    let LeaseKeepAliveResponse { ttl, .. } = stream.receive().await?;
    *open = Some(stream);
    if ttl > 0 { Ok(()) } else { Err(Failure::Refused("a keep-alive has found no lease".into())) }
}
