//! Collects traces by OTLP, and draws them. The crate `dapper` makes the decisions.
//!
//! | module | content |
//! |---|---|
//! | `http` | the ports: HTTP/1.1 and HTTP/2, access, and OTLP |
//! | `json_export`, `zipkin` | OTLP's JSON and Zipkin's formats as OTLP's protobuf |
//! | `collector` | the thread that writes |
//! | `cluster`, `remote` | query fan-out, and a client of one collector |
//! | `copies` | the second copy of each export |
//! | `api`, `page` | the answers as JSON, also in Jaeger's forms, and the page that draws them |
//! | `cli` | the commands |
//!
//! A collector is no `System`: collectors agree on nothing, and OTLP's second port is where the
//! peer port would be.

mod api;
mod cli;
mod cluster;
mod collector;
mod copies;
mod disk_limit;
#[doc(hidden)]
pub mod fuzzing;
mod http;
mod json_export;
mod refusal;
mod remote;
mod units;
mod zipkin;

pub use cli::main;
