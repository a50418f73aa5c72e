//! Reads the requests of a connection, and passes each to its service: over gRPC, as JSON, or over
//! a WebSocket.

mod call;
pub mod connection;
mod gateway;
mod grpc_call;
pub mod http;
mod incoming;
mod methods;
mod other_services;
mod websocket;
