//! The flags of `synod serve` that export spans: those of every system, and etcd's.

use clap::Args;
use commands::failure::Failure;
use commands::service::export;
use spans::{Rate, Settings};

/// The name of the service in etcd's spans.
const SERVICE: &str = "etcd";

/// The settings of the export.
#[derive(Args)]
pub struct TracingFlags {
    #[command(flatten)]
    common: export::ExportFlags,
    /// Send spans to the collector at --distributed-tracing-address
    #[arg(long, conflicts_with = "otlp_endpoint")]
    enable_distributed_tracing: bool,
    /// The collector's port for OTLP over gRPC
    #[arg(long, value_name = "HOST:PORT", default_value = "localhost:4317")]
    distributed_tracing_address: String,
    /// The name of the service in spans, the same for all nodes
    #[arg(long, value_name = "NAME", default_value = SERVICE)]
    distributed_tracing_service_name: String,
    /// The name of this node in spans [default: its number, such as n0]
    #[arg(long, value_name = "NAME")]
    distributed_tracing_instance_id: Option<String>,
    /// How many in a million requests without a traceparent --enable-distributed-tracing samples
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    distributed_tracing_sampling_rate: i64,
}

impl TracingFlags {
    /// Returns the settings, if spans are exported. Their instance is empty unless a flag names it.
    pub fn settings(&self) -> Result<Option<Settings>, Failure> {
        let service = self.distributed_tracing_service_name.clone();
        let instance = self.distributed_tracing_instance_id.clone().unwrap_or_default();
        if !self.enable_distributed_tracing {
            return Ok(self.common.settings(&service, instance));
        }
        let endpoint = format!("grpc://{}", self.distributed_tracing_address).parse();
        let wrong = |_| Failure::new("--distributed-tracing-address must be HOST:PORT");
        let count = u32::try_from(self.distributed_tracing_sampling_rate).ok();
        let rate =
            count.filter(|count| *count <= 1_000_000).map(Rate::per_million).ok_or_else(|| {
                Failure::new("--distributed-tracing-sampling-rate must be from 0 to 1000000")
            })?;
        Ok(Some(Settings { endpoint: endpoint.map_err(wrong)?, service, instance, rate }))
    }
}
