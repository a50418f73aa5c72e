//! The health service of gRPC, which load balancers and probes ask.

use std::pin::Pin;
use std::time::Duration;

use api::etcd::health::health_check_response::ServingStatus;
use api::etcd::health::health_server::Health;
use api::etcd::health::{HealthCheckRequest, HealthCheckResponse};
use futures_util::Stream;
use futures_util::stream::unfold;
use tonic::{Request, Response, Status};

use crate::clients::shared::EtcdService;

/// The interval at which a client that watches the health hears of a change.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

#[tonic::async_trait]
impl Health for EtcdService {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        match request.get_ref().service.as_str() {
            "" => Ok(Response::new(self.serving_status().await)),
            _ => Err(Status::not_found("unknown service")),
        }
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let is_known = request.get_ref().service.is_empty();
        let unknown = HealthCheckResponse { status: ServingStatus::ServiceUnknown as i32 };
        let changes = unfold((self.clone(), None), move |(service, last)| async move {
            loop {
                let status = if is_known { service.serving_status().await } else { unknown };
                if last != Some(status) {
                    return Some((Ok(status), (service, Some(status))));
                }
                tokio::time::sleep(WATCH_INTERVAL).await;
            }
        });
        Ok(Response::new(Box::pin(changes)))
    }
}

impl EtcdService {
    /// Returns whether this node answers reads of its own state, as in etcd.
    async fn serving_status(&self) -> HealthCheckResponse {
        let status = match self.problem(true, true).await {
            None => ServingStatus::Serving,
            Some(_) => ServingStatus::NotServing,
        };
        HealthCheckResponse { status: status as i32 }
    }
}
