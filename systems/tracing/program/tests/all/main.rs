//! Tests of real collectors. They form one program, which is linked once.

mod access;
mod formats;
mod jaeger;
mod operations;
mod otlp;
mod parsers;
mod parts;
mod reading;
mod server;
mod zipkin;
